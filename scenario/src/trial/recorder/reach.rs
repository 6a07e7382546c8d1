//! Which nodes gossip sends each block to. A node that it misses has to download the block.

use std::collections::{BTreeSet, HashMap};

use synod_ledger::BlockId;
use synod_machine::PeerId;
use synod_peer::{Item, Message};
use synod_sim::World;

use crate::{Found, Trial};

/// For each block that was gossiped, a bitmap of the nodes that have sent it or were sent it.
#[derive(Default)]
pub(crate) struct Reach(HashMap<BlockId, Vec<u64>>);

impl Reach {
    pub(crate) fn on_send(&mut self, from: PeerId, to: &[PeerId], message: &Message) {
        let Some(Item::Block(block)) = message.item() else { return };
        let bits = self.0.entry(block.id()).or_default();
        for peer in to.iter().chain([&from]).map(|peer| peer.0 as usize) {
            bits.resize(bits.len().max(peer / 64 + 1), 0);
            bits[peer / 64] |= 1 << (peer % 64);
        }
    }

    /// The mean share of the nodes that are online and have always been honest, over those of the
    /// blocks that were gossiped at all.
    pub(crate) fn share<'a>(
        &self,
        world: &World<Trial>,
        blocks: impl Iterator<Item = &'a Found>,
    ) -> Option<f64> {
        let net = world.net();
        let byzantine: BTreeSet<PeerId> = world.experiment().byzantine().collect();
        let is_healthy = |peer: &PeerId| net.is_up(*peer) && !byzantine.contains(peer);
        let healthy: Vec<usize> = net.peers().filter(is_healthy).map(|it| it.0 as usize).collect();
        let mut pairs = 0;
        let mut reached = 0;
        for bits in blocks.filter_map(|block| self.0.get(&block.id)) {
            let has = |peer: &&usize| {
                bits.get(**peer / 64).is_some_and(|it| it >> (**peer % 64) & 1 == 1)
            };
            pairs += healthy.len();
            reached += healthy.iter().filter(has).count();
        }
        (pairs > 0).then(|| reached as f64 / pairs as f64)
    }
}
