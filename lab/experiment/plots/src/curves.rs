//! Lays out curves along a numeric axis: in one panel, or in several below each other that share
//! both axes.

use std::collections::{BTreeMap, BTreeSet};

use plotters::style::BLACK;
use plotters_backend::BackendCoord;

use super::axes::{self, AXIS_HEIGHT};
use super::drawing::{Align, Area, BORDER, Drawing, GAP, WIDTH};
use super::ends::{self, End};
use super::scale::Scale;
use super::style::{Marker, VERTICAL};
use super::text::{self, LINE};
use super::{CURVES_MAX, Plot, Series};

const PANEL_HEIGHT: i32 = 480;
const SMALL_PANEL_HEIGHT: i32 = 250;
const SMALL_PANEL_CURVES_MAX: usize = 4;
/// The labels of vertical lines take at most this many lines of text.
const LANES_MAX: i32 = 8;
/// Markers of one position that are closer than this hide each other.
const HIDDEN_DISTANCE: i32 = 5;

pub(super) fn draw(plot: &Plot, drawing: &mut Drawing) {
    let layout = Layout::new(plot);
    let labels = layout.panels.iter().flatten().map(|it| ends::lines(&plot.series[*it].name));
    let margin_max = labels.map(|lines| ends::margin(&lines)).max().unwrap_or_default();
    // Curves that end early leave room for their labels, so narrower margins are tried first.
    for margin in (2 * GAP..margin_max).step_by(40) {
        let mut tried = drawing.clone();
        if layout.draw(&mut tried, margin) {
            *drawing = tried;
            return;
        }
    }
    layout.draw(drawing, margin_max.max(2 * GAP));
}

/// The series of each panel. Curves share one unless they are too many, or two look the same.
pub(super) fn panels(plot: &Plot) -> Vec<Vec<usize>> {
    let curves = Vec::from_iter((0..plot.series.len()).filter(|it| plot.has_values(*it)));
    let fit = |curves: &[usize], count_max: usize| {
        let styles = curves.iter().map(|it| plot.style(*it)).collect::<BTreeSet<_>>();
        curves.len() <= count_max && styles.len() == curves.len()
    };
    if fit(&curves, CURVES_MAX) {
        return vec![curves];
    }
    let mut groups: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for series in curves {
        groups.entry(plot.groups.get(series)).or_default().push(series);
    }
    let mut panels: Vec<Vec<usize>> = Vec::new();
    for group in groups.values() {
        // A small group joins the one before it.
        if let Some(last) = panels.last_mut()
            && fit(&[&last[..], group].concat(), SMALL_PANEL_CURVES_MAX)
        {
            last.extend(group);
            continue;
        }
        let count = group.len().div_ceil(SMALL_PANEL_CURVES_MAX);
        let start = |panel: usize| panel * group.len() / count;
        panels.extend((0..count).map(|panel| group[start(panel)..start(panel + 1)].to_vec()));
    }
    panels
}

struct Layout<'a> {
    plot: &'a Plot,
    panels: Vec<Vec<usize>>,
    x: Scale,
    y: Scale,
    /// The height of each panel.
    height: i32,
}

impl<'a> Layout<'a> {
    fn new(plot: &'a Plot) -> Self {
        let panels = panels(plot);
        let label_height = |series: &usize| text::height(&ends::lines(&plot.series[*series].name));
        let heights = panels.iter().map(|panel| panel.iter().map(label_height).sum());
        // A panel grows a little if that keeps the title of its axis in one line.
        let single = (text::width(&plot.y) - LINE).clamp(PANEL_HEIGHT, PANEL_HEIGHT * 5 / 4);
        let usual = if panels.len() == 1 { single } else { SMALL_PANEL_HEIGHT };
        let lines = plot.series.iter().flat_map(|series| &series.line).map(|(x, _)| *x);
        let marks = plot.marks.iter().map(|(_, x)| *x);
        let xs = Vec::from_iter(plot.points().map(|point| point.x).chain(lines).chain(marks));
        Self {
            plot,
            x: Scale::of_settings(&xs, plot.is_log_x),
            y: plot.scale_of_results(),
            height: heights.fold(usual, i32::max),
            panels,
        }
    }

