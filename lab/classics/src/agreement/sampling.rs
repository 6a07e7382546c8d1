//! What Slush and Snowball share: two colours, and polls of a random sample.

use crate::prelude::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Colour {
    Blue,
    Red,
}

impl Colour {
    /// The colour with which a node starts. The even split is the worst case.
    pub(super) const fn at_first(node: Id) -> Self {
        if node.is_multiple_of(2) { Self::Blue } else { Self::Red }
    }

    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Blue => "blue",
            Self::Red => "red",
        }
    }
}

/// The questions and answers of one poll.
#[derive(Default)]
pub(super) struct Poll {
    /// How often each node that has not answered was drawn.
    open: BTreeMap<Id, u32>,
    pub(super) votes: BTreeMap<Colour, u32>,
}

impl Poll {
    /// Draws `k` times among the other nodes, as by equal stakes. A node that is drawn twice is
    /// asked once, and its answer counts twice.
    pub(super) fn start<P: Process>(k: u32, query: P::Message, cx: &mut Context<'_, P>) -> Self {
        let mut poll = Self::default();
        for _ in 0..k {
            *poll.open.entry(cx.any_other()).or_default() += 1;
        }
        cx.send_to(poll.open.keys().copied(), query);
        poll
    }

    pub(super) fn on_answer(&mut self, from: Id, colour: Colour) {
        if let Some(weight) = self.open.remove(&from) {
            *self.votes.entry(colour).or_default() += weight;
        }
    }
}
