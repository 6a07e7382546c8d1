//! The smaller sections of a scenario: churn, limits, disks, load, stop conditions, checks and
//! outputs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_consensus::Limits;
use synod_ledger::{INPUTS_MAX, OUTPUTS_MAX};
use synod_machine::{PeerId, Rng, Time};
use synod_sim::model::{Churn, Distribution, Span};

use super::{FOREVER, PeerSelection, ScenarioError, check_period};
use crate::{ChurnSchedule, Clients, Load};

/// Churn: each peer alternates between being online and being offline. Churn begins in its
/// stationary state, so some peers are offline as soon as it begins. A peer that goes offline is
/// killed and keeps its disk.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ChurnConfig {
    /// The time that a peer stays online.
    pub sessions: Distribution,
    /// The time that a peer stays offline.
    pub gaps: Distribution,
    /// The peers with churn.
    #[serde(default = "PeerSelection::all_peers")]
    pub peers: PeerSelection,
    /// The time at which churn begins. Before that, all peers are online.
    #[serde(default)]
    pub from: Span,
    /// The time at which churn ends and all peers are online again. By default, churn lasts until
    /// the run ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Span>,
}

/// Limits of each replica. The defaults are those of real peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct LimitsConfig {
    /// The maximum number of recent blocks in memory, at least 2. Older blocks are read from disk.
    pub bodies: u32,
    /// The maximum number of blocks that wait for their parents.
    pub orphans: u32,
    /// The maximum number of payments in the mempool.
    pub payments: u32,
}

/// The disks of the peers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct DiskConfig {
    /// The duration of a sync. Messages that depend on a record wait until it is synced, and a
    /// crash can lose records that are not synced. With 0, writes are durable at once. On SSDs, a
    /// sync takes milliseconds.
    pub sync: Span,
}

/// Payments with real signatures, submitted to random peers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct LoadConfig {
    /// Open loop: the mean number of payments per second of virtual time, above 0. Payments do not
    /// wait for earlier ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<f64>,
    /// Closed loop, instead of `rate`: each client waits until its payment is confirmed before it
    /// makes the next.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<ClientsConfig>,
    /// The distribution of the times between payments, or of clients' think times.
    #[serde(default)]
    pub arrivals: Arrivals,
    /// The exponent, from 0 to 10, of the Zipf distribution from which the paying wallet is drawn.
    /// With 0, all eight wallets pay equally often.
    #[serde(default)]
    pub hot: f64,
    /// The maximum number of inputs of a payment, from 1 to 512. Payments with many inputs fill
    /// blocks with few messages.
    #[serde(default = "one_input")]
    pub inputs: u32,
    /// The number of outputs of a payment, including change, from 2 to 2048.
    #[serde(default = "two_outputs")]
    pub outputs: u32,
    /// The share of double spends among the payments, from 0 to 1. A double spend pays the same
    /// coins to two receivers, through two peers.
    #[serde(default)]
    pub conflicts: f64,
    /// The earliest time of a payment. The default is late enough for all peers to have started,
    /// which takes one second.
    #[serde(default = "after_start")]
    pub from: Span,
    /// The latest time of a payment. By default, payments continue until the run ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Span>,
}

/// Clients in a closed loop. Each client makes a payment, waits until it is confirmed, thinks, and
/// makes the next. A payment is confirmed when half of the peers have the block that gives it the
/// scenario's `confirmations`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ClientsConfig {
    /// The number of clients, from 1 to 100,000.
    pub count: u32,
    /// The mean think time between payments.
    #[serde(default)]
    pub think: Span,
    /// The time after which a client makes another payment if its last one was refused or not
    /// answered. Must be longer than `disk.sync`. The default is TCP's initial timeout (RFC 6298).
    #[serde(default = "a_second")]
    pub retry: Span,
}

/// The distribution of times between payments.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Arrivals {
    /// Constant times.
    Constant,
    /// Exponentially distributed times: a Poisson process, as of many independent users.
    #[default]
    Poisson,
}

