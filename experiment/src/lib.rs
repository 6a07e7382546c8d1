//! Experiments: grids of repeated and reproducible runs, which are all measured in the same way and
//! summarised with confidence intervals.
//!
//! [`Experiment`] is the definition that a user writes. [`grid::cells`] makes the cells of its
//! grid, and [`pool::run`] runs them. [`write_results`] makes tables, a [`Summary`], plots and a
//! report from the results.

pub mod answer;
pub mod attack;
#[cfg(feature = "parquet")]
mod columns;
pub mod config;
mod definition;
pub mod diff;
pub mod duration;
pub mod effort;
mod error;
pub mod escape;
pub mod folder;
pub mod grid;
pub mod idle_fields;
pub mod inputs;
pub mod knee;
mod latex;
pub mod memory;
pub mod notebook;
mod outputs;
pub mod overrides;
pub mod page;
pub mod plot;
pub mod pool;
pub mod precision;
pub mod presets;
pub mod protocols;
pub mod record;
pub mod recordings;
mod references;
mod sample;
pub mod search;
pub mod slurm;
mod summarise;
pub mod summary;
mod summary_plots;
pub mod table;
pub mod timeline;
pub mod uplot;
pub mod words;

pub use config::Experiment;
pub use error::ExperimentError;
pub use latex::tables_warning;
pub use notebook::render_notebook;
pub use outputs::{REPORT_FILE, is_part_of_results, run_label, write_results};
pub use page::page;
pub use sample::estimate;
pub use summarise::summarise;
pub use summary::Summary;

#[cfg(test)]
mod tests;
