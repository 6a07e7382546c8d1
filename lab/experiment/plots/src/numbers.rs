//! The numbers of a plot as CSV.

use super::{Plot, Point};

impl Plot {
    /// All that the plot shows, with a row for each value. The column `kind` says how it is drawn.
    pub fn csv(&self) -> String {
        let mut rows = Vec::new();
        let mut add = |series: usize, kind: &str, x: f64, values: &[f64]| {
            let name = self.series.get(series).map(|it| it.name.clone()).unwrap_or_default();
            let category = self.categories.get(x.round() as usize);
            let x = category.map_or_else(|| x.to_string(), |it| it.name.clone());
            let mut row = vec![name, kind.to_owned(), x];
            row.extend((0..3).map(|it| values.get(it).map(f64::to_string).unwrap_or_default()));
            rows.push(row);
        };
        // A value without an interval has its ends at itself.
        let values = |point: &Point| match point.low < point.high {
            true => vec![point.y, point.low, point.high],
            false => vec![point.y],
        };
        for (index, series) in self.series.iter().enumerate() {
            for point in &series.points {
                add(index, "measured", point.x, &values(point));
            }
            let connects = series.points.iter().map(|it| (it.x, it.y)).eq(series.line.clone());
            for &(x, y) in series.line.iter().filter(|_| !connects) {
                add(index, "line", x, &[y]);
            }
        }
        for published in &self.published {
            let kind = super::published_name(published.is_missed);
            add(published.series, kind, published.point.x, &values(&published.point));
        }
        let kind = if self.marks_name.is_empty() { "vertical line" } else { &self.marks_name };
        for &(series, x) in &self.marks {
            add(series, kind, x, &[]);
        }
        let header = ["series", "kind", &self.x, &self.y, "low", "high"];
        synod_text::csv(header.map(String::from).to_vec(), rows.into_iter())
    }
}
