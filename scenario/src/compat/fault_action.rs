//! [`FaultAction`], the narrower type of actions that a [`Plan`](super::plan::Plan) has.

use std::time::Duration;

use synod_machine::{PeerId, Time};
use synod_peer::Behaviour;
use synod_sim::model::Span;
use synod_sim::{Direction, NetOf, UnsyncedWrites};

use crate::Trial;
use crate::config::{Action, PeerSelection};
use crate::forge::Forgery;

/// One of the kinds of [`Action`] that a plan of the first releases has, with its nodes drawn.
/// If a scenario names the leader or its followers, ids above those of all nodes stand for them
/// until the action is due.
#[deprecated(note = "use `config::Action`")]
#[derive(Clone, Debug, PartialEq)]
pub enum FaultAction {
    /// Changes the offset and the drift of clocks.
    Clock {
        /// The nodes.
        peers: Vec<PeerId>,
        /// The offset in nanoseconds; negative if the clock is behind.
        ahead_ns: i64,
        /// The drift in parts per million; negative if the clock is slow.
        drift_ppm: i64,
    },
    /// Crashes nodes.
    Crash {
        /// The nodes.
        peers: Vec<PeerId>,
        /// What happens to writes that were not synced.
        tail: UnsyncedWrites,
    },
    /// Partitions a group from the other nodes.
    Cut {
        /// The group.
        peers: Vec<PeerId>,
        /// The direction in which messages are lost.
        direction: Direction,
        /// The delay until both ends of each connection notice; `None` if they never do.
        notice: Option<Duration>,
    },
    /// Sends an invalid block, and its invalid transaction if there is one, to nodes.
    Forge {
        /// The nodes.
        peers: Vec<PeerId>,
        /// The rule that the block violates.
        what: Forgery,
    },
    /// Ends all faults: partitions, omissions, pauses, clock errors, Byzantine behaviour and churn.
    /// Starts all offline nodes.
    Heal,
    /// Makes nodes drop a share of their messages.
    Omit {
        /// The nodes.
        peers: Vec<PeerId>,
        /// The share of sent messages that are dropped.
        sent: f64,
        /// The share of received messages that are dropped.
        received: f64,
    },
    /// Pauses nodes.
    Pause {
        /// The nodes.
        peers: Vec<PeerId>,
    },
    /// Submits transactions to each of these nodes. They spend the mature mining rewards on the
    /// node's own chain.
    Reap {
        /// The nodes.
        peers: Vec<PeerId>,
        /// The maximum number of rewards for each node.
        most: usize,
    },
    /// Ends all partitions.
    Reconnect,
    /// Resumes paused nodes.
    Resume {
        /// The nodes.
        peers: Vec<PeerId>,
    },
    /// Starts nodes with the contents of their disks.
    Start {
        /// The nodes.
        peers: Vec<PeerId>,
    },
    /// Changes the behaviour of nodes.
    Turn {
        /// The nodes.
        peers: Vec<PeerId>,
        /// The new behaviour.
        behaviour: Behaviour,
    },
    /// Crashes nodes and erases their disks.
    Wipe {
        /// The nodes.
        peers: Vec<PeerId>,
    },
}

impl FaultAction {
    /// The nodes that the action names.
    fn peers_mut(&mut self) -> Option<&mut Vec<PeerId>> {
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

impl Action {
    /// A drawn action as a [`FaultAction`], if that can express it.
    pub(super) fn deed(&self) -> Option<(Time, FaultAction)> {
        let peers = self.peers();
        let deed = match *self {
            Self::Clock { ahead, behind, drift_ppm, .. } => {
                let ahead_ns = ahead.nanos() as i64 - behind.nanos() as i64;
                FaultAction::Clock { peers, ahead_ns, drift_ppm }
            }
            Self::Crash { tail, .. } => FaultAction::Crash { peers, tail: tail.into() },
            Self::Cut { direction, notice, .. } => {
                let notice = notice.map(Span::duration);
                FaultAction::Cut { peers, direction: direction.into(), notice }
            }
            Self::Forge { what, .. } => FaultAction::Forge { peers, what },
            Self::Heal { .. } => FaultAction::Heal,
            Self::Omit { sent, received, .. } => FaultAction::Omit { peers, sent, received },
            Self::Pause { .. } => FaultAction::Pause { peers },
            Self::Reap { most, .. } => FaultAction::Reap { peers, most: most as usize },
            Self::Reconnect { .. } => FaultAction::Reconnect,
            Self::Resume { .. } => FaultAction::Resume { peers },
            Self::Start { .. } => FaultAction::Start { peers },
            Self::Turn { behaviour, .. } => {
                FaultAction::Turn { peers, behaviour: behaviour.into() }
            }
            Self::Wipe { .. } => FaultAction::Wipe { peers },
            _ => return None,
        };
        Some((Time(self.at().nanos()), deed))
    }

    /// The action that does what a [`FaultAction`] does.
    pub(super) fn of_deed(at: Time, deed: &FaultAction) -> Self {
        let at = Span::from_nanos(at.0);
        let mut deed = deed.clone();
        let peers = PeerSelection::of(deed.peers_mut().map(std::mem::take).unwrap_or_default());
        match deed {
            FaultAction::Clock { ahead_ns, drift_ppm, .. } => {
                let ahead = Span::from_nanos(ahead_ns.max(0).unsigned_abs());
                let behind = Span::from_nanos(ahead_ns.min(0).unsigned_abs());
                Self::Clock { at, peers, ahead, behind, drift_ppm }
            }
            FaultAction::Crash { tail, .. } => Self::Crash { at, peers, tail: tail.into() },
            FaultAction::Cut { direction, notice, .. } => {
                let notice = notice.map(|it: Duration| Span::from_nanos(it.as_nanos() as u64));
                Self::Cut { at, peers, direction: direction.into(), notice }
            }
            FaultAction::Forge { what, .. } => Self::Forge { at, peers, what },
            FaultAction::Heal => Self::Heal { at },
            FaultAction::Omit { sent, received, .. } => Self::Omit { at, peers, sent, received },
            FaultAction::Pause { .. } => Self::Pause { at, peers },
            FaultAction::Reap { most, .. } => {
                Self::Reap { at, peers, most: most.try_into().unwrap_or(u32::MAX) }
            }
            FaultAction::Reconnect => Self::Reconnect { at },
            FaultAction::Resume { .. } => Self::Resume { at, peers },
            FaultAction::Start { .. } => Self::Start { at, peers },
            FaultAction::Turn { behaviour, .. } => {
                Self::Turn { at, peers, behaviour: behaviour.into() }
            }
            FaultAction::Wipe { .. } => Self::Wipe { at, peers },
        }
    }
}

impl Trial {
    /// Executes a fault action now.
    #[deprecated(note = "use `execute`")]
    pub fn act(&mut self, net: &mut NetOf<Self>, action: &FaultAction) {
        self.execute(net, &Action::of_deed(net.now(), action));
    }
}
