//! Simulated nodes with all overlays, as real ones run them: they join, publish, search and fetch,
//! also after hours of load, with a restarted or hostile replica, and after a partition.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_dht::content::{self, hash_of};
use synod_dht::content_routing::{
    Command, Dht, Event, Message, Params, QUORUM, Record, SearchMode, Source, search_key,
};
use synod_dht::overlay::{Entry, Failure, PROVIDER_LIFETIME, ProviderKey, QueryId, Quorum};
use synod_dht::search::superpeer::ElectionRule;
use synod_dht::search::{Hit, Item, Question, Sampling, flood, index, superpeer};
use synod_dht::{Contact, ContentRouting, Node, chord, kademlia};
use synod_machine::{Bytes, Key, PeerId, Reject, Rng, Time};
use synod_sim::model::{Distribution, Graph, Links, Span};
use synod_sim::{Direction, Experiment, NetOf, Setup, UnsyncedWrites, World};

const SECOND: Duration = Duration::from_secs(1);
const ONE_OF_THREE: Quorum = quorum(1, 3);
const TABLES: [SearchMode; 2] =
    [SearchMode::Table(Dht::Chord, QUORUM), SearchMode::Table(Dht::Kademlia, ONE_OF_THREE)];
const MODES: [SearchMode; 5] = [
    TABLES[0],
    TABLES[1],
    SearchMode::Flood { ttl: 0 },
    SearchMode::Superpeer { ttl: 0 },
    SearchMode::Index,
];

const fn quorum(needed: u8, replicas: u8) -> Quorum {
    match Quorum::new(needed, replicas) {
        Ok(quorum) => quorum,
        Err(_) => panic!("the quorum must be possible"),
    }
}

fn key(peer: u32) -> ProviderKey {
    ProviderKey::new(&[peer as u8 + 1; 32], Bytes([9; 32]))
}

/// The backends of all nodes.
struct Hosts {
    nodes: Vec<Node>,
    is_signed: bool,
    has_kademlia: bool,
    events: Vec<Event>,
    /// The nodes that were blamed for a fault.
    blamed: Vec<(PeerId, Reject)>,
}

impl Experiment for Hosts {
    type Protocol = ContentRouting;
    type Alarm = ();

    fn params(&mut self, net: &NetOf<Self>, peer: PeerId) -> Params {
        let own = self.nodes[peer.0 as usize];
        let rng = |purpose| Rng::new(net.stats().starts, u64::from(peer.0), purpose);
        let sampling = || Some(Sampling::new(Vec::new()));
        let rule = ElectionRule {
            claim_wait: SECOND,
            uptime_min: Duration::ZERO,
            ..ElectionRule::DEFAULT
        };
        Params {
            begin_after: 5 * SECOND,
            chord: Some(chord::Params {
                replicas: 5,
                round: SECOND,
                ..chord::Params::new(own, rng("chord"))
            }),
            contact: Contact { identity: key(peer.0).identity(), addresses: vec![] },
            flood: Some(flood::Params {
                sampling: sampling(),
                ..flood::Params::new(own, rng("flood"))
            }),
            index: Some(index::Params::new(own, vec![self.nodes[0]], rng("index"))),
            kademlia: self.has_kademlia.then(|| kademlia::Params::new(own, rng("kademlia"))),
            own,
            records: quorum(1, 5),
            superpeer: Some(superpeer::Params {
                beat: 2 * SECOND,
                election: rule,
                sampling: sampling(),
                ..superpeer::Params::new(own, 1_000, rng("superpeer"))
            }),
        }
    }

    fn on_alarm(&mut self, _: &mut NetOf<Self>, (): ()) {}

    fn on_event(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: Event) {
        let answer = match event {
            Event::Load { ticket, source: Source::Disk(key) } => {
                let Some(Record::Content(content::Record::Piece(bytes))) = net.disk(peer).get(&key)
                else {
                    panic!("no piece")
                };
                Command::Loaded { ticket, bytes: Some(bytes.clone()) }
            }
            Event::Providers { query, contacts } => {
                let is_named =
                    |node: &&Node| contacts.iter().any(|contact| contact.identity.id() == node.id);
                Command::Providers {
                    query,
                    nodes: self.nodes.iter().filter(is_named).copied().collect(),
                }
            }
            event => return self.events.push(event),
        };
        net.command(net.now(), peer, answer);
    }

