//! [`TreeRouter`]: spreads blocks and transactions by a protocol that sends each peer only one
//! copy.
//!
//! With plain gossip, a peer that does not forward an item does little harm. Here a whole subtree
//! depends on it. Therefore:
//!
//! - The replica accepts items that it has already, such as a block that it voted for.
//! - An item that has overtaken its parent waits, and is offered to the replica again.
//! - A light client passes on the items of a broadcast, and says that it could not check them.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use synod_consensus::{Event as ReplicaEvent, GossipVerdict as ReplicaVerdict};
use synod_dht::broadcast::{self, Broadcast, Duty};
use synod_dht::gossip::{self, Command, GossipVerdict, ItemId};
use synod_dht::{ContentRouting, Plumtree, plumtree};
use synod_ledger::{BlockId, TxId};
use synod_machine::{Out, PeerId, Protocol, Reject, Time, Wire};

use crate::gossip_router::{self, GossipInput};
use crate::{Event, Item, Message, Peer};

/// The sender of an item that it could not check. No peer has this id, so none is blamed.
pub(crate) const NOBODY: PeerId = PeerId(u32::MAX);
/// The maximum number of items without a final verdict. The gossip protocols keep twice as many.
const OPEN_MAX: usize = 32;
/// Their maximum size in bytes: four of the largest blocks.
const OPEN_BYTES_MAX: usize = 16 << 20;
/// An item is given up once it has waited for this many new tips.
const TIPS_MAX: u8 = 2;
/// The number of blocks of which no further copy is passed on. Copies can differ in their
/// certificates, so gossip does not recognise them.
const PASSED_MAX: usize = 128;
/// After this many invalid items from a peer that has not checked them, its further ones are
/// dropped until the next tip. Otherwise, any peer could cause work without limit and without
/// blame.
const UNCHECKED_INVALID_MAX: u8 = 16;
/// The maximum number of peers for which such items are counted.
const RELAYS_MAX: usize = 1_024;

pub(crate) struct TreeRouter {
    tree: Tree,
    is_light: bool,
    /// The items without a final verdict, the oldest first.
    open: VecDeque<OpenItem>,
    /// The last blocks that were passed on.
    passed: VecDeque<BlockId>,
    /// By sender: the invalid unchecked items since the last tip.
    invalid: BTreeMap<PeerId, u8>,
}

enum Tree {
    /// With what must be passed on at the end of the step.
    Broadcast(Broadcast<Item>, Vec<Duty<Item>>),
    Plumtree(Plumtree<Item>),
}

struct OpenItem {
    id: ItemId,
    from: PeerId,
    /// The true sender, if `from` is [`NOBODY`].
    relay: Option<PeerId>,
    item: Item,
    stage: Stage,
    tips: u8,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The chain node has it, and owes a verdict.
    Offered,
    /// The chain node has ignored it.
    Waiting,
    /// What it may have waited for has come.
    Due,
}

impl TreeRouter {
    pub(crate) fn broadcast(params: broadcast::Params, is_light: bool) -> Self {
        Self::new(Tree::Broadcast(Broadcast::new(params), Vec::new()), is_light)
    }

    pub(crate) fn plumtree(params: plumtree::Params, is_light: bool) -> Self {
        Self::new(Tree::Plumtree(Plumtree::restore(params, core::iter::empty())), is_light)
    }

    const fn new(tree: Tree, is_light: bool) -> Self {
        Self {
            tree,
            is_light,
            open: VecDeque::new(),
            passed: VecDeque::new(),
            invalid: BTreeMap::new(),
        }
    }

    /// Handles an input. If a new item arrived, returns it, and the chain node must validate it.
    pub(crate) fn step(
        &mut self,
        now: Time,
        input: GossipInput,
        out: &mut Out<Peer>,
    ) -> Option<gossip::Event<Item>> {
        let mut relay = None;
        let arrived = match (&mut self.tree, input) {
            (Tree::Plumtree(plumtree), input) => gossip_router::step(plumtree, now, input, out)?,
            (Tree::Broadcast(broadcast, duties), GossipInput::Command(command)) => {
                duties.extend(broadcast.command(now, command));
                return None;
            }
            (Tree::Broadcast(broadcast, _), GossipInput::Message { from, message }) => {
                let gossip::Message::Cast { item, span, is_unchecked } = message else {
                    out.reject(from, Reject::Unsolicited);
                    return None;
                };
                if is_unchecked && self.invalid.get(&from) >= Some(&UNCHECKED_INVALID_MAX) {
                    return None;
                }
                relay = is_unchecked.then_some(from);
                broadcast.receive(now, if is_unchecked { NOBODY } else { from }, item, span)?
            }
            (Tree::Broadcast(..), _) => return None,
        };
        let gossip::Event::Arrived { id, from, item } = arrived.clone();
        self.open.push_back(OpenItem { id, from, relay, item, stage: Stage::Offered, tips: 0 });
        while self.open.len() > OPEN_MAX || self.open_bytes() > OPEN_BYTES_MAX {
            self.close(now, 0, GossipVerdict::Ignore, out);
        }
        Some(arrived)
    }

