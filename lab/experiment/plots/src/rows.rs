//! Cases in rows, across panels that each have their own axis. The rows are aligned, so that one
//! line has all that is known about a case.

use plotters::style::BLACK;
use synod_text::escape;

use super::Point;
use super::axes::{self, AXIS_HEIGHT};
use super::drawing::{Align, Area, BORDER, Drawing, GAP, WIDTH};
use super::scale::Scale;
use super::style::{GRID, Marker, PARTS, QUIET, Stroke, Style};
use super::text::{self, LINE};

/// A figure with a row for each case.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rows {
    /// What it shows. It is not drawn, because each panel has its own heading.
    pub title: String,
    /// The cases, from the top.
    pub rows: Vec<Row>,
    /// The panels, from the left.
    pub panels: Vec<Panel>,
}

/// A case.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Row {
    /// Its name.
    pub name: String,
    /// The number of its colour and marker.
    pub style: usize,
    /// A gap lies between rows of different groups.
    pub group: usize,
}

/// One quantity of all cases.
#[derive(Clone, Debug, PartialEq)]
pub struct Panel {
    /// Its heading.
    pub title: String,
    /// The unit of its axis, which may be empty.
    pub unit: String,
    /// What it draws in the rows.
    pub marks: Marks,
    /// What is written at the end of each row.
    pub texts: Vec<String>,
}

/// The marks of a panel, each with an entry for each row.
#[derive(Clone, Debug, PartialEq)]
pub enum Marks {
    /// Values on an axis.
    Dots {
        /// The values.
        dots: Vec<Option<Dot>>,
        /// What the solid and the hollow markers are, if there are both.
        key: Option<[String; 2]>,
        /// Whether the axis is logarithmic.
        is_log: bool,
    },
    /// Bars that are divided into at most four parts.
    Shares {
        /// The names of the parts.
        parts: Vec<String>,
        /// Their shares of each row, in per cent.
        shares: Vec<Vec<f64>>,
    },
}

/// A value, and perhaps a second one to set beside it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Dot {
    /// The value with its interval. `x` has no meaning.
    pub point: Point,
    /// The second value, which gets a hollow marker.
    pub beside: Option<f64>,
}

/// The width of a figure with three panels or more.
const PAGE_WIDTH: i32 = 2_500;
/// The same with two.
const PAIR_WIDTH: i32 = 2_100;
/// Longer names of rows are broken into lines.
const NAME_WIDTH_MAX: i32 = 380;
/// Longer texts at the end of a row are broken, too.
const TEXT_WIDTH_MAX: i32 = 230;
const ROW_PADDING: i32 = 8;
const GROUP_GAP: i32 = 18;
const PANEL_GAP: i32 = 4 * GAP;
/// More panels than these continue below.
const PANELS_ACROSS_MAX: usize = 4;

impl Rows {
    /// Each panel as an SVG of its own, for narrow screens.
    pub fn panel_svgs(&self) -> Vec<String> {
        self.panels.chunks(1).map(|panel| self.drawing(panel).svg()).collect()
    }

    /// All that it shows, with a row for each value.
    pub fn csv(&self) -> String {
        let mut lines = Vec::new();
        for panel in &self.panels {
            for (index, row) in self.rows.iter().enumerate() {
                for (kind, values) in panel.values(index) {
                    let names = [&row.name, &panel.title, kind, &panel.unit].map(str::to_owned);
                    let values = values.map(|it| it.map(|it| it.to_string()).unwrap_or_default());
                    lines.push(names.into_iter().chain(values).collect());
                }
            }
        }
        let header = ["case", "panel", "kind", "unit", "value", "low", "high"];
        synod_text::csv(header.map(String::from).to_vec(), lines.into_iter())
    }

    pub(super) fn drawing(&self, panels: &[Panel]) -> Drawing {
        let bands = panels.len().div_ceil(PANELS_ACROSS_MAX).max(1);
        let across = panels.len().div_ceil(bands).max(1);
        let mut drawing = Drawing::of_width([WIDTH, PAIR_WIDTH, PAGE_WIDTH][across.min(3) - 1]);
        drawing.bottom = BORDER;
        for band in panels.chunks(across) {
            self.draw_band(&mut drawing, band, across as i32);
        }
        drawing
    }

