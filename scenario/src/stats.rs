//! Confidence intervals and hypothesis tests that are exact, or nearly so, for small samples.
//!
//! `significance` is the significance level: 0.01 gives intervals at a confidence of 99 per cent.
//! To make several statements that hold together, divide it by their number (Bonferroni).

use serde::Serialize;
use statrs::distribution::{Beta, ChiSquared, ContinuousCDF, Normal, StudentsT};
use statrs::function::factorial::ln_binomial;

/// An interval, including both ends.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Interval {
    /// The lower end.
    pub low: f64,
    /// The upper end.
    pub high: f64,
}

impl Interval {
    /// Whether the interval contains a figure.
    pub fn contains(&self, figure: f64) -> bool {
        (self.low..=self.high).contains(&figure)
    }

    /// Whether two intervals overlap. A printed figure is an interval, too: the values that round
    /// to it.
    pub fn meets(&self, other: &Self) -> bool {
        self.low <= other.high && other.low <= self.high
    }

    /// Whether this interval of a share is too wide to test a theory: it contains the expected
    /// share, but also more than half of all others.
    pub fn is_too_wide_to_test(&self, expected: f64) -> bool {
        self.contains(expected) && self.high - self.low > 0.5
    }

    /// Makes this the interval of a share of successes: at least as wide as the counts demand, and
    /// between 0 and 1. Five runs of 48 blocks may have no stale block at all, and their variance
    /// alone would claim that there can be none.
    pub fn respecting(self, counts: Counts, significance: f64) -> Self {
        let exact = probability(counts.successes, counts.trials, significance);
        Self { low: self.low.min(exact.low).max(0.0), high: self.high.max(exact.high).min(1.0) }
    }
}

/// How many of some trials succeeded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    successes: u64,
    trials: u64,
}

impl Counts {
    /// Panics if there are more successes than trials.
    pub fn new(successes: u64, trials: u64) -> Self {
        assert!(successes <= trials, "`successes` must not exceed `trials`");
        Self { successes, trials }
    }

    /// The share of the trials that succeeded; 0 without trials.
    pub fn share(self) -> f64 {
        self.successes as f64 / self.trials.max(1) as f64
    }

    /// The number of trials.
    pub const fn trials(self) -> u64 {
        self.trials
    }
}

impl std::iter::Sum for Counts {
    fn sum<I: Iterator<Item = Self>>(counts: I) -> Self {
        counts.fold(Self::default(), |sum, it| Self {
            successes: sum.successes.saturating_add(it.successes),
            trials: sum.trials.saturating_add(it.trials),
        })
    }
}

/// A share of successes, from the counts of independent runs. The trials of one run may depend on
/// each other, so the interval covers both the [`ratio`] over the runs and the [`probability`] of
/// all trials. It is 0 to 1 for fewer than two runs, and without trials.
pub fn share(runs: &[Counts], significance: f64) -> Interval {
    let all: Counts = runs.iter().copied().sum();
    if runs.len() < 2 || all.trials == 0 {
        return Interval { low: 0.0, high: 1.0 };
    }
    let pairs: Vec<_> = runs.iter().map(|run| (run.successes as f64, run.trials as f64)).collect();
    ratio(&pairs, significance).respecting(all, significance)
}

/// The probability of an outcome that occurred `times` in `trials`: the interval of Clopper and
/// Pearson (1934), which has at least the requested confidence even for rare outcomes. It is 0 to 1
/// without trials.
pub fn probability(times: u64, trials: u64, significance: f64) -> Interval {
    assert!(times <= trials, "`times` must not exceed `trials`");
    let successes = times as f64;
    let failures = (trials - times) as f64;
    let quantile = |a: f64, b: f64, share: f64| {
        Beta::new(a, b).expect("both shape parameters are positive").inverse_cdf(share)
    };
    let low =
        if times == 0 { 0.0 } else { quantile(successes, failures + 1.0, significance / 2.0) };
    let high = if times == trials {
        1.0
    } else {
        quantile(successes + 1.0, failures, 1.0 - significance / 2.0)
    };
    Interval { low, high }
}

/// The mean of independent figures: Student's t interval.
pub fn mean(figures: &[f64], significance: f64) -> Interval {
    let (mean, variance) = moments(figures);
    let count = figures.len() as f64;
    let distribution =
        StudentsT::new(0.0, 1.0, count - 1.0).expect("there are at least two figures");
    let half = distribution.inverse_cdf(1.0 - significance / 2.0) * (variance / count).sqrt();
    Interval { low: mean - half, high: mean + half }
}

