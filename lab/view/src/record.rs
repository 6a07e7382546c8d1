//! The records that sources add to the [`Observed`](synod_peer::observation::Observed) of single
//! nodes. All name nodes by their index in the [`Header`].

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use synod_attacks::script::{Attack, Params, Strategy, Target};
use synod_consensus::{Chain, engine};
use synod_ledger::{Address, Era, Height};
use synod_localnet::attack::AttackStep;
use synod_node::api::types::TransactionOutcome;
use synod_peer::observation::{ShortId, short_id};
use synod_scenario::theory::{self, DuelParams, Wait};

use crate::Narration;
use crate::paths::Hop;

/// The version of the records' format. Raise it when older pages would misunderstand them.
pub(crate) const FORMAT: u64 = 1;
/// The number of blocks behind the honest chain at which an attacker gives up, as in
/// `synod attack double-spend`.
pub(crate) const GIVE_UP: u64 = 10;
/// The maximum number of confirmations that an attack on the page waits for.
pub(crate) const CONFIRMATIONS_MAX: u64 = 12;

/// The first record: what the others are about.
#[derive(Debug, Serialize)]
#[serde(tag = "event", rename = "network")]
pub(crate) struct Header {
    pub(crate) format: u64,
    pub(crate) name: String,
    pub(crate) about: String,
    pub(crate) is_simulated: bool,
    #[serde(flatten)]
    pub(crate) era: EraFacts,
    /// The engines that the chain can switch to, each with a description.
    pub(crate) engines: Vec<(&'static str, &'static str)>,
    /// The factor on time at which a person can follow.
    pub(crate) speed: f64,
    pub(crate) nodes: Vec<NodeFacts>,
    /// The wallets that the page can send from.
    pub(crate) wallets: Vec<String>,
    /// The names of the search modes.
    pub(crate) modes: Vec<&'static str>,
    /// The behaviours that a node can be given, each with a description.
    pub(crate) behaviours: Vec<(&'static str, &'static str)>,
    /// See [`success_by_theory`].
    pub(crate) theory: Vec<Vec<f64>>,
}

/// What a switch of the consensus changes, besides the roles of the nodes.
#[derive(Debug, Default, Serialize)]
pub(crate) struct EraFacts {
    pub(crate) engine: &'static str,
    /// The kinds of messages that decide a block.
    pub(crate) votes: &'static [&'static str],
    pub(crate) block_time_ms: u64,
    /// The strategies of double spends that apply, the default first, each with a description.
    pub(crate) strategies: Vec<(&'static str, &'static str)>,
    /// All eras of the chain after the first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) eras: Vec<EraStart>,
}

/// The first block of an era.
#[derive(Debug, Serialize)]
pub(crate) struct EraStart {
    number: u32,
    engine: String,
    block: ShortId,
    height: Height,
}

impl EraFacts {
    pub(crate) fn of(chain: &Arc<Chain>) -> Self {
        let start = |era: &Era| EraStart {
            number: era.number(),
            engine: era.engine.as_str().to_owned(),
            block: short_id(era.block().id().0),
            height: era.height(),
        };
        Self {
            engine: chain.about().name,
            votes: chain.about().votes,
            block_time_ms: chain.block_time().as_millis() as u64,
            strategies: strategies(&Target::new(Arc::clone(chain), Vec::new(), 0)),
            eras: chain.genesis().eras().iter().map(start).collect(),
        }
    }
}

/// The field `lesson`, which a tour adds to the header of each lesson. The records of a tour are
/// those of its lessons, one after the other.
#[derive(Debug, Serialize)]
pub(crate) struct LessonFacts<'a> {
    /// The time at which it begins. The network forms before.
    pub(crate) from_ms: f64,
    /// The names and titles of all lessons of the tour.
    pub(crate) tour: &'a [(&'a str, &'a str)],
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) text: Option<&'a Narration>,
}

/// A node in the [`Header`].
#[derive(Debug, Default, PartialEq, Serialize)]
pub(crate) struct NodeFacts {
    pub(crate) name: String,
    /// The address of its rewards and stake.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) address: Option<Address>,
    /// Its share of the hash rate or stake at the beginning.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) share: Option<f64>,
    /// `validator`, `light`, `removed` or `attacker`. An attacker's node is only there during
    /// attacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) role: Option<&'static str>,
}

