//! Labels at the ends of curves. Each has a height of its own, so no two can collide, and stands at
//! the first place to the right of its curve's end where it covers nothing. If that is far away, it
//! moves up or down to a free place beside the end.

use plotters_backend::BackendCoord;

use super::drawing::{Align, Area, BORDER, Drawing, GAP, WIDTH};
use super::style::{LEADER, Style};
use super::text;

/// Longer names are broken into lines.
const NAME_WIDTH_MAX: i32 = 340;
/// The room for the marker after a name.
const MARKER_WIDTH: i32 = 28;
/// A label that is further from its curve gets a line that leads to it.
const NEAR_MAX: i32 = 24;

/// The label of a curve.
pub(super) struct End {
    pub(super) lines: Vec<String>,
    pub(super) style: Style,
    /// Where the curve ends.
    pub(super) at: BackendCoord,
}

pub(super) fn lines(name: &str) -> Vec<String> {
    text::wrap(name, NAME_WIDTH_MAX)
}

/// The margin in which a label with these lines has room, wherever its curve ends.
pub(super) fn margin(lines: &[String]) -> i32 {
    text::widest(lines) + MARKER_WIDTH + 3 * GAP
}

/// Adds the labels to a drawing of a panel's curves. Returns whether all lie within the plot.
pub(super) fn label(ink: &mut Drawing, mut ends: Vec<End>, area: Area) -> bool {
    ends.sort_by_key(|end| end.at.1);
    let mut places = Vec::new();
    for (end, top) in ends.iter().zip(tops(&ends, area)) {
        let width = text::widest(&end.lines) + MARKER_WIDTH;
        let bottom = top + text::height(&end.lines);
        let mut left = end.at.0 + GAP;
        for (from, to) in covered(ink, top, bottom) {
            if from < left + width + 10 {
                left = left.max(to + 10);
            }
        }
        places.push(Area { left, top, right: left + width, bottom });
    }
    // A long line to a label would look like more of the curve.
    for (index, end) in ends.iter().enumerate() {
        if places[index].left - end.at.0 > 2 * NEAR_MAX
            && let Some(place) = nearer(ink, end, &places, index, area)
        {
            places[index] = place;
        }
    }
    for (end, place) in ends.iter().zip(&places) {
        let (x, y) = end.at;
        let middle = place.top.midpoint(place.bottom);
        if place.left - x > 2 * NEAR_MAX || (middle - y).abs() > NEAR_MAX {
            ink.lines.insert(0, (vec![(x, y), (place.left - 4, middle)], LEADER));
        }
        ink.block(&end.lines, (place.left, place.top), Align::Left, end.style.colour());
        // Between the axes, a marker may be taken for a value. It is only worth that where curves
        // end together, and could not be told apart in grey without it.
        let is_near = |other: &&End| (other.at.0 - x).abs().max((other.at.1 - y).abs()) < NEAR_MAX;
        let is_alone = ends.iter().filter(is_near).count() == 1;
        let marker = (place.right - MARKER_WIDTH / 2 + 1, middle);
        if marker.0 > area.right || !is_alone {
            ink.tags.push(*place);
            ink.markers.push((marker, end.style.marker()));
        } else {
            ink.tags.push(Area { right: place.right - MARKER_WIDTH, ..*place });
        }
    }
    places.iter().all(|place| place.right <= WIDTH - BORDER)
}

/// A free place beside a curve's end, a little above or below that of the label with this index.
fn nearer(ink: &Drawing, end: &End, places: &[Area], index: usize, area: Area) -> Option<Area> {
    let far = places[index];
    let left = end.at.0 + NEAR_MAX;
    let right = left + far.right - far.left;
    let shifted = |steps: i32| {
        let shift = steps * (far.bottom - far.top);
        Area { left, top: far.top + shift, right, bottom: far.bottom + shift }
    };
    [-1, 1, -2, 2].into_iter().map(shifted).find(|place| {
        let ranges = covered(ink, place.top, place.bottom);
        place.top >= area.top
            && place.bottom <= area.bottom
            && ranges.iter().all(|(from, to)| *to < left || *from > right)
            && !places.iter().any(|other| place.overlaps(*other))
    })
}

/// The upper edges of labels that are sorted from the top. Those that would overlap form a stack
/// around the mean height of their ends.
fn tops(ends: &[End], area: Area) -> Vec<i32> {
    struct Stack {
        count: i32,
        height: i32,
        /// The sum of the upper edges that its labels would like the stack to have.
        wishes: i32,
    }
    let top = |it: &Stack| (it.wishes / it.count).min(area.bottom - it.height).max(area.top);
    let mut stacks: Vec<Stack> = Vec::new();
    for end in ends {
        let height = text::height(&end.lines);
        let mut stack = Stack { count: 1, height, wishes: end.at.1 - height / 2 };
        while let Some(above) = stacks.pop_if(|above| top(above) + above.height > top(&stack)) {
            stack = Stack {
                count: above.count + stack.count,
                height: above.height + stack.height,
                wishes: above.wishes + stack.wishes - stack.count * above.height,
            };
        }
        stacks.push(stack);
    }
    let mut heights = ends.iter().map(|end| text::height(&end.lines));
    let mut tops = Vec::new();
    for stack in &stacks {
        let mut next = top(stack);
        for height in heights.by_ref().take(stack.count as usize) {
            tops.push(next);
            next += height;
        }
    }
    tops
}

/// The horizontal ranges that lines and markers cover between two heights, from the left.
fn covered(ink: &Drawing, top: i32, bottom: i32) -> Vec<(i32, i32)> {
    let mut ranges = Vec::new();
    for &((x, y), marker) in &ink.markers {
        if (top - marker.reach()..bottom + marker.reach()).contains(&y) {
            ranges.push((x - marker.reach(), x + marker.reach()));
        }
    }
    for pair in ink.lines.iter().flat_map(|(path, _)| path.windows(2)) {
        let (from, to) = (pair[0], pair[1]);
        if from.1.max(to.1) < top || from.1.min(to.1) > bottom {
            continue;
        }
        let [one, other] = [from, to].map(|(x, y)| match to.1 - from.1 {
            0 => x,
            rise => x + (y.clamp(top, bottom) - y) * (to.0 - from.0) / rise,
        });
        ranges.push((one.min(other), one.max(other)));
    }
    ranges.sort();
    ranges
}