    fn on_reject(&mut self, _: &mut NetOf<Self>, _: PeerId, sender: PeerId, reason: Reject) {
        self.blamed.extend(reason.is_fault().then_some((sender, reason)));
    }

    /// Each node is connected to the next two, and to those after a third and after half of all
    /// nodes.
    fn on_start(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        if self.is_signed {
            net.command(net.now(), peer, Command::SignWith(key(peer.0).into()));
        }
        let count = self.nodes.len();
        for step in [1, 2, count / 3, count / 2] {
            let other = self.nodes[(peer.0 as usize + step) % count];
            net.command(net.now() + SECOND / 100, peer, Command::Met(other));
            net.command(
                net.now() + SECOND / 100,
                other.peer,
                Command::Met(self.nodes[peer.0 as usize]),
            );
        }
    }
}

struct Network(World<Hosts>);

impl Network {
    /// Nodes that start now.
    fn starting(peers: u32, is_signed: bool) -> Self {
        let nodes = (0..peers)
            .map(|peer| Node { id: key(peer).identity().id(), peer: PeerId(peer) })
            .collect();
        let links = Links {
            delay: Some(Distribution::constant(Span::from_millis(10))),
            ..Links::default()
        };
        let setup = Setup {
            seed: 1,
            graph: Graph::empty(peers),
            links: links.compile(1).expect("valid links"),
            disk_sync: Duration::ZERO,
            codec: is_signed,
        };
        let hosts = Hosts { nodes, is_signed, has_kademlia: true, events: vec![], blamed: vec![] };
        let mut world = World::new(setup, hosts);
        (0..peers).for_each(|peer| world.net_mut().start(Time::ZERO, PeerId(peer)));
        Self(world)
    }

    /// Nodes that sign their records and have had time to join.
    fn new(peers: u32) -> Self {
        let mut network = Self::starting(peers, true);
        network.run(40 * SECOND);
        network
    }

    fn run(&mut self, span: Duration) {
        self.0.run(self.0.net().now() + span, u64::MAX);
    }

    fn command(&mut self, peer: u32, command: Command) {
        let now = self.0.net().now();
        self.0.net_mut().command(now, PeerId(peer), command);
    }

    fn peers(&self) -> impl Iterator<Item = &ContentRouting> {
        self.0.net().peers().filter_map(|peer| self.0.net().protocol(peer))
    }

    fn add(&mut self, peer: u32, name: &str) -> Item {
        let item = item(name);
        self.command(peer, Command::Add { ticket: 1, item: item.clone(), bytes: name.into() });
        item
    }

    /// Returns the result of a search, and how many tenths of a second it took.
    fn find_timed(
        &mut self,
        peer: u32,
        mode: SearchMode,
        question: &Question,
        wanted: u16,
    ) -> (Result<Vec<Hit>, Failure>, u32) {
        self.0.parts_mut().0.events.clear();
        self.command(
            peer,
            Command::Find { query: QueryId(1), mode, question: question.clone(), wanted },
        );
        for tenths in 1..300 {
            self.run(SECOND / 10);
            if let Some(Event::Found { result, .. }) = self.0.experiment().events.last() {
                return (result.clone(), tenths);
            }
        }
        panic!("a search must end: {mode:?}");
    }

    /// Returns the nodes at which a search finds something.
    fn holders(
        &mut self,
        peer: u32,
        mode: SearchMode,
        question: &Question,
        wanted: u16,
    ) -> Vec<u32> {
        let hits = self.find_timed(peer, mode, question, wanted).0.unwrap_or_default();
        let mut holders: Vec<u32> = hits.iter().map(|hit| hit.holder.peer.0).collect();
        holders.sort_unstable();
        holders
    }

    fn is_one_ring(&self) -> bool {
        let mut ring = self.0.experiment().nodes.clone();
        ring.sort();
        let next: BTreeMap<Node, Node> =
            ring.iter().copied().zip(ring.iter().copied().cycle().skip(1)).collect();
        self.peers()
            .filter_map(ContentRouting::chord)
            .all(|chord| chord.successors().first() == Some(&next[&chord.node()]))
    }

    /// The largest number of keys that any node stores in one table.
    fn keys_max(&self) -> usize {
        let keys = |peer: &ContentRouting| {
            Some(peer.chord()?.keys().count().max(peer.kademlia()?.keys().count()))
        };
        self.peers().filter_map(keys).max().unwrap_or(0)
    }
}

fn item(name: &str) -> Item {
    Item::new(hash_of(name.as_bytes()), name, "", name.len() as u64).expect("the name fits")
}

