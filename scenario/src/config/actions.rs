//! Actions: faults and other changes at set times. Scenario files, `synod fault` and the page's
//! buttons all write this type, and both backends execute nearly all of its kinds.
//!
//! This file has the fields of each kind of action, their bounds, its impact, and what it needs.
//!
//! # Adding an action
//!
//! The compiler asks for a new action in three files:
//!
//! 1. This file gets the variant, the bounds of its fields, and its `Impact`, which the oracles
//!    read. Those that allow for a lost disk also match on `Wipe`. If real nodes cannot execute
//!    the action, `why_only_simulated` says so.
//! 2. `scenario/src/trial/actions.rs` executes it in the simulator.
//! 3. `lab/localnet/src/control/faults/effects.rs` executes it on real nodes.
//!
//! A fault that lasts on a real node also needs a field of `Faults` (`node/api-types`), which the
//! node follows (`node/src/net/faults.rs`). `on_named` in `effects.rs` sets the field, and
//! `lab/localnet/src/control/journal/changes.rs` makes the action of it again. The compiler asks
//! for none of these.
//!
//! Scenario files, shrinking, the journal and the export then know it. A subcommand of `synod
//! fault`, a button on the page and a place among the swarm's random faults are optional.

mod convert;
mod draw;
mod forgery;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_machine::PeerId;
use synod_peer::Behaviour;
use synod_sim::model::{Rate, Span};

pub use self::forgery::Forgery;
use super::{PeerSelection, ScenarioError, Switch};

/// A fault or another change at a set time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(
    tag = "do",
    rename_all = "kebab-case",
    rename_all_fields = "kebab-case",
    deny_unknown_fields
)]
pub enum Action {
    /// Changes clocks and their speed.
    Clock {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
        /// Sets the clocks forward by this time.
        #[serde(default, skip_serializing_if = "is_zero")]
        ahead: Span,
        /// Sets the clocks back by this time. For a protocol, time stands still until the clock has
        /// caught up.
        #[serde(default, skip_serializing_if = "is_zero")]
        behind: Span,
        /// The error of the clocks' speed in parts per million; positive if they are too fast.
        #[serde(default)]
        drift_ppm: i64,
    },
    /// Crashes nodes. They stay offline until a `start` or `heal`, even if churn would bring them
    /// back.
    Crash {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
        /// What happens to writes that were not synced.
        #[serde(default)]
        tail: Tail,
    },
    /// Cuts a group off from all other nodes until a `reconnect` or `heal`.
    Cut {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes that are cut off.
        peers: PeerSelection,
        /// The direction in which messages are lost.
        #[serde(default)]
        direction: Direction,
        /// The time after which both ends notice the closed connections. By default they never do,
        /// and messages are lost.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        notice: Option<Span>,
    },
    /// Sends forged blocks and transactions to nodes, which must refuse them.
    Forge {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes that receive the forgeries.
        peers: PeerSelection,
        /// The rule that the forgery breaks.
        what: Forgery,
    },
    /// Does what `repair` does, resumes and starts all nodes, and ends churn.
    Heal {
        /// The time of the action, from the start of the run.
        at: Span,
    },
    /// Makes nodes lose a share of their messages.
    Omit {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
        /// The share of sent messages that are lost, from 0 to 1.
        #[serde(default)]
        sent: f64,
        /// The share of received messages that are lost, from 0 to 1.
        #[serde(default)]
        received: f64,
    },
    /// Pauses nodes. Their messages and timers wait until a `resume` or `heal`.
    Pause {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
    },
    /// Spends mature mining rewards on each node's chain. The transactions are submitted to that
    /// node.
    Reap {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
        /// The maximum number of rewards to spend through each node.
        most: u32,
    },
    /// Ends all cuts.
    Reconnect {
        /// The time of the action, from the start of the run.
        at: Span,
    },
    /// Resumes paused nodes.
    Resume {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
    },
    /// Starts nodes from their disks, after a crash or for the first time if they were `absent`.
    Start {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
    },
    /// Makes nodes Byzantine, or honest again, until another `turn` or a `heal`.
    Turn {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
        /// The new behaviour.
        behaviour: Behaviour,
    },
    /// Stops nodes and erases their disks.
    Wipe {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
    },
    /// Limits what each node sends, over all its links together.
    Bandwidth {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
        /// The uplink bandwidth of each node. Without it, an earlier limit ends.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        rate: Option<Rate>,
    },
    /// Delays what nodes send, in addition to the delays of their links.
    Delay {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
        /// The added delay, up to an hour. It replaces an earlier one.
        delay: Span,
        /// The largest random deviation from `delay`, up or down.
        #[serde(default, skip_serializing_if = "is_zero")]
        jitter: Span,
    },
    /// Cuts the link between two nodes, or gives it a delay and a loss in both directions, in place
    /// of those of `delay` and `loss`. Without any of these, it repairs the link.
    Link {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes at the two ends of the link.
        peers: PeerSelection,
        /// Whether the link is cut, as by a `partition`.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        cut: bool,
        /// The added delay, up to an hour.
        #[serde(default, skip_serializing_if = "is_zero")]
        delay: Span,
        /// The share of lost packets, from 0 to 1.
        #[serde(default)]
        loss: f64,
    },
    /// Loses a share of the packets that nodes send. TCP sends them again, so messages stall. With
    /// the transport `tcp`, the windows shrink too.
    Loss {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
        /// The share of lost packets, from 0 to 1.
        share: f64,
    },
    /// Partitions the network, and replaces all earlier cuts. Nodes notice it after 15 seconds
    /// without an answer to their pings.
    Partition {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes of each side. Nodes that are not listed form one more side.
        sides: Vec<PeerSelection>,
    },
    /// Ends the faults of nodes, as `synod fault heal` does: cuts, delays, losses, bandwidth
    /// limits, omissions, wrong clocks, `rest` and `turn`. Nodes that are down or paused stay so.
    Repair {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies. A cut ends when both its ends are repaired.
        #[serde(default = "PeerSelection::all_peers")]
        peers: PeerSelection,
    },
    /// Suspends mining and minting until a `repair` or `heal`. Validators go on voting.
    Rest {
        /// The time of the action, from the start of the run.
        at: Span,
        /// The nodes to which the action applies.
        peers: PeerSelection,
    },
    /// Begins a new era, as `synod switch` does: the best stored block becomes final, and the nodes
    /// restart with another engine, other parameters or other validators. What the action leaves
    /// out stays as it is. Faults stay too, but wiped validators start.
    Switch(Box<Switch>),
}

