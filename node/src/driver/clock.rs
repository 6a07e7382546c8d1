//! The driver's clock, and whether the chain lies ahead of it.
//!
//! One scale serves timers and the times of blocks: time since the genesis. It follows the wall
//! clock as long as that runs forwards. After the wall clock was set back, the driver's clock runs
//! on with the monotonic clock, a quarter slower, until the wall clock has caught up. So timers
//! always fire, and blocks get plausible times again.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use synod_consensus::Chain;
use synod_ledger::{BlockId, BlockTree};
use synod_machine::Time;

use crate::api::types::{ClockError, ClockWait};
use crate::net::PeerId;

/// The part of the passed time by which the driver's clock runs slower while it is ahead of the
/// wall clock. With a quarter, a clock that was set back by an hour is correct after four hours,
/// and timeouts are a third longer.
const SLOWDOWN: u32 = 4;
/// The lead over the wall clock from which the log mentions it. Corrections by NTP are smaller, and
/// other peers accept blocks that are ahead of their clock by less than this.
const LOGGED_LEAD_MIN: Duration = Duration::from_secs(10);
/// The lead from which the status mentions it. A smaller one is gone within four seconds.
const REPORTED_LEAD_MIN: Duration = Duration::from_secs(1);

/// The shortest time between two messages about blocks from the future, which peers offer again and
/// again.
const REFUSALS_LOGGED_INTERVAL: Duration = Duration::from_secs(600);

/// Time since the genesis. It never runs backwards and never stands still.
pub(super) struct Clock {
    /// An injected error of the wall clock.
    pub(super) error: Option<ClockError>,
    /// What the wall clock shows when the chain's time is zero.
    genesis: SystemTime,
    now: Time,
    read_at: Instant,
    is_lead_logged: bool,
    /// When a block from the future was last logged.
    refusal_logged_at: Option<Instant>,
}

impl Clock {
    /// `ahead` is how far the chain's time is ahead of the wall clock.
    pub(super) fn start(genesis_unix_ms: u64, ahead: Duration) -> Self {
        let genesis = UNIX_EPOCH + Duration::from_millis(genesis_unix_ms) - ahead;
        Self {
            error: None,
            genesis,
            now: Time::ZERO,
            read_at: Instant::now(),
            is_lead_logged: false,
            refusal_logged_at: None,
        }
    }

    /// The current time.
    pub(super) fn now(&mut self) -> Time {
        let lead = self.advance(Instant::now(), self.wall());
        if lead < LOGGED_LEAD_MIN {
            self.is_lead_logged = false;
        } else if !self.is_lead_logged {
            self.is_lead_logged = true;
            tracing::warn!(
                "this machine's clock was set back by {}, or is that much before the chain's \
                 genesis. The node goes on, and dates its blocks ahead until the clock has caught \
                 up. If the clock is right, restart all peers whose clock was wrong",
                format_span(lead)
            );
        }
        self.now
    }

    /// How far it is ahead of a wall clock that was set back, in milliseconds.
    pub(super) fn lead_ms(&mut self) -> Option<u64> {
        let lead = self.advance(Instant::now(), self.wall());
        (lead >= REPORTED_LEAD_MIN).then(|| millis(lead))
    }

    fn wall(&self) -> SystemTime {
        let wall = SystemTime::now();
        let Some(error) = self.error else { return wall };
        let unix_ms = wall.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64() * 1e3;
        UNIX_EPOCH + Duration::from_secs_f64((unix_ms + error.ahead_ms_at(unix_ms)).max(0.0) / 1e3)
    }

    /// Logs that a peer's block was refused because its time is too far ahead of this clock.
    /// Without this message, a new peer of a chain from the future would wait without a word.
    pub(super) fn log_future_block(&mut self, peer: &PeerId) {
        if self
            .refusal_logged_at
            .is_some_and(|logged_at| logged_at.elapsed() < REFUSALS_LOGGED_INTERVAL)
        {
            return;
        }
        self.refusal_logged_at = Some(Instant::now());
        tracing::warn!(
            %peer,
            "refused a block whose time is ahead of this machine's clock; it is accepted when its \
             time has come. Compare the clocks of both machines"
        );
    }

    /// Advances to `instant` of the monotonic clock. Returns the lead over the wall clock, which
    /// shows `wall`.
    fn advance(&mut self, instant: Instant, wall: SystemTime) -> Duration {
        let passed = instant.saturating_duration_since(self.read_at);
        self.read_at = instant;
        let wall_time = Time::ZERO + wall.duration_since(self.genesis).unwrap_or_default();
        self.now = wall_time.max(self.now + (passed - passed / SLOWDOWN));
        (self.genesis + self.now.since(Time::ZERO)).duration_since(wall).unwrap_or_default()
    }
}

/// Whether the chain must wait for the clock, which shows `now`, because the block `tip` has a
/// later time.
pub(super) fn clock_wait(
    chain: &Chain,
    tree: &BlockTree,
    tip: &BlockId,
    now: Time,
) -> Option<ClockWait> {
    if chain.genesis().is_on_demand() {
        return None; // The chain's time does not follow this clock.
    }
    let header = tree.get(tip)?.header();
    if chain.is_past(header) {
        return None; // The next block exists already.
    }
    let wait = chain.rule().blocked_until(tree, tip, now)?.since(now);
    let ahead = header.time.since(now);
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Some(ClockWait { ahead_ms: millis(ahead), until_unix_ms: millis(wall + wait) })
}

