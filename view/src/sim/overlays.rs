//! The overlays of a simulated run. Scenarios have none, so they run in a second simulation with
//! the same peers, links and faults. It takes nothing from the first, whose results stay those of
//! its scenario.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use synod_dht::content::hash_of;
use synod_dht::content_routing::{Command, ContentRouting, Dht, Event, Params, SearchMode};
use synod_dht::overlay::{QueryId, Quorum};
use synod_dht::search::superpeer::{self, Election, ElectionRule};
use synod_dht::search::{Item, Question, Sampling, flood, index};
use synod_dht::{Contact, Identity, Node, chord, kademlia};
use synod_machine::{Input, PeerId, Rng, Time};
use synod_node::api::types::FindMode;
use synod_peer::Peer;
use synod_peer::observation::{MessageFacts, short_id};
use synod_scenario::Plan;
use synod_sim::model::Graph;
use synod_sim::{CutId, Direction, Experiment, NetEvent, NetOf, Setup, UnsyncedWrites, World};

use super::{index as index_of, millis, name};
use crate::Feed;
use crate::paths::Path;
use crate::record::{Note, Search};

/// Larger networks have no overlays, which would take longer to simulate than their chain.
const PEERS_MAX: usize = 300;
/// How long the overlays have run when the chain begins.
const HEAD_START: Duration = Duration::from_secs(240);
/// The overlays stand still for the part of a longer pause between two events, so that days of slow
/// blocks cost little.
const STEP_MAX: Duration = Duration::from_secs(20);
/// The interval at which routing tables are recorded.
const TABLES_INTERVAL: Duration = Duration::from_secs(30);
/// How long the messages of a search are watched after its result. A flood goes on after the first
/// hit.
const SEARCH_TAIL: Duration = Duration::from_secs(4);
/// The time after which a peer that starts takes commands.
const SOON: Duration = Duration::from_millis(10);
/// Each peer shares a file with its name and one of these words.
const WORDS: [&str; 8] = ["apple", "banana", "cherry", "date", "elder", "fig", "grape", "hazel"];

/// The search modes of a run with this many peers.
pub(super) fn modes(peers: usize) -> impl Iterator<Item = FindMode> {
    FindMode::ALL
        .into_iter()
        .filter(move |mode| *mode != FindMode::Kademlia && (2..=PEERS_MAX).contains(&peers))
}

/// The second simulation.
pub(super) struct Overlays {
    world: World<Hosts>,
    feed: Feed,
    /// The time of the chain's simulation up to which this one has followed.
    followed: Time,
    tables_due: Time,
    /// By peer: its tables as they were last recorded.
    tables: Vec<String>,
    /// This simulation's cuts, by those of the chain's.
    cuts: BTreeMap<CutId, CutId>,
    path: Arc<Mutex<Option<Path>>>,
    searches: u64,
}

/// The hosts of all peers.
struct Hosts {
    seed: u64,
    nodes: Vec<Node>,
    /// The peers that each one meets when it starts: its neighbours in the run.
    graph: Graph,
    /// The search that is being watched. One that a paused peer has put off may end much later.
    query: QueryId,
    /// Its result, and the time of that.
    found: Option<(Time, Event)>,
}

impl Overlays {
    pub(super) fn start(plan: &Plan, feed: &Feed) -> Option<Self> {
        let peers = plan.power.len() as u32;
        modes(peers as usize).next()?;
        let nodes =
            (0..peers).map(PeerId).map(|peer| Node { id: identity(peer).id(), peer }).collect();
        let links = plan.links.clone();
        let setup = Setup {
            seed: plan.seed,
            graph: Graph::empty(peers),
            links,
            disk_sync: Duration::ZERO,
            codec: false,
        };
        let mut world = World::new(
            setup,
            Hosts {
                seed: plan.seed,
                nodes,
                graph: plan.graph.clone(),
                query: QueryId(0),
                found: None,
            },
        );
        let path = Arc::new(Mutex::new(None::<Path>));
        let watched = Arc::clone(&path);
        world.net_mut().observe(move |_, event| {
            if let NetEvent::Input(to, Input::Message { from, message }, _) = event
                && let Some(path) = &mut *watched.lock().unwrap_or_else(PoisonError::into_inner)
            {
                path.add(index_of(*from), index_of(to), &MessageFacts::of_overlay(message));
            }
        });
        (0..peers).for_each(|peer| world.net_mut().start(Time::ZERO, PeerId(peer)));
        world.run(Time::ZERO + HEAD_START, u64::MAX);
        let feed = feed.clone();
        let tables = vec![String::new(); peers as usize];
        Some(Self {
            world,
            feed,
            followed: Time::ZERO,
            tables_due: Time::ZERO,
            tables,
            cuts: BTreeMap::new(),
            path,
            searches: 0,
        })
    }

