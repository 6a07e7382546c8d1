//! The load of a scenario on real nodes: its users, and when each node commits their transactions.

mod clock;
mod commits;
mod sightings;
mod users;

pub use self::clock::Clock;
pub use self::sightings::{Payment, SeenBlock, Sightings, follow, lock};
pub use self::users::Users;
