//! The first screen of a report: one sentence and one table.

use maud::{Markup, html};
use synod_experiment::answer::Opening;
use synod_experiment::summary::Summary;

use super::table::answer_table;

/// The opening. Without competing values, it has `plot` in place of the table.
pub(super) fn opening(summary: &Summary, plot: Option<Markup>, has_files: bool) -> Markup {
    let Opening { sentences, table, conditions, cautions, .. } = &summary.answer.opening;
    let costs = summary.answer.opening.cost_tables();
    html! {
        div class="opening" {
            div class="sentences" { @for sentence in sentences { p { (sentence) } } }
            @for table in costs {
                p { (table.caption) ":" }
                (answer_table(table, has_files))
            }
            @if let Some(table) = table {
                @if !costs.is_empty() { p { (table.caption) ":" } }
                (answer_table(table, has_files))
            } @else {
                (plot.unwrap_or_default())
            }
            p class="hint" { (conditions) }
            @for caution in cautions { p class="note" { (caution) } }
        }
    }
}
