//! The smaller sections of a scenario: churn, limits, disks, stop conditions, checks and outputs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_consensus::Limits;
use synod_machine::{PeerId, Rng, Time};
use synod_sim::model::{Churn, Distribution, Span};

use super::{FOREVER, PeerSelection, ScenarioError, check_period};
use crate::ChurnSchedule;

/// Churn: each node alternates between being online and being offline. Churn begins in its
/// stationary state, so some nodes are offline as soon as it begins. A node that goes offline is
/// killed and keeps its disk.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ChurnConfig {
    /// The distribution of the time that a node stays online.
    pub sessions: Distribution,
    /// The distribution of the time that a node stays offline.
    pub gaps: Distribution,
    /// The nodes that leave and return.
    #[serde(default = "PeerSelection::all_peers")]
    pub peers: PeerSelection,
    /// The time at which churn begins. Before that, all nodes are online.
    #[serde(default)]
    pub from: Span,
    /// The time at which churn ends and all nodes are online again. By default, churn lasts until
    /// the run ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Span>,
}

/// The limits of each node's memory for blocks and transactions. The defaults are those of real
/// nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct LimitsConfig {
    /// The maximum number of recent blocks in memory, at least 2. Older blocks are read from disk.
    pub bodies: u32,
    /// The maximum number of blocks that wait for their parents.
    pub orphans: u32,
    /// The maximum number of transactions in the mempool.
    pub payments: u32,
}

/// The disks of the nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct DiskConfig {
    /// The duration of a sync. Messages that depend on a record wait until it is synced, and a
    /// crash can lose records that are not synced. With 0, writes are durable at once. On SSDs, a
    /// sync takes milliseconds.
    pub sync: Span,
}

/// The conditions that end a run, whichever is met first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct StopConfig {
    /// Ends the run when the chain has reached this height and all online nodes have the same tip.
    /// Mining and transactions stop at this height. By default, only the time ends the run.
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
    /// Honest nodes have committed no conflicting blocks, with or without certificates. With
    /// `stop.blocks`, the chain has also reached that height in time, and all online nodes have the
    /// same tip.
    Agreement,
    /// No oracle finds a violation. The oracles check blocks, UTXOs, fork choice, durability and
    /// limits with a ledger of their own, which is only practical for small networks. If the last
    /// action is `heal`, the chain must then grow and all nodes must agree and settle, which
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
    /// nodes had received it: `NAME-SEED.blocks.csv`.
    pub blocks: bool,
    /// The costs of each node: `NAME-SEED.nodes.csv`. The outcome has them for up to 1,000 nodes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub nodes: bool,
}

impl Default for OutputsConfig {
    fn default() -> Self {
        Self { outcome: true, blocks: false, nodes: false }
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
    pub(crate) fn limits(&self) -> Result<Limits, ScenarioError> {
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
    /// The churn schedule of each node.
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
