//! Measures the share that an attacker has among the nodes that make blocks.
//!
//! Settings do not determine it: a busy machine starves miners, and a stake mints only while its
//! node runs. So a try reads every node's [`Power`] at intervals. The time in which the attacker
//! pauses on purpose does not count.

use std::time::Duration;

use synod_consensus::engine::Makers;

use super::stage::Stage;
use super::words::percent;
use super::{Answer, Attack, Power, Request};
use crate::case::{PARTS, parts};

/// The attacker's share of the hashes, the minting stake or the votes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Share {
    /// What it should have had.
    pub asked: f64,
    /// What it has had.
    pub measured: f64,
    makers: Makers,
}

impl Share {
    /// The mean of several tries of one attack; `None` without any.
    pub fn mean(shares: &[Self]) -> Option<Self> {
        let sum: f64 = shares.iter().map(|share| share.measured).sum();
        shares.first().map(|first| Self { measured: rounded(sum / shares.len() as f64), ..*first })
    }

    /// Whether the two shares differ by more than three percentage points, or by more than a fifth.
    pub fn differs(&self) -> bool {
        (self.measured - self.asked).abs() > TOLERANCE.min(self.asked / 5.0)
    }

    /// The share in words, such as `16 % of the hashes instead of 70 %`.
    pub fn text(&self) -> String {
        let whole = match self.makers {
            Makers::Miners => "hashes",
            Makers::Stakers => "minting stake",
            _ => "active validators' votes",
        };
        let had = format!("{} of the {whole}", percent(self.measured));
        if self.differs() { format!("{had} instead of {}", percent(self.asked)) } else { had }
    }

    /// Says so, with the possible reasons, if the share [differs](Self::differs).
    pub fn warning(&self) -> Option<String> {
        let reason = match self.makers {
            Makers::Miners => "the machine is busy, or a miner has another hash rate than assumed",
            Makers::Stakers => "it takes whole nodes, and only stake that mints counts",
            _ => "some validators were down or silent",
        };
        self.differs().then(|| format!("the attacker had {}: {reason}", self.text()))
    }
}

/// Miners hash in slices of 20 ms, so a share over [`HASHING_TIME_MIN`] is not exact.
const TOLERANCE: f64 = 0.03;
/// Hashes are counted for at least this long.
const HASHING_TIME_MIN: Duration = Duration::from_secs(1);
/// The least time between two regular readings.
const READING_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Adds up what each node has contributed.
#[derive(Debug, Default)]
pub(super) struct Meter {
    /// The time of the last reading; `None` while the meter is stopped.
    read_at: Option<Duration>,
    last: Vec<Power>,
    /// For each node its hashes, or its weight times seconds.
    work: Vec<f64>,
    /// How long the meter has run.
    time: Duration,
}

impl Meter {
    /// Adds the work since the last reading, or starts the meter.
    fn add(&mut self, now: Duration, reading: Vec<Power>) {
        self.work.resize(reading.len(), 0.0);
        let Some(since) = self.read_at.replace(now) else {
            self.last = reading;
            return;
        };
        self.time += now - since;
        // A simulated try may take no time at all.
        let seconds = (now - since).max(Duration::from_nanos(1)).as_secs_f64();
        for ((work, last), power) in self.work.iter_mut().zip(&mut self.last).zip(reading) {
            *work += match (*last, power) {
                // The counter of a node that has restarted began again.
                (Power::Hashes(before), Power::Hashes(total)) => {
                    total.checked_sub(before).unwrap_or(total) as f64
                }
                // Its next answer will have the hashes of this interval too.
                (Power::Hashes(_), Power::Unknown) => continue,
                // A node that has started or stopped in between has taken part.
                (before, after) => weight(before).max(weight(after)) as f64 * seconds,
            };
            *last = power;
        }
    }

    fn share_of(&self, nodes: &[usize]) -> Option<f64> {
        let total: f64 = self.work.iter().sum();
        let own: f64 = nodes.iter().filter_map(|node| self.work.get(*node)).sum();
        (total > 0.0).then(|| rounded(own / total))
    }

    /// How much longer it must run to tell a share.
    fn time_lacking(&self) -> Duration {
        let has_hashes = self.last.iter().any(|power| matches!(power, Power::Hashes(_)));
        if has_hashes { HASHING_TIME_MIN.saturating_sub(self.time) } else { Duration::ZERO }
    }
}

const fn weight(power: Power) -> u64 {
    match power {
        Power::Hashes(_) | Power::Unknown => 0,
        Power::Weight(weight) => weight,
    }
}

