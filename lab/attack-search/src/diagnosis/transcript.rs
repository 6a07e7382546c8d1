//! [`Transcript`]: what the nodes of a run have sent, received and committed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::Serialize;
use synod_consensus::engine::{EngineEvent, Height, Mark, VertexFacts};
use synod_consensus::{Event as ReplicaEvent, Message as ReplicaMessage};
use synod_machine::{Effect, Input, PeerId, Time, Wire};
use synod_peer::detail::{EngineFacts, EngineWatch};
use synod_peer::observation::{BlockFacts, ShortId, short_id, stored_block};
use synod_peer::{Event, Message, Peer};
use synod_scenario::Trial;
use synod_scenario::checked_run::message_contents;
use synod_sim::{NetEvent, World};

use super::{Note, seconds};

/// The observer of one run, from which a [`Diagnosis`](super::Diagnosis) is made.
#[derive(Clone, Default)]
pub struct Transcript(Arc<Mutex<Log>>);

impl Transcript {
    /// Begins to observe a world that has not run yet, in place of any other observer.
    pub fn attach(&self, world: &mut World<Trial>) {
        let transcript = self.clone();
        world.net_mut().observe(move |at, event| transcript.lock().on_event(at, &event));
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Log> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Default)]
pub(super) struct Log {
    pub(super) nodes: BTreeMap<u32, Node>,
    /// The latest messages of the engine. One that is repeated has one entry.
    pub(super) messages: BTreeMap<SentMessage, Delivery>,
    pub(super) vertices: BTreeMap<ShortId, Vertex>,
    pub(super) blocks: BTreeMap<ShortId, BlockFacts>,
    /// The commits of vertices, in their order.
    pub(super) commits: Vec<Commit>,
    pub(super) notes: VecDeque<Note>,
    sent_count: usize,
}

#[derive(Default)]
pub(super) struct Node {
    /// The last state of its engine, which stays here when it crashes.
    pub(super) engine: Option<EngineFacts>,
    /// The steps in which the height of its final blocks has grown.
    pub(super) decisions: BTreeMap<Height, Step>,
    /// The latest changes of the variables that its engine describes.
    variables: VecDeque<(Time, Vec<(String, String)>)>,
    watch: EngineWatch,
    /// What it is handling. A timer is observed only after its step, so it is the default.
    cause: Cause,
}

impl Node {
    /// The variables of its engine at a time, unless that is too long ago.
    pub(super) fn variables_at(&self, time: Time) -> Option<&[(String, String)]> {
        self.variables.iter().rfind(|(at, _)| *at <= time).map(|(_, values)| &values[..])
    }

    fn note_variables(&mut self, at: Time, values: &[(String, String)]) {
        if self.variables.back().is_some_and(|(_, last)| last == values) {
            return;
        }
        if self.variables.len() == CHANGES_MAX {
            self.variables.pop_front();
        }
        self.variables.push_back((at, values.to_vec()));
    }
}

/// A run goes on for a moment after a fork, but not for so many changes of a node.
const CHANGES_MAX: usize = 1_000;

/// A message with its sender.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct SentMessage {
    pub(super) from: u32,
    pub(super) kind: &'static str,
    pub(super) contents: String,
    /// Its text in traces, which names the blocks that it is about.
    #[serde(skip)]
    pub(super) traced: String,
}

#[derive(Default)]
pub(super) struct Delivery {
    pub(super) first_sent: Time,
    pub(super) last_sent: Time,
    /// The nodes that it was sent to.
    pub(super) addressed: BTreeSet<u32>,
    /// When each receiver first had the message.
    pub(super) received: BTreeMap<u32, Time>,
    /// The number of messages that were sent before its last repeat.
    pub(super) number: usize,
}

pub(super) struct Vertex {
    pub(super) facts: VertexFacts,
    /// When each node first had it.
    pub(super) seen: BTreeMap<u32, Time>,
}

/// A node has committed a vertex. Of those in one step, the latest round comes last.
pub(super) struct Commit {
    pub(super) vertex: ShortId,
    /// What the engine says, in a clause that can follow "because".
    pub(super) reason: Option<String>,
    pub(super) step: Step,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Step {
    pub(super) node: u32,
    pub(super) at: Time,
    pub(super) cause: Cause,
}

/// The input of a step.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(tag = "input", rename_all = "snake_case")]
pub(super) enum Cause {
    Command,
    Connection,
    Message(SentMessage),
    #[default]
    Timer,
}

/// With this many messages, the log forgets the older half. It also keeps this many notes.
const MESSAGES_MAX: usize = 50_000;
/// Longer contents are cut. A view change of ten validators fits.
const CONTENTS_CHARS_MAX: usize = 800;

impl Log {
    fn on_event(&mut self, at: Time, event: &NetEvent<'_, Peer>) {
        match event {
            NetEvent::Effect(peer, effect) => self.on_effect(at, peer.0, effect),
            NetEvent::Input(peer, input, _) => self.on_input(at, peer.0, input),
            NetEvent::State(peer, state) => self.on_state(at, peer.0, state),
            _ => {}
        }
    }

