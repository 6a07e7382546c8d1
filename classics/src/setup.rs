//! [`Setup`]: one run of a classic, and the options that describe it. Files of classics write their
//! cases as such options.

mod example;
pub(crate) mod list;
mod parse;
mod print;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use synod_machine::Rng;

pub use self::example::{Example, ExampleError};
pub(crate) use self::list::{List, Mistake};
pub(crate) use self::parse::split;
use crate::classic::Classic;
use crate::faults::{Episode, Faults, When};
use crate::host::Outcome;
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
    /// What the user has chosen.
    pub(crate) chosen: Chosen,
    /// Whether the outcome has a diagram.
    pub(crate) is_traced: bool,
}

/// How much of a run the user has chosen. The seeds vary the rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Chosen {
    Nothing,
    /// The size or parameters.
    Size,
    Faults,
    /// All events, so that nothing is left to a seed.
    Events,
}

/// An option that is wrong for a classic.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`--{option} {got}`: {}", self.reason())]
pub struct SetupError {
    option: String,
    got: String,
    /// The item of a list that is wrong.
    item: Option<String>,
    expected: String,
}

impl SetupError {
    fn reason(&self) -> String {
        let item = self.item.as_ref().map(|item| format!("`{item}` is wrong; "));
        format!("{}expected {}", item.unwrap_or_default(), self.expected)
    }
}

/// Random faults are drawn again so often if the parameters put them outside the claim.
const DRAWS_MAX: usize = 50;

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
            chosen: Chosen::Nothing,
            is_traced: false,
        }
        .with(classic.always)
    }

    /// A run with another seed, and with random faults that the claim allows. It has the user's
    /// size and parameters, or else a random size.
    pub(crate) fn with_random_faults(&self, seed: u64) -> Self {
        let classic = self.classic;
        let rng = &mut Rng::new(seed, 0, "faults");
        let mut setup = Self::calm(classic, seed);
        setup.nodes = (classic.sizes.start() + rng.below(6) as usize).min(*classic.sizes.end());
        if self.chosen > Chosen::Nothing {
            setup.nodes = self.nodes;
            setup.params = self.params.clone();
        }
        if classic.has_one_schedule {
            return setup;
        }
        let is_covered = setup.excluded().is_none();
        for _ in 0..DRAWS_MAX {
            setup.faults = classic.model.draw(setup.nodes, classic, rng);
            if !is_covered || setup.excluded().is_none() {
                break;
            }
        }
        setup
    }

    /// Whether other seeds repeat this run's faults: the user has chosen them, or a size or
    /// parameter at which the claim no longer covers the usual ones.
    pub(crate) fn keeps_faults(&self) -> bool {
        let calm = Self { faults: Self::calm(self.classic, self.seed).faults, ..self.clone() };
        self.chosen >= Chosen::Faults || (self.excluded().is_some() && calm.excluded().is_none())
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
        let is_given = |option: &str| options.iter().any(|(name, _)| *name == option);
        let mut preset = split(if is_broken { classic.broken } else { classic.shown });
        preset.retain(|(name, _)| *name == "set" || !is_given(name));
        let mut setup = Self::calm(classic, seed);

        // The names of nodes depend on their number.
        for (name, value) in preset.iter().chain(options).filter(|option| is_size(option)) {
            setup.set(name, value)?;
        }
        setup.take_size_from_lists(is_given("nodes")).map_err(|it| setup.error(it))?;

        let has_own_faults = !options.iter().all(is_size)
            || (is_given("set") && setup.lists().any(|(_, list)| list.is_fault));
        for (name, value) in preset.iter().filter(|option| !is_size(option)) {
            if is_broken {
                setup.set(name, value)?;
            } else if !has_own_faults {
                // The fault may name a node that a smaller run does not have.
                setup
                    .set(name, value)
                    .or_else(|it| if options.is_empty() { Err(it) } else { Ok(()) })?;
            }
        }
        for (name, value) in options.iter().filter(|option| !is_size(option)) {
            setup.set(name, value)?;
        }
        if is_broken || has_own_faults {
            setup.chosen = Chosen::Faults;
        } else if !options.is_empty() {
            setup.chosen = Chosen::Size;
        }
        for (_, list) in setup.lists().collect::<Vec<_>>() {
            (list.read)(&mut setup).map_err(|it| setup.error(it))?;
        }
        (classic.check)(&setup).map_err(|it| setup.error(it))?;
        Ok(setup)
    }

    fn take_size_from_lists(&mut self, mut is_fixed: bool) -> Result<(), Mistake> {
        for (name, list) in self.lists().collect::<Vec<_>>() {
            let items = self.items(name, Ok)?;
            let Some(size) = (list.size)(&items).filter(|_| !items.is_empty()) else { continue };
            let sizes = &self.classic.sizes;
            self.require(name, sizes.contains(&size), || {
                format!("a list for {} to {} nodes, not {size}", sizes.start(), sizes.end())
            })?;
            self.require(name, !is_fixed || size == self.nodes, || {
                format!("a list for the {} nodes that are asked for, not {size}", self.nodes)
            })?;
            self.nodes = size;
            is_fixed = true;
        }
        Ok(())
    }

    fn error(&self, Mistake { param, item, expected }: Mistake) -> SetupError {
        let value = self.params.get(param).map_or("…", String::as_str);
        SetupError { option: "set".to_owned(), got: format!("{param}={value}"), item, expected }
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
    pub fn number(&self, param: &str) -> Option<usize> {
        self.params.get(param).map(|value| value.parse().expect("it was checked when it was set"))
    }

    /// Whether a parameter has been set to this word.
    pub fn is(&self, param: &str, word: &str) -> bool {
        self.params.get(param).is_some_and(|value| value == word)
    }

    pub(crate) fn is_traitor(&self, node: Id) -> bool {
        self.faults.traitors.contains(&node)
    }
}
