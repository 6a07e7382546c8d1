//! Tells of a safety violation: two decided blocks at the same height. The certificates with all
//! signatures are in the JSON output.

use std::fmt::Write as _;

use serde_json::{Value, json};
use synod_localnet::query::fork::Fork;
use synod_localnet::query::status::SafetyViolation;
use synod_node::api::types::{CertifiedBlock, ViolationInfo};
use synod_text::{escape, list};

use crate::exit::Exit;
use crate::shell::{short, warn_once};

/// The exit code of a command that shows the state of a chain: [`Exit::Check`] if there is a safety
/// violation.
pub(super) const fn exit(fork: Option<&Fork>) -> Exit {
    match fork {
        Some(_) => Exit::Check,
        None => Exit::Ok,
    }
}

/// Tells who voted for which block, and who voted for both.
pub(super) fn text(proof: &ViolationInfo) -> String {
    let mut text =
        format!("The chain has forked: two blocks were decided at height {}.", proof.height);
    for block in &proof.blocks {
        if let Some(later) = block.final_by {
            let _ = write!(text, "\n  block {}: final by block {}", short(block.id), short(later));
            continue;
        }
        let _ = write!(
            text,
            "\n  block {} in view {}: votes of {}",
            short(block.id),
            block.view,
            names(block).join(", ")
        );
    }
    let [first, second] = proof.blocks.as_slice() else { return text };
    let second_names = names(second);
    let both: Vec<&str> =
        names(first).into_iter().filter(|name| second_names.contains(name)).collect();
    if !both.is_empty() {
        // In different views, an honest validator can be led to vote for both.
        let guilt =
            if first.view == second.view { ", which proves that they are Byzantine" } else { "" };
        let _ = write!(text, "\nVoted for both{guilt}: {}.", both.join(", "));
    }
    text + "\nWith `--json`, `violation` has the certificates and all signatures."
}

fn names(block: &CertifiedBlock) -> Vec<&str> {
    block.votes.iter().map(|vote| vote.validator.as_str()).collect()
}

/// Tells of conflicting commits, with each block on a line of its own.
pub(super) fn conflict_text(conflict: &str) -> String {
    let conflict = escape::line(conflict).replacen(": ", ":\n  ", 1).replace("; ", "\n  ");
    format!("Safety is violated: {conflict}")
}

/// Appends the fork to a command's output, if there is one.
pub(super) fn append(output: String, fork: Option<&Fork>) -> String {
    let Some(fork) = fork else { return output };
    let story = match fork {
        Fork::Proven(SafetyViolation { peers, proof }) => {
            let verb = if peers.len() == 1 { "has" } else { "have" };
            let halted = format!("{} {verb} halted because of it.", list(peers, "and"));
            format!("{}\n{}", text(proof), escape::line(&halted))
        }
        Fork::Unproven(conflict) => conflict_text(conflict),
    };
    format!("{output}\n\n{story}\n{}.", fork.remedy())
}

/// Adds the fork to a command's JSON, if there is one.
pub(super) fn add_to_json(value: &mut Value, fork: Option<&Fork>) {
    match fork {
        None => {}
        Some(Fork::Proven(violation)) => value["violation"] = json!(violation.proof),
        Some(Fork::Unproven(conflict)) => value["conflicting_commits"] = json!(conflict),
    }
}

/// Warns of a fork on standard error, for a command whose result does not tell of it.
pub(super) fn warn(fork: Option<&Fork>) {
    let finding = match fork {
        None => return,
        Some(Fork::Proven(violation)) => {
            format!("the chain has forked at height {}", violation.proof.height)
        }
        Some(Fork::Unproven(_)) => "nodes have conflicting commits".to_owned(),
    };
    warn_once([format!("{finding}, so safety is violated; `synod status` says how to go on")]);
}

/// The state of a node that has seen a violation, in tables. In JSON it stays `ready`, because its
/// API answers.
pub(super) const HALTED: &str = "halted";

#[cfg(test)]
mod tests {
    use synod_ledger::{BlockId, Height, Signature};
    use synod_machine::Bytes;
    use synod_node::api::types::VoteInfo;

    use super::*;

    #[test]
    fn a_fork_is_told_in_a_few_lines_without_signatures() {
        let vote = |name: &&str| VoteInfo {
            validator: (*name).to_owned(),
            signature: Signature(Bytes([3; 64])),
        };
        let block = |number: u8, view, voters: &[&str]| CertifiedBlock {
            final_by: None,
            id: BlockId(Bytes([number; 32])),
            parent: BlockId::default(),
            view,
            votes: voters.iter().map(vote).collect(),
        };
        let blocks = vec![
            block(0xaa, 0, &["peer1", "peer2", "peer3"]),
            block(0xbb, 0, &["peer1", "peer2", "peer4"]),
        ];
        let expected = "The chain has forked: two blocks were decided at height 7.\n  \
                        block aaaaaaaaaaaa in view 0: votes of peer1, peer2, peer3\n  \
                        block bbbbbbbbbbbb in view 0: votes of peer1, peer2, peer4\n\
                        Voted for both, which proves that they are Byzantine: peer1, peer2.\n\
                        With `--json`, `violation` has the certificates and all signatures.";
        assert_eq!(text(&ViolationInfo { height: Height(7), blocks }), expected);
    }
}