fn words(text: &str) -> Question {
    Question::words(text).expect("there are words")
}

#[test]
fn a_shared_item_is_found_by_every_search_mode_until_it_is_removed() {
    let mut network = Network::new(8);
    let grey = network.add(3, "grey fox");
    network.add(3, "red fox");
    network.run(10 * SECOND);
    assert!(network.peers().all(|peer| peer.unpublished() == 0));
    for mode in MODES {
        for question in
            [Question::Hash(grey.hash), Question::Name(grey.name.clone()), words("fox grey")]
        {
            assert_eq!(network.holders(5, mode, &question, 1), [3], "{mode:?} {question:?}");
        }
        assert_eq!(
            network.find_timed(5, mode, &words("hen"), 1).0,
            Err(Failure::NotFound),
            "{mode:?}"
        );
        assert_eq!(
            network.holders(3, mode, &words("red"), 1),
            [3],
            "a peer must find its own items"
        );
    }
    let holders = vec![network.0.experiment().nodes[3]];
    network.command(5, Command::Fetch { query: QueryId(2), item: grey.clone(), holders });
    network.run(SECOND);
    let fetched = network.0.experiment().events.last();
    assert!(
        matches!(
            fetched,
            Some(Event::Fetched { result: Ok((bytes, _)), .. }) if bytes == b"grey fox"
        ),
        "{fetched:?}"
    );
    network.command(3, Command::Remove(grey.hash));
    for mode in MODES {
        assert_eq!(network.holders(5, mode, &Question::Hash(grey.hash), 1), [0; 0], "{mode:?}");
        assert_eq!(
            network.holders(5, mode, &words("fox"), 1),
            [3],
            "the other item must still be shared: {mode:?}"
        );
    }
    assert_eq!(network.0.experiment().blamed, []);
}

#[test]
fn a_hundred_peers_that_start_at_once_form_one_ring_and_each_sends_no_more_than_twice_as_much_as_one_of_ten()
 {
    let messages_per_peer = |peers: u32| {
        let network = Network::new(peers);
        assert!(network.is_one_ring(), "{peers} peers");
        let net = network.0.net();
        net.peers().map(|peer| net.traffic(peer).sent.messages).sum::<u64>() / u64::from(peers)
    };
    let few = messages_per_peer(10);
    let many = messages_per_peer(100);
    assert!(many <= 2 * few, "{few} and {many} messages a peer");
}

#[test]
fn a_ring_that_a_partition_has_divided_for_long_heals() {
    let mut network = Network::new(40);
    let side: Vec<PeerId> = (0..20).map(PeerId).collect();
    network.0.net_mut().cut(&side, Direction::Both, None);
    // Both sides restart, so that no node remembers having lost the other side.
    for peer in (0..40).map(PeerId) {
        let now = network.0.net().now();
        network.0.net_mut().crash(peer, UnsyncedWrites::Kept);
        network.0.net_mut().start(now, peer);
    }
    network.run(600 * SECOND);
    assert!(!network.is_one_ring());
    network.0.net_mut().heal_all();
    network.run(120 * SECOND);
    assert!(network.is_one_ring());
}

#[test]
fn items_are_published_again_after_a_restart_and_old_records_of_tables_leave_the_disk() {
    let mut network = Network::new(2);
    network.add(0, "grey fox");
    network.run(SECOND);
    let old_key = Key::new(1, Bytes([7; 32]));
    let now = network.0.net().now();
    for peer in [PeerId(0), PeerId(1)] {
        network.0.net_mut().crash(peer, UnsyncedWrites::Kept);
        network.0.net_mut().put(peer, old_key, Record::Chord(vec![]));
        network.0.net_mut().start(now, peer);
    }
    network.run(20 * SECOND);
    TABLES
        .into_iter()
        .for_each(|mode| assert_eq!(network.holders(1, mode, &words("fox"), 1), [0], "{mode:?}"));
    assert!(network.0.net().disk(PeerId(0)).get(&old_key).is_none());
}

#[test]
fn all_publishers_of_a_word_are_found_and_a_search_ends_when_it_has_enough() {
    let mut network = Network::new(50);
    (1..50).for_each(|peer| _ = network.add(peer, &format!("fox {peer}")));
    network.run(10 * SECOND);
    for mode in TABLES {
        assert_eq!(network.holders(0, mode, &words("fox"), 100), Vec::from_iter(1..50), "{mode:?}");
        assert_eq!(network.holders(0, mode, &words("fox"), 25).len(), 25, "{mode:?}");
    }
}

