//! The findings of any simulated attack, as a table and as a plot.

use synod_attacks::{Finding, Findings, Measure, Parameter, PlotAxis};
use synod_experiment::attack::confirmations_needed;
use synod_plots::{Plot, Point, Series};

use super::{show_interval, verdict};
use crate::cli::layout::wrap;
use crate::shell::{Shell, format_number, render};

/// A row for each case that has runs. Parameters that all cases share follow in a sentence.
pub(super) fn text(shell: Shell, found: &Findings) -> String {
    let model = found.study.model;
    let varied = varied(found);
    let figures = found.cells.first().map_or(&[][..], |cell| &cell.figures);
    let mut header: Vec<String> = varied.iter().map(|parameter| column(parameter.name)).collect();
    header.extend([column("runs"), column(model.measure.name()), "99 %".to_owned()]);
    header.extend([column("theory"), String::new()]);
    header.extend(figures.iter().map(|(name, _)| column(name)));
    let mut table = shell.table(&header.iter().map(String::as_str).collect::<Vec<_>>());
    let number = |value: Option<f64>| value.map_or_else(|| "-".to_owned(), format_number);
    for cell in found.cells.iter().filter(|cell| cell.runs > 0) {
        let mut row: Vec<String> =
            varied.iter().map(|parameter| (parameter.value)(&cell.case).to_string()).collect();
        row.extend([
            cell.runs.to_string(),
            format_number(cell.value),
            show_interval(&cell.interval),
        ]);
        row.extend([
            number(cell.expected),
            verdict(cell.is_untested, cell.is_as_expected).to_owned(),
        ]);
        row.extend(cell.figures.iter().map(|(_, value)| number(*value)));
        table.add_row(row);
    }
    let summary = summary(found);
    let advice = safe_confirmations(found);
    let paragraphs = [model.about, &summary].into_iter().chain(advice.iter().map(String::as_str));
    let paragraphs: Vec<String> = paragraphs.map(|text| wrap(shell, text)).collect();
    format!("{}\n\n{}", render(&table), paragraphs.join("\n\n"))
}

/// The parameters that differ between the cases, in the order of a table's columns.
pub(super) fn varied(found: &Findings) -> Vec<&'static Parameter> {
    let parameters = found.study.model.parameters;
    let mut varied: Vec<&Parameter> = parameters.iter().filter(|it| varies(found, it)).collect();
    // The first parameter changes fastest.
    varied.rotate_left(usize::from(varies(found, &parameters[0])));
    varied
}

/// Whether theory holds, with the runs and the parameters that all cases share.
pub(super) fn summary(found: &Findings) -> String {
    let parameters = found.study.model.parameters;
    let shared: Vec<&Parameter> = parameters.iter().filter(|it| !varies(found, it)).collect();
    let settings = found.cells.first().map(|cell| settings(cell, &shared)).unwrap_or_default();
    let with = if settings.is_empty() { "" } else { " with " };
    format!("{} These were {} runs{with}{settings}.", conclusion(found), found.runs())
}

/// For each share and delay, how many confirmations are safe against it, if theory says.
fn safe_confirmations(found: &Findings) -> Vec<String> {
    if !found.study.model.has_safe_confirmations {
        return Vec::new();
    }
    let mut cases = Vec::new();
    for Finding { case, .. } in &found.cells {
        if !cases.contains(&(case.share, case.delay)) {
            cases.push((case.share, case.delay));
        }
    }
    cases.into_iter().map(|(share, delay)| confirmations_needed(share, delay)).collect()
}

fn conclusion(found: &Findings) -> &'static str {
    let is_undecided = |cell: &Finding| cell.is_untested && cell.expected.is_some();
    match found.study.model.measure {
        _ if !found.is_complete => "Interrupted before all runs ended.",
        _ if found.is_refuted() => "Some tested cells disagree with theory.",
        Measure::Success if found.cells_tested() == 0 => {
            "No cell could be tested: a test needs a closed form and 100 expected successes. \
             Increase --runs-max."
        }
        Measure::BoundedRevenue | Measure::Revenue if found.cells.iter().any(is_undecided) => {
            "Undecided: some intervals are too wide for a test. Increase --runs or --blocks."
        }
        _ if found.cells_tested() == 0 => {
            "Nothing was tested: theory has no value for these cells."
        }
        _ => "All tested cells agree with theory (joint confidence level 99 %).",
    }
}