    /// Returns whether the labels of the curves have room with this margin on the right.
    fn draw(&self, drawing: &mut Drawing, margin: i32) -> bool {
        let count = self.panels.len() as i32;
        let step = self.height + LINE + 2;
        let height = count * step - LINE;
        let mut title = text::wrap(&self.plot.y, height + LINE);
        // The rest of an overlong title would leave no room for the curves.
        let rest = title.split_off(title.len().min(3)).join(" ");
        let ticks = self.y.vertical_ticks(self.height);
        let ticks_width = ticks.iter().map(|tick| text::width(&tick.label)).max().unwrap_or(0);
        let left = BORDER + text::height(&title) + ticks_width + 2 * GAP;
        let right = WIDTH - BORDER - margin;
        self.name_verticals(drawing, left, right);
        let top = drawing.bottom + LINE / 2 + 2;
        for (index, line) in (0..).zip(&title) {
            drawing.label(line, (BORDER + index * LINE, top + height / 2), Align::Upwards, BLACK);
        }
        let mut has_room = true;
        for (index, panel) in (0..).zip(&self.panels) {
            let top = top + index * step;
            let area = Area { left, top, right, bottom: top + self.height };
            let edges = (index + 1 == count).then_some([left - GAP, WIDTH - BORDER]);
            axes::vertical(drawing, &self.y, area);
            axes::horizontal(drawing, &self.x, area, edges);
            for gap in &self.plot.gaps {
                let [left, right] =
                    [gap.start, gap.end].map(|at| left + self.x.offset(at, area.width()));
                drawing.gaps.push(Area { left, right, bottom: area.bottom - 1, ..area });
            }
            let mut ink = Drawing::default();
            self.draw_verticals(&mut ink, panel, area);
            let ends = self.draw_curves(&mut ink, panel, area);
            has_room &= ends::label(&mut ink, ends, area);
            drawing.lines.append(&mut ink.lines);
            drawing.tags.append(&mut ink.tags);
            drawing.markers.append(&mut ink.markers);
            drawing.labels.append(&mut ink.labels);
            drawing.bottom = area.bottom + AXIS_HEIGHT;
        }
        drawing.centred(&self.plot.x, left, right);
        drawing.centred(&rest, BORDER, WIDTH - BORDER);
        has_room
    }

    /// Writes the names of the vertical lines that belong to no curve above the panels. Each takes
    /// the lowest lane in which it has room. They are placed from the right, so that their lines
    /// pass to the left of the names below.
    fn name_verticals(&self, drawing: &mut Drawing, left: i32, right: i32) {
        let plot = self.plot;
        let mut marks = Vec::from_iter(plot.marks.iter().filter(|it| !plot.has_values(it.0)));
        marks.sort_by(|one, other| other.1.total_cmp(&one.1));
        // Heights count from the lower edge of the lowest lane.
        let mut names = Drawing::default();
        let mut poles = Vec::new();
        let mut unnamed = 0;
        for &(series, at) in marks {
            let Some(Series { name, .. }) = plot.series.get(series) else { continue };
            let lines = text::wrap(name, WIDTH / 2);
            let x = left + self.x.offset(at, right - left);
            let width = text::widest(&lines) + GAP;
            let left = x.min(WIDTH - BORDER - width);
            let lane = |lane: i32| {
                let bottom = -lane * LINE;
                Area { left, top: bottom - text::height(&lines), right: left + width, bottom }
            };
            let is_free = |area: &Area| names.labels.iter().all(|it| !it.area.overlaps(*area));
            let Some(area) = (0..LANES_MAX).map(lane).find(is_free) else {
                unnamed += 1;
                continue;
            };
            names.block(&lines, (left + GAP / 2, area.top), Align::Left, BLACK);
            poles.push((x, area.top + GAP / 2));
        }
        if unnamed > 0 {
            let note = format!("{unnamed} vertical lines have no room for their names");
            drawing.centred(&note, BORDER, WIDTH - BORDER);
        }
        drawing.bottom -= names.labels.iter().map(|it| it.area.top).min().unwrap_or(0);
        let base = drawing.bottom;
        for (x, top) in poles {
            let areas = names.labels.iter().map(|it| it.area);
            let crossed = areas.filter(|area| (area.left..area.right).contains(&x));
            let top = crossed.map(|area| area.bottom).fold(top, i32::max);
            drawing.line([(x, base + LINE / 2 + 2), (x, base + top)], VERTICAL);
        }
        for mut label in names.labels {
            label.area.top += base;
            label.area.bottom += base;
            drawing.labels.push(label);
        }
    }

