//! Experiments: grids of repeated and reproducible runs, which are all measured in the same way and
//! summarised with confidence intervals.
//!
//! [`Experiment`] is the definition that a user writes. [`grid::cells`] makes the cells of its
//! grid, and [`pool::run`] runs them. [`summarise()`] makes a [`Summary`] of the results, which the
//! crate `synod-report` presents.
//!
//! The modules are layers, which `tests/tidy/layers.rs` lists. Numbers come first and words last:
//! `estimates` has the means, `findings` has typed differences, claims and cautions, and
//! [`wording`] has one template for each.

pub mod attack;
pub mod config;
mod definition;
pub mod diff;
pub mod effort;
mod error;
mod estimates;
mod findings;
pub mod folder;
pub mod format;
pub mod grid;
pub mod idle_fields;
pub mod inputs;
pub mod knee;
pub mod memory;
pub mod overrides;
pub mod pool;
pub mod precision;
pub mod presets;
mod ramp;
pub mod record;
pub mod recordings;
mod references;
mod sample;
pub mod search;
pub mod slurm;
mod summarise;
pub mod summary;
mod transport;
mod window;
pub mod wording;

pub use config::Experiment;
pub use error::ExperimentError;
pub use sample::estimate;
pub use summarise::{summarise, summarise_about};
pub use summary::Summary;
pub use synod_records::timeline;
