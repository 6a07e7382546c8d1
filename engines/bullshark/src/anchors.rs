//! The commit rule. Each even round has an anchor, which is the vertex of its leader. A vertex of
//! the next round with an edge to the anchor is a vote.

use alloc::vec::Vec;

use synod_ordering::{Ref, ValidatorId};

use crate::{Bullshark, Cx};

/// The leader of the last even round up to this one.
pub(crate) fn leader(round: u64, cx: &Cx<'_, '_>) -> ValidatorId {
    cx.in_turn(round / 2)
}

/// The anchor of a round, if it is the last commit. It may be deleted, but is still a parent.
pub(crate) fn committed_in(round: u64, cx: &Cx<'_, '_>) -> Option<Ref> {
    Some(cx.last_committed()).filter(|anchor| round > 0 && anchor.round == round)
}

impl Bullshark {
    /// A round ends with a quorum of its vertices. Until the timeout, these must have the anchor,
    /// or show whether it gets a quorum's votes.
    pub(crate) fn may_leave(&self, round: u64, cx: &Cx<'_, '_>) -> bool {
        // Most calls end here, which spares them the counting.
        if self.certificates.of_round(round).len() + 1 < cx.smallest_quorum() {
            return false;
        }
        let stakes = cx.stakes();
        let stake = stakes.sum(self.certified(round, cx).map(|vertex| vertex.author));
        if let Some(anchor) = committed_in(round, cx) {
            return stake + stakes.of(anchor.author) >= stakes.quorum();
        }
        let has_waited = || {
            let leader = leader(round, cx);
            if !cx.waits_for(leader) {
                return true;
            }
            if round.is_multiple_of(2) {
                return self.certified(round, cx).any(|it| it.author == leader);
            }
            let votes = stakes.sum(self.votes_for_anchor(round - 1, cx).map(|(by, _)| by));
            votes >= stakes.quorum() || stake - votes >= stakes.blocking()
        };
        // The first timeout says nothing about a round to which the validator leaps.
        let is_late = cx.timeouts() > u32::from(round > self.last.round);
        stake >= stakes.quorum() && (is_late || has_waited())
    }

    /// Commits each anchor that has f + 1 votes. Every later anchor has a path to it.
    pub(crate) fn commit_anchors(&self, cx: &mut Cx<'_, '_>) {
        for round in (cx.last_committed().round + 2..cx.highest_round()).step_by(2) {
            if self.certificates.of_round(round + 1).is_empty() {
                continue;
            }
            let votes = Vec::from_iter(self.votes_for_anchor(round, cx));
            let has_enough = |anchor: &Ref| {
                let voters = votes.iter().filter(|(_, voted)| voted == anchor);
                cx.stakes().is_blocking(voters.map(|(by, _)| *by))
            };
            if let Some(anchor) = votes.iter().map(|(_, anchor)| *anchor).find(has_enough) {
                commit_after_earlier_anchors(anchor, cx);
            }
        }
    }

    /// Each voter for the anchor of a round, with that anchor.
    fn votes_for_anchor(
        &self,
        round: u64,
        cx: &Cx<'_, '_>,
    ) -> impl Iterator<Item = (ValidatorId, Ref)> {
        let leader = leader(round, cx);
        let votes = self.certified(round + 1, cx);
        votes.filter_map(move |vote| Some((vote.author, vote.parent_at(round, leader)?)))
    }
}

/// Others may have committed an earlier anchor, unless the one taken last has no path to it.
fn commit_after_earlier_anchors(newest: Ref, cx: &mut Cx<'_, '_>) {
    let mut taken = newest;
    let mut anchors = Vec::from([newest]);
    for wave in (cx.last_committed().round / 2 + 1..newest.round / 2).rev() {
        let round = 2 * wave;
        let leader = leader(round, cx);
        let mut history = cx.history(taken).into_iter().map(|vertex| vertex.reference());
        let earlier = history.find(|vertex| vertex.round == round && vertex.author == leader);
        cx.report_common("anchor", round, leader, earlier);
        taken = earlier.unwrap_or(taken);
        anchors.extend(earlier);
    }
    anchors.into_iter().rev().for_each(|anchor| cx.commit(anchor));
}
