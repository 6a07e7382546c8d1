//! The report of an attack as a self-contained HTML page, in the order and style of all reports.

use comfy_table::Table;
use maud::{Markup, html};
use serde::Serialize;
use serde_json::{Map, Value};
use synod_plots::{Dot, Figure, Marks, Panel, Point, Row, Rows};
use synod_report::frame::{self, folded, prose};

/// What an attack has found.
pub(super) struct Page {
    pub(super) question: String,
    /// Its first line is the answer, and the others explain it.
    pub(super) conclusion: String,
    /// What was attacked, in short phrases.
    pub(super) setting: Vec<String>,
    /// The title of the figure, with the unit of its values.
    pub(super) measured: (&'static str, &'static str),
    pub(super) values: Vec<Shown>,
    /// The table that the terminal has too.
    pub(super) table: Option<Table>,
}

/// A row of the figure.
pub(super) struct Shown {
    name: String,
    point: Point,
}

impl Shown {
    pub(super) fn new(name: impl Into<String>, value: f64) -> Self {
        Self { name: name.into(), point: Point { x: 0.0, y: value, low: value, high: value } }
    }

    pub(super) const fn between(mut self, low: f64, high: f64) -> Self {
        (self.point.low, self.point.high) = (low, high);
        self
    }
}

impl Page {
    /// The page, with the report's JSON folded away as tables.
    pub(super) fn with_report<T: Serialize>(&self, report: &T) -> String {
        let value = serde_json::to_value(report).expect("the value can be serialised");
        self.with_details(folded("All that was recorded", wide(value_html(&value))))
    }

    pub(super) fn with_details(&self, details: Markup) -> String {
        let mut lines = self.conclusion.lines();
        let answer = Vec::from_iter(lines.next().map(str::to_owned));
        let content = html! {
            div class="opening" {
                (frame::answer(&answer, &self.setting))
                @if !self.values.is_empty() { (frame::figure(&self.figure(), Markup::default())) }
            }
            @if let Some(table) = &self.table { (table_html(table)) }
            @for line in lines { p { (prose(line)) } }
            div class="parts" { (details) }
        };
        frame::page(&self.question, content, Markup::default())
    }

    fn figure(&self) -> Figure {
        let (title, unit) = self.measured;
        let values = || self.values.iter();
        let dots = values().map(|it| Some(Dot { point: it.point, beside: None })).collect();
        let panel = Panel {
            title: title.to_owned(),
            unit: unit.to_owned(),
            marks: Marks::Dots { dots, key: None, is_log: false },
            texts: values().map(|it| synod_text::number(it.point.y)).collect(),
        };
        let rows = values().map(|it| Row { name: it.name.clone(), ..Row::default() }).collect();
        Figure::Rows(Rows { title: title.to_owned(), rows, panels: vec![panel] })
    }
}

/// A table that scrolls by itself where the screen is too narrow.
pub(super) fn wide(table: Markup) -> Markup {
    html! { div class="wide answer" { (table) } }
}

fn table_html(table: &Table) -> Markup {
    let texts = |row: &comfy_table::Row| Vec::from_iter(row.cell_iter().map(|it| it.content()));
    let headings = table.header().map(texts).unwrap_or_default();
    wide(html! {
        table {
            thead { tr { @for heading in headings { th { (heading.trim().to_lowercase()) } } } }
            tbody { @for row in table.row_iter() { tr { @for text in texts(row) { td { (text) } } } } }
        }
    })
}

/// Formats a JSON value as HTML. An object becomes a table with a row for each field.
fn value_html(value: &Value) -> Markup {
    match value {
        Value::Object(fields) => html! {
            table { @for (name, value) in fields { tr { (field_heading(name)) (cell(value)) } } }
        },
        Value::Array(items) if items.iter().any(Value::is_object) => objects_table(items),
        Value::Array(items) => html! {
            @for (index, item) in items.iter().enumerate() {
                @if index > 0 { ", " }
                (value_html(item))
            }
        },
        Value::Bool(true) => html! { "yes" },
        Value::Bool(false) => html! { "no" },
        Value::Null => html! { "–" },
        Value::Number(number) => html! { (number) },
        Value::String(text) => html! { (text) },
    }
}

/// A table with a row for each object, and a column for each field that any of them has.
fn objects_table(items: &[Value]) -> Markup {
    let mut names: Vec<&String> = Vec::new();
    for name in items.iter().filter_map(Value::as_object).flat_map(Map::keys) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    html! {
        table {
            tr { @for name in &names { (field_heading(name)) } }
            @for item in items {
                tr { @for name in &names { (cell(&item[name.as_str()])) } }
            }
        }
    }
}

fn cell(value: &Value) -> Markup {
    html! { td class=[value.is_number().then_some("number")] { (value_html(value)) } }
}

fn field_heading(name: &str) -> Markup {
    html! { th { (name.replace('_', " ")) } }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_page_has_its_answer_then_its_figure_and_all_fields_with_their_text_escaped() {
        let report = json!({
            "peer": "<b>peer1</b>",
            "lost_at": null,
            "colluders": ["peer1", "peer2"],
            "forked": true,
            "before": { "accepted": 7 },
            "timeline": [{ "at_ms": 3, "what": "it & they" }, { "at_ms": 4, "more": "x" }],
        });
        let page = Page {
            question: "Does it pay?".to_owned(),
            conclusion: "Its stake was slashed.\nTry `--for 1m`.".to_owned(),
            setting: vec!["4 nodes".to_owned()],
            measured: ("Shares", "%"),
            values: vec![Shown::new("<i>", 25.0).between(20.0, 30.0)],
            table: None,
        };
        let page = page.with_report(&report);
        let mut rest = page.as_str();
        for text in [
            "<h1>Does it pay?</h1>",
            "<p class=\"sentences\">Its stake was slashed.</p>",
            "<svg",
            "&lt;i&gt;",
            "<code>--for 1m</code>",
            "<details",
        ] {
            rest = rest.split_once(text).unwrap_or_else(|| panic!("{text} is next: {page}")).1;
        }
        for text in [
            "<td>&lt;b&gt;peer1&lt;/b&gt;</td>",
            "<th>lost at</th><td>–</td>",
            "<td>peer1, peer2</td>",
            "<th>forked</th><td>yes</td>",
            "<table><tr><th>accepted</th><td class=\"number\">7</td></tr></table>",
            "<tr><th>at ms</th><th>what</th><th>more</th></tr><tr><td \
             class=\"number\">3</td><td>it &amp; they</td><td>–</td></tr>",
        ] {
            assert!(page.contains(text), "the page must contain {text}: {page}");
        }
    }
}
