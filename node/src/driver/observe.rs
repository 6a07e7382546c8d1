//! Describes what the peer does to the readers of `/v1/events?kinds=…`, if there are any.

use std::time::SystemTime;

use synod_consensus::{Event as ReplicaEvent, GossipItem, GossipVerdict};
use synod_machine::{Effect, PeerId as Handle};
use synod_peer::detail::{Carried, Detail, EngineWatch};
use synod_peer::observation::{MessageFacts, Observation, Observed, short_id, stored_block};
use synod_peer::{ChainNode, Event, Message, Peer};

use super::Driver;
use crate::net::PeerId;

/// The number of blocks up to the tip that a new reader is told of.
const BLOCKS_TOLD: usize = 30;

impl Driver {
    /// Publishes an observation, which is only made if somebody reads it.
    pub(super) fn observe<T: Into<Detail<String>>>(&self, make: impl FnOnce() -> T) {
        if self.is_observed {
            let time_ms =
                SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as f64 / 1_000.0;
            let node = self.parts.info.peer_id.clone();
            self.parts.handle.observers.publish(Observed { time_ms, node, what: make().into() });
        }
    }

    /// Publishes the observation of a message, with what traces need to know of it.
    pub(super) fn observe_message(&self, message: &Message, make: impl FnOnce() -> Detail<String>) {
        self.observe(|| {
            make().with_search(message).carrying(self.if_traced(|| Carried::by(message)))
        });
    }

    /// Lists what a message carries only for those who ask, because a block has thousands of ids.
    fn if_traced(&self, list: impl FnOnce() -> Option<Carried>) -> Option<Carried> {
        self.parts.handle.observers.items.has_any().then(list).flatten()
    }

    /// Looks for readers, and describes the present state to new ones.
    pub(super) fn greet_observers(&mut self) {
        let has_newcomer = self.parts.handle.observers.take_newcomer();
        self.is_observed = !self.parts.handle.observers.is_empty();
        let is_engine_wanted = self.is_observed && self.parts.handle.observers.engine.has_any();
        if has_newcomer || !is_engine_wanted {
            self.engine_watch = is_engine_wanted.then(EngineWatch::default);
        }
        if !has_newcomer {
            return;
        }
        for peer in self.peer_table.connected_peers().filter(|peer| self.is_link(peer)) {
            self.observe(|| Observation::Connection { peer: peer.to_string(), up: true });
        }
        self.observe_faults();
        let chain_node = self.host.protocol().chain_node();
        let tree = chain_node.tree();
        let tip = match chain_node {
            ChainNode::Full(replica) => tree.get(&replica.tip()).expect("the tip is in the tree"),
            ChainNode::Light(_) => tree.best_header(),
        };
        // A node that is starting has stored blocks above its tip, and will not report them again.
        let newest = if chain_node.is_settled() { tip } else { tree.best() };
        let chain = std::iter::successors(Some(newest), |block| tree.get(&block.header().parent))
            .take(BLOCKS_TOLD);
        let archive = self.parts.handle.archive();
        for id in chain.map(|block| block.id()).collect::<Vec<_>>().iter().rev() {
            // A light client has no blocks, and a damaged store is reported where it matters.
            if let Ok(Some(block)) = archive.block(id) {
                self.observe(|| Observation::Block((&block).into()));
            }
        }
        self.observe(|| Observation::Tip {
            id: short_id(tip.id().0),
            height: tip.height().0,
            depth: 0,
        });
        self.observe_engine();
    }

    /// Publishes the state of the consensus engine, if somebody reads it and it has changed.
    pub(super) fn observe_engine(&mut self) {
        let Some(watch) = &mut self.engine_watch else { return };
        if let Some(facts) = watch.look_at(self.host.protocol()) {
            self.observe(|| Detail::Engine(facts));
        }
    }

    pub(super) fn observe_faults(&self) {
        let faults = &self.parts.info.faults;
        self.observe(|| Observation::Fault {
            cut: faults.cut.iter().map(PeerId::to_string).collect(),
            delay_ms: faults.default.delay_ms,
            loss: faults.default.loss,
            links: faults
                .links
                .iter()
                .map(|(peer, link)| (peer.to_string(), link.delay_ms, link.loss))
                .collect(),
        });
    }

    /// Describes a block or transaction that gossipsub has delivered, and remembers it until the
    /// replica's verdict.
    pub(super) fn observe_gossip(
        &mut self,
        id: synod_consensus::GossipId,
        from: PeerId,
        item: &GossipItem,
        bytes: usize,
    ) {
        if self.is_observed {
            let item = item.clone().into();
            let message = MessageFacts::of_item(&item);
            self.observed_gossip.insert(id, message.clone());
            let received = Observation::Receive { from: from.to_string(), message, bytes };
            let carried = self.if_traced(|| Some(Carried::of_item(&item)));
            self.observe(|| Detail::from(received).carrying(carried));
        }
    }

    /// Describes an effect that is being carried out.
    pub(super) fn observe_effect(&mut self, effect: &Effect<Peer>) {
        if !self.is_observed {
            return self.observed_gossip.clear();
        }
        let names = |to: &[Handle]| {
            to.iter()
                .filter_map(|handle| self.peer_table.peer_id(*handle))
                .map(|peer| peer.to_string())
                .collect()
        };
        let sends_gossip = !self.parts.info.faults.withholds_gossip();
        let observation = match effect {
            Effect::Broadcast { to, .. } if to.is_empty() => None,
            Effect::Broadcast { to, message } => {
                return self.observe_message(message, || Detail::sent(names(to), message));
            }
            Effect::Send { to, message } => {
                return self.observe_message(message, || Detail::sent(names(&[*to]), message));
            }
            Effect::Emit(Event::Replica(ReplicaEvent::Publish(item))) if sends_gossip => {
                let item = item.clone().into();
                let sent =
                    Observation::Send { to: Vec::new(), message: MessageFacts::of_item(&item) };
                let carried = self.if_traced(|| Some(Carried::of_item(&item)));
                return self.observe(|| Detail::from(sent).carrying(carried));
            }
            // Gossipsub forwards what the replica accepts.
            Effect::Emit(Event::Replica(ReplicaEvent::Verdict { id, verdict })) => {
                let is_forwarded = sends_gossip && *verdict == GossipVerdict::Accept;
                match self.observed_gossip.remove(id) {
                    Some(message) if is_forwarded => {
                        Some(Observation::Send { to: Vec::new(), message })
                    }
                    Some(_) | None => None,
                }
            }
            _ => stored_block(effect)
                .map(|block| Observation::Block(block.into()))
                .or(Observation::of_event(effect)),
        };
        observation.into_iter().for_each(|observation| self.observe(|| observation));
    }
}
