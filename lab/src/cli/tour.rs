//! `synod tour`: lessons, which the simulator computes and the page shows in lecture mode.
//!
//! A lesson is two files in `tour/`: its run, and the text that is written for the run's own seed.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser};
use serde::Deserialize;
use serde_json::json;
use synod_classics::Setup;
use synod_scenario::Scenario;
use synod_view::{Cue, Lesson, Source, ViewError};

use super::signals::workers;
use super::view::{PageArgs, export, show};
use crate::error::CommandError;
use crate::shell::Shell;

/// `synod tour`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod tour                          # all nine, in the browser
  synod tour view-change              # one of them
  synod tour fork --seed 7            # another run of the same network
  synod tour --export tour.html       # one file that plays them anywhere

The space bar goes to the next step, the left arrow goes back, and the keys 1 to 9 choose a
lesson. The page is served on this machine only, until Ctrl-C.")]
pub(super) struct TourArgs {
    /// The lesson [default: all]
    #[arg(value_parser = lesson_names())]
    lesson: Option<String>,
    /// The seed of the runs, which then get generated sentences [default: for each lesson, the one
    /// that its text is written for]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Write a page that plays the lessons without synod to this file, and serve nothing
    #[arg(long, value_name = "HTML", conflicts_with_all = ["port", "no_open"])]
    export: Option<PathBuf>,
    #[command(flatten)]
    page: PageArgs,
}

pub(super) async fn run(shell: Shell, args: TourArgs) -> Result<(), CommandError> {
    let TourArgs { lesson, seed, .. } = args;
    let is_chosen = |topic: &&Topic| lesson.as_ref().is_none_or(|name| *name == topic.about.name);
    let topics: Vec<&Topic> = TOPICS.iter().filter(is_chosen).collect();
    let list = topics.iter().map(|Topic { about, .. }| {
        json!({ "name": about.name, "title": about.title, "seed": seed.unwrap_or(about.seed) })
    });
    let list = json!({ "lessons": list.collect::<Vec<_>>() });
    let line = |(number, topic): (usize, &&Topic)| format!("{number}. {}", topic.about.title);
    let titles: Vec<String> = (1..).zip(&topics).map(line).collect();
    let feed = workers::compute(move || {
        let lessons = topics.iter().map(|topic| topic.lesson(seed));
        synod_view::tour(&lessons.collect::<Result<Vec<_>, _>>()?)
    })??;
    if let Some(path) = &args.export {
        return export(shell, path, &feed, list);
    }
    shell.progress(&list, || titles.join("\n"));
    show(shell, Source::Recording(feed), &args.page, None).await
}

fn lesson_names() -> PossibleValuesParser {
    let value = |Topic { about, .. }: &'static Topic| {
        PossibleValue::new(about.name.as_str()).help(about.title.as_str())
    };
    PossibleValuesParser::new(TOPICS.iter().map(value))
}

/// A lesson before it is simulated.
struct Topic {
    about: About,
    file: &'static str,
    text: &'static str,
    run: Run,
}

/// What the files of all runs begin with.
#[derive(Deserialize)]
struct About {
    name: String,
    #[serde(rename = "about")]
    title: String,
    seed: u64,
    /// The options of a classic, as `synod classic` names them.
    #[serde(default)]
    options: BTreeMap<String, String>,
}

enum Run {
    /// The classic that has the lesson's name.
    Classic,
    /// A scenario. The lesson begins at `from_s`, with these cues.
    Scenario { from_s: u64, cues: &'static [Cue] },
}

/// In the order of the tour.
static TOPICS: LazyLock<[Topic; 9]> = LazyLock::new(|| {
    let plain = || Run::Scenario { from_s: 1, cues: &[] };
    [
        Topic::new(
            include_str!("tour/fork.toml"),
            include_str!("tour/fork.text.toml"),
            Run::Scenario { from_s: 5, cues: &[] },
        ),
        Topic::new(
            include_str!("tour/double-spend.toml"),
            include_str!("tour/double-spend.text.toml"),
            Run::Scenario { from_s: 2, cues: &[Cue::DoubleSpend { share: 0.6, confirmations: 2 }] },
        ),
        Topic::new(
            include_str!("tour/paxos.toml"),
            include_str!("tour/paxos.text.toml"),
            Run::Classic,
        ),
        Topic::new(include_str!("tour/logs.toml"), include_str!("tour/logs.text.toml"), plain()),
        Topic::new(
            include_str!("tour/view-change.toml"),
            include_str!("tour/view-change.text.toml"),
            plain(),
        ),
        Topic::new(
            include_str!("tour/twins.toml"),
            include_str!("tour/twins.text.toml"),
            Run::Scenario {
                from_s: 2,
                cues: &[Cue::Twins { colluders: 1 }, Cue::Twins { colluders: 2 }],
            },
        ),
        Topic::new(
            include_str!("tour/dag-commit.toml"),
            include_str!("tour/dag-commit.text.toml"),
            plain(),
        ),
        Topic::new(
            include_str!("tour/flood.toml"),
            include_str!("tour/flood.text.toml"),
            Run::Scenario { from_s: 60, cues: &[Cue::Search { node: 7, words: "item2" }] },
        ),
        Topic::new(
            include_str!("tour/lookup.toml"),
            include_str!("tour/lookup.text.toml"),
            Run::Scenario { from_s: 60, cues: &[Cue::Search { node: 7, words: "item11" }] },
        ),
    ]
});

impl Topic {
    fn new(file: &'static str, text: &'static str, run: Run) -> Self {
        let about = toml::from_str(file).expect("a lesson has a name, a title and a seed");
        Self { about, file, text, run }
    }

    fn lesson(&self, seed: Option<u64>) -> Result<Lesson, ViewError> {
        let About { name, title, options, .. } = &self.about;
        let seed = seed.unwrap_or(self.about.seed);
        let mut lesson = match self.run {
            Run::Classic => {
                let classic = synod_classics::find(name).expect("the lesson names a classic");
                let options: Vec<(&str, &str)> =
                    options.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
                let setup = Setup::new(classic, seed, false, &options);
                let diagram = setup.expect("a lesson has valid options").show().diagram;
                Lesson::recorded(name, title, diagram.recording(name, title))
            }
            Run::Scenario { from_s, cues } => {
                let scenario = Scenario::parse(self.file).expect("a lesson is a valid scenario");
                let plan = scenario.draw(seed, |_| Err(ErrorKind::NotFound.into()));
                let plan = plan.expect("a lesson needs no files");
                Lesson::simulated(scenario, plan, Duration::from_secs(from_s), cues)?
            }
        };
        if seed == self.about.seed {
            lesson.text = Some(toml::from_str(self.text).expect("a lesson has a valid text"));
        }
        Ok(lesson)
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use synod_view::Narration;

    use super::*;

    /// `lab/view/tests/tour.test.js` checks the steps against the runs.
    #[test]
    fn each_lesson_ends_with_a_command_that_parses() {
        let _ = crate::cli::manual_tests::program::program();
        for topic in &*TOPICS {
            let text: Narration = toml::from_str(topic.text).expect("a valid text");
            let words: Vec<OsString> = text.command.split(' ').map(OsString::from).collect();
            assert!(crate::cli::parse(&words).is_ok(), "{}", text.command);
        }
    }
}
