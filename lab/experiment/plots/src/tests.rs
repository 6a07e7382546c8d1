use super::drawing::Area;
use super::*;

fn series(name: &str, values: &[(f64, f64)]) -> Series {
    let point = |&(x, y): &(f64, f64)| Point { x, y, low: y * 0.5, high: y * 1.5 };
    Series { name: name.into(), points: values.iter().map(point).collect(), line: values.to_vec() }
}

fn plot(is_log: bool) -> Plot {
    Plot {
        title: "success & share".into(),
        x: "confirmations".into(),
        y: "probability".into(),
        is_log_x: is_log,
        is_log,
        series: vec![series("q = 0.1", &[(1.0, 0.5), (6.0, 0.0)])],
        ..Plot::default()
    }
}

/// A plot whose curves all end at one point, under vertical lines that crowd both ends.
fn crowded(count: usize, name: &str, factor: f64, is_log: bool) -> Plot {
    let curve = |index: usize| {
        let values = [(factor, factor * (index + 1) as f64), (130.0 * factor, factor)];
        series(&format!("{name} {index}"), &values)
    };
    let mut series = Vec::from_iter((0..count).map(curve));
    series.push(self::series(name, &[]));
    let marks = [1.0, 1.0, 2.0, 128.0, 129.0, 130.0].map(|x| (count, x * factor)).to_vec();
    Plot { title: name.into(), x: name.into(), y: name.into(), series, marks, ..plot(is_log) }
}

fn assert_readable(plot: &Plot) {
    let drawing = plot.drawing();
    let (width, height) = drawing.size();
    for (index, label) in drawing.labels.iter().enumerate() {
        let Area { left, top, right, bottom } = label.area;
        let is_whole = left >= 0 && top >= 0 && right <= width as i32 && bottom <= height as i32;
        assert!(is_whole, "{label:?} is cut off in {plot:?}");
        for other in &drawing.labels[..index] {
            assert!(!label.area.overlaps(other.area), "{label:?} hits {other:?} in {plot:?}");
        }
    }
}

#[test]
fn no_two_labels_overlap_and_none_is_cut_off() {
    let long = "A name so long that it needs Several-Lines-Wherever-It-Stands 节点";
    for (count, name) in [(0, "a"), (1, long), (6, "pbft"), (6, long), (13, "10 peers")] {
        for (factor, is_log) in [(1e-7, false), (1.0, true), (1_234.5, false), (1e14, true)] {
            let mut plot = crowded(count, name, factor, is_log);
            assert_readable(&plot);
            for categories in [1, 5] {
                plot.categories =
                    vec![Category { name: name.into(), ..Category::default() }; categories];
                assert_readable(&plot);
            }
        }
    }
}

#[test]
fn a_curve_is_labelled_beside_its_end_and_a_vertical_line_above_it() {
    let mut plot = plot(false);
    plot.series = vec![
        series("short", &[(0.0, 1.0), (3.0, 9.0)]),
        series("long", &[(0.0, 1.0), (10.0, 2.0)]),
        series("crash", &[]),
    ];
    plot.marks = vec![(2, 10.0)];
    let drawing = plot.drawing();
    let area = |text: &str| drawing.labels.iter().find(|it| it.text == text).expect("a label").area;
    let (x, y) = drawing.markers[1].0;
    assert!((x..x + 30).contains(&area("short").left));
    assert!((area("short").top..area("short").bottom).contains(&y));
    assert!(area("crash").bottom < y && area("crash").left > area("short").right);
}

#[test]
fn vertical_lines_without_room_for_a_name_are_counted() {
    let plot = Plot { marks: vec![(1, 5.0); 10], ..crowded(1, "crash", 1.0, false) };
    assert_readable(&plot);
    assert!(plot.svg().contains("2 vertical lines have no room"));
}

