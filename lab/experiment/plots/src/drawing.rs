//! A plot that has been laid out: texts, lines and markers at their places. SVG and PDF are painted
//! from it, and tests read from it whether labels collide.

use plotters::coord::Shift;
use plotters::drawing::{DrawingArea, DrawingAreaErrorKind, IntoDrawingArea};
use plotters::element::{Circle, DashedPathElement, PathElement, Polygon, Rectangle, Text};
use plotters::style::{BLACK, Color, FontTransform, RGBColor, TextStyle, WHITE};
use plotters_backend::text_anchor::{HPos, Pos, VPos};
use plotters_backend::{BackendCoord, DrawingBackend};
use plotters_svg::SVGBackend;

use super::pdf::PdfBackend;
use super::style::{Marker, Stroke, TAG, UNMEASURED};
use super::text::{self, FONT, LINE};

/// The width of a plot in the units that are drawn in.
pub(super) const WIDTH: i32 = 1_020;
/// The width of a plot on paper: a column of the ACM's or the IEEE's format.
const COLUMN_WIDTH_MM: f64 = 85.0;
/// The width of both their columns.
const PAGE_WIDTH_MM: f64 = 178.0;
/// The empty border of a plot.
pub(super) const BORDER: i32 = 8;
/// The distance between a label and what it stands beside.
pub(super) const GAP: i32 = 12;

type Painted<B> = Result<(), DrawingAreaErrorKind<<B as DrawingBackend>::ErrorType>>;

/// A rectangle. The vertical axis points down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Area {
    pub(super) left: i32,
    pub(super) top: i32,
    pub(super) right: i32,
    pub(super) bottom: i32,
}

impl Area {
    pub(super) const fn width(self) -> i32 {
        self.right - self.left
    }

    pub(super) const fn height(self) -> i32 {
        self.bottom - self.top
    }

    pub(super) const fn overlaps(self, other: Self) -> bool {
        self.left < other.right
            && other.left < self.right
            && self.top < other.bottom
            && other.top < self.bottom
    }
}

/// One line of text.
#[derive(Clone, Debug)]
pub(super) struct Label {
    pub(super) text: String,
    /// The room that it may take.
    pub(super) area: Area,
    align: Align,
    colour: RGBColor,
}

/// Which part of a text stands at the given position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Align {
    Centre,
    Left,
    Right,
    /// The centre of a text that runs upwards.
    Upwards,
}

/// Lines are painted first, then gaps, bars, tags, markers and labels.
#[derive(Clone, Debug)]
pub(super) struct Drawing {
    pub(super) width: i32,
    /// The lower edge of what has been laid out so far.
    pub(super) bottom: i32,
    pub(super) lines: Vec<(Vec<BackendCoord>, Stroke)>,
    pub(super) gaps: Vec<Area>,
    pub(super) bars: Vec<(Area, RGBColor)>,
    /// The backgrounds of labels that have a marker, which must not be taken for a value.
    pub(super) tags: Vec<Area>,
    pub(super) markers: Vec<(BackendCoord, Marker)>,
    pub(super) labels: Vec<Label>,
}

impl Default for Drawing {
    fn default() -> Self {
        Self::of_width(WIDTH)
    }
}

impl Drawing {
    pub(super) const fn of_width(width: i32) -> Self {
        Self {
            width,
            bottom: 0,
            lines: Vec::new(),
            gaps: Vec::new(),
            bars: Vec::new(),
            tags: Vec::new(),
            markers: Vec::new(),
            labels: Vec::new(),
        }
    }

    pub(super) const fn size(&self) -> (u32, u32) {
        (self.width as u32, (self.bottom + BORDER) as u32)
    }

    /// Its width on paper. One that is wider than a column spans both columns.
    const fn width_mm(&self) -> f64 {
        if self.width > WIDTH { PAGE_WIDTH_MM } else { COLUMN_WIDTH_MM }
    }

    pub(super) fn svg(&self) -> String {
        let mut text = String::new();
        let (width, height) = self.size();
        self.paint(&SVGBackend::with_string(&mut text, (width, height)).into_drawing_area())
            .expect("a string can be written");
        let width_mm = self.width_mm();
        let height_mm = width_mm * f64::from(height) / f64::from(width);
        let on_paper = format!("width=\"{width_mm}mm\" height=\"{height_mm:.1}mm\"");
        text.replacen(&format!("width=\"{width}\" height=\"{height}\""), &on_paper, 1)
    }

    pub(super) fn pdf(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.paint(&PdfBackend::new(&mut bytes, self.size(), self.width_mm()).into_drawing_area())
            .expect("memory can be written");
        bytes
    }

