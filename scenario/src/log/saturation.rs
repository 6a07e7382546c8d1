//! What was saturated in a run, and where, in the words of reports.

mod backlog;
#[cfg(test)]
mod tests;

use std::fmt;

use serde::{Deserialize, Serialize};
use synod_sim::Resource;

use super::{ProcessUsage, RunLog};

/// What has limited a run within its window. It is displayed as the answer to "what was saturated?"
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Saturation {
    /// The busiest resource of each kind that has a limit, the busiest first.
    pub busy: Vec<Busiest>,
    /// The kinds that were much busier at each leader in its turn than at any node over the whole
    /// window. Their shares are those of the turns.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub in_turn: Vec<Busiest>,
    /// The commits as a share of the load, if the backlog has kept growing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub carried_share: Option<f64>,
    /// The share of the blocks that had reached `chain.block-bytes-max`.
    pub full_blocks: f64,
    /// The share of the blocks that had reached pBFT's `batch-max`.
    pub full_batches: f64,
    /// The bounds that have each stopped at least a hundredth of the transactions.
    pub bounds: Vec<Bound>,
    /// All that is known of real nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cores: Option<CoreUse>,
}

/// The busiest resource of one kind.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Busiest {
    /// The kind.
    pub resource: Resource,
    /// The number of its peer.
    pub peer: u32,
    /// Its name in reports, such as `the leader's uplink`.
    pub place: String,
    /// The share of the window in which it was busy.
    pub share: f64,
}

/// A bound of synod or of its users, which is no part of any protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Bound {
    /// A transaction had to wait, because too many bytes of its validator's batches were open.
    Batches,
    /// The users had no coins for a transaction that was due, or none that its peer knew.
    Coins,
    /// A full mempool refused a transaction.
    Mempool,
    /// A peer refused a transaction, because too many of its clients' were unconfirmed.
    Unconfirmed,
}

/// A kind of thing that can be saturated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bottleneck {
    /// The size of blocks.
    Blocks,
    /// A [`Bound`].
    Bound,
    /// The cores of a real machine.
    Cores,
    /// A simulated resource.
    Resource(Resource),
}

/// How real nodes have used the cores of their machines.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct CoreUse {
    /// The metric `cpu_cores_per_peer`.
    pub per_peer: f64,
    /// The metric `core_wait_share`, where the system reports it.
    pub wait_share: Option<f64>,
}

impl CoreUse {
    /// Above this share of waiting, the machine lacks cores, and times are not to be trusted.
    pub const WAIT_SHARE_MAX: f64 = 0.1;

    fn is_short(self) -> bool {
        self.wait_share.is_some_and(|share| share > Self::WAIT_SHARE_MAX)
    }
}

impl Saturation {
    /// That of real nodes, unless none has run.
    pub fn of_processes(usage: &ProcessUsage) -> Option<Self> {
        let per_peer = usage.cores_per_peer().ok()?;
        let cores = CoreUse { per_peer, wait_share: usage.core_wait_share().ok() };
        Some(Self { cores: Some(cores), ..Self::default() })
    }

    /// Adds whether the run of this log has kept up with its load.
    #[must_use]
    pub fn with_backlog(self, log: &RunLog) -> Self {
        Self { carried_share: backlog::carried_share(log), ..self }
    }

    /// The kinds of things that were saturated, without their nodes and numbers.
    pub fn bottlenecks(&self) -> Vec<Bottleneck> {
        let resources = self.saturated_resources().into_iter().map(|it| it.resource);
        let others = [
            (self.full_blocks.max(self.full_batches) > FULL_SHARE_MAX)
                .then_some(Bottleneck::Blocks),
            self.cores.is_some_and(CoreUse::is_short).then_some(Bottleneck::Cores),
            self.caution().is_some().then_some(Bottleneck::Bound),
        ];
        resources.map(Bottleneck::Resource).chain(others.into_iter().flatten()).collect()
    }

    /// Why the figures are not the protocol's, if a [`Bound`] was the limit. Behind a saturated
    /// resource or full blocks, transactions only pile up until they meet one.
    pub fn caution(&self) -> Option<String> {
        if self.bounds.is_empty() || !self.saturated().is_empty() {
            return None;
        }
        let reason = |bound: &Bound| match bound {
            Bound::Batches => {
                "validators had too many batches open (use `load.bundle`, or raise `batch_bytes` \
                 and `timeout_ms`)"
            }
            Bound::Coins => "the users ran out of coins (raise `chain.coins`)",
            Bound::Mempool => "full mempools refused transactions (raise `limits.payments`)",
            Bound::Unconfirmed => {
                "nodes had too many unconfirmed transactions to take more (`too_many`)"
            }
        };
        Some(Vec::from_iter(self.bounds.iter().map(reason)).join(", and "))
    }

