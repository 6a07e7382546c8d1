//! An axis of a plot: its range, and ticks at round numbers whose labels have room.

use super::drawing::GAP;
use super::text::{self, LINE};

/// A linear or logarithmic axis.
pub(super) struct Scale {
    pub(super) low: f64,
    pub(super) high: f64,
    is_log: bool,
    /// Whether a logarithmic axis has a tick for 0 at its lower end.
    pub(super) has_zero: bool,
    /// The values that are the ticks if their labels have room.
    preferred: Vec<f64>,
}

/// A label, and its distance from the lower end of the axis.
pub(super) struct Tick {
    pub(super) offset: i32,
    pub(super) label: String,
}

impl Scale {
    /// An axis for what was set, with room on both sides. If it has only a few different values,
    /// these are its ticks. Values that are not round are taken to be results.
    pub(super) fn of_settings(values: &[f64], is_log: bool) -> Self {
        let scale = Self::around(values, is_log);
        let mut preferred = values.to_vec();
        preferred.retain(|value| (scale.low..=scale.high).contains(value));
        preferred.sort_by(f64::total_cmp);
        preferred.dedup();
        let is_round = |value: &f64| label(*value, false).len() <= SETTING_LETTERS_MAX;
        if !preferred.iter().all(is_round) {
            return Self::of_results(values, is_log, false);
        }
        if preferred.len() > SETTINGS_MAX {
            preferred.clear();
        }
        Self { preferred, ..scale }
    }

    /// An axis for what was measured. A linear one includes 0, and a logarithmic one sets 0 apart
    /// if `has_zero` is true.
    pub(super) fn of_results(values: &[f64], is_log: bool, has_zero: bool) -> Self {
        let mut scale = Self::around(&[values, &[0.0]].concat(), is_log);
        if is_log && has_zero {
            scale.has_zero = true;
            scale.low /= (scale.high / scale.low).powf(0.2);
        } else if is_log {
            // The lowest values need a tick below them, unless that wastes much of the axis.
            let power = 10_f64.powf(scale.low.log10().floor());
            if scale.low < 3.0 * power && scale.high > 100.0 * power {
                scale.low = power * 0.999;
            }
        } else if values.iter().all(|value| *value >= 0.0) {
            scale.low = scale.low.max(0.0);
        }
        scale
    }

    /// A linear axis with exactly these ends.
    pub(super) const fn between(low: f64, high: f64) -> Self {
        Self { low, high, is_log: false, has_zero: false, preferred: Vec::new() }
    }

    /// The distance of a value from the lower end, on an axis of this length.
    pub(super) fn offset(&self, value: f64, length: i32) -> i32 {
        let scaled =
            |value: f64| if self.is_log { value.max(f64::MIN_POSITIVE).ln() } else { value };
        let share = (scaled(value) - scaled(self.low)) / (scaled(self.high) - scaled(self.low));
        (share.clamp(0.0, 1.0) * f64::from(length)).round() as i32
    }

    pub(super) fn horizontal_ticks(&self, length: i32) -> Vec<Tick> {
        self.ticks(length, |label| text::width(label) + 2 * GAP)
    }

    pub(super) fn vertical_ticks(&self, length: i32) -> Vec<Tick> {
        self.ticks(length, |_| LINE + 2)
    }

    /// The offsets of the small ticks that show an axis to be logarithmic.
    pub(super) fn minor_offsets(&self, length: i32) -> Vec<i32> {
        let decades = (self.high / self.low).log10();
        if !self.is_log || f64::from(length) < decades * DECADE_LENGTH_MIN {
            return Vec::new();
        }
        let values = self.multiples(&[1, 2, 3, 4, 5, 6, 7, 8, 9], 1);
        values.into_iter().map(|value| self.offset(value, length)).collect()
    }

    /// The finest ticks whose labels have room. `room` says how much of the axis a label takes.
    fn ticks(&self, length: i32, room: impl Fn(&str) -> i32) -> Vec<Tick> {
        let fit = |one: &Tick, next: &Tick| {
            2 * (next.offset - one.offset) >= room(&one.label) + room(&next.label)
        };
        let mut ticks: Vec<Tick> = Vec::new();
        for values in self.choices().into_iter().filter(|values| !values.is_empty()) {
            let is_large = values.iter().any(|value| value.abs() >= PREFIX_MIN);
            let values = self.has_zero.then_some(0.0).into_iter().chain(values);
            let tick = |it| Tick { offset: self.offset(it, length), label: label(it, is_large) };
            ticks = values.map(tick).collect();
            if ticks.windows(2).all(|pair| fit(&pair[0], &pair[1])) {
                break;
            }
        }
        ticks.dedup_by(|next, one| !fit(one, next));
        ticks
    }