    fn draw_verticals(&self, ink: &mut Drawing, panel: &[usize], area: Area) {
        let plot = self.plot;
        let mut positions: BTreeMap<i32, Vec<usize>> = BTreeMap::new();
        for &(series, at) in &plot.marks {
            if panel.contains(&series) || !plot.has_values(series) {
                let x = area.left + self.x.offset(at, area.width());
                positions.entry(x).or_default().push(series);
            }
        }
        for (x, series) in positions {
            // Lines at one position take turns with their dashes.
            let gap = 12 * series.len() as u32 - 6;
            for (turn, series) in (0..).zip(series) {
                let mut stroke =
                    if plot.has_values(series) { plot.style(series).vertical() } else { VERTICAL };
                stroke.dashes = Some((6, gap));
                ink.line([(x, (area.bottom - 12 * turn).max(area.top)), (x, area.top)], stroke);
            }
        }
    }

    /// Draws the curves of a panel with their points, and returns their ends.
    fn draw_curves(&self, ink: &mut Drawing, panel: &[usize], area: Area) -> Vec<End> {
        let plot = self.plot;
        let place = |x: f64, y: f64| -> BackendCoord {
            let left = area.left + self.x.offset(x, area.width());
            (left, area.bottom - self.y.offset(y, area.height()))
        };
        let mut panel = panel.to_vec();
        panel.sort_by_key(|series| plot.style(*series).layer());
        let mut ends = Vec::new();
        for &index in &panel {
            let series = &plot.series[index];
            let style = plot.style(index);
            // Parts of a line below the plotted range are left out.
            let is_shown = |y: f64| y >= self.y.low || self.y.has_zero && y == 0.0;
            let line = series.line.iter().filter(|(_, y)| is_shown(*y));
            let path = Vec::from_iter(line.map(|&(x, y)| place(x, y)));
            let last_point = series.points.iter().map(|point| place(point.x, point.y)).max();
            let published = plot.published.iter().filter(|it| it.series == index);
            let last_published = published.map(|it| place(it.point.x, it.point.y)).max();
            // Where the line is a theory, the name belongs beside what was measured.
            let shown = series.points.iter().filter(|point| is_shown(point.y));
            let measured = shown.map(|point| place(point.x, point.y)).max();
            let line_end =
                path.last().map(|end| measured.filter(|it| it.0 == end.0).unwrap_or(*end));
            let end = line_end.or(last_point).or(last_published);
            let lines = ends::lines(&series.name);
            if let Some(at) = end.filter(|_| !lines.is_empty()) {
                ends.push(End { lines, style, at });
                if series.points.is_empty() && !path.is_empty() {
                    ink.markers.push((at, style.marker()));
                }
            }
            ink.line(path, style.curve());
            for point in series.points.iter().filter(|point| !point.y.is_nan()) {
                axes::value(ink, point, style.marker(), &self.y, |y| place(point.x, y));
            }
        }
        enlarge_hidden(&mut ink.markers);
        for published in plot.published.iter().filter(|it| panel.contains(&it.series)) {
            let marker = plot.style(published.series).published(published.is_missed);
            axes::value(ink, &published.point, marker, &self.y, |y| place(published.point.x, y));
        }
        ends
    }
}

/// Lets a marker show around those that are painted over it. None steps aside, because its
/// position says at which value it was measured.
fn enlarge_hidden(markers: &mut [(BackendCoord, Marker)]) {
    let mut above: BTreeMap<BackendCoord, Marker> = BTreeMap::new();
    for ((x, y), marker) in markers.iter_mut().rev() {
        let near = above.range((*x, *y - HIDDEN_DISTANCE)..=(*x, *y + HIDDEN_DISTANCE));
        let covers = near.map(|(_, cover)| cover).filter(|cover| cover.colour != marker.colour);
        if let Some(size) = covers.map(|cover| cover.size_percent).max() {
            marker.size_percent = (size + 35).min(170);
        }
        above.insert((*x, *y), *marker);
    }
}
