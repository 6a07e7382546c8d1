//! Why nodes cannot be removed, and what the user can do about it.

use synod_ledger::{Height, TxId};
use synod_text::counted;

use crate::error::LocalnetError;

/// Why nodes cannot be removed. They all stay in the network.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// No other node has followed its chain.
    #[error("no running node that stays has block {height} of {node} on its chain")]
    Blocks {
        /// The node.
        node: String,
        /// The height of its tip.
        height: Height,
        /// Whether blocks are made on demand, so that a tie does not end by itself.
        is_on_demand: bool,
    },
    /// Its drain has ended early.
    #[error("{node} was stopped or restarted during the handover")]
    Disturbed {
        /// The node.
        node: String,
    },
    /// Its shared files cannot be handed on.
    #[error("{reason}")]
    Files {
        /// The error.
        reason: String,
    },
    /// The others prune.
    #[error("{node} keeps all blocks, and no running node that stays does")]
    History {
        /// The node.
        node: String,
    },
    /// At most light clients would stay.
    #[error("without {nodes}, no node would store and make blocks")]
    LastFullNode {
        /// The leaving nodes.
        nodes: String,
    },
    /// No other node has a hash rate.
    #[error("without {nodes}, no node would mine")]
    LastMiner {
        /// The leaving nodes.
        nodes: String,
        /// A full node that stays.
        other: String,
    },
    /// No other node has a stake that can win the next block.
    #[error("without {nodes}, no node would mint with a stake that counts")]
    LastMinter {
        /// The leaving nodes.
        nodes: String,
    },
    /// The other miners or minters do not run.
    #[error("without {nodes}, no running node would make blocks")]
    LastRunning {
        /// The leaving nodes.
        nodes: String,
        /// The nodes that stay, and would make blocks if they ran.
        other: String,
    },
    /// Nobody can take its data.
    #[error("no honest full node is running that could take over from {node}")]
    NoSuccessor {
        /// The node.
        node: String,
    },
    /// A scenario's topology would fall apart.
    #[error("without {nodes}, the scenario's topology would not connect {one} with {other}")]
    OnlyLink {
        /// The leaving nodes.
        nodes: String,
        /// A node on one side.
        one: String,
        /// A node on another side.
        other: String,
    },
    /// The others refuse transactions that it has acknowledged.
    #[error("no node takes {} of {node}; {id}: {reason}", counted(count, "transaction"))]
    Transactions {
        /// The node.
        node: String,
        /// Their number.
        count: usize,
        /// One of them.
        id: TxId,
        /// Why that one was refused.
        reason: String,
    },
    /// It does not start, or does not answer.
    #[error("{node} cannot hand on what only it may have: {reason}")]
    Unreadable {
        /// The node.
        node: String,
        /// The error.
        reason: String,
    },
    /// The engine does not work with the other validators alone.
    #[error("{node} is a validator: {reason}")]
    Validator {
        /// The node.
        node: String,
        /// What the engine needs.
        reason: String,
    },
}

impl Refusal {
    /// The error's code for programs.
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