#[test]
fn a_search_asks_all_replicas_before_it_reports_a_miss() {
    let mut network = Network::new(8);
    let mut asked_for = |replicas| {
        let mode = SearchMode::Table(Dht::Chord, quorum(1, replicas));
        assert_eq!(network.find_timed(0, mode, &words("fox"), 1).0, Err(Failure::NotFound));
        let Some(Event::Found { cost, .. }) = network.0.experiment().events.last() else {
            panic!("the search has ended");
        };
        cost.asked
    };
    let [one, all] = [1, 3].map(&mut asked_for);
    assert_eq!(all - one, 2, "only the first of its two reads asks fewer replicas");
}

#[test]
fn a_search_with_enough_hits_does_not_wait_for_a_silent_holder() {
    let mut network = Network::new(8);
    (1..=2).for_each(|peer| _ = network.add(peer, "fox"));
    network.run(10 * SECOND);
    network.0.net_mut().pause(PeerId(1));
    // Meanwhile the tables drop the node, but its records stay.
    network.run(20 * SECOND);
    for mode in TABLES {
        let (result, tenths) = network.find_timed(0, mode, &words("fox"), 1);
        assert!(
            result.is_ok() && tenths < 10,
            "{mode:?}: {result:?} after {tenths} tenths of a second"
        );
    }
}

#[test]
fn no_record_is_lost_when_all_replicas_restart_one_after_the_other() {
    let mut network = Network::new(12);
    (0..100).for_each(|number| _ = network.add(0, &format!("file {number}")));
    network.run(10 * SECOND);
    for peer in (1..12).map(PeerId) {
        let now = network.0.net().now();
        network.0.net_mut().crash(peer, UnsyncedWrites::Kept);
        network.0.net_mut().start(now + SECOND, peer);
        network.run(60 * SECOND);
    }
    for (number, mode) in (0..100).flat_map(|number| TABLES.map(|mode| (number, mode))) {
        assert_eq!(
            network.holders(5, mode, &Question::Name(item(&format!("file {number}")).name), 1),
            [0],
            "{mode:?} {number}"
        );
    }
}

#[test]
fn no_peer_can_replace_erase_or_move_the_record_of_another() {
    let mut network = Network::new(6);
    network.add(1, "fox");
    network.run(10 * SECOND);
    let key = search_key(&words("fox"));
    let genuine = network
        .peers()
        .find_map(|peer| peer.chord()?.entries(key).first().cloned())
        .expect("a replica");
    let later = Entry { version: genuine.version + 1, ..genuine.clone() };
    let forgeries = [
        (key, Entry { value: vec![], ..later.clone() }),
        (key, later),
        (search_key(&words("hen")), genuine),
    ];
    let forger = network.0.experiment().nodes[5];
    for (key, entry) in forgeries {
        for to in (0..5).map(PeerId) {
            let held =
                kademlia::StoredEntry { entry: entry.clone(), replicas: 5, secs: 9_999 }.into();
            let to_chord = chord::Message::Store { number: 1, key, entries: vec![entry.clone()] };
            let to_kademlia = kademlia::Message::Store { request: 1, node: forger, key, held };
            network.0.net_mut().send(forger.peer, to, Message::Chord(to_chord));
            network.0.net_mut().send(forger.peer, to, Message::Kademlia(to_kademlia));
        }
    }
    network.run(SECOND);
    assert_eq!(network.0.experiment().blamed, [(forger.peer, Reject::ValueForm); 3 * 5 * 2]);
    TABLES
        .into_iter()
        .for_each(|mode| assert_eq!(network.holders(0, mode, &words("fox"), 1), [1], "{mode:?}"));
}

#[test]
fn the_records_of_a_peer_that_has_left_expire() {
    let mut network = Network::new(6);
    network.add(1, "fox");
    network.run(SECOND);
    network.0.net_mut().crash(PeerId(1), UnsyncedWrites::Kept);
    network.run(PROVIDER_LIFETIME - 10 * SECOND);
    assert_eq!(network.keys_max(), 3, "the hash, the name and the word");
    network.run(100 * SECOND);
    assert_eq!(network.keys_max(), 0);
}

