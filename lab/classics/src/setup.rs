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
#[cfg(test)]
pub(crate) use self::parse::split;
use self::parse::{OptionKind, RunOption};
use crate::classic::{Classic, Values};
use crate::faults::{Episode, Faults};
use crate::host::Outcome;
use crate::model::Model;
use crate::order::clocks::Subject;
use crate::process::Id;

/// All that determines a run.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The protocol.
    pub classic: &'static Classic,
    /// The seed of all random choices.
    pub seed: u64,
    /// Whether the user has asked for this seed, which is then shown even if only others fail.
    pub is_seed_chosen: bool,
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
    /// The run is the one that is shown by default.
    Nothing,
    /// The size or parameters.
    Size,
    /// The faults, and perhaps the size and parameters.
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
        match &self.item {
            Some(item) => format!("`{item}` is wrong; expected {}", self.expected),
            None => format!("expected {}", self.expected),
        }
    }
}

/// The maximum number of attempts to draw faults that the claim covers. Parameters can exclude
/// faults that the model allows.
const DRAWS_MAX: usize = 50;
/// A random size is one of so many smallest sizes of the classic.
const RANDOM_SIZES: u64 = 6;
/// One of so many seeds has the worst faults of its classic, if that has any.
const SEEDS_PER_WORST: u64 = 4;

impl Setup {
    /// A run without faults.
    pub fn calm(classic: &'static Classic, seed: u64) -> Self {
        let setup = Self {
            classic,
            seed,
            is_seed_chosen: false,
            subject: None,
            nodes: classic.nodes,
            params: BTreeMap::new(),
            faults: Faults::none(&classic.model),
            chosen: Chosen::Nothing,
            is_traced: false,
        };
        setup.with_options(classic.always)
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
        let given: Vec<RunOption<'_>> = options.iter().copied().map(RunOption::new).collect();
        let is_given = |kind: OptionKind| given.iter().any(|option| option.kind == kind);
        // A given option replaces those of its kind, but a parameter only the one with its name.
        let mut preset = RunOption::all_of(if is_broken { classic.broken } else { classic.shown });
        preset.retain(|option| option.kind == OptionKind::Set || !is_given(option.kind));
        let (preset_faults, preset_params): (Vec<_>, Vec<_>) =
            preset.into_iter().partition(RunOption::is_fault);
        let (given_faults, given_params): (Vec<_>, Vec<_>) =
            given.iter().copied().partition(RunOption::is_fault);

        // Faults name nodes, and the names depend on the size, so that comes first.
        let mut setup = Self::calm(classic, seed);
        setup.apply_all(&preset_params)?;
        setup.apply_all(&given_params)?;
        setup
            .take_size_from_lists(is_given(OptionKind::Nodes))
            .map_err(|mistake| setup.error(mistake))?;

        let has_fault_list = setup.lists().any(|(_, list)| list.is_fault);
        let has_own_faults =
            !given_faults.is_empty() || (is_given(OptionKind::Set) && has_fault_list);
        if is_broken || given.is_empty() {
            setup.apply_all(&preset_faults)?;
        } else if !has_own_faults {
            for fault in preset_faults {
                // A fault is left out if it names a node that a smaller run does not have.
                _ = setup.apply(fault);
            }
        }
        setup.apply_all(&given_faults)?;

        if is_broken || has_own_faults {
            setup.chosen = Chosen::Faults;
        } else if !given.is_empty() {
            setup.chosen = Chosen::Size;
        }
        setup.check_params().map_err(|mistake| setup.error(mistake))?;
        Ok(setup)
    }

    /// This run with options from the file of its classic.
    pub(crate) fn with_options(mut self, options: &str) -> Self {
        if let Err(error) = self.apply_all(&RunOption::all_of(options)) {
            panic!("the options of {} are wrong: {error}", self.classic.name);
        }
        self
    }

    /// A run with another seed, and with random faults that the claim allows. It has the user's
    /// size and parameters, or else a random size.
    pub(crate) fn with_random_faults(&self, seed: u64) -> Self {
        let classic = self.classic;
        let mut rng = Rng::new(seed, 0, "faults");
        // The size is always drawn, so that the faults do not depend on who has chosen it.
        let random_size = classic.sizes.start() + rng.below(RANDOM_SIZES) as usize;
        let mut setup = Self::calm(classic, seed);
        if self.chosen == Chosen::Nothing {
            setup.nodes = random_size.min(*classic.sizes.end());
        } else {
            setup.nodes = self.nodes;
            setup.params = self.params.clone();
        }
        if classic.has_one_schedule {
            return setup;
        }
        if let Some(draw) = classic.worst_faults
            && seed.is_multiple_of(SEEDS_PER_WORST)
        {
            let options = draw(&setup, &mut rng);
            return setup.with_options(&options);
        }
        let is_covered_without_faults = setup.is_covered();
        for _ in 0..DRAWS_MAX {
            setup.faults = setup.model().draw(setup.nodes, classic, &mut rng);
            if !is_covered_without_faults || setup.is_covered() {
                break;
            }
        }
        setup
    }

