//! What a classic of your own needs. `synod new classic` creates a crate with one, and
//! `docs/how-to/write-a-classic.md` explains it.
//!
//! A [`Process`] has the handlers of one node, and the judge of a whole run. [`Addable`] adds the
//! [`Classic`], which names it and states its claim. [`election`] and [`exclusion`] have judges for
//! two common claims.

use std::ops::RangeInclusive;

pub use synod_machine::Time;
use synod_machine::registry::Registry;

pub use crate::card::Card;
use crate::classic::Values;
pub use crate::classic::{Classic, Param};
use crate::host::simulate;
pub use crate::host::{Reported, Run};
pub use crate::model::{Failures, Model, Tolerated};
pub use crate::process::{Context, Finding, Id, Process, Seen, ensure, ms};
pub use crate::setup::Setup;
use crate::{Effort, Verdict, examine};

/// Election of the node with the highest number, as in `chang-roberts`. See [`Classic::election`].
pub mod election {
    pub use crate::election::ring::{Leader, judge, number};
}

/// Mutual exclusion, as in `ricart-agrawala`. See [`Classic::exclusion`].
pub mod exclusion {
    pub use crate::exclusion::{Fact, Fairness, Timer, enter, hear, judge, leave, want, want_soon};
}

/// A process that a program can add to its classics.
pub trait Addable: Process {
    /// Its name, its claim, and the faults under which that holds.
    const CLASSIC: Classic;
}

/// Adds a classic to those of this program, unless it has been added.
///
/// # Panics
///
/// If its name is taken, or has other characters than lower-case letters, digits and `-`.
pub fn register<P: Addable>() -> &'static Classic {
    let built_in = crate::SUBJECTS.iter().flat_map(|(_, classics)| *classics);
    let built_in: Vec<&str> = built_in.map(|classic| classic.name).collect();
    ADDED.add::<P>(P::CLASSIC.name, &built_in, || Classic { run: simulate::<P>, ..P::CLASSIC })
}

/// Checks a classic as `synod classic` does, with and without `--break`.
///
/// # Panics
///
/// If its claim fails or is not tried in so many seeds, or if the case that must fail does not.
pub fn check<P: Addable>(seeds: u64) {
    let classic = register::<P>();
    check_case(classic, seeds, false);
    if classic.can_break() {
        check_case(classic, seeds, true);
    }
}

fn check_case(classic: &'static Classic, seeds: u64, must_fail: bool) {
    let setup = Setup::new(classic, 1, must_fail, &[]).unwrap_or_else(|error| panic!("{error}"));
    let effort = Effort { seeds, jobs: 1, keeps_faults: must_fail, must_fail };
    let report = examine(&setup, effort, &|| false);
    let expected = if must_fail { Verdict::FailsAsItMust } else { Verdict::Holds };
    let (options, seen) = report.seeds.first_failure.unwrap_or((report.options, report.seen));
    assert!(
        report.verdict == expected,
        "{}: {seen}\n  cargo run -- classic {} {options}",
        report.verdict.words(),
        classic.name
    );
}

pub(crate) static ADDED: Registry<Classic> = Registry::new();

impl Classic {
    /// A classic with this claim, for 2 to 100 nodes in the model [`Model::ASYNCHRONOUS`].
    pub const fn new(name: &'static str, claim: &'static str) -> Self {
        Self { name, claim, ..Self::USUAL }
    }

    /// A classic with the claim of [`election::judge`], and the parameter `order`.
    pub const fn election(name: &'static str) -> Self {
        Self { name, ..crate::election::ring::RING }
    }

    /// A classic with the claim of [`exclusion::judge`], and the parameter `wants`.
    pub const fn exclusion(name: &'static str) -> Self {
        Self { name, ..crate::exclusion::EXCLUSION }
    }

    /// Names the paper, and the file that has the protocol.
    pub const fn source(self, source: &'static str, file: &'static str) -> Self {
        Self { source, file, ..self }
    }

    /// Tells the claim's safety from its liveness. An error of the judge violates the first, and
    /// [`Seen::stuck`] the second.
    pub const fn parts(self, safety: &'static str, progress: &'static str) -> Self {
        Self { safety, progress, ..self }
    }

    /// Sets the faults under which the claim holds. The seeds draw theirs from this model.
    pub const fn model(self, model: Model) -> Self {
        Self { model, has_traitors: matches!(model.failures, Failures::Lie(_)), ..self }
    }

    /// Sets the usual number of nodes, and those that `--nodes` accepts.
    ///
    /// # Panics
    ///
    /// If the usual number is not among them, or if they begin below two.
    pub const fn nodes(self, nodes: usize, sizes: RangeInclusive<usize>) -> Self {
        assert!(*sizes.start() >= 2, "a classic has two nodes or more");
        assert!(*sizes.start() <= nodes && nodes <= *sizes.end(), "the sizes lack the usual one");
        Self { nodes, sizes, ..self }
    }

    /// Names the first nodes, in lower case.
    pub const fn roles(self, roles: &'static [&'static str]) -> Self {
        Self { roles, ..self }
    }

    /// Lists the names that the process gives to [`Context::moment`], in lower case.
    pub const fn moments(self, moments: &'static [&'static str]) -> Self {
        Self { moments, ..self }
    }

    /// Sets what `--set` can change, in place of any parameters so far.
    pub const fn params(self, params: &'static [Param]) -> Self {
        Self { params, ..self }
    }

    /// Sets the case of `--break`: its options, such as `--loss 30%`, and why it must fail.
    pub const fn broken(self, options: &'static str, reason: &'static str) -> Self {
        Self { broken: options, broken_by: reason, ..self }
    }
}

impl Param {
    /// A parameter that is a whole number, which [`Setup::number`] returns. Its name is in lower
    /// case.
    pub const fn number(
        name: &'static str,
        about: &'static str,
        range: RangeInclusive<usize>,
    ) -> Self {
        Self { name, about, values: Values::Numbers(range) }
    }

    /// A parameter that is one of some words, for which [`Setup::is`] asks. All are in lower case.
    pub const fn word(
        name: &'static str,
        about: &'static str,
        words: &'static [&'static str],
    ) -> Self {
        Self { name, about, values: Values::Words(words) }
    }
}
