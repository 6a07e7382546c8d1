//! [`Setup`]: one run of a classic, and the options that describe it. Files of classics write their
//! cases as such options.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use synod_machine::Decimal;
use synod_machine::Rng;
use synod_sim::model::Span;

use crate::classic::{Classic, Values};
use crate::faults::{Delay, Episode, Faults, When};
use crate::host::Outcome;
use crate::model::Failures;
use crate::order::clocks::Subject;
use crate::process::Id;

/// All that determines a run.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The protocol.
    pub classic: &'static Classic,
    /// The seed of all random choices.
    pub seed: u64,
    /// For the classics of clocks: the run that they stamp instead of their own.
    pub subject: Option<Arc<Subject>>,
    pub(crate) nodes: usize,
    pub(crate) params: BTreeMap<&'static str, String>,
    pub(crate) faults: Faults,
    /// Whether the outcome has a diagram.
    pub(crate) is_traced: bool,
}

/// An option that is wrong for a classic.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`--{option} {got}`: expected {expected}")]
pub struct SetupError {
    option: String,
    got: String,
    expected: String,
}

/// The time for which a node is down, if its model lets it return and nothing else is said.
const DOWNTIME: Duration = Duration::from_secs(30);
/// The longest time in an option. Protocols that never rest would take long to get through more.
const TIME_MAX: Duration = Duration::from_secs(120);

impl Setup {
    /// A run without faults.
    pub fn calm(classic: &'static Classic, seed: u64) -> Self {
        let nodes = classic.nodes;
        let faults = Faults::none(&classic.model);
        Self {
            classic,
            seed,
            subject: None,
            nodes,
            params: BTreeMap::new(),
            faults,
            is_traced: false,
        }
        .with(classic.always)
    }

    /// A run of a random size, with random faults that the model allows.
    pub(crate) fn random(classic: &'static Classic, seed: u64) -> Self {
        let rng = &mut Rng::new(seed, 0, "faults");
        let least = *classic.sizes.start();
        let nodes = (least + rng.below(6) as usize).min(*classic.sizes.end());
        let calm = Self::calm(classic, seed);
        let faults = if classic.has_one_schedule {
            calm.faults.clone()
        } else {
            classic.model.draw(nodes, classic.moments, rng)
        };
        Self { nodes, faults, ..calm }
    }

    /// The run that these options describe, each by its name without `--`. They change the case
    /// that must fail if `is_broken`, and otherwise the run that is shown by default, whose faults
    /// go if the options have any.
    pub fn new(
        classic: &'static Classic,
        seed: u64,
        is_broken: bool,
        options: &[(&str, &str)],
    ) -> Result<Self, SetupError> {
        let is_size = |(name, _): &(&str, &str)| ["nodes", "set"].contains(name);
        let mut all = split(if is_broken { classic.broken } else { classic.shown });
        if !is_broken && !options.iter().all(is_size) {
            all.retain(is_size);
        }
        all.retain(|(name, _)| *name == "set" || options.iter().all(|(given, _)| given != name));
        all.extend(options);
        // The names of nodes depend on their number.
        all.sort_by_key(|(name, _)| *name != "nodes");
        let mut setup = Self::calm(classic, seed);
        all.into_iter().try_for_each(|(name, value)| setup.set(name, value))?;
        Ok(setup)
    }

    /// This run with options from the file of its classic.
    pub(crate) fn with(mut self, options: &str) -> Self {
        let result = split(options).into_iter().try_for_each(|(name, value)| self.set(name, value));
        result.unwrap_or_else(|error| {
            panic!("the options of {} are wrong: {error}", self.classic.name)
        });
        self
    }

    /// Runs it, and draws what happens.
    pub fn show(&self) -> Outcome {
        (self.classic.run)(&Self { is_traced: true, ..self.clone() })
    }

