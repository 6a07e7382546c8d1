//! Whether blocks still become final once the moves of a schedule have ended.

use synod_machine::Time;
use synod_sim::NetOf;

use super::{FullPeers, Trial};
use crate::history::Stall;

impl Trial {
    /// The time for which the next final block has been due, however short. `None` if none is due,
    /// or while a move that does not repeat is in force.
    pub fn standstill(&self, net: &NetOf<Self>) -> Option<Stall> {
        if !self.chain().has_finality() {
            return None;
        }
        let finality = &self.observed.finality;
        let since = self.calm_since()?.max(finality.grown_at).max(self.has_work_since(net)?);
        Some(Stall { height: finality.height(), since, until: net.now().max(since) })
    }

    /// The [standstill](Self::standstill), if it is longer than the scenario's `stall-max`.
    pub fn deadlock(&self, net: &NetOf<Self>) -> Option<Stall> {
        let length_max = self.plan.stall_max?;
        self.standstill(net).filter(|stall| stall.length() > length_max)
    }

    /// The time in the last block that is final at any honest node.
    pub fn final_anywhere_until(&self) -> Option<Time> {
        let finality = &self.observed.finality;
        finality.made_at(finality.height())
    }

    /// The time in the last block that is final at all honest nodes.
    pub fn final_everywhere_until(&self) -> Option<Time> {
        let finality = &self.observed.finality;
        finality.made_at(finality.common_height())
    }

    /// An engine that makes blocks only for transactions has work while an honest node holds one.
    fn has_work_since(&self, net: &NetOf<Self>) -> Option<Time> {
        if !self.chain().about().is_final() {
            return Some(Time::ZERO);
        }
        let honest = net.peers().filter(|peer| !self.plan.adversaries.contains_key(peer));
        let nodes = honest.filter_map(|peer| net.full_peer(peer));
        let pending = nodes.flat_map(|node| node.replica().mempool().ids());
        pending.filter_map(|id| self.acknowledged.get(&id)).map(|it| it.at).min()
    }
}
