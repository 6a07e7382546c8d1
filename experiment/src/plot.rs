//! Plots as SVG and PDF: measured points with confidence intervals, and lines. They are as wide as
//! a column of a paper, and their series differ in markers and dashes as well as in colour.

mod font;
mod pdf;
mod scale;
mod style;

use std::collections::BTreeSet;

use plotters::chart::ChartBuilder;
use plotters::coord::Shift;
use plotters::drawing::{DrawingArea, DrawingAreaErrorKind, IntoDrawingArea};
use plotters::element::{PathElement, Text};
use plotters::series::DashedLineSeries;
use plotters::style::{BLACK, Color, RGBColor, WHITE};
use plotters_backend::{BackendCoord, DrawingBackend};
use plotters_svg::SVGBackend;

use self::pdf::PdfBackend;
use self::scale::Scale;
use crate::{Summary, escape, summary_plots};

/// The width of a plot on paper: a column of the ACM's or the IEEE's format.
const WIDTH_MM: f64 = 85.0;
/// The width of a plot, and its height without title and legend, in the units that are drawn in.
const SIZE: (i32, i32) = (1_020, 640);
/// The size of text. It has about 8 points on paper.
const FONT: (&str, i32) = ("Helvetica, Arial, sans-serif", 42);
/// The height of a line of the title or the legend.
const LINE: i32 = 42;
/// The width of the marker and the piece of line before a name in the legend.
const SAMPLE: i32 = 96;
/// A warning names at most this many letters.
const LETTERS_NAMED_MAX: usize = 12;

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

/// A value that others have measured. It is drawn as a hollow marker.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct PublishedMarker {
    /// The index of the series whose colour and shape it has.
    pub series: usize,
    /// The value, with the range of the measurements.
    pub point: Point,
    /// Whether the series misses it. The marker is then crossed out.
    pub is_missed: bool,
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
    /// Published points.
    pub published: Vec<PublishedMarker>,
}

impl Plot {
    /// Renders the plot as SVG.
    pub fn svg(&self) -> String {
        let plot = self.escaped();
        let mut text = String::new();
        let (width, height) = plot.size();
        plot.draw(&SVGBackend::with_string(&mut text, (width, height)).into_drawing_area())
            .expect("a string can be written");
        let on_paper = format!(
            "width=\"{WIDTH_MM}mm\" height=\"{:.1}mm\"",
            WIDTH_MM * f64::from(height) / f64::from(width)
        );
        text.replacen(&format!("width=\"{width}\" height=\"{height}\""), &on_paper, 1)
    }

    /// Renders the plot as PDF.
    pub fn pdf(&self) -> Vec<u8> {
        let plot = self.escaped();
        let mut bytes = Vec::new();
        plot.draw(&PdfBackend::new(&mut bytes, plot.size(), WIDTH_MM).into_drawing_area())
            .expect("memory can be written");
        bytes
    }

    /// Renders the plot as PDF if the file's name ends in `.pdf`, and otherwise as SVG.
    pub fn for_file(&self, path: &std::path::Path) -> Vec<u8> {
        if is_pdf(path) { self.pdf() } else { self.svg().into_bytes() }
    }

    /// A warning if [`Self::for_file`] cannot draw all letters.
    pub fn warning_for_file(&self, path: &std::path::Path) -> Option<String> {
        letters_warning(std::slice::from_ref(self)).filter(|_| is_pdf(path))
    }

    /// The plot with its control characters made visible. plotters escapes the markup of SVG.
    fn escaped(&self) -> Self {
        let mut plot = self.clone();
        plot.texts().for_each(|text| *text = escape::line(text).into_owned());
        plot
    }

    fn texts(&mut self) -> impl Iterator<Item = &mut String> {
        let names = self.series.iter_mut().map(|series| &mut series.name);
        [&mut self.title, &mut self.x, &mut self.y]
            .into_iter()
            .chain(names)
            .chain(&mut self.categories)
    }

    fn size(&self) -> (u32, u32) {
        (SIZE.0 as u32, (SIZE.1 + self.header_height()) as u32)
    }

    fn header_height(&self) -> i32 {
        let legend_lines = self.legend().last().map_or(0, LegendEntry::next_line);
        (self.title_lines().len() as i32 + legend_lines) * LINE + LINE / 3
    }

    fn title_lines(&self) -> Vec<String> {
        // A browser without Helvetica may draw a font that is an eighth wider.
        wrap(&self.title, SIZE.0 * 7 / 8)
    }