/// The mean of the first figure divided by the mean of the second, from pairs measured in
/// independent runs (Cochran 1977, "Sampling techniques", section 6.3). The width of the interval
/// is that of Student's interval for the mean residual, divided by the mean of the second figure.
/// The approximation is good if the second figure varies little or there are many runs.
pub fn ratio(pairs: &[(f64, f64)], significance: f64) -> Interval {
    let (numerator, denominator) =
        pairs.iter().fold((0.0, 0.0), |sum, pair| (sum.0 + pair.0, sum.1 + pair.1));
    let ratio = numerator / denominator;
    let residuals: Vec<f64> = pairs.iter().map(|pair| pair.0 - ratio * pair.1).collect();
    let residual = mean(&residuals, significance);
    let scale = denominator / pairs.len() as f64;
    Interval { low: ratio + residual.low / scale, high: ratio + residual.high / scale }
}

/// The mean of an exponential distribution, from a sample. Twice the sample's sum divided by the
/// mean has a chi-squared distribution with two degrees of freedom per value.
pub fn exponential_mean(spans: &[f64], significance: f64) -> Interval {
    let distribution =
        ChiSquared::new(2.0 * spans.len() as f64).expect("there is at least one figure");
    let twice = 2.0 * spans.iter().sum::<f64>();
    Interval {
        low: twice / distribution.inverse_cdf(1.0 - significance / 2.0),
        high: twice / distribution.inverse_cdf(significance / 2.0),
    }
}

/// The mean and the unbiased variance.
pub fn moments(figures: &[f64]) -> (f64, f64) {
    assert!(figures.len() > 1, "the variance needs at least two figures");
    let count = figures.len() as f64;
    let mean = figures.iter().sum::<f64>() / count;
    let squares: f64 = figures.iter().map(|figure| (figure - mean).powi(2)).sum();
    (mean, squares / (count - 1.0))
}

/// The slope of the least-squares line through points, and its Student's t interval. Returns `None`
/// for fewer than three points or if all have the same x coordinate.
pub fn slope(points: &[(f64, f64)], significance: f64) -> Option<(f64, Interval)> {
    let count = points.len() as f64;
    let (mean_x, mean_y) = points
        .iter()
        .fold((0.0, 0.0), |sum, point| (sum.0 + point.0 / count, sum.1 + point.1 / count));
    let spread: f64 = points.iter().map(|point| (point.0 - mean_x).powi(2)).sum();
    if points.len() < 3 || spread <= 0.0 {
        return None;
    }
    let slope =
        points.iter().map(|point| (point.0 - mean_x) * (point.1 - mean_y)).sum::<f64>() / spread;
    let residual: f64 =
        points.iter().map(|point| (point.1 - mean_y - slope * (point.0 - mean_x)).powi(2)).sum();
    let distribution =
        StudentsT::new(0.0, 1.0, count - 2.0).expect("there are at least three points");
    let half = distribution.inverse_cdf(1.0 - significance / 2.0)
        * (residual / (count - 2.0) / spread).sqrt();
    Some((slope, Interval { low: slope - half, high: slope + half }))
}

/// The p-value of Welch's test (1947) of the hypothesis that two samples have the same mean. The
/// variances may differ. Returns `None` if a sample has fewer than two figures, or if neither
/// sample varies and their means differ.
pub fn welch(one: &[f64], other: &[f64]) -> Option<f64> {
    if one.len() < 2 || other.len() < 2 {
        return None;
    }
    let (mean_one, variance_one) = moments(one);
    let (mean_other, variance_other) = moments(other);
    let share_one = variance_one / one.len() as f64;
    let share_other = variance_other / other.len() as f64;
    let squared_error = share_one + share_other;
    let distance = (mean_one - mean_other).abs();
    if squared_error <= 0.0 {
        return (distance == 0.0).then_some(1.0);
    }
    let part = |share: f64, count: usize| (share / squared_error).powi(2) / (count as f64 - 1.0);
    let freedom = 1.0 / (part(share_one, one.len()) + part(share_other, other.len()));
    // A variance that is not finite has no degrees of freedom, and shows nothing.
    let Ok(distribution) = StudentsT::new(0.0, 1.0, freedom) else { return Some(1.0) };
    Some(2.0 * distribution.sf(distance / squared_error.sqrt()))
}

