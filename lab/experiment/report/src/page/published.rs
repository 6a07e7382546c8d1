//! The tables that compare the results with published points.

use maud::{Markup, html};
use synod_experiment::summary::Summary;
use synod_experiment::wording::published_tables;

use super::table::headings;
use crate::frame::{folded, prose};

pub(super) fn published(summary: &Summary) -> Markup {
    let tables = published_tables(summary);
    let content = html! {
        @for table in &tables {
            p { (prose(&table.caption)) }
            div class="wide" tabindex="0" {
                table {
                    thead { tr { (headings(&table.axes)) (headings(table.columns)) } }
                    tbody {
                        @for row in &table.rows {
                            @let (labels, columns) = row.split_at(table.axes.len());
                            tr {
                                @for label in labels { th scope="row" { (label) } }
                                @for text in columns { td { (text) } }
                            }
                        }
                    }
                }
            }
        }
    };
    if tables.is_empty() { Markup::default() } else { folded("Published points", content) }
}
