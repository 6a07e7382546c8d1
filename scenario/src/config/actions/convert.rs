//! Converts the values within actions to and from the types of the simulator and the nodes.

use synod_sim::UnsyncedWrites;

use super::{Direction, Tail};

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
