//! Sybils next to an item's key, and the defences of Sridhar et al. 2024.

use synod_dht::OverlayKind;
use synod_scenario::Scenario;
use synod_scenario::log::searches::{CensorshipResults, SearchResults};
use synod_scenario::overlay::censorship::CensorshipConfig;

/// The sums over several attacks.
struct Attacks(Vec<SearchResults>);

impl Attacks {
    fn run(seeds: u64, overlay: OverlayKind, set: impl Fn(&mut CensorshipConfig)) -> Self {
        let run = |seed| {
            let mut config = CensorshipConfig::new("notes.txt", overlay);
            config.seed = seed;
            set(&mut config);
            config.run(&|| false).expect("the attack is valid").expect("nothing stops it")
        };
        Self((1..=seeds).map(run).collect())
    }

    fn success(&self) -> f64 {
        let sum = |count: fn(&SearchResults) -> u64| self.0.iter().map(count).sum::<u64>() as f64;
        sum(|results| results.found) / sum(|results| results.asked)
    }

    fn sum(&self, count: fn(CensorshipResults) -> u64) -> f64 {
        self.0.iter().filter_map(|results| results.censorship).map(count).sum::<u64>() as f64
    }
}

/// Attacks Kademlia with 20 Sybils, without defences and with each of them.
fn check_kademlia(honest: u32, searches: u32, seeds: u64) {
    let run = |detection, regions| {
        Attacks::run(seeds, OverlayKind::KademliaLab, |config| {
            config.honest = honest;
            config.searches = searches;
            config.defences.detection = detection;
            config.defences.regions = regions;
        })
    };
    let [plain, watchful, regional] = [run(false, false), run(true, false), run(false, true)];
    let detection = watchful.sum(|it| it.detected) / (seeds * u64::from(searches)) as f64;
    let false_alarms = watchful.sum(|it| it.false_alarms) / watchful.sum(|it| it.clean);
    let figures = format!(
        "success {:.4}, with regions {:.4}; detection {detection:.4}, false alarms \
         {false_alarms:.4} of {}",
        plain.success(),
        regional.success(),
        watchful.sum(|it| it.clean),
    );
    println!("{figures}");
    assert!(plain.success() < 0.05 && regional.success() > 0.99, "{figures}");
    assert!(detection > 0.95 && false_alarms < 0.05, "{figures}");
    assert_eq!(plain.sum(|it| it.inspected + it.clean), 0.0);
    assert_eq!(plain.sum(|it| it.closest.into()), (20 * seeds) as f64);
    // Few random ids are near the Sybils, so they hardly count.
    let nodes = f64::from(honest);
    for estimate in watchful.0.iter().map(|results| results.censorship?.network_size) {
        assert!(estimate.is_some_and(|it| (it / nodes - 1.0).abs() < 0.15), "{estimate:?}");
    }
}

#[test]
fn twenty_sybils_censor_an_item_among_500_nodes_and_the_defences_detect_and_undo_that() {
    check_kademlia(500, 100, 10);
}

#[test]
fn twenty_sybils_censor_an_item_among_200_nodes_and_the_defences_detect_and_undo_that() {
    check_kademlia(200, 20, 1);
}

#[test]
fn a_dht_loses_an_item_to_as_many_sybils_as_it_has_replicas_and_other_overlays_do_not() {
    for (overlay, sybils, is_found) in [
        (OverlayKind::Chord, 4, true),
        (OverlayKind::Chord, 5, false),
        (OverlayKind::KademliaLab, 4, true),
        (OverlayKind::KademliaLab, 5, false),
        (OverlayKind::Flood, 5, true),
        (OverlayKind::Superpeer, 5, true),
    ] {
        let attack = Attacks::run(1, overlay, |config| {
            config.honest = 40;
            config.sybils = sybils;
            config.replicas = 5;
            config.searches = 20;
        });
        let success = attack.success();
        assert!(if is_found { success > 0.7 } else { success == 0.0 }, "{overlay}: {success}");
        assert_eq!(attack.sum(|it| it.tries) > 0.0, overlay.table().is_some(), "{overlay}");
    }
}

#[test]
fn sybils_and_defences_that_could_have_no_effect_are_refused() {
    let base = "name = 'test'\npeers = 10\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n\
                stop.time = '2 min'\noverlays.kinds = ['chord']\n";
    for (fields, field) in [
        ("overlays.detection = true", "overlays.detection"),
        ("overlays.regions = true", "overlays.regions"),
        ("searches.censorship.sybils = 9", "searches.censorship.sybils"),
        ("searches.censorship = { sybils = 1, item = '' }", "searches.censorship.item"),
        ("searches = { target = 'keys', censorship.sybils = 1 }", "searches.target"),
    ] {
        let error = Scenario::parse(&format!("{base}{fields}")).expect_err(fields).to_string();
        assert!(error.contains(field), "{error}");
    }
    assert!(Scenario::parse(&format!("{base}searches.censorship.sybils = 8")).is_ok());
}
