//! The source for a simulated run: observes the simulator and writes the records that real nodes
//! would.

mod attack;
mod eras;
mod lesson;
mod live;
mod moves;
mod searches;
mod tables;

use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_dht::OverlayKind;
use synod_machine::{Effect, Input, PeerId, Time};
use synod_peer::detail::{Detail, EngineWatch};
use synod_peer::observation::{
    MessageFacts, Observation, Observed, ShortId, short_id, stored_block,
};
use synod_peer::{Behaviour, Command, Peer};
use synod_scenario::{Scenario, ScenarioPlan, Trial};
use synod_sim::{CutId, LinkShape, NetEvent, NetOf};

use self::eras::{EraWatch, node_facts};
pub use self::lesson::{Cue, Lesson, tour};
pub use self::live::LiveRun;
use self::moves::MoveWatch;
use self::searches::SearchWatch;
use self::tables::TableWatch;
use crate::record::{EraFacts, FORMAT, Header, Note, engines, success_by_theory};
use crate::{Feed, ViewError};

/// The maximum number of nodes of a simulation that is shown.
pub const PEERS_MAX: usize = 20_000;
/// Only messages between this many nodes, the first ones, are recorded.
const WATCHED_PEERS_MAX: usize = 200;
/// In larger networks, only messages with blocks, transactions or votes are recorded, no timers,
/// and only the first node's engine.
const DETAILED_PEERS_MAX: usize = 30;
/// In the time of one block, about this many arrivals of transactions at nodes are recorded with
/// their messages.
const TRACED_ARRIVALS: f64 = 60.0;

/// A behaviour that a click can give a node.
struct Choice {
    behaviour: Behaviour,
    /// Its name in scenarios.
    name: &'static str,
    /// What the node then does.
    about: &'static str,
}

const BEHAVIOURS: [Choice; 10] = [
    Choice { behaviour: Behaviour::Honest, name: "honest", about: "follows the protocol" },
    Choice { behaviour: Behaviour::Corrupt, name: "corrupt", about: "corrupts what it forwards" },
    Choice { behaviour: Behaviour::Deny, name: "deny", about: "ignores requests for blocks" },
    Choice { behaviour: Behaviour::Exaggerate, name: "exaggerate", about: "claims the most work" },
    Choice {
        behaviour: Behaviour::Grind,
        name: "grind",
        about: "mints the variant that wins next",
    },
    Choice { behaviour: Behaviour::Hoard, name: "hoard", about: "forwards no gossip" },
    Choice { behaviour: Behaviour::MultiMint, name: "multi-mint", about: "mints on every branch" },
    Choice { behaviour: Behaviour::Mute, name: "mute", about: "sends nothing" },
    Choice { behaviour: Behaviour::Repeat, name: "repeat", about: "sends everything three times" },
    Choice {
        behaviour: Behaviour::Selfish,
        name: "selfish",
        about: "withholds the blocks that it mines",
    },
];

/// The names of the behaviours, each with what it means.
pub(crate) fn behaviours() -> Vec<(&'static str, &'static str)> {
    BEHAVIOURS.iter().map(|choice| (choice.name, choice.about)).collect()
}

/// Records one run.
#[derive(Clone)]
pub struct Recorder {
    feed: Feed,
    state: Arc<Mutex<State>>,
}

struct State {
    feed: Feed,
    peers: usize,
    blocks: HashSet<ShortId>,
    cuts: BTreeMap<CutId, Vec<usize>>,
    /// A transaction's spread is recorded if the first byte of its id is at most this.
    traced_up_to: u8,
    /// Other transactions whose spread is recorded: those that were made on the page.
    traced: HashSet<ShortId>,
    /// Earlier messages and timers are not recorded.
    details_from_ms: f64,
    /// By node.
    engines: Vec<EngineWatch>,
    eras: EraWatch,
    moves: MoveWatch,
    searches: SearchWatch,
    tables: TableWatch,
    failure: Option<String>,
}

impl Recorder {
    /// Prepares to record the run of a scenario's plan.
    pub fn new(scenario: &Scenario, plan: &ScenarioPlan) -> Result<Self, ViewError> {
        Self::with_details_from(scenario, plan, 0.0)
    }