    /// Draws panels side by side, of which `across` fill the width.
    fn draw_band(&self, drawing: &mut Drawing, panels: &[Panel], across: i32) {
        let names = Vec::from_iter(self.rows.iter().map(|row| lines(&row.name, NAME_WIDTH_MAX)));
        let left = BORDER + names.iter().map(|it| text::widest(it)).max().unwrap_or(0) + 2 * GAP;
        let step = (drawing.width - BORDER + PANEL_GAP - left) / across;
        let edges = |index: usize| {
            let from = left + index as i32 * step;
            [from, from + step - PANEL_GAP]
        };
        let start = drawing.bottom;
        let headings = panels.iter().enumerate();
        let top = headings.map(|(index, panel)| panel.draw_heading(drawing, edges(index), start));
        let top = top.max().unwrap_or(start) + GAP / 2;

        let mut centres = Vec::new();
        let mut bottom = top;
        for (index, (row, name)) in self.rows.iter().zip(&names).enumerate() {
            if index > 0 && self.rows[index - 1].group != row.group {
                bottom += GROUP_GAP;
            }
            let texts = panels.iter().map(|panel| text::height(&panel.text(index)));
            let height =
                texts.chain([text::height(name), LINE]).max().unwrap_or(LINE) + ROW_PADDING;
            let centre = bottom + height / 2;
            let at = (left - 2 * GAP, centre - text::height(name) / 2);
            drawing.block(name, at, Align::Right, BLACK);
            centres.push(centre);
            bottom += height;
        }
        drawing.bottom = bottom;
        for (index, panel) in panels.iter().enumerate() {
            let [left, right] = edges(index);
            panel.draw(drawing, &self.rows, &centres, Area { left, top, right, bottom });
        }
    }
}

impl Panel {
    fn text(&self, row: usize) -> Vec<String> {
        self.texts.get(row).map(|text| lines(text, TEXT_WIDTH_MAX)).unwrap_or_default()
    }

    /// The kinds of a row's values, each with the value and the ends of its interval.
    fn values(&self, row: usize) -> Vec<(&str, [Option<f64>; 3])> {
        let alone = |value: f64| [Some(value), None, None];
        match &self.marks {
            Marks::Dots { dots, key, .. } => {
                let Some(Some(Dot { point, beside })) = dots.get(row) else { return Vec::new() };
                let ends = [point.low, point.high].map(|it| (point.low < point.high).then_some(it));
                let beside = key.as_ref().zip(*beside).map(|([_, name], it)| (&**name, alone(it)));
                [("measured", [Some(point.y), ends[0], ends[1]])]
                    .into_iter()
                    .chain(beside)
                    .collect()
            }
            Marks::Shares { parts, shares } => {
                let shares = shares.get(row).into_iter().flatten();
                parts.iter().zip(shares).map(|(part, share)| (&**part, alone(*share))).collect()
            }
        }
    }

    /// Draws the title and the key between two edges, and returns their lower end.
    fn draw_heading(&self, drawing: &mut Drawing, [left, right]: [i32; 2], top: i32) -> i32 {
        let title = lines(&self.title, right - left);
        drawing.block(&title, (left, top), Align::Left, BLACK);
        let mut bottom = top + text::height(&title);
        let names = match &self.marks {
            Marks::Dots { key, .. } => key.as_ref().map_or(&[][..], |names| names),
            Marks::Shares { parts, .. } => parts,
        };
        let (mut x, mut y) = (right, bottom);
        for (index, name) in names.iter().enumerate() {
            let name = lines(name, right - left - LINE);
            let width = LINE + text::widest(&name);
            if x + width > right {
                (x, y) = (left, bottom);
            }
            if let Marks::Shares { .. } = self.marks {
                let square = Area { left: x, top: y + 6, right: x + 25, bottom: y + LINE - 6 };
                drawing.bars.push((square, PARTS[index % PARTS.len()]));
            } else {
                let marker = Marker { colour: QUIET, is_hollow: index > 0, ..Style(0).marker() };
                drawing.markers.push(((x + GAP, y + LINE / 2), marker));
            }
            drawing.block(&name, (x + LINE, y), Align::Left, QUIET);
            bottom = bottom.max(y + text::height(&name));
            x += width + 2 * GAP;
        }
        bottom
    }

