//! Makes the summary of an experiment: first its numbers, then its findings, and last its words.

use crate::findings::{Evidence, Findings};
use crate::folder::Results;
use crate::grid::GridCell;
use crate::summary::Summary;
use crate::{Experiment, estimates, presets, wording};

/// Summarises the results of an experiment. `cells` are all cells of its grid.
pub fn summarise(results: &Results, cells: &[GridCell]) -> Summary {
    summarise_about(results, cells, &[])
}

/// Like [`summarise`], with an answer about other headline metrics, if any are given. The
/// estimates stay the same.
pub fn summarise_about(results: &Results, cells: &[GridCell], headline: &[String]) -> Summary {
    let manifest = &results.manifest;
    let runs = estimates::by_cell(&results.records);
    let summary = estimates::of(results, cells, &runs);
    let mut experiment = results.experiment.clone();
    // An earlier release has stored built-in comparisons without their questions.
    if experiment.question.is_empty()
        && !manifest.origin.command.is_empty()
        && let Some(Ok(preset)) =
            presets::find(&experiment.name).map(|it| Experiment::parse(it.text))
    {
        experiment.question = preset.question;
        experiment.panels = preset.panels;
    }
    if !headline.is_empty() {
        experiment.choose_headline(headline);
    }
    let evidence =
        Evidence { summary: &summary, experiment: &experiment, manifest, cells, runs: &runs };
    let answer = wording::answer(evidence, Findings::of(evidence));
    Summary { answer, ..summary }
}