    /// Handles an event of the chain node.
    pub(crate) fn route(&mut self, now: Time, event: ReplicaEvent, out: &mut Out<Peer>) {
        match event {
            ReplicaEvent::Publish(item) => {
                let item = Item::from(item);
                if self.is_first_copy(&item) {
                    self.step(now, GossipInput::Command(Command::Publish(item)), out);
                }
            }
            ReplicaEvent::Verdict { id, verdict } => self.on_verdict(now, id, verdict, out),
            event => {
                match &event {
                    ReplicaEvent::Pooled(parent) => self.on_pooled(parent),
                    ReplicaEvent::Tip { .. } => self.on_tip(),
                    _ => {}
                }
                out.emit(Event::Replica(event));
            }
        }
    }

    /// An item that the chain node must be offered again.
    pub(crate) fn next_retry(&mut self) -> Option<gossip::Event<Item>> {
        let open = self.open.iter_mut().find(|open| open.stage == Stage::Due)?;
        open.stage = Stage::Offered;
        Some(gossip::Event::Arrived { id: open.id, from: open.from, item: open.item.clone() })
    }

    /// Sends the items of a broadcast that were accepted or published in this step.
    pub(crate) fn pass_on(&mut self, tables: Option<&ContentRouting>, out: &mut Out<Peer>) {
        let Tree::Broadcast(broadcast, duties) = &mut self.tree else { return };
        for Duty { item, span, .. } in duties.drain(..) {
            let is_unchecked = self.is_light && span.is_some();
            let children = tables.map(|tables| broadcast.children(span, tables));
            for (child, span) in children.into_iter().flatten() {
                let cast = gossip::Message::Cast { item: item.clone(), span, is_unchecked };
                out.send(child, Message::Gossip(cast));
            }
        }
    }

    /// Asserts the invariants of the protocol, and that the open items are bounded.
    pub(crate) fn check(&self) {
        match &self.tree {
            Tree::Broadcast(broadcast, _) => broadcast.check(),
            Tree::Plumtree(plumtree) => plumtree.check(),
        }
        assert!(self.open.len() <= OPEN_MAX, "at most {OPEN_MAX} items may be open");
    }

    fn on_verdict(&mut self, now: Time, id: ItemId, verdict: ReplicaVerdict, out: &mut Out<Peer>) {
        let Some(index) = self.open.iter().position(|open| open.id == id) else { return };
        let is_broadcast = matches!(self.tree, Tree::Broadcast(..));
        let verdict = match verdict {
            ReplicaVerdict::Accept => GossipVerdict::Accept,
            ReplicaVerdict::Ignore if self.is_light && is_broadcast => GossipVerdict::Accept,
            ReplicaVerdict::Ignore if !self.is_light && self.open[index].tips < TIPS_MAX => {
                self.open[index].stage = Stage::Waiting;
                return;
            }
            ReplicaVerdict::Ignore => GossipVerdict::Ignore,
            ReplicaVerdict::Reject => GossipVerdict::Reject,
        };
        self.close(now, index, verdict, out);
    }

    /// Gives the protocol the final verdict on an open item.
    fn close(&mut self, now: Time, index: usize, verdict: GossipVerdict, out: &mut Out<Peer>) {
        let Some(OpenItem { id, item, relay, .. }) = self.open.remove(index) else { return };
        if let Some(relay) = relay.filter(|_| verdict == GossipVerdict::Reject) {
            let count = self.invalid.entry(relay).or_default();
            *count = count.saturating_add(1);
            if self.invalid.len() > RELAYS_MAX {
                self.invalid.clear();
            }
        }
        // A light client cannot tell a true copy from a false one that came first.
        let is_copy =
            verdict == GossipVerdict::Accept && !self.is_light && !self.is_first_copy(&item);
        let verdict = if is_copy { GossipVerdict::Ignore } else { verdict };
        self.step(now, GossipInput::Command(Command::Verdict { id, verdict }), out);
    }

    /// Whether no copy of an item was passed on. The caller passes this one on.
    fn is_first_copy(&mut self, item: &Item) -> bool {
        let Item::Block(block) = item else { return true };
        if self.passed.contains(&block.id()) {
            return false;
        }
        if self.passed.len() == PASSED_MAX {
            self.passed.pop_front();
        }
        self.passed.push_back(block.id());
        true
    }

    fn on_pooled(&mut self, parent: &TxId) {
        for open in self.open.iter_mut().filter(|open| open.stage == Stage::Waiting) {
            if let Item::Payment(tx) = &open.item
                && tx.inputs.iter().any(|input| input.coin.tx == *parent)
            {
                open.stage = Stage::Due;
            }
        }
    }

    fn on_tip(&mut self) {
        self.invalid.clear();
        for open in self.open.iter_mut().filter(|open| open.stage == Stage::Waiting) {
            open.stage = Stage::Due;
            open.tips += 1;
        }
    }

    fn open_bytes(&self) -> usize {
        self.open.iter().map(|open| open.item.encoded_len()).sum()
    }
}

#[cfg(test)]
mod tests;
