//! Checks whether a subset of the validators is a quorum.

use synod_consensus::Chain;
use synod_consensus::engine::ValidatorId;
use synod_ledger::Height;

/// The height of the block that validators have to decide.
#[derive(Clone, Copy)]
pub(crate) enum NextBlock {
    FirstOfEra(Height),
    Within(Height),
}

/// Whether `voters` can decide the next block. If a planned membership change is due, they must be
/// a quorum of the new members. For an era's first block they must also be a quorum of the full
/// validator set, which has to decide that change first.
pub(crate) fn can_decide(chain: &Chain, voters: &[ValidatorId], next: NextBlock) -> bool {
    let (NextBlock::FirstOfEra(height) | NextBlock::Within(height)) = next;
    let due = chain.planned_quorums().into_iter().rfind(|planned| planned.height <= height);
    match (due, next) {
        (None, _) => is_quorum(chain, voters),
        (Some(due), NextBlock::FirstOfEra(_)) => is_quorum(chain, voters) && due.is_met_by(voters),
        (Some(due), NextBlock::Within(_)) => due.is_met_by(voters),
    }
}

/// Whether these validators may have made a block final in the current era.
pub(crate) fn may_have_decided(chain: &Chain, voters: &[ValidatorId]) -> bool {
    let were_members = chain.planned_quorums().iter().any(|planned| planned.is_met_by(voters));
    chain.has_finality() && !voters.is_empty() && (is_quorum(chain, voters) || were_members)
}

fn is_quorum(chain: &Chain, voters: &[ValidatorId]) -> bool {
    chain.stakes().sum(voters.iter().copied()) >= chain.quorum_stake()
}
