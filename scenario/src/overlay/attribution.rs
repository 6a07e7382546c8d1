//! Tells the messages of searches from those of maintenance, and counts them for each overlay.
//!
//! In floods, at superpeers and at an index, the kind of a message says what it is for. A table
//! sends the same kinds for everything, and all overlays ask holders in the same way. There, a
//! request belongs to its sender's open search for the same key, and an answer to its request.

use synod_dht::content_routing::{Message, search_key};
use synod_dht::search::{flood, index, superpeer};
use synod_dht::{Id, chord, content, kademlia};
use synod_machine::{Bytes, MessageCount, PeerId, Wire};

use super::{Overlay, OverlayPlan};

/// What a peer sends requests for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// To publish a provider record.
    Record,
    Search(Overlay),
}

/// The messages of an overlay so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    /// Those of searches.
    pub(super) searches: MessageCount,
    /// By peer: the messages of searches that were sent to it.
    pub(super) load: Vec<u32>,
    /// The number of those that published records before the first search.
    pub(super) publishing: u64,
}

pub(crate) struct Attribution {
    tallies: Vec<(Overlay, Tally)>,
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
    /// The messages that have no answer yet. `None` stands for the exchange of content.
    unanswered: Vec<(Option<Overlay>, u32)>,
}

/// What a message says about its purpose.
enum Role {
    /// It answers the receiver's request with this number.
    Answer(u32),
    /// It is a request for this key, with a number.
    Request(Id, u32),
    Search,
    Upkeep,
}

impl Attribution {
    pub(super) fn new(plan: &OverlayPlan, peers: u32) -> Self {
        let has_regions = plan.wiring.defences.regions;
        let tallies = plan.modes.iter().map(|mode| (*mode, Tally::default())).collect();
        Self { tallies, open: Vec::new(), peers: peers as usize, has_regions, records: 0 }
    }

    pub(super) fn tally(&self, mode: Overlay) -> Option<&Tally> {
        self.tallies.iter().find(|(of, _)| *of == mode).map(|(_, tally)| tally)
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
        let (part, role) = role_of(message);
        let purpose = match role {
            Role::Answer(number) => to.first().and_then(|to| self.on_answer(*to, part, number)),
            Role::Request(key, number) => self.on_request(from, part, key, number, to.len()),
            Role::Search => part.map(Purpose::Search),
            Role::Upkeep => None,
        };
        let mode = match purpose {
            Some(Purpose::Record) => part,
            Some(Purpose::Search(mode)) => Some(mode),
            None => return,
        };
        let Some((_, tally)) = self.tallies.iter_mut().find(|(of, _)| Some(*of) == mode) else {
            return;
        };
        let count = to.len() as u64;
        if purpose == Some(Purpose::Record) {
            tally.publishing += count;
            return;
        }
        // One more byte says that the message is one of an overlay.
        tally.searches.add(count, count * (1 + message.encoded_len() as u64));
        tally.load.resize(self.peers, 0);
        for peer in to {
            tally.load.get_mut(peer.0 as usize).into_iter().for_each(|load| *load += 1);
        }
    }

    fn on_request(
        &mut self,
        from: PeerId,
        part: Option<Overlay>,
        key: Id,
        number: u32,
        copies: usize,
    ) -> Option<Purpose> {
        let fits = |purpose| match (purpose, part) {
            (Purpose::Record, part) => part.is_some(),
            (Purpose::Search(mode), Some(table)) => mode == table,
            (Purpose::Search(mode), None) => mode != Overlay::Flood,
        };
        let has_regions = self.has_regions && part == Some(Overlay::Kademlia);
        let is_for = |own: Id| own == key || (has_regions && second_half(own) == second_half(key));
        let mut requests = self.open[from.0 as usize].iter_mut().rev();
        let request = requests.find(|it| it.is_open && is_for(it.key) && fits(it.purpose))?;
        request.unanswered.extend(std::iter::repeat_n((part, number), copies));
        Some(request.purpose)
    }

