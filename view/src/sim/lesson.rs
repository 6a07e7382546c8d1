//! Lessons: short runs that the page opens in lecture mode. The page derives their sentences from
//! the records, as it does for any run.

use std::time::Duration;

use synod_machine::Time;
use synod_scenario::attack::script::Strategy;
use synod_scenario::{Scenario, ScenarioPlan};

use super::live::Simulation;
use super::{Recorder, millis};
use crate::command::Command;
use crate::record::LessonFacts;
use crate::{Feed, ViewError, recording};

/// A lesson. Its scenario's `name` names it, and its `about` is the title.
#[derive(Debug)]
pub struct Lesson {
    /// The network.
    pub scenario: Scenario,
    /// The plan of its run.
    pub plan: ScenarioPlan,
    /// The time at which the lesson begins. The network forms before.
    pub from: Duration,
    /// What is done then.
    pub cue: Option<Cue>,
}

/// What a lesson does that a scenario cannot say.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Cue {
    /// A double spend by the engine's usual strategy. The lesson ends with it.
    DoubleSpend {
        /// The attacker's share of the hash rate or stake.
        share: f64,
        /// The number of confirmations after which the merchant delivers.
        confirmations: u64,
    },
    /// A search by each of the scenario's overlays.
    Search {
        /// The node that searches.
        node: usize,
        /// What it searches for.
        words: &'static str,
    },
}

/// Simulates lessons, and returns the records of all of them.
pub fn tour(lessons: Vec<Lesson>) -> Result<Feed, ViewError> {
    let title = |Lesson { scenario, .. }: &Lesson| (scenario.name.clone(), scenario.about.clone());
    let tour: Vec<_> = lessons.iter().map(title).collect();
    let texts = lessons.into_iter().map(|lesson| lesson.record(tour.clone()));
    recording::read(&texts.collect::<Result<String, _>>()?)
}

impl Lesson {
    fn record(self, tour: Vec<(String, String)>) -> Result<String, ViewError> {
        let Self { scenario, plan, from, cue } = self;
        let name = scenario.name.clone();
        let from = Time::ZERO + from;
        let facts = LessonFacts { from_ms: millis(from), tour };
        let recorder = Recorder::of_lesson(&scenario, &plan, Some(facts))?;
        let command = cue.map(|cue| match cue {
            Cue::DoubleSpend { share, confirmations } => {
                let strategy = Strategy::default_for(&plan.chain).name.to_owned();
                Command::Attack { strategy, share, confirmations, tries: 1 }
            }
            Cue::Search { node, words } => Command::Search { node, words: words.to_owned() },
        });
        let mut simulation = Simulation::new(scenario, plan, recorder.clone());
        simulation.run(from, |_| true);
        if let Some(command) = command {
            simulation.act(&command).map_err(|reason| ViewError::Lesson { name, reason })?;
        }
        let is_attack = simulation.is_attacked();
        simulation.run(Time::MAX, |it| !is_attack || it.is_attacked());
        simulation.end("The attack is over");
        Ok(recorder.feed().text())
    }
}