/// What a crash does to the tail of a disk's writes, which was not synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Tail {
    /// The writes survive, as when only the process is killed.
    Kept,
    /// The writes are lost, as in a power failure.
    #[default]
    Lost,
}

/// The direction in which a cut loses messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    /// Messages in both directions are lost.
    #[default]
    Both,
    /// Messages into the group are lost.
    In,
    /// Messages out of the group are lost.
    Out,
}

/// What an action does to the health of the nodes that it names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Impact {
    /// They still take part, but slowly or wrongly.
    Degrades,
    /// It neither begins a fault nor ends all of them.
    Harmless,
    /// They or their messages are gone. The time to recover counts from the first such action,
    /// unless another repairs the network.
    Interrupts,
    /// It ends faults. The time to recover counts from the last such action.
    Repairs,
}

impl Action {
    /// The time of the action.
    pub const fn at(&self) -> Span {
        match self {
            Self::Bandwidth { at, .. }
            | Self::Clock { at, .. }
            | Self::Crash { at, .. }
            | Self::Cut { at, .. }
            | Self::Delay { at, .. }
            | Self::Forge { at, .. }
            | Self::Heal { at }
            | Self::Link { at, .. }
            | Self::Loss { at, .. }
            | Self::Omit { at, .. }
            | Self::Partition { at, .. }
            | Self::Pause { at, .. }
            | Self::Reap { at, .. }
            | Self::Reconnect { at }
            | Self::Repair { at, .. }
            | Self::Rest { at, .. }
            | Self::Resume { at, .. }
            | Self::Start { at, .. }
            | Self::Turn { at, .. }
            | Self::Wipe { at, .. } => *at,
            Self::Switch(switch) => switch.at,
        }
    }

    /// The same action at another time.
    #[must_use]
    pub const fn with_time(mut self, time: Span) -> Self {
        match &mut self {
            Self::Bandwidth { at, .. }
            | Self::Clock { at, .. }
            | Self::Crash { at, .. }
            | Self::Cut { at, .. }
            | Self::Delay { at, .. }
            | Self::Forge { at, .. }
            | Self::Heal { at }
            | Self::Link { at, .. }
            | Self::Loss { at, .. }
            | Self::Omit { at, .. }
            | Self::Partition { at, .. }
            | Self::Pause { at, .. }
            | Self::Reap { at, .. }
            | Self::Reconnect { at }
            | Self::Repair { at, .. }
            | Self::Rest { at, .. }
            | Self::Resume { at, .. }
            | Self::Start { at, .. }
            | Self::Turn { at, .. }
            | Self::Wipe { at, .. } => *at = time,
            Self::Switch(switch) => switch.at = time,
        }
        self
    }

    /// The nodes that the action lists by their numbers. After [`Action::draw`], these are all that
    /// it names.
    pub fn peers(&self) -> Vec<PeerId> {
        self.selections().iter().flat_map(PeerSelection::listed).collect()
    }

    /// The request, if the action is a switch.
    pub fn as_switch(&self) -> Option<&Switch> {
        if let Self::Switch(switch) = self { Some(switch) } else { None }
    }

    pub(crate) fn as_switch_mut(&mut self) -> Option<&mut Switch> {
        if let Self::Switch(switch) = self { Some(switch) } else { None }
    }

