//! What an engine promises, in the words of a table. All of it comes from the engine.

use synod_consensus::engine::{self, About, Family, Faults, Makers};
use synod_scenario::Scenario;
use synod_text::counted;

use super::assumptions::time;
use crate::grid::{GridCell, Workload};
use crate::presets::probe;

/// What a table says about the engine of a cell.
pub(super) struct EngineFacts {
    name: &'static str,
    pub(super) family: Family,
    pub(super) makers: Makers,
    pub(super) promise: Promise,
    /// The formula of its messages, if it has one.
    pub(super) messages: &'static str,
}

/// Only engines with the same promise are rivals.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Promise {
    /// The faults that it tolerates.
    pub(super) faults: String,
    pub(super) finality: Finality,
}

/// When a block can no longer be replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Finality {
    /// When votes make it final, some time after it was made.
    Delayed,
    /// As soon as it is committed.
    Immediate,
    /// Never for certain.
    Probabilistic,
}

impl Finality {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Delayed => "delayed",
            Self::Immediate => "immediate",
            Self::Probabilistic => "probabilistic",
        }
    }
}

/// The facts of each cell. Empty unless all cells have a chain, and their engines differ.
pub(super) fn facts(cells: &[&GridCell]) -> Vec<EngineFacts> {
    let facts: Option<Vec<EngineFacts>> = cells.iter().map(|cell| EngineFacts::of(cell)).collect();
    facts.filter(|facts| facts.iter().any(|it| it.name != facts[0].name)).unwrap_or_default()
}

/// What the latency of a cell's transactions has waited for. `None` without a chain.
pub(super) fn awaited(cell: &GridCell) -> Option<String> {
    let scenario = cell.scenario().filter(|scenario| scenario.chain.enabled)?;
    let interval = time(scenario.chain.block_time);
    Some(if scenario.chain.engine.about().is_final() {
        "the commit".to_owned()
    } else if has_delayed_finality(scenario) {
        format!("finality, with blocks of {interval}")
    } else {
        format!("{} of {interval}", counted(scenario.confirmations, "block"))
    })
}

/// Whether blocks become final later than they are made.
pub(super) fn has_delayed_finality(scenario: &Scenario) -> bool {
    let about = scenario.chain.engine.about();
    // To build a chain derives a key for each stake, and only validators make blocks final.
    !about.is_final()
        && about.makers() == Makers::Validators
        && scenario.chain().is_ok_and(|chain| chain.has_finality())
}

impl EngineFacts {
    /// The facts of the engine that a cell measures or attacks.
    fn of(cell: &GridCell) -> Option<Self> {
        match &cell.workload {
            Workload::Attack(attack) => {
                let about = engine::find(attack.attacked_engine())?;
                let probe = probe(about.name, "'10 s'");
                Some(Self::new(about, probe.as_ref().is_some_and(has_delayed_finality)))
            }
            Workload::Chain(scenario) if scenario.chain.enabled => {
                Some(Self::new(scenario.chain.engine.about(), has_delayed_finality(scenario)))
            }
            Workload::Chain(_) | Workload::Search(_) => None,
        }
    }

    fn new(about: &About, has_delayed_finality: bool) -> Self {
        let profile = about.profile();
        let percent_max = about.faulty_max(100);
        let kind = if about.faults == Faults::Crashes { "crashed" } else { "Byzantine" };
        let faults = match (about.makers(), about.faults) {
            (_, faults) if percent_max < faults.faulty_max(100) => {
                format!("{percent_max} % {kind}")
            }
            (Makers::Miners, _) => "< 1/2 of work".to_owned(),
            (Makers::Stakers, _) => "< 1/2 of stake".to_owned(),
            (_, Faults::Byzantine) => format!("< 1/3 {kind}"),
            (_, Faults::Crashes | Faults::Minority) => format!("< 1/2 {kind}"),
        };
        let finality = if about.is_final() && !profile.is_probabilistic {
            Finality::Immediate
        } else if has_delayed_finality {
            Finality::Delayed
        } else {
            Finality::Probabilistic
        };
        Self {
            name: about.name,
            family: profile.family,
            makers: about.makers(),
            promise: Promise { faults, finality },
            messages: profile.messages,
        }
    }
}
