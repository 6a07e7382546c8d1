//! Why nodes cannot be removed, and what the user can do about it.

use synod_ledger::{Height, TxId};
use synod_text::counted;

use crate::error::LocalnetError;

/// Why nodes cannot be removed. After a refusal, all nodes stay in the network.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// No running node that stays has the node's tip on its chain.
    #[error("no running node that stays has block {height} of {node} on its chain")]
    Blocks {
        /// The node.
        node: String,
        /// The height of the node's tip.
        height: Height,
        /// Whether blocks are made on demand. A tie between chains then does not resolve by itself.
        is_on_demand: bool,
    },
    /// The node was stopped or restarted during the handover.
    #[error("{node} was stopped or restarted during the handover")]
    Disturbed {
        /// The node.
        node: String,
    },
    /// The node's shared files cannot be handed over to a successor.
    #[error("{reason}")]
    Files {
        /// The error.
        reason: String,
    },
    /// The node keeps all blocks, and no running node that stays does.
    #[error("{node} keeps all blocks, and no running node that stays does")]
    History {
        /// The node.
        node: String,
    },
    /// No full node would remain.
    #[error("without {nodes}, no node would store and make blocks")]
    LastFullNode {
        /// The names of the nodes to remove.
        nodes: String,
    },
    /// No remaining node would mine.
    #[error("without {nodes}, no node would mine")]
    LastMiner {
        /// The names of the nodes to remove.
        nodes: String,
        /// A full node that stays.
        other: String,
    },
    /// No remaining node would have a stake that can win the next block.
    #[error("without {nodes}, no node would mint with a stake that counts")]
    LastMinter {
        /// The names of the nodes to remove.
        nodes: String,
    },
    /// None of the remaining miners or minters is running.
    #[error("without {nodes}, no running node would make blocks")]
    LastRunning {
        /// The names of the nodes to remove.
        nodes: String,
        /// The nodes that stay, and would make blocks if they ran.
        other: String,
    },
    /// No honest full node is running that could take over the node's data.
    #[error("no honest full node is running that could take over from {node}")]
    NoSuccessor {
        /// The node.
        node: String,
    },
    /// The scenario's topology would be disconnected.
    #[error("without {nodes}, the scenario's topology would not connect {one} with {other}")]
    OnlyLink {
        /// The names of the nodes to remove.
        nodes: String,
        /// A node on one side.
        one: String,
        /// A node on another side.
        other: String,
    },
    /// The remaining nodes refuse transactions that the node has acknowledged.
    #[error("no node takes {} of {node}; {id}: {reason}", counted(count, "transaction"))]
    Transactions {
        /// The node.
        node: String,
        /// The number of refused transactions.
        count: usize,
        /// One of the refused transactions.
        id: TxId,
        /// Why the transaction `id` was refused.
        reason: String,
    },
    /// The node does not start or does not answer, so its data cannot be handed over.
    #[error("{node} cannot hand on what only it may have: {reason}")]
    Unreadable {
        /// The node.
        node: String,
        /// The error.
        reason: String,
    },
    /// The node is a validator, and the engine cannot work with only the remaining validators.
    #[error("{node} is a validator: {reason}")]
    Validator {
        /// The node.
        node: String,
        /// What the engine needs.
        reason: String,
    },
}

impl Refusal {
    /// Returns the machine-readable error code.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Blocks { .. }
            | Self::Disturbed { .. }
            | Self::Files { .. }
            | Self::History { .. }
            | Self::NoSuccessor { .. }
            | Self::Transactions { .. }
            | Self::Unreadable { .. } => "handover_failed",
            Self::LastFullNode { .. }
            | Self::LastMiner { .. }
            | Self::LastMinter { .. }
            | Self::LastRunning { .. }
            | Self::OnlyLink { .. }
            | Self::Validator { .. } => "node_needed",
        }
    }

    /// What the user can do.
    pub fn hint(&self) -> String {
        match self {
            Self::Blocks { is_on_demand, .. } => format!(
                "`synod fault heal` ends a partition{}; --force gives the blocks up, and hands on \
                 their transactions",
                if *is_on_demand { ", and `synod mine` a tie" } else { "" }
            ),
            Self::Disturbed { .. } => "nothing was removed; repeat the command".to_owned(),
            Self::Files { .. } => "--force gives the files up".to_owned(),
            Self::History { .. } => {
                "first start a node that has all blocks and `prune = false` in \
                 its node.toml; after --force, no new node may be able to catch up"
                    .to_owned()
            }
            Self::LastFullNode { .. } => {
                "`synod node add` adds another node; `synod down` stops the network".to_owned()
            }
            Self::LastMiner { other, .. } => {
                format!("first run `synod node set {other} --hash-rate 2k`")
            }
            Self::LastMinter { .. } => "first lock a stake and give it a node, with `synod node \
                 add --miner WALLET`; `synod stake show` tells when it counts"
                .to_owned(),
            Self::LastRunning { other, .. } => format!(
                "first get {other} to run, as with `synod fault restart {other}`; after --force, \
                 the chain stands still until then"
            ),
            Self::NoSuccessor { .. } => {
                "`synod fault restart NODE` starts one; --force gives the data up".to_owned()
            }
            Self::OnlyLink { .. } => "remove the nodes of one side as well".to_owned(),
            Self::Transactions { .. } => "try again when a block has decided them, in a partition \
                 after `synod fault heal`; --force gives them up"
                .to_owned(),
            Self::Unreadable { node, .. } => format!(
                "try again when it runs, after `synod up` or `synod fault restart {node}`; --force \
                 gives its data up"
            ),
            Self::Validator { node, .. } => format!("`synod fault crash {node}` stops it"),
        }
    }

    pub(crate) fn unreadable(node: &str, error: &LocalnetError) -> Self {
        let reason = if let LocalnetError::StoresDamaged { peers, .. } = error {
            peers.iter().map(|peer| peer.report.as_str()).collect()
        } else {
            error.to_string()
        };
        Self::Unreadable { node: node.to_owned(), reason }
    }
}
