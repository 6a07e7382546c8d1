//! What goes into a proposal, and what follows from a commit.

use alloc::vec::Vec;

use synod_consensus::engine::{IdSet, Stamp};

use crate::batches::BatchId;
use crate::blocks::Commit;
use crate::frontier::Frontier;
use crate::oracle::Fact;
use crate::step::{Core, Step};
use crate::vertex::SharedVertex;
use crate::{Ref, Shape};

/// The live page learns of this many commits of one step.
const RECENT_COMMITS_MAX: usize = 16;

impl Core {
    /// The batches for a vertex on these parents: those that its history lacks.
    pub(crate) fn batches_after(&self, parents: &[Ref]) -> Vec<BatchId> {
        let open = self.batches.open();
        let history = if open.is_empty() { Vec::new() } else { self.dag.history(parents) };
        let included: IdSet<&BatchId> =
            history.iter().flat_map(|it| self.dag.vertex(*it).batches()).collect();
        self.batches.proposable(&included).take(self.policy.limits.vertex_batches_max).collect()
    }
}

impl Step<'_, '_> {
    /// Sorts the parents of a proposal, sends what leaves with it, and returns its batches.
    pub(crate) fn prepare_proposal(&mut self, round: u64, parents: &mut [Ref]) -> Vec<BatchId> {
        assert!(
            parents.iter().all(|parent| parent.round < round && !self.core.dag.lacks(parent)),
            "the parents of a proposal must be available, and of earlier rounds"
        );
        parents.sort_by_key(|parent| parent.author);
        self.before_proposal(round);
        self.core.batches_after(parents)
    }

    /// Commits a vertex that is available and not ordered, with its history.
    pub(crate) fn commit(&mut self, leader: Ref) {
        let handles = self.core.dag.history(&[leader]);
        let history = Vec::from_iter(handles.iter().map(|it| self.core.dag.vertex(*it).clone()));
        match self.core.policy.shape {
            Shape::Chain => {
                self.check_new_commits(&history);
                self.host.report(Fact::CommittedDirectly(leader.round));
                for link in history {
                    self.order(self.core.dag.decided().after_link(link.reference()), &[link]);
                }
            }
            Shape::Dag => {
                let references = Vec::from_iter(history.iter().map(|it| it.reference()));
                let after = self.core.dag.decided().after_history(
                    leader,
                    &references,
                    self.core.validators,
                );
                self.order(after, &history);
            }
        }
    }

    /// Makes one commit of these vertices, of which the leader is the last.
    fn order(&mut self, after: Frontier, vertices: &[SharedVertex]) {
        let leader = vertices.last().expect("a history ends with its leader");
        let batches = self.core.batches.order(vertices.iter().flat_map(|it| it.batches()));
        if !batches.is_empty() {
            self.core.pacemaker.on_fruit();
        }
        self.core.blocks.commits.push_back(Commit {
            before: self.core.dag.decided().clone(),
            after: after.clone(),
            stamp: Stamp::new(leader.reference().author, leader.time(), after.commits),
            payments: batches.iter().flat_map(|batch| batch.payments.iter().cloned()).collect(),
            batches,
        });
        if !self.core.policy.is_probabilistic {
            self.host.report(Fact::Committed(after.commits, after.leader));
        }
        self.host.count("commits");
        if self.core.recent_commits.len() == RECENT_COMMITS_MAX {
            self.core.recent_commits.pop_front();
        }
        self.core.recent_commits.push_back(after.leader);
        self.core.dag.decide(after);
        self.core.pacemaker.on_commit();
        self.core.awake_ticks = 0;
        self.core.has_news = true;
    }
}