    /// Whether the words for two runs differ only in their numbers.
    pub fn is_like(&self, other: &Self) -> bool {
        let words = |it: &Self| {
            Vec::from_iter(it.findings().into_iter().map(|finding| (finding.before, finding.after)))
        };
        words(self) == words(other)
    }

    /// The words for this run, with the range of each number over those of `runs` that are
    /// [like](Self::is_like) it.
    pub fn describe_with<'a>(&self, runs: impl IntoIterator<Item = &'a Self>) -> String {
        let alike = runs.into_iter().filter(|run| run.is_like(self));
        let alike = Vec::from_iter(alike.map(Self::findings));
        let text = |(index, Finding { before, share, after }): (usize, Finding)| {
            let Some(share) = share else { return before };
            let others = || alike.iter().filter_map(|findings| findings[index].share);
            let ends = [others().fold(share, f64::min), others().fold(share, f64::max)];
            match ends.map(|share| (100.0 * share).round()) {
                [least, most] if least == most => format!("{before}{most} %{after}"),
                [least, most] => format!("{before}{least} to {most} %{after}"),
            }
        };
        Vec::from_iter(self.findings().into_iter().enumerate().map(text)).join("; ")
    }

    fn findings(&self) -> Vec<Finding> {
        let behind = self
            .carried_share
            .map(|share| Finding::new("the network, which committed ", share, " of its load"));
        if let Some(cores) = self.cores {
            let verdict = if cores.is_short() {
                Finding::words(&Bottleneck::Cores.to_string())
            } else {
                behind.unwrap_or_else(|| Finding::words("not known"))
            };
            let used = Finding::new("a node used ", cores.per_peer, " of a core");
            let waited = |share| Finding::new("it waited for one ", share, " of the time");
            return [verdict, used].into_iter().chain(cores.wait_share.map(waited)).collect();
        }
        let saturated = self.saturated();
        if !saturated.is_empty() {
            return saturated;
        }
        let verdict = if self.bounds.is_empty() {
            behind.unwrap_or_else(|| Finding::words("nothing"))
        } else {
            Finding::words(&Bottleneck::Bound.to_string())
        };
        let candidates = self.in_turn.iter().chain(self.busy.first());
        let busiest = match candidates.max_by(|one, other| one.share.total_cmp(&other.share)) {
            Some(it) => Finding::new(format!("busiest: {}, ", it.place), it.share, " busy"),
            None => Finding::words("no link or processor has a limit"),
        };
        vec![verdict, busiest]
    }

    /// In the order of their kinds.
    fn saturated_resources(&self) -> Vec<&Busiest> {
        let all = self.busy.iter().chain(&self.in_turn);
        let mut busy = Vec::from_iter(all.filter(|it| it.share > BUSY_SHARE_MAX));
        busy.sort_by_key(|it| it.resource);
        busy
    }

    /// The saturated resources, and full blocks.
    fn saturated(&self) -> Vec<Finding> {
        let busy = self.saturated_resources();
        let busy = busy.iter().map(|it| Finding::new(format!("{}, ", it.place), it.share, " busy"));
        let blocks = [
            (self.full_blocks, " of them full (`chain.block-bytes-max`, a protocol parameter)"),
            (self.full_batches, " of them full (`batch-max`, a protocol parameter)"),
        ];
        let blocks = blocks.into_iter().filter(|(share, _)| *share > FULL_SHARE_MAX);
        busy.chain(blocks.map(|(share, after)| Finding::new("the blocks, ", share, after)))
            .collect()
    }
}

impl fmt::Display for Saturation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe_with([]))
    }
}

impl fmt::Display for Bottleneck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Blocks => f.write_str("full blocks"),
            Self::Bound => f.write_str("a bound of synod"),
            Self::Cores => f.write_str("the cores of the machine"),
            Self::Resource(Resource::SharedCores) => f.write_str("shared cores"),
            Self::Resource(resource) => write!(f, "{}s", resource.name()),
        }
    }
}

/// A resource that is busy for more of the time is saturated.
const BUSY_SHARE_MAX: f64 = 0.9;
/// Blocks are saturated if more of them are full. Where they come at random, some are not even
/// close to the capacity.
const FULL_SHARE_MAX: f64 = 0.5;

/// Words around a share.
struct Finding {
    before: String,
    share: Option<f64>,
    after: &'static str,
}

impl Finding {
    fn new(before: impl Into<String>, share: f64, after: &'static str) -> Self {
        Self { before: before.into(), share: Some(share), after }
    }

    fn words(words: &str) -> Self {
        Self { before: words.to_owned(), share: None, after: "" }
    }
}