    /// Keeps up with the chain's simulation, and repeats its faults.
    pub(super) fn follow(&mut self, at: Time, event: &NetEvent<'_, Peer>) {
        if at >= self.followed + Duration::from_secs(1) {
            self.run_for(at.since(self.followed).min(STEP_MAX));
            self.followed = at;
        }
        if at >= self.tables_due {
            self.tables_due = at + TABLES_INTERVAL;
            self.record_tables(at);
        }
        let (hosts, net) = self.world.parts_mut();
        match event {
            NetEvent::Crashed(peer) => net.crash(*peer, UnsyncedWrites::Kept),
            NetEvent::Cut(id, group) => {
                _ = self.cuts.insert(*id, net.cut(group, Direction::Both, None))
            }
            NetEvent::Healed(id) => {
                self.cuts.remove(id).into_iter().for_each(|cut| net.heal(cut));
                // As real nodes do when they have connected again.
                net.peers().for_each(|peer| hosts.meet_neighbours(net, peer));
            }
            NetEvent::Omitting(peer, sent, received) => net.omit(*peer, *sent, *received),
            NetEvent::Paused(peer) => net.pause(*peer),
            NetEvent::Resumed(peer) => net.resume(*peer),
            NetEvent::Started(peer) => net.start(net.now(), *peer),
            _ => {}
        }
    }

    /// Searches by each mode, and records the results at the time `at` of the chain.
    pub(super) fn search(&mut self, at: Time, node: usize, words: &str) -> Result<(), String> {
        let question = Question::words(words).map_err(|error| error.to_string())?;
        let peer = PeerId(node as u32);
        let quorum = Quorum::new(1, 3).expect("one of three is a quorum");
        for mode in modes(self.tables.len()) {
            let how = match mode {
                FindMode::Chord => SearchMode::Table(Dht::Chord, quorum),
                FindMode::Flood => SearchMode::Flood { ttl: 0 },
                FindMode::Index => SearchMode::Index,
                FindMode::Kademlia | FindMode::KademliaLab => {
                    SearchMode::Table(Dht::Kademlia, quorum)
                }
                FindMode::Other(name) => SearchMode::Other(name),
                FindMode::Superpeer => SearchMode::Superpeer { ttl: 0 },
            };
            self.searches += 1;
            *self.path.lock().unwrap_or_else(PoisonError::into_inner) =
                Some(Path::new(node, mode, &question));
            let (hosts, net) = self.world.parts_mut();
            let query = QueryId(self.searches);
            let started_at = net.now();
            hosts.query = query;
            hosts.found = None;
            net.command(
                started_at,
                peer,
                Command::Find { query, mode: how, question: question.clone(), wanted: 1 },
            );
            for _ in 0..10 {
                self.run_for(SEARCH_TAIL);
                if self.world.experiment().found.is_some() {
                    break;
                }
            }
            let path = self
                .path
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .take()
                .expect("the path was set");
            let Some((ended_at, Event::Found { result, cost, .. })) =
                self.world.parts_mut().0.found.take()
            else {
                return Err(format!("{} is not running", name(node)));
            };
            let search = Search {
                node,
                words: words.to_owned(),
                mode: mode.name(),
                holders: result.iter().flatten().map(|hit| index_of(hit.holder.peer)).collect(),
                failure: result.err().map(|failure| failure.to_string()),
                hops: Some(cost.hops),
                messages: path.messages,
                latency_ms: ended_at.since(started_at).as_secs_f64() * 1_000.0,
                path: path.hops,
            };
            self.feed.note(millis(at), &Note::Search(search));
        }
        Ok(())
    }

    /// Lets the last peer search for the file of the one in the middle, unless somebody has
    /// searched before.
    pub(super) fn search_once(&mut self, at: Time) {
        if self.searches == 0 {
            // That peer may be down, and then there is no search to show.
            let _ = self.search(at, self.tables.len() - 1, &name((self.tables.len() - 1) / 2));
        }
    }

    fn run_for(&mut self, span: Duration) {
        self.world.run(self.world.net().now() + span, u64::MAX);
    }

