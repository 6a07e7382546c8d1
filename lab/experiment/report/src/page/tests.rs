//! Tests that a report is complete, and that no text of a summary is interpreted as markup or
//! script.

use std::collections::BTreeMap;

use synod_experiment::summary::{
    Axis, Better, CellSummary, Estimate, Growth, Metric, Platform, RunFailure, Summary,
};

use super::page;

/// A suffix that would end an HTML element, an attribute, a script or a string literal if it were
/// not escaped.
const HOSTILE: &str = "</script><img src=x onerror=alert(1)>&\"'\\\n{{";

/// A summary with two axes, one of them numeric, and two metrics, one of which is missing in a
/// cell.
pub(crate) fn sample() -> Summary {
    with_suffix("")
}

/// The same summary with [`HOSTILE`] at the end of most texts.
pub(crate) fn hostile() -> Summary {
    with_suffix(HOSTILE)
}

fn with_suffix(suffix: &str) -> Summary {
    let name = |text: &str| format!("{text}{suffix}");
    let axis = |text: &str, values: &[&str]| Axis {
        name: name(text),
        values: values.iter().map(|value| name(value)).collect(),
        unit: String::new(),
    };
    // These labels have no suffix, so that they stay numbers.
    let peers = Axis {
        name: name("peers"),
        values: ["100", "1000"].map(String::from).to_vec(),
        unit: String::new(),
    };
    let metric =
        |text, unit, better| Metric::new(&name(text), &name(unit), &name("what it is"), better);
    let estimate = |mean: f64| Estimate { mean, low: mean - 0.5, high: mean + 0.5, runs: 4 };
    let mut cells = Vec::new();
    for (peers_index, peers) in ["100", "1000"].into_iter().enumerate() {
        for (gossip_index, gossip) in ["mesh", "flood"].into_iter().enumerate() {
            let mean = 10.25 + 100.0 * peers_index as f64 + gossip_index as f64;
            let mut figures = BTreeMap::from([(name("latency_ms"), estimate(mean))]);
            if peers_index == 0 || gossip_index == 0 {
                figures.insert(name("hops"), estimate(mean / 8.0));
            }
            cells.push(CellSummary {
                latencies: Vec::new(),
                values: vec![peers.into(), name(gossip)],
                runs: 4,
                failed: gossip_index as u32,
                figures,
                simulated: BTreeMap::new(),
                unmeasured: BTreeMap::new(),
                curve: Vec::new(),
                carried: Vec::new(),
                explanations: Vec::new(),
                timeline: None,
            });
        }
    }
    let growth = |exponent: f64, gossip: &str, theory| Growth {
        metric: name("latency_ms"),
        axis: name("peers"),
        at: vec![name(gossip)],
        over: Vec::new(),
        exponent,
        low: exponent - 0.125,
        high: exponent + 0.125,
        theory,
    };
    Summary {
        name: name("sample"),
        about: name("Made-up figures"),
        place: Platform::Simulated,
        repetitions: 5,
        doubt: 0.05,
        answer: Default::default(),
        axes: vec![peers, axis("gossip", &["mesh", "flood"])],
        metrics: vec![
            metric("latency_ms", "ms", Better::Less),
            metric("hops", "", Better::Neither),
        ],
        cells,
        growths: vec![growth(0.75, "mesh", Some(0.5)), growth(0.25, "flood", None)],
        doublings: Vec::new(),
        failures: vec![RunFailure {
            cell: vec!["1000".into(), name("flood")],
            seed: u64::MAX,
            reason: name("the run failed"),
        }],
    }
}

fn labelled(summary: Summary) -> Vec<(String, Summary)> {
    vec![("one".into(), summary)]
}

/// The text between the first occurrences of `start` and `end`.
fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let (_, rest) =
        text.split_once(start).unwrap_or_else(|| panic!("the page must contain {start}"));
    rest.split_once(end).unwrap_or_else(|| panic!("the page must contain {end} after {start}")).0
}

fn table<'a>(html: &'a str, id: &str) -> &'a str {
    between(html, &format!("<table id=\"{id}\">"), "</table>")
}