    /// Sets of ticks, from the best to the sparsest.
    fn choices(&self) -> Vec<Vec<f64>> {
        let mut choices = Vec::new();
        let decades = (self.high / self.low).log10();
        if self.is_log && decades >= 0.8 {
            if decades < 2.5 {
                choices.push(self.multiples(&[1, 2, 5], 1));
                choices.push(self.multiples(&[1, 3], 1));
            }
            choices.extend((1..=8).map(|stride| self.multiples(&[1], stride)));
        } else {
            choices.extend([7.0, 5.0, 3.5, 2.5].map(|count| self.steps(count)));
        }
        choices.retain(|values| (2..=TICKS_MAX).contains(&values.len()));
        choices.insert(0, self.preferred.clone());
        choices
    }

    /// At most about `count` multiples of 1, 2 or 5 times a power of ten.
    fn steps(&self, count: f64) -> Vec<f64> {
        let least = (self.high - self.low) / count;
        let power = 10_f64.powf(least.log10().floor());
        let step = [1.0, 2.0, 5.0].map(|it| it * power).into_iter().find(|step| *step >= least);
        let step = step.unwrap_or(10.0 * power);
        let counts = (self.low / step).ceil() as i64..=(self.high / step).floor() as i64;
        counts.take(TICKS_MAX).map(|count| count as f64 * step).collect()
    }

    /// These multiples of every `stride`-th power of ten.
    fn multiples(&self, factors: &[i32], stride: i32) -> Vec<f64> {
        let [low, high] = [self.low, self.high].map(|end| end.log10().clamp(-300.0, 300.0));
        // The lowest part belongs to the tick for 0.
        let low = if self.has_zero { low + (high - low) / 6.0 } else { low };
        let powers = (low.floor() as i32..=high.floor() as i32).filter(|it| it % stride == 0);
        let values = powers
            .flat_map(|power| factors.iter().map(move |it| f64::from(*it) * 10_f64.powi(power)));
        values.filter(|value| (low..=high).contains(&value.log10())).collect()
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
        let room = if high > low { (high - low) * 0.06 } else { high.abs().max(1.0) / 2.0 };
        let [low, high] =
            [low - room, high + room].map(|end| if is_log { 10_f64.powf(end) } else { end });
        Self { low, high, is_log, has_zero: false, preferred: Vec::new() }
    }
}

/// A logarithmic axis spans at most this many powers of ten.
const DECADES_MAX: f64 = 16.0;
/// A power of ten needs this length to have small ticks.
const DECADE_LENGTH_MIN: f64 = 70.0;
const TICKS_MAX: usize = 9;
/// An axis with more values than this, or with longer ones, has round numbers as ticks.
const SETTINGS_MAX: usize = 8;
const SETTING_LETTERS_MAX: usize = 7;
/// An axis that reaches this value counts in k, M and G.
const PREFIX_MIN: f64 = 1e4;

/// A number without the noise of arithmetic. With `has_prefix`, 20000 is `20k`.
pub(super) fn label(value: f64, has_prefix: bool) -> String {
    let rounded = |value: f64| format!("{value:.8e}").parse().unwrap_or(value);
    let value: f64 = rounded(value);
    let prefixes = [(1e9_f64, "G"), (1e6, "M"), (1e3, "k")];
    let prefix = prefixes.into_iter().find(|(unit, _)| (*unit..unit * 1e3).contains(&value.abs()));
    match prefix.filter(|_| has_prefix) {
        Some((unit, prefix)) => format!("{}{prefix}", rounded(value / unit)),
        None if value == 0.0 => "0".to_owned(),
        None if (1e-4..1e7).contains(&value.abs()) => value.to_string(),
        None => format!("{value:e}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(scale: &Scale, length: i32) -> String {
        Vec::from_iter(scale.horizontal_ticks(length).into_iter().map(|it| it.label)).join(" ")
    }

    #[test]
    fn a_short_axis_has_fewer_ticks() {
        let scale = Scale::of_results(&[125_000.0], false, false);
        assert_eq!(labels(&scale, 900), "0 20k 40k 60k 80k 100k 120k");
        assert_eq!(labels(&scale, 300), "0 50k 100k");
    }

    #[test]
    fn a_logarithmic_axis_says_that_its_end_is_zero() {
        assert_eq!(labels(&Scale::of_results(&[1.0, 1e3], true, true), 900), "0 1 10 100 1000");
    }

    #[test]
    fn ticks_are_round_numbers_at_any_magnitude() {
        for (power, is_log) in (-12..22).flat_map(|power| [(power, false), (power, true)]) {
            let values = [0.3, 700.0].map(|value| value * 10_f64.powi(power));
            let ticks = Scale::of_results(&values, is_log, false).vertical_ticks(500);
            let labels = Vec::from_iter(ticks.iter().map(|tick| &tick.label));
            assert!(labels.len() >= 3 && labels.iter().all(|it| it.len() <= 7), "{labels:?}");
        }
    }
}
