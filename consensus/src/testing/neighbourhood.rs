//! A peer whose neighbours are replicas, in virtual time. The connections may lose messages.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use synod_ledger::Block;
use synod_machine::{PeerId, Rng, Wire};

use super::chain;
use super::test_peer::{P1, TestPeer, TestReplica, Tested};

/// The peer in the middle, as its neighbours see it.
pub(crate) const CENTRE: PeerId = PeerId(99);

pub(crate) struct Neighbourhood<P: Tested> {
    pub(crate) centre: TestPeer<P>,
    /// The neighbours. Their peer ids are their indices.
    pub(crate) neighbours: Vec<TestReplica>,
    /// The percentage of messages that the connection to each neighbour loses.
    pub(crate) lost_percent: Vec<u64>,
    /// How many messages of each kind each neighbour has sent.
    pub(crate) sent: BTreeMap<(usize, &'static str), u64>,
    rng: Rng,
}

impl<P: Tested> Neighbourhood<P> {
    /// A new peer whose neighbours have these blocks.
    pub(crate) fn new(blocks: &[Block], lost_percent: Vec<u64>) -> Self {
        let chain = chain();
        let mut centre = TestPeer::on(&chain);
        let neighbour = |index: usize| {
            let mut neighbour = TestReplica::on(&chain);
            neighbour.gossip_blocks(P1, blocks);
            neighbour.connect(CENTRE);
            centre.connect(PeerId(index as u32));
            neighbour
        };
        let neighbours = (0..lost_percent.len()).map(neighbour).collect();
        Self {
            centre,
            neighbours,
            lost_percent,
            sent: BTreeMap::new(),
            rng: Rng::new(1, 0, "neighbourhood"),
        }
    }

    pub(crate) fn run_secs(&mut self, secs: u64) {
        for _ in 0..secs {
            self.centre.wait_secs(1);
            self.centre.fire_due();
            for neighbour in &mut self.neighbours {
                neighbour.wait_secs(1);
                neighbour.fire_due();
            }
            while self.deliver() {}
        }
    }

    /// Delivers all messages that were sent, but not the answers. Returns whether there were any.
    fn deliver(&mut self) -> bool {
        let mut has_messages = !self.centre.sent.is_empty();
        for (to, message) in core::mem::take(&mut self.centre.sent) {
            let index = to.0 as usize;
            if self.rng.below(100) >= self.lost_percent[index] {
                self.neighbours[index].receive(CENTRE, message);
                self.neighbours[index].answer_loads();
            }
        }
        for (index, neighbour) in self.neighbours.iter_mut().enumerate() {
            for (_, message) in core::mem::take(&mut neighbour.sent) {
                has_messages = true;
                *self.sent.entry((index, message.kind())).or_default() += 1;
                if self.rng.below(100) >= self.lost_percent[index] {
                    self.centre.receive(PeerId(index as u32), message);
                    self.centre.answer_loads();
                }
            }
        }
        has_messages
    }
}
