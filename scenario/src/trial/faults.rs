//! The faults of a run.

mod forgeries;
mod schedule;
mod starts;

pub(crate) use self::schedule::Schedule;
pub(crate) use self::starts::Starts;