    /// Whether other seeds repeat this run's faults: the user has chosen them, or a size or
    /// parameter at which the claim no longer covers the usual ones.
    pub(crate) fn keeps_faults(&self) -> bool {
        if self.chosen >= Chosen::Faults {
            return true;
        }
        let calm = Self { faults: Self::calm(self.classic, self.seed).faults, ..self.clone() };
        calm.is_covered() && !self.is_covered()
    }

    /// Whether the two differ in more than their seeds.
    pub(crate) fn differs_from(&self, other: &Self) -> bool {
        self.nodes != other.nodes || self.params != other.params || self.faults != other.faults
    }

    /// Runs it, and draws what happens.
    pub fn show(&self) -> Outcome {
        (self.classic.run)(&Self { is_traced: true, ..self.clone() })
    }

    /// What the claim assumes with these parameters, in words.
    pub fn assumptions(&self) -> String {
        self.classic.assumptions_in(&self.model())
    }

    fn model(&self) -> Model {
        (self.classic.wider_model)(self).unwrap_or(self.classic.model)
    }

    /// What this run has that the claim does not cover.
    pub fn excluded(&self) -> Option<&'static str> {
        self.model().excluded(self).or_else(|| (self.classic.excluded)(self))
    }

    /// Whether the claim covers this run.
    pub(crate) fn is_covered(&self) -> bool {
        self.excluded().is_none()
    }

    /// When the run ends at the latest. After its last fault it gets its whole time, and with slow
    /// messages, more.
    pub(crate) fn horizon(&self) -> Duration {
        let end = |episode: &Episode| {
            episode.time().unwrap_or_default() + episode.lasts.unwrap_or_default()
        };
        let last_fault = self.faults.episodes().map(|(_, episode)| end(episode)).max();
        let mut time = self.classic.until;
        // A classic with less than the usual time never rests, and would use up any extension.
        if time >= Classic::USUAL.until {
            // The whole time again for each 100 ms that a message may take.
            time *= 1 + self.faults.delay.max.as_millis() as u32 / 100;
        }
        last_fault.unwrap_or_default() + time
    }

    /// The name of a node.
    pub(crate) fn name(&self, node: Id) -> String {
        match self.classic.roles.get(node) {
            Some(role) => (*role).to_owned(),
            None => (self.classic.name_of)(self, node).unwrap_or_else(|| format!("p{node}")),
        }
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

    /// The choice for the word that a parameter has, in the order of its words. If it has none of
    /// the first `N`, the seeds take turns, and seed 1 gets the first.
    pub(crate) fn choice<T: Copy, const N: usize>(&self, param: &str, choices: [T; N]) -> T {
        let Some(Values::Words(words)) = self.classic.param(param).map(|param| &param.values)
        else {
            panic!("`{param}` must be a parameter with words");
        };
        let chosen = words[..N].iter().position(|word| self.is(param, word));
        choices[chosen.unwrap_or((self.seed.wrapping_sub(1) % N as u64) as usize)]
    }

    pub(crate) fn is_traitor(&self, node: Id) -> bool {
        self.faults.traitors.contains(&node)
    }

    /// Sets the number of nodes to the one that the lists imply. All must imply the same, and with
    /// `is_fixed` the present one.
    fn take_size_from_lists(&mut self, mut is_fixed: bool) -> Result<(), Mistake> {
        for (name, list) in self.lists().collect::<Vec<_>>() {
            let items = self.items(name, Ok)?;
            if items.is_empty() {
                continue;
            }
            let Some(size) = (list.size)(&items) else { continue };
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

    /// Lets the lists and the classic check the parameters, once all options are applied.
    fn check_params(&mut self) -> Result<(), Mistake> {
        for (_, list) in self.lists().collect::<Vec<_>>() {
            (list.read)(self)?;
        }
        (self.classic.check)(self)
    }

    fn error(&self, Mistake { param, item, expected }: Mistake) -> SetupError {
        let value = self.params.get(param).map_or("…", String::as_str);
        SetupError { option: "set".to_owned(), got: format!("{param}={value}"), item, expected }
    }
}