    /// The groups of nodes that the action names. A switch applies to all nodes, and names none.
    pub(crate) fn selections(&self) -> &[PeerSelection] {
        match self {
            Self::Bandwidth { peers, .. }
            | Self::Clock { peers, .. }
            | Self::Crash { peers, .. }
            | Self::Cut { peers, .. }
            | Self::Delay { peers, .. }
            | Self::Forge { peers, .. }
            | Self::Link { peers, .. }
            | Self::Loss { peers, .. }
            | Self::Omit { peers, .. }
            | Self::Pause { peers, .. }
            | Self::Reap { peers, .. }
            | Self::Repair { peers, .. }
            | Self::Rest { peers, .. }
            | Self::Resume { peers, .. }
            | Self::Start { peers, .. }
            | Self::Turn { peers, .. }
            | Self::Wipe { peers, .. } => std::slice::from_ref(peers),
            Self::Heal { .. } | Self::Reconnect { .. } | Self::Switch(_) => &[],
            Self::Partition { sides, .. } => sides,
        }
    }

    /// The groups of nodes that the action names.
    pub fn selections_mut(&mut self) -> &mut [PeerSelection] {
        match self {
            Self::Bandwidth { peers, .. }
            | Self::Clock { peers, .. }
            | Self::Crash { peers, .. }
            | Self::Cut { peers, .. }
            | Self::Delay { peers, .. }
            | Self::Forge { peers, .. }
            | Self::Link { peers, .. }
            | Self::Loss { peers, .. }
            | Self::Omit { peers, .. }
            | Self::Pause { peers, .. }
            | Self::Reap { peers, .. }
            | Self::Repair { peers, .. }
            | Self::Rest { peers, .. }
            | Self::Resume { peers, .. }
            | Self::Start { peers, .. }
            | Self::Turn { peers, .. }
            | Self::Wipe { peers, .. } => std::slice::from_mut(peers),
            Self::Heal { .. } | Self::Reconnect { .. } | Self::Switch(_) => &mut [],
            Self::Partition { sides, .. } => sides,
        }
    }

    /// How the oracles and the measurement of recovery regard the action.
    pub(crate) const fn impact(&self) -> Impact {
        match self {
            Self::Forge { .. }
            | Self::Reap { .. }
            | Self::Rest { .. }
            | Self::Resume { .. }
            | Self::Start { .. }
            | Self::Switch(_)
            | Self::Turn { behaviour: Behaviour::Honest, .. } => Impact::Harmless,
            Self::Bandwidth { .. }
            | Self::Clock { .. }
            | Self::Delay { .. }
            | Self::Link { .. }
            | Self::Loss { .. }
            | Self::Turn { .. } => Impact::Degrades,
            Self::Crash { .. }
            | Self::Cut { .. }
            | Self::Omit { .. }
            | Self::Partition { .. }
            | Self::Pause { .. }
            | Self::Wipe { .. } => Impact::Interrupts,
            Self::Heal { .. } | Self::Reconnect { .. } | Self::Repair { .. } => Impact::Repairs,
        }
    }

    /// Whether the action would be lost on a node that is about to start, and so waits for it.
    pub(crate) const fn needs_running_peers(&self) -> bool {
        matches!(
            self,
            Self::Forge { .. } | Self::Pause { .. } | Self::Reap { .. } | Self::Resume { .. }
        )
    }

    /// Why real nodes cannot execute the action, if only the simulator can.
    pub(crate) const fn why_only_simulated(&self) -> Option<&'static str> {
        match self {
            Self::Forge { .. } => Some("forged blocks are made from a simulated node's memory"),
            Self::Reap { .. } => Some("rewards are reaped from a simulated node's memory"),
            _ => None,
        }
    }

    /// Checks the bounds of the fields.
    fn check_values(&self) -> Result<(), ScenarioError> {
        match *self {
            Self::Clock { drift_ppm, .. } if drift_ppm.unsigned_abs() > DRIFT_PPM_MAX as u64 => {
                let expected =
                    format!("from -{DRIFT_PPM_MAX} to {DRIFT_PPM_MAX} parts per million");
                Err(ScenarioError::field("drift-ppm", expected, drift_ppm))
            }
            Self::Delay { delay, jitter, .. } => {
                check_delay("delay", delay).and(check_delay("jitter", jitter))
            }
            Self::Link { delay, loss, .. } => {
                check_delay("delay", delay).and(check_share("loss", loss))
            }
            Self::Loss { share, .. } => check_share("share", share),
            Self::Omit { sent, received, .. } => {
                check_share("sent", sent).and(check_share("received", received))
            }
            _ => Ok(()),
        }
    }
}

/// The largest error of a clock's speed: 50 per cent too fast or too slow. Quartz clocks are within
/// 100 ppm.
const DRIFT_PPM_MAX: i64 = 500_000;
/// The longest injected delay: an hour.
const DELAY_MAX: Span = Span::from_millis(3_600_000);

fn check_delay(field: &str, delay: Span) -> Result<(), ScenarioError> {
    match delay <= DELAY_MAX {
        true => Ok(()),
        false => Err(ScenarioError::field(field, format!("at most {DELAY_MAX}"), delay)),
    }
}

fn check_share(field: &str, share: f64) -> Result<(), ScenarioError> {
    match (0.0..=1.0).contains(&share) {
        true => Ok(()),
        false => Err(ScenarioError::field(field, "a share from 0 to 1", share)),
    }
}

fn is_zero(span: &Span) -> bool {
    *span == Span::ZERO
}
