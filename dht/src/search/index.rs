//! A central index (Napster, as described by Saroiu et al. 2002). Clients tell a server which items
//! they share, search by asking the server, and fetch items from each other.
//!
//! A peer is a server if it is on the list of servers. Each server is also a client of the other
//! servers. Clients register their items with all servers. A search asks the servers in turn until
//! one of them answers, and fails with [`Failure::Silence`] if none does. Clients regularly check
//! that each server has registered their items, and register them again if some were lost or the
//! server has restarted. A server drops clients that it has not heard from for some time.

mod message;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Bytes, Input, Key, Out, PeerId, Protocol, Reject, Rng, Time};

pub use self::message::Message;
use super::active_searches::{ActiveSearches, Searcher, refused_search};
use super::catalogue::{Catalogue, page_fault};
use super::{Event, HITS_MAX, Hit, Item, PAGE_MAX, Question, SharedItems};
use crate::gossip::{Record, TickSchedule};
use crate::overlay::{Failure, Node, QueryId};

/// A command from the host. Searches have no options.
pub type Command = super::Command<()>;

/// The parameters of a central index, checked by [`Index::restore`](Protocol::restore).
#[derive(Clone, Debug)]
pub struct Params {
    /// How long a search waits for a server's answer before it asks the next server.
    pub answer_wait: Duration,
    /// The time between two heartbeats, in which a client checks that each server has registered
    /// its items. A server drops a client that misses three heartbeats.
    pub beat: Duration,
    /// The maximum number of clients of a server.
    pub clients_max: usize,
    /// This peer's own node.
    pub own: Node,
    /// The source of all random choices.
    pub rng: Rng,
    /// The servers, [`SERVERS_MAX`] at most, in the order in which a search asks them. If this peer
    /// is on the list, it is a server.
    pub servers: Vec<Node>,
}

impl Params {
    /// The defaults, with these servers.
    pub const fn new(own: Node, servers: Vec<Node>, rng: Rng) -> Self {
        Self {
            // Twice the longest round trip that a flood allows for.
            answer_wait: Duration::from_secs(2),
            beat: Duration::from_secs(30), // Lost registrations are repeated within a minute.
            // One or two gigabytes of items. Napster's servers had some 15,000 clients each.
            clients_max: 1 << 20,
            own,
            rng,
            servers,
        }
    }

    fn check(&self) {
        assert!(self.servers.len() <= SERVERS_MAX, "there must be at most {SERVERS_MAX} servers");
        assert!(!self.answer_wait.is_zero(), "`answer_wait` must be more than 0");
    }
}

/// The maximum number of servers of one network.
pub const SERVERS_MAX: usize = 8;
/// A server drops a client after this many heartbeats without a message.
const SILENT_HEARTBEATS_MAX: u32 = 3;

/// The timers of a central index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The next heartbeat: a client checks its registrations, and a server drops clients that it no
    /// longer hears from.
    Beat,
    /// A server has not answered a search in time.
    Search(QueryId),
}

/// Search by a central index.
#[derive(Debug)]
pub struct Index {
    shared: SharedItems,
    /// The registered items, if this peer is a server.
    catalogue: Option<Box<Catalogue>>,
    /// For each server, whether it has confirmed all of this peer's items.
    is_registered_at: Vec<bool>,
    searches: ActiveSearches<ServerRequest>,
    /// The number of the last request to a server.
    last_request: u32,
    heartbeats: TickSchedule,
    pub(crate) params: Box<Params>,
}

/// The outstanding request of a search.
#[derive(Debug)]
struct ServerRequest {
    /// The number of the request, which the answer repeats.
    request: u32,
    /// The index of the server in the list of servers.
    server_index: usize,
}

impl Index {
    /// Whether this peer is a server.
    pub const fn is_server(&self) -> bool {
        self.catalogue.is_some()
    }

    /// The number of other servers that have confirmed all of this peer's items.
    pub fn registrations(&self) -> usize {
        self.is_registered_at.iter().filter(|is_registered| **is_registered).count()
    }

    /// The number of items that are registered with this server, including its own. 0 for a client.
    pub fn items(&self) -> usize {
        self.catalogue.as_ref().map_or(0, |catalogue| catalogue.item_count())
    }

