//! A [`Plan`] is a validated scenario for one seed, with all random choices of the setup already
//! made.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use synod_consensus::{Chain, Limits, adversary};
use synod_machine::{PeerId, Rng, Time};
use synod_peer::{Behaviour, GossipParams};
use synod_sim::model::{Graph, LinkModel};
use synod_sim::{Direction, UnsyncedWrites};

use crate::ChurnSchedule;
use crate::config::Arrivals;
use crate::forge::Forgery;

/// The plan of one run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The scenario's name.
    pub name: String,
    /// The seed of all random numbers.
    pub seed: u64,
    /// The simulated chain.
    pub chain: Arc<Chain>,
    /// The gossip protocol for blocks and payments. Each peer replaces the random stream and the
    /// peer id by its own.
    pub gossip: GossipParams,
    /// The limits of each replica's memory.
    pub limits: Limits,
    /// Each peer's hash power, in any unit; 0 for peers that do not mine.
    pub power: Vec<u64>,
    /// The total hash power, as a multiple of the power that finds one block per block time at the
    /// genesis's target.
    pub hash_rate: f64,
    /// The topology of links.
    pub graph: Graph,
    /// Delay, loss and bandwidth of the links.
    pub links: LinkModel,
    /// The duration of a disk sync.
    pub disk_sync: Duration,
    /// Whether every message is encoded and decoded, instead of shared in memory.
    pub codec: bool,
    /// The payments to make.
    pub load: Load,
    /// The scheduled fault actions, in order of time.
    pub deeds: Vec<(Time, FaultAction)>,
    /// The peers that leave and return, with their schedules.
    pub churn: Vec<(PeerId, ChurnSchedule)>,
    /// When the run ends.
    pub stop: Stop,
    /// Peers that do not start at the beginning of the run.
    pub absent: Vec<PeerId>,
    /// The number of confirmations after which a payment counts as committed, if the engine makes
    /// no block final.
    pub confirmations: u64,
    /// The Byzantine validators and their behaviour during the whole run.
    pub adversaries: BTreeMap<PeerId, adversary::Behaviour>,
}

impl Plan {
    /// How many blocks above its own confirm a payment. `None` if blocks become final later than
    /// they are made: a payment then counts when its block is final.
    pub fn blocks_above(&self) -> Option<usize> {
        match (self.chain.has_finality(), self.chain.about().is_final()) {
            (true, true) => Some(0),
            (true, false) => None,
            (false, _) => Some(self.confirmations.max(1) as usize - 1),
        }
    }
}

/// The payments of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Load {
    /// The mean number of payments per second of virtual time. It is 0 without payments and with a
    /// closed loop of clients.
    pub rate: f64,
    /// The clients of a closed loop, if there is one.
    pub clients: Option<Clients>,
    /// The distribution of the times between payments, or of the clients' think times.
    pub arrivals: Arrivals,
    /// The Zipf exponent of the users' activity; at 0 all users pay equally often.
    pub hot: f64,
    /// The maximum number of inputs of a payment.
    pub inputs: usize,
    /// The number of outputs of a payment, including the change.
    pub outputs: usize,
    /// The share of payments that are double spends.
    pub conflicts: f64,
    /// The time of the first payment.
    pub from: Time,
    /// No payment is made after this time.
    pub until: Time,
}

/// A closed loop of clients: each pays again after its previous payment is committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clients {
    /// The number of clients.
    pub count: u32,
    /// The mean time between a committed payment and the next one.
    pub think: Duration,
    /// The delay before a refused or unanswered payment is replaced by another.
    pub retry: Duration,
}

impl Load {
    /// No payments.
    pub const NONE: Self = Self {
        rate: 0.0,
        clients: None,
        arrivals: Arrivals::Poisson,
        hot: 0.0,
        inputs: 1,
        outputs: 2,
        conflicts: 0.0,
        from: Time::ZERO,
        until: Time::ZERO,
    };

