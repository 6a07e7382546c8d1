//! The table of growths: a row for each metric and axis, and four columns for each execution.

use maud::{Markup, html};
use synod_experiment::summary::Growth;

use super::table::{dashes, headings, sortable, with_interval};
use super::text::{format_interval, format_value};
use super::{Page, section};

const COLUMNS: [&str; 4] = ["Exponent", "Fitted over", "Theory", "Comparison"];

impl Page<'_> {
    pub(super) fn growths(&self) -> Markup {
        if self.grid.growths.is_empty() {
            return section("growths", "Growth", html! { p { "No growth was fitted." } });
        }
        let head = html! {
            tr {
                (headings(["Metric", "Axis", "Other axes"]))
                @for (label, _) in self.executions {
                    @for name in COLUMNS {
                        th scope="col" {
                            (name) " " @if self.has_several_executions() { small { (label) } }
                        }
                    }
                }
            }
        };
        let rows = html! {
            @for ((metric, axis, other_axes), growths) in &self.grid.growths {
                tr {
                    th scope="row" { (metric) }
                    td { (axis) }
                    td { (settings(other_axes)) }
                    @for growth in growths { (columns(*growth)) }
                }
            }
        };
        let content = html! {
            p {
                "The growth of a metric along an axis is described by a power law. Its exponent is "
                "fitted by least squares on logarithms, over cells with the same topology, "
                "complete floods and a full gossip mesh. The exponent in theory is fitted to the "
                "values that theory predicts."
            }
            (sortable("growths", head, rows))
        };
        section("growths", "Growth", content)
    }
}

/// Axes with their labels, such as `gossip = mesh, links = slow`.
fn settings(axes: &[(&str, &str)]) -> String {
    let settings: Vec<String> =
        axes.iter().map(|(name, label)| format!("{name} = {label}")).collect();
    settings.join(", ")
}

/// The measured exponent, the exponent in theory, and how the two compare.
fn columns(growth: Option<&Growth>) -> Markup {
    let Some(growth) = growth else { return dashes(COLUMNS.len()) };
    html! {
        td data-value=(growth.exponent) {
            (with_interval(format_interval(growth.exponent, growth.low, growth.high)))
        }
        td { (growth.over.join(", ")) }
        @if let Some((theory, comparison)) = growth.theory.zip(growth.comparison()) {
            td data-value=(theory) { (format_value(theory)) }
            td { (comparison) }
        } @else {
            (dashes(2))
        }
    }
}
