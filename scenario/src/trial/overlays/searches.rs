//! Sends the searches of a simulated run, and logs how they end. The number of a search is the id
//! of its query.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_dht::content_routing::{Command, Dht, SearchMode, search_key};
use synod_dht::overlay::{Cost, Failure, QueryId, Quorum};
use synod_dht::search::{Hit, Question};
use synod_dht::{Id, Node, OverlayKind};
use synod_machine::PeerId;
use synod_peer::Behaviour;
use synod_sim::NetOf;

use super::attribution::Purpose;
use super::{OverlayHost, Ring, command, online_count, routing};
use crate::Trial;
use crate::log::searches::{End, Search, SearchResults};
use crate::trial::Alarm;

impl Trial {
    /// What the plan's searches have found and cost so far, for each overlay.
    pub fn search_results(&self, net: &NetOf<Self>) -> Vec<SearchResults> {
        self.overlays.as_ref().map_or_else(Vec::new, |overlays| overlays.results(net))
    }

    /// Lets a node search in an overlay. Returns `None` if it is down or lacks that overlay.
    pub fn search(
        &mut self,
        net: &mut NetOf<Self>,
        peer: PeerId,
        overlay: OverlayKind,
        question: Question,
    ) -> Option<QueryId> {
        self.search_until(net, peer, overlay, question, 1)
    }

    /// Like [`search`](Self::search), but until the node has `wanted` hits.
    pub fn search_until(
        &mut self,
        net: &mut NetOf<Self>,
        peer: PeerId,
        overlay: OverlayKind,
        question: Question,
        wanted: u16,
    ) -> Option<QueryId> {
        let host = self.overlays.as_mut().filter(|host| host.plan.modes.contains(&overlay))?;
        net.is_up(peer).then(|| QueryId(host.search(net, peer, overlay, question, wanted) as u64))
    }

    /// Lets a node look up a key. Returns `None` if it is down or lacks that DHT.
    pub fn look_up(
        &mut self,
        net: &mut NetOf<Self>,
        peer: PeerId,
        table: Dht,
        key: Id,
    ) -> Option<QueryId> {
        let host = self.overlays.as_mut()?;
        let can_ask = net.is_up(peer) && host.plan.modes.iter().any(|it| it.table() == Some(table));
        can_ask.then(|| QueryId(host.look_up(net, peer, table, key) as u64))
    }

    /// The nodes that such a search or lookup has found, its cost and its time, once it has ended.
    pub fn answer(&self, query: QueryId) -> Option<(&[PeerId], Cost, Duration)> {
        let end = self.overlays.as_ref()?.searches.all.get(query.0 as usize)?.end.as_ref()?;
        Some((&end.peers, end.cost, end.took))
    }

    /// The nodes of the overlays, by peer.
    pub fn overlay_nodes(&self) -> &[Node] {
        self.overlays.as_ref().map_or(&[], |host| &host.nodes)
    }
}

impl OverlayHost {
    /// Sets the alarm for the plan's next search, if there is one.
    pub(crate) fn schedule_search(&self, net: &mut NetOf<Trial>) {
        if let Some(at) = self.searches.next_time() {
            net.alarm(at, Alarm::Search);
        }
    }

    /// Sends the plan's next search.
    pub(crate) fn on_search_due(
        &mut self,
        net: &mut NetOf<Trial>,
        behaviours: &BTreeMap<PeerId, Behaviour>,
    ) {
        if self.searches.due == 0 {
            self.attribution.stop_counting_records();
        }
        let is_up = |peer| net.is_up(peer);
        let is_honest = |peer| behaviours.get(&peer).is_none_or(|it| *it == Behaviour::Honest);
        let Some(due) = self.searches.draw(net.now(), online_count(net), &is_up, &is_honest) else {
            return;
        };
        match due.item {
            Some(name) => self.send_search(net, due.number, Question::Name(name), 1),
            None => self.send_lookup(net, due.number),
        }
    }

    /// Lets a peer search until it has `wanted` hits. Returns the number of the search.
    pub(crate) fn search(
        &mut self,
        net: &mut NetOf<Trial>,
        peer: PeerId,
        overlay: OverlayKind,
        question: Question,
        wanted: u16,
    ) -> usize {
        let number = self.searches.begin(net.now(), peer, overlay, search_key(&question));
        self.send_search(net, number, question, wanted);
        number
    }

    /// Lets a peer look up a key. Returns the number of the search.
    pub(crate) fn look_up(
        &mut self,
        net: &mut NetOf<Trial>,
        peer: PeerId,
        table: Dht,
        key: Id,
    ) -> usize {
        let overlay = OverlayKind::from(table);
        let number = self.searches.begin(net.now(), peer, overlay, key);
        self.send_lookup(net, number);
        number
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
        let ring = self.ring.get_or_insert_with(|| Ring::new(&self.nodes));
        let responsible = self.searches.all.get(query.0 as usize).and_then(|search| {
            ring.responsible(search.mode.table()?, search.key, &|peer| net.is_up(peer))
        });
        let is_found = responsible.is_some() && nodes.first().map(|it| it.peer) == responsible;
        self.end(net, query, cost, is_found, nodes.iter().map(|it| it.peer).collect());
    }

    fn send_search(
        &mut self,
        net: &mut NetOf<Trial>,
        number: usize,
        question: Question,
        wanted: u16,
    ) {
        let quorum = Quorum::new(1, self.searches.replicas()).expect("the replicas were checked");
        let search = self.open(number);
        let mode = match search.mode {
            OverlayKind::Chord => SearchMode::Table(Dht::Chord, quorum),
            OverlayKind::Flood => SearchMode::Flood { ttl: 0 },
            OverlayKind::Index => SearchMode::Index,
            OverlayKind::KademliaLab => SearchMode::Table(Dht::Kademlia, quorum),
            OverlayKind::KademliaLibp2p => unreachable!("no scenario can name libp2p's Kademlia"),
            OverlayKind::Other(name) => SearchMode::Other(name),
            OverlayKind::Superpeer => SearchMode::Superpeer { ttl: 0 },
        };
        let query = QueryId(number as u64);
        command(net, search.peer, Command::Find { query, mode, question, wanted });
    }

    fn send_lookup(&mut self, net: &mut NetOf<Trial>, number: usize) {
        let Search { peer, mode, key, .. } = *self.open(number);
        let table = mode.table().expect("only a DHT has keys");
        command(net, peer, Command::Lookup { query: QueryId(number as u64), table, key });
    }

    /// Begins to count the messages of a search.
    fn open(&mut self, number: usize) -> &Search {
        let search = &mut self.searches.all[number];
        search.life = self.lives[search.peer.0 as usize];
        self.attribution.open(search.peer, search.key, Purpose::Search(search.mode));
        search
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
        let is_kademlia = search.mode == OverlayKind::KademliaLab;
        let kademlia = if is_kademlia { routing(net, search.peer) } else { None };
        let inspection = kademlia.and_then(|it| it.kademlia()?.inspection(search.key));
        let is_alarm = inspection.filter(|it| it.at >= search.at).map(|it| it.is_alarm);
        let took = net.now().since(search.at);
        let end = End { took, cost, is_found, is_alarm, peers };
        self.attribution.close(search.peer, search.key, Purpose::Search(search.mode));
        if search.end.replace(end).is_some() {
            self.searches.violation.get_or_insert(format!("search {} ended twice", query.0));
        }
    }
}
