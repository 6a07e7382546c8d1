//! What all panels draw alike: axes, and values with their intervals.

use plotters::style::BLACK;
use plotters_backend::BackendCoord;

use super::Point;
use super::drawing::{Align, Area, Drawing, GAP};
use super::scale::Scale;
use super::style::{AXIS, GRID, Marker, Stroke};
use super::text::{self, LINE};

/// The height of a horizontal axis with its labels.
pub(super) const AXIS_HEIGHT: i32 = GAP + LINE;
const TICK: i32 = 9;
const CAP: i32 = 7;

/// Draws the axis below a panel, and its grid. Labels stay between the two `edges`; without them,
/// there are no labels.
pub(super) fn horizontal(
    drawing: &mut Drawing,
    scale: &Scale,
    area: Area,
    edges: Option<[i32; 2]>,
) {
    let mut free_from = edges.map_or(0, |[left, _]| left);
    for tick in scale.horizontal_ticks(area.width()) {
        let x = area.left + tick.offset;
        drawing.line([(x, area.top), (x, area.bottom)], GRID);
        drawing.line([(x, area.bottom), (x, area.bottom + TICK)], AXIS);
        let Some([left, right]) = edges else { continue };
        let half = text::width(&tick.label) / 2 + 1;
        let centre = x.min(right - half).max(left + half);
        if centre - half >= free_from {
            drawing.label(&tick.label, (centre, area.bottom + GAP), Align::Centre, BLACK);
            free_from = centre + half;
        }
    }
    for x in scale.minor_offsets(area.width()).into_iter().map(|offset| area.left + offset) {
        drawing.line([(x, area.bottom), (x, area.bottom + TICK / 2)], AXIS);
    }
    drawing.line([(area.left, area.bottom), (area.right, area.bottom)], AXIS);
}

/// Draws the axis on the left of a panel, and its grid.
pub(super) fn vertical(drawing: &mut Drawing, scale: &Scale, area: Area) {
    for tick in scale.vertical_ticks(area.height()) {
        let y = area.bottom - tick.offset;
        drawing.line([(area.left, y), (area.right, y)], GRID);
        drawing.line([(area.left - TICK, y), (area.left, y)], AXIS);
        drawing.label(&tick.label, (area.left - GAP - 2, y - LINE / 2), Align::Right, BLACK);
    }
    for y in scale.minor_offsets(area.height()).into_iter().map(|offset| area.bottom - offset) {
        drawing.line([(area.left - TICK / 2, y), (area.left, y)], AXIS);
    }
    drawing.line([(area.left, area.top), (area.left, area.bottom)], AXIS);
}

/// Draws a value with its interval. `place` says where a value of `scale` lies. An end of the
/// interval that lies beyond the scale has no cap.
pub(super) fn value(
    drawing: &mut Drawing,
    point: &Point,
    marker: Marker,
    scale: &Scale,
    place: impl Fn(f64) -> BackendCoord,
) {
    let stroke = Stroke { colour: marker.colour, ..AXIS };
    let ends = [point.low, point.high];
    let [low, high] = ends.map(&place);
    if low != high && !point.low.is_nan() && !point.high.is_nan() {
        drawing.line([low, high], stroke);
        let (right, down) = if low.0 == high.0 { (CAP, 0) } else { (0, CAP) };
        for end in ends.into_iter().filter(|end| (scale.low..=scale.high).contains(end)) {
            let (x, y) = place(end);
            drawing.line([(x - right, y - down), (x + right, y + down)], stroke);
        }
    }
    drawing.markers.push((place(point.y), marker));
}