/// The p-value of Student's test of the hypothesis that paired differences have a mean of 0. It is
/// 1 for fewer than two differences, and 0 if all are the same and not 0.
pub fn paired(differences: &[f64]) -> f64 {
    if differences.len() < 2 {
        return 1.0;
    }
    welch(differences, &[0.0, 0.0]).unwrap_or(0.0)
}

/// The p-value of Fisher's exact test of the hypothesis that two counts have the same probability
/// of success: twice the smaller tail of the hypergeometric distribution.
pub fn fisher(one: Counts, other: Counts) -> f64 {
    let (fewer, more) = if one.share() <= other.share() { (one, other) } else { (other, one) };
    let all: Counts = [one, other].into_iter().sum();
    let ln_tables = ln_binomial(all.trials, all.successes);
    let mut tail = 0.0;
    // The terms fall as successes move from the smaller share to the greater.
    for moved in 0..=fewer.successes.min(more.trials - more.successes).min(FISHER_TERMS_MAX) {
        let ln_ways = ln_binomial(fewer.trials, fewer.successes - moved)
            + ln_binomial(more.trials, more.successes + moved);
        let term = libm::exp(ln_ways - ln_tables);
        tail += term;
        if term <= tail * 1e-12 {
            break;
        }
    }
    (2.0 * tail).min(1.0)
}

/// Seven standard deviations of 10^11 trials, beyond which the terms add nothing.
const FISHER_TERMS_MAX: u64 = 1_000_000;

/// The number of runs with which Student's test finds a difference in four of five experiments.
/// `effect` is the mean difference divided by the standard deviation of one run's difference. The
/// number is infinite if `effect` is 0.
pub fn runs_to_detect(effect: f64, significance: f64) -> f64 {
    let levels = [1.0 - significance / 2.0, POWER];
    let needed = |quantiles: [f64; 2]| ((quantiles[0] + quantiles[1]) / effect).powi(2);
    let by_normal = needed(levels.map(|level| Normal::standard().inverse_cdf(level)));
    if by_normal.is_nan() {
        return f64::INFINITY;
    }
    // Student's quantiles are greater than the normal ones, which matters for few runs.
    let mut runs = by_normal.ceil().max(2.0);
    while runs < NORMAL_RUNS_MIN {
        let distribution = StudentsT::new(0.0, 1.0, runs - 1.0).expect("there are two runs");
        if needed(levels.map(|level| distribution.inverse_cdf(level))) <= runs {
            break;
        }
        runs += 1.0;
    }
    runs
}

/// The probability of finding a real difference that studies are usually planned for.
const POWER: f64 = 0.8;
/// From this many runs, Student's quantiles would add about one per cent.
const NORMAL_RUNS_MIN: f64 = 500.0;

/// Which of several tests are significant, from their p-values. The probability of any false
/// positive is at most `significance` (Holm 1979).
pub fn holm(p_values: &[f64], significance: f64) -> Vec<bool> {
    let mut order: Vec<usize> = (0..p_values.len()).collect();
    order.sort_by(|one, other| p_values[*one].total_cmp(&p_values[*other]));
    let mut rejected = vec![false; p_values.len()];
    for (index, test) in order.iter().enumerate() {
        if p_values[*test] > significance / (p_values.len() - index) as f64 {
            break;
        }
        rejected[*test] = true;
    }
    rejected
}

/// The Kolmogorov–Smirnov test of a sample against the cumulative distribution function `cdf`.
/// Returns the largest distance between `cdf` and the sample's distribution function, and its
/// p-value (Stephens 1970, accurate to two digits for at least eight figures).
pub fn kolmogorov(figures: &[f64], cdf: impl Fn(f64) -> f64) -> (f64, f64) {
    let mut sorted = figures.to_vec();
    sorted.sort_by(f64::total_cmp);
    let count = sorted.len() as f64;
    let gap = |(index, figure): (usize, &f64)| {
        let expected = cdf(*figure);
        ((index + 1) as f64 / count - expected).max(expected - index as f64 / count)
    };
    let distance = sorted.iter().enumerate().map(gap).fold(0.0, f64::max);
    let scaled = (count.sqrt() + 0.12 + 0.11 / count.sqrt()) * distance;
    if scaled < SCALED_MIN {
        return (distance, 1.0);
    }
    let term = |j: i32| (-1_f64).powi(j - 1) * libm::exp(-2.0 * f64::from(j * j) * scaled * scaled);
    let p_value = 2.0 * (1..=TERMS).map(term).sum::<f64>();
    (distance, p_value.clamp(0.0, 1.0))
}

