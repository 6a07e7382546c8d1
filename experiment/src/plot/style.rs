//! How series are told apart, also in grey and where they coincide: by colour, marker and dashes,
//! and by markers that step aside for each other.

use plotters::coord::Shift;
use plotters::drawing::DrawingArea;
use plotters::element::{Circle, DashedPathElement, PathElement, Polygon};
use plotters::style::{BLACK, Color, RGBColor, ShapeStyle};
use plotters_backend::{BackendCoord, DrawingBackend};

use super::Drawn;

/// The colours of Okabe and Ito, which people with colour blindness can tell apart.
const COLOURS: [RGBColor; 7] = [
    RGBColor(0, 114, 178),
    RGBColor(213, 94, 0),
    RGBColor(0, 158, 115),
    RGBColor(204, 121, 167),
    RGBColor(230, 159, 0),
    RGBColor(86, 180, 233),
    RGBColor(0, 0, 0),
];
/// The lengths of dashes and gaps after the first line, which is solid. Each has less ink than the
/// one before, which therefore shows through.
const DASHES: [(u32, u32); 6] = [(30, 12), (16, 12), (7, 9), (18, 30), (4, 12), (8, 36)];
/// Markers that are closer than this hide each other.
const MARKER_WIDTH: i32 = 20;
/// The maximum distance between the outermost markers that have stepped aside.
const DODGE_MAX: i32 = 70;

/// The stroke of the series with this index.
pub(super) fn stroke(series: usize) -> ShapeStyle {
    COLOURS[series % COLOURS.len()].stroke_width(3)
}

/// The order in which the lines of `count` series are drawn: those with the most ink first.
pub(super) fn drawing_order(count: usize) -> Vec<usize> {
    let mut order: Vec<usize> = (0..count).collect();
    order.sort_by_key(|series| dashes(*series).map(|_| series % (DASHES.len() + 1)));
    order
}

/// Draws the line of a series.
pub(super) fn draw_line<B: DrawingBackend>(
    root: &DrawingArea<B, Shift>,
    series: usize,
    path: Vec<BackendCoord>,
) -> Drawn<B> {
    match dashes(series) {
        _ if path.is_empty() => Ok(()),
        Some((dash, gap)) => root.draw(&DashedPathElement::new(path, dash, gap, stroke(series))),
        None => root.draw(&PathElement::new(path, stroke(series))),
    }
}

/// Draws the marker of a series.
pub(super) fn draw_marker<B: DrawingBackend>(
    root: &DrawingArea<B, Shift>,
    series: usize,
    (x, y): BackendCoord,
) -> Drawn<B> {
    let fill = COLOURS[series % COLOURS.len()].filled();
    let Some(corners) = corners(series) else { return root.draw(&Circle::new((x, y), 9, fill)) };
    let corners: Vec<_> = corners.iter().map(|(right, down)| (x + right, y + down)).collect();
    root.draw(&Polygon::new(corners, fill))
}

/// Draws the outline of a series' marker, large enough to hold the marker itself. Without a series,
/// it is a black ring.
pub(super) fn draw_hollow_marker<B: DrawingBackend>(
    root: &DrawingArea<B, Shift>,
    series: Option<usize>,
    (x, y): BackendCoord,
    is_crossed: bool,
) -> Drawn<B> {
    let stroke = series.map_or(BLACK.stroke_width(3), stroke);
    if is_crossed {
        for down in [-16, 16] {
            root.draw(&PathElement::new([(x - 16, y - down), (x + 16, y + down)], stroke))?;
        }
    }
    let Some(corners) = series.and_then(corners) else {
        return root.draw(&Circle::new((x, y), 14, stroke));
    };
    let outline = corners.iter().chain(&corners[..1]);
    let outline = outline.map(|(right, down)| (x + right * 8 / 5, y + down * 8 / 5));
    root.draw(&PathElement::new(Vec::from_iter(outline), stroke))
}

/// A square, a triangle, a diamond, a triangle on its tip, or an hourglass. `None` is a disc.
const fn corners(series: usize) -> Option<&'static [(i32, i32)]> {
    Some(match series % 6 {
        0 => return None,
        1 => &[(-8, -8), (8, -8), (8, 8), (-8, 8)],
        2 => &[(0, -12), (11, 8), (-11, 8)],
        3 => &[(0, -12), (12, 0), (0, 12), (-12, 0)],
        4 => &[(0, 12), (11, -8), (-11, -8)],
        _ => &[(-10, -10), (10, -10), (2, 0), (10, 10), (-10, 10), (-2, 0)],
    })
}

/// How far each marker steps to the right, so that those which would hide each other stand side by
/// side in the order of their series. A marker is the index of its series and its position.
pub(super) fn dodge(markers: &[(usize, BackendCoord)]) -> Vec<i32> {
    let mut order: Vec<usize> = (0..markers.len()).collect();
    order.sort_by_key(|marker| markers[*marker].1);
    let overlap = |upper: &usize, lower: &usize| {
        let [upper, lower] = [upper, lower].map(|marker| markers[*marker].1);
        upper.0 == lower.0 && lower.1 - upper.1 < MARKER_WIDTH
    };
    let mut shifts = vec![0; markers.len()];
    for group in order.chunk_by_mut(overlap).filter(|group| group.len() > 1) {
        group.sort_by_key(|marker| markers[*marker].0);
        let gaps = group.len() as i32 - 1;
        let width = (gaps * MARKER_WIDTH).min(DODGE_MAX);
        for (place, marker) in (0..).zip(&*group) {
            shifts[*marker] = place * width / gaps - width / 2;
        }
    }
    shifts
}

fn dashes(series: usize) -> Option<(u32, u32)> {
    (series % (DASHES.len() + 1)).checked_sub(1).map(|pattern| DASHES[pattern])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_markers_that_would_hide_each_other_step_aside() {
        let markers =
            [(0, (100, 55)), (1, (100, 50)), (2, (100, 50)), (3, (100, 90)), (0, (300, 50))];
        assert_eq!(dodge(&markers), [-20, 0, 20, 0, 0]);
    }

    #[test]
    fn a_solid_line_is_never_drawn_over_a_dashed_one() {
        assert_eq!(drawing_order(9), [0, 7, 1, 8, 2, 3, 4, 5, 6]);
    }
}
