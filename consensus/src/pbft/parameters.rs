//! The parameters of a chain with PBFT, which `synod up --param` and scenarios set by name.

use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ledger::PbftParams;

use super::Settings;
use crate::parameters::Parameters;

/// The parameters of PBFT. A new one needs a field, its default, and a line in
/// [`Settings::of`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PbftParameters {
    /// How long a transaction may wait before the primary is replaced.
    view_timeout_ms: u64,
    /// How long the primary collects transactions while a proposal is open.
    batch_delay_ms: u64,
    /// The maximum number of transactions in a proposal.
    batch_max: u32,
    /// The number of blocks between checkpoints.
    checkpoint_interval: u64,
    /// On how many blocks after a checkpoint validators may vote; at least the interval.
    watermark_window: u64,
}

impl Default for PbftParameters {
    fn default() -> Self {
        Self {
            // PBFT libraries of 1999 waited some seconds on a LAN. Two seconds are enough for four
            // of the longest round trips between continents, and for the transfer of a full block.
            view_timeout_ms: 2_000,
            // Half a round trip between nearby data centres. A longer wait would cost more time
            // than a larger batch saves.
            batch_delay_ms: 2,
            batch_max: 1_000,
            // TOCS 2002, section 8: K = 128, and L = 2K.
            checkpoint_interval: 128,
            watermark_window: 256,
        }
    }
}

impl Parameters for PbftParameters {}

impl PbftParameters {
    pub(super) const fn without_validators(&self) -> PbftParams {
        PbftParams {
            validators: Vec::new(),
            view_timeout_ms: self.view_timeout_ms,
            batch_delay_ms: self.batch_delay_ms,
            batch_max: self.batch_max,
            checkpoint_interval: self.checkpoint_interval,
            watermark_window: self.watermark_window,
        }
    }
}

impl Settings {
    /// The settings of a replica of this chain.
    pub(crate) const fn of(params: &PbftParams) -> Self {
        Self {
            view_timeout: Duration::from_millis(params.view_timeout_ms),
            batch_delay: Duration::from_millis(params.batch_delay_ms),
            batch_max: params.batch_max,
            checkpoint_interval: params.checkpoint_interval,
            window: params.watermark_window,
            // A height takes three message delays. With three proposals in flight, each can be in a
            // different phase, and the fourth is ready to follow.
            in_flight_max: 4,
            is_rejoining: false,
            // Longer than a round trip around the world, and a quarter of the default view timeout.
            resend: Duration::from_millis(500),
        }
    }
}
