//! Reads the options of a run.

use std::time::Duration;

use synod_machine::Decimal;
use synod_sim::model::Span;

use super::{Setup, SetupError, list};
use crate::classic::{Param, Values};
use crate::faults::{Arrival, Delay, Episode, When};
use crate::model::Failures;
use crate::process::Id;

/// The time for which a node is down, if its model lets it return and nothing else is said.
const DOWNTIME: Duration = Duration::from_secs(30);
/// The longest time in an option. Protocols that never rest would take long to get through more.
const TIME_MAX: Duration = Duration::from_secs(120);

impl Setup {
    pub(super) fn set(&mut self, option: &str, value: &str) -> Result<(), SetupError> {
        let plain = value.trim().to_lowercase();
        let result = match option {
            "arrivals" => self.set_arrivals(&plain),
            "set" => self.set_param(&plain),
            _ => self.try_set(option, &plain).map_err(|expected| (None, expected)),
        };
        result.map_err(|(item, expected)| SetupError {
            option: option.to_owned(),
            got: value.to_owned(),
            item,
            expected,
        })
    }

    /// The error says what was expected.
    fn try_set(&mut self, option: &str, value: &str) -> Result<(), String> {
        let returns = matches!(self.classic.model.failures, Failures::Recover(_));
        match option {
            "amnesia" => self.faults.amnesia = true,
            "crash" => self.faults.crashes.push(self.episode(value, returns.then_some(DOWNTIME))?),
            "delay" => {
                let (least, most) = value.split_once("..").unwrap_or((value, value));
                let delay = time(least)
                    .zip(time(most))
                    .map(|(min, max)| Delay { min, max })
                    .filter(|delay| !delay.min.is_zero() && delay.min <= delay.max);
                self.faults.delay = delay.ok_or(
                    "a time above 0 and up to 2min, such as 20ms, or a range such as 5ms..80ms",
                )?;
            }
            "drift" => {
                self.faults.drift =
                    share(value).filter(|drift| *drift <= 0.5).ok_or("a share up to 50%")?
            }
            "loss" => self.faults.loss = share(value).ok_or("a share such as 0.1 or 10%")?,
            "nodes" => {
                let sizes = &self.classic.sizes;
                let nodes = value.parse().ok().filter(|nodes| sizes.contains(nodes));
                self.nodes = nodes.ok_or(format!(
                    "{} to {} nodes for {}",
                    sizes.start(),
                    sizes.end(),
                    self.classic.name
                ))?;
            }
            "omit" => self.faults.omitters = self.node_list(value)?,
            "partition" => self.faults.partitions.push(self.episode(value, Some(DOWNTIME))?),
            "pause" => self.faults.pauses.push(self.episode(value, Some(Duration::from_secs(1)))?),
            "reorder" => self.faults.reorder = true,
            "traitors" if !self.classic.has_traitors => {
                let playing: Vec<_> =
                    crate::all().filter(|it| it.has_traitors).map(|it| it.name).collect();
                return Err(format!("a classic that can play traitors: {}", playing.join(", ")));
            }
            "traitors" => {
                let last = value.parse().ok().filter(|count| *count <= self.nodes);
                let last = last.map(|count: usize| (self.nodes - count..self.nodes).collect());
                self.faults.traitors = last.map_or_else(|| self.node_list(value), Ok)?;
            }
            _ => return Err("an option of `synod classic`".to_owned()),
        }
        Ok(())
    }

    /// The error has the wrong item, if one is to blame, and what was expected.
    fn set_param(&mut self, assignment: &str) -> Result<(), (Option<String>, String)> {
        let (name, value) = assignment.split_once('=').unwrap_or((assignment, ""));
        let params = self.classic.params;
        let Some(Param { name, values, .. }) = params.iter().find(|it| it.name == name.trim())
        else {
            let names: Vec<_> = params.iter().map(|param| param.name).collect();
            let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            let classic = self.classic.name;
            return Err((
                None,
                format!("NAME=VALUE with a parameter of {classic}, which has {names}"),
            ));
        };
        let value = value.trim();
        let value = match values {
            Values::List(_) => list::normalised(value)?,
            Values::Numbers(range) => match value.parse() {
                Ok(number) if range.contains(&number) => number.to_string(),
                _ => {
                    return Err((
                        None,
                        format!("a number from {} to {}", range.start(), range.end()),
                    ));
                }
            },
            Values::Words(words) if words.contains(&value) => value.to_owned(),
            Values::Words(words) => return Err((None, format!("one of {}", words.join(", ")))),
        };
        self.params.insert(name, value);
        Ok(())
    }

    /// Reads a list of `FROM:TO[:KIND]`.
    fn set_arrivals(&mut self, text: &str) -> Result<(), (Option<String>, String)> {
        let read = |item: &str| {
            let (from, to, kind) = match item.split(':').collect::<Vec<_>>()[..] {
                [from, to] => (from, to, None),
                [from, to, kind] => (from, to, Some(kind.to_owned())),
                _ => return Err("SENDER:RECEIVER, or SENDER:RECEIVER:KIND".to_owned()),
            };
            Ok(Arrival { from: self.node(from)?, to: self.node(to)?, kind })
        };
        let items = list::normalised(text)?;
        let arrivals =
            items.split(',').map(|it| read(it).map_err(|why| (Some(it.to_owned()), why)));
        self.faults.arrivals = arrivals.collect::<Result<_, _>>()?;
        Ok(())
    }

    /// Reads `NODES[@TIME|@MOMENT][+TIME|+forever]`.
    fn episode(&self, text: &str, usual_length: Option<Duration>) -> Result<Episode, String> {
        let (text, lasts) = match text.split_once('+') {
            None => (text, usual_length),
            Some((text, "forever")) => (text, None),
            Some((text, lasts)) => {
                (text, Some(time(lasts).ok_or("a time up to 2min, or `forever`, after the +")?))
            }
        };
        let (nodes, begins) = text.split_once('@').unwrap_or((text, "0ms"));
        let moment = self
            .classic
            .moments
            .iter()
            .find(|moment| **moment == begins)
            .map(|moment| When::Moment(moment));
        let begins = moment.or_else(|| time(begins).map(When::At)).ok_or_else(|| {
            match self.classic.moments {
                [] => "a time up to 2min after the @".to_owned(),
                moments => format!(
                    "a time up to 2min after the @, or one of the moments {}",
                    moments.join(", ")
                ),
            }
        })?;
        Ok(Episode { nodes: self.node_list(nodes)?, begins, lasts })
    }

    fn node_list(&self, text: &str) -> Result<Vec<Id>, String> {
        let nodes = text.split(',').map(|name| self.node(name.trim())).collect::<Result<_, _>>();
        let mut nodes: Vec<Id> = nodes.map_err(|expected| expected + ", separated by commas")?;
        nodes.sort_unstable();
        nodes.dedup();
        Ok(nodes)
    }
}

/// The names and values of `--name value --name value`.
pub(crate) fn split(options: &str) -> Vec<(&str, &str)> {
    options
        .split("--")
        .skip(1)
        .map(|option| option.trim().split_once(' ').unwrap_or((option.trim(), "")))
        .collect()
}

fn time(text: &str) -> Option<Duration> {
    text.parse().ok().map(Span::duration).filter(|time| *time <= TIME_MAX)
}

fn share(text: &str) -> Option<f64> {
    let (number, whole) =
        text.strip_suffix('%').map_or((text, 1.0), |number| (number.trim_end(), 100.0));
    Some(Decimal::parse(number)?.to_f64()? / whole).filter(|share| *share <= 1.0)
}