#[test]
fn more_than_six_curves_get_small_panels_by_their_groups() {
    assert_eq!(curves::panels(&crowded(6, "a", 1.0, false)), [[0, 1, 2, 3, 4, 5]]);
    let mut plot = crowded(7, "a", 1.0, false);
    assert_eq!(curves::panels(&plot), [&[0, 1, 2][..], &[3, 4, 5, 6]]);
    plot.groups = vec![0, 1, 1, 1, 1, 1, 0];
    assert_eq!(curves::panels(&plot), [&[0, 6][..], &[1, 2], &[3, 4, 5]]);
}

#[test]
fn thirteen_styles_differ_in_colour_and_in_shape() {
    for (one, other) in (0..13).flat_map(|one| (0..one).map(move |other| (one, other))) {
        let [one, other] = [one, other].map(|style| Style(style).marker());
        assert!(one.colour != other.colour && one.corners != other.corners);
    }
}

#[test]
fn markers_of_equal_values_stay_in_place_and_show_around_each_other() {
    let plot = Plot { series: vec![series("", &[(1.0, 1.0)]); 3], ..plot(false) };
    let markers = plot.drawing().markers;
    assert!(markers.iter().all(|(at, _)| *at == markers[0].0));
    assert_eq!(Vec::from_iter(markers.iter().map(|(_, it)| it.size_percent)), [170, 135, 100]);
}

#[test]
fn a_plot_has_all_points_and_labels_and_the_width_of_a_column() {
    for is_log in [false, true] {
        let svg = plot(is_log).svg();
        assert!(svg.starts_with("<svg width=\"85mm\"") && svg.trim_end().ends_with("</svg>"));
        assert_eq!(svg.matches("<circle").count(), 3, "two points and the label have a disc");
        for word in ["success &amp; share", "confirmations", "probability", "q = 0.1"] {
            assert!(svg.lines().any(|line| line == word), "the plot must contain {word}");
        }
        assert!(!svg.contains("NaN") && !svg.contains("inf"), "{svg}");
    }
}

#[test]
fn a_pdf_has_the_same_width_and_type_of_seven_points_and_embeds_only_its_letters() {
    let pdf = String::from_utf8_lossy(&plot(true).pdf()).into_owned();
    assert!(pdf.starts_with("%PDF-") && pdf.trim_end().ends_with("%%EOF"));
    for part in ["/MediaBox [0 0 240.9", "+DejaVuSansCondensed", "/FontFile2", "/ToUnicode"] {
        assert!(pdf.contains(part), "the PDF must contain {part}");
    }
    assert!(pdf.len() < font::file().len() / 10, "{} bytes", pdf.len());
    let size = |line: &str| line.strip_prefix("/F1 ")?.strip_suffix(" Tf")?.parse::<f64>().ok();
    let smallest = pdf.lines().filter_map(size).reduce(f64::min).expect("the PDF has text");
    assert!(smallest * 240.9 / f64::from(WIDTH) >= 7.0, "{smallest}");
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
fn the_csv_has_all_that_is_drawn() {
    let mut plot = plot(false);
    plot.series[0].line = vec![(2.0, 0.125)];
    plot.marks = vec![(0, 3.0)];
    let point = Point { x: 1.0, y: 0.4, low: 0.4, high: 0.4 };
    plot.published = vec![PublishedMarker { series: 0, point, is_missed: false }];
    let expected = [
        "series,kind,confirmations,probability,low,high",
        "q = 0.1,measured,1,0.5,0.25,0.75",
        "q = 0.1,measured,6,0,,",
        "q = 0.1,line,2,0.125,,",
        "q = 0.1,published,1,0.4,,",
        "q = 0.1,vertical line,3,,,",
    ];
    assert_eq!(Vec::from_iter(plot.csv().lines()), expected);
}

#[test]
fn values_that_are_no_numbers_do_not_stop_a_plot() {
    for value in [f64::NAN, f64::INFINITY, f64::MAX, -1.0] {
        for is_log in [false, true] {
            let series = vec![series("a", &[(1.0, value), (value, 1.0)])];
            assert!(!Plot { series, ..plot(is_log) }.svg().contains("NaN"));
        }
    }
}
