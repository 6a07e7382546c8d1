//! Reads the options of a run. An error that is a text says what was expected.

use std::time::Duration;

use synod_machine::Decimal;
use synod_sim::model::Span;

use super::{Setup, SetupError, list};
use crate::classic::Values;
use crate::faults::{Arrival, Delay, Episode, When};
use crate::model::Failures;
use crate::process::Id;

/// An option of `synod classic` that describes a run.
#[derive(Clone, Copy)]
pub(super) struct RunOption<'a> {
    pub(super) kind: OptionKind,
    /// The name without `--`.
    name: &'a str,
    value: &'a str,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OptionKind {
    Amnesia,
    Arrivals,
    Crash,
    Delay,
    Drift,
    Loss,
    Nodes,
    Omit,
    Partition,
    Pause,
    Reorder,
    Set,
    Traitors,
    Unknown,
}

impl OptionKind {
    pub(super) fn of(name: &str) -> Self {
        match name {
            "amnesia" | "wipe" => Self::Amnesia,
            "arrivals" => Self::Arrivals,
            "crash" => Self::Crash,
            "delay" => Self::Delay,
            "drift" => Self::Drift,
            "loss" => Self::Loss,
            "nodes" => Self::Nodes,
            "omit" => Self::Omit,
            "partition" => Self::Partition,
            "pause" => Self::Pause,
            "reorder" => Self::Reorder,
            "set" => Self::Set,
            "byzantine" | "traitors" => Self::Traitors,
            _ => Self::Unknown,
        }
    }
}

impl<'a> RunOption<'a> {
    pub(super) fn new((name, value): (&'a str, &'a str)) -> Self {
        Self { kind: OptionKind::of(name), name, value }
    }

    /// The options of a text such as `--nodes 5 --loss 10%`.
    pub(super) fn all_of(text: &'a str) -> Vec<Self> {
        split(text).into_iter().map(Self::new).collect()
    }

    /// Whether it is a fault, and neither the size nor a parameter.
    pub(super) const fn is_fault(&self) -> bool {
        !matches!(self.kind, OptionKind::Nodes | OptionKind::Set)
    }
}

/// The names and values of `--name value --name value`.
pub(crate) fn split(options: &str) -> Vec<(&str, &str)> {
    let options = options.split("--").skip(1).map(str::trim);
    options.map(|option| option.split_once(' ').unwrap_or((option, ""))).collect()
}

/// Why the value of an option is refused.
pub(super) struct ValueError {
    /// The item of a list that is wrong, if one is to blame.
    pub(super) item: Option<String>,
    pub(super) expected: String,
}

impl<T: Into<String>> From<T> for ValueError {
    fn from(expected: T) -> Self {
        Self { item: None, expected: expected.into() }
    }
}

