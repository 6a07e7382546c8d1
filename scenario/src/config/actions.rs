//! The actions of a scenario: faults and other changes at set times.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_machine::{PeerId, Time};
use synod_peer::Behaviour;
use synod_sim::model::Span;

use super::{PeerSelection, ScenarioError};
use crate::FaultAction;
use crate::forge::Forgery;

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
        /// The time since the beginning.
        at: Span,
        /// The peers.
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
    /// Crashes peers. They stay offline until a `start` or `heal`, even if churn would bring them
    /// back.
    Crash {
        /// The time since the beginning.
        at: Span,
        /// The peers.
        peers: PeerSelection,
        /// What happens to writes that were not synced.
        #[serde(default)]
        tail: Tail,
    },
    /// Cuts a group off from all other peers until a `reconnect` or `heal`.
    Cut {
        /// The time since the beginning.
        at: Span,
        /// The group.
        peers: PeerSelection,
        /// The direction in which messages are lost.
        #[serde(default)]
        direction: Direction,
        /// The time after which both ends notice the closed connections. By default they never do,
        /// and messages are lost.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        notice: Option<Span>,
    },
    /// Sends forged blocks and payments to peers, which must refuse them.
    Forge {
        /// The time since the beginning.
        at: Span,
        /// The receivers.
        peers: PeerSelection,
        /// The rule that the forgery breaks.
        what: Forgery,
    },
    /// Ends all cuts, omissions, pauses, wrong clocks, dishonest behaviour and churn, and starts
    /// all peers that are offline.
    Heal {
        /// The time since the beginning.
        at: Span,
    },
    /// Makes peers lose a share of their messages.
    Omit {
        /// The time since the beginning.
        at: Span,
        /// The peers.
        peers: PeerSelection,
        /// The share of sent messages that are lost, from 0 to 1.
        #[serde(default)]
        sent: f64,
        /// The share of received messages that are lost, from 0 to 1.
        #[serde(default)]
        received: f64,
    },
    /// Pauses peers. Their messages and timers wait until a `resume` or `heal`.
    Pause {
        /// The time since the beginning.
        at: Span,
        /// The peers.
        peers: PeerSelection,
    },
    /// Spends mature mining rewards on each peer's chain. The payments are submitted to that peer.
    Reap {
        /// The time since the beginning.
        at: Span,
        /// The peers.
        peers: PeerSelection,
        /// The maximum number of rewards to spend through each peer.
        most: u32,
    },
    /// Ends all cuts.
    Reconnect {
        /// The time since the beginning.
        at: Span,
    },
    /// Resumes paused peers.
    Resume {
        /// The time since the beginning.
        at: Span,
        /// The peers.
        peers: PeerSelection,
    },
    /// Starts peers from their disks, after a crash or for the first time if they were `absent`.
    Start {
        /// The time since the beginning.
        at: Span,
        /// The peers.
        peers: PeerSelection,
    },
    /// Changes the behaviour of peers until another `turn` or a `heal`.
    Turn {
        /// The time since the beginning.
        at: Span,
        /// The peers.
        peers: PeerSelection,
        /// The new behaviour.
        behaviour: PeerBehaviour,
    },
    /// Stops peers and erases their disks.
    Wipe {
        /// The time since the beginning.
        at: Span,
        /// The peers.
        peers: PeerSelection,
    },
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

/// The behaviour of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Conduct")]
pub enum PeerBehaviour {
    /// Sends false evidence of double signing to its neighbours, once a second.
    Accuse,
    /// Corrupts what it forwards: blocks get a wrong Merkle root, payments lose their signatures.
    Corrupt,
    /// Ignores requests for headers, blocks and payments.
    Deny,
    /// Claims to have a chain with the maximum possible work.
    Exaggerate,
    /// Tries a thousand variants of each block that it mints, and publishes the one after which it
    /// wins again first.
    Grind,
    /// Does not forward gossip: a free rider.
    Hoard,
    /// Follows the protocol.
    Honest,
    /// Mints on every branch and withholds evidence: nothing at stake.
    MultiMint,
    /// Receives messages but sends none.
    Mute,
    /// Sends every message three times.
    Repeat,
    /// Withholds its blocks and publishes them when that costs others the most: selfish mining.
    /// Honest on chains without proof of work.
    Selfish,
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

impl Action {
    /// The time of the action.
    pub const fn at(&self) -> Span {
        match self {
            Self::Clock { at, .. }
            | Self::Crash { at, .. }
            | Self::Cut { at, .. }
            | Self::Forge { at, .. }
            | Self::Heal { at }
            | Self::Omit { at, .. }
            | Self::Pause { at, .. }
            | Self::Reap { at, .. }
            | Self::Reconnect { at }
            | Self::Resume { at, .. }
            | Self::Start { at, .. }
            | Self::Turn { at, .. }
            | Self::Wipe { at, .. } => *at,
        }
    }

