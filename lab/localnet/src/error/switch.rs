//! Why a switch has failed, and what the user can do about it.

use std::path::PathBuf;

use synod_consensus::eras::TerminalError;
use synod_ledger::{BlockId, Height};

use crate::error::LocalnetError;

/// Why a switch has failed. The old era continues, unless the error is [`Start`](Self::Start).
#[derive(Debug, thiserror::Error)]
pub enum SwitchError {
    /// The user has chosen a block that cannot end the era.
    #[error("`--at`: {reason}")]
    At {
        /// What is wrong with the block.
        reason: String,
    },
    /// Safety was violated: two different blocks of the same height are final.
    #[error("two different blocks of height {height} are final, so a side has to be chosen")]
    Conflict {
        /// The height of the two blocks.
        height: Height,
        /// The conflicting tips, each with its height and the names of the nodes that have that
        /// tip.
        sides: Vec<(BlockId, Height, String)>,
    },
    /// Another command has started a node during the switch, so that node's store may have changed.
    #[error("{node} was started during the switch")]
    Disturbed {
        /// The node.
        node: String,
    },
    /// The blocks before the current era are gone.
    #[error(transparent)]
    Lost(TerminalError),
    /// No block could be made in the new era.
    #[error("no block could be made in the new era, because {reason}")]
    NoMaker {
        /// Why no block could be made, such as which nodes are missing.
        reason: String,
        /// What the user can do.
        remedy: String,
    },
    /// The protocol's code has changed since the nodes were started, so they could not be restarted
    /// in the old era if the switch were refused.
    #[error("the protocol `{name}` has changed since the nodes were started")]
    ProtocolChanged {
        /// The protocol.
        name: &'static str,
    },
    /// A node could never reach the terminal block, because blocks that it needs were pruned.
    #[error("{node} could not reach the new era, because blocks that it needs were pruned")]
    Pruned {
        /// The node.
        node: String,
    },
    /// The switch is committed, but a node is not running.
    #[error("era {era} has begun, but {cause}{outcome}")]
    Start {
        /// The new era.
        era: u32,
        /// The underlying error.
        cause: Box<LocalnetError>,
        /// The results of the switch, as the end of the message. Empty if they are unknown.
        outcome: String,
    },
    /// A node would wait for ever for its `trusted_block`, which the new era lacks.
    #[error("{node} could not follow the new era, which lacks its `trusted_block` {block}")]
    Trusted {
        /// The node.
        node: String,
        /// The block.
        block: BlockId,
        /// The file with the setting.
        config: PathBuf,
    },
    /// A final block may be missing from the stores that the switch can use.
    #[error("{reason}")]
    Unsure {
        /// Why a final block may be missing.
        reason: String,
        /// The best block that is known.
        best: BlockId,
    },
}

impl SwitchError {
    /// Returns the machine-readable error code.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::At { .. } => "terminal_invalid",
            Self::Conflict { .. } | Self::Unsure { .. } => "terminal_unsure",
            Self::Disturbed { .. } | Self::ProtocolChanged { .. } | Self::Trusted { .. } => {
                "switch_refused"
            }
            Self::Lost(_) | Self::Pruned { .. } => "blocks_missing",
            Self::NoMaker { .. } => "no_block_maker",
            Self::Start { .. } => "era_not_started",
        }
    }

    /// What the user can do.
    pub fn hint(&self) -> String {
        let at = |block: &BlockId| format!("`--at {:.16} --yes`", block.to_string());
        match self {
            Self::At { .. } => {
                "without `--at`, a switch takes the best block, or lists the choices".to_owned()
            }
            Self::Conflict { sides, .. } => {
                let choices = sides.iter().map(|(tip, height, nodes)| {
                    format!("{} keeps the chain of {nodes}, of height {height}", at(tip))
                });
                format!("with `synod switch`, {}", Vec::from_iter(choices).join("; "))
            }
            Self::Disturbed { .. } => "the old era goes on; repeat the command".to_owned(),
            Self::Lost(_) => "`synod reset` begins a new chain".to_owned(),
            Self::NoMaker { remedy, .. } => remedy.clone(),
            Self::ProtocolChanged { .. } => {
                "run `synod down` first, and `synod up` after the switch".to_owned()
            }
            Self::Pruned { node } => format!(
                "a running network switches without it after `synod fault crash {node}`, and \
                 `synod node remove {node} --force` then gives it up"
            ),
            Self::Start { .. } => {
                "`synod fault restart all` tries again, and `synod switch` begins another era"
                    .to_owned()
            }
            Self::Trusted { config, .. } => {
                format!("remove `trusted_block` from {}, and repeat the command", config.display())
            }
            Self::Unsure { best, .. } => {
                format!("with {}, `synod switch` takes the best block that is left", at(best))
            }
        }
    }
}
