//! The fields of a load that vary its pace: `changes` and `times`.

use std::io;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_machine::Time;
use synod_sim::model::{ModelError, Span};
use synod_tables::{Choices, arrivals};

use super::{Arrivals, Bundle, LoadConfig, RATE_MAX};
use crate::terms::Pace;
use crate::{Load, ScenarioError};

/// A change of the rate of an open loop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct RateChange {
    /// The time of the change, counted from the start of the run.
    pub at: Span,
    /// The mean number of transactions per second from then on. With 0, the load pauses.
    pub rate: f64,
}

impl LoadConfig {
    /// The highest rate of the open loop in transactions per second, if it has a `rate`.
    pub fn rate_max(&self) -> Option<f64> {
        Some(self.changes.iter().map(|change| change.rate).fold(self.rate?, f64::max))
    }

    /// The expected number of transactions up to `end`, which only rates tell.
    pub(super) fn transactions_until(&self, end: Span) -> f64 {
        let ends = self.changes.iter().map(|change| change.at.min(end)).chain([end]);
        let secs = |from: Span, until: Span| (until.secs() - from.secs()).max(0.0);
        self.rates().zip(ends).map(|(it, until)| it.rate * secs(it.at, until)).sum()
    }

    /// Checks `changes` and `times`, without reading the file.
    pub(super) fn check_pace(&self) -> Result<(), ScenarioError> {
        if !self.changes.is_empty() && self.rate.is_none() {
            let expected = "none without `rate`, which is the rate before the first change";
            return Err(ScenarioError::field("changes", expected, self.changes.len()));
        }
        for (index, (change, before)) in self.changes.iter().zip(self.rates()).enumerate() {
            if change.at <= before.at {
                let what = if index == 0 { "`from`" } else { "the change before it" };
                let expected = format!("a time after {what}, which is {}", before.at);
                let field = format!("changes[{index}].at");
                return Err(ScenarioError::field(field, expected, change.at));
            }
            if !(0.0..=RATE_MAX).contains(&change.rate) {
                let expected = format!("a number of transactions per second from 0 to {RATE_MAX}");
                let field = format!("changes[{index}].rate");
                return Err(ScenarioError::field(field, expected, change.rate));
            }
        }
        if self.times.is_none() {
            return Ok(());
        }
        if self.rate.is_some() || self.clients.is_some() {
            let other = if self.rate.is_some() { "rate" } else { "clients" };
            let expected = format!("either `times` or `{other}`");
            return Err(ScenarioError::field("times", expected, "both"));
        }
        Ok(())
    }

    /// Refuses what needs a rate, beside a file that has the time of each transaction.
    fn check_listed(&self) -> Result<(), ScenarioError> {
        if self.arrivals != Arrivals::default() {
            let expected = "none with `times`, because the file has the times";
            return Err(ScenarioError::field("arrivals", expected, "constant"));
        }
        if self.bundle == Some(Bundle::Auto) {
            let expected = "a number with `times`, because the file states no rate";
            return Err(ScenarioError::field("bundle", expected, Bundle::Auto));
        }
        Ok(())
    }