/// The conditions that end a run, whichever is met first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct StopConfig {
    /// Ends the run when the chain has reached this height and all online peers have the same tip.
    /// Mining and payments stop at this height. By default, only the time ends the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocks: Option<u64>,
    /// Ends the run at this virtual time.
    pub time: Span,
}

/// A condition for the success of a run.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Check {
    /// The chain reached the height `stop.blocks` in time, and all online peers have the same tip.
    /// Without `stop.blocks`, this checks nothing.
    Agreement,
    /// No oracle finds a violation. The oracles check blocks, coins, fork choice, durability and
    /// limits with a ledger of their own, which is only practical for small networks. If the last
    /// action is `heal`, the chain must then grow and all peers must agree and settle, which
    /// can take the run a little beyond `stop`.
    Oracles,
}

/// The files that a run writes to the folder given on the command line. Their names begin with the
/// scenario's name and the seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct OutputsConfig {
    /// The outcome as JSON: `NAME-SEED.json`.
    pub outcome: bool,
    /// The finder and time of each block, and the times at which 50, 90, 99 and 100 percent of the
    /// peers had received it: `NAME-SEED.blocks.csv`.
    pub blocks: bool,
}

impl Default for OutputsConfig {
    fn default() -> Self {
        Self { outcome: true, blocks: false }
    }
}

impl Default for LimitsConfig {
    fn default() -> Self {
        let limits = Limits::default();
        Self {
            bodies: limits.bodies_max as u32,
            orphans: limits.orphans_max as u32,
            payments: limits.mempool.payments_max as u32,
        }
    }
}

impl LimitsConfig {
    pub(super) fn limits(&self) -> Result<Limits, ScenarioError> {
        for (field, got) in
            [("bodies", self.bodies), ("orphans", self.orphans), ("payments", self.payments)]
        {
            if got == 0 {
                return Err(ScenarioError::field(field, "at least 1", got));
            }
        }
        let bodies_max = self.bodies as usize;
        let orphans_max = self.orphans as usize;
        let mut limits = Limits { bodies_max, orphans_max, ..Limits::default() };
        limits.mempool.payments_max = self.payments as usize;
        Ok(limits)
    }
}

impl ChurnConfig {
    /// The churn schedule of each peer.
    pub(super) fn schedules(
        &self,
        peers: u32,
        seed: u64,
    ) -> Result<Vec<(PeerId, ChurnSchedule)>, ScenarioError> {
        let churn = Churn { sessions: self.sessions.clone(), gaps: self.gaps.clone() };
        let model = churn.compile().map_err(|error| match ScenarioError::model("", error) {
            ScenarioError::Field { field, expected, got, .. } => {
                ScenarioError::field(field.trim_start_matches('.'), expected, got)
            }
            other => other,
        })?;
        let cycle_secs = self.sessions.mean_secs() + self.gaps.mean_secs();
        check_period("sessions", Span::from_nanos((cycle_secs * 1e9).min(1e18).round() as u64))?;
        let from = Time(self.from.nanos());
        let until = self.until.map_or(FOREVER, |until| Time(until.nanos()));
        if until <= from {
            let expected = format!("a time after `from`, which is {}", self.from);
            return Err(ScenarioError::field("until", expected, self.until.unwrap_or_default()));
        }
        let peers = self.peers.draw(peers, seed, "peers")?;
        let schedule = |peer: PeerId| {
            let rng = Rng::new(seed, u64::from(peer.0), "churn");
            (peer, ChurnSchedule::new(model.process(from, rng), from, until))
        };
        Ok(peers.into_iter().map(schedule).collect())
    }
}

