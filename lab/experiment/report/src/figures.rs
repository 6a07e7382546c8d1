//! The figures of a report in their order, each with the question that it answers.

mod latency;
mod overview;
mod traffic;

use synod_experiment::format::{axis_title, title};
use synod_experiment::summary::Summary;
use synod_plots::{Figure, Plot};

use crate::summary_plots::{against, at_reference, axis_index, knee_plots, published};

/// A figure of a report.
#[derive(Debug)]
pub struct ReportFigure {
    /// The heading above it.
    pub question: String,
    /// What is drawn.
    pub figure: Figure,
}

/// The main figure, and then the further ones. Those with the same question follow each other.
pub fn figures(summary: &Summary) -> Vec<ReportFigure> {
    let mut all = Vec::new();
    let mut add = |question: &str, figures: Vec<Figure>| {
        all.extend(
            figures.into_iter().map(|figure| ReportFigure { question: question.into(), figure }),
        );
    };
    let plots = |plots: Vec<Plot>| Vec::from_iter(plots.into_iter().map(Figure::Plot));
    let published = published::figures(summary);
    let mut chosen = chosen(summary);
    chosen.retain(|(_, plot)| !published.contains(plot));

    let overview = overview::figure(summary);
    if overview.is_none() && published.is_empty() && !chosen.is_empty() {
        let (question, first) = chosen.remove(0);
        add(&question, plots(vec![first]));
    }
    add(&summary.answer.question, overview.map(Figure::Rows).into_iter().collect());
    add("Does the simulator meet the published figures?", plots(published));
    add("How does the latency rise with the load?", plots(knee_plots(summary)));
    add(
        "How long do the transactions take?",
        plots(latency::distribution(summary).into_iter().collect()),
    );
    add(
        "What does a client wait for?",
        latency::phases(summary).map(Figure::Rows).into_iter().collect(),
    );
    for (question, plot) in chosen {
        add(&question, plots(vec![plot]));
    }
    add("What happens over time?", plots(crate::timeline::figures(summary)));
    all
}

/// The answer's plots that say something, by axis. The first along each axis stays in any case.
fn chosen(summary: &Summary) -> Vec<(String, Plot)> {
    let mut groups: Vec<(String, Vec<Plot>)> = Vec::new();
    for (metric, along) in &summary.answer.plots {
        let Some(metric) = summary.metric(metric) else { continue };
        let (question, plots) = match (axis_index(summary, along), summary.metric(along)) {
            (Some(axis), _) => {
                let plots =
                    traffic::by_load(summary, metric, axis, at_reference(summary, metric, axis));
                (format!("What changes with the {}?", axis_title(along)), plots)
            }
            (None, Some(other)) => {
                let plots = against(summary, metric, other).into_iter().collect();
                (format!("What changes with the {}?", title(other)), plots)
            }
            (None, None) => continue,
        };
        // The main figure has these rows already.
        let repeats_main = overview::axis(summary)
            .is_some_and(|axis| summary.axes[axis].name == *along)
            && summary.varied_axes().len() == 1
            && summary.answer.panels.contains(&metric.name);
        match groups.iter_mut().find(|(known, _)| *known == question) {
            _ if repeats_main => {}
            Some((_, known)) => known.extend(plots.into_iter().filter(says_something)),
            None => groups.push((question, plots)),
        }
    }
    let each = |(question, plots): (String, Vec<Plot>)| {
        plots.into_iter().map(move |plot| (question.clone(), plot))
    };
    groups.into_iter().flat_map(each).collect()
}

/// Whether the values of a plot differ by more than a fiftieth.
fn says_something(plot: &Plot) -> bool {
    let values = || plot.series.iter().flat_map(|series| &series.points).map(|point| point.y);
    values().fold(0.0, f64::max) > 1.02 * values().fold(f64::INFINITY, f64::min)
}

/// A warning if the PDF files of an experiment's figures cannot show all their letters.
pub fn figures_warning(summary: &Summary) -> Option<String> {
    synod_plots::letters_warning(&Vec::from_iter(figures(summary).into_iter().map(|it| it.figure)))
}
