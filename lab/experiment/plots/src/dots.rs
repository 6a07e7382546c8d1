//! Lays out values by name as dots in rows. One series has a row for each category. Several have a
//! row each, in a small panel for each category, and all panels share their axis.

use std::collections::BTreeSet;

use plotters::style::BLACK;
use synod_text::number;

use super::axes::{self, AXIS_HEIGHT};
use super::drawing::{Align, Area, BORDER, Drawing, GAP, WIDTH};
use super::scale::{self, Scale};
use super::style::{GRID, Style};
use super::text::{self, LINE};
use super::{Plot, Point};

/// Longer names of rows are broken into lines.
const NAME_WIDTH_MAX: i32 = 330;
const PANELS_ACROSS_MAX: usize = 3;
const ROW_PADDING: i32 = 4;

/// A row of a band of panels.
struct Row {
    name: Vec<String>,
    style: Style,
    series: usize,
    /// The category in each panel.
    categories: Vec<usize>,
}

impl Row {
    fn height(&self) -> i32 {
        text::height(&self.name).max(LINE) + ROW_PADDING
    }
}

pub(super) fn draw(plot: &Plot, drawing: &mut Drawing) {
    let scale = plot.scale_of_results();
    let row = |index: usize, name: &str, series, categories| Row {
        name: text::wrap(name, NAME_WIDTH_MAX),
        style: plot.style(index),
        series,
        categories,
    };
    let mut categories = Vec::from_iter(0..plot.categories.len());
    let mut left = BORDER;
    if plot.series.len() == 1 {
        categories.sort_by_key(|category| plot.categories[*category].group);
        let rows = categories.iter().map(|&it| row(it, &plot.categories[it].name, 0, vec![it]));
        let heading = [&*plot.series[0].name];
        left = draw_band(plot, drawing, &scale, &Vec::from_iter(rows), &heading, 1);
    } else {
        let filled = plot.points().map(|point| point.x.round() as usize).collect::<BTreeSet<_>>();
        if categories.iter().any(|category| filled.contains(category)) {
            categories.retain(|category| filled.contains(category));
        }
        let mut series = Vec::from_iter(plot.series.iter().enumerate());
        series.sort_by_key(|(index, _)| plot.groups.get(*index));
        let across = categories.len().div_ceil(categories.len().div_ceil(PANELS_ACROSS_MAX));
        for band in categories.chunks(across) {
            let has_values = |index: usize| {
                let published = plot.published.iter().filter(|it| it.series == index);
                let mut points =
                    plot.series[index].points.iter().chain(published.map(|it| &it.point));
                points.any(|point| band.contains(&(point.x.round() as usize)))
            };
            let rows = series.iter().filter(|(index, _)| has_values(*index));
            let rows = rows.map(|&(index, it)| row(index, &it.name, index, band.to_vec()));
            let headings = Vec::from_iter(band.iter().map(|it| &*plot.categories[*it].name));
            left = draw_band(plot, drawing, &scale, &Vec::from_iter(rows), &headings, across);
        }
    }
    drawing.centred(&plot.y, left, WIDTH - BORDER);
}

/// Draws panels side by side, of which `across` fill the width. Returns their left edge.
fn draw_band(
    plot: &Plot,
    drawing: &mut Drawing,
    scale: &Scale,
    rows: &[Row],
    headings: &[&str],
    across: usize,
) -> i32 {
    let left = BORDER + rows.iter().map(|row| text::widest(&row.name)).max().unwrap_or(0) + GAP;
    let step = (WIDTH - BORDER - left) / across as i32;
    // A single panel has room for the values in a column of their own.
    let values = plot.series.iter().flat_map(|series| &series.points).map(written);
    let values_width = if across == 1 { text::widest(&Vec::from_iter(values)) + GAP } else { 0 };
    let headings = Vec::from_iter(headings.iter().map(|it| text::wrap(it, step - 2 * GAP)));
    let top = drawing.bottom + GAP + headings.iter().map(|it| text::height(it)).max().unwrap_or(0);
    let bottom = top + rows.iter().map(Row::height).sum::<i32>() + ROW_PADDING;
    for (panel, heading) in headings.iter().enumerate() {
        let from = left + panel as i32 * step;
        let area = Area { left: from + GAP, top, right: from + step - GAP - values_width, bottom };
        let above = (from + step / 2, top - text::height(heading));
        drawing.block(heading, above, Align::Centre, BLACK);
        axes::horizontal(drawing, scale, area, Some([from + 2, from + step - 2]));
        let mut row_top = top;
        for row in rows {
            let y = row_top + row.height() / 2;
            row_top += row.height();
            if panel == 0 {
                let at = (left - GAP, y - text::height(&row.name) / 2);
                drawing.block(&row.name, at, Align::Right, BLACK);
            }
            drawing.line([(area.left, y), (area.right, y)], GRID);
            let style = plot.categories[row.categories[panel]].style.map_or(row.style, Style);
            let place = |value| (area.left + scale.offset(value, area.width()), y);
            let is_here =
                |it: &Point| it.x.round() as usize == row.categories[panel] && !it.y.is_nan();
            let points =
                Vec::from_iter(plot.series[row.series].points.iter().filter(|it| is_here(it)));
            for point in &points {
                axes::value(drawing, point, style.marker(), scale, place);
            }
            for it in
                plot.published.iter().filter(|it| it.series == row.series && is_here(&it.point))
            {
                axes::value(drawing, &it.point, style.published(it.is_missed), scale, place);
            }
            if let ([point], 1) = (&points[..], across) {
                drawing.label(&written(point), (from + step, y - LINE / 2), Align::Right, BLACK);
            }
        }
    }
    drawing.bottom = bottom + AXIS_HEIGHT;
    left
}

/// A value with three significant digits.
fn written(point: &Point) -> String {
    if point.y.abs() < 1e3 {
        return number(point.y);
    }
    scale::label(format!("{:.2e}", point.y).parse().unwrap_or(point.y), true)
}
