//! Fetches each announced transaction once, as Bitcoin's `inv` and `getdata` do.
//!
//! The first neighbour that announces a transaction is asked for it. The others are remembered:
//! they are asked in turn if no answer comes, and need no announcement from this node.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{Mempool, Tx, TxId};
use synod_machine::{PeerId, Time};

use crate::interface::Effects;
use crate::message::{INVENTORY_MAX, Message};
use crate::sync::Neighbours;

/// How long a request lasts. Bitcoin Core's minute would be many blocks of a devnet.
const TIMEOUT: Duration = Duration::from_secs(5);
/// With so many ids in a neighbour's requests, its announcements of others are ignored.
pub(super) const REQUESTED_MAX: usize = 25 * INVENTORY_MAX;

/// The requests of the last [`TIMEOUT`].
#[derive(Debug, Default)]
pub(super) struct Fetcher {
    /// Each is in one request. It stays after its arrival, so that a transaction which the mempool
    /// has refused or a block has taken is not fetched from every neighbour.
    wanted: BTreeMap<TxId, Wanted>,
    /// The oldest first.
    requests: VecDeque<Request>,
    /// The number of ids in each neighbour's requests.
    requested: BTreeMap<PeerId, usize>,
}

#[derive(Debug)]
struct Wanted {
    /// The neighbours that have announced it, and were not asked yet.
    others: Vec<PeerId>,
    /// Those that were asked. Another announcement earns them no further turn.
    asked: Vec<PeerId>,
    has_arrived: bool,
}

#[derive(Debug)]
struct Request {
    peer: PeerId,
    ids: Vec<TxId>,
    ends_at: Time,
}

impl Fetcher {
    /// Requests those of the `missing` transactions that nobody was asked for.
    pub(super) fn on_announced(
        &mut self,
        now: Time,
        from: PeerId,
        missing: impl Iterator<Item = TxId>,
        out: &mut Effects,
    ) {
        let mut ids = Vec::new();
        for id in missing {
            if let Some(wanted) = self.wanted.get_mut(&id) {
                if !wanted.others.contains(&from) && !wanted.asked.contains(&from) {
                    wanted.others.push(from);
                }
            } else if self.has_room(from, ids.len()) {
                let asked = alloc::vec![from];
                self.wanted.insert(id, Wanted { others: Vec::new(), asked, has_arrived: false });
                ids.push(id);
            }
        }
        self.request(now, from, &ids, out);
    }

    /// The neighbours that are known to have a transaction which has come from one of them.
    pub(super) fn holders(&self, from: PeerId, id: &TxId) -> Vec<PeerId> {
        let others = self.wanted.get(id).into_iter().flat_map(|wanted| &wanted.others);
        others.copied().chain([from]).collect()
    }

    /// Notes that no other neighbour has to be asked for these transactions.
    pub(super) fn on_arrived(&mut self, payments: &[Tx]) {
        for tx in payments {
            if let Some(wanted) = self.wanted.get_mut(&tx.id()) {
                wanted.has_arrived = true;
            }
        }
    }

    /// Gives a neighbour another turn, because this node could not check its answer.
    pub(super) fn postpone(&mut self, from: PeerId, payments: &[Tx]) {
        for tx in payments {
            if let Some(wanted) = self.wanted.get_mut(&tx.id())
                && let Some(index) = wanted.asked.iter().position(|asked| *asked == from)
            {
                wanted.others.push(wanted.asked.remove(index));
            }
        }
    }

    /// Asks again for what did not fit into an answer that ended with the transaction `last`.
    pub(super) fn request_rest(&self, from: PeerId, last: TxId, out: &mut Effects) {
        let mut requests = self.requests.iter().filter(|request| request.peer == from);
        let rest = requests.find_map(|request| request.ids.split(|id| *id == last).nth(1));
        if let Some(rest) = rest.filter(|rest| !rest.is_empty()) {
            out.send(from, Message::GetPayments(rest.to_vec()));
        }
    }

    /// When the oldest request ends.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.requests.front().map(|request| request.ends_at)
    }

    /// Ends the requests that are due, and asks other neighbours for what has not arrived.
    pub(super) fn retry(
        &mut self,
        now: Time,
        mempool: &Mempool,
        neighbours: &Neighbours,
        out: &mut Effects,
    ) {
        let mut again: BTreeMap<PeerId, Vec<TxId>> = BTreeMap::new();
        while self.deadline().is_some_and(|at| at <= now)
            && let Some(Request { peer, ids, .. }) = self.requests.pop_front()
        {
            let left = self.requested.remove(&peer).expect("each request is counted") - ids.len();
            if left > 0 {
                self.requested.insert(peer, left);
            }
            for id in ids {
                let mut wanted = self.wanted.remove(&id).expect("an id is in one request");
                if wanted.has_arrived || mempool.contains(&id) {
                    continue;
                }
                wanted.others.retain(|other| neighbours.contains(*other));
                let has_room = |it: &PeerId| self.has_room(*it, again.get(it).map_or(0, Vec::len));
                if let Some(index) = wanted.others.iter().position(has_room) {
                    let next = wanted.others.remove(index);
                    wanted.asked.push(next);
                    again.entry(next).or_default().push(id);
                    self.wanted.insert(id, wanted);
                }
            }
        }
        for (peer, ids) in again {
            self.request(now, peer, &ids, out);
        }
    }

    /// Whether a neighbour may be asked for another id, besides those that are `planned`.
    fn has_room(&self, peer: PeerId, planned: usize) -> bool {
        self.requested.get(&peer).unwrap_or(&0) + planned < REQUESTED_MAX
    }

    fn request(&mut self, now: Time, peer: PeerId, ids: &[TxId], out: &mut Effects) {
        for ids in ids.chunks(INVENTORY_MAX) {
            *self.requested.entry(peer).or_default() += ids.len();
            self.requests.push_back(Request { peer, ids: ids.to_vec(), ends_at: now + TIMEOUT });
            out.send(peer, Message::GetPayments(ids.to_vec()));
        }
    }
}