/// The summaries that the page contains for its script.
fn data(html: &str) -> Vec<(String, Summary)> {
    let json = between(html, "<script type=\"application/json\" id=\"data\">", "</script>");
    assert!(
        !json.contains('<'),
        "the data must not contain <, which could end its element or begin a comment"
    );
    serde_json::from_str(json).expect("the data is valid JSON")
}

#[test]
fn the_table_has_every_mean_with_its_interval() {
    let html = page(&labelled(sample()));
    let means = table(&html, "means");
    let rows = [
        (
            "<tr data-place=\"0 0\">",
            "100",
            "mesh",
            "4",
            "10.25 <small>[9.75, 10.75]</small>",
            "1.28 <small>[0.78, 1.78]</small>",
        ),
        (
            "<tr data-place=\"0 1\">",
            "100",
            "flood",
            "4 of 5",
            "11.25 <small>[10.75, 11.75]</small>",
            "1.41 <small>[0.91, 1.91]</small>",
        ),
        (
            "<tr data-place=\"1 0\">",
            "1000",
            "mesh",
            "4",
            "110.25 <small>[109.75, 110.75]</small>",
            "13.78 <small>[13.28, 14.28]</small>",
        ),
        (
            "<tr data-place=\"1 1\">",
            "1000",
            "flood",
            "4 of 5",
            "111.25 <small>[110.75, 111.75]</small>",
            "–",
        ),
    ];
    assert_eq!(means.matches("<tr data-place").count(), rows.len());
    for (start, peers, gossip, runs, latency, hops) in rows {
        let row = between(means, start, "</tr>");
        let mut rest = row;
        for text in [peers, gossip, runs, latency, hops] {
            let (_, after) = rest
                .split_once(&format!(">{text}</t"))
                .unwrap_or_else(|| panic!("{text} is missing or in the wrong column: {row}"));
            rest = after;
        }
    }
    for cell in &sample().cells {
        for figure in cell.figures.values() {
            assert!(means.contains(&format!("data-value=\"{}\"", figure.mean)));
        }
    }
    assert!(means.contains("latency ms <small>ms, less is better</small>"));
}

#[test]
fn the_page_contains_the_summaries_unchanged() {
    let two = vec![(HOSTILE.into(), sample()), ("two".into(), hostile())];
    for summaries in [vec![], labelled(sample()), labelled(hostile()), two] {
        assert_eq!(data(&page(&summaries)), summaries);
    }
}

#[test]
fn names_with_markup_are_shown_as_text_everywhere() {
    let summaries = vec![(format!("run{HOSTILE}"), hostile()), ("two".into(), hostile())];
    let html = page(&summaries);
    assert!(!html.contains("<img"), "a name must not become an element");
    // The page has three script elements: the data, the plot library and the report's own script.
    assert_eq!(html.matches("</script>").count(), 3, "a name must not end a script");
    let escaped = "&lt;/script&gt;&lt;img src=x onerror=alert(1)&gt;&amp;&quot;'\\\n{{";
    for name in [
        "run",
        "sample",
        "Made-up figures",
        "latency_ms",
        "ms",
        "what it is",
        "mesh",
        "the run failed",
    ] {
        assert!(html.contains(&format!("{name}{escaped}")), "{name} must be shown");
    }
}

#[test]
fn control_characters_in_names_become_visible() {
    let html = page(&labelled(with_suffix("\x1b\u{202e}")));
    assert!(html.contains(r"<h1>sample\u001b\u202e</h1>"));
    assert!(!html.contains(['\x1b', '\u{202e}']));
}

