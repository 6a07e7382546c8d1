//! Sends the searches of a run, and records how they end.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_dht::content_routing::{Command, Dht, SearchMode, search_key};
use synod_dht::overlay::{Cost, Failure, QueryId, Quorum};
use synod_dht::search::{Hit, Question};
use synod_dht::{Id, Node};
use synod_machine::{PeerId, Rng, Time};
use synod_peer::Behaviour;
use synod_sim::NetOf;

use super::attribution::Purpose;
use super::host::{command, online_count, routing};
use super::truth::Ring;
use super::{Overlay, OverlayHost};
use crate::Trial;

/// The searches so far. The number of a search is the id of its query.
pub(crate) struct Searches {
    pub(crate) all: Vec<Search>,
    /// The number of the plan's searches that were due.
    due: u32,
    /// Only for the plan's searches, so that they are the same whatever else happens.
    rng: Rng,
    /// Made for the first lookup that ends.
    ring: Option<Ring>,
    /// The first thing that an overlay must not have done.
    pub(crate) violation: Option<String>,
}

/// A search for an item, or a lookup of a key.
#[derive(Clone, Debug)]
pub(crate) struct Search {
    pub(crate) peer: PeerId,
    /// The number of the peer's starts by then. A search does not survive a crash.
    life: u32,
    pub(crate) mode: Overlay,
    pub(crate) key: Id,
    pub(crate) at: Time,
    /// `None` unless the plan has asked for it.
    pub(crate) setting: Option<Setting>,
    pub(crate) end: Option<End>,
}

/// What the formulas need to know of a search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Setting {
    pub(super) online: u32,
    /// The online peers that have the item.
    pub(super) holders: u32,
}

/// The end of a search.
#[derive(Clone, Debug)]
pub(crate) struct End {
    pub(crate) took: Duration,
    pub(crate) hops: u32,
    /// Whether it found another peer with the item, or the node that is responsible for the key.
    pub(crate) is_found: bool,
    /// Whether it raised an alarm, if it inspected the nodes closest to its key.
    pub(super) is_alarm: Option<bool>,
    /// The holders or nodes that it found. Kept only for searches that the plan has not asked for.
    pub(crate) peers: Vec<PeerId>,
}

impl Searches {
    pub(super) fn new(seed: u64) -> Self {
        let rng = Rng::new(seed, 0, "questions");
        Self { all: Vec::new(), due: 0, rng, ring: None, violation: None }
    }
}

impl OverlayHost {
    /// When the plan's next search is due.
    pub(crate) fn next_search(&self) -> Option<Time> {
        let plan = self.plan.searches.as_ref()?;
        (self.searches.due < plan.count).then(|| plan.time_of(self.searches.due))
    }

    /// Sends the plan's next search, unless no online peer can send or answer it. Only honest
    /// nodes search, because a Byzantine one may sabotage its own query.
    pub(crate) fn on_search_due(
        &mut self,
        net: &mut NetOf<Trial>,
        behaviours: &BTreeMap<PeerId, Behaviour>,
    ) {
        if self.searches.due == 0 {
            self.attribution.stop_counting_records();
        }
        let plan = self.plan.clone();
        let mode = plan.modes[self.searches.due as usize % plan.modes.len()];
        self.searches.due += 1;
        let rng = &mut self.searches.rng;
        let peers = net.len() as u32;
        let is_honest = |peer| behaviours.get(&peer).is_none_or(|it| *it == Behaviour::Honest);
        let can_ask = |peer| net.is_up(peer) && is_honest(peer) && !plan.servers.contains(&peer);
        let (number, holders) = if let Some(catalogue) = plan.catalogue() {
            let Some((peer, item)) = catalogue.draw_search(rng, can_ask) else { return };
            let holders = catalogue.holders[item].iter().filter(|it| net.is_up(**it)).count();
            if holders == 0 {
                return;
            }
            let question = Question::Name(catalogue.content.things[item].name.clone());
            (self.search(net, peer, mode, question, 1), holders as u32)
        } else {
            let Some(peer) = super::content::draw_peer(rng, peers, can_ask) else { return };
            let key = Id::random(rng);
            (self.look_up(net, peer, mode.table().expect("the plan has tables only"), key), 0)
        };
        self.searches.all[number].setting = Some(Setting { online: online_count(net), holders });
    }