/// A record that no single node makes.
#[derive(Debug, Serialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub(crate) enum Note {
    Attack(AttackStep),
    /// A node has another behaviour.
    Behaviour {
        node: usize,
        name: String,
    },
    /// Time has passed, and the source goes on at this speed.
    Clock {
        speed: f64,
    },
    /// Somebody has pressed something: what it means, the command line that does the same, its
    /// actions, and the scenario of all that has happened so far.
    Command {
        text: String,
        line: Option<String>,
        action: Option<String>,
        scenario: Option<String>,
    },
    /// No running node has these blocks any more, as after a revert. They had the heights `from` to
    /// `to`. It is recorded after later events.
    Dropped {
        blocks: Vec<ShortId>,
        from: u64,
        to: u64,
    },
    /// The run is over.
    End {
        text: String,
    },
    /// The chain is in another era. These facts and nodes take the place of the header's.
    Era {
        #[serde(flatten)]
        facts: EraFacts,
        nodes: Vec<NodeFacts>,
    },
    /// The feed lacks the blocks between these two of one chain.
    Gap {
        block: ShortId,
        ancestor: ShortId,
    },
    /// A move of the scenario's schedule begins or ends. It may be recorded after later events.
    Move {
        text: String,
        nodes: Vec<u32>,
        begins: bool,
    },
    /// Nodes were added, changed or removed. This list takes the place of the header's, and each
    /// node keeps its index.
    Nodes {
        nodes: Vec<NodeFacts>,
    },
    /// Each of these groups is cut off from all other nodes.
    Partition {
        groups: Vec<Vec<usize>>,
    },
    Search(Search),
    /// A search by one mode has begun.
    Searching {
        node: usize,
        words: String,
        mode: &'static str,
    },
    /// A node is `running`, `paused` or `stopped`.
    State {
        node: usize,
        state: &'static str,
        /// Whether it has stopped with the whole network, and has not crashed.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        is_shut_down: bool,
    },
    Status(Status),
    /// A line for the story.
    Story {
        text: String,
    },
    /// A node's position in the overlays, and the nodes in its tables by their role.
    Tables {
        node: usize,
        id: ShortId,
        is_superpeer: bool,
        keys: u64,
        roles: BTreeMap<&'static str, Vec<usize>>,
        /// The first bits of the keys that it answers for.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        zones: Vec<String>,
    },
    /// A real node is being followed from here on. It has no connections but those that it tells
    /// next.
    Watch {
        node: usize,
    },
}

/// A search by one mode.
#[derive(Debug, Serialize)]
pub(crate) struct Search {
    pub(crate) node: usize,
    pub(crate) words: String,
    pub(crate) mode: &'static str,
    /// The key that a DHT looks up for the words.
    pub(crate) key: ShortId,
    pub(crate) holders: Vec<usize>,
    pub(crate) failure: Option<String>,
    pub(crate) hops: Option<u32>,
    pub(crate) messages: u64,
    pub(crate) latency_ms: f64,
    pub(crate) path: Vec<Hop>,
}

/// What a real node answers about a transaction.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Status {
    pub(crate) node: usize,
    pub(crate) id: ShortId,
    pub(crate) outcome: TransactionOutcome,
    pub(crate) block: Option<StatusBlock>,
    pub(crate) confirmations: u64,
    pub(crate) conflicts: Vec<StatusConflict>,
}

/// The block that confirms a transaction.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct StatusBlock {
    pub(crate) id: ShortId,
    pub(crate) height: Height,
}

/// A transaction to which another has lost.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct StatusConflict {
    pub(crate) id: ShortId,
    pub(crate) pays_the_same: bool,
}

/// See [`Header::engines`].
pub(crate) fn engines() -> Vec<(&'static str, &'static str)> {
    engine::all().map(|about| (about.name, about.summary)).collect()
}

/// See [`EraFacts::strategies`].
fn strategies(target: &Target) -> Vec<(&'static str, &'static str)> {
    let params = Params::of(&target.chain);
    let mut all = Strategy::ALL.to_vec();
    all.retain(|strategy| Attack::new(strategy, target.clone(), params).is_ok());
    all.sort_by_key(|strategy| strategy.name != Strategy::default_for(&target.chain).name);
    all.iter().map(|strategy| (strategy.name, strategy.about)).collect()
}

/// The probability that a majority attack succeeds, for 1 to [`CONFIRMATIONS_MAX`] confirmations
/// and shares of 2, 4, … 98 %.
pub(crate) fn success_by_theory() -> Vec<Vec<f64>> {
    let success = |confirmations, attacker| {
        let honest = 100 - attacker;
        let race = DuelParams {
            honest,
            attacker,
            confirmations,
            in_hand: 0,
            wait: Wait::Raced,
            behind_max: GIVE_UP,
        };
        (theory::success(&race) * 1e6).round() / 1e6
    };
    (1..=CONFIRMATIONS_MAX).map(|z| (1..50).map(|step| success(z, 2 * step)).collect()).collect()
}
