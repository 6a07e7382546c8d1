//! Plots as SVG and PDF: measured points with confidence intervals, and lines. They are as wide as
//! a column of a paper, and their series differ in shape as well as in colour.

mod pdf;
mod scale;

use plotters::chart::ChartBuilder;
use plotters::coord::Shift;
use plotters::drawing::{DrawingArea, DrawingAreaErrorKind, IntoDrawingArea};
use plotters::element::{Circle, PathElement, Polygon, Text};
use plotters::series::{DashedLineSeries, LineSeries};
use plotters::style::{BLACK, Color, RGBColor, WHITE};
use plotters_backend::DrawingBackend;
use plotters_svg::SVGBackend;

use self::pdf::PdfBackend;
use self::scale::Scale;

/// The width of a plot on paper: a column of the ACM's or the IEEE's format.
const WIDTH_MM: f64 = 85.0;
/// The width of a plot, and its height without title and legend, in the units that are drawn in.
const SIZE: (i32, i32) = (1_020, 640);
/// The size of text. It has about 8 points on paper.
const FONT: (&str, i32) = ("Helvetica, Arial, sans-serif", 42);
/// The height of a line of the title or the legend.
const LINE: i32 = 42;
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

type Drawn<B> = Result<(), DrawingAreaErrorKind<<B as DrawingBackend>::ErrorType>>;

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
    /// The name in the legend.
    pub name: String,
    /// The measured values.
    pub points: Vec<Point>,
    /// The line, which shows the theory or connects the points.
    pub line: Vec<(f64, f64)>,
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
    /// Names for the horizontal positions 0, 1, 2 and so on, if the axis has no numbers.
    pub categories: Vec<String>,
    /// Dashed vertical lines: the index of the series whose colour each has, and its position.
    pub marks: Vec<(usize, f64)>,
}

impl Plot {
    /// Renders the plot as SVG.
    pub fn svg(&self) -> String {
        let mut text = String::new();
        let (width, height) = self.size();
        self.draw(&SVGBackend::with_string(&mut text, (width, height)).into_drawing_area())
            .expect("a string can be written");
        let on_paper = format!(
            "width=\"{WIDTH_MM}mm\" height=\"{:.1}mm\"",
            WIDTH_MM * f64::from(height) / f64::from(width)
        );
        text.replacen(&format!("width=\"{width}\" height=\"{height}\""), &on_paper, 1)
    }

    /// Renders the plot as PDF.
    pub fn pdf(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.draw(&PdfBackend::new(&mut bytes, self.size(), WIDTH_MM).into_drawing_area())
            .expect("memory can be written");
        bytes
    }

