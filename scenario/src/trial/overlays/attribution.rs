//! Counts the messages of simulated searches for each overlay, by their [`Role`].

use synod_dht::content_routing::Message;
use synod_dht::content_routing::attribution::{Role, explores};
use synod_dht::{Id, OverlayKind};
use synod_machine::{PeerId, Wire};

use crate::log::searches::Tally;
use crate::plan::OverlayPlan;

/// What a peer sends requests for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// To publish a provider record.
    Record,
    Search(OverlayKind),
}

pub(crate) struct Attribution {
    pub(super) tallies: Vec<(OverlayKind, Tally)>,
    /// By peer. Empty until the first request.
    open: Vec<Vec<Request>>,
    peers: usize,
    /// Whether Kademlia explores regions, by lookups of the key with some leading bits flipped.
    has_regions: bool,
    /// The number of records that were to be published before the first search.
    pub(super) records: u64,
}

struct Request {
    key: Id,
    purpose: Purpose,
    is_open: bool,
    unanswered: Vec<Sent>,
}

/// A message that expects an answer.
#[derive(Clone, Copy)]
struct Sent {
    /// The overlay that has numbered it, or `None` for the exchange of content.
    part: Option<OverlayKind>,
    number: u32,
    is_store: bool,
}

impl Attribution {
    pub(super) fn new(plan: &OverlayPlan, peers: u32) -> Self {
        let has_regions = plan.wiring.defences.regions;
        let tallies = plan.modes.iter().map(|mode| (*mode, Tally::default())).collect();
        Self { tallies, open: Vec::new(), peers: peers as usize, has_regions, records: 0 }
    }

    pub(super) fn open(&mut self, peer: PeerId, key: Id, purpose: Purpose) {
        self.open.resize_with(self.peers, Vec::new);
        self.records += u64::from(purpose == Purpose::Record);
        let requests = &mut self.open[peer.0 as usize];
        requests.retain(|request| request.is_open);
        requests.reserve_exact(1);
        requests.push(Request { key, purpose, is_open: true, unanswered: Vec::new() });
    }

    /// A search has ended. Answers that are still under way belong to it.
    pub(super) fn close(&mut self, peer: PeerId, key: Id, purpose: Purpose) {
        let requests = &mut self.open[peer.0 as usize];
        let is_it = |it: &&mut Request| it.is_open && it.key == key && it.purpose == purpose;
        requests.iter_mut().filter(is_it).take(1).for_each(|request| request.is_open = false);
        drop_finished(requests);
    }

    /// From now on, the publishing of records is maintenance.
    pub(super) fn stop_counting_records(&mut self) {
        for requests in &mut self.open {
            requests.retain(|request| request.purpose != Purpose::Record);
            requests.shrink_to_fit();
        }
    }

    pub(crate) fn on_send(&mut self, from: PeerId, to: &[PeerId], message: &Message) {
        if self.open.is_empty() {
            return;
        }
        let part = OverlayKind::of_message(message);
        let role = Role::of(message);
        let attributed = match role {
            Role::Answer(number) => to.first().and_then(|to| self.on_answer(*to, part, number)),
            Role::Request(key, number) | Role::Store(key, number) => {
                let is_store = matches!(role, Role::Store(..));
                let purpose = self.on_request(from, key, Sent { part, number, is_store }, to.len());
                purpose.map(|purpose| (purpose, is_store))
            }
            Role::Search => part.map(|mode| (Purpose::Search(mode), false)),
            Role::Upkeep => None,
        };
        let Some((purpose, is_store)) = attributed else { return };
        let mode = match purpose {
            Purpose::Record => part,
            Purpose::Search(mode) => Some(mode),
        };
        let Some((_, tally)) = self.tallies.iter_mut().find(|(of, _)| Some(*of) == mode) else {
            return;
        };
        let count = to.len() as u64;
        if purpose == Purpose::Record {
            tally.publishing += count;
            return;
        }
        // One more byte says that the message is one of an overlay.
        let bytes = count * (1 + message.encoded_len() as u64);
        if is_store {
            tally.cache_writes.add(count, bytes);
            return;
        }
        tally.searches.add(count, bytes);
        tally.load.resize(self.peers, 0);
        for peer in to {
            tally.load.get_mut(peer.0 as usize).into_iter().for_each(|load| *load += 1);
        }
    }

    fn on_request(&mut self, from: PeerId, key: Id, sent: Sent, copies: usize) -> Option<Purpose> {
        let part = sent.part;
        let fits = |purpose| match (purpose, part) {
            (Purpose::Record, part) => part.is_some(),
            (Purpose::Search(mode), Some(table)) => mode == table,
            (Purpose::Search(mode), None) => mode != OverlayKind::Flood,
        };
        let has_regions = self.has_regions && part == Some(OverlayKind::KademliaLab);
        let is_for = |own: Id| own == key || (has_regions && explores(key, own));
        let mut requests = self.open[from.0 as usize].iter_mut().rev();
        let request = requests.find(|it| it.is_open && is_for(it.key) && fits(it.purpose))?;
        request.unanswered.extend(std::iter::repeat_n(sent, copies));
        Some(request.purpose)
    }

    /// Returns the purpose of the answered message, and whether that message stores records.
    fn on_answer(
        &mut self,
        to: PeerId,
        part: Option<OverlayKind>,
        number: u32,
    ) -> Option<(Purpose, bool)> {
        let requests = self.open.get_mut(to.0 as usize)?;
        let attributed = requests.iter_mut().find_map(|request| {
            let is_answered = |sent: &Sent| sent.part == part && sent.number == number;
            let index = request.unanswered.iter().position(is_answered)?;
            let sent = request.unanswered.swap_remove(index);
            Some((request.purpose, sent.is_store))
        })?;
        drop_finished(requests);
        Some(attributed)
    }
}

fn drop_finished(requests: &mut Vec<Request>) {
    requests.retain(|request| request.is_open || !request.unanswered.is_empty());
    if requests.is_empty() {
        *requests = Vec::new();
    }
}