impl Setup {
    /// Applies the options in their order, up to the first that is wrong.
    pub(super) fn apply_all(&mut self, options: &[RunOption<'_>]) -> Result<(), SetupError> {
        options.iter().try_for_each(|&option| self.apply(option))
    }

    pub(super) fn apply(&mut self, option: RunOption<'_>) -> Result<(), SetupError> {
        let value = option.value.trim().to_lowercase();
        self.set(option.kind, &value).map_err(|ValueError { item, expected }| SetupError {
            option: option.name.to_owned(),
            got: option.value.to_owned(),
            item,
            expected,
        })
    }

    fn set(&mut self, kind: OptionKind, value: &str) -> Result<(), ValueError> {
        match kind {
            OptionKind::Amnesia => self.faults.amnesia = true,
            OptionKind::Arrivals => self.faults.arrivals = self.arrivals(value)?,
            OptionKind::Crash => {
                let nodes_return = matches!(self.classic.model.failures, Failures::Recover(_));
                let crash = self.episode(value, nodes_return.then_some(DOWNTIME))?;
                self.faults.crashes.push(crash);
            }
            OptionKind::Delay => self.faults.delay = delay(value)?,
            OptionKind::Drift => {
                let drift = share(value).filter(|&drift| drift <= 0.5);
                self.faults.drift = drift.ok_or("a share up to 50%")?;
            }
            OptionKind::Loss => {
                self.faults.loss = share(value).ok_or("a share such as 0.1 or 10%")?;
            }
            OptionKind::Nodes => self.nodes = self.size(value)?,
            OptionKind::Omit => self.faults.omitters = self.node_list(value)?,
            OptionKind::Partition => {
                let partition = self.episode(value, Some(DOWNTIME))?;
                self.faults.partitions.push(partition);
            }
            OptionKind::Pause => {
                let pause = self.episode(value, Some(PAUSE))?;
                self.faults.pauses.push(pause);
            }
            OptionKind::Reorder => self.faults.reorder = true,
            OptionKind::Set => self.set_param(value)?,
            OptionKind::Traitors => self.faults.traitors = self.traitors(value)?,
            OptionKind::Unknown => return Err("an option of `synod classic`".into()),
        }
        Ok(())
    }

    /// Reads `NAME=VALUE`.
    fn set_param(&mut self, assignment: &str) -> Result<(), ValueError> {
        let (name, value) = assignment.split_once('=').unwrap_or((assignment, ""));
        let Some(param) = self.classic.param(name.trim()) else {
            let names: Vec<_> = self.classic.params.iter().map(|param| param.name).collect();
            let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            let classic = self.classic.name;
            let expected = format!("NAME=VALUE with a parameter of {classic}, which has {names}");
            return Err(expected.into());
        };
        self.params.insert(param.name, param_value(&param.values, value.trim())?);
        Ok(())
    }

    fn size(&self, text: &str) -> Result<usize, String> {
        let sizes = &self.classic.sizes;
        let size = text.parse().ok().filter(|size| sizes.contains(size));
        size.ok_or_else(|| {
            format!("{} to {} nodes for {}", sizes.start(), sizes.end(), self.classic.name)
        })
    }

    /// Reads a list of nodes, or a number, which means the last so many.
    fn traitors(&self, text: &str) -> Result<Vec<Id>, String> {
        if !self.classic.has_traitors {
            let able = crate::all().filter(|classic| classic.has_traitors);
            let names: Vec<_> = able.map(|classic| classic.name).collect();
            return Err(format!("a classic with Byzantine nodes: {}", names.join(", ")));
        }
        match text.parse::<usize>() {
            Ok(count) if count <= self.nodes => Ok((self.nodes - count..self.nodes).collect()),
            _ => self.node_list(text),
        }
    }

    fn arrivals(&self, text: &str) -> Result<Vec<Arrival>, ValueError> {
        let read = |item: &str| {
            let blame = |expected| ValueError { item: Some(item.to_owned()), expected };
            self.arrival(item).map_err(blame)
        };
        list::normalised(text)?.split(',').map(read).collect()
    }

    /// Reads `FROM:TO[:KIND]`.
    fn arrival(&self, text: &str) -> Result<Arrival, String> {
        let (from, to, kind) = match text.split(':').collect::<Vec<_>>()[..] {
            [from, to] => (from, to, None),
            [from, to, kind] => (from, to, Some(kind.to_owned())),
            _ => return Err("SENDER:RECEIVER, or SENDER:RECEIVER:KIND".to_owned()),
        };
        Ok(Arrival { from: self.node(from)?, to: self.node(to)?, kind })
    }

    /// Reads `NODES[@TIME|@MOMENT][+TIME|+forever]`.
    fn episode(&self, text: &str, default_length: Option<Duration>) -> Result<Episode, String> {
        let (text, lasts) = match text.split_once('+') {
            Some((text, length_text)) => (text, length(length_text)?),
            None => (text, default_length),
        };
        let (nodes, begins) = text.split_once('@').unwrap_or((text, "0ms"));
        let begins = self.beginning(begins)?;
        Ok(Episode { nodes: self.node_list(nodes)?, begins, lasts })
    }

    /// Reads a time, or the name of a moment.
    fn beginning(&self, text: &str) -> Result<When, String> {
        let moments = self.classic.moments;
        if let Some(moment) = moments.iter().find(|&&moment| moment == text) {
            return Ok(When::Moment(moment));
        }
        if let Some(time) = time(text) {
            return Ok(When::At(time));
        }
        let expected = "a time up to 2min after the @";
        if moments.is_empty() {
            Err(expected.to_owned())
        } else {
            Err(format!("{expected}, or one of the moments {}", moments.join(", ")))
        }
    }

    fn node_list(&self, text: &str) -> Result<Vec<Id>, String> {
        let nodes = text.split(',').map(|name| self.node(name.trim())).collect::<Result<_, _>>();
        let mut nodes: Vec<Id> = nodes.map_err(|expected| expected + ", separated by commas")?;
        nodes.sort();
        nodes.dedup();
        Ok(nodes)
    }
}

/// The default length of a partition, and of a crash if the model lets nodes return.
const DOWNTIME: Duration = Duration::from_secs(30);
/// The default length of a pause.
const PAUSE: Duration = Duration::from_secs(1);

/// The value of a parameter, in the form in which it is kept and printed.
fn param_value(values: &Values, text: &str) -> Result<String, ValueError> {
    match values {
        Values::List(_) => list::normalised(text),
        Values::Numbers(range) => match text.parse() {
            Ok(number) if range.contains(&number) => Ok(number.to_string()),
            _ => Err(format!("a number from {} to {}", range.start(), range.end()).into()),
        },
        Values::Words(words) if words.contains(&text) => Ok(text.to_owned()),
        Values::Words(words) => Err(format!("one of {}", words.join(", ")).into()),
    }
}

/// Reads `TIME[..TIME]`.
fn delay(text: &str) -> Result<Delay, &'static str> {
    let (min, max) = text.split_once("..").unwrap_or((text, text));
    match (time(min), time(max)) {
        (Some(min), Some(max)) if !min.is_zero() && min <= max => Ok(Delay { min, max }),
        _ => Err("a time above 0 and up to 2min, such as 20ms, or a range such as 5ms..80ms"),
    }
}

/// Reads how long a fault lasts. `None` is for ever.
fn length(text: &str) -> Result<Option<Duration>, &'static str> {
    if text == "forever" {
        return Ok(None);
    }
    time(text).map(Some).ok_or("a time up to 2min, or `forever`, after the +")
}

fn time(text: &str) -> Option<Duration> {
    text.parse().ok().map(Span::duration).filter(|&time| time <= TIME_MAX)
}

/// The longest time in an option. Protocols that never rest would take long to get through more.
const TIME_MAX: Duration = Duration::from_secs(120);

/// Reads a share up to 1, such as `0.1` or `10%`.
fn share(text: &str) -> Option<f64> {
    let share = match text.strip_suffix('%') {
        Some(percent) => Decimal::parse(percent.trim_end())?.to_f64()? / 100.0,
        None => Decimal::parse(text)?.to_f64()?,
    };
    (share <= 1.0).then_some(share)
}
