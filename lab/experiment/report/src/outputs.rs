//! The files that are made from an experiment's results.

use std::path::Path;

use synod_experiment::folder::{
    EXPERIMENT_FILE, ExperimentFolder, MANIFEST_FILE, SUMMARY_FILE, to_json,
};
use synod_experiment::format::paper_names;
use synod_experiment::grid::GridCell;
use synod_experiment::inputs::INPUTS;
use synod_experiment::recordings::recordable_runs;
use synod_experiment::summary::Table;
use synod_experiment::{ExperimentError, Summary, summarise_about};
use synod_plots::Figure;

use crate::figures::figures;
use crate::notebook::render_notebook;
use crate::page::page_in_folder;
use crate::{summary_plots, table};

/// Writes the tables, the summary, the report, the notebook and the plots of all runs so far.
/// Existing files are replaced, so this function can be called at any time.
pub fn write_results(
    folder: &ExperimentFolder,
    cells: &[GridCell],
) -> Result<Summary, ExperimentError> {
    write_results_about(folder, cells, &[])
}

/// Like [`write_results`], with an answer about other headline metrics, if any are given.
pub fn write_results_about(
    folder: &ExperimentFolder,
    cells: &[GridCell],
    headline: &[String],
) -> Result<Summary, ExperimentError> {
    let results = folder.results(cells)?;
    if results.records.is_empty() && results.failures.is_empty() {
        return Err(ExperimentError::Empty(
            "there are no results yet, because no run has ended".to_owned(),
        ));
    }
    let summary = summarise_about(&results, cells, headline);
    folder.create_dir(PLOTS)?;
    folder.write("records.csv", table::records(&results).as_bytes())?;
    #[cfg(feature = "parquet")]
    folder.write("records.parquet", &crate::columns::records(&results))?;
    folder.write("records.jsonl", table::json_lines(&results).as_bytes())?;
    folder.write("traffic.csv", table::traffic(&results).as_bytes())?;
    folder.write("payments.csv", table::payments(&results).as_bytes())?;
    folder.write("nodes.csv", table::nodes(&results).as_bytes())?;
    if let Some(timelines) = crate::timeline::csv_of_cells(&summary) {
        folder.write("timeline.csv", timelines.as_bytes())?;
    }
    folder.write("costs.csv", table::costs(&results).as_bytes())?;
    folder.write(SUMMARY_FILE, to_json(&summary).as_bytes())?;
    folder.write("summary.md", table::markdown(&summary, &results.experiment.show).as_bytes())?;
    folder.create_dir(TABLES)?;
    for table in Table::of_report(&summary) {
        folder.write(&table_file(&table), crate::latex::table(&table).as_bytes())?;
    }
    let means = Table::of_means(&summary, &results.experiment.show);
    let means: String = means.iter().map(crate::latex::table).collect();
    folder.write(&format!("{TABLES}/means.tex"), means.as_bytes())?;
    let runs = recordable_runs(folder, cells)?;
    let links: Vec<_> = runs
        .iter()
        .map(|run| (&*run.label, folder.path().join(&run.file).exists().then_some(&*run.file)))
        .collect();
    folder.write(
        REPORT_FILE,
        page_in_folder(&[(run_label(folder), summary.clone())], Some(&links)).as_bytes(),
    )?;
    // Users edit the notebook in its place.
    if !folder.path().join(NOTEBOOK_FILE).exists() {
        folder.write(NOTEBOOK_FILE, render_notebook(&summary).as_bytes())?;
    }
    for (name, plot) in summary_plots::all(&summary, &results.experiment.show) {
        write_figure(folder, &Figure::Plot(plot), &|ending| format!("{PLOTS}/{name}.{ending}"))?;
    }
    let figures = figures(&summary);
    remove_figures_from(folder, figures.len());
    for (index, plot) in figures.iter().map(|it| &it.figure).enumerate() {
        write_figure(folder, plot, &|ending| figure_file(index, ending))?;
    }
    Ok(summary)
}

/// Writes a figure with the names that papers use, and its numbers with the ids.
fn write_figure(
    folder: &ExperimentFolder,
    figure: &Figure,
    file: &dyn Fn(&str) -> String,
) -> Result<(), ExperimentError> {
    let named = figure.reworded(paper_names);
    folder.write(&file("svg"), named.svg().as_bytes())?;
    folder.write(&file("pdf"), &named.pdf())?;
    folder.write(&file("csv"), figure.csv().as_bytes())
}

const NOTEBOOK_FILE: &str = "notebook.ipynb";

/// Removes the figures that an earlier report had beyond the present ones.
fn remove_figures_from(folder: &ExperimentFolder, first: usize) {
    for index in first.. {
        let remove = |ending| std::fs::remove_file(folder.path().join(figure_file(index, ending)));
        if ["svg", "pdf", "csv"].map(remove).iter().all(Result::is_err) {
            return;
        }
    }
}

/// Whether `folder` has results, and the path `inner` within it belongs to them. Users may keep
/// pages of their own beside the report.
pub fn is_part_of_results(folder: &Path, inner: &Path) -> bool {
    let is_data = |ending: &std::ffi::OsStr| DATA_ENDINGS.iter().any(|known| ending == *known);
    let is_stored = inner.starts_with(INPUTS) || inner.extension().is_some_and(is_data);
    let is_taken = inner == Path::new(REPORT_FILE) || is_stored && folder.join(inner).exists();
    is_taken && folder.join(MANIFEST_FILE).is_file() && folder.join(EXPERIMENT_FILE).is_file()
}

const DATA_ENDINGS: [&str; 11] =
    ["csv", "ipynb", "json", "jsonl", "md", "parquet", "pdf", "svg", "tex", "toml", "txt"];

/// The LaTeX file of a table, relative to the folder.
pub(crate) fn table_file(table: &Table) -> String {
    format!("{TABLES}/{}.tex", table.name)
}

const TABLES: &str = "tables";

/// The file name of the report.
pub const REPORT_FILE: &str = "report.html";

/// The label that distinguishes an experiment from others in the same report: the name of its
/// directory.
pub fn run_label(folder: &ExperimentFolder) -> String {
    let path = folder.path().canonicalize().unwrap_or_else(|_| folder.path().to_path_buf());
    path.file_name().map_or_else(|| "run".to_owned(), |name| name.to_string_lossy().into_owned())
}

/// The file of one of the report's figures, relative to the folder.
pub(crate) fn figure_file(index: usize, extension: &str) -> String {
    format!("{PLOTS}/figure-{}.{extension}", index + 1)
}

const PLOTS: &str = "plots";