/// Below this scaled distance the p-value is 1 to ten digits, and the series would converge slowly.
const SCALED_MIN: f64 = 0.2;
/// The number of terms of the series. Above [`SCALED_MIN`] the remainder is below e^-32.
const TERMS: i32 = 20;

#[cfg(test)]
mod tests {
    use super::*;

    fn close(interval: Interval, low: f64, high: f64) {
        assert!((interval.low - low).abs() < 0.000_06, "{interval:?} must start at {low}");
        assert!((interval.high - high).abs() < 0.000_06, "{interval:?} must end at {high}");
    }

    /// From R: `binom.test(times, trials, conf.level = 1 -
    /// significance)`. If all trials succeed or all fail, one end is 1 or 0, and the other has a
    /// closed form.
    #[test]
    fn probability_matches_clopper_and_pearson() {
        close(probability(10, 100, 0.05), 0.0490, 0.1762);
        close(probability(0, 10, 0.05), 0.0, 0.3085);
        close(probability(10, 10, 0.05), 0.6915, 1.0);
        close(probability(50, 100, 0.05), 0.3983, 0.6017);
    }

    #[test]
    fn mean_matches_students_t() {
        // The quantile 0.975 with two degrees of freedom is 4.3027, and the standard deviation of
        // 1, 2, 3 is 1.
        close(
            mean(&[1.0, 2.0, 3.0], 0.05),
            2.0 - 4.30265 / 3_f64.sqrt(),
            2.0 + 4.30265 / 3_f64.sqrt(),
        );
    }

    #[test]
    fn ratio_matches_a_calculation_by_hand() {
        close(ratio(&[(1.0, 2.0), (2.0, 4.0), (3.0, 6.0)], 0.01), 0.5, 0.5);
        // With a constant second figure, the interval is that of the mean, scaled.
        close(
            ratio(&[(1.0, 10.0), (2.0, 10.0), (3.0, 10.0)], 0.05),
            0.2 - 0.430265 / 3_f64.sqrt(),
            0.2 + 0.430265 / 3_f64.sqrt(),
        );
        // By hand: 3 over 9, residuals −1/3 and 1/3, and the quantile 0.975 with one degree of
        // freedom is 12.7062.
        let half = 12.7062 * (2.0 / 9.0 / 2.0_f64).sqrt() / 4.5;
        close(ratio(&[(1.0, 4.0), (2.0, 5.0)], 0.05), 1.0 / 3.0 - half, 1.0 / 3.0 + half);
    }

    #[test]
    fn exponential_mean_matches_chi_squared_quantiles() {
        // The quantiles 0.025 and 0.975 with 20 degrees of freedom are 9.59078 and 34.16961.
        close(exponential_mean(&[1.0; 10], 0.05), 20.0 / 34.16961, 20.0 / 9.59078);
    }

    #[test]
    fn slope_matches_least_squares() {
        let (exact, interval) =
            slope(&[(1.0, 5.0), (2.0, 7.0), (4.0, 11.0)], 0.05).expect("three points");
        assert!((exact - 2.0).abs() < 1e-12 && interval.high - interval.low < 1e-9, "{interval:?}");
        // By hand: slope 1.5, residuals 1/6, -1/3, 1/6, and the quantile 0.975 with one degree of
        // freedom is 12.7062.
        let (fitted, interval) =
            slope(&[(0.0, 0.0), (1.0, 1.0), (2.0, 3.0)], 0.05).expect("three points");
        let half = 12.7062 * (1.0 / 6.0 / 2.0_f64).sqrt();
        assert!((fitted - 1.5).abs() < 1e-12);
        close(interval, 1.5 - half, 1.5 + half);
        assert_eq!(slope(&[(1.0, 1.0), (2.0, 2.0)], 0.05), None);
        assert_eq!(slope(&[(1.0, 1.0), (1.0, 2.0), (1.0, 3.0)], 0.05), None);
    }