    fn on_input(&mut self, at: Time, node: u32, input: &Input<Peer>) {
        let cause = match input {
            Input::Command(_) => Cause::Command,
            Input::Message { from, message } => {
                let sent = SentMessage::of(from.0, message);
                if let Some(delivery) = self.messages.get_mut(&sent) {
                    delivery.received.entry(node).or_insert(at);
                }
                Cause::Message(sent)
            }
            Input::PeerDown(_) | Input::PeerUp(_) => Cause::Connection,
            Input::Timer(_) => Cause::Timer,
        };
        self.nodes.entry(node).or_default().cause = cause;
    }

    fn on_effect(&mut self, at: Time, node: u32, effect: &Effect<Peer>) {
        if let Effect::Broadcast { message, to, .. } = effect {
            self.on_sent(at, node, message, to);
        } else if let Effect::Send { message, to, .. } = effect {
            self.on_sent(at, node, message, &[*to]);
        } else if let Some(block) = stored_block(effect) {
            self.blocks.entry(short_id(block.id().0)).or_insert_with(|| block.into());
        } else if let Effect::Emit(Event::Replica(event)) = effect
            && let ReplicaEvent::Other(EngineEvent::Note(line)) = event
        {
            if self.notes.len() == MESSAGES_MAX {
                self.notes.pop_front();
            }
            self.notes.push_back(Note { seconds: seconds(at), node, text: shortened(line) });
        }
    }

    fn on_sent(&mut self, at: Time, node: u32, message: &Message, to: &[PeerId]) {
        if !is_of_engine(message) {
            return;
        }
        let number = self.sent_count;
        self.sent_count += 1;
        if self.messages.len() == MESSAGES_MAX {
            self.messages.retain(|_, it| it.number + MESSAGES_MAX / 2 >= number);
        }
        let new = Delivery { first_sent: at, ..Delivery::default() };
        let delivery = self.messages.entry(SentMessage::of(node, message)).or_insert(new);
        delivery.addressed.extend(to.iter().map(|peer| peer.0));
        delivery.last_sent = at;
        delivery.number = number;
    }

    fn on_state(&mut self, at: Time, number: u32, peer: &Peer) {
        let Some(replica) = peer.full_replica() else { return };
        let node = self.nodes.entry(number).or_default();
        let step = Step { node: number, at, cause: std::mem::take(&mut node.cause) };
        let decided = replica.decided().into_iter().map(|block| block.height());
        if let Some(height) = decided.chain(replica.last_final().map(|it| it.height())).max() {
            node.decisions.entry(height).or_insert_with(|| step.clone());
        }

        let Some(mut engine) = node.watch.look_at(peer) else { return };
        for facts in std::mem::take(&mut engine.description.vertices) {
            let entry = self.vertices.entry(facts.id);
            let vertex = entry.or_insert(Vertex { facts, seen: BTreeMap::new() });
            vertex.seen.entry(number).or_insert(at);
        }
        let mut marks = std::mem::take(&mut engine.description.marks);
        node.note_variables(at, &engine.description.values);
        node.engine = Some(engine);
        marks.retain(|it| it.label == Mark::COMMITTED && self.vertices.contains_key(&it.id));
        marks.sort_by_key(|it| self.vertices[&it.id].facts.round);
        for mark in marks {
            self.commits.push(Commit { vertex: mark.id, reason: mark.reason, step: step.clone() });
        }
    }

    /// The messages of the protocol. Where that only orders, those of its adapter are left out.
    pub(super) fn protocol_messages(&self) -> impl Iterator<Item = (&SentMessage, &Delivery)> {
        let only_orders = self.messages.keys().any(|it| it.traced.starts_with(OF_ORDERING));
        let all = self.messages.iter();
        all.filter(move |(sent, _)| !only_orders || sent.traced.starts_with(OF_ORDERING))
    }
}

/// How the text of a message of an ordering protocol begins.
const OF_ORDERING: &str = "Replica(Other(Protocol(";

impl SentMessage {
    fn of(from: u32, message: &Message) -> Self {
        let traced = shortened(&format!("{message:?}"));
        // Other engines have signatures and whole blocks in their traces.
        let described = if let Message::Replica(message) = message
            && !traced.starts_with(OF_ORDERING)
        {
            message.describe()
        } else {
            None
        };
        let contents = described.unwrap_or_else(|| message_contents(&traced).to_owned());
        Self { from, kind: message.kind(), contents, traced }
    }
}

const fn is_of_engine(message: &Message) -> bool {
    matches!(message, Message::Replica(ReplicaMessage::Agreement(_) | ReplicaMessage::Other(_)))
}

pub(super) fn shortened(text: &str) -> String {
    shortened_to(text, CONTENTS_CHARS_MAX)
}

pub(super) fn shortened_to(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
