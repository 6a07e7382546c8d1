//! The files of the plotting library uPlot, as it was released. Reports and the live page use them.

/// The library's script, which defines the global `uPlot`.
pub const SCRIPT: &str = include_str!("../uplot/uPlot.iife.min.js");
/// The library's style sheet.
pub const STYLE: &str = include_str!("../uplot/uPlot.min.css");
/// The library's licence, which every copy must include.
pub const LICENCE: &str = include_str!("../uplot/LICENSE");
