//! The version stands in the workspace's manifest. Package managers need some copies of it.

use std::fs;

use crate::{manifest, root};

#[test]
fn the_crates_and_both_clients_have_the_version_of_the_program() {
    let check = |name: &str, version: Option<&str>| {
        let expected = Some(env!("CARGO_PKG_VERSION"));
        assert_eq!(version, expected, "{name}: run scripts/support/copy-version");
    };
    let workspace = manifest(&root().join("Cargo.toml"));
    for (name, dependency) in workspace["workspace"]["dependencies"].as_table().expect("a table") {
        let Some(path) = dependency.get("path").and_then(toml::Value::as_str) else { continue };
        check(name, dependency["version"].as_str());
        let member = manifest(&root().join(path).join("Cargo.toml"));
        assert!(member["package"]["version"].is_table(), "{name} needs `version.workspace = true`");
    }

    let python = manifest(&root().join("clients/python/pyproject.toml"));
    check("the Python client", python["project"]["version"].as_str());

    let text = fs::read_to_string(root().join("clients/javascript/package.json")).expect("a file");
    let javascript: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    check("the JavaScript client", javascript["version"].as_str());
}