    /// Renders the plot as PDF if the file's name ends in `.pdf`, and otherwise as SVG.
    pub fn for_file(&self, path: &std::path::Path) -> Vec<u8> {
        let is_pdf =
            path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("pdf"));
        if is_pdf { self.pdf() } else { self.svg().into_bytes() }
    }

    fn size(&self) -> (u32, u32) {
        (SIZE.0 as u32, (SIZE.1 + self.header_height()) as u32)
    }

    fn header_height(&self) -> i32 {
        let legend_lines = self.legend().last().map_or(0, |(_, line)| line + 1);
        (self.title_lines().len() as i32 + legend_lines) * LINE + LINE / 3
    }

    fn title_lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = Vec::new();
        for word in self.title.split_whitespace() {
            // A browser without Helvetica may draw a font that is an eighth wider.
            match lines
                .last_mut()
                .filter(|line| text_width(line) + text_width(word) < SIZE.0 * 5 / 6)
            {
                Some(line) => *line += &format!(" {word}"),
                None => lines.push(word.to_owned()),
            }
        }
        lines
    }

    /// The horizontal position and the line of each series in the legend. Series without a name
    /// have none.
    fn legend(&self) -> Vec<(i32, i32)> {
        let mut left = 0;
        let mut line = 0;
        let place = |series: &Series| {
            let width = text_width(&series.name) + 2 * LINE;
            if left > 0 && left + width > SIZE.0 {
                left = 0;
                line += 1;
            }
            left += width;
            (left - width, line)
        };
        self.series.iter().take_while(|series| !series.name.is_empty()).map(place).collect()
    }

    fn draw<B: DrawingBackend>(&self, root: &DrawingArea<B, Shift>) -> Drawn<B> {
        root.fill(&WHITE)?;
        let title = self.title_lines();
        for (line, text) in (0..).zip(&title) {
            root.draw(&Text::new(text.as_str(), (10, 10 + line * LINE), FONT))?;
        }
        for (index, (left, line)) in self.legend().into_iter().enumerate() {
            let top = 10 + (title.len() as i32 + line) * LINE;
            draw_marker(root, index, (left + 24, top + 14))?;
            root.draw(&Text::new(self.series[index].name.as_str(), (left + 48, top), FONT))?;
        }
        self.draw_chart(root)?;
        root.present()
    }

    fn draw_chart<B: DrawingBackend>(&self, root: &DrawingArea<B, Shift>) -> Drawn<B> {
        let (x, y) = self.scales();
        let y_min = y.low;
        let y_max = y.high;
        let labels_width = y.labels().map(text_width).max().unwrap_or_default();
        let mut builder = ChartBuilder::on(root);
        builder
            .margin_top(self.header_height() + 14)
            .margin_right(36)
            .margin_left(8)
            .margin_bottom(8);
        builder.x_label_area_size(2 * LINE + 16).y_label_area_size(labels_width + LINE + 34);
        let mut chart = builder.build_cartesian_2d(x, y)?;
        let mut mesh = chart.configure_mesh();
        mesh.x_desc(&self.x).y_desc(&self.y).label_style(FONT).set_all_tick_mark_size(8);
        mesh.axis_style(BLACK.stroke_width(2))
            .bold_line_style(RGBColor(225, 225, 225).stroke_width(2))
            .draw()?;
        for &(index, x) in &self.marks {
            chart.draw_series(DashedLineSeries::new(
                [(x, y_min), (x, y_max)],
                12,
                10,
                colour(index).stroke_width(3),
            ))?;
        }
        for (index, series) in self.series.iter().enumerate() {
            let stroke = colour(index).stroke_width(3);
            // Parts of a line below the plotted range are left out.
            chart.draw_series(LineSeries::new(
                series.line.iter().copied().filter(|(_, y)| *y >= y_min),
                stroke,
            ))?;
            for point in &series.points {
                // Points of the same category stand side by side.
                let shift = (index as f64 - (self.series.len() - 1) as f64 / 2.0) * 0.5
                    / self.series.len() as f64;
                let x = point.x + if self.categories.is_empty() { 0.0 } else { shift };
                let at = |y: f64| chart.backend_coord(&(x, y.clamp(y_min, y_max)));
                let low = at(point.low);
                let high = at(point.high);
                let cap = |(x, y): (i32, i32)| [(x - 8, y), (x + 8, y)];
                for path in [[low, high], cap(low), cap(high)] {
                    root.draw(&PathElement::new(path, stroke))?;
                }
                draw_marker(root, index, at(point.y))?;
            }
        }
        Ok(())
    }

    fn scales(&self) -> (Scale, Scale) {
        let points = || self.series.iter().flat_map(|series| &series.points);
        let lines = || self.series.iter().flat_map(|series| &series.line);
        let marks = self.marks.iter().map(|(_, x)| *x);
        let xs: Vec<f64> =
            points().map(|point| point.x).chain(lines().map(|(x, _)| *x)).chain(marks).collect();
        let mut ys: Vec<f64> = points()
            .flat_map(|point| [point.y, point.high])
            .chain(lines().map(|(_, y)| *y))
            .collect();
        // An interval that nearly reaches 0 would take up most of a logarithmic axis.
        ys.extend(points().map(|point| point.low.max(point.y / 10.0)));
        ys.extend((!self.is_log).then_some(0.0));
        let x = if self.categories.is_empty() {
            Scale::horizontal(&xs, self.is_log_x)
        } else {
            Scale::of_names(&self.categories)
        };
        (x, Scale::vertical(&ys, self.is_log))
    }
}