    fn with_details_from(
        scenario: &Scenario,
        plan: &ScenarioPlan,
        details_from_ms: f64,
    ) -> Result<Self, ViewError> {
        let peers = scenario.peers as usize;
        if peers > PEERS_MAX {
            return Err(ViewError::TooManyPeers { expected: PEERS_MAX, got: peers });
        }
        let feed = Feed::new(&header(scenario, plan));
        feed.observe(Observed {
            time_ms: 0.0,
            node: 0,
            what: Observation::Block(plan.chain.block().into()).into(),
        });
        let rate = plan.load.clients.map_or(plan.load.rate, |clients| f64::from(clients.count));
        let arrivals = rate * speed(plan) * 2.0 * peers.min(WATCHED_PEERS_MAX) as f64;
        let state = State {
            details_from_ms,
            engines: vec![
                EngineWatch::default();
                if peers <= DETAILED_PEERS_MAX { peers } else { 1 }
            ],
            eras: EraWatch::new(plan),
            moves: MoveWatch::new(&scenario.schedule),
            searches: SearchWatch::default(),
            tables: TableWatch::new(peers),
            feed: feed.clone(),
            peers,
            blocks: HashSet::new(),
            cuts: BTreeMap::new(),
            traced_up_to: (256.0 * TRACED_ARRIVALS / arrivals) as u8,
            traced: HashSet::new(),
            failure: None,
        };
        Ok(Self { feed, state: Arc::new(Mutex::new(state)) })
    }

    /// Begins to observe the network of the run.
    pub fn attach(&self, net: &mut NetOf<Trial>) {
        let recorder = self.clone();
        net.observe(move |at, event| recorder.lock().on_event(at, &event));
    }

    /// Notes the end of the run.
    pub fn finish(&self, at: Time, text: &str) {
        let ended = self.lock().searches.take_ended(Time::MAX);
        ended.into_iter().for_each(|search| self.feed.note(millis(at), &Note::Search(search)));
        self.feed.note(millis(at), &Note::End { text: text.to_owned() });
    }

    /// Notes that the run has ended with a failed check.
    pub fn fail(&self, at: Time, reason: &str) {
        self.lock().failure = Some(reason.to_owned());
        self.finish(at, &format!("A check has failed: {reason}"));
    }

    /// The reason for which a check has failed, if one has.
    pub fn failure(&self) -> Option<String> {
        self.lock().failure.clone()
    }