    /// The pace of a checked load. Unless it is steady, this sets the rate of `load` to its mean.
    pub(super) fn pace(
        &self,
        load: &mut Load,
        read: &dyn Fn(&str) -> io::Result<String>,
        warnings: &mut Vec<String>,
    ) -> Result<Pace, ScenarioError> {
        if let Some(name) = &self.times {
            let (path, choices) = Choices::split(name);
            let error =
                |reason| ScenarioError::Network(ModelError::File { path: path.to_owned(), reason });
            let text = read(path).map_err(|it| error(it.to_string()))?;
            let times = arrivals::read(&text, choices, TIMES_MAX, RATE_MAX);
            let arrivals::Times { nanos, rates, warnings: mut of_file } =
                times.map_err(|it| error(it.to_string()))?;
            let pace = if let Some(rates) = rates {
                changing(&nanos, &rates, load, &mut of_file).map_err(error)?
            } else {
                self.check_listed().map_err(|error| error.within("load"))?;
                self.listed(nanos, load, &mut of_file).map_err(error)?
            };
            warnings.extend(of_file.iter().map(|warning| format!("{path}: {warning}")));
            return Ok(pace);
        }
        if self.changes.is_empty() {
            return Ok(Pace::Steady);
        }
        let until = Span::from_nanos(load.until.0);
        if let Some(late) = self.changes.iter().find(|change| change.at > until) {
            warnings.push(format!(
                "load.changes: the load ends at {until}, before the change at {}",
                late.at
            ));
        }
        if until > self.from {
            load.rate = self.transactions_until(until) / load.until.since(load.from).as_secs_f64();
        }
        let rates = self.rates().map(|it| (Time(it.at.nanos()), it.rate));
        Ok(Pace::Changing(Arc::new(rates.collect())))
    }

    /// The pace of a file of times.
    fn listed(
        &self,
        mut nanos: Vec<u64>,
        load: &mut Load,
        warnings: &mut Vec<String>,
    ) -> Result<Pace, String> {
        let length = Span::from_nanos(load.until.0 - load.from.0);
        let count = nanos.partition_point(|time| *time <= length.nanos());
        let bundle = self.bundle_size() as usize;
        if count < bundle {
            return Err(format!(
                "the load lasts {length} and needs at least {bundle} of the times, but {count} are \
                 within it; times without a unit are seconds after `load.from`"
            ));
        }
        if count < nanos.len() {
            warnings.push(format!(
                "the load lasts {length}, so only {count} of {} times are used",
                nanos.len()
            ));
        }
        nanos.truncate(count);
        load.rate = count as f64 / Span::from_nanos(nanos[count - 1]).secs().max(1.0);
        Ok(Pace::Listed(nanos.into()))
    }

    /// The first rate and its changes.
    fn rates(&self) -> impl Iterator<Item = RateChange> + '_ {
        let first = RateChange { at: self.from, rate: self.rate.unwrap_or_default() };
        [first].into_iter().chain(self.changes.iter().copied())
    }
}

/// The pace of a file of rates, each of which holds from its time in `nanos` on.
fn changing(
    nanos: &[u64],
    rates: &[f64],
    load: &mut Load,
    warnings: &mut Vec<String>,
) -> Result<Pace, String> {
    let length = Span::from_nanos(load.until.0 - load.from.0);
    let count = nanos.partition_point(|time| *time < length.nanos());
    if rates[..count].iter().all(|rate| *rate == 0.0) {
        return Err(format!(
            "the load lasts {length}, and no rate above 0 begins within it; times without a unit \
             are seconds after `load.from`"
        ));
    }
    let last_rate = rates[count - 1];
    let rest = Span::from_nanos(length.nanos() - nanos[count - 1]);
    let longest_step = nanos.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(u64::MAX);
    if nanos.last().is_some_and(|time| *time > length.nanos()) {
        let all = rates.len();
        warnings.push(format!("the load lasts {length}, so only {count} of {all} rates are used"));
    } else if last_rate > 0.0 && rest.nanos() > longest_step {
        warnings.push(format!(
            "the last rate, {last_rate} tx/s, holds for the remaining {rest} of the load; to end \
             it earlier, add a row with the rate 0"
        ));
    }
    let mut steps = Vec::new();
    steps.try_reserve_exact(count + 1).map_err(|_| "the rates do not fit into the memory")?;
    steps.push((load.from, 0.0));
    steps
        .extend(nanos[..count].iter().zip(rates).map(|(at, rate)| (Time(load.from.0 + at), *rate)));
    let pace = Pace::Changing(Arc::new(steps));
    load.rate = pace.count(load, load.until) / length.secs();
    Ok(pace)
}

/// The maximum number of times in a file. They take 80 MB.
const TIMES_MAX: usize = 10_000_000;
