//! `synod tour`: five lessons, which the simulator computes and the page shows in lecture mode.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use serde_json::json;
use synod_scenario::Scenario;
use synod_view::{Cue, Lesson, Source};

use super::signals::workers;
use super::view::{PageArgs, export, show};
use crate::error::CommandError;
use crate::shell::Shell;

/// `synod tour`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod tour                          # all five, in the browser
  synod tour view-change              # one of them
  synod tour fork --seed 7            # another run of the same network
  synod tour --export tour.html       # one file that plays them anywhere

The space bar goes to the next step, the left arrow goes back, and the keys 1 to 5 choose a
lesson. The page is served on this machine only, until Ctrl-C.")]
pub(super) struct TourArgs {
    /// The lesson [default: all]
    lesson: Option<Topic>,
    /// The seed of the runs [default: for each lesson, one that shows it in a few steps]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Write a page that plays the lessons without synod to this file, and serve nothing
    #[arg(long, value_name = "HTML", conflicts_with_all = ["port", "no_open"])]
    export: Option<PathBuf>,
    #[command(flatten)]
    page: PageArgs,
}

/// In the order of the tour.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Topic {
    /// Two miners find a block at about the same time, and one branch loses
    Fork,
    /// A merchant delivers, and a secret branch takes the payment back
    DoubleSpend,
    /// pBFT replaces a leader that has crashed
    ViewChange,
    /// Bullshark derives a commit from the edges of its DAG
    DagCommit,
    /// A lookup in the Chord DHT follows finger tables to the node that holds a key
    Lookup,
}

pub(super) async fn run(shell: Shell, args: TourArgs) -> Result<(), CommandError> {
    let topics = args.lesson.as_ref().map_or(Topic::value_variants(), std::slice::from_ref);
    let lessons: Vec<Lesson> = topics.iter().map(|topic| topic.lesson(args.seed)).collect();
    let list = lessons.iter().map(|Lesson { scenario, plan, .. }| {
        json!({ "name": scenario.name, "title": scenario.about, "seed": plan.seed })
    });
    let list = json!({ "lessons": list.collect::<Vec<_>>() });
    let line = |(number, it): (usize, &Lesson)| format!("{number}. {}", it.scenario.about);
    let titles: Vec<String> = (1..).zip(&lessons).map(line).collect();
    let feed = workers::compute(move || synod_view::tour(lessons))??;
    if let Some(path) = &args.export {
        return export(shell, path, &feed, list);
    }
    shell.progress(&list, || titles.join("\n"));
    show(shell, Source::Recording(feed), &args.page, None).await
}

impl Topic {
    fn lesson(self, seed: Option<u64>) -> Lesson {
        let (text, from_s, cue) = match self {
            Self::Fork => (include_str!("tour/fork.toml"), 1, None),
            Self::DoubleSpend => {
                let cue = Cue::DoubleSpend { share: 0.6, confirmations: 2 };
                (include_str!("tour/double-spend.toml"), 2, Some(cue))
            }
            Self::ViewChange => (include_str!("tour/view-change.toml"), 1, None),
            Self::DagCommit => (include_str!("tour/dag-commit.toml"), 1, None),
            Self::Lookup => (
                include_str!("tour/lookup.toml"),
                60,
                Some(Cue::Search { node: 1, words: "item0" }),
            ),
        };
        let scenario = Scenario::parse(text).expect("a lesson is a valid scenario");
        let plan =
            scenario.draw(seed.unwrap_or(scenario.seed), |_| Err(ErrorKind::NotFound.into()));
        let plan = plan.expect("a lesson needs no files");
        Lesson { scenario, plan, from: Duration::from_secs(from_s), cue }
    }
}