    /// From R: `t.test(c(1, 2, 3, 4), c(2, 4, 6, 8))$p.value`, t = -1.7321 with 4.4118 degrees of
    /// freedom.
    #[test]
    fn welch_matches_a_reference_value() {
        let p_value =
            welch(&[1.0, 2.0, 3.0, 4.0], &[2.0, 4.0, 6.0, 8.0]).expect("four figures each");
        assert!((p_value - 0.1515).abs() < 0.002, "{p_value}");
        assert_eq!(welch(&[1.0, 1.0], &[1.0, 1.0]), Some(1.0));
        assert_eq!(welch(&[1.0, 1.0], &[1.1, 1.1]), None);
        assert_eq!(welch(&[1.0], &[1.0, 2.0]), None);
    }

    #[test]
    fn figures_that_allow_no_test_show_no_difference() {
        assert_eq!(paired(&[3.0]), 1.0);
        assert_eq!(paired(&[3.0, 3.0]), 0.0);
        assert_eq!(welch(&[1e300, -1e300], &[1.0, 2.0]), Some(1.0));
        assert!(welch(&[1e-100, 2e-100], &[1e-100, 3e-100]) > Some(0.5));
    }

    #[test]
    fn fisher_matches_a_calculation_by_hand() {
        let test = |one: (u64, u64), other: (u64, u64)| {
            fisher(Counts::new(one.0, one.1), Counts::new(other.0, other.1))
        };
        // The lady tasting tea: 17 of 70 tables are at least as extreme on one side.
        assert!((test((3, 4), (1, 4)) - 34.0 / 70.0).abs() < 1e-9);
        assert!((test((0, 4), (4, 4)) - 2.0 / 70.0).abs() < 1e-9);
        assert_eq!(test((5, 10), (50, 100)), 1.0);
        assert_eq!(test((0, 0), (3, 4)), 1.0);
        assert!(test((500_000, 1_000_000), (510_000, 1_000_000)) < 1e-40);
    }

    #[test]
    fn a_share_respects_its_counts_and_stays_between_0_and_1() {
        let everything = Interval { low: 0.0, high: 1.0 };
        close(share(&[Counts::new(0, 5); 2], 0.05), 0.0, 0.3085);
        close(share(&[Counts::new(5, 50); 2], 0.05), 0.0490, 0.1762);
        assert_eq!(share(&[Counts::new(1, 10), Counts::new(6, 10)], 0.05), everything);
        assert_eq!(share(&[Counts::new(0, 0); 2], 0.05), everything);
        assert_eq!(share(&[Counts::new(1, 10)], 0.05), everything);
        assert!(everything.is_too_wide_to_test(0.3));
        assert!(!Interval { low: 0.2, high: 0.4 }.is_too_wide_to_test(0.3));
        assert!(!Interval { low: 0.4, high: 1.0 }.is_too_wide_to_test(0.3), "it refutes");
    }

    /// The usual tables of a paired test at 5 % with a power of 80 %.
    #[test]
    fn smaller_effects_need_more_runs() {
        let runs = [1.0, 0.5, f64::INFINITY, 0.0].map(|effect| runs_to_detect(effect, 0.05));
        assert_eq!(runs, [10.0, 34.0, 2.0, f64::INFINITY]);
    }

    #[test]
    fn holm_limits_false_positives() {
        assert_eq!(holm(&[0.01, 0.04, 0.03], 0.05), [true, false, false]);
        assert_eq!(holm(&[0.01, 0.02, 0.03], 0.05), [true, true, true]);
        assert_eq!(holm(&[0.04], 0.05), [true]);
    }

    #[test]
    fn kolmogorov_rejects_only_the_wrong_distribution() {
        let figures: Vec<f64> =
            (0..1_000).map(|index| (f64::from(index) + 0.5) / 1_000.0).collect();
        let (distance, p_value) = kolmogorov(&figures, |figure| figure);
        assert!((distance - 0.0005).abs() < 1e-9, "{distance}");
        assert!(p_value > 0.99, "{p_value}");
        // The asymptotic critical value at 1 per cent is 1.628 over the root of the count.
        let (distance, p_value) = kolmogorov(&figures, |figure| (figure + 0.051).min(1.0));
        assert!((distance - 0.0515).abs() < 1e-9, "{distance}");
        assert!((0.005..0.011).contains(&p_value), "{p_value}");
        assert!(kolmogorov(&figures, |figure| figure * figure).1 < 1e-9);
    }
}
