//! A diagram as SVG. Time runs down in the order of the steps, not to scale, and a message goes
//! from its sending to its arrival.

use synod_text::escape;

use super::{Diagram, StepKind};

const ROW_HEIGHT: f64 = 14.0;
const LANE_WIDTH: f64 = 64.0;
/// The position of the first lane.
const LEFT: f64 = 104.0;
/// The position of the first row.
const TOP: f64 = 58.0;
/// Where the times end.
const CLOCK_RIGHT: f64 = 66.0;
/// How far below the middle of its row a text stands.
const BASELINE: f64 = 4.0;
/// The mean width of a letter in a caption.
const LETTER_WIDTH: f64 = 6.0;
const TITLE_LETTER_WIDTH: f64 = 7.0;
/// The picture has room for captions of at least so many letters.
const CAPTION_LETTERS_MIN: usize = 32;

const STYLE: &str = concat!(
    "text{font:11px sans-serif;fill:#222}",
    "path{fill:none}",
    ".time{fill:#777;text-anchor:end}",
    ".name{font-weight:bold;text-anchor:middle}",
    ".title{font-size:13px}",
    ".lane{stroke:#bbb}",
    ".down{stroke:#fff;stroke-width:3;stroke-dasharray:5 2}",
    "path.message{stroke:#0072b2;marker-end:url(#head)}",
    "text.message{fill:#0072b2}",
    "path.fault{stroke:#d55e00}",
    "text.fault{fill:#d55e00}",
);
const ARROWHEAD: &str = concat!(
    r#"<marker id="head" refX="7" refY="3" markerWidth="7" markerHeight="6" orient="auto">"#,
    r##"<polygon points="0 0 7 3 0 6" fill="#0072b2"/></marker>"##,
);
const BACKGROUND: &str = r##"<rect width="100%" height="100%" fill="#fff"/>"##;

impl Diagram {
    /// The diagram as a picture with this title.
    pub fn svg(&self, title: &str) -> String {
        let captions_left = x(self.lanes()) - LANE_WIDTH / 2.0;
        let bottom = y(self.steps.len());
        let mut elements = vec![text("title", 12.0, 18.0, title)];
        for (node, name) in self.names[..self.lanes()].iter().enumerate() {
            elements.push(text("name", x(node), TOP - 20.0, name));
            elements.push(vertical("lane", x(node), TOP - ROW_HEIGHT, bottom));
        }
        for (row, step) in self.steps.iter().enumerate() {
            let baseline = y(row) + BASELINE;
            if let Some(clock) = self.changed_clock(row) {
                elements.push(text("time", CLOCK_RIGHT, baseline, &clock));
            }
            elements.push(text(class(step.kind), captions_left, baseline, &self.caption(step)));
            if let Some(node) = step.node.filter(|&node| node < self.lanes()) {
                elements.extend(self.shapes(row, node));
            }
        }
        if self.omitted > 0 {
            let note = format!("({} further steps are left out)", self.omitted);
            elements.push(text("story", captions_left, bottom + 8.0, &note));
        }

        let caption_letters = self.steps.iter().map(|step| self.caption(step).chars().count());
        let caption_letters = caption_letters.fold(CAPTION_LETTERS_MIN, usize::max);
        let captions_right = captions_left + LETTER_WIDTH * caption_letters as f64;
        let title_right = TITLE_LETTER_WIDTH * title.chars().count() as f64;
        let width = captions_right.max(title_right) + 16.0;
        let height = bottom + 20.0;
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\">\
             <style>{STYLE}</style>\n{ARROWHEAD}{BACKGROUND}\n{}\n</svg>\n",
            elements.join("\n")
        )
    }

    /// The shapes of the step in this row, which happens at `node`.
    fn shapes(&self, row: usize, node: usize) -> Vec<String> {
        match self.steps[row].kind {
            StepKind::Crash => {
                let downtime = vertical("down", x(node), y(row), y(self.restart_row(row, node)));
                vec![downtime, cross(x(node), y(row))]
            }
            StepKind::Lost { from } => {
                // The message ends a little before its receiver's lane.
                let end = x(node) + (x(from) - x(node)).signum() * 12.0;
                vec![line("fault", (x(from), y(row) - 6.0), (end, y(row))), cross(end, y(row))]
            }
            StepKind::Message { from, sent_ms } => {
                let sending = (x(from), self.sending_y(row, from, sent_ms));
                vec![line("message", sending, (x(node), y(row)))]
            }
            StepKind::Restart | StepKind::Story => {
                vec![format!(r#"<circle cx="{}" cy="{}" r="3"/>"#, x(node), y(row))]
            }
        }
    }

    /// The row in which a node returns from a crash, or else the end of the diagram.
    fn restart_row(&self, crash_row: usize, node: usize) -> usize {
        let is_restart = |&row: &usize| {
            self.steps[row].kind == StepKind::Restart && self.steps[row].node == Some(node)
        };
        (crash_row..self.steps.len()).find(is_restart).unwrap_or(self.steps.len())
    }

    /// Where a message starts: in the row of the step that has sent it, or else between two rows.
    fn sending_y(&self, arrival_row: usize, sender: usize, sent_ms: f64) -> f64 {
        let next_row = self.steps.partition_point(|step| step.time_ms <= sent_ms).min(arrival_row);
        let rows_at_sending =
            || (0..next_row).rev().take_while(|&row| self.steps[row].time_ms == sent_ms);
        let senders_row = rows_at_sending().find(|&row| self.steps[row].node == Some(sender));
        match senders_row.or_else(|| rows_at_sending().next()) {
            Some(row) => y(row),
            None => y(next_row) - ROW_HEIGHT / 2.0,
        }
    }
}

fn x(lane: usize) -> f64 {
    LEFT + LANE_WIDTH * lane as f64
}

fn y(row: usize) -> f64 {
    TOP + ROW_HEIGHT * row as f64
}

const fn class(kind: StepKind) -> &'static str {
    match kind {
        StepKind::Crash | StepKind::Lost { .. } | StepKind::Restart => "fault",
        StepKind::Message { .. } => "message",
        StepKind::Story => "story",
    }
}

fn line(class: &str, (from_x, from_y): (f64, f64), (to_x, to_y): (f64, f64)) -> String {
    format!(r#"<path class="{class}" d="M{from_x} {from_y}L{to_x} {to_y}"/>"#)
}

fn vertical(class: &str, x: f64, top: f64, bottom: f64) -> String {
    format!(r#"<path class="{class}" d="M{x} {top}V{bottom}"/>"#)
}

fn cross(x: f64, y: f64) -> String {
    format!(r#"<path class="fault" d="M{} {}l8 8m0 -8l-8 8"/>"#, x - 4.0, y - 4.0)
}

/// The only element with a text that users can choose.
fn text(class: &str, x: f64, y: f64, content: &str) -> String {
    let content = escape::markup(content);
    format!(r#"<text class="{class}" x="{x}" y="{y}">{content}</text>"#)
}