    /// Draws the time between two payments of the open loop, or else a client's think time.
    pub fn draw_wait(&self, rng: &mut Rng) -> Duration {
        let factor = match self.arrivals {
            Arrivals::Constant => 1.0,
            Arrivals::Poisson => -(((rng.next_u64() >> 11) + 1) as f64 / (1_u64 << 53) as f64).ln(),
        };
        match self.clients {
            Some(clients) => clients.think.mul_f64(factor),
            None => Duration::from_secs_f64((factor / self.rate).min(WAIT_SECS_MAX)),
        }
    }
}

/// The longest time between two payments. It is 200 years, which no run lasts.
const WAIT_SECS_MAX: f64 = 200.0 * 365.0 * 86_400.0;

/// The end of a run: whichever condition is met first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stop {
    /// The chain has this height and all peers agree on the tip.
    pub blocks: u64,
    /// This virtual time is reached.
    pub time: Time,
}

/// One of the kinds of [`Action`](crate::config::Action) that a [`Plan`] has, with its peers drawn.
/// If a scenario names the leader or its followers, ids above those of all peers stand for them
/// until the action is due.
#[derive(Clone, Debug, PartialEq)]
pub enum FaultAction {
    /// Changes the offset and the drift of clocks.
    Clock {
        /// The peers.
        peers: Vec<PeerId>,
        /// The offset in nanoseconds; negative if the clock is behind.
        ahead_ns: i64,
        /// The drift in parts per million; negative if the clock is slow.
        drift_ppm: i64,
    },
    /// Crashes peers.
    Crash {
        /// The peers.
        peers: Vec<PeerId>,
        /// What happens to writes that were not synced.
        tail: UnsyncedWrites,
    },
    /// Partitions a group from the other peers.
    Cut {
        /// The group.
        peers: Vec<PeerId>,
        /// The direction in which messages are lost.
        direction: Direction,
        /// The delay until both ends of each connection notice; `None` if they never do.
        notice: Option<Duration>,
    },
    /// Sends an invalid block, and its invalid payment if there is one, to peers.
    Forge {
        /// The peers.
        peers: Vec<PeerId>,
        /// The rule that the block violates.
        what: Forgery,
    },
    /// Ends all faults: partitions, omissions, pauses, clock errors, dishonest behaviour and churn.
    /// Starts all offline peers.
    Heal,
    /// Makes peers drop a share of their messages.
    Omit {
        /// The peers.
        peers: Vec<PeerId>,
        /// The share of sent messages that are dropped.
        sent: f64,
        /// The share of received messages that are dropped.
        received: f64,
    },
    /// Pauses peers.
    Pause {
        /// The peers.
        peers: Vec<PeerId>,
    },
    /// Submits payments to each of these peers. They spend the mature mining rewards on the peer's
    /// own chain.
    Reap {
        /// The peers.
        peers: Vec<PeerId>,
        /// The maximum number of rewards for each peer.
        most: usize,
    },
    /// Ends all partitions.
    Reconnect,
    /// Resumes paused peers.
    Resume {
        /// The peers.
        peers: Vec<PeerId>,
    },
    /// Starts peers with the contents of their disks.
    Start {
        /// The peers.
        peers: Vec<PeerId>,
    },
    /// Changes the behaviour of peers.
    Turn {
        /// The peers.
        peers: Vec<PeerId>,
        /// The new behaviour.
        behaviour: Behaviour,
    },
    /// Crashes peers and erases their disks.
    Wipe {
        /// The peers.
        peers: Vec<PeerId>,
    },
}

impl FaultAction {
    /// The peers that the action names.
    pub(crate) fn peers_mut(&mut self) -> Option<&mut Vec<PeerId>> {
        match self {
            Self::Clock { peers, .. }
            | Self::Crash { peers, .. }
            | Self::Cut { peers, .. }
            | Self::Forge { peers, .. }
            | Self::Omit { peers, .. }
            | Self::Pause { peers }
            | Self::Reap { peers, .. }
            | Self::Resume { peers }
            | Self::Start { peers }
            | Self::Turn { peers, .. }
            | Self::Wipe { peers } => Some(peers),
            Self::Heal | Self::Reconnect => None,
        }
    }
}
