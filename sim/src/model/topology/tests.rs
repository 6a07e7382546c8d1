use std::collections::BTreeSet;

use super::*;

fn rng(seed: u64) -> Rng {
    Rng::new(seed, 0, "topology")
}

fn build(topology: &Topology, peers: u32, seed: u64) -> Result<Graph, String> {
    topology.build(peers, &mut rng(seed)).map_err(|error| error.to_string())
}

fn degrees(graph: &Graph) -> BTreeSet<usize> {
    (0..graph.peer_count()).map(|peer| graph.degree(peer)).collect()
}

#[test]
fn in_a_complete_graph_all_peers_are_linked() {
    let graph = build(&Topology::Complete {}, 7, 0).expect("the graph exists");
    assert_eq!(graph.link_count(), 21);
    assert_eq!(degrees(&graph), BTreeSet::from([6]));
    assert_eq!(build(&Topology::Complete {}, 1, 0).map(|graph| graph.link_count()), Ok(0));
}

#[test]
fn in_a_ring_the_nearest_peers_on_both_sides_are_linked() {
    let graph = build(&Topology::Ring { neighbours: 2 }, 7, 0).expect("the graph exists");
    assert_eq!(graph.neighbours(0), [1, 2, 5, 6]);
    assert_eq!(graph.neighbours(3), [1, 2, 4, 5]);
    assert!(graph.is_connected());
}

#[test]
fn random_regular_graphs_are_regular_and_connected() {
    for (peers, degree) in [
        (1, 0),
        (2, 1),
        (3, 2),
        (4, 2),
        (4, 3),
        (6, 3),
        (10, 4),
        (10, 7),
        (101, 2),
        (1_000, 3),
        (64, 60),
    ] {
        for seed in 0..20 {
            let graph =
                build(&Topology::RandomRegular { degree }, peers, seed).expect("the graph exists");
            let case = format!("{peers} peers, degree {degree}, seed {seed}");
            assert_eq!(degrees(&graph), BTreeSet::from([degree as usize]), "{case}");
            assert!(graph.is_connected(), "{case}");
        }
    }
}

#[test]
fn all_cubic_graphs_of_six_peers_are_equally_likely() {
    // There are 70 labelled graphs of six nodes with three links each (OEIS A002829): 60 prisms,
    // and 10 complete bipartite graphs with 3 + 3 nodes. Only the prisms have triangles.
    let mut prisms = 0;
    let mut seen = BTreeSet::new();
    for seed in 0..3_000 {
        let graph =
            build(&Topology::RandomRegular { degree: 3 }, 6, seed).expect("the graph exists");
        let links: Vec<_> = (0..6).map(|peer| graph.neighbours(peer).to_vec()).collect();
        let triangle = |peer: u32| {
            graph
                .neighbours(peer)
                .iter()
                .any(|&a| graph.neighbours(peer).iter().any(|&b| graph.has_link(a, b)))
        };
        prisms += u32::from((0..6).any(triangle));
        seen.insert(links);
    }
    assert_eq!(seen.len(), 70);
    // 6/7 of the 3,000 graphs are expected to be prisms, which is 2,571. The tolerance is five
    // standard deviations of 19.2 each.
    assert!((2_475..2_667).contains(&prisms), "{prisms} graphs are prisms");
}

#[test]
fn a_regular_graph_of_100_000_peers_can_be_built() {
    let graph =
        build(&Topology::RandomRegular { degree: 8 }, 100_000, 1).expect("the graph exists");
    assert_eq!(graph.link_count(), 400_000);
    assert_eq!(degrees(&graph), BTreeSet::from([8]));
    assert!(graph.is_connected());
}

#[test]
fn the_degrees_of_a_scale_free_graph_follow_a_power_law() {
    let graph = build(&Topology::ScaleFree { links: 4 }, 50_000, 1).expect("the graph exists");
    // The first 5 nodes have 10 links with each other, and each later node adds 4.
    assert_eq!(graph.link_count(), 10 + 4 * (50_000 - 5));
    assert!(graph.is_connected());
    let degrees: Vec<_> = (0..graph.peer_count()).map(|peer| graph.degree(peer)).collect();
    assert_eq!(degrees.iter().min(), Some(&4));
    // In the limit of many nodes, the exponent is 3. It is estimated from the tail by maximum
    // likelihood (Clauset, Shalizi and Newman 2009, equation 3.7).
    let tail_min = 20;
    let tail: Vec<_> = degrees.iter().filter(|&&degree| degree >= tail_min).collect();
    let logs: f64 =
        tail.iter().map(|&&degree| libm::log(degree as f64 / (tail_min as f64 - 0.5))).sum();
    let exponent = 1.0 + tail.len() as f64 / logs;
    assert!((2.8..3.2).contains(&exponent), "exponent {exponent}, from {} peers", tail.len());
    // The maximum degree grows with the square root of the number of nodes: about 4 * 224 here.
    assert!(
        degrees.iter().max().is_some_and(|&max| max > 300),
        "some peers must have very many links"
    );
}

