//! How long a chain may pause although its engine is correct.
//!
//! No run can show that a block never comes. The swarm's oracle and the search for deadlocks both
//! wait for this long before they blame an engine.

use std::time::Duration;

use synod_consensus::Chain;

/// The shortest pause that is unusual.
pub fn notable_pause(chain: &Chain) -> Duration {
    let finality = chain.rule().time_to_finality().unwrap_or_default();
    timeout(chain) * NOTABLE_TIMEOUTS + finality * 2
}

/// The longest pause while so many validators are `faulty`, after the network was `disturbed` for
/// some time.
pub fn pause_max(chain: &Chain, faulty: u32, disturbed: Duration) -> Duration {
    let faulty = faulty.max(1);
    // A timeout that grows is about as long as the disturbance was, and may double once more.
    let assumed = (timeout(chain) + disturbed).saturating_mul(2 * faulty);
    let failover = chain.rule().failover_time(faulty, disturbed).unwrap_or(assumed);
    let pause = failover.saturating_mul(FAILOVERS_MAX);
    pause.saturating_add(notable_pause(chain) * NOTABLE_PAUSES_MAX).min(PAUSE_LIMIT)
}

fn timeout(chain: &Chain) -> Duration {
    chain.rule().leader_timeout().unwrap_or(chain.block_time()).max(TIMEOUT_MIN)
}

/// A shorter timeout counts as this one, because a lost request for a block costs ten seconds.
const TIMEOUT_MIN: Duration = Duration::from_secs(2);
/// A pause of this many timeouts is unusual.
const NOTABLE_TIMEOUTS: u32 = 5;
/// Lost messages can cause several notable pauses in a row.
const NOTABLE_PAUSES_MAX: u32 = 4;
/// The first correct leader may fail too, so that the faulty ones get another turn.
const FAILOVERS_MAX: u32 = 2;
/// A year, which no run reaches. It keeps sums of pauses within the simulator's time.
const PAUSE_LIMIT: Duration = Duration::from_secs(365 * 86_400);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Scenario;
    use crate::oracle::Verdict;
    use crate::swarm::run_scenario;

    /// The longest pause in seconds, with 1, 2 and 3 faulty validators of ten.
    fn pauses(engine: &str, disturbed: Duration) -> [u64; 3] {
        let text = format!(
            "name = 'pause'\npeers = 10\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n\
             stop.time = '1 s'\nchain.engine = {engine}"
        );
        let scenario = Scenario::parse(&text).expect("the scenario is valid");
        let chain = scenario.chain().expect("its chain is valid");
        [1, 2, 3].map(|faulty| pause_max(&chain, faulty, disturbed).as_secs())
    }

    /// After progress, the views of three faulty primaries take 16, 32 and 64 s.
    #[test]
    fn each_faulty_primary_of_pbft_doubles_the_pause() {
        let pbft = "{ kind = 'pbft', validators = 10, view-timeout = '2 s' }";
        assert_eq!(pauses(pbft, Duration::ZERO), [40 + 2 * 16, 40 + 2 * 48, 40 + 2 * 112]);
        assert_eq!(pauses(pbft, Duration::from_secs(8))[0], 40 + 2 * 32);
    }

    /// Seed 270105472 of the swarm drew such faults. The chain stands still while the timeouts of
    /// three views run out, and then goes on.
    #[test]
    fn pbft_gets_past_three_deaf_primaries_in_a_row_on_lossy_links() {
        let text = "name = 'deaf'\npeers = 10\ntopology.kind = 'complete'\n\
            chain.block-time = '2 s'\n\
            chain.engine = { kind = 'pbft', validators = 10, view-timeout = '2 s' }\n\
            links = { delay = '200 ms', loss = 0.07 }\nload.rate = 0.5\nstop.time = '920 s'\n\
            actions = [{ do = 'cut', at = '5 s', peers = [3, 4, 5], direction = 'in' }, \
                       { do = 'heal', at = '900 s' }]";
        let scenario = Scenario::parse(text).expect("the scenario is valid");
        assert_eq!(run_scenario(&scenario, 270_105_472).verdict, Verdict::Pass);
    }
}
