//! A deadlock, as the state of each validator and the messages that it has sent last.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use synod_consensus::engine::VoteCount;
use synod_machine::PeerId;
use synod_scenario::Trial;
use synod_sim::World;

use super::seconds;
use super::transcript::{Log, shortened};
use super::votes::{MessageGroup, missed};

#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct Deadlock {
    pub(super) since_seconds: f64,
    pub(super) seconds: f64,
    pub(super) validators: Vec<Validator>,
    /// The last messages before the block was due that a running validator has never heard.
    pub(super) missed: Vec<MessageGroup>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct Validator {
    pub(super) node: u32,
    pub(super) is_up: bool,
    pub(super) is_faulty: bool,
    pub(super) round: Option<u64>,
    /// The node that leads that round.
    pub(super) leader: Option<u32>,
    /// The variables that its engine describes, or else its last record under the name `saved`.
    pub(super) state: BTreeMap<String, String>,
    pub(super) tallies: Vec<VoteCount>,
    /// Its last message of each kind, the latest first.
    pub(super) sent: Vec<LastMessage>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct LastMessage {
    pub(super) seconds: f64,
    pub(super) kind: &'static str,
    pub(super) contents: String,
}

const MISSED_MAX: usize = 50;

impl Deadlock {
    pub(super) fn of(log: &Log, world: &World<Trial>) -> Option<Self> {
        let trial = world.experiment();
        let stall = trial.deadlock(world.net())?;
        let plan = trial.scenario_plan();
        let nodes = Vec::from_iter(plan.validators().nodes());
        let describe = |peer: &PeerId| {
            let engine = log.nodes.get(&peer.0).and_then(|node| node.engine.as_ref());
            let description = engine.map(|it| it.description.clone()).unwrap_or_default();
            let values = description.values.into_iter();
            Validator {
                node: peer.0,
                is_up: world.net().is_up(*peer),
                is_faulty: plan.adversaries.contains_key(peer),
                round: engine.and_then(|it| it.round.as_ref()).map(|(_, number)| *number),
                leader: engine.and_then(|it| nodes.get(usize::from(it.leader?))).map(|it| it.0),
                state: values
                    .map(|(name, value)| (name, shortened(&value)))
                    .collect::<BTreeMap<_, _>>(),
                tallies: description.tallies,
                sent: last_messages(log, peer.0),
            }
        };
        let running = nodes
            .iter()
            .filter(|it| world.net().is_up(**it))
            .map(|it| it.0)
            .collect::<BTreeSet<_>>();
        let mut missed = missed(log, &running, stall.since);
        Some(Self {
            missed: missed.split_off(missed.len().saturating_sub(MISSED_MAX)),
            since_seconds: seconds(stall.since),
            seconds: seconds(world.net().now()),
            validators: nodes.iter().map(describe).collect(),
        })
    }
}

fn last_messages(log: &Log, node: u32) -> Vec<LastMessage> {
    let mut own = Vec::from_iter(log.protocol_messages().filter(|(sent, _)| sent.from == node));
    own.sort_by_key(|(_, it)| Reverse((it.last_sent, it.first_sent, it.number)));
    let mut kinds = BTreeSet::new();
    own.retain(|(sent, _)| kinds.insert(sent.kind));
    let last = own.into_iter().map(|(sent, delivery)| LastMessage {
        seconds: seconds(delivery.last_sent),
        kind: sent.kind,
        contents: sent.contents.clone(),
    });
    last.collect()
}
