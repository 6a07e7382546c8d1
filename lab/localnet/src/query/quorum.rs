//! Which validators can decide without the others.

use std::collections::BTreeSet;

use serde::Deserialize;
use synod_consensus::Chain;
use synod_consensus::engine::{ValidatorId, params_of};
use synod_ledger::Height;

/// A planned change of members, from an engine's parameter `changes`.
#[derive(Deserialize)]
struct Change {
    height: u64,
    members: Vec<u8>,
}

impl Change {
    fn has_majority(&self, voters: &[ValidatorId]) -> bool {
        let members = BTreeSet::from_iter(&self.members);
        2 * voters.iter().filter(|voter| members.contains(&voter.0)).count() > members.len()
    }
}

/// The height of the block that validators have to decide.
#[derive(Clone, Copy)]
pub(crate) enum NextBlock {
    FirstOfEra(Height),
    Within(Height),
}

/// Whether these validators can decide the next block. In a new era, all validators first have to
/// decide the changes of members that are due.
pub(crate) fn can_decide(chain: &Chain, voters: &[ValidatorId], next: NextBlock) -> bool {
    let (NextBlock::FirstOfEra(height) | NextBlock::Within(height)) = next;
    let due = changes(chain).into_iter().rfind(|change| change.height <= height.0);
    match (due, next) {
        (None, _) => is_quorum(chain, voters),
        (Some(due), NextBlock::FirstOfEra(_)) => {
            is_quorum(chain, voters) && due.has_majority(voters)
        }
        (Some(due), NextBlock::Within(_)) => due.has_majority(voters),
    }
}

/// Whether these validators may have made a block final in the current era.
pub(crate) fn may_have_decided(chain: &Chain, voters: &[ValidatorId]) -> bool {
    let were_members = changes(chain).iter().any(|change| change.has_majority(voters));
    chain.has_finality() && !voters.is_empty() && (is_quorum(chain, voters) || were_members)
}

fn is_quorum(chain: &Chain, voters: &[ValidatorId]) -> bool {
    chain.stakes().sum(voters.iter().copied()) >= chain.quorum_stake()
}

fn changes(chain: &Chain) -> Vec<Change> {
    let list = params_of(chain.genesis()).remove("changes");
    list.and_then(|list| Vec::deserialize(list).ok()).unwrap_or_default()
}