    /// Replaces the servers, and registers with the new ones. Open searches begin again.
    pub(crate) fn set_servers(&mut self, now: Time, mut servers: Vec<Node>, out: &mut Out<Self>) {
        servers.truncate(SERVERS_MAX);
        if servers == self.params.servers {
            return;
        }
        let own = self.params.own;
        if servers.iter().any(|server| server.peer == own.peer) {
            self.catalogue
                .get_or_insert_default()
                .register(now, own, true, self.shared.as_slice().to_vec())
                .expect("shared items have the same limit");
        } else {
            self.catalogue = None;
        }
        self.is_registered_at = servers.iter().map(|_| false).collect();
        self.params.servers = servers;
        self.other_servers().into_iter().for_each(|server| self.register(server, out));
        for query in self.searches.queries_by_state(|_| true) {
            self.begin_search(now, query, out);
        }
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Find { query, question, wanted, options: () } => {
                self.on_find(now, query, question, wanted, out)
            }
            // There is no partial view, because the servers are configured.
            Command::Meet(_) => {}
            Command::Share(item) => self.on_share(now, item, out),
            Command::Unshare(hash) => self.on_unshare(hash, out),
        }
    }

    fn on_share(&mut self, now: Time, item: Item, out: &mut Out<Self>) {
        if !self.shared.insert(item.clone()) {
            return;
        }
        let node = self.params.own;
        if let Some(catalogue) = &mut self.catalogue {
            catalogue
                .register(now, node, false, [item.clone()].into())
                .expect("shared items have the same limit");
        }
        out.broadcast(
            self.other_servers(),
            Message::Register { node, is_first: false, items: [item].into() },
        );
    }

    fn on_unshare(&mut self, hash: Bytes<32>, out: &mut Out<Self>) {
        if !self.shared.remove(&hash) {
            return;
        }
        if let Some(catalogue) = &mut self.catalogue {
            catalogue.withdraw(self.params.own.peer, &hash);
        }
        out.broadcast(self.other_servers(), Message::Withdraw([hash].into()));
    }

    fn on_find(
        &mut self,
        now: Time,
        query: QueryId,
        question: Question,
        wanted: u16,
        out: &mut Out<Self>,
    ) {
        if !self.searches.can_start(query) {
            return out.emit(refused_search(query, Failure::Busy));
        }
        self.last_request = self.last_request.wrapping_add(1);
        let state = ServerRequest { request: self.last_request, server_index: 0 };
        self.searches.insert(query, question, wanted, state);
        self.begin_search(now, query, out);
    }

    /// A server answers its own search, and a client asks the first server.
    fn begin_search(&mut self, now: Time, query: QueryId, out: &mut Out<Self>) {
        let Some(search) = self.searches.get(query) else { return };
        search.state.server_index = 0;
        let Some(catalogue) = &self.catalogue else { return self.ask_server(now, query, out) };
        let own = self.params.own;
        search.report_hits(own, own.peer, catalogue.hits(&search.question), 0, out);
        self.searches.end(query, Failure::NotFound, out);
    }

    /// Sends a search to its current server, or ends the search if no server is left.
    fn ask_server(&mut self, now: Time, query: QueryId, out: &mut Out<Self>) {
        let Some(search) = self.searches.get(query) else { return };
        let Some(server) = self.params.servers.get(search.state.server_index) else {
            let failure =
                if self.params.servers.is_empty() { Failure::Apart } else { Failure::Silence };
            return self.searches.end(query, failure, out);
        };
        search.cost.messages += 1;
        search.cost.asked += 1;
        let ask = Message::Ask { request: search.state.request, question: search.question.clone() };
        out.send(server.peer, ask);
        out.set(Timer::Search(query), now + self.params.answer_wait);
    }

    /// Sends a search to the next server, because the current one has not answered.
    fn ask_next_server(&mut self, now: Time, query: QueryId, out: &mut Out<Self>) {
        let Some(search) = self.searches.get(query) else { return };
        search.cost.timeouts += 1;
        search.state.server_index += 1;
        self.ask_server(now, query, out);
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message, out: &mut Out<Self>) {
        match (message, &mut self.catalogue) {
            (Message::Answer { request, hits }, _) => self.on_answer(from, request, hits, out),
            (Message::Registered { digest }, _) => self.on_registered(from, digest, out),
            (
                Message::Ask { .. }
                | Message::Ping
                | Message::Register { .. }
                | Message::Withdraw(_),
                None,
            ) => {
                out.reject(from, Reject::Unsolicited);
            }
            (Message::Ask { request, question }, Some(catalogue)) => {
                out.send(from, Message::Answer { request, hits: catalogue.hits(&question) });
            }
            (Message::Ping, Some(catalogue)) => {
                out.send(from, Message::Registered { digest: catalogue.record_contact(now, from) });
            }
            (Message::Register { node, is_first, items }, Some(catalogue)) => {
                let is_full = !catalogue.contains(from)
                    && catalogue.holder_count() >= self.params.clients_max;
                if let Some(reason) =
                    page_fault(from, node, &items).or(is_full.then_some(Reject::TooMany))
                {
                    return out.reject(from, reason);
                }
                catalogue
                    .register(now, node, is_first, items)
                    .unwrap_or_else(|reason| out.reject(from, reason));
                out.send(from, Message::Registered { digest: catalogue.record_contact(now, from) });
            }
            (Message::Withdraw(hashes), Some(_)) if hashes.len() > PAGE_MAX => {
                out.reject(from, Reject::QueryList)
            }
            (Message::Withdraw(hashes), Some(catalogue)) => {
                hashes.iter().for_each(|hash| catalogue.withdraw(from, hash))
            }
        }
    }

    fn on_answer(&mut self, from: PeerId, request: u32, hits: Vec<Hit>, out: &mut Out<Self>) {
        if hits.len() > HITS_MAX {
            return out.reject(from, Reject::QueryList);
        }
        let servers = &self.params.servers;
        let is_sender = |server: &Node| server.peer == from;
        let is_match = |state: &ServerRequest| {
            state.request == request && servers.get(state.server_index).is_some_and(is_sender)
        };
        let Some(search) = self.searches.find_by_state(is_match) else {
            return out.reject(from, Reject::Unsolicited);
        };
        let query = search.query;
        search.report_hits(self.params.own, from, hits, 1, out);
        self.searches.end(query, Failure::NotFound, out);
    }

    /// Registers all items again if the server does not know this peer. A digest that differs may
    /// only mean that pages are still on their way, so the next heartbeat deals with it.
    fn on_registered(&mut self, from: PeerId, digest: Option<u64>, out: &mut Out<Self>) {
        let own_digest = self.shared.digest();
        let Some(index) = self.params.servers.iter().position(|server| server.peer == from) else {
            return out.reject(from, Reject::Unsolicited);
        };
        self.is_registered_at[index] = digest == Some(own_digest);
        if digest.is_none() {
            self.register(from, out);
        }
    }

    fn register(&self, to: PeerId, out: &mut Out<Self>) {
        let node = self.params.own;
        self.shared.pages().for_each(|(is_first, items)| {
            out.send(to, Message::Register { node, is_first, items })
        });
    }

    /// All servers except this peer.
    fn other_servers(&self) -> Vec<PeerId> {
        let servers = self.params.servers.iter().map(|server| server.peer);
        servers.filter(|server| *server != self.params.own.peer).collect()
    }

    /// Sends a ping to each server that has confirmed all items since the last heartbeat. Registers
    /// all items again with the other servers.
    fn on_heartbeat(&mut self, now: Time, out: &mut Out<Self>) {
        out.set(Timer::Beat, self.heartbeats.next_tick(now));
        if let Some(catalogue) = &mut self.catalogue {
            catalogue.expire(now - self.params.beat * SILENT_HEARTBEATS_MAX, self.params.own.peer);
        }
        for index in 0..self.is_registered_at.len() {
            let server = self.params.servers[index].peer;
            if server == self.params.own.peer {
                continue;
            }
            if core::mem::take(&mut self.is_registered_at[index]) {
                out.send(server, Message::Ping);
            } else {
                self.register(server, out);
            }
        }
    }

    fn on_peer_down(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        let Some(index) = self.params.servers.iter().position(|server| server.peer == peer) else {
            return;
        };
        self.is_registered_at[index] = false;
        for query in self.searches.queries_by_state(|state| state.server_index == index) {
            self.ask_next_server(now, query, out);
        }
    }
}

