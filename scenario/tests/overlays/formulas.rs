//! Holds the comparison of searches against the formulas of the overlays.

use synod_dht::OverlayKind;
use synod_scenario::log::searches::SearchResults;
use synod_scenario::overlay::compare::{ComparisonConfig, ComparisonSettings, run};

/// How far a figure may be from its formula.
const TOLERANCE: f64 = 0.25;
/// The figures that may be twice as far off, and why.
const EXCEPTIONS: [(OverlayKind, &str, &str); 2] = [
    (
        OverlayKind::Flood,
        "busiest",
        "views are random, so some peers are in more of them than the mean",
    ),
    (
        OverlayKind::KademliaLab,
        "busiest",
        "caches spread the reads of a popular key, which the formula sends to its replicas",
    ),
];

/// The settings of `synod compare search`.
fn results(mode: OverlayKind, peers: u32, popularity: f64) -> SearchResults {
    let settings =
        ComparisonSettings { redundancy: Some(1), ttl: 32, ..ComparisonSettings::default() };
    let config = ComparisonConfig { popularity, ..ComparisonConfig::new(mode, peers, 500, 1) };
    run(&config, settings, &|| false).expect("nothing stops it").searches
}

#[test]
fn every_overlay_is_near_its_formulas() {
    let mut wrong = Vec::new();
    for mode in OverlayKind::SIMULATED {
        let results = results(mode, 400, 1.0);
        assert_eq!((results.asked, results.found), (500, 500), "{mode}");
        let theory = results.theory.expect("the overlay has formulas");
        for (name, figure, theory) in [
            ("messages", results.messages, theory.messages),
            ("hops", results.hops.expect("searches succeed"), theory.hops),
            ("busiest", results.busiest, theory.busiest),
        ] {
            let has_reason =
                EXCEPTIONS.iter().any(|(of, figure, _)| (*of, *figure) == (mode, name));
            if (figure / theory - 1.0).abs() > if has_reason { 2.0 * TOLERANCE } else { TOLERANCE }
            {
                wrong.push(format!("{mode}: {name} {figure:.2}, by formula {theory:.2}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn superpeers_need_a_fifth_of_the_messages_of_a_flood_on_four_links() {
    let results = results(OverlayKind::Superpeer, 1_000, 1.0);
    let superpeers = results.superpeers.expect("the overlay has superpeers");
    assert!(f64::from(superpeers.count) < (1.0 + TOLERANCE) * superpeers.needed, "{superpeers:?}");
    assert_eq!(results.found, results.asked);
    // The queries alone of such a flood take 3N + 1 messages.
    assert!(results.messages < 3_001.0 / 5.0, "{results:?}");
}