#[test]
fn the_page_loads_nothing() {
    let html = page(&labelled(sample()));
    // Scripts must not contain calls that send requests, and the markup must not contain addresses.
    for script in [super::SCRIPT, super::PLOT_SCRIPT] {
        for call in [
            "fetch(",
            "XMLHttpRequest",
            "import(",
            "WebSocket",
            "sendBeacon",
            ".src=",
            ".src =",
            "new Image",
        ] {
            assert!(!script.contains(call), "a script must not contain {call}");
        }
    }
    for style in [crate::frame::STYLE, super::PLOT_STYLE] {
        assert!(!style.contains("url("));
        assert!(!style.contains("@import"));
    }
    let markup = html.replace(super::PLOT_SCRIPT, "").replace(super::SCRIPT, "");
    // The downloads of figures are part of the page.
    let markup = markup.replace("href=\"data:", "");
    for address in ["src=", "href=", "http://", "https://", "<link", "<iframe"] {
        assert!(!markup.contains(address), "the page must not contain {address}");
    }
    assert!(html.contains(
        "content=\"default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'\""
    ));
}

#[test]
fn the_page_contains_the_licence_of_the_plot_library() {
    let html = page(&labelled(sample()));
    assert!(html.contains("Copyright (c) 2022 Leon Sorokin"));
    assert!(!super::PLOT_LICENCE.contains("*/"), "the licence must not end the comment around it");
    for script in [super::PLOT_SCRIPT, super::SCRIPT] {
        assert!(!script.contains("</script"), "a script must not end its element");
        assert!(!script.contains("<!--"), "a script must not begin an HTML comment");
    }
}

#[test]
fn executions_with_different_axes_are_shown_side_by_side() {
    let mut other = sample();
    other.place = Platform::Real;
    other.repetitions = 1;
    other.axes[0].values.push("50".into());
    other.axes.push(Axis {
        name: "links".into(),
        values: vec!["slow".into()],
        unit: String::new(),
    });
    for cell in &mut other.cells {
        cell.values.push("slow".into());
    }
    other.cells.truncate(1);
    other.growths.clear();
    let html = page(&[("simulated".into(), sample()), ("real".into(), other)]);
    let means = table(&html, "means");
    assert!(means.contains("<th scope=\"colgroup\" colspan=\"2\" data-metric=\"0\""));
    assert!(means.contains("<th scope=\"col\" data-metric=\"1\" data-run=\"1\">real</th>"));
    // The first execution has no axis `links`, so its cells are in other rows than those of the
    // second.
    let first = between(means, "<tr data-place=\"0 0 -1\">", "</tr>");
    assert!(first.contains("<td class=\"none\" data-metric=\"0\" data-run=\"1\">–</td>"));
    let second = between(means, "<tr data-place=\"0 0 0\">", "</tr>");
    assert!(second.contains("<td data-metric=\"0\" data-run=\"1\" data-value=\"10.25\""));
    assert!(table(&html, "runs").contains("<td>processes on one computer</td>"));
}

#[test]
fn growths_are_compared_with_theory() {
    let html = page(&labelled(sample()));
    let growths = table(&html, "growths");
    assert!(growths.contains(
        "<td>gossip = mesh</td><td data-value=\"0.75\">0.75 <small>[0.62, 0.88]</small></td>"
    ));
    assert!(growths.contains("<td data-value=\"0.5\">0.5000</td><td>above theory</td>"));
    let mut exact = sample();
    exact.growths[0] = Growth {
        exponent: 0.5,
        low: 0.5,
        high: 0.5,
        theory: Some(0.5 - 1e-15),
        ..exact.growths[0].clone()
    };
    let html = page(&labelled(exact));
    assert!(
        html.contains("<td>as in theory</td>"),
        "a rounding error must not count as a difference"
    );
    assert!(growths.contains(
        "[0.12, 0.38]</small></td><td></td><td class=\"none\">–</td><td class=\"none\">–</td>"
    ));
}

#[test]
fn failures_are_listed_with_their_seeds_and_reasons() {
    let html = page(&labelled(sample()));
    let failures = table(&html, "failures");
    assert!(failures.contains(
        "<td data-value=\"18446744073709551615\">18446744073709551615</td><td>the run failed</td>"
    ));
    let none = Summary { failures: Vec::new(), ..sample() };
    assert!(!page(&labelled(none)).contains("id=\"failures\""));
}

#[test]
fn a_report_without_executions_says_so() {
    let html = page(&[]);
    assert!(html.contains("<h1>No runs</h1>"));
    assert!(html.contains("<p>There are no cells.</p>"));
}
