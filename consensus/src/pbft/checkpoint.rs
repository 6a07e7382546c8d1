//! Checkpoints, watermarks and garbage collection (section 4.3).

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, ChainId, Height, digest};
use synod_machine::{Bytes, Out, PeerId, Reject};

use super::signed::{Signed, Statement};
use super::types::{Proposal, VotingRules};
use super::{Agreement, Message, Record};
use crate::validators::ValidatorId;

/// A replica's statement that it has executed all blocks up to a height (section 4.3). The block's
/// id determines the state after it, and so replaces the paper's state digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The last executed height: n.
    pub height: Height,
    /// The id of the block at that height: d.
    pub id: BlockId,
}

impl Statement for Checkpoint {
    fn digest(&self, chain: ChainId) -> Bytes<32> {
        digest("checkpoint", &(chain, self))
    }

    fn check_content(&self, _: ValidatorId, _: &VotingRules) -> Result<(), Reject> {
        Ok(())
    }
}

impl<P: Proposal> Agreement<P> {
    /// Announces the highest checkpoint that is executed, if it is above `previously_executed`.
    pub(super) fn make_checkpoint(&mut self, previously_executed: Height, out: &mut Out<Self>) {
        let interval = self.settings.checkpoint_interval;
        let height = Height(self.executed.0 / interval * interval);
        if height <= previously_executed {
            return;
        }
        let slot = self
            .log
            .get(height)
            .expect("the log has all executed heights above the stable checkpoint");
        let (id, _) = slot.decided.clone().expect("an executed height is decided");
        self.announce_checkpoint(height, id, out);
    }

    /// Announces that all blocks up to this one are executed.
    pub(super) fn announce_checkpoint(&mut self, height: Height, id: BlockId, out: &mut Out<Self>) {
        let checkpoint = self.sign(Checkpoint { height, id });
        self.store_checkpoint(checkpoint.clone());
        out.broadcast(self.connected_validators(), Message::Checkpoint(checkpoint));
        self.find_stable_checkpoint(out);
    }

    pub(super) fn on_checkpoint(
        &mut self,
        from: PeerId,
        checkpoint: Signed<Checkpoint>,
        out: &mut Out<Self>,
    ) {
        if checkpoint.body().height <= self.stable_checkpoint.0 || self.is_me(checkpoint.by()) {
            return;
        }
        if let Err(reason) = self.verify(&checkpoint) {
            return out.reject(from, reason);
        }
        self.note_vote(checkpoint.by(), self.view, checkpoint.body().height);
        self.store_checkpoint(checkpoint);
        self.find_stable_checkpoint(out);
    }

    /// Stores a checkpoint message, and drops the validator's oldest one if there are too many.
    ///
    /// The limit leaves room for the checkpoints of two windows, because the validator may be a
    /// whole window ahead.
    fn store_checkpoint(&mut self, checkpoint: Signed<Checkpoint>) {
        let stored = self.checkpoints.entry(checkpoint.by()).or_default();
        stored.entry(checkpoint.body().height).or_insert(checkpoint);
        let stored_max = 2 * (self.settings.window / self.settings.checkpoint_interval) as usize;
        while stored.len() > stored_max {
            stored.pop_first();
        }
    }

    /// Moves the watermarks to the highest checkpoint that is executed here and was announced by q
    /// validators.
    fn find_stable_checkpoint(&mut self, out: &mut Out<Self>) {
        let Some(me) = self.my_id() else { return };
        let Some(own) = self.checkpoints.get(&me) else { return };
        let is_stable = |own: &Checkpoint| {
            let announced = self.checkpoints.values().filter_map(|stored| stored.get(&own.height));
            announced.filter(|checkpoint| checkpoint.body() == own).count()
                >= self.rules.validators.quorum()
        };
        let newest = own.values().rev().map(|checkpoint| *checkpoint.body());
        let found = newest.take_while(|own| own.height > self.stable_checkpoint.0).find(is_stable);
        if let Some(Checkpoint { height, id }) = found {
            self.set_stable(height, id, out);
        }
    }

    /// Moves the low watermark up to the height that f + 1 validators report as their stable
    /// checkpoint.
    ///
    /// After a state transfer, a replica never announces the checkpoints that it skipped. Without
    /// this rule, the other replicas might wait forever for a quorum of announcements. The reports
    /// of f + 1 validators are enough, because certificates prove the executed blocks. False
    /// reports could only shorten the log.
    pub(super) fn follow_watermarks(&mut self, out: &mut Out<Self>) {
        if self.executed <= self.stable_checkpoint.0 {
            return;
        }
        let mut descending: Vec<Height> = self.claimed_checkpoints().into_values().collect();
        descending.sort_unstable_by(|one, next| next.cmp(one));
        let Some(reported) = descending.get(self.rules.validators.faulty_max()) else { return };
        let height = self.executed.min(*reported);
        if height > self.stable_checkpoint.0 {
            let slot = self.log.get(height).and_then(|slot| slot.decided.clone());
            let (id, _) =
                slot.expect("the log has all executed heights above the stable checkpoint");
            self.set_stable(height, id, out);
        }
    }

    /// Moves the low watermark, and deletes messages, proposals and records up to it. The
    /// [`Record::Executed`] record keeps the certificate of the last executed block.
    pub(super) fn set_stable(&mut self, height: Height, id: BlockId, out: &mut Out<Self>) {
        out.persist(Record::<P>::STABLE, Record::Stable(height, id));
        self.stable_checkpoint = (height, id);
        for (passed, slot) in self.log.truncate(height) {
            if slot.decided.is_some() {
                out.forget(Record::<P>::decided_key(passed));
            }
            out.forget(Record::<P>::voted_key(passed));
            out.forget(Record::<P>::prepared_key(passed));
            for id in
                slot.proposals.iter().filter(|(_, logged)| logged.is_stored).map(|(id, _)| *id)
            {
                out.forget(Record::<P>::proposal_key(id));
            }
        }
        for stored in self.checkpoints.values_mut() {
            *stored = stored.split_off(&height);
        }
        self.reported.retain(|(reported, _)| *reported > height);
        self.early_pre_prepares = self.early_pre_prepares.split_off(&height.next());
        self.install_orders();
    }
}