    /// What this run has that the claim does not cover.
    pub fn excluded(&self) -> Option<&'static str> {
        self.classic.model.excluded(self).or_else(|| (self.classic.excluded)(self))
    }

    /// When the run ends at the latest. After its last fault it gets its whole time, and with slow
    /// messages, more.
    pub(crate) fn horizon(&self) -> Duration {
        let Faults { crashes, pauses, partitions, delay, .. } = &self.faults;
        let end = |it: &Episode| {
            it.lasts.unwrap_or_default()
                + if let When::At(at) = it.begins { at } else { Duration::ZERO }
        };
        // The others never rest, and end by the clock.
        let ends_by_itself = self.classic.until >= Classic::USUAL.until;
        let slowness = if ends_by_itself { delay.max.as_millis() as u32 / 100 } else { 0 };
        self.classic.until * (1 + slowness)
            + crashes.iter().chain(pauses).chain(partitions).map(end).max().unwrap_or_default()
    }

    /// The name of a node.
    pub(crate) fn name(&self, node: Id) -> String {
        self.classic.roles.get(node).map_or_else(|| format!("p{node}"), |role| (*role).to_owned())
    }

    pub(crate) fn names(&self, nodes: impl IntoIterator<Item = Id>, separator: &str) -> String {
        nodes.into_iter().map(|node| self.name(node)).collect::<Vec<_>>().join(separator)
    }

    /// A parameter that is a number, if it is set.
    pub(crate) fn number(&self, param: &str) -> Option<usize> {
        self.params.get(param).map(|value| value.parse().expect("it was checked when it was set"))
    }

    /// Whether a parameter has been set to this word.
    pub(crate) fn is(&self, param: &str, word: &str) -> bool {
        self.params.get(param).is_some_and(|value| value == word)
    }

    pub(crate) fn is_traitor(&self, node: Id) -> bool {
        self.faults.traitors.contains(&node)
    }

    /// The options that give this run.
    pub fn options(&self) -> String {
        let faults = &self.faults;
        let calm = Self::calm(self.classic, self.seed).faults;
        let mut options = vec![format!("--seed {} --nodes {}", self.seed, self.nodes)];
        options.extend(self.params.iter().map(|(name, value)| format!("--set {name}={value}")));
        for (name, episodes) in [
            ("crash", &faults.crashes),
            ("pause", &faults.pauses),
            ("partition", &faults.partitions),
        ] {
            options.extend(
                episodes.iter().map(|episode| format!("--{name} {}", self.episode_text(episode))),
            );
        }
        for (name, nodes) in [("omit", &faults.omitters), ("traitors", &faults.traitors)] {
            options.extend(
                (!nodes.is_empty())
                    .then(|| format!("--{name} {}", self.names(nodes.iter().copied(), ","))),
            );
        }
        options.extend((faults.loss > 0.0).then(|| format!("--loss {}", faults.loss)));
        options.extend((faults.drift != calm.drift).then(|| format!("--drift {}", faults.drift)));
        options.extend((faults.reorder != calm.reorder).then(|| "--reorder".to_owned()));
        options.extend(faults.amnesia.then(|| "--amnesia".to_owned()));
        // Without any fault, the options would bring back those of the run that is shown by
        // default.
        if faults.delay != calm.delay || (*faults == calm && !self.classic.shown.is_empty()) {
            options.push(format!(
                "--delay {}..{}",
                time_text(faults.delay.min),
                time_text(faults.delay.max)
            ));
        }
        options.join(" ")
    }

    fn episode_text(&self, Episode { nodes, begins, lasts }: &Episode) -> String {
        let begins = match begins {
            When::At(at) => time_text(*at),
            When::Moment(moment) => (*moment).to_owned(),
        };
        let lasts = lasts.map_or("forever".to_owned(), time_text);
        format!("{}@{begins}+{lasts}", self.names(nodes.iter().copied(), ","))
    }

    fn set(&mut self, option: &str, value: &str) -> Result<(), SetupError> {
        let error =
            |expected| SetupError { option: option.to_owned(), got: value.to_owned(), expected };
        self.try_set(option, &value.trim().to_lowercase()).map_err(error)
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
            "set" => self.set_param(value)?,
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

    fn set_param(&mut self, assignment: &str) -> Result<(), String> {
        let (name, value) = assignment.split_once('=').unwrap_or((assignment, ""));
        let Some(param) = self.classic.params.iter().find(|param| param.name == name) else {
            let names: Vec<_> = self.classic.params.iter().map(|param| param.name).collect();
            let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            return Err(format!(
                "NAME=VALUE with a parameter of {}, which has {names}",
                self.classic.name
            ));
        };
        match &param.values {
            Values::Numbers(range)
                if !value.parse().is_ok_and(|number| range.contains(&number)) =>
            {
                Err(format!("a number from {} to {}", range.start(), range.end()))
            }
            Values::Words(words) if !words.contains(&value) => {
                Err(format!("one of {}", words.join(", ")))
            }
            Values::Numbers(_) | Values::Words(_) => {
                self.params.insert(param.name, value.to_owned());
                Ok(())
            }
        }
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
        let last = self.nodes - 1;
        let find = |name: &str| {
            (0..=last).find(|node| self.name(*node) == name).or((name == "last").then_some(last))
        };
        let mut nodes: Vec<Id> =
            text.split(',').map(|name| find(name.trim())).collect::<Option<_>>().ok_or_else(
                || {
                    let first = self.names(0..last.min(self.classic.roles.len() + 1), ", ");
                    format!("nodes among {first} … {}, separated by commas", self.name(last))
                },
            )?;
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

fn time_text(time: Duration) -> String {
    match time.subsec_nanos() {
        0 if !time.is_zero() => format!("{}s", time.as_secs()),
        _ => format!("{}ms", time.as_nanos() as f64 / 1e6),
    }
}

fn share(text: &str) -> Option<f64> {
    let (number, whole) =
        text.strip_suffix('%').map_or((text, 1.0), |number| (number.trim_end(), 100.0));
    Some(Decimal::parse(number)?.to_f64()? / whole).filter(|share| *share <= 1.0)
}