    /// The peers that the action names.
    pub(super) const fn peers(&self) -> Option<&PeerSelection> {
        match self {
            Self::Clock { peers, .. }
            | Self::Crash { peers, .. }
            | Self::Cut { peers, .. }
            | Self::Forge { peers, .. }
            | Self::Omit { peers, .. }
            | Self::Pause { peers, .. }
            | Self::Reap { peers, .. }
            | Self::Resume { peers, .. }
            | Self::Start { peers, .. }
            | Self::Turn { peers, .. }
            | Self::Wipe { peers, .. } => Some(peers),
            Self::Heal { .. } | Self::Reconnect { .. } => None,
        }
    }

    /// Returns the time of the action, and the action with its peers drawn, for a network of this
    /// many peers.
    pub(super) fn fault_action(
        &self,
        peers: u32,
        seed: u64,
    ) -> Result<(Time, FaultAction), ScenarioError> {
        let draw = |selection: &PeerSelection| -> Result<Vec<PeerId>, ScenarioError> {
            selection.draw_with_roles(peers, seed, "peers")
        };
        let action = match self {
            Self::Clock { peers, ahead, behind, drift_ppm, .. } => {
                if !(-DRIFT_PPM_MAX..=DRIFT_PPM_MAX).contains(drift_ppm) {
                    let expected =
                        format!("from -{DRIFT_PPM_MAX} to {DRIFT_PPM_MAX} parts per million");
                    return Err(ScenarioError::field("drift-ppm", expected, drift_ppm));
                }
                let ahead_ns = ahead.nanos() as i64 - behind.nanos() as i64;
                FaultAction::Clock { peers: draw(peers)?, ahead_ns, drift_ppm: *drift_ppm }
            }
            Self::Crash { peers, tail, .. } => {
                FaultAction::Crash { peers: draw(peers)?, tail: (*tail).into() }
            }
            Self::Cut { peers, direction, notice, .. } => {
                let notice: Option<Duration> = notice.map(Span::duration);
                FaultAction::Cut { peers: draw(peers)?, direction: (*direction).into(), notice }
            }
            Self::Forge { peers, what, .. } => {
                FaultAction::Forge { peers: draw(peers)?, what: *what }
            }
            Self::Heal { .. } => FaultAction::Heal,
            Self::Omit { peers, sent, received, .. } => {
                for (field, share) in [("sent", *sent), ("received", *received)] {
                    if !(0.0..=1.0).contains(&share) {
                        return Err(ScenarioError::field(field, "a share from 0 to 1", share));
                    }
                }
                FaultAction::Omit { peers: draw(peers)?, sent: *sent, received: *received }
            }
            Self::Pause { peers, .. } => FaultAction::Pause { peers: draw(peers)? },
            Self::Reap { peers, most: max, .. } => {
                FaultAction::Reap { peers: draw(peers)?, most: *max as usize }
            }
            Self::Reconnect { .. } => FaultAction::Reconnect,
            Self::Resume { peers, .. } => FaultAction::Resume { peers: draw(peers)? },
            Self::Start { peers, .. } => FaultAction::Start { peers: draw(peers)? },
            Self::Turn { peers, behaviour, .. } => {
                FaultAction::Turn { peers: draw(peers)?, behaviour: (*behaviour).into() }
            }
            Self::Wipe { peers, .. } => FaultAction::Wipe { peers: draw(peers)? },
        };
        Ok((Time(self.at().nanos()), action))
    }
}

/// The largest error of a clock's speed: 50 per cent too fast or too slow. Quartz clocks are within
/// 100 ppm.
const DRIFT_PPM_MAX: i64 = 500_000;

fn is_zero(span: &Span) -> bool {
    *span == Span::ZERO
}

impl From<Tail> for synod_sim::UnsyncedWrites {
    fn from(tail: Tail) -> Self {
        match tail {
            Tail::Kept => Self::Kept,
            Tail::Lost => Self::Lost,
        }
    }
}

impl From<PeerBehaviour> for Behaviour {
    fn from(behaviour: PeerBehaviour) -> Self {
        match behaviour {
            PeerBehaviour::Accuse => Self::Accuse,
            PeerBehaviour::Corrupt => Self::Corrupt,
            PeerBehaviour::Deny => Self::Deny,
            PeerBehaviour::Exaggerate => Self::Exaggerate,
            PeerBehaviour::Grind => Self::Grind,
            PeerBehaviour::Hoard => Self::Hoard,
            PeerBehaviour::Honest => Self::Honest,
            PeerBehaviour::MultiMint => Self::MultiMint,
            PeerBehaviour::Mute => Self::Mute,
            PeerBehaviour::Repeat => Self::Repeat,
            PeerBehaviour::Selfish => Self::Selfish,
        }
    }
}

impl From<Direction> for synod_sim::Direction {
    fn from(direction: Direction) -> Self {
        match direction {
            Direction::Both => Self::Both,
            Direction::In => Self::In,
            Direction::Out => Self::Out,
        }
    }
}