    fn record_tables(&mut self, at: Time) {
        for (own, known) in self.world.experiment().nodes.iter().zip(&mut self.tables) {
            let Some(routing) = self.world.net().protocol(own.peer) else { continue };
            let (Some(chord), Some(kademlia), Some(flood), Some(superpeer)) =
                (routing.chord(), routing.kademlia(), routing.flood(), routing.superpeer())
            else {
                unreachable!("each peer has all overlays")
            };
            let nodes =
                |nodes: &[Node]| nodes.iter().map(|node| index_of(node.peer)).collect::<Vec<_>>();
            let mut contacts: Vec<Node> = kademlia
                .buckets()
                .flat_map(kademlia::Bucket::contacts)
                .map(|it| it.node())
                .collect();
            contacts.sort_unstable();
            let roles = BTreeMap::from([
                ("bucket", nodes(&contacts)),
                ("finger", nodes(chord.fingers())),
                ("leaf", superpeer.leaves().into_iter().map(index_of).collect()),
                ("neighbour", flood.neighbours().into_iter().map(index_of).collect()),
                ("successor", nodes(chord.successors())),
                ("superpeer", nodes(&superpeer.superpeers())),
            ]);
            let keys = (chord.keys().count() + kademlia.keys().count()) as u64;
            let is_superpeer = superpeer.is_superpeer();
            // Neighbours for floods change all the time, and are no reason for a record.
            let text = format!(
                "{:?}",
                (
                    &roles["finger"],
                    &roles["successor"],
                    &roles["leaf"],
                    contacts.len(),
                    is_superpeer
                )
            );
            if std::mem::replace(known, text) != *known {
                let tables = Note::Tables {
                    node: index_of(own.peer),
                    id: short_id(own.id),
                    is_superpeer,
                    keys,
                    roles,
                };
                self.feed.note(millis(at), &tables);
            }
        }
    }
}

fn identity(peer: PeerId) -> Identity {
    Identity(hash_of(&peer.0.to_le_bytes()))
}

impl Hosts {
    fn meet_neighbours(&self, net: &mut NetOf<Self>, peer: PeerId) {
        let soon = net.now() + SOON;
        for other in self.graph.neighbours(peer.0) {
            net.command(soon, peer, Command::Met(self.nodes[*other as usize]));
            net.command(soon, PeerId(*other), Command::Met(self.nodes[index_of(peer)]));
        }
    }
}

impl Experiment for Hosts {
    type Protocol = ContentRouting;
    type Alarm = ();

    fn params(&mut self, net: &NetOf<Self>, peer: PeerId) -> Params {
        let own = self.nodes[index_of(peer)];
        // A restarted node must not repeat its random numbers.
        let rng =
            |purpose| Rng::new(self.seed, u64::from(peer.0) | net.stats().starts << 32, purpose);
        let sampling = || Some(Sampling::new(Vec::new()));
        let time_out = Duration::from_secs(2);
        let election = Election::ByCapacity(ElectionRule {
            uptime_min: Duration::ZERO,
            ..ElectionRule::DEFAULT
        });
        let chord = chord::Params::new(own, rng("chord"));
        let superpeer = superpeer::Params::new(own, 1_000, rng("superpeer"));
        Params {
            begin_after: Duration::from_secs(20),
            chord: Some(chord::Params {
                fingers_per_round: 2,
                round: Duration::from_secs(10),
                time_out,
                ..chord
            }),
            contact: Contact { identity: identity(peer), addresses: Vec::new() },
            flood: Some(flood::Params {
                sampling: sampling(),
                ..flood::Params::new(own, rng("flood"))
            }),
            index: Some(index::Params::new(own, vec![self.nodes[0]], rng("index"))),
            kademlia: Some(kademlia::Params::new(own, rng("kademlia"))),
            own,
            records: Quorum::new(1, 3).expect("one of three is a quorum"),
            superpeer: Some(superpeer::Params {
                election,
                leaves_max: 12,
                sampling: sampling(),
                ..superpeer
            }),
        }
    }

    fn on_alarm(&mut self, _: &mut NetOf<Self>, (): ()) {}

    fn on_event(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: Event) {
        match event {
            Event::Found { query, .. } if query == self.query => {
                self.found = Some((net.now(), event))
            }
            Event::Providers { query, contacts } => {
                let node_of = |contact: &Contact| {
                    self.nodes.iter().find(|node| node.id == contact.identity.id()).copied()
                };
                net.command(
                    net.now(),
                    peer,
                    Command::Providers {
                        query,
                        nodes: contacts.iter().filter_map(node_of).collect(),
                    },
                );
            }
            // Nothing is fetched or stored.
            _ => {}
        }
    }

    fn on_start(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        self.meet_neighbours(net, peer);
        let name = name(index_of(peer));
        let file =
            Item::new(hash_of(name.as_bytes()), &name, WORDS[index_of(peer) % WORDS.len()], 1)
                .expect("the name is valid");
        // By then the first overlays have merged, so that the records are where searches look.
        net.command(
            (net.now() + SOON).max(Time::ZERO + HEAD_START * 3 / 4),
            peer,
            Command::Offer(file),
        );
    }
}
