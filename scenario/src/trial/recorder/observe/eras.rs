//! The switches of a run.

use std::sync::Arc;

use synod_consensus::Chain;
use synod_ledger::{BlockId, Height};
use synod_machine::Time;
use synod_peer::Record;
use synod_sim::NetOf;

use super::{Observed, makers};
use crate::{ScenarioPlan, Trial};

/// An era after the first.
#[derive(Clone, Debug)]
pub struct ObservedEra {
    /// The time of the switch.
    pub at: Time,
    /// The chain in that era.
    pub chain: Arc<Chain>,
    /// The era's first block, which is the child of the terminal block.
    pub block: BlockId,
    /// The height of that block.
    pub height: Height,
    /// The number of blocks that the switch dropped from the chains of honest nodes.
    pub dropped: usize,
}

impl Observed {
    /// The eras after the first. Empty without a switch.
    pub fn eras(&self) -> &[ObservedEra] {
        &self.eras
    }

    /// Records that the plan has entered a new era.
    pub(crate) fn on_switch(&mut self, net: &NetOf<Trial>, plan: &ScenarioPlan, dropped: usize) {
        let first = plan.chain.era_block();
        self.eras.push(ObservedEra {
            at: net.now(),
            chain: Arc::clone(&plan.chain),
            block: first.id(),
            height: first.height(),
            dropped,
        });
        self.makers.extend(makers(plan));
        // An adversary may be honest from now on, and validators have other numbers.
        self.stuck.retain(|(peer, ..)| !self.finality.faulty.contains(peer));
        self.wrong_views.retain(|(peer, _)| !self.finality.faulty.contains(peer));
        self.caught.clear();
        self.cheap_branches.clear();
        self.finality.on_switch(plan, &kept_blocks(net, &plan.chain));
    }
}

/// The blocks from the genesis to the current era's first block, by the headers on the disks.
fn kept_blocks(net: &NetOf<Trial>, chain: &Chain) -> Vec<BlockId> {
    let parent_of = |id: &BlockId| {
        let key = synod_consensus::Record::header_key(*id);
        let stored = |peer| match net.disk(peer).get(&key)? {
            Record::Replica(synod_consensus::Record::Header(it)) => Some(it.header.parent),
            Record::Discovery(_) | Record::Neighbours(_) | Record::Replica(_) => None,
        };
        let terminal = chain.genesis().era_begun_by(id).map(|era| era.terminal);
        terminal.or_else(|| net.peers().find_map(stored))
    };
    let first = chain.era_block();
    let ids = std::iter::successors(Some(first.id()), parent_of);
    let mut ids = Vec::from_iter(ids.take(first.height().0 as usize + 1));
    ids.reverse();
    assert_eq!(ids[0], chain.id(), "the disks have the chain up to the terminal block");
    ids
}
