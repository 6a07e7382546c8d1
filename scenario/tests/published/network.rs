//! A scenario without a chain, run as `synod sim run` runs it. A test can stop it at any time, to
//! look at its nodes, crash them or let them search.

use std::time::Duration;

use synod_dht::OverlayKind;
use synod_dht::content_routing::Dht;
use synod_dht::overlay::{Cost, QueryId};
use synod_dht::search::Question;
use synod_dht::{ContentRouting, Id, Node};
use synod_machine::{PeerId, Rng, Time};
use synod_scenario::{Scenario, Trial, advance};
use synod_sim::{NetOf, UnsyncedWrites, World};

/// Every lookup must end within this time.
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(600);

pub(crate) struct Network {
    world: World<Trial>,
    rng: Rng,
}

/// How a lookup or search has ended.
#[derive(Debug)]
pub(crate) struct Answer {
    /// The responsible nodes, or the holders.
    pub(crate) peers: Vec<PeerId>,
    pub(crate) cost: Cost,
    pub(crate) took: Duration,
}

impl Answer {
    pub(crate) fn begins_with(&self, node: Node) -> bool {
        self.peers.first() == Some(&node.peer)
    }
}

impl Network {
    /// `file` is the content of any file that the scenario's `fields` name.
    pub(crate) fn new(seed: u64, peers: u32, fields: &str, file: &str) -> Self {
        let text = format!(
            "name = 'published'
            peers = {peers}
            chain.enabled = false
            stop.time = '1000 h'
            {fields}"
        );
        let plan = Scenario::parse(&text).and_then(|it| it.draw(seed, |_| Ok(file.to_owned())));
        let world = Trial::world(plan.unwrap_or_else(|error| panic!("{error}")));
        Self { world, rng: Rng::new(seed, 0, "lookups") }
    }

    /// A DHT with a delay of 50 ms, two minutes after its last node has started.
    pub(crate) fn of_table(seed: u64, peers: u32, fields: &str) -> Self {
        let fields = format!(
            "topology = {{ kind = 'ring', neighbours = 1 }}
            links.delay = '50 ms'
            overlays.doubling = '10 s'
            {fields}"
        );
        let mut network = Self::new(seed, peers, &fields, "");
        network.run_for(Duration::from_secs_f64(10.0 * libm::log2(peers.into()) + 120.0));
        network
    }

    pub(crate) const fn net(&self) -> &NetOf<Trial> {
        self.world.net()
    }

    pub(crate) fn run_until(&mut self, until: Time) {
        advance(&mut self.world, until, u64::MAX).unwrap_or_else(|broken| panic!("{broken}"));
    }

    pub(crate) fn run_for(&mut self, span: Duration) {
        self.run_until(self.net().now() + span);
    }

    pub(crate) fn crash(&mut self, peer: PeerId) {
        self.world.net_mut().crash(peer, UnsyncedWrites::Kept);
    }

    pub(crate) fn start(&mut self, peer: PeerId) {
        let now = self.net().now();
        self.world.net_mut().start(now, peer);
    }

    /// The overlays of a node that is up.
    pub(crate) fn routing(&self, peer: PeerId) -> Option<&ContentRouting> {
        self.net().protocol(peer)?.content_routing()
    }

    /// The nodes that are up, and on the ring if they run Chord, in the order of their ids.
    pub(crate) fn live(&self) -> Vec<Node> {
        let has_joined = |it: &ContentRouting| it.chord().is_none_or(|chord| chord.is_member());
        let mut nodes = self.world.experiment().overlay_nodes().to_vec();
        nodes.retain(|node| self.routing(node.peer).is_some_and(has_joined));
        nodes.sort_unstable_by_key(|node| node.id);
        nodes
    }

    /// The number of messages of a kind that all nodes have sent.
    pub(crate) fn sent(&self, kind: &'static str) -> u64 {
        self.net().counters().traffic.of(kind).sent.messages
    }

    pub(crate) fn look_up(&mut self, peer: PeerId, table: Dht, key: Id) -> QueryId {
        let (trial, net) = self.world.parts_mut();
        trial.look_up(net, peer, table, key).expect("the node is up, and runs the table")
    }

    /// Starts a flooding search for the scenario's first item, until it has `wanted` hits.
    pub(crate) fn flood(&mut self, peer: PeerId, wanted: u16) -> QueryId {
        let question = Question::words("item0").expect("the question is valid");
        let (trial, net) = self.world.parts_mut();
        let query = trial.search_until(net, peer, OverlayKind::Flood, question, wanted);
        query.expect("the node is up, and runs floods")
    }

    pub(crate) fn answer(&self, query: QueryId) -> Option<Answer> {
        let (peers, cost, took) = self.world.experiment().answer(query)?;
        Some(Answer { peers: peers.to_vec(), cost, took })
    }

    /// Lets random nodes look up random keys at this interval, and waits for all answers.
    pub(crate) fn lookups(
        &mut self,
        table: Dht,
        count: usize,
        interval: Duration,
    ) -> Vec<(Id, Answer)> {
        let live = self.live();
        let mut queries = Vec::new();
        for _ in 0..count {
            let peer = self.rng.pick(&live).expect("a node is up").peer;
            let key = Id::random(&mut self.rng);
            queries.push((key, self.look_up(peer, table, key)));
            self.run_for(interval);
        }
        queries.into_iter().map(|(key, query)| (key, self.await_answer(query))).collect()
    }

    fn await_answer(&mut self, query: QueryId) -> Answer {
        let answer = (0..LOOKUP_TIME_MAX.as_secs()).find_map(|_| {
            self.answer(query).or_else(|| {
                self.run_for(Duration::from_secs(1));
                None
            })
        });
        answer.expect("every lookup must complete")
    }
}