impl LoadConfig {
    pub(super) fn load(&self, stop: &StopConfig) -> Result<Load, ScenarioError> {
        let rate = self.rate.unwrap_or_default();
        let clients = self.clients.map(|clients| clients.clients()).transpose();
        let clients = clients.map_err(|error| error.within("clients"))?;
        match (self.rate, clients) {
            (Some(_), None) if !(rate > 0.0 && rate <= RATE_MAX) => {
                let expected =
                    format!("a number of payments per second above 0 and at most {RATE_MAX}");
                return Err(ScenarioError::field("rate", expected, rate));
            }
            (Some(_), Some(_)) => {
                return Err(ScenarioError::field("rate", RATE_OR_CLIENTS, "both"));
            }
            (None, None) => return Err(ScenarioError::field("rate", RATE_OR_CLIENTS, "neither")),
            (Some(_), None) | (None, Some(_)) => {}
        }
        if !(1..=INPUTS_MAX).contains(&(self.inputs as usize)) {
            return Err(ScenarioError::field(
                "inputs",
                format!("from 1 to {INPUTS_MAX}"),
                self.inputs,
            ));
        }
        if !(2..=OUTPUTS_MAX).contains(&(self.outputs as usize)) {
            return Err(ScenarioError::field(
                "outputs",
                format!("from 2 to {OUTPUTS_MAX}"),
                self.outputs,
            ));
        }
        if !(0.0..=1.0).contains(&self.conflicts) {
            return Err(ScenarioError::field("conflicts", "a share from 0 to 1", self.conflicts));
        }
        if clients.is_some() && self.conflicts > 0.0 {
            let expected = "0 with `clients`, because a client would wait for a payment that is \
                            never confirmed";
            return Err(ScenarioError::field("conflicts", expected, self.conflicts));
        }
        if !(0.0..=HOT_MAX).contains(&self.hot) {
            return Err(ScenarioError::field(
                "hot",
                format!("a number from 0 to {HOT_MAX}"),
                self.hot,
            ));
        }
        let until = self.until.unwrap_or(stop.time);
        if until < self.from {
            let expected = format!("a time not before `from`, which is {}", self.from);
            return Err(ScenarioError::field("until", expected, until));
        }
        Ok(Load {
            rate,
            clients,
            arrivals: self.arrivals,
            hot: self.hot,
            inputs: self.inputs as usize,
            outputs: self.outputs as usize,
            conflicts: self.conflicts,
            from: Time(self.from.nanos()),
            until: Time(until.nanos()),
        })
    }
}

impl ClientsConfig {
    fn clients(&self) -> Result<Clients, ScenarioError> {
        if !(1..=CLIENTS_MAX).contains(&self.count) {
            return Err(ScenarioError::field(
                "count",
                format!("from 1 to {CLIENTS_MAX}"),
                self.count,
            ));
        }
        check_period("retry", self.retry)?;
        Ok(Clients {
            count: self.count,
            think: self.think.duration(),
            retry: self.retry.duration(),
        })
    }
}

impl StopConfig {
    pub(super) fn check(&self) -> Result<(), ScenarioError> {
        if self.time == Span::ZERO {
            return Err(ScenarioError::field("time", "a duration above 0", self.time));
        }
        if self.blocks == Some(0) {
            return Err(ScenarioError::field(
                "blocks",
                "at least 1; omit the field for no limit",
                0,
            ));
        }
        Ok(())
    }
}

/// The highest valid [`LoadConfig::hot`], with which one wallet makes 999 of 1,000 payments.
const HOT_MAX: f64 = 10.0;

/// The highest valid [`LoadConfig::rate`]: one payment per microsecond.
const RATE_MAX: f64 = 1e6;

/// The highest valid [`ClientsConfig::count`].
const CLIENTS_MAX: u32 = 100_000;

const RATE_OR_CLIENTS: &str = "either `rate` (open loop) or `clients` (closed loop)";

const fn a_second() -> Span {
    Span::from_millis(1_000)
}

const fn one_input() -> u32 {
    1
}

const fn two_outputs() -> u32 {
    2
}

const fn after_start() -> Span {
    Span::from_millis(2_000)
}
