//! Fits a line to a node's traffic against the load, and finds where two cases change places.

use std::collections::BTreeMap;

use crate::sample::estimate;
use crate::summary::{CostLine, Estimate};

/// The runs at one load.
pub(super) struct Load {
    /// The rate that the axis sets.
    pub(super) rate: f64,
    pub(super) by_seed: BTreeMap<u64, Point>,
}

/// What a run has measured, per second.
#[derive(Clone, Copy)]
pub(super) struct Point {
    /// The transactions that arrived. Chance makes them differ from the rate.
    pub(super) transactions: f64,
    /// The bytes that a node sent.
    pub(super) bytes: f64,
}

impl Load {
    pub(super) fn mean(&self) -> Point {
        let count = self.by_seed.len() as f64;
        let mean = |of: fn(&Point) -> f64| self.by_seed.values().map(of).sum::<f64>() / count;
        Point { transactions: mean(|it| it.transactions), bytes: mean(|it| it.bytes) }
    }
}

/// The line through as many of the highest loads as one fits. The lowest go first, because
/// validators rest between rare transactions. `loads` are in ascending order.
pub(super) fn line(loads: &[Load], doubt: f64) -> Option<CostLine> {
    (0..loads.len()).find_map(|first| line_through(&loads[first..], doubt))
}

/// Each seed has a line of its own, and their mean must meet the mean at every load.
fn line_through(loads: &[Load], doubt: f64) -> Option<CostLine> {
    let [lowest, between @ .., highest] = loads else { return None };
    let apart = lowest.rate * STEP_MIN..=highest.rate / STEP_MIN;
    if !between.iter().any(|load| apart.contains(&load.rate)) {
        return None;
    }
    let of_seed = |seed: &u64| {
        let points = loads.iter().map(|load| load.by_seed.get(seed).copied());
        Some(least_squares(&points.collect::<Option<Vec<Point>>>()?))
    };
    let (fixed, marginal): (Vec<f64>, Vec<f64>) = lowest.by_seed.keys().filter_map(of_seed).unzip();
    if fixed.is_empty() || !fixed.iter().all(|it| it.is_finite()) {
        return None;
    }
    let [fixed, marginal] = [fixed, marginal].map(|values| estimate(&values, doubt));
    // Chance can put a small fixed part below 0. The line must then fit without one.
    let [mean, low, high] = [fixed.mean, fixed.low, fixed.high].map(|it| it.max(0.0));
    let fixed = Estimate { mean, low, high, ..fixed };
    let is_met = |Point { transactions, bytes }| {
        (fixed.mean + marginal.mean * transactions - bytes).abs() <= TOLERANCE * bytes
    };
    let fits = marginal.mean > 0.0 && loads.iter().map(Load::mean).all(is_met);
    fits.then_some(CostLine { fixed, marginal, load_min: lowest.rate, load_max: highest.rate })
}

/// The intercept and the slope with the least squares of relative errors. Absolute errors would
/// leave the line to the highest load.
fn least_squares(points: &[Point]) -> (f64, f64) {
    let sum = |term: &dyn Fn(&Point) -> f64| {
        points.iter().map(|it| term(it) / it.bytes.powi(2)).sum::<f64>()
    };
    let weight = sum(&|_| 1.0);
    let transactions = sum(&|it| it.transactions) / weight;
    let bytes = sum(&|it| it.bytes) / weight;
    let slope = sum(&|it| (it.transactions - transactions) * (it.bytes - bytes))
        / sum(&|it| (it.transactions - transactions).powi(2));
    (bytes - slope * transactions, slope)
}

/// Where `one` begins to send less than `other`: the interpolated load, and the measured loads
/// around it. Loads at which they are within the margin decide nothing.
pub(super) fn undercuts(one: &[Load], other: &[Load]) -> Vec<(f64, [f64; 2])> {
    let excess = |load: &Load| {
        let rival = bytes_at(other, load.rate)?;
        let excess = bytes_at(one, load.rate)? - rival;
        (excess.abs() > MARGIN * rival).then_some((load.rate, excess))
    };
    let excesses = Vec::from_iter(one.iter().filter_map(excess));
    let mut found = Vec::new();
    for (&(low, before), &(high, after)) in excesses.iter().zip(excesses.iter().skip(1)) {
        if before > 0.0 && after < 0.0 {
            found.push((low + (high - low) * before / (before - after), [low, high]));
        }
    }
    found
}

/// The points between which [`undercuts`] interpolates.
pub(super) fn curve(loads: &[Load]) -> Vec<(f64, f64)> {
    loads.iter().filter_map(|load| Some((load.rate, bytes_at(loads, load.rate)?))).collect()
}

/// The traffic at one of the loads, had exactly its rate arrived. The neighbouring loads say what a
/// transaction more or less costs.
fn bytes_at(loads: &[Load], rate: f64) -> Option<f64> {
    let index = loads.iter().position(|load| load.rate == rate)?;
    let around = [index.saturating_sub(1), index, (index + 1).min(loads.len() - 1)];
    let [below, own, above] = around.map(|index| loads[index].mean());
    let slope = (above.bytes - below.bytes) / (above.transactions - below.transactions);
    slope.is_finite().then_some(own.bytes + slope * (rate - own.transactions))
}

/// Rivals whose traffic differs by at most this share have no order.
const MARGIN: f64 = 0.1;
/// A line misses the traffic at a load by at most this share.
pub(crate) const TOLERANCE: f64 = 0.05;
/// A third load tests a line only if it differs from both ends by this factor.
const STEP_MIN: f64 = 1.25;
