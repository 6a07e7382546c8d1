//! Plots as SVG and PDF: measured points with confidence intervals, and lines. They are as wide as
//! a column of a paper, and their series differ in markers and dashes as well as in colour.
//! `docs/reference/reports.md` describes how they look.

mod axes;
mod curves;
mod dots;
mod drawing;
mod ends;
mod font;
mod numbers;
mod pdf;
mod rows;
mod scale;
mod style;
mod text;
pub mod uplot;

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::Range;

use plotters::style::BLACK;
use synod_text::escape;

use self::drawing::{Align, BORDER, Drawing, GAP, WIDTH};
pub use self::rows::{Dot, Marks, Panel, Row, Rows};
use self::scale::Scale;
use self::style::{Marker, Style, VERTICAL};
use self::text::LINE;

/// The maximum number of curves in a panel.
pub const CURVES_MAX: usize = 6;
/// A warning names at most this many letters.
const LETTERS_NAMED_MAX: usize = 12;

/// A measured value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    /// The horizontal coordinate.
    pub x: f64,
    /// The value.
    pub y: f64,
    /// The lower end of its confidence interval.
    pub low: f64,
    /// The upper end of its confidence interval.
    pub high: f64,
}

/// Points and a line of the same colour.
#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    /// The label at the end of its curve.
    pub name: String,
    /// The measured values.
    pub points: Vec<Point>,
    /// The line, which shows the theory or connects the points.
    pub line: Vec<(f64, f64)>,
}

/// A value that others have measured. It is drawn as a hollow marker.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PublishedMarker {
    /// The index of the series whose colour and shape it has.
    pub series: usize,
    /// The value, with the range of the measurements.
    pub point: Point,
    /// Whether the series misses it. The marker is then crossed out.
    pub is_missed: bool,
}

/// A named position on an axis without numbers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Category {
    /// Its label.
    pub name: String,
    /// The style of its dots in every series, if it has one of its own.
    pub style: Option<usize>,
    /// In a plot of one series, the categories of a group stand together.
    pub group: usize,
}

/// A plot.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plot {
    /// The title.
    pub title: String,
    /// The label of the horizontal axis.
    pub x: String,
    /// The label of the vertical axis.
    pub y: String,
    /// Whether the horizontal axis is logarithmic.
    pub is_log_x: bool,
    /// Whether the vertical axis is logarithmic.
    pub is_log: bool,
    /// The series.
    pub series: Vec<Series>,
    /// Names for the horizontal positions 0, 1, 2 and so on, if the axis has no numbers. The plot
    /// is then turned, and has dots in named rows.
    pub categories: Vec<Category>,
    /// Dashed vertical lines: the index of the series whose colour each has, and its position.
    /// The line of a series without values is labelled with the name of the series.
    pub marks: Vec<(usize, f64)>,
    /// What the vertical lines are, for the key.
    pub marks_name: String,
    /// Horizontal ranges that were not measured. They are grey, and hide the curves.
    pub gaps: Vec<Range<f64>>,
    /// Published points.
    pub published: Vec<PublishedMarker>,
    /// The number of the colour and marker of each series, or of each category if there is only one
    /// series. By default, it is their index.
    pub styles: Vec<usize>,
    /// The group of each series. If the plot needs several panels, a group stays together.
    pub groups: Vec<usize>,
}

impl Plot {
    /// Renders the plot as SVG.
    pub fn svg(&self) -> String {
        self.drawing().svg()
    }

    /// Renders the plot as PDF.
    pub fn pdf(&self) -> Vec<u8> {
        self.drawing().pdf()
    }

    /// Renders the plot as PDF if the file's name ends in `.pdf`, and otherwise as SVG.
    pub fn for_file(&self, path: &std::path::Path) -> Vec<u8> {
        if is_pdf(path) { self.pdf() } else { self.svg().into_bytes() }
    }

    /// A warning if [`Self::for_file`] cannot draw all letters.
    pub fn warning_for_file(&self, path: &std::path::Path) -> Option<String> {
        if is_pdf(path) { letters_warning(&[Figure::Plot(self.clone())]) } else { None }
    }

    /// The plot with its control characters made visible. plotters escapes the markup of SVG.
    fn escaped(&self) -> Self {
        let mut plot = self.clone();
        plot.texts().for_each(|text| *text = escape::line(text).into_owned());
        plot
    }

    fn texts(&mut self) -> impl Iterator<Item = &mut String> {
        let names = self.series.iter_mut().map(|series| &mut series.name);
        [&mut self.title, &mut self.x, &mut self.y, &mut self.marks_name]
            .into_iter()
            .chain(names)
            .chain(self.categories.iter_mut().map(|category| &mut category.name))
    }

    fn drawing(&self) -> Drawing {
        let plot = self.escaped();
        let mut drawing = Drawing::default();
        let title = text::wrap(&plot.title, WIDTH - 2 * BORDER);
        drawing.block(&title, (BORDER, BORDER), Align::Left, BLACK);
        drawing.bottom = BORDER + text::height(&title);
        plot.draw_key(&mut drawing);
        if plot.categories.is_empty() {
            curves::draw(&plot, &mut drawing);
        } else {
            dots::draw(&plot, &mut drawing);
        }
        drawing
    }

