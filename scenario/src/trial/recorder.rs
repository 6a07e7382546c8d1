//! Records what happens in a run.

mod checks;
mod conflict;
mod engine_log;
mod limits;
mod observe;
mod reach;
mod samples;
mod totals;

pub(crate) use self::checks::{check_disk_loss, check_mining_tip, check_view_start};
pub(crate) use self::conflict::ConflictWatch;
pub(crate) use self::engine_log::EngineLog;
pub(crate) use self::limits::LimitLog;
pub use self::observe::{Found, Observed, ObservedEra, REACHES};
pub(crate) use self::reach::Reach;
pub(crate) use self::samples::{LoadSamples, Sample};
pub(crate) use self::totals::{SentByKind, SwitchLog, Totals, sent_by_kind};