#[test]
fn equal_seeds_give_equal_graphs_and_different_seeds_different_ones() {
    for topology in [Topology::RandomRegular { degree: 4 }, Topology::ScaleFree { links: 2 }] {
        assert_eq!(build(&topology, 500, 1), build(&topology, 500, 1));
        assert_ne!(build(&topology, 500, 1), build(&topology, 500, 2));
    }
}

#[test]
fn a_file_is_refused_with_the_module_that_reads_it() {
    let error = build(&Topology::File { path: "net.txt".to_owned() }, 3, 0).expect_err("no reader");
    assert!(error.contains("synod_scenario::network"), "{error}");
}

#[test]
fn the_error_for_an_impossible_graph_says_what_is_possible() {
    let links = 100_000_u64 * 99_999 / 2;
    let too_many = format!(
        "peers: expected at most 50000000 links in total (use fewer nodes or a sparser topology), \
         got {links}"
    );
    let mistakes = [
        (Topology::Complete {}, 0, "peers: expected at least 1, got 0"),
        (Topology::Complete {}, 100_000, too_many.as_str()),
        (Topology::Ring { neighbours: 1 }, 2, "peers: expected at least 3 in a ring, got 2"),
        (
            Topology::ScaleFree { links: 1 },
            1,
            "peers: expected at least 2 in a scale-free graph, got 1",
        ),
        (
            Topology::Ring { neighbours: 0 },
            5,
            "neighbours: expected from 1 to 2 on each side, because there are 5 nodes, got 0",
        ),
        (
            Topology::Ring { neighbours: 3 },
            5,
            "neighbours: expected from 1 to 2 on each side, because there are 5 nodes, got 3",
        ),
        (
            Topology::RandomRegular { degree: 5 },
            5,
            "degree: expected less than the number of nodes, 5, got 5",
        ),
        (
            Topology::RandomRegular { degree: 3 },
            5,
            "degree: expected an even number, because the number of nodes, 5, is odd, got 3",
        ),
        (
            Topology::RandomRegular { degree: 1 },
            4,
            "degree: expected at least 2, so that the graph is connected, got 1",
        ),
        (
            Topology::RandomRegular { degree: 600 },
            2_000,
            "degree: expected at most 512, or at least 1487, got 600",
        ),
        (
            Topology::ScaleFree { links: 0 },
            5,
            "links: expected at least 1 and less than the number of nodes, 5, got 0",
        ),
        (
            Topology::ScaleFree { links: 5 },
            5,
            "links: expected at least 1 and less than the number of nodes, 5, got 5",
        ),
    ];
    for (topology, peers, message) in mistakes {
        assert_eq!(build(&topology, peers, 0).map(|_| ()), Err(message.to_owned()), "{topology:?}");
    }
}

#[test]
fn topologies_are_read_from_toml() {
    #[derive(Debug, PartialEq, Deserialize)]
    struct Document {
        topology: Topology,
    }
    let read = |text: &str| {
        toml::from_str(text)
            .map(|document: Document| document.topology)
            .map_err(|e| e.message().to_owned())
    };
    let forms = [
        ("topology = { kind = 'complete' }", Topology::Complete {}),
        (
            "topology = { kind = 'file', path = 'net.txt' }",
            Topology::File { path: "net.txt".to_owned() },
        ),
        (
            "topology = { kind = 'random-regular', degree = 8 }",
            Topology::RandomRegular { degree: 8 },
        ),
        ("topology = { kind = 'ring', neighbours = 2 }", Topology::Ring { neighbours: 2 }),
        ("topology = { kind = 'scale-free', links = 4 }", Topology::ScaleFree { links: 4 }),
    ];
    for (text, topology) in forms {
        assert_eq!(read(text), Ok(topology), "{text}");
    }
    let unknown = read("topology = { kind = 'complete', degree = 8 }");
    assert!(unknown.is_err_and(|message| message.contains("unknown field `degree`")));
}

#[test]
fn a_line_a_star_and_a_list_have_the_links_of_their_names() {
    let links = |topology| {
        let graph = build(&topology, 4, 1).map_err(|error| error.to_string())?;
        Ok::<_, String>(Vec::from_iter(graph.links()))
    };
    let list = |links: &[[u32; 2]]| Topology::List { links: links.to_vec() };
    assert_eq!(links(Topology::Line {}), Ok(vec![(0, 1), (1, 2), (2, 3)]));
    assert_eq!(links(Topology::Star {}), Ok(vec![(0, 1), (0, 2), (0, 3)]));
    assert_eq!(links(list(&[[3, 1], [1, 3], [0, 2], [2, 1]])), Ok(vec![(0, 2), (1, 2), (1, 3)]));
    for (wrong, named) in [([0, 4], "[0, 4]"), ([2, 2], "[2, 2]"), ([0, 1], "none to node 2")] {
        assert!(links(list(&[wrong])).is_err_and(|error| error.ends_with(named)), "{wrong:?}");
    }
}
