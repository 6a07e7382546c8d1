use synod_sim::model::{LatencyKind, Span};

use super::*;

fn rng() -> Rng {
    Rng::new(0, 0, "topology")
}

#[test]
fn a_graph_is_read_from_the_named_file() {
    let topology = Topology::File { path: "net.txt".to_owned() };
    let built = graph(&topology, 3, &mut rng(), |path| {
        assert_eq!(path, "net.txt");
        Ok("0 1\n1 2".to_owned())
    });
    assert_eq!(built.map(|(graph, _)| graph.link_count()), Ok(2));
    let invalid = graph(&topology, 3, &mut rng(), |_| Ok("0 1\n1 5".to_owned()))
        .map_err(|error| error.to_string());
    let message = "net.txt: line 2: expected numbers below 3, the number of nodes, got `1 5`; to \
                   take the largest component, set `peers = 3` and write `#component=largest` \
                   behind the path";
    assert_eq!(invalid, Err(message.to_owned()));
    let divided = graph(&topology, 3, &mut rng(), |_| Ok("0 1".to_owned()));
    let message = "net.txt: links: expected a path from node 0 to every node, got none to node 2; \
                   to take the largest component, set `peers = 2` and write `#component=largest` \
                   behind the path";
    assert_eq!(divided.map_err(|error| error.to_string()), Err(message.to_owned()));
    let missing = graph(&topology, 3, &mut rng(), |_| Err(io::Error::other("no such file")));
    assert_eq!(missing.map_err(|error| error.to_string()), Err("net.txt: no such file".to_owned()));
}

#[test]
fn the_largest_component_is_numbered_anew_in_the_order_of_its_nodes() {
    let topology = Topology::File { path: "net.txt#component=largest".to_owned() };
    let read = |path: &str| {
        assert_eq!(path, "net.txt");
        Ok("1 7\n900 5\n900 40".to_owned())
    };
    let (largest, warnings) = graph(&topology, 3, &mut rng(), read).expect("a graph");
    assert_eq!(largest, Graph::new(3, &[(0, 2), (1, 2)]));
    assert_eq!(warnings, ["net.txt: took the largest component, which has 3 of 5 nodes"]);
    let error = graph(&topology, 5, &mut rng(), read).expect_err("two nodes are left out");
    assert_eq!(error.to_string(), "net.txt: the largest component has 3 nodes; set `peers = 3`");
}

#[test]
fn a_header_says_whether_latencies_are_round_trips() {
    let one_way = |column: &str, latency_is| {
        let links = Links { latency_is, ..Default::default() };
        let atlas = regions::read("ours.csv", &links, |_| Ok(format!("from,to,{column}\na,b,80")));
        atlas.map(|atlas| atlas.latency(0, 1)).map_err(|error| error.to_string())
    };
    assert_eq!(one_way("ms", None), Ok(Span::from_millis(40)));
    assert_eq!(one_way("ms", Some(LatencyKind::OneWay)), Ok(Span::from_millis(80)));
    assert_eq!(one_way("one_way_ms", None), Ok(Span::from_millis(80)));
    assert_eq!(one_way("rtt", Some(LatencyKind::OneWay)), Ok(Span::from_millis(80)));
}

#[test]
fn built_in_regions_are_valid() {
    assert_eq!(
        built_in_names().collect::<Vec<_>>(),
        ["bitcoin", "bitcoin-2015", "vac-2025", "aws"]
    );
    for name in built_in_names() {
        let regions = built_in_regions(name).expect("the name is listed");
        assert_eq!(regions.check(), Ok(()));
        assert_eq!(regions.name, name);
    }
    assert_eq!(built_in_regions("dogecoin"), None);
}

#[test]
fn the_error_for_a_missing_file_lists_the_built_in_regions() {
    let links = Links { regions: Some("x.toml".to_owned()), ..Links::default() };
    let missing = link_model(&links, 0, |_| Err(io::Error::other("no such file"))).map(|_| ());
    let message = "x.toml: no such file (built-in regions are `bitcoin`, `bitcoin-2015`, \
                   `vac-2025`, `aws`)";
    assert_eq!(missing.map_err(|error| error.to_string()), Err(message.to_owned()));
}
