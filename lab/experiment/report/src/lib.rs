//! The files that present the results of an experiment: tables, figures, a web page and a notebook.
//! [`write_results`] writes them all. The crate `synod-plots` draws the figures.

#[cfg(feature = "parquet")]
mod columns;
mod figures;
pub mod frame;
mod latex;
mod notebook;
mod outputs;
mod page;
mod summary_plots;
pub mod table;
mod timeline;

pub use figures::{ReportFigure, figures, figures_warning};
pub use latex::tables_warning;
pub use outputs::{REPORT_FILE, is_part_of_results, run_label, write_results, write_results_about};
pub use page::page;
pub use summary_plots::plot;
