//! What the live page shows of a replica and of its messages.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use synod_ledger::Height;

use super::log::Slot;
use super::{Agreement, Commit, Message, Order, Proposal, Stage, View};
use crate::description::Description;
use crate::validators::ValidatorId;

impl<P: Proposal> Agreement<P> {
    pub(crate) fn describe(&self, description: &mut Description) {
        if self.identity.is_none() {
            return;
        }
        if self.stage == Stage::Changing {
            let view = self.view;
            description
                .remark(format_args!("waited in vain for a block, and asked for view {view}"));
        }
        // The next height to be decided, or else the last one.
        let heights = [self.decided.height.next(), self.decided.height];
        let slot =
            heights.iter().filter_map(|it| self.log.get(*it)).find(|it| it.order().is_some());
        if self.decided.certificate.view() < self.view.0 {
            self.describe_view_changes(description);
        }
        slot.into_iter().for_each(|slot| self.describe_votes(slot, description));
        description.value("last decided", format_args!("block {}", self.decided.height));
    }

    fn describe_view_changes(&self, description: &mut Description) {
        let changes: Vec<_> = match &self.new_view {
            Some(new_view) => new_view.body().changes.iter().collect(),
            None => self.view_changes.values().filter(|it| it.body().view == self.view).collect(),
        };
        description.tally(
            format_args!("view changes to view {}", self.view),
            changes.iter().map(|change| change.by()),
            self.rules.validators.quorum(),
        );
    }

    fn describe_votes(&self, slot: &Slot<P>, description: &mut Description) {
        let Some(order @ &Order { view, height, id, .. }) = slot.order() else { return };
        let quorum = self.rules.validators.quorum();
        let to_commit = format!("votes to commit block {height}");
        if let Some((_, certificate)) = &slot.decided {
            let voters = certificate.votes().iter().map(|(by, _)| ValidatorId(*by));
            return description.tally(to_commit, voters, quorum);
        }
        let prepares = slot.prepares.values().filter(|it| it.body().0 == *order);
        let commits = slot.commits.values().filter(|it| *it.body() == Commit { view, height, id });
        // The primary sends no prepare. Its pre-prepare is its vote.
        let primary = self.rules.validators.primary(view);
        let voters = [primary].into_iter().chain(prepares.map(|it| it.by()));
        description.tally(format_args!("votes to prepare block {height}"), voters, quorum);
        description.tally(to_commit, commits.map(|it| it.by()), quorum);
    }
}

impl<P> Message<P> {
    pub(crate) fn describe(&self) -> Option<String> {
        let vote = |view: View, height: Height| format!("view {view}, block {height}");
        Some(match self {
            Self::Commit(it) => vote(it.body().view, it.body().height),
            Self::Decided { base, .. } => format!("block {}", base.height),
            Self::Fetch { height, .. } => format!("block {height}"),
            Self::NewView(it) => {
                format!("view {}, {} view changes", it.body().view, it.body().changes.len())
            }
            Self::PrePrepare { order, .. } => vote(order.body().0.view, order.body().0.height),
            Self::Prepare(it) => vote(it.body().0.view, it.body().0.height),
            Self::ViewChange(it) => format!("to view {}", it.body().view),
            Self::Checkpoint(_)
            | Self::Mark(_)
            | Self::Proposal(_)
            | Self::Recall { .. }
            | Self::RecoveryPoint(_)
            | Self::Status(_) => return None,
        })
    }
}
