//! A replica's configuration.

use core::time::Duration;

use synod_ledger::SecretKey;

use super::PbftParameters;
use super::types::VotingRules;
use super::view_change::PIPELINE_DEPTH_MAX;

/// Timing and size limits of a replica. All validators of a chain should use the same values.
#[derive(Clone, Debug)]
pub struct Settings {
    /// How long a replica waits for the oldest request before it starts a view change. The timeout
    /// doubles with each view that brings no progress.
    pub view_timeout: Duration,
    /// How long the primary collects requests for a proposal while another proposal is in flight.
    pub batch_delay: Duration,
    /// The maximum number of requests in a proposal. With this many pending requests, the primary
    /// does not wait for `batch_delay`.
    pub batch_max: u32,
    /// The number of heights from one checkpoint to the next: K.
    pub checkpoint_interval: u64,
    /// The distance between the low and the high watermark, in heights: L.
    pub window: u64,
    /// The maximum number of undecided proposals that the primary has in flight.
    pub in_flight_max: u64,
    /// Whether this validator voted before and has lost its disk. It then does not vote until
    /// everything that it may have voted for is decided. The first start records this on the new
    /// disk, so that later starts need not set it.
    pub is_rejoining: bool,
    /// The shortest time that a waiting replica sees no progress before it sends a status message.
    /// It waits longer if decisions have taken longer. Further messages follow after twice this
    /// time, then four times, up to 32 times.
    pub resend: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self::of(&PbftParameters::default().without_validators())
    }
}

impl Settings {
    /// Whether checkpoints fit between the watermarks, a view change can carry all proposals in
    /// flight, and neither `view_timeout` nor `resend` is zero.
    pub fn is_valid(&self) -> bool {
        let is_checkpointed =
            self.checkpoint_interval > 0 && self.window >= self.checkpoint_interval;
        let is_bounded = (1..=PIPELINE_DEPTH_MAX).contains(&self.in_flight_max);
        is_checkpointed && is_bounded && !self.view_timeout.is_zero() && !self.resend.is_zero()
    }
}

/// The parameters of a replica.
#[derive(Clone, Debug)]
pub struct Params {
    /// The chain and its validators.
    pub rules: VotingRules,
    /// Timing and size limits.
    pub settings: Settings,
    /// The key that the replica signs with. Without a validator's key, it is an observer and does
    /// nothing.
    pub secret: Option<SecretKey>,
    /// A random number, drawn at each start. Replies after a disk loss must repeat it, so that old
    /// ones do not count.
    pub salt: u64,
}
