//! What each node of a trial is made of.

use std::collections::BTreeSet;
use std::sync::Arc;

use synod_consensus::engine::Makers;
use synod_consensus::{Chain, light};
use synod_dht::{Identity, neighbours};
use synod_machine::{Bytes, PeerId, Rng};
use synod_peer::{ChainNodeParams, Gossip, GossipParams, Params, Parts};
use synod_sim::NetOf;

use super::Trial;
use crate::keys::signer;

impl Trial {
    pub(super) fn node_parts(&self, net: &NetOf<Self>, peer: PeerId) -> Parts {
        let plan = &self.plan;
        let mut parts =
            if plan.has_chain() { self.plain_params(peer).into() } else { Parts::default() };
        parts.behaviour = self.faults.behaviours().get(&peer).copied().unwrap_or_default();
        parts.overlays = self.overlays.as_ref().map(|overlays| overlays.setup(net, peer));
        let Some(chain) = &mut parts.chain else { return parts };
        if plan.roster.light.contains(&peer) {
            let params = light::Params::new(plan.chain.clone(), light::Limits::default());
            chain.keeper = ChainNodeParams::Light(params.expect("the scenario was checked"));
        }
        chain.gossip = plan.gossip_of(peer);
        parts
    }

    /// The parameters of a full node with plain gossip and without overlays.
    pub(super) fn plain_params(&self, peer: PeerId) -> Params {
        let plan = &self.plan;
        Params {
            behaviour: self.faults.behaviours().get(&peer).copied().unwrap_or_default(),
            discovery: None,
            gossip: match plan.gossip_of(peer) {
                Gossip::Plain(params) => params,
                _ => GossipParams::Host,
            },
            neighbours: neighbours::Params {
                own: Identity(Bytes([0; 32])),
                kept: BTreeSet::new(),
                neighbours_min: 0,
                rng: self.rng_of(peer, "neighbours"),
            },
            keeper: ChainNodeParams::Full(synod_consensus::Params {
                chain: self.chain_of(peer).clone(),
                limits: plan.limits.clone(),
                miner: (plan.power[peer.0 as usize] > 0)
                    .then(|| self.clients.payer().reward_address(peer)),
                signer: (plan.chain.about().makers() != Makers::Miners)
                    .then(|| plan.simulated(signer(self.faults.twins().original(peer)))),
                behaviour: self.faults.adversary_of(plan, peer),
                extra: u64::from(peer.0),
            }),
        }
    }

    fn chain_of(&self, peer: PeerId) -> &Arc<Chain> {
        if !self.plan.replaces_by_fee(peer) {
            return &self.plan.chain;
        }
        self.replacing_chain.get_or_init(|| self.plan.chain.clone().with_replace_by_fee(true))
    }

    fn rng_of(&self, peer: PeerId, role: &str) -> Rng {
        Rng::new(self.plan.seed, u64::from(peer.0), role)
    }
}
