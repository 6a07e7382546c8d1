//! An axis of a plot: its range, and ticks at round numbers.

use std::ops::Range;

use plotters::coord::ranged1d::{KeyPointHint, NoDefaultFormatting, Ranged, ValueFormatter};

use crate::words::number;

/// A linear or logarithmic axis.
pub(super) struct Scale {
    pub(super) low: f64,
    pub(super) high: f64,
    is_log: bool,
    ticks: Vec<(f64, String)>,
}

impl Scale {
    /// An axis with room on both sides. If it has only a few different values, these are its ticks.
    pub(super) fn horizontal(values: &[f64], is_log: bool) -> Self {
        let mut scale = Self::around(values, is_log);
        let mut values: Vec<f64> = values
            .iter()
            .copied()
            .filter(|value| (scale.low..=scale.high).contains(value))
            .collect();
        values.sort_by(f64::total_cmp);
        values.dedup();
        let is_apart = values
            .windows(2)
            .all(|pair| scale.position(pair[1]) - scale.position(pair[0]) >= TICK_DISTANCE_MIN);
        if is_apart && !values.is_empty() {
            scale.ticks = values.into_iter().map(|value| (value, number(value))).collect();
        }
        scale
    }

    /// An axis with room above, and below unless it begins at 0.
    pub(super) fn vertical(values: &[f64], is_log: bool) -> Self {
        let scale = Self::around(values, is_log);
        let low =
            if values.iter().all(|value| *value >= 0.0) { scale.low.max(0.0) } else { scale.low };
        Self { low, ..scale }
    }

    /// An axis with a name at each of the positions 0, 1, 2 and so on.
    pub(super) fn of_names(names: &[String]) -> Self {
        let ticks =
            names.iter().enumerate().map(|(index, name)| (index as f64, name.clone())).collect();
        Self { low: -0.5, high: names.len() as f64 - 0.5, is_log: false, ticks }
    }

    pub(super) fn labels(&self) -> impl Iterator<Item = &str> {
        self.ticks.iter().map(|(_, label)| label.as_str())
    }

    fn around(values: &[f64], is_log: bool) -> Self {
        let scaled = values
            .iter()
            .map(|value| if is_log { value.log10() } else { *value })
            .filter(|it| it.is_finite());
        let (low, high) = scaled
            .fold((f64::MAX, f64::MIN), |(low, high), value| (low.min(value), high.max(value)));
        let (low, high) = if low > high {
            (0.0, 1.0)
        } else {
            (if is_log { low.max(high - DECADES_MAX) } else { low }, high)
        };
        let room = if high > low { (high - low) * 0.05 } else { high.abs().max(1.0) / 2.0 };
        let low = low - room;
        let high = high + room;
        let ticks = if is_log { log_ticks(low, high) } else { linear_ticks(low, high) };
        let [low, high] = [low, high].map(|end| if is_log { 10_f64.powf(end) } else { end });
        Self {
            low,
            high,
            is_log,
            ticks: ticks.into_iter().map(|tick| (tick, number(tick))).collect(),
        }
    }

    /// Where a value lies, from 0 to 1.
    fn position(&self, value: f64) -> f64 {
        let scaled =
            |value: f64| if self.is_log { value.max(f64::MIN_POSITIVE).ln() } else { value };
        ((scaled(value) - scaled(self.low)) / (scaled(self.high) - scaled(self.low)))
            .clamp(0.0, 1.0)
    }
}

/// The labels of two ticks need this share of an axis between them.
const TICK_DISTANCE_MIN: f64 = 0.09;
/// A logarithmic axis spans at most this many powers of ten.
const DECADES_MAX: f64 = 16.0;

/// Three to seven multiples of 1, 2 or 5 times a power of ten.
fn linear_ticks(low: f64, high: f64) -> Vec<f64> {
    let power = 10_f64.powf(((high - low) / 7.0).log10().floor());
    let step = [1.0, 2.0, 5.0]
        .map(|factor| factor * power)
        .into_iter()
        .find(|step| (high - low) / step <= 7.0);
    let step = step.unwrap_or(10.0 * power);
    ((low / step).ceil() as i64..=(high / step).floor() as i64)
        .map(|count| count as f64 * step)
        .collect()
}

/// Powers of ten between two logarithms: with 2 and 5 times each if there are few, and not all if
/// there are many.
fn log_ticks(low: f64, high: f64) -> Vec<f64> {
    if high - low < 0.8 {
        return linear_ticks(10_f64.powf(low), 10_f64.powf(high));
    }
    let factors: &[f64] = if high - low < 2.5 { &[1.0, 2.0, 5.0] } else { &[1.0] };
    let stride = ((high - low) / 7.0).ceil() as i32;
    let powers = (low.floor() as i32..=high.floor() as i32).filter(|power| power % stride == 0);
    let ticks =
        powers.flat_map(|power| factors.iter().map(move |factor| factor * 10_f64.powi(power)));
    ticks.filter(|tick| (low..=high).contains(&tick.log10())).collect()
}

impl Ranged for Scale {
    type FormatOption = NoDefaultFormatting;
    type ValueType = f64;

    fn map(&self, value: &f64, (from, to): (i32, i32)) -> i32 {
        from + (self.position(*value) * f64::from(to - from)).round() as i32
    }

    fn key_points<Hint: KeyPointHint>(&self, hint: Hint) -> Vec<f64> {
        self.ticks
            .iter()
            .map(|(tick, _)| *tick)
            .filter(|_| !hint.weight().allow_light_points())
            .collect()
    }

    fn range(&self) -> Range<f64> {
        self.low..self.high
    }
}

impl ValueFormatter<f64> for Scale {
    fn format_ext(&self, value: &f64) -> String {
        self.ticks
            .iter()
            .find(|(tick, _)| tick == value)
            .map(|(_, label)| label.clone())
            .unwrap_or_default()
    }
}
