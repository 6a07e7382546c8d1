//! `/metrics` as Prometheus reads it, and the Grafana board that shows it.

use serde_json::Value;

use crate::outside::{NetDir, list, page, text};

#[test]
fn every_metric_of_the_grafana_board_is_served_with_a_help_text() {
    let net = NetDir::new();
    let api = net.up("--nodes 2 --mine on-demand").remove(0);
    // A metric with labels is served once it has a value.
    net.run("tx send --from alice --to bob --amount 1 --peer peer1");
    let served = page(&api, "/metrics", "accept: text/plain\r\n");
    let board: Value = serde_json::from_str(include_str!("../../docs/grafana.json")).expect("JSON");
    let queries = list(&board["panels"]).iter().flat_map(|panel| list(&panel["targets"]));
    let words = queries
        .flat_map(|query| text(&query["expr"]).split(|c: char| !c.is_alphanumeric() && c != '_'));
    let names: Vec<&str> = words.filter(|word| word.starts_with("synod_")).collect();
    assert!(names.len() >= list(&board["panels"]).len(), "{names:?}");
    for name in names {
        let histogram =
            ["_bucket", "_count", "_sum"].iter().find_map(|part| name.strip_suffix(part));
        let help = format!("# HELP {} ", histogram.unwrap_or(name));
        // Refusals have no value yet, because no peer has misbehaved.
        assert!(
            served.contains(&help) || name == "synod_net_refused_total",
            "{name} is not served"
        );
    }
}

#[test]
fn the_page_has_the_format_that_is_asked_for_and_counts_reorganisations() {
    let net = NetDir::new();
    let api = net.up("--nodes 1 --mine on-demand").remove(0);
    net.run("mine 3");
    net.run("reorg --depth 2");
    let open = page(&api, "/metrics", "");
    let plain = page(&api, "/metrics", "accept: text/plain\r\n");
    assert!(open.contains("# TYPE synod_steps counter\n") && open.ends_with("\n# EOF\n"), "{open}");
    assert!(
        plain.contains("# TYPE synod_steps_total counter\n") && !plain.contains("# EOF"),
        "{plain}"
    );
    assert!(
        open.contains("synod_reorganisation_depth_sum 2.0\nsynod_reorganisation_depth_count 1\n"),
        "{open}"
    );
}
