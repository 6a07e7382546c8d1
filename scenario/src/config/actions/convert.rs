//! Converts the values within actions to and from the types of the simulator and the nodes.

use synod_peer::Behaviour;
use synod_sim::UnsyncedWrites;

use super::{Direction, PeerBehaviour, Tail};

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