impl Searcher for Index {
    const TIMER: fn(QueryId) -> Timer = Timer::Search;
}

impl Protocol for Index {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    /// There are no records: after a restart, the host shares its items again, and a server's
    /// clients register again.
    fn restore(mut params: Params, _: impl Iterator<Item = (Key, Record)>) -> Self {
        params.check();
        let is_server = params.servers.iter().any(|server| server.peer == params.own.peer);
        let is_registered_at = params.servers.iter().map(|_| false).collect();
        let heartbeats = TickSchedule::random(params.beat, &mut params.rng);
        Self {
            shared: SharedItems::default(),
            catalogue: is_server.then(Box::default),
            is_registered_at,
            searches: ActiveSearches::new(),
            last_request: 0,
            heartbeats,
            params: Box::new(params),
        }
    }

    /// A peer that shares nothing registers too, because it may share items later.
    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        out.set(Timer::Beat, self.heartbeats.next_tick(now));
        self.other_servers().into_iter().for_each(|server| self.register(server, out));
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(now, peer, out),
            // Servers are addressed by their nodes, connected or not.
            Input::PeerUp(_) => {}
            Input::Timer(Timer::Beat) => self.on_heartbeat(now, out),
            Input::Timer(Timer::Search(query)) => self.ask_next_server(now, query, out),
        }
    }

    /// 1. The number of searches is bounded. 2. There is one registration flag per server. 3. A
    ///    server has at most `clients_max` clients besides itself.
    fn check(&self) {
        self.searches.check();
        assert!(
            self.is_registered_at.len() == self.params.servers.len(),
            "each server must have a registration flag"
        );
        if let Some(catalogue) = &self.catalogue {
            assert!(
                catalogue.holder_count() <= self.params.clients_max + 1,
                "there must not be too many clients"
            );
        }
    }
}

#[cfg(test)]
mod tests;
