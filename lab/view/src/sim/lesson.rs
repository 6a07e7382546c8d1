//! Lessons: short runs that the page opens in lecture mode. Without a written text, the page
//! derives their sentences from the records, as it does for any run.

use std::time::Duration;

use serde_json::{Value, json};
use synod_attacks::script::Strategy;
use synod_machine::Time;
use synod_scenario::{Scenario, ScenarioPlan};

use super::attack::Attack;
use super::live::Simulation;
use super::{Recorder, millis};
use crate::command::Command;
use crate::record::LessonFacts;
use crate::{Feed, Narration, ViewError, recording};

/// A lesson that has been run.
#[derive(Debug)]
pub struct Lesson {
    /// The text that is written for this run.
    pub text: Option<Narration>,
    name: String,
    title: String,
    from_ms: f64,
    recording: String,
}

/// What a lesson does that a scenario cannot say.
#[derive(Clone, Copy, Debug)]
pub enum Cue {
    /// A double spend by the engine's usual strategy.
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
    /// A double spend against validators.
    Twins {
        /// The number of the attacker's validators.
        colluders: usize,
    },
}

/// Returns the records of all lessons, one after the other.
pub fn tour(lessons: &[Lesson]) -> Result<Feed, ViewError> {
    let tour: Vec<_> = lessons.iter().map(|it| (it.name.as_str(), it.title.as_str())).collect();
    let records = |lesson: &Lesson| {
        let (header, rest) = lesson.recording.split_once('\n').expect("a recording has a header");
        let mut header: Value = serde_json::from_str(header).expect("a header is JSON");
        let text = lesson.text.as_ref();
        header["lesson"] = json!(LessonFacts { from_ms: lesson.from_ms, tour: &tour, text });
        format!("{header}\n{rest}")
    };
    recording::read(&lessons.iter().map(records).collect::<String>())
}

impl Lesson {
    /// A lesson of a whole recording, whose header has this name and title.
    pub fn recorded(name: &str, title: &str, recording: String) -> Self {
        Self { text: None, name: name.to_owned(), title: title.to_owned(), from_ms: 0.0, recording }
    }

    /// Runs a scenario, whose `about` is the title. The network forms until `from`, and then the
    /// cues follow each other. If the last is an attack, the lesson ends with it.
    pub fn simulated(
        scenario: Scenario,
        plan: ScenarioPlan,
        from: Duration,
        cues: &[Cue],
    ) -> Result<Self, ViewError> {
        let (name, title) = (scenario.name.clone(), scenario.about.clone());
        let from = Time::ZERO + from;
        let recorder = Recorder::with_details_from(&scenario, &plan, millis(from))?;
        let strategy = Strategy::default_for(&plan.chain).name;
        let mut simulation = Simulation::new(scenario, plan, recorder.clone());
        simulation.run(from, |_| true);
        let mut has_attacked = false;
        for cue in cues {
            let begun = match *cue {
                Cue::DoubleSpend { share, confirmations } => {
                    let strategy = strategy.to_owned();
                    let command = Command::Attack { strategy, share, confirmations, tries: 1 };
                    simulation.act(&command).map(drop)
                }
                Cue::Search { node, words } => {
                    simulation.act(&Command::Search { node, words: words.to_owned() }).map(drop)
                }
                Cue::Twins { colluders } => {
                    simulation.attack(|plan| Attack::twins(plan, colluders))
                }
            };
            begun.map_err(|reason| ViewError::Lesson { name: name.clone(), reason })?;
            has_attacked = simulation.is_attacked();
            simulation.run(Time::MAX, Simulation::is_attacked);
        }
        simulation.run(Time::MAX, |_| !has_attacked);
        simulation.end("The attack is over");
        let recording = recorder.feed().text();
        Ok(Self { text: None, name, title, from_ms: millis(from), recording })
    }
}