    /// The records.
    pub const fn feed(&self) -> &Feed {
        &self.feed
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn on_event(&mut self, at: Time, event: &NetEvent<'_, Peer>) {
        match event {
            NetEvent::Started(_) => self.eras.started_at = at,
            NetEvent::State(_, node) => self.look_at_era(node),
            _ => {}
        }
        self.searches.on_event(at, event);
        let note = |note: Note| self.feed.note(millis(at), &note);
        self.searches.begun.take().into_iter().for_each(note);
        self.searches.take_ended(at).into_iter().for_each(|search| note(Note::Search(search)));
        let state = |peer: &PeerId, state| {
            note(Note::State { node: index(*peer), state, is_shut_down: false });
        };
        match event {
            NetEvent::Crashed(peer) => state(peer, "stopped"),
            NetEvent::Cut(id, group) => {
                self.cuts.insert(*id, group.iter().copied().map(index).collect());
                note(Note::Partition { groups: self.cuts.values().cloned().collect() });
            }
            NetEvent::Effect(peer, effect) => self.on_effect(at, *peer, effect),
            NetEvent::Healed(id) => {
                self.cuts.remove(id);
                note(Note::Partition { groups: self.cuts.values().cloned().collect() });
            }
            NetEvent::Input(peer, input, bytes) => self.on_input(at, *peer, input, *bytes),
            NetEvent::Omitting(peer, sent, received) => {
                let loss = sent.max(*received);
                self.observe(
                    at,
                    *peer,
                    Observation::Fault { cut: Vec::new(), delay_ms: 0, loss, links: Vec::new() },
                );
            }
            NetEvent::Shaped(peer, shapes) => {
                let delay_ms = |shape: &LinkShape| shape.delay.as_millis() as u64;
                let links = shapes
                    .links
                    .iter()
                    .map(|(to, it)| (index(*to), delay_ms(it), it.loss))
                    .collect();
                let (delay_ms, loss) = (delay_ms(&shapes.default), shapes.default.loss);
                self.observe(
                    at,
                    *peer,
                    Observation::Fault { cut: Vec::new(), delay_ms, loss, links },
                );
            }
            NetEvent::Paused(peer) => state(peer, "paused"),
            NetEvent::Resumed(peer) | NetEvent::Started(peer) => state(peer, "running"),
            NetEvent::State(peer, state) => {
                self.tables.look_at(at, *peer, state).into_iter().for_each(note);
                let facts = self.engines.get_mut(index(*peer)).and_then(|it| it.look_at(state));
                facts.into_iter().for_each(|facts| self.observe(at, *peer, Detail::Engine(facts)));
            }
            _ => {}
        }
    }

    fn on_input(&self, at: Time, peer: PeerId, input: &Input<Peer>, bytes: u32) {
        let what = match input {
            Input::Command(Command::Behave(behaviour)) => {
                let known = BEHAVIOURS.iter().find(|choice| choice.behaviour == *behaviour);
                let name = known.map_or_else(
                    || format!("{behaviour:?}").to_lowercase(),
                    |choice| choice.name.to_owned(),
                );
                return self.feed.note(millis(at), &Note::Behaviour { node: index(peer), name });
            }
            Input::Message { from, message }
                if index(peer).max(index(*from)) < WATCHED_PEERS_MAX =>
            {
                if self.is_recorded(&MessageFacts::of(message)) {
                    self.observe(at, peer, Detail::received(index(*from), message, bytes as usize));
                }
                return;
            }
            Input::PeerDown(other) => {
                Some(Observation::Connection { peer: index(*other), up: false })
            }
            Input::PeerUp(other) => Some(Observation::Connection { peer: index(*other), up: true }),
            Input::Timer(timer) if self.peers <= DETAILED_PEERS_MAX => {
                Some(Observation::of_timer(*timer))
            }
            Input::Command(_) | Input::Message { .. } | Input::Timer(_) => None,
        };
        what.into_iter().for_each(|what| self.observe(at, peer, what));
    }

    fn on_effect(&mut self, at: Time, peer: PeerId, effect: &Effect<Peer>) {
        let is_watched = index(peer) < WATCHED_PEERS_MAX;
        let send = |to: &[PeerId], message| {
            let to: Vec<usize> =
                to.iter().copied().map(index).filter(|to| *to < WATCHED_PEERS_MAX).collect();
            let message = MessageFacts::of(message);
            (!to.is_empty() && self.is_recorded(&message))
                .then_some(Observation::Send { to, message })
        };
        let what = match (effect, stored_block(effect)) {
            (Effect::Broadcast { to, message }, _) if is_watched => send(to, message),
            (Effect::Send { to, message }, _) if is_watched => send(&[*to], message),
            (_, Some(block)) => {
                self.eras.on_block(block);
                self.blocks.insert(short_id(block.id().0)).then(|| Observation::Block(block.into()))
            }
            (_, None) => Observation::of_event(effect).filter(|what| match what {
                Observation::Conflict { .. } | Observation::View { .. } => is_watched,
                Observation::Payment { id, submitted } => {
                    *submitted || is_watched && self.is_traced(*id)
                }
                _ => true,
            }),
        };
        if let Some(what) = what {
            self.observe_in_era(at, peer, what);
        }
    }

    fn is_recorded(&self, message: &MessageFacts) -> bool {
        match message.about {
            Some(payment) if message.is_payment() => self.is_traced(payment),
            // The maintenance of DHTs has keys, too.
            Some(_) if !message.kind.starts_with("chord_") => true,
            Some(_) | None => self.peers <= DETAILED_PEERS_MAX || message.is_vote(),
        }
    }

    fn is_traced(&self, payment: ShortId) -> bool {
        payment.0[0] <= self.traced_up_to || self.traced.contains(&payment)
    }

    fn observe(&self, at: Time, peer: PeerId, what: impl Into<Detail<usize>>) {
        let what = what.into();
        let time_ms = millis(at);
        if time_ms >= self.details_from_ms
            || !what.is_of_kind("message") && !what.is_of_kind("timer")
        {
            self.feed.observe(Observed { time_ms, node: index(peer), what });
        }
    }
}

const fn index(peer: PeerId) -> usize {
    peer.0 as usize
}

const fn peer(node: usize) -> PeerId {
    PeerId(node as u32)
}

/// The name of a node, as in traces.
fn name(node: usize) -> String {
    format!("p{node}")
}

/// A time in milliseconds, with two decimals.
fn millis(time: Time) -> f64 {
    (time.0 / 10_000) as f64 / 100.0
}

/// The overlays of a run.
fn modes(plan: &ScenarioPlan) -> &[OverlayKind] {
    plan.overlays().map_or(&[], |overlays| overlays.modes())
}

/// The factor on time at which a block takes about two seconds.
fn speed(plan: &ScenarioPlan) -> f64 {
    if !plan.has_chain() {
        return 1.0;
    }
    if plan.chain.about().is_final() { 0.2 } else { plan.chain.block_time().as_secs_f64() / 2.0 }
}

fn header(scenario: &Scenario, plan: &ScenarioPlan) -> Header {
    Header {
        format: FORMAT,
        name: scenario.name.clone(),
        about: scenario.about.clone(),
        is_simulated: true,
        era: EraFacts::of(&plan.chain),
        engines: if plan.has_chain() { engines() } else { Vec::new() },
        speed: speed(plan),
        nodes: node_facts(plan),
        wallets: Vec::new(),
        modes: modes(plan).iter().map(|mode| mode.node_name()).collect(),
        behaviours: behaviours(),
        theory: success_by_theory(),
    }
}
