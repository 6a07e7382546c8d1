//! Draws the next step among those that the model allows. A sequence is short, so the weights steer
//! it towards conflicts and forks.

use super::Sequence;
use super::model::{Engine, Model, NodeIndex, Status, Tx};
use super::steps::{Action, Step};

/// The last steps heal the network and make a block, so that the double spends are decided.
pub(super) fn draw(sequence: &mut Sequence, steps_left: usize) -> Step {
    let node = sequence.one_of(&[0, 1]);
    let model = &sequence.model;
    let actions = match steps_left {
        0..=2 if model.cut_at.is_some() => vec![Action::Heal],
        0 if can_mine(model) => vec![Action::Mine],
        _ => {
            let mut choices = transaction_choices(model, node);
            choices.extend(network_choices(model, node, steps_left));
            choices.into_iter().flat_map(|(weight, action)| vec![action; weight]).collect()
        }
    };
    Step { node, action: sequence.one_of(&actions) }
}

/// The possible actions on transactions, each with its weight.
fn transaction_choices(model: &Model, node: NodeIndex) -> Vec<(usize, Action)> {
    let here = &model.nodes[node];
    let mut choices = Vec::new();
    for tx in &model.transactions {
        let weight = match here.status(tx) {
            Status::Confirmed { .. } | Status::Pending => 1,
            Status::Conflicted | Status::Reversed => 3,
            Status::Unknown if model.submitted.contains(tx) => 2,
            Status::Unknown => 5,
        };
        choices.push((weight, Action::Submit(tx.clone())));
    }
    if model.transactions.len() == TRANSACTIONS_MAX {
        return choices;
    }
    choices.push((if here.mempool.is_empty() { 8 } else { 1 }, Action::Send));
    choices.push((3, Action::Sign));
    for tx in &here.mempool {
        choices.push((4, Action::Bump(tx.clone())));
        choices.push((3, Action::Cancel(tx.clone())));
        if !model.transactions.iter().any(|other| other.parents.contains(tx)) {
            choices.push((3, Action::Child(tx.clone())));
        }
    }
    for tx in model.transactions.iter().filter(|tx| model.nodes[1 - node].has(tx)) {
        if tx.parents.is_empty() && here.status(tx) == Status::Unknown {
            choices.push((16, Action::DoubleSpend(tx.clone())));
        }
    }
    choices
}

/// Each transaction costs two starts of the program in every later step.
const TRANSACTIONS_MAX: usize = 5;

/// The possible blocks and faults, each with its weight.
fn network_choices(model: &Model, node: NodeIndex, steps_left: usize) -> Vec<(usize, Action)> {
    let here = &model.nodes[node];
    let there = &model.nodes[1 - node];
    let has_lost_any = model.submitted.iter().any(|tx| !here.conflicts(tx).is_empty());
    let is_contested = |tx: &Tx| here.has(tx) && !there.conflicts(tx).is_empty();
    let mut choices = Vec::new();
    if model.cut_at.is_none() && steps_left > 4 {
        choices.push((if model.engine == Engine::Work { 12 } else { 3 }, Action::Partition));
    }
    if model.submitted.is_empty() {
        return choices;
    }
    choices.push((if has_lost_any { 5 } else { 2 }, Action::Restart));
    if can_mine(model) {
        choices.push((if here.mempool.iter().any(is_contested) { 24 } else { 3 }, Action::Mine));
    }
    if model.cut_at.is_some() {
        let is_decided = here.blocks.iter().flatten().any(is_contested);
        let has_forked = is_decided && there.mempool.is_empty();
        choices.push((if has_forked { 24 } else { 1 }, Action::Heal));
    }
    choices
}

/// Validators make no empty blocks.
fn can_mine(model: &Model) -> bool {
    model.engine == Engine::Work || model.voters().any(|it| !model.nodes[it].mempool.is_empty())
}