    pub(super) fn line(&mut self, path: impl Into<Vec<BackendCoord>>, stroke: Stroke) {
        let mut path = path.into();
        path.dedup();
        if path.len() > 1 {
            self.lines.push((path, stroke));
        }
    }

    /// Adds a line of text whose upper edge is at `y`. For one that runs upwards, `x` is its left
    /// edge and `y` its centre.
    pub(super) fn label(&mut self, text: &str, (x, y): BackendCoord, align: Align, ink: RGBColor) {
        let width = text::width(text);
        let from = |left| Area { left, top: y, right: left + width, bottom: y + LINE };
        let area = match align {
            Align::Centre => from(x - width / 2),
            Align::Left => from(x),
            Align::Right => from(x - width),
            Align::Upwards => {
                Area { left: x, top: y - width / 2, right: x + LINE, bottom: y + width / 2 }
            }
        };
        self.labels.push(Label { text: text.to_owned(), area, align, colour: ink });
    }

    /// Adds lines of text below each other.
    pub(super) fn block(
        &mut self,
        lines: &[String],
        at: BackendCoord,
        align: Align,
        ink: RGBColor,
    ) {
        for (index, line) in (0..).zip(lines) {
            self.label(line, (at.0, at.1 + index * LINE), align, ink);
        }
    }

    /// Adds a text below everything else, centred between two edges.
    pub(super) fn centred(&mut self, text: &str, left: i32, right: i32) {
        let lines = text::wrap(text, right - left);
        self.block(&lines, (left.midpoint(right), self.bottom), Align::Centre, BLACK);
        self.bottom += text::height(&lines);
    }

    fn paint<B: DrawingBackend>(&self, root: &DrawingArea<B, Shift>) -> Painted<B> {
        root.fill(&WHITE)?;
        for (path, stroke) in &self.lines {
            let style = stroke.colour.stroke_width(stroke.width);
            match stroke.dashes {
                Some((dash, gap)) => {
                    root.draw(&DashedPathElement::new(path.clone(), dash, gap, style))?;
                }
                None => root.draw(&PathElement::new(path.clone(), style))?,
            }
        }
        for gap in &self.gaps {
            let corners = [(gap.left, gap.top), (gap.right, gap.bottom)];
            root.draw(&Rectangle::new(corners, UNMEASURED.filled()))?;
        }
        for (bar, colour) in &self.bars {
            let corners = [(bar.left, bar.top), (bar.right, bar.bottom)];
            root.draw(&Rectangle::new(corners, colour.filled()))?;
        }
        for tag in &self.tags {
            let corners = [(tag.left - 3, tag.top + 1), (tag.right + 3, tag.bottom - 1)];
            root.draw(&Rectangle::new(corners, TAG.filled()))?;
        }
        for &(at, marker) in &self.markers {
            paint_marker(root, at, marker)?;
        }
        for label in &self.labels {
            paint_label(root, label)?;
        }
        root.present()
    }
}

fn paint_marker<B: DrawingBackend>(
    root: &DrawingArea<B, Shift>,
    (x, y): BackendCoord,
    marker: Marker,
) -> Painted<B> {
    let outline = marker.colour.stroke_width(3);
    let style = if marker.is_hollow { outline } else { marker.colour.filled() };
    if marker.is_crossed {
        for down in [-16, 16] {
            root.draw(&PathElement::new([(x - 16, y - down), (x + 16, y + down)], outline))?;
        }
    }
    let Some(corners) = marker.corners else {
        return root.draw(&Circle::new((x, y), marker.scaled(9), style));
    };
    let corner = |&(right, down): &(i32, i32)| (x + marker.scaled(right), y + marker.scaled(down));
    if marker.is_hollow {
        let path = Vec::from_iter(corners.iter().chain(&corners[..2]).map(corner));
        return root.draw(&PathElement::new(path, style));
    }
    root.draw(&Polygon::new(Vec::from_iter(corners.iter().map(corner)), style))
}

fn paint_label<B: DrawingBackend>(root: &DrawingArea<B, Shift>, label: &Label) -> Painted<B> {
    let Area { left, top, right, bottom } = label.area;
    let (x, anchor) = match label.align {
        Align::Centre | Align::Upwards => (left.midpoint(right), HPos::Center),
        Align::Left => (left, HPos::Left),
        Align::Right => (right, HPos::Right),
    };
    let mut style = TextStyle::from(FONT).color(&label.colour).pos(Pos::new(anchor, VPos::Center));
    if label.align == Align::Upwards {
        style = style.transform(FontTransform::Rotate270);
    }
    root.draw(&Text::new(label.text.as_str(), (x, top.midpoint(bottom)), style))
}