fn rounded(share: f64) -> f64 {
    parts(share) as f64 / PARTS as f64
}

impl Stage {
    /// Takes a reading. If the meter is stopped, that starts it.
    pub(super) async fn run_meter(&self) {
        // The backend of another program may not know this request.
        if let Answer::Powers(reading) = self.ask(Request::ReadPower).await {
            self.meter.borrow_mut().add(self.now(), reading);
        }
    }

    /// Takes a last reading, if the meter runs.
    pub(super) async fn stop_meter(&self) {
        if self.meter.borrow().read_at.is_some() {
            self.run_meter().await;
            self.meter.borrow_mut().read_at = None;
        }
    }

    /// Takes a reading ten times in a block time, if the meter runs.
    pub(super) async fn read_meter_if_due(&self) {
        let interval = READING_INTERVAL_MIN.max(self.attack.target.chain.block_time() / 10);
        if self.meter.borrow().read_at.is_some_and(|at| self.now() - at >= interval) {
            self.run_meter().await;
        }
    }

    /// Counts further hashes, if the steps were over too soon to tell a share.
    pub(super) async fn complete_measurement(&self) {
        let lacking = self.meter.borrow().time_lacking();
        if !lacking.is_zero() {
            self.run_meter().await;
            self.sleep(lacking).await;
            self.stop_meter().await;
        }
    }

    /// The attacker's share so far; `None` if no node has worked.
    pub(super) fn share(&self) -> Option<Share> {
        let Attack { target, needs, asked_share, .. } = &self.attack;
        let own = [&self.attackers[..], &needs.colluders].concat();
        let measured = self.meter.borrow().share_of(&own)?;
        Some(Share { asked: *asked_share, measured, makers: target.chain.about().makers() })
    }

    /// The probability of success by theory, for the network as it was measured.
    pub(super) fn expected(&self) -> Option<f64> {
        let meter = self.meter.borrow();
        let mut attack = self.attack.clone();
        // The formulas need an honest side that makes blocks.
        attack.params.share = self.share()?.measured.min(1.0 - 1.0 / PARTS as f64);
        let honest = 1.0 - attack.params.share;
        attack.target.merchant_share = Some((meter.share_of(&[self.merchant])? / honest).min(1.0));
        attack.target.replacing_share = meter.share_of(&attack.target.replacing);
        attack.target.idle = (0..meter.work.len()).filter(|it| meter.work[*it] == 0.0).collect();
        attack.expected()
    }
}

#[cfg(test)]
mod tests {
    use super::Power::{Hashes, Unknown, Weight};
    use super::*;

    fn meter(readings: &[[Power; 2]]) -> Meter {
        let mut meter = Meter::default();
        for (second, reading) in (0..).zip(readings) {
            meter.add(Duration::from_secs(second), reading.to_vec());
        }
        meter
    }

    #[test]
    fn hashes_count_across_a_missed_reading_and_a_restart() {
        let meter = meter(&[
            [Hashes(1_000), Hashes(500)],
            [Unknown, Hashes(550)],
            [Hashes(1_020), Hashes(30)],
        ]);
        assert_eq!(meter.share_of(&[0]), Some(0.2));
    }

    #[test]
    fn hashes_do_not_count_while_the_meter_is_stopped() {
        let mut meter = meter(&[[Hashes(0), Hashes(0)], [Hashes(70), Hashes(30)]]);
        meter.read_at = None;
        meter.add(Duration::from_secs(10), vec![Hashes(70), Hashes(300)]);
        meter.add(Duration::from_secs(11), vec![Hashes(140), Hashes(330)]);
        assert_eq!(meter.share_of(&[0]), Some(0.7));
    }

    #[test]
    fn a_stake_counts_for_as_long_as_it_mints() {
        let alone = [Weight(5), Unknown];
        assert_eq!(meter(&[[Weight(5); 2], alone, alone, alone]).share_of(&[0]), Some(0.75));
        assert_eq!(meter(&[[Weight(0); 2]; 2]).share_of(&[0]), None);
    }

    #[test]
    fn the_wish_is_named_only_if_the_share_differs() {
        let text = |asked, measured| Share { asked, measured, makers: Makers::Miners }.text();
        assert_eq!(text(0.7, 0.68), "68 % of the hashes");
        assert_eq!(text(0.7, 0.66), "66 % of the hashes instead of 70 %");
        assert_eq!(text(0.02, 0.01), "1 % of the hashes instead of 2 %");
        assert_eq!(text(0.0, 0.0), "0 % of the hashes");
    }
}
