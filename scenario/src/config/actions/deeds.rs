//! Converts between [`Action`] and [`FaultAction`], the narrower type that a [`Plan`](crate::Plan)
//! has and the oracles read.

use std::time::Duration;

use synod_machine::Time;
use synod_peer::Behaviour;
use synod_sim::UnsyncedWrites;
use synod_sim::model::Span;

use super::{Action, Direction, PeerBehaviour, Tail};
use crate::FaultAction;
use crate::config::PeerSelection;

impl Action {
    /// A drawn action as a [`FaultAction`], if that can express it.
    pub(crate) fn deed(&self) -> Option<(Time, FaultAction)> {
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
            Self::Bandwidth { .. }
            | Self::Delay { .. }
            | Self::Link { .. }
            | Self::Loss { .. }
            | Self::Partition { .. }
            | Self::Repair { .. }
            | Self::Rest { .. } => return None,
        };
        Some((Time(self.at().nanos()), deed))
    }

    /// The action that does what a [`FaultAction`] does.
    pub(crate) fn of_deed(at: Time, deed: &FaultAction) -> Self {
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

impl From<Tail> for UnsyncedWrites {
    fn from(tail: Tail) -> Self {
        match tail {
            Tail::Kept => Self::Kept,
            Tail::Lost => Self::Lost,
        }
    }
}

impl From<UnsyncedWrites> for Tail {
    fn from(tail: UnsyncedWrites) -> Self {
        match tail {
            UnsyncedWrites::Kept => Self::Kept,
            UnsyncedWrites::Lost => Self::Lost,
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
            PeerBehaviour::Sabotage => Self::Sabotage,
            PeerBehaviour::Selfish => Self::Selfish,
        }
    }
}

impl From<Behaviour> for PeerBehaviour {
    fn from(behaviour: Behaviour) -> Self {
        match behaviour {
            Behaviour::Accuse => Self::Accuse,
            Behaviour::Corrupt => Self::Corrupt,
            Behaviour::Deny => Self::Deny,
            Behaviour::Exaggerate => Self::Exaggerate,
            Behaviour::Grind => Self::Grind,
            Behaviour::Hoard => Self::Hoard,
            Behaviour::Honest => Self::Honest,
            Behaviour::MultiMint => Self::MultiMint,
            Behaviour::Mute => Self::Mute,
            Behaviour::Repeat => Self::Repeat,
            Behaviour::Sabotage => Self::Sabotage,
            Behaviour::Selfish => Self::Selfish,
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

impl From<synod_sim::Direction> for Direction {
    fn from(direction: synod_sim::Direction) -> Self {
        match direction {
            synod_sim::Direction::Both => Self::Both,
            synod_sim::Direction::In => Self::In,
            synod_sim::Direction::Out => Self::Out,
        }
    }
}