    /// Draws the marks, the texts and the axis. `centres` has the height of each row.
    fn draw(&self, drawing: &mut Drawing, rows: &[Row], centres: &[i32], whole: Area) {
        let texts = Vec::from_iter((0..rows.len()).map(|row| self.text(row)));
        let texts_width = texts.iter().map(|it| text::widest(it)).max().unwrap_or(0);
        let area = Area { right: whole.right - texts_width - 2 * GAP, ..whole };
        for (text, centre) in texts.iter().zip(centres) {
            drawing.block(
                text,
                (whole.right, centre - text::height(text) / 2),
                Align::Right,
                BLACK,
            );
        }
        let scale = self.scale();
        axes::horizontal(drawing, &scale, area, Some([whole.left - GAP, whole.right]));
        let x = |value: f64| area.left + scale.offset(value, area.width());
        for (index, (row, &y)) in rows.iter().zip(centres).enumerate() {
            drawing.line([(area.left, y), (area.right + GAP, y)], GRID);
            match &self.marks {
                Marks::Dots { dots, .. } => {
                    let Some(Some(Dot { point, beside })) = dots.get(index) else { continue };
                    let marker = Marker { colour: Style(row.style).colour(), ..Style(0).marker() };
                    if let Some(beside) = *beside {
                        let link = Stroke { colour: marker.colour, dashes: Some((3, 4)), ..GRID };
                        drawing.line([(x(point.y), y), (x(beside), y)], link);
                        let hollow = Marker { is_hollow: true, size_percent: 135, ..marker };
                        drawing.markers.push(((x(beside), y), hollow));
                    }
                    axes::value(drawing, point, marker, &scale, |value| (x(value), y));
                }
                Marks::Shares { shares, .. } => {
                    let mut sum = 0.0;
                    for (share, colour) in shares.get(index).into_iter().flatten().zip(PARTS) {
                        let [left, right] = [x(sum), x(sum + share)];
                        let bar = Area { left, top: y - LINE / 3, right, bottom: y + LINE / 3 };
                        drawing.bars.extend((right > left).then_some((bar, colour)));
                        sum += share;
                    }
                }
            }
        }
        let is_log = matches!(self.marks, Marks::Dots { is_log: true, .. });
        let parts = [self.unit.as_str(), if is_log { "logarithmic" } else { "" }];
        let unit = Vec::from_iter(parts.into_iter().filter(|it| !it.is_empty())).join(", ");
        let unit = lines(&unit, whole.width());
        let top = whole.bottom + AXIS_HEIGHT;
        let centre = area.left.midpoint(area.right).max(whole.left + text::widest(&unit) / 2);
        drawing.block(&unit, (centre, top), Align::Centre, QUIET);
        drawing.bottom = drawing.bottom.max(top + text::height(&unit));
    }

    /// A very wide interval runs off the axis, so that it does not squeeze all values into a
    /// corner.
    fn scale(&self) -> Scale {
        let Marks::Dots { dots, is_log, .. } = &self.marks else {
            return Scale::between(0.0, 100.0);
        };
        let dots = || dots.iter().flatten();
        let mut values =
            Vec::from_iter(dots().flat_map(|it| it.beside.into_iter().chain([it.point.y])));
        let has_zero = values.contains(&0.0);
        let ends =
            |it: &Dot| [it.point.low.max(it.point.y / 2.0), it.point.high.min(it.point.y * 2.0)];
        values.extend(dots().flat_map(ends));
        Scale::of_results(&values, *is_log, has_zero)
    }
}

/// A text in lines, with its control characters made visible.
fn lines(text: &str, width_max: i32) -> Vec<String> {
    text::wrap(&escape::line(text), width_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn figure(panels: usize) -> Rows {
        let row = |(index, name): (usize, &str)| Row {
            name: name.into(),
            style: index,
            group: index / 2,
        };
        let point = |y: f64| Point { x: 0.0, y, low: y * 0.9, high: y * 1.1 };
        let dot = |y: f64| Some(Dot { point: point(y), beside: Some(3.0 * y) });
        let panel = Panel {
            title: "Maintenance messages per node and second".into(),
            unit: "1/s".into(),
            marks: Marks::Dots {
                dots: vec![dot(0.002), None, dot(40_000.0)],
                key: Some(["mean".into(), "busiest node".into()]),
                is_log: true,
            },
            texts: ["2 ms", "–", "1,200 to 1,500 tx/s"].map(String::from).into(),
        };
        let names = ["a", "a name that needs more than one line", "c"];
        let rows = names.into_iter().enumerate().map(row).collect();
        Rows { title: String::new(), rows, panels: vec![panel; panels] }
    }

    #[test]
    fn no_label_overlaps_another_or_leaves_the_figure_with_any_number_of_panels() {
        for panels in 1..=9 {
            let figure = figure(panels);
            let drawing = figure.drawing(&figure.panels);
            for (index, label) in drawing.labels.iter().enumerate() {
                let Area { left, right, bottom, .. } = label.area;
                assert!(
                    left >= 0 && right <= drawing.width && bottom <= drawing.bottom,
                    "{label:?}"
                );
                let hidden = drawing.labels[..index].iter().find(|it| it.area.overlaps(label.area));
                assert!(hidden.is_none(), "{panels} panels: {label:?} and {hidden:?}");
            }
        }
    }

    #[test]
    fn the_numbers_have_both_values_of_a_row_and_none_of_an_empty_one() {
        let csv = figure(1).csv();
        let kinds = csv.lines().skip(1).filter_map(|line| line.split(',').nth(2));
        assert_eq!(Vec::from_iter(kinds), ["measured", "busiest node", "measured", "busiest node"]);
    }
}
