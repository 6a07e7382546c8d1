//! Whether blocks still become final, and if not, since when and why.

use std::collections::BTreeMap;

use synod_consensus::WaitingFor;
use synod_machine::Time;
use synod_peer::Peer;
use synod_sim::NetOf;

use super::{FullPeers, Trial};
use crate::history::Stall;

impl Trial {
    /// Why the validators make no blocks although transactions wait, or none that become final: the
    /// reason that most of them give. `None` if a quorum of them gives none.
    pub fn stall(&self, net: &NetOf<Self>) -> Option<String> {
        let validators = self.plan.validators();
        let mut reasons: BTreeMap<String, usize> = BTreeMap::new();
        let stakes = self.chain().stakes();
        let mut content = 0;
        for peer in net.peers() {
            let Some(id) = validators.id_of(peer) else { continue };
            let Some(replica) = net.full_peer(peer).map(Peer::replica) else { continue };
            match replica.waiting(net.clock(peer)).filter(|it| it.reason != WaitingFor::Payments) {
                Some(waiting) => {
                    let reason = waiting.message.split(';').next().unwrap_or_default();
                    *reasons.entry(reason.to_owned()).or_default() += 1;
                }
                None => content += stakes.of(id),
            }
        }
        let most = reasons.into_iter().max_by_key(|(_, count)| *count).map(|(reason, _)| reason);
        most.filter(|_| content < self.chain().quorum_stake())
    }

    /// Since when no move has begun or ended, apart from those that come and go for ever. `None`
    /// while a move that does not repeat is in force.
    pub fn calm_since(&self) -> Option<Time> {
        self.faults.calm_since(&self.plan)
    }

    /// The time for which the next final block has been due, however short. `None` if none is due,
    /// or while a move that does not repeat is in force.
    pub fn standstill(&self, net: &NetOf<Self>) -> Option<Stall> {
        if !self.chain().has_finality() {
            return None;
        }
        let finality = &self.observed().finality;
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
        let finality = &self.observed().finality;
        finality.made_at(finality.height())
    }

    /// The time in the last block that is final at all honest nodes.
    pub fn final_everywhere_until(&self) -> Option<Time> {
        let finality = &self.observed().finality;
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
        pending.filter_map(|id| self.acknowledged().get(&id)).map(|it| it.at).min()
    }
}
