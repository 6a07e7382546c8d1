//! A diagram as text. Time runs down, and a message is drawn in the row in which it arrives.

use synod_text::wrap;

use super::{Diagram, Step, StepKind};

/// The minimum width of the column of times.
const CLOCK_WIDTH_MIN: usize = 10;
/// The minimum width to which captions are wrapped.
const CAPTION_WIDTH_MIN: usize = 20;

impl Diagram {
    /// The diagram for a terminal of this width.
    pub fn text(&self, width: usize) -> String {
        let lanes = self.lanes();
        let is_wide = lanes * 4 + CLOCK_WIDTH_MIN + 2 * CAPTION_WIDTH_MIN <= width;
        let lane_width = if is_wide { 4 } else { 3 };
        let caption_width =
            width.saturating_sub(CLOCK_WIDTH_MIN + lane_width * lanes + 1).max(CAPTION_WIDTH_MIN);
        let clock_widths = self.steps.iter().map(|step| self.clock(step).len() + 1);
        let clock_width = clock_widths.fold(CLOCK_WIDTH_MIN, usize::max);
        let row = |clock: &str, rest: &str| format!("{:>clock_width$} {rest}", format!("{clock} "));

        let mut rows: Vec<String> =
            self.heading(lane_width).iter().map(|names| row("", names.trim_end())).collect();
        let mut is_down = vec![false; lanes];
        for (index, step) in self.steps.iter().enumerate() {
            if let Some(node) = step.node.filter(|&node| node < lanes) {
                match step.kind {
                    StepKind::Crash => is_down[node] = true,
                    StepKind::Restart => is_down[node] = false,
                    StepKind::Lost { .. } | StepKind::Message { .. } | StepKind::Story => {}
                }
            }
            let lifelines = lifelines(&is_down, lane_width);
            let clock = self.changed_clock(index).unwrap_or_default();
            let drawing = draw(step, &lifelines, lane_width);
            let caption = wrap(&self.caption(step), caption_width);
            rows.push(row(&clock, &format!("{drawing}{}", caption[0])));
            for line in &caption[1..] {
                rows.push(row("", &format!("{lifelines}{line}")));
            }
        }
        rows.join("\n")
    }

    /// The names above their lanes. After one that is too long for its place, a new row begins.
    fn heading(&self, lane_width: usize) -> Vec<String> {
        let mut rows = Vec::new();
        let mut row = String::new();
        for (lane, name) in self.names[..self.lanes()].iter().enumerate() {
            let column = lane_width * lane;
            if row.chars().count() > column {
                rows.push(row);
                row = lifelines(&vec![false; lane], lane_width);
            }
            row = format!("{row:column$}{name} ");
        }
        rows.push(row);
        rows
    }
}

/// A row in which nothing happens: a vertical line for each node that is up.
fn lifelines(is_down: &[bool], lane_width: usize) -> String {
    let lane = |&is_down: &bool| format!("{:lane_width$}", if is_down { ' ' } else { '│' });
    is_down.iter().map(lane).collect()
}

/// Draws a step over the lifelines.
fn draw(step: &Step, lifelines: &str, lane_width: usize) -> String {
    let mut row: Vec<char> = lifelines.chars().collect();
    let column = step.node.map(|node| lane_width * node);
    let Some(column) = column.filter(|&column| column < row.len()) else {
        return lifelines.to_owned();
    };
    match step.kind {
        StepKind::Crash => row[column] = '✕',
        StepKind::Lost { from } => draw_arrow(&mut row, lane_width * from, column, Some('×')),
        StepKind::Message { from, .. } => draw_arrow(&mut row, lane_width * from, column, None),
        StepKind::Restart | StepKind::Story => row[column] = '●',
    }
    String::from_iter(row)
}

/// Draws an arrow from one column to another. `head` replaces the usual arrowhead.
fn draw_arrow(row: &mut [char], from: usize, to: usize, head: Option<char>) {
    if from < to {
        row[from] = '├';
        row[from + 1..to].fill('─');
        row[to - 1] = head.unwrap_or('▶');
    } else if from > to {
        row[from] = '┤';
        row[to + 1..from].fill('─');
        row[to + 1] = head.unwrap_or('◀');
    } else {
        row[to] = '↺';
    }
}