    fn on_answer(&mut self, to: PeerId, part: Option<Overlay>, number: u32) -> Option<Purpose> {
        let requests = self.open.get_mut(to.0 as usize)?;
        let purpose = requests.iter_mut().find_map(|request| {
            let index = request.unanswered.iter().position(|it| *it == (part, number))?;
            request.unanswered.swap_remove(index);
            Some(request.purpose)
        })?;
        drop_finished(requests);
        Some(purpose)
    }
}

/// The overlay of a message, or `None` for the exchange of content, and its role.
fn role_of(message: &Message) -> (Option<Overlay>, Role) {
    let by_kind = |is_search| if is_search { Role::Search } else { Role::Upkeep };
    match message {
        Message::Chord(message) => (Some(Overlay::Chord), role_in_chord(message)),
        Message::Content(content::Message::Ask { request, question }) => {
            (None, Role::Request(search_key(question), *request))
        }
        Message::Content(content::Message::Have { request, .. }) => (None, Role::Answer(*request)),
        Message::Content(_) => (None, Role::Upkeep),
        Message::Flood(message) => {
            use flood::Message::{Shuffle, Shuffled};
            (Some(Overlay::Flood), by_kind(!matches!(message, Shuffle(_) | Shuffled(_))))
        }
        Message::Index(message) => {
            use index::Message::{Answer, Ask};
            (Some(Overlay::Index), by_kind(matches!(message, Answer { .. } | Ask { .. })))
        }
        Message::Kademlia(message) => (Some(Overlay::Kademlia), role_in_kademlia(message)),
        Message::Other(message) => {
            let Some(about) = message.overlay().map(|it| it.about()) else {
                return (None, Role::Upkeep);
            };
            let is_search = about.search_messages.contains(&message.kind());
            (Some(Overlay::Other(about.name)), by_kind(is_search))
        }
        Message::Superpeer(message) => {
            use superpeer::Message::{Hit, Query};
            (Some(Overlay::Superpeer), by_kind(matches!(message, Hit { .. } | Query { .. })))
        }
    }
}

fn second_half(id: Id) -> Option<[u8; 16]> {
    Bytes::from(id).0.last_chunk().copied()
}

fn drop_finished(requests: &mut Vec<Request>) {
    requests.retain(|request| request.is_open || !request.unanswered.is_empty());
    if requests.is_empty() {
        *requests = Vec::new();
    }
}

const fn role_in_chord(message: &chord::Message) -> Role {
    use chord::Message as M;
    match message {
        M::Fetch { number, key }
        | M::FetchAfter { number, key, .. }
        | M::Step { number, key, .. }
        | M::Store { number, key, .. } => Role::Request(*key, *number),
        M::Fetched { number, .. }
        | M::Helpless { number }
        | M::Next { number, .. }
        | M::Owner { number, .. }
        | M::Stored { number, .. } => Role::Answer(*number),
        M::Between { .. }
        | M::Hello { .. }
        | M::Leave
        | M::Offer { .. }
        | M::Ping { .. }
        | M::Pong { .. }
        | M::Route { .. }
        | M::Routed { .. }
        | M::Same { .. }
        | M::Stabilise { .. }
        | M::Stable { .. }
        | M::Table { .. }
        | M::Tabled { .. }
        | M::Wanted { .. } => Role::Upkeep,
    }
}

const fn role_in_kademlia(message: &kademlia::Message) -> Role {
    use kademlia::Message as M;
    match message {
        M::FindNode { request, target: key, .. }
        | M::FindValue { request, key, .. }
        | M::FindValueAfter { request, key, .. }
        | M::Store { request, key, .. } => Role::Request(*key, *request),
        M::Nodes { request, .. } | M::Stored { request, .. } | M::Values { request, .. } => {
            Role::Answer(*request)
        }
        M::Ping { .. } | M::Pong { .. } => Role::Upkeep,
    }
}
