//! The costs of each node, and the figures that compare the nodes.

use serde::{Deserialize, Serialize};
use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_machine::{MessageCount, PeerId};

use super::{RunLog, ratio};
use crate::ScenarioPlan;
use crate::keys::signer;
use crate::metrics::Figure;

/// The counters of a node. `None` stands for what its backend has not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct NodeUsage {
    /// The messages that it has sent.
    pub sent: MessageCount,
    /// The messages that it has received.
    pub received: MessageCount,
    /// Its processor time.
    pub cpu_seconds: Option<f64>,
    /// How often it has waited for its disk.
    pub syncs: Option<u64>,
    /// The bytes of the records that it has written.
    pub bytes_written: Option<u64>,
}

impl NodeUsage {
    /// Adds the counters of another time, or of another process of the node.
    pub fn add(&mut self, other: &Self) {
        fn sum<T: Copy + std::ops::Add<Output = T>>(one: Option<T>, other: Option<T>) -> Option<T> {
            one.into_iter().chain(other).reduce(T::add)
        }
        self.sent.add(other.sent.messages, other.sent.bytes);
        self.received.add(other.received.messages, other.received.bytes);
        self.cpu_seconds = sum(self.cpu_seconds, other.cpu_seconds);
        self.syncs = sum(self.syncs, other.syncs);
        self.bytes_written = sum(self.bytes_written, other.bytes_written);
    }

    /// The growth of each node's counters since an earlier reading, which may lack nodes.
    pub fn of_each_since(later: &[Self], earlier: &[Self]) -> Vec<Self> {
        let since = |(index, now): (usize, &Self)| {
            let before = earlier.get(index).copied().unwrap_or_default();
            let growth = |now: Option<u64>, before: Option<u64>| {
                now.map(|now| now.saturating_sub(before.unwrap_or(0)))
            };
            Self {
                sent: now.sent.since(before.sent),
                received: now.received.since(before.received),
                cpu_seconds: now.cpu_seconds.map(|now| now - before.cpu_seconds.unwrap_or(0.0)),
                syncs: growth(now.syncs, before.syncs),
                bytes_written: growth(now.bytes_written, before.bytes_written),
            }
        };
        later.iter().enumerate().map(since).collect()
    }
}

/// What a node has cost within the window of a run. `None` stands for what was not measured, or
/// what the node does not have.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct NodeCosts {
    /// Its number, from 0.
    pub node: u32,
    /// The name of its region.
    pub region: Option<String>,
    /// A staker's coins at the start, or the weight of a validator's votes.
    pub stake: Option<f64>,
    /// Its share of all stake, or of the hash power.
    pub power_share: Option<f64>,
    /// The bytes of the messages that it has sent.
    pub bytes_sent: u64,
    /// The bytes of those that it has received.
    pub bytes_received: u64,
    /// The messages that it has sent, each once per receiver.
    pub messages_sent: u64,
    /// The messages that it has received.
    pub messages_received: u64,
    /// Its processor time.
    pub cpu_seconds: Option<f64>,
    /// The syncs of its disk. They are those of synod's node, which stores a transaction before it
    /// forwards it, and not the least that the protocol needs.
    pub syncs: Option<u64>,
    /// The bytes of the records that it has written.
    pub bytes_written: Option<u64>,
    /// The blocks of the main chain that it has made.
    pub blocks: Option<u64>,
}

impl NodeCosts {
    /// The names of the [`fields`](Self::fields).
    pub const COLUMNS: [&str; 12] = [
        "node",
        "region",
        "stake",
        "power_share",
        "bytes_sent",
        "bytes_received",
        "messages_sent",
        "messages_received",
        "cpu_seconds",
        "syncs",
        "bytes_written",
        "blocks",
    ];

    /// Its row in a table, in which what is missing is empty.
    pub fn fields(&self) -> [String; 12] {
        fn text(value: Option<impl ToString>) -> String {
            value.map(|value| value.to_string()).unwrap_or_default()
        }
        [
            self.node.to_string(),
            text(self.region.as_ref()),
            text(self.stake),
            text(self.power_share),
            self.bytes_sent.to_string(),
            self.bytes_received.to_string(),
            self.messages_sent.to_string(),
            self.messages_received.to_string(),
            text(self.cpu_seconds.map(|seconds| format!("{seconds:.9}"))),
            text(self.syncs),
            text(self.bytes_written),
            text(self.blocks),
        ]
    }
}

/// The greatest value of a counter among the nodes.
pub(crate) struct BusiestNode {
    pub(crate) per_second: Figure,
    /// Its ratio to the mean of all nodes.
    pub(crate) ratio: Figure,
}

