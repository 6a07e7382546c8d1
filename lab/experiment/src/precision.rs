//! Runs until intervals are as narrow as asked, in two stages (Stein 1945, "A two-sample test for a
//! linear hypothesis whose power is independent of the variance").
//!
//! The variance of the first stage says how many runs are needed in all, and the interval is
//! calculated from that same variance. To stop as soon as an interval happens to be narrow would
//! make it miss more often than it promises.

use synod_records::RunRecord;
use synod_scenario::stats;

use crate::Experiment;
use crate::config::Precision;
use crate::sample::{Sample, varies};
use crate::summary::{Estimate, Metric};

/// The second stage ends at this many runs of a cell. A metric that is nearly 0 could ask for any
/// number.
pub(crate) const RUNS_MAX: u32 = 1_000;

/// The number of runs that a cell needs in all, given the records of its first stage.
pub(crate) fn runs_needed<'a>(
    experiment: &Experiment,
    metrics: &[Metric],
    first_stage: impl IntoIterator<Item = &'a RunRecord> + Clone,
) -> u32 {
    let Some(Precision(precision)) = experiment.precision else { return experiment.first_stage() };
    let needed = |metric: &String| {
        let sample = Sample::of(first_stage.clone(), metric);
        let of_runs = crate::estimate(&sample.values(), experiment.doubt);
        let bounded = sample.bounded(of_runs, experiment.doubt);
        // No interval is a share of a mean of 0, however many runs there are.
        if of_runs.mean == 0.0 && of_runs.high == 0.0 {
            return 0;
        }
        let half = (of_runs.high - of_runs.mean).max((bounded.high - bounded.low) / 2.0);
        let ratio = half / (precision * of_runs.mean.abs());
        // Without values the ratio is NaN, which counts as no runs.
        (ratio * ratio * sample.len() as f64).ceil() as u32
    };
    let needed = experiment.headline_among(metrics).iter().map(needed).max().unwrap_or_default();
    needed.min(RUNS_MAX).max(experiment.first_stage())
}

/// The estimate from all `values`, whose interval has the variance of the first `first_stage` of
/// them, if those vary.
pub(crate) fn two_stage_estimate(values: &[f64], first_stage: usize, doubt: f64) -> Estimate {
    let all = crate::estimate(values, doubt);
    let Some(first) = values.get(..first_stage).filter(|first| varies(first)) else { return all };
    let interval = stats::mean(first, doubt);
    let half =
        (interval.high - interval.low) / 2.0 * (first.len() as f64 / values.len() as f64).sqrt();
    Estimate { low: all.mean - half, high: all.mean + half, ..all }
}

#[cfg(test)]
mod tests {
    use synod_machine::Rng;

    use super::*;

    #[test]
    fn a_precision_is_a_percentage_or_a_share() {
        for text in ["5 %", "5%", " 0.05"] {
            assert_eq!(text.parse(), Ok(Precision(0.05)));
        }
        for text in ["5", "0 %", "NaN", "five"] {
            assert!(text.parse::<Precision>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_share_needs_as_many_runs_as_its_counts_demand_even_if_they_are_alike() {
        let text =
            "name = 'x'\nprecision = '5 %'\nheadline = ['attack_success']\nattack.share = 0.1";
        let experiment = Experiment::parse(text).expect("the experiment is valid");
        let needed = |share: f64| {
            let figures = [("attack_success".into(), share), ("attack_tries".into(), 10.0)];
            let record =
                |seed| RunRecord { seed, figures: figures.clone().into(), ..RunRecord::default() };
            runs_needed(&experiment, &[], &(0..10).map(record).collect::<Vec<_>>())
        };
        // 50 of 100 have an interval of ± 0.1017, and ± 0.025 is asked.
        assert_eq!([needed(0.5), needed(0.0)], [166, 10]);
    }

    #[test]
    fn two_stages_give_narrow_intervals_that_keep_their_promise() {
        let text = "name = 'x'\nprecision = '5 %'\nheadline = ['time']\nattack.share = 0.1";
        let experiment = Experiment::parse(text).expect("the experiment is valid");
        let metrics = [Metric::new("time", "s", "", crate::summary::Better::Less)];
        let mut rng = Rng::new(1, 0, "noise");
        // Nearly normal, with a mean of 6 and a standard deviation of 1.
        let mut draw =
            || (0..12).map(|_| rng.below(1 << 20) as f64 / f64::from(1 << 20)).sum::<f64>();
        let mut misses = 0;
        let mut widths = 0.0;
        for _ in 0..2_000 {
            let mut values: Vec<f64> = (0..10).map(|_| draw()).collect();
            let record = |(seed, value): (u64, &f64)| RunRecord {
                seed,
                figures: [("time".into(), *value)].into(),
                ..RunRecord::default()
            };
            let runs = runs_needed(
                &experiment,
                &metrics,
                &(0..).zip(&values).map(record).collect::<Vec<_>>(),
            );
            values.extend((10..runs).map(|_| draw()));
            let estimate = two_stage_estimate(&values, 10, 0.05);
            misses += u32::from(!(estimate.low..=estimate.high).contains(&6.0));
            widths += (estimate.high - estimate.mean) / 6.0;
        }
        // 100 misses are expected. Three standard deviations are 29.
        assert!((60..130).contains(&misses), "{misses} of 2,000 intervals miss");
        assert!((0.045..0.0505).contains(&(widths / 2_000.0)), "{}", widths / 2_000.0);
    }
}
