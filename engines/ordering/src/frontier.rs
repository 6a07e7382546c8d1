//! How far the order has come. It follows from the commits alone, so it is the same at every
//! validator, and a block's seal carries it for those that were away.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Ref;

/// A vertex of a DAG that is this many rounds older than a committed leader is never ordered. This
/// is Narwhal's default `gc_depth`.
const LAG_MAX: u8 = 50;

/// The border between the vertices that are ordered or passed over, and those that may still come.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Frontier {
    /// The number of commits.
    pub(crate) commits: u64,
    /// The last committed vertex.
    pub(crate) leader: Ref,
    /// By how many rounds each author's last ordered vertex is older than the leader. Empty for a
    /// chain.
    lags: Vec<u8>,
}

impl Frontier {
    /// Whether no later commit orders this vertex.
    #[inline]
    pub(crate) fn covers(&self, vertex: &Ref) -> bool {
        vertex.round <= self.round_of(usize::from(vertex.author.0))
    }

    /// The frontier after the next vertex of a chain.
    pub(crate) const fn after_link(&self, leader: Ref) -> Self {
        Self { commits: self.commits + 1, leader, lags: Vec::new() }
    }

    /// The frontier after a leader of a DAG, which has ordered these vertices.
    pub(crate) fn after_history(&self, leader: Ref, history: &[Ref], validators: usize) -> Self {
        let mut rounds: Vec<u64> = (0..validators).map(|author| self.round_of(author)).collect();
        for vertex in history {
            let round = &mut rounds[usize::from(vertex.author.0)];
            *round = vertex.round.max(*round);
        }
        let lag = |round| leader.round.saturating_sub(round).min(LAG_MAX.into()) as u8;
        Self { lags: rounds.into_iter().map(lag).collect(), ..self.after_link(leader) }
    }

    #[inline]
    pub(crate) fn round_of(&self, author: usize) -> u64 {
        self.leader.round.saturating_sub(self.lags.get(author).copied().unwrap_or(0).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ValidatorId;

    const fn at(round: u64, author: u8) -> Ref {
        Ref { author: ValidatorId(author), ..Ref::first_of(round) }
    }

    #[test]
    fn a_late_vertex_can_be_ordered_for_fifty_rounds() {
        let first = Frontier::default().after_history(at(3, 0), &[at(1, 1), at(3, 0)], 2);
        assert!(first.covers(&at(1, 1)) && first.covers(&at(3, 0)));
        assert!(!first.after_history(at(51, 0), &[at(51, 0)], 2).covers(&at(2, 1)));
        assert!(first.after_history(at(52, 0), &[at(52, 0)], 2).covers(&at(2, 1)));
    }

    #[test]
    fn a_link_of_a_chain_covers_its_whole_round() {
        let frontier = Frontier::default().after_link(at(3, 0));
        assert!(frontier.covers(&at(3, 1)) && !frontier.covers(&at(4, 0)));
    }
}