impl RunLog {
    /// A row for each node of a run with a chain. If the run switches its consensus, the rows have
    /// no stakes, because those belong to an era.
    pub fn node_costs(&self, plan: &ScenarioPlan) -> Vec<NodeCosts> {
        if !plan.has_chain() {
            return Vec::new();
        }
        let regions = plan.region_names();
        let powers = if self.eras.is_empty() { powers(plan) } else { Vec::new() };
        let all_power: f64 = powers.iter().sum();
        let has_stakes = plan.chain.about().makers() != Makers::Miners;
        let blocks = self.blocks_by_node().ok();
        let row = |(index, usage): (usize, &NodeUsage)| NodeCosts {
            node: index as u32,
            region: regions.get(index).map(|name| (*name).to_owned()),
            stake: if has_stakes { powers.get(index).copied() } else { None },
            power_share: powers.get(index).and_then(|power| ratio(*power, all_power)),
            bytes_sent: usage.sent.bytes,
            bytes_received: usage.received.bytes,
            messages_sent: usage.sent.messages,
            messages_received: usage.received.messages,
            cpu_seconds: usage.cpu_seconds,
            syncs: usage.syncs,
            bytes_written: usage.bytes_written,
            blocks: blocks.as_ref().map(|blocks| blocks[index]),
        };
        self.nodes.iter().enumerate().map(row).collect()
    }

    /// The node that has sent the most bytes.
    pub(crate) fn busiest_sender(&self) -> BusiestNode {
        self.busiest(|node| Some(node.sent.bytes as f64))
    }

    /// The node that has used the most processor time.
    pub(crate) fn busiest_processor(&self) -> BusiestNode {
        self.busiest(|node| node.cpu_seconds)
    }

    fn busiest(&self, counter: fn(&NodeUsage) -> Option<f64>) -> BusiestNode {
        let values: Option<Vec<f64>> = self.nodes.iter().map(counter).collect();
        let Some(values) = values.filter(|values| !values.is_empty()) else {
            let missing = Err("the run did not count that for each node");
            return BusiestNode { per_second: missing, ratio: missing };
        };
        let most = values.iter().copied().fold(0.0, f64::max);
        let mean = values.iter().sum::<f64>() / values.len() as f64;
        BusiestNode {
            per_second: Ok(most / self.seconds()),
            ratio: ratio(most, mean).ok_or("all nodes were idle"),
        }
    }

    /// The share of the window's blocks that were made within their maker's share of the power.
    pub(crate) fn block_evenness(&self, plan: &ScenarioPlan) -> Figure {
        let blocks = self.blocks_by_node()?.into_iter().map(|count| count as f64).collect();
        let distance = distance(blocks, powers(plan));
        Ok(1.0 - distance.ok_or("the chain has no block from the window")?)
    }

    /// The number of the window's blocks on the main chain that each node has made. A block that
    /// names no maker counts for nobody.
    fn blocks_by_node(&self) -> Result<Vec<u64>, &'static str> {
        let mut counts = vec![0; self.nodes.len()];
        for maker in self.on_chain().filter_map(|block| block.maker) {
            if let Some(count) = counts.get_mut(maker.0 as usize) {
                *count += 1;
            }
        }
        let is_unknown = self.on_chain().next().is_some() && counts.iter().all(|it| *it == 0);
        if is_unknown { Err("no block names its maker") } else { Ok(counts) }
    }
}

/// Each node's hash power or stake.
fn powers(plan: &ScenarioPlan) -> Vec<f64> {
    let peers = (0..plan.graph.peer_count()).map(PeerId);
    match plan.chain.about().makers() {
        Makers::Miners => plan.power.iter().map(|power| *power as f64).collect(),
        Makers::Stakers => {
            let stakes = plan.chain.genesis().created_stakes();
            let units = |peer| stakes.get(&signer(peer).address()).map_or(0, |stake| stake.0);
            peers.map(|peer| units(peer) as f64 / Amount::from_coins(1).0 as f64).collect()
        }
        _ => {
            let validators = plan.validators();
            let stakes = plan.chain.stakes();
            peers.map(|it| validators.id_of(it).map_or(0.0, |id| stakes.of(id) as f64)).collect()
        }
    }
}

/// Half the sum of the differences between the nodes' shares of two quantities.
fn distance(one: Vec<f64>, other: Vec<f64>) -> Option<f64> {
    let shares = |values: Vec<f64>| {
        let all: f64 = values.iter().sum();
        (all > 0.0).then(|| values.into_iter().map(move |value| value / all))
    };
    Some(
        shares(one)?.zip(shares(other)?).map(|(one, other)| (one - other).abs()).sum::<f64>() / 2.0,
    )
}