    /// Lets a peer search until it has `wanted` hits. Returns the number of the search.
    pub(crate) fn search(
        &mut self,
        net: &mut NetOf<Trial>,
        peer: PeerId,
        overlay: Overlay,
        question: Question,
        wanted: u16,
    ) -> usize {
        // One replica is enough, because the holders themselves are asked next.
        let quorum = Quorum::new(1, self.plan.wiring.replicas).expect("the replicas were checked");
        let mode = match overlay {
            Overlay::Chord => SearchMode::Table(Dht::Chord, quorum),
            Overlay::Flood => SearchMode::Flood { ttl: 0 },
            Overlay::Index => SearchMode::Index,
            Overlay::Kademlia => SearchMode::Table(Dht::Kademlia, quorum),
            Overlay::Other(name) => SearchMode::Other(name),
            Overlay::Superpeer => SearchMode::Superpeer { ttl: 0 },
        };
        let query = self.begin(net.now(), peer, overlay, search_key(&question));
        command(net, peer, Command::Find { query, mode, question, wanted });
        query.0 as usize
    }

    /// Lets a peer look up a key. Returns the number of the search.
    pub(crate) fn look_up(
        &mut self,
        net: &mut NetOf<Trial>,
        peer: PeerId,
        table: Dht,
        key: Id,
    ) -> usize {
        let overlay = if table == Dht::Chord { Overlay::Chord } else { Overlay::Kademlia };
        let query = self.begin(net.now(), peer, overlay, key);
        command(net, peer, Command::Lookup { query, table, key });
        query.0 as usize
    }

    /// Whether a search has not ended, although its peer has been up all the time.
    pub(crate) fn is_open(&self, net: &NetOf<Trial>, search: &Search) -> bool {
        let has_lasted = self.lives[search.peer.0 as usize] == search.life;
        search.end.is_none() && has_lasted && net.is_up(search.peer)
    }

    pub(super) fn on_found(
        &mut self,
        net: &NetOf<Trial>,
        query: QueryId,
        result: Result<Vec<Hit>, Failure>,
        cost: Cost,
    ) {
        let hits = result.unwrap_or_default();
        let is_true = |hit: &&Hit| {
            let peer = hit.holder.peer;
            self.nodes.get(peer.0 as usize) == Some(&hit.holder)
                && self.plan.catalogue().is_some_and(|it| it.has(peer, &hit.item))
        };
        if let Some(Hit { item, holder }) = hits.iter().find(|hit| !is_true(hit)) {
            let name = item.name.as_str();
            let reason = format!("search {} found {name} at {holder:?}, which lacks it", query.0);
            self.searches.violation.get_or_insert(reason);
        }
        let own = self.searches.all.get(query.0 as usize).map(|search| search.peer);
        let holders: Vec<PeerId> = hits.iter().map(|hit| hit.holder.peer).collect();
        let is_found = holders.iter().any(|holder| Some(*holder) != own);
        self.end(net, query, cost, is_found, holders);
    }

    pub(super) fn on_looked_up(
        &mut self,
        net: &NetOf<Trial>,
        query: QueryId,
        result: Result<Vec<Node>, Failure>,
        cost: Cost,
    ) {
        let nodes = result.unwrap_or_default();
        let ring = self.searches.ring.get_or_insert_with(|| Ring::new(&self.nodes));
        let responsible = self.searches.all.get(query.0 as usize).and_then(|search| {
            ring.responsible(search.mode.table()?, search.key, &|peer| net.is_up(peer))
        });
        let is_found = responsible.is_some() && nodes.first().map(|it| it.peer) == responsible;
        self.end(net, query, cost, is_found, nodes.iter().map(|it| it.peer).collect());
    }

    fn begin(&mut self, at: Time, peer: PeerId, mode: Overlay, key: Id) -> QueryId {
        let life = self.lives[peer.0 as usize];
        self.attribution.open(peer, key, Purpose::Search(mode));
        self.searches.all.push(Search { peer, life, mode, key, at, setting: None, end: None });
        QueryId(self.searches.all.len() as u64 - 1)
    }

    fn end(
        &mut self,
        net: &NetOf<Trial>,
        query: QueryId,
        cost: Cost,
        is_found: bool,
        peers: Vec<PeerId>,
    ) {
        let Some(search) = self.searches.all.get_mut(query.0 as usize) else { return };
        let peers = if search.setting.is_some() { Vec::new() } else { peers };
        let kademlia = routing(net, search.peer).filter(|_| search.mode == Overlay::Kademlia);
        let inspection = kademlia.and_then(|it| it.kademlia()?.inspection(search.key));
        let is_alarm = inspection.filter(|it| it.at >= search.at).map(|it| it.is_alarm);
        let took = net.now().since(search.at);
        let end = End { took, hops: cost.hops, is_found, is_alarm, peers };
        self.attribution.close(search.peer, search.key, Purpose::Search(search.mode));
        if search.end.replace(end).is_some() {
            self.searches.violation.get_or_insert(format!("search {} ended twice", query.0));
        }
    }
}