/// The measure over the model's first parameter, with a series for each setting of the others.
pub(super) fn plot(attack: &str, found: &Findings) -> Plot {
    let model = found.study.model;
    let (along, others) = model.parameters.split_first().expect("a model has parameters");
    let others: Vec<&Parameter> = others.iter().filter(|it| varies(found, it)).collect();
    let mut series: Vec<Series> = Vec::new();
    for cell in &found.cells {
        let name = if others.is_empty() { model.name.to_owned() } else { settings(cell, &others) };
        let index = series.iter().position(|it| it.name == name).unwrap_or_else(|| {
            series.push(Series { name, points: Vec::new(), line: Vec::new() });
            series.len() - 1
        });
        let x = (along.value)(&cell.case).number().expect("the first parameter is a number");
        series[index].line.extend(cell.expected.map(|expected| (x, expected)));
        // A chance that is too small for its runs would mislead.
        let is_too_rare = cell.is_untested && cell.expected.is_some() && cell.value == 0.0;
        if cell.runs > 0 && !is_too_rare {
            let point =
                Point { x, y: cell.value, low: cell.interval.low, high: cell.interval.high };
            series[index].points.push(point);
        }
    }
    series.iter_mut().for_each(|it| it.line.sort_by(|one, other| one.0.total_cmp(&other.0)));
    let is_success = model.measure == Measure::Success;
    if !is_success {
        let line = vec![(0.0, 0.0), (0.5, 0.5)];
        series.push(Series { name: "honest".into(), points: Vec::new(), line });
    }
    Plot {
        title: format!("{attack}, {}: {}, theory as lines", model.name, model.measure.name()),
        x: words(along.name),
        y: if is_success { "probability of success" } else { "share of the blocks" }.into(),
        is_log_x: along.log_axis == Some(PlotAxis::X),
        is_log: along.log_axis == Some(PlotAxis::Y),
        series,
        ..Plot::default()
    }
}

pub(super) fn varies(found: &Findings, parameter: &Parameter) -> bool {
    let value = |cell: &Finding| (parameter.value)(&cell.case);
    found.cells.windows(2).any(|pair| value(&pair[0]) != value(&pair[1]))
}

/// Some parameters of a case, as in `share 0.1, give up 10`.
pub(super) fn settings(cell: &Finding, parameters: &[&Parameter]) -> String {
    let setting = |it: &&Parameter| format!("{} {}", words(it.name), (it.value)(&cell.case));
    parameters.iter().map(setting).collect::<Vec<_>>().join(", ")
}

/// The heading of a column of numbers.
pub(super) fn column(name: &str) -> String {
    format!("#{}", words(name).to_uppercase())
}

fn words(name: &str) -> String {
    name.replace('_', " ")
}

#[cfg(test)]
mod tests {
    use synod_attacks::{Case, Model, Study};
    use synod_scenario::Watch;

    use super::*;

    #[test]
    fn a_plot_has_a_series_for_each_setting_and_a_line_where_theory_has_values() {
        let study = Study::new(Model::RACE, Case::default(), 20..=20, 1)
            .over(&[1, 0], |case, confirmations| case.confirmations = confirmations)
            .over(&[0.0, 0.5], |case, delay| case.delay = delay);
        let drawn = plot("double-spend", &study.run(1, &mut |_| Watch::GoOn).expect("it is valid"));
        let [at_once, delayed] = &drawn.series[..] else { panic!("{drawn:?}") };
        assert_eq!([&at_once.name, &delayed.name], ["delay 0", "delay 0.5"]);
        assert_eq!(at_once.line, [(0.0, 1.0), (1.0, 0.0)]);
        assert_eq!((delayed.line.len(), delayed.points.len()), (0, 2));
    }
}