    /// The entries of the legend. Series without a name have none.
    fn legend(&self) -> Vec<LegendEntry> {
        let mut entries: Vec<LegendEntry> = Vec::new();
        let mut left = 0;
        let named = self.series.iter().take_while(|series| !series.name.is_empty());
        let mut symbols = Vec::from_iter(
            named.enumerate().map(|(index, series)| (Symbol::Series(index), &*series.name)),
        );
        for (is_missed, name) in [(false, "published"), (true, "published, missed")] {
            if self.published.iter().any(|marker| marker.is_missed == is_missed) {
                symbols.push((Symbol::Published { is_missed }, name));
            }
        }
        for (symbol, name) in symbols {
            let width = SAMPLE + text_width(name) * 9 / 8 + LINE / 2;
            let line = match entries.last() {
                Some(last) if left + width > SIZE.0 => {
                    left = 0;
                    last.next_line()
                }
                Some(last) => last.line,
                None => 0,
            };
            let name = wrap(name, (SIZE.0 - SAMPLE) * 8 / 9);
            entries.push(LegendEntry { symbol, left, line, name });
            left += width;
        }
        entries
    }

    fn draw<B: DrawingBackend>(&self, root: &DrawingArea<B, Shift>) -> Drawn<B> {
        root.fill(&WHITE)?;
        let title = self.title_lines();
        draw_lines(root, &title, (10, 10))?;
        for LegendEntry { symbol, left, line, name } in self.legend() {
            let top = 10 + (title.len() as i32 + line) * LINE;
            let middle = top + 14;
            let marker = (left + SAMPLE - 22, middle);
            match symbol {
                Symbol::Published { is_missed } => {
                    style::draw_hollow_marker(root, None, marker, is_missed)?;
                }
                Symbol::Series(index) => {
                    if !self.series[index].line.is_empty() {
                        let path = vec![(left + 10, middle), (left + SAMPLE - 10, middle)];
                        style::draw_line(root, index, path)?;
                    }
                    style::draw_marker(root, index, marker)?;
                }
            }
            draw_lines(root, &name, (left + SAMPLE, top))?;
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
                style::stroke(index),
            ))?;
        }
        for index in style::drawing_order(self.series.len()) {
            // Parts of a line below the plotted range are left out.
            let line = self.series[index].line.iter().filter(|(_, y)| *y >= y_min);
            style::draw_line(root, index, line.map(|at| chart.backend_coord(at)).collect())?;
        }
        let position = |x: f64, y: f64| chart.backend_coord(&(x, y.clamp(y_min, y_max)));
        for &PublishedMarker { series, point, is_missed } in &self.published {
            let x = point.x + self.shift(series);
            let range = [point.low, point.high].map(|y| position(x, y));
            root.draw(&PathElement::new(range, style::stroke(series)))?;
            style::draw_hollow_marker(root, Some(series), position(x, point.y), is_missed)?;
        }
        self.draw_points(root, position)
    }

    /// How far a series stands to the right, so that points of one category are side by side.
    fn shift(&self, series: usize) -> f64 {
        if self.categories.is_empty() {
            return 0.0;
        }
        let count = self.series.len() as f64;
        (series as f64 - (count - 1.0) / 2.0) * 0.5 / count
    }

    /// Draws the points with their intervals. `position` says where values lie in the drawing.
    fn draw_points<B: DrawingBackend>(
        &self,
        root: &DrawingArea<B, Shift>,
        position: impl Fn(f64, f64) -> BackendCoord,
    ) -> Drawn<B> {
        let mut markers = Vec::new();
        let mut intervals = Vec::new();
        for (index, series) in self.series.iter().enumerate() {
            for point in &series.points {
                let x = point.x + self.shift(index);
                markers.push((index, position(x, point.y)));
                intervals.push([point.low, point.high].map(|y| position(x, y).1));
            }
        }
        let shifts = style::dodge(&markers);
        for (((index, (x, y)), ends), shift) in markers.into_iter().zip(intervals).zip(shifts) {
            let x = x + shift;
            let cap = |y: i32| [(x - 8, y), (x + 8, y)];
            for path in [ends.map(|y| (x, y)), cap(ends[0]), cap(ends[1])] {
                root.draw(&PathElement::new(path, style::stroke(index)))?;
            }
            style::draw_marker(root, index, (x, y))?;
        }
        Ok(())
    }

    fn scales(&self) -> (Scale, Scale) {
        let points = || {
            let published = self.published.iter().map(|marker| &marker.point);
            self.series.iter().flat_map(|series| &series.points).chain(published)
        };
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

/// A warning if the PDF files of an experiment's figures cannot show all their letters.
pub fn figures_warning(summary: &Summary) -> Option<String> {
    letters_warning(&summary_plots::figures(summary))
}

fn letters_warning(plots: &[Plot]) -> Option<String> {
    let mut missing = BTreeSet::new();
    for mut plot in plots.iter().map(Plot::escaped) {
        missing.extend(plot.texts().flat_map(|text| text.chars()).filter(|it| !font::has(*it)));
    }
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

/// What the legend shows before a name.
enum Symbol {
    Published { is_missed: bool },
    Series(usize),
}

/// Where the legend has a name.
struct LegendEntry {
    symbol: Symbol,
    left: i32,
    line: i32,
    /// The name, in several lines if it is wider than the plot.
    name: Vec<String>,
}

impl LegendEntry {
    fn next_line(&self) -> i32 {
        self.line + self.name.len().max(1) as i32
    }
}

fn draw_lines<B: DrawingBackend>(
    root: &DrawingArea<B, Shift>,
    lines: &[String],
    (left, top): BackendCoord,
) -> Drawn<B> {
    (0..).zip(lines).try_for_each(|(line, text)| {
        root.draw(&Text::new(text.as_str(), (left, top + line * LINE), FONT))
    })
}

/// Breaks a text between words, and within those that are wider than a line. Some scripts have no
/// spaces.
fn wrap(text: &str, width: i32) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in text.split_whitespace() {
        if !line.is_empty() {
            if text_width(&format!("{line} {word}")) > width {
                lines.push(std::mem::take(&mut line));
            } else {
                line.push(' ');
            }
        }
        if text_width(word) <= width {
            line.push_str(word);
            continue;
        }
        for letter in word.chars() {
            line.push(letter);
            if text_width(&line) > width {
                line.pop();
                lines.push(std::mem::replace(&mut line, letter.to_string()));
            }
        }
    }
    lines.extend((!line.is_empty()).then_some(line));
    lines
}

/// About the width of a text in [`FONT`].
fn text_width(text: &str) -> i32 {
    let ems: f64 = text.chars().map(font::width_in_ems).sum();
    (ems * f64::from(FONT.1) / font::SIZE_PER_EM).ceil() as i32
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
    fn a_pdf_has_one_page_of_the_same_width_and_embeds_only_the_letters_that_it_uses() {
        let pdf = String::from_utf8_lossy(&plot(true).pdf()).into_owned();
        assert!(pdf.starts_with("%PDF-") && pdf.trim_end().ends_with("%%EOF"));
        for part in ["/MediaBox [0 0 240.9", "+DejaVuSansCondensed", "/FontFile2", "/ToUnicode"] {
            assert!(pdf.contains(part), "the PDF must contain {part}");
        }
        assert!(pdf.len() < font::file().len() / 10, "{} bytes", pdf.len());
    }

    #[test]
    fn a_pdf_warns_of_the_letters_that_it_cannot_show() {
        let warning = |title: &str, file: &str| {
            Plot { title: title.into(), ..plot(false) }.warning_for_file(file.as_ref())
        };
        assert_eq!(warning("Größe δ сеть 10–20 € \x1b", "a.pdf"), None);
        assert_eq!(warning("节点", "a.svg"), None);
        assert!(warning("节点 节", "a.pdf").is_some_and(|text| text.contains("show 点 节;")));
    }

    #[test]
    fn long_names_are_broken_into_lines_with_or_without_spaces() {
        assert_eq!(wrap("one two three", text_width("one two")), ["one two", "three"]);
        assert_eq!(wrap("a 节点节点节", text_width("节点")), ["a", "节点", "节点", "节"]);
    }

    #[test]
    fn series_with_the_same_values_can_all_be_seen() {
        let series = plot(false).series.remove(0);
        let svg = Plot { series: vec![series; 7], ..plot(false) }.svg();
        // The first and the last series have discs: one in the legend, and one at each point.
        let centres: BTreeSet<&str> =
            svg.split("<circle").skip(1).filter_map(|disc| disc.split(" r=").next()).collect();
        assert_eq!(centres.len(), 6, "{centres:?}");
        let strokes = |colour: &str| svg.matches(&format!("stroke=\"{colour}\"")).count();
        assert!(strokes("#D55E00") > strokes("#0072B2") + 10, "the second line must be dashed");
    }

    #[test]
    fn a_plot_without_series_can_be_rendered() {
        assert!(Plot { series: Vec::new(), ..plot(true) }.svg().starts_with("<svg"));
    }
}