#[test]
fn a_record_that_another_peer_replays_expires_at_its_time() {
    let mut network = Network::new(6);
    network.add(1, "fox");
    network.run(SECOND);
    let key = search_key(&words("fox"));
    let entry = network
        .peers()
        .find_map(|peer| peer.chord()?.entries(key).first().cloned())
        .expect("a replica");
    network.0.net_mut().crash(PeerId(1), UnsyncedWrites::Kept);
    let node = network.0.experiment().nodes[5];
    for _ in 0..2 {
        network.run(PROVIDER_LIFETIME * 2 / 3);
        for to in (0..5).map(PeerId) {
            let held =
                kademlia::StoredEntry { entry: entry.clone(), replicas: 5, secs: 9_999 }.into();
            let to_chord = chord::Message::Store { number: 1, key, entries: vec![entry.clone()] };
            let to_kademlia = kademlia::Message::Store { request: 1, node, key, held };
            network.0.net_mut().send(node.peer, to, Message::Chord(to_chord));
            network.0.net_mut().send(node.peer, to, Message::Kademlia(to_kademlia));
        }
    }
    network.run(SECOND);
    assert_eq!(network.keys_max(), 0);
}

/// Twenty nodes together share five items a second, each for a quarter of an hour. Without expiry,
/// each node would get 13,500 keys an hour. The records are not signed, because signatures would
/// take most of the time. `SYNOD_OVERLAY_HOURS` sets the duration.
#[test]
fn after_hours_of_load_searches_succeed_as_at_first_and_the_tables_have_stopped_growing() {
    const PEERS: u32 = 20;
    let mut network = Network::starting(PEERS, false);
    network.run(40 * SECOND);
    let old = network.add(7, "old file");
    let mut number = 0_u32;
    let mut keys_by_hour = vec![];
    for hour in
        1..=std::env::var("SYNOD_OVERLAY_HOURS").map_or(2, |hours| hours.parse().expect("a number"))
    {
        while network.0.net().now() < Time::from_secs(hour * 3_600) {
            network.command(number % PEERS, Command::Offer(item(&format!("payment {number}"))));
            if let Some(oldest) = number.checked_sub(5 * 900) {
                network.command(
                    oldest % PEERS,
                    Command::Remove(item(&format!("payment {oldest}")).hash),
                );
            }
            number += 1;
            network.run(SECOND / 5);
        }
        network.run(5 * SECOND);
        for mode in MODES {
            assert_eq!(
                network.holders(3, mode, &Question::Hash(old.hash), 1),
                [7],
                "hour {hour}: {mode:?}"
            );
            for recent in (number - 4_000..number).step_by(201) {
                let question = Question::Name(item(&format!("payment {recent}")).name);
                assert_eq!(
                    network.holders((recent + 1) % PEERS, mode, &question, 1),
                    [recent % PEERS],
                    "hour {hour}: {mode:?}"
                );
            }
        }
        keys_by_hour.push(network.keys_max());
    }
    println!("{number} items; the most keys of a peer, by hour: {keys_by_hour:?}");
    assert!(keys_by_hour.iter().all(|keys| *keys <= keys_by_hour[0] * 11 / 10), "{keys_by_hour:?}");
    assert_eq!(network.0.experiment().blamed, []);
}

/// Among five nodes, the publisher is a replica of every record. Writes to Kademlia would slow
/// those to Chord down, and hide the burst.
#[test]
fn a_burst_of_items_is_published_in_chord_without_retries_and_leaves_room_for_searches() {
    let mut network = Network::starting(5, false);
    network.0.parts_mut().0.has_kademlia = false;
    network.run(40 * SECOND);
    let fox = network.add(1, "fox");
    network.run(SECOND);
    for number in 0..500 {
        network.command(3, Command::Offer(item(&format!("item {number}"))));
    }
    assert_eq!(network.holders(3, TABLES[0], &Question::Hash(fox.hash), 1), [1]);
    // The first retry would come after a second.
    network.run(SECOND / 2);
    assert!(network.peers().all(|peer| peer.unpublished() == 0));

    // With a silent replica, only timeouts end the writes.
    network.0.net_mut().crash(PeerId(4), UnsyncedWrites::Kept);
    for number in 500..600 {
        network.command(3, Command::Offer(item(&format!("item {number}"))));
    }
    let unpublished_after = |span| {
        network.run(span);
        network.peers().map(ContentRouting::unpublished).sum::<usize>()
    };
    assert_eq!([SECOND / 10, 20 * SECOND].map(unpublished_after), [3 * 100 - 128, 0]);
}
