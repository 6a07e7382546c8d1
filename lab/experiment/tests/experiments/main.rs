//! Tests with small simulated networks and with a runner that makes up its measurements.

mod answers;
mod claims;
mod clusters;
mod costs;
mod diffs;
mod edits;
mod grids;
mod openings;
mod published;
mod runs;
mod saturation;
mod security;
mod transport;
mod verdicts;

/// Two consensus engines on four and eight nodes, for a minute.
const SMALL: &str = r#"
name = "small"
repetitions = 2
warm-up = "10 s"
duration = "60 s"
settle = "60 s"

[scenario]
confirmations = 2
topology = { kind = "complete" }
links = { delay = "50 ms" }

[scenario.chain]
block-time = "5 s"
maturity = 10

[scenario.load]
rate = 2.0

[[axes]]
name = "peers"
fields = ["peers"]
values = [4, 8]

[[axes]]
name = "engine"

[[axes.cases]]
name = "pow"

[[axes.cases]]
name = "pbft"
set = { confirmations = 1, chain = { engine = { kind = "pbft", validators = "= peers" } } }
"#;

/// The figures of a report that are plots, in their order.
fn plots_of(summary: &synod_experiment::summary::Summary) -> Vec<synod_plots::Plot> {
    let plot = |it: synod_report::ReportFigure| match it.figure {
        synod_plots::Figure::Plot(plot) => Some(plot),
        synod_plots::Figure::Rows(_) => None,
    };
    synod_report::figures(summary).into_iter().filter_map(plot).collect()
}
