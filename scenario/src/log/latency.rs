//! The one estimator of the means and percentiles of latencies.

use std::collections::BTreeMap;
use std::ops::AddAssign;
use std::time::Duration;

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

/// Latencies in microseconds, with four significant digits. Those of several machines can be added.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Buckets", into = "Buckets")]
pub struct LatencyHistogram(Histogram<u64>);

impl LatencyHistogram {
    /// The number of latencies.
    pub fn count(&self) -> u64 {
        self.0.len()
    }

    /// Their mean, unless there are none.
    pub fn mean_micros(&self) -> Option<f64> {
        (!self.0.is_empty()).then(|| self.0.mean())
    }

    /// The latency that this share of them does not exceed, unless there are none.
    pub fn quantile_micros(&self, share: f64) -> Option<f64> {
        (!self.0.is_empty()).then(|| self.0.value_at_quantile(share) as f64)
    }

    /// The longest, unless there are none.
    pub fn max_micros(&self) -> Option<f64> {
        (!self.0.is_empty()).then(|| self.0.max() as f64)
    }

    fn record(&mut self, micros: u64, count: u64) {
        let recorded = self.0.record_n(micros.min(MICROS_MAX), count);
        recorded.expect("the histogram resizes automatically");
    }
}

/// The longest time of a run. Longer latencies are recorded as this.
const MICROS_MAX: u64 = u64::MAX / 1_000;

impl Default for LatencyHistogram {
    fn default() -> Self {
        Self(Histogram::new(4).expect("four significant digits are valid"))
    }
}

impl FromIterator<Duration> for LatencyHistogram {
    fn from_iter<I: IntoIterator<Item = Duration>>(latencies: I) -> Self {
        let mut histogram = Self::default();
        for latency in latencies {
            histogram.record(u64::try_from(latency.as_micros()).unwrap_or(MICROS_MAX), 1);
        }
        histogram
    }
}

impl AddAssign for LatencyHistogram {
    fn add_assign(&mut self, other: Self) {
        for (micros, count) in Buckets::from(other).0 {
            self.record(micros, count);
        }
    }
}

/// How often each latency has occurred.
#[derive(Serialize, Deserialize)]
struct Buckets(BTreeMap<u64, u64>);

impl From<LatencyHistogram> for Buckets {
    fn from(histogram: LatencyHistogram) -> Self {
        let buckets = histogram.0.iter_recorded();
        Self(buckets.map(|it| (it.value_iterated_to(), it.count_at_value())).collect())
    }
}

impl From<Buckets> for LatencyHistogram {
    fn from(buckets: Buckets) -> Self {
        let mut histogram = Self::default();
        for (micros, count) in buckets.0 {
            histogram.record(micros, count);
        }
        histogram
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latencies_that_were_sent_and_added_give_the_figures_of_all() {
        let of = |millis: &[u64]| -> LatencyHistogram {
            millis.iter().copied().map(Duration::from_millis).collect()
        };
        let json = serde_json::to_string(&of(&[30, 90_000])).expect("all keys are numbers");
        let mut sum = of(&[10, 20]);
        sum += serde_json::from_str(&json).expect("the histogram can be read");
        let all = of(&[10, 20, 30, 90_000]);
        assert_eq!((sum.count(), sum.quantile_micros(0.5)), (4, Some(20_000.0)));
        assert_eq!((sum.mean_micros(), sum.max_micros()), (all.mean_micros(), all.max_micros()));
        assert_eq!(of(&[]).mean_micros(), None);
    }

    #[test]
    fn a_latency_above_the_maximum_is_recorded_as_the_maximum() {
        let longest = LatencyHistogram::from_iter([Duration::MAX]).max_micros();
        assert!((longest.expect("there is one") / MICROS_MAX as f64 - 1.0).abs() < 1e-3);
    }
}