    /// Says below the title what hollow markers and vertical lines are.
    fn draw_key(&self, drawing: &mut Drawing) {
        let mut entries = Vec::new();
        if !self.published.is_empty() {
            entries.push((Some(Marker { colour: BLACK, ..Style(0).marker() }), "synod"));
        }
        for is_missed in [false, true] {
            if self.published.iter().any(|marker| marker.is_missed == is_missed) {
                let marker = Marker { colour: BLACK, ..Style(0).published(is_missed) };
                entries.push((Some(marker), published_name(is_missed)));
            }
        }
        if !self.marks.is_empty() && !self.marks_name.is_empty() && self.categories.is_empty() {
            entries.push((None, self.marks_name.as_str()));
        }
        let mut left = WIDTH;
        let mut top = drawing.bottom;
        for (marker, name) in entries {
            let lines = text::wrap(name, WIDTH - 4 * LINE);
            let width = LINE + GAP / 2 + text::widest(&lines);
            if left + width > WIDTH - BORDER {
                left = BORDER;
                top = drawing.bottom + GAP / 2;
            }
            let x = left + LINE / 2;
            match marker {
                Some(marker) => drawing.markers.push(((x, top + LINE / 2), marker)),
                None => drawing.line([(x, top + 3), (x, top + LINE)], VERTICAL),
            }
            drawing.block(&lines, (left + LINE + GAP / 2, top), Align::Left, BLACK);
            drawing.bottom = top + text::height(&lines).max(LINE);
            left += width + 2 * GAP;
        }
    }

    fn style(&self, index: usize) -> Style {
        Style(self.styles.get(index).copied().unwrap_or(index))
    }

    /// Whether a series has anything to show but vertical lines.
    fn has_values(&self, index: usize) -> bool {
        self.series.get(index).is_some_and(|it| !it.points.is_empty() || !it.line.is_empty())
            || index < self.series.len() && self.published.iter().any(|it| it.series == index)
    }

    /// The measured and the published points.
    fn points(&self) -> impl Iterator<Item = &Point> {
        let published = self.published.iter().map(|marker| &marker.point);
        self.series.iter().flat_map(|series| &series.points).chain(published)
    }

    /// The axis of the values. A very wide interval runs off its ends, so that it does not squeeze
    /// all values into a corner.
    fn scale_of_results(&self) -> Scale {
        let lines = self.series.iter().flat_map(|series| &series.line).map(|(_, y)| *y);
        let mut values = Vec::from_iter(self.points().map(|point| point.y).chain(lines));
        let has_zero = values.contains(&0.0);
        let highest = values.iter().copied().fold(0.0, f64::max);
        let lowest = values.iter().copied().filter(|y| *y > 0.0).fold(f64::INFINITY, f64::min);
        let ceiling = if highest > 0.0 { highest * 2.0 } else { f64::INFINITY };
        let floor = if self.is_log { lowest / 2.0 } else { f64::NEG_INFINITY };
        values.extend(self.points().flat_map(|it| [it.low.max(floor), it.high.min(ceiling)]));
        Scale::of_results(&values, self.is_log, has_zero)
    }
}

/// Either kind of figure.
#[derive(Clone, Debug, PartialEq)]
pub enum Figure {
    /// Curves, or dots by name.
    Plot(Plot),
    /// Cases in rows, across several panels.
    Rows(Rows),
}

impl Figure {
    /// What it shows.
    pub fn title(&self) -> &str {
        match self {
            Self::Plot(Plot { title, .. }) | Self::Rows(Rows { title, .. }) => title,
        }
    }

    /// The figure with each of its texts replaced.
    #[must_use]
    pub fn reworded(&self, reword: impl Fn(&str) -> String) -> Self {
        let mut figure = self.clone();
        let texts: Vec<&mut String> = match &mut figure {
            Self::Plot(plot) => plot.texts().collect(),
            Self::Rows(Rows { title, rows, .. }) => {
                rows.iter_mut().map(|row| &mut row.name).chain([title]).collect()
            }
        };
        for text in texts {
            *text = reword(text);
        }
        figure
    }

    /// Renders it as SVG.
    pub fn svg(&self) -> String {
        self.drawing().svg()
    }

    /// Renders it as PDF.
    pub fn pdf(&self) -> Vec<u8> {
        self.drawing().pdf()
    }

    /// The numbers that it shows.
    pub fn csv(&self) -> String {
        match self {
            Self::Plot(plot) => plot.csv(),
            Self::Rows(rows) => rows.csv(),
        }
    }

    fn drawing(&self) -> Drawing {
        match self {
            Self::Plot(plot) => plot.drawing(),
            Self::Rows(rows) => rows.drawing(&rows.panels),
        }
    }
}

const fn published_name(is_missed: bool) -> &'static str {
    if is_missed { "published, not matched" } else { "published" }
}

/// A warning if the PDF files of these figures cannot show all their letters.
pub fn letters_warning(figures: &[Figure]) -> Option<String> {
    let labels = figures.iter().flat_map(|figure| figure.drawing().labels);
    let texts: String = labels.map(|label| label.text).collect();
    let missing = BTreeSet::from_iter(texts.chars().filter(|it| !font::has(*it)));
    let mut named: Vec<String> =
        missing.iter().take(LETTERS_NAMED_MAX).map(char::to_string).collect();
    if missing.len() > LETTERS_NAMED_MAX {
        named.push(format!("and {} more", missing.len() - LETTERS_NAMED_MAX));
    }
    (!missing.is_empty()).then(|| {
        format!(
            "the font of PDF plots has Latin, Greek and Cyrillic letters, and cannot show {}; use \
             the plots as SVG, or change these names",
            named.join(" ")
        )
    })
}

fn is_pdf(path: &std::path::Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("pdf"))
}
