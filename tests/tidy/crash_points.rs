//! Every crash point has a test, and only tests can trigger one.

use std::collections::BTreeSet;

use crate::{EDGES, manifest, our_files, root};

/// Most of these tests are long ones, so this says early that one would fail or is missing.
#[test]
fn the_system_tests_name_exactly_the_crash_points_of_the_code() {
    let (tests, code): (Vec<_>, Vec<_>) =
        our_files("rs").into_iter().partition(|(path, _)| path.starts_with(root().join("tests")));
    let mut points = BTreeSet::new();
    for (path, text) in &code {
        for rest in text.split("synod_crash::point(\"").skip(1) {
            let name = rest.split('"').next().unwrap_or_default();
            assert!(points.insert(name), "{}: another point is called {name}", path.display());
        }
    }
    assert!(points.len() > 20, "found only {} crash points", points.len());

    let mut tested = BTreeSet::new();
    for (_, text) in tests.iter().filter(|(_, text)| text.contains("use crate::crash::")) {
        let literals = text.split('"').filter_map(|literal| literal.split('#').next());
        tested.extend(literals.filter(|literal| is_name_of_point(literal)));
    }
    let untested = Vec::from_iter(points.difference(&tested));
    assert!(untested.is_empty(), "no test stops at {untested:?}");
    let missing = Vec::from_iter(tested.difference(&points));
    assert!(missing.is_empty(), "the code lacks the crash points {missing:?}");
}

/// Whether a text begins with an operation that has crash points.
fn is_name_of_point(text: &str) -> bool {
    const OPERATIONS: [&str; 12] = [
        "add", "change", "create", "load", "remove", "reset", "revert", "set", "snapshot", "start",
        "store", "switch",
    ];
    text.split_once('/').is_some_and(|(operation, _)| OPERATIONS.contains(&operation))
}

#[test]
fn only_the_build_of_the_tests_arms_the_crash_points() {
    for krate in EDGES.map(|(krate, _)| krate).into_iter().chain(["."]) {
        let mut manifest = manifest(&root().join(krate).join("Cargo.toml"));
        manifest.remove("dev-dependencies");
        let names_feature = manifest.to_string().contains("armed");
        assert_eq!(names_feature, krate == "support/crash", "{krate}/Cargo.toml");
    }
}
