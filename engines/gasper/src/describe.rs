//! What the live page and `synod status` say about a node.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

use synod_consensus::engine::{Description, ValidatorId};

use crate::Gasper;
use crate::state::{EPOCHS_BEFORE_LEAK, State};
use crate::store::Store;

/// The branches whose weights the page gets, besides the head's.
const BRANCHES_MAX: usize = 16;
/// The page gets weights in these parts of the total.
const PARTS: u64 = 1_000_000;

pub(crate) fn describe(Gasper { store, head, pool, .. }: &Gasper, description: &mut Description) {
    description.value("epoch", store.epoch());
    description.value("justified", format_args!("checkpoint {}", store.justified.epoch));
    description.value("final", format_args!("checkpoint {}", store.finalized.epoch));
    if head.is_leaking() {
        description.value("inactivity leak", "on");
    }
    if !store.equivocators.is_empty() {
        description.value("equivocators", store.equivocators.len());
    }
    if let Some(slot) = pool.attestations().map(|it| it.data.slot).max() {
        let attesters = pool.attestations().filter(|it| it.data.slot == slot).map(|it| it.by);
        let committee = store.schedule.committee(slot).len();
        description.tally(format_args!("attestations of slot {slot}"), attesters, committee);
    }
    let name = format!("votes for checkpoint {}", head.epoch());
    description.tally(name, head.target_voters().iter(), votes_needed(head));
    describe_weights(store, head, description);
}

pub(crate) fn status(Gasper { store, head, final_height, .. }: &Gasper) -> Option<String> {
    (store.epoch() > store.finalized.epoch + EPOCHS_BEFORE_LEAK).then(|| {
        let leak = if head.is_leaking() { "; absent validators are losing theirs" } else { "" };
        format!(
            "no block after height {final_height} is final: that takes two thirds of the \
             stake{leak}"
        )
    })
}

fn describe_weights(store: &Store, head: &State, description: &mut Description) {
    let weights = store.weights();
    let total = store.justified_state.balances.total();
    let parts = |weight: u128| (weight * u128::from(PARTS) / total) as u64;
    let boosted = store.boosted.and_then(|id| store.index_of(&id));
    let head = store.index_of(&head.root);
    let branches = store.forks().flat_map(|fork| fork.children.iter().copied());
    for block in branches.filter(|it| Some(*it) != head).take(BRANCHES_MAX).chain(head) {
        let has_boost = boosted.is_some_and(|tip| store.ancestry(tip).any(|it| it == block));
        let boost = if has_boost { store.proposer_score() } else { 0 };
        let votes = weights[block] - boost;
        description.weight(store.blocks[block].id(), parts(votes), parts(boost), PARTS);
    }
}

/// The number of votes that justify the checkpoint, if the heaviest of the others vote next.
fn votes_needed(state: &State) -> usize {
    let voters = state.target_voters();
    let mut order: Vec<ValidatorId> = state.schedule.validator_ids().collect();
    order.sort_by_key(|it| (!voters.contains(*it), Reverse(state.balances.weight(*it))));
    let total = state.balances.total();
    let mut weight = 0;
    let needed = order.into_iter().take_while(|voter| {
        let is_lacking = 3 * weight < 2 * total;
        weight += state.balances.weight(*voter);
        is_lacking
    });
    needed.count()
}