fn colour(series: usize) -> RGBColor {
    COLOURS[series % COLOURS.len()]
}

/// Draws a disc, a square, a triangle or a diamond.
fn draw_marker<B: DrawingBackend>(
    root: &DrawingArea<B, Shift>,
    series: usize,
    (x, y): (i32, i32),
) -> Drawn<B> {
    let corners: &[(i32, i32)] = match series % 4 {
        0 => return root.draw(&Circle::new((x, y), 9, colour(series).filled())),
        1 => &[(-8, -8), (8, -8), (8, 8), (-8, 8)],
        2 => &[(0, -12), (11, 8), (-11, 8)],
        _ => &[(0, -12), (12, 0), (0, 12), (-12, 0)],
    };
    let corners: Vec<_> = corners.iter().map(|(right, down)| (x + right, y + down)).collect();
    root.draw(&Polygon::new(corners, colour(series).filled()))
}

/// About the width of a text in [`FONT`].
fn text_width(text: &str) -> i32 {
    (pdf::width_in_ems(text) * f64::from(FONT.1) / pdf::SIZE_PER_EM).ceil() as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plot(is_log: bool) -> Plot {
        let points = vec![
            Point { x: 1.0, y: 0.2, low: 0.1, high: 0.3 },
            Point { x: 6.0, y: 0.0, low: 0.0, high: 1e-3 },
        ];
        let line = vec![(1.0, 0.21), (6.0, 1e-4)];
        Plot {
            title: "success & share".into(),
            x: "confirmations".into(),
            y: "probability".into(),
            is_log_x: is_log,
            is_log,
            series: vec![Series { name: "q = 0.1".into(), points, line }],
            ..Plot::default()
        }
    }

    /// The texts of a plot.
    fn texts(svg: &str) -> Vec<&str> {
        svg.split("</text>")
            .filter_map(|part| Some(part.rsplit_once("<text")?.1.split_once('>')?.1.trim()))
            .collect()
    }

    #[test]
    fn a_plot_has_all_points_and_labels_and_the_width_of_a_column() {
        for is_log in [false, true] {
            let svg = plot(is_log).svg();
            assert!(
                svg.starts_with("<svg width=\"85mm\"") && svg.trim_end().ends_with("</svg>"),
                "{svg}"
            );
            assert_eq!(
                svg.matches("<circle").count(),
                3,
                "there must be a dot for each point, and one in the legend"
            );
            for word in ["success &amp; share", "confirmations", "probability", "q = 0.1"] {
                assert!(texts(&svg).contains(&word), "the plot must contain {word}");
            }
            assert!(!svg.contains("NaN") && !svg.contains("inf"), "{svg}");
        }
    }

    #[test]
    fn ticks_are_round_numbers_at_any_magnitude() {
        for (power, is_log) in (-12..22).flat_map(|power| [(power, false), (power, true)]) {
            let line = vec![(1.0, 0.3 * 10_f64.powi(power)), (6.0, 700.0 * 10_f64.powi(power))];
            let series = vec![Series { name: "a".into(), points: Vec::new(), line }];
            let svg = Plot { series, is_log, ..Plot::default() }.svg();
            let ticks: Vec<&str> =
                texts(&svg).into_iter().filter(|text| text.parse::<f64>().is_ok()).collect();
            assert!(
                ticks.len() >= 5 && ticks.iter().all(|tick| tick.len() <= 7),
                "10^{power}: {ticks:?}"
            );
        }
    }

    #[test]
    fn a_pdf_has_one_page_of_the_same_width_with_the_texts() {
        let pdf = String::from_utf8_lossy(&plot(true).pdf()).into_owned();
        assert!(pdf.starts_with("%PDF-") && pdf.trim_end().ends_with("%%EOF"));
        assert!(
            pdf.contains("/MediaBox [0 0 240.9") && pdf.contains("(confirmations) Tj"),
            "{pdf}"
        );
    }

    #[test]
    fn a_plot_without_series_can_be_rendered() {
        assert!(Plot { series: Vec::new(), ..plot(true) }.svg().starts_with("<svg"));
    }
}