/// Logs why no block follows the newest one.
pub(super) fn log_wait(wait: &ClockWait) {
    tracing::warn!(
        "the newest block is {} ahead of this machine's clock. No block can follow it until {}. \
         If the clock is wrong, correct it",
        format_span(Duration::from_millis(wait.ahead_ms)),
        humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(wait.until_unix_ms)),
    );
}

/// A duration in whole seconds, such as `23h 59m 58s`.
pub(super) fn format_span(span: Duration) -> String {
    humantime::format_duration(Duration::from_secs(span.as_secs())).to_string()
}

fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use synod_ledger::{
        CompactTarget, Engine, Genesis, Header, Height, LedgerParams, PowParams, Retarget,
        RulesVersion, Seal, U256,
    };
    use synod_machine::Bytes;

    use super::*;

    const GENESIS_UNIX_MS: u64 = 1_700_000_000_000;

    #[test]
    fn a_clock_that_is_set_back_runs_on_until_the_wall_clock_has_caught_up() {
        let mut clock = Clock::start(GENESIS_UNIX_MS, Duration::ZERO);
        let start = clock.read_at;
        let genesis = clock.genesis;
        // Seconds since the start, what the wall clock shows then, and the expected time, in
        // seconds since the genesis.
        let cases = [
            (0, 1_000, 1_000),
            (10, 1_010, 1_010),
            (14, 914, 1_013), // Set back by 100 s.
            (114, 1_014, 1_088),
            (314, 1_214, 1_238),
            (414, 1_314, 1_314), // It has caught up.
            (415, 1_315, 1_315),
            (416, 5_000, 5_000), // Set forth, or the machine has slept.
            (420, 1_420, 5_003),
        ];
        for (passed, shown, expected) in cases {
            let lead = clock
                .advance(start + Duration::from_secs(passed), genesis + Duration::from_secs(shown));
            assert_eq!(clock.now, Time::from_secs(expected), "{passed} s after the start");
            assert_eq!(lead, Duration::from_secs(expected - shown));
        }
    }

    #[test]
    fn a_clock_before_the_genesis_runs_too() {
        let mut clock = Clock::start(GENESIS_UNIX_MS, Duration::ZERO);
        let instant = clock.read_at;
        let wall = clock.genesis - Duration::from_secs(86_400);
        assert_eq!(clock.advance(instant, wall), Duration::from_secs(86_400));
        let lead = clock.advance(instant + Duration::from_secs(40), wall + Duration::from_secs(40));
        assert_eq!((clock.now, lead), (Time::from_secs(30), Duration::from_secs(86_390)));
    }

    /// A chain of work with a block time of two seconds, on which blocks may be 20 seconds ahead of
    /// the clock.
    fn chain() -> std::sync::Arc<Chain> {
        let target = CompactTarget::MAX;
        let engine = Engine::Pow(PowParams {
            target,
            block_time_ms: 2_000,
            retarget: Retarget::Off,
            declared: true,
        });
        let ledger = LedgerParams {
            subsidy: synod_ledger::Amount(50),
            halving_interval: 1_000,
            maturity: 3,
            block_bytes_max: 100_000,
            fee_min: synod_ledger::Amount(2),
        };
        let name = "test".to_owned();
        let balances = vec![];
        Chain::simulated(Genesis::new(
            RulesVersion::FIRST,
            name,
            GENESIS_UNIX_MS,
            engine,
            ledger,
            balances,
        ))
        .expect("a valid genesis")
    }

    #[test]
    fn a_chain_waits_until_the_clock_comes_near_the_times_of_its_newest_blocks() {
        let chain = chain();
        let mut tree = BlockTree::new(chain.block().header().clone(), U256::ZERO);
        let mut tip = chain.id();
        // The median of the last eleven blocks has the time 94 s, and the newest block 104 s.
        for height in 1..=20 {
            let seal = Seal::Declared { target: CompactTarget::MAX, draw: height };
            let time = Time::from_secs(64 + 2 * height);
            let root = Bytes::ZERO;
            let header = Header {
                chain: chain.rules().chain,
                parent: tip,
                height: Height(height),
                time,
                root,
                seal,
            };
            tip = header.id();
            tree.insert(header, U256::from(1)).expect("a child of the tip");
        }
        let wait = |now: u64| clock_wait(&chain, &tree, &tip, Time::from_secs(now));
        let ahead_ms = |now| wait(now).map(|wait| wait.ahead_ms);
        assert_eq!([10, 72, 75, 110].map(ahead_ms), [Some(94_000), Some(32_000), None, None]);
        let earlier = wait(10).expect("a wait");
        let later = wait(60).expect("a wait");
        let difference = earlier.until_unix_ms - later.until_unix_ms;
        assert!((40_000..=50_000).contains(&difference), "{difference}");
    }
}
