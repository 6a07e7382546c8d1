//! What the live page shows of a validator and of its messages.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use synod_ordering::{Portrait, Ref, Vertex};

use crate::decide::LEADERS_PER_ROUND;
use crate::{Message, Mysticeti};

/// `last` is the validator's own last block.
pub(crate) fn validator(last: Ref, portrait: &mut Portrait<'_, Mysticeti>) {
    let blocks = portrait.vertices().filter(|block| block.round == last.round);
    let authors = blocks.map(|block| block.author).collect::<BTreeSet<_>>();
    portrait.voters(format_args!("blocks of round {}", last.round), authors);
    for block in portrait.vertices() {
        if portrait.leaders_from(block.round).take(LEADERS_PER_ROUND).any(|it| it == block.author) {
            portrait.mark(block.reference(), "leader");
        }
    }
    portrait.committed().into_iter().for_each(|leader| explain(leader, portrait));
}

fn explain(leader: Ref, portrait: &mut Portrait<'_, Mysticeti>) {
    let stakes = portrait.stakes();
    let quorum = if stakes.are_equal() { portrait.quorum().to_string() } else { "enough".into() };
    let votes: Vec<Ref> = portrait.children(leader).map(Vertex::reference).collect();
    let is_certificate = |block: &&Vertex| {
        let seen = block.parents.iter().filter(|parent| votes.contains(parent));
        block.round == leader.round + 2 && stakes.is_quorum(seen.map(|vote| vote.author))
    };
    let certificates = portrait.vertices().filter(is_certificate).map(Vertex::reference);
    let certificates: Vec<Ref> = certificates.collect();
    let reason = if stakes.is_quorum(certificates.iter().map(|block| block.author)) {
        format!(
            "{} blocks of round {} each see {quorum} blocks of round {} that point to it",
            certificates.len(),
            leader.round + 2,
            leader.round + 1
        )
    } else {
        format!("a later leader builds on a block that sees {quorum} votes for it")
    };
    portrait.explain(leader, reason, [votes, certificates].concat());
}

pub(crate) fn message(Message::Vertex(block): &Message) -> String {
    format!("round {}, {} edges", block.round, block.parents.len())
}
