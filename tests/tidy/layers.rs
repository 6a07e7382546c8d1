//! The modules of `localnet` are layers, and each imports only those before it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::{our_files, root};

/// The modules of `localnet`, from the lowest to the highest. Its `lib.rs` describes them.
const LAYERS: [&str; 24] = [
    "error",
    "poll",
    "description",
    "folder",
    "process",
    "network",
    "query",
    "control",
    "pay",
    "search",
    "mine",
    "explorer",
    "load",
    "switch",
    "membership",
    "snapshot",
    "reset",
    "join",
    "export",
    "scenario",
    "measure",
    "attack",
    "bench",
    "supervisor",
];

#[test]
fn no_module_of_localnet_imports_a_higher_one() {
    let sources = sources();
    let modules = BTreeSet::from_iter(sources.iter().map(|(path, _)| module_of(path)));
    assert_eq!(modules, BTreeSet::from(LAYERS), "`LAYERS` must list all modules");
    for (path, code) in &sources {
        let higher = higher_imports(path, code);
        assert!(higher.is_empty(), "{} must not import {higher:?}", path.display());
    }
}

/// A method call needs no import, so the test above would not see it.
#[test]
fn only_the_module_network_gives_network_methods() {
    let mut sources = sources();
    sources.retain(|(_, code)| !impl_blocks("Network", code).is_empty());
    assert_eq!(Vec::from_iter(sources.iter().map(|(path, _)| path)), [Path::new("network.rs")]);
}

#[test]
fn a_type_of_localnet_gets_no_public_methods_in_a_higher_module() {
    let sources = sources();
    for (home, definitions) in &sources {
        for name in public_types(definitions) {
            for (path, code) in &sources {
                let is_higher = rank(module_of(path)) > rank(module_of(home));
                let is_added = is_higher
                    && has_public_methods_of(name, code)
                    && imports(code, module_of(home), name);
                assert!(!is_added, "{} adds methods to `{name}`", path.display());
            }
        }
    }
}

#[test]
fn each_way_to_name_a_higher_module_is_found() {
    for (file, code, expected) in [
        ("query/status.rs", "use crate::folder::Folder;", &[][..]),
        ("query/status.rs", "use crate::control::up;", &["control"]),
        ("query/status.rs", "use crate::{LocalnetError, folder::{a, b},\n switch};", &["switch"]),
        ("query/status.rs", "fn f() { crate::pay::send() }", &["pay"]),
        ("query/status.rs", "use super::super::mine::reorg;", &["mine"]),
        ("query/status.rs", "use super::load;", &[]),
        ("query.rs", "use super::load;", &["load"]),
    ] {
        assert_eq!(higher_imports(Path::new(file), code), expected, "{code}");
    }
}

/// Returns each file's path below `src`, and its code without comments and tests.
fn sources() -> Vec<(PathBuf, String)> {
    let folder = root().join("lab/localnet/src");
    let mut sources = Vec::new();
    for (path, text) in our_files("rs") {
        if let Ok(path) = path.strip_prefix(&folder)
            && !["lib.rs", "testing.rs", "tests.rs"].iter().any(|name| path.ends_with(name))
        {
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
            sources.push((path.to_path_buf(), Vec::from_iter(lines).join("\n")));
        }
    }
    sources
}

fn module_of(path: &Path) -> &str {
    let first = path.iter().next().and_then(|part| part.to_str()).expect("the path has a name");
    first.trim_end_matches(".rs")
}

fn rank(module: &str) -> Option<usize> {
    LAYERS.iter().position(|layer| *layer == module)
}

/// The higher modules that a file names in a path from the crate's root.
fn higher_imports(path: &Path, code: &str) -> Vec<String> {
    let code = code.replace(&"super::".repeat(path.iter().count()), "crate::");
    let mut names = Vec::from_iter(code.split("crate::").skip(1).flat_map(first_segments));
    names.retain(|name| rank(name) > rank(module_of(path)));
    names.into_iter().map(String::from).collect()
}

/// The name with which a text begins, or the first name of each entry of its `{…}`.
fn first_segments(text: &str) -> Vec<&str> {
    if !text.starts_with('{') {
        return vec![first_word(text)];
    }
    let mut names = Vec::new();
    let mut depth = 0;
    for (index, letter) in text.char_indices() {
        depth += i32::from(letter == '{') - i32::from(letter == '}');
        match (depth, letter) {
            (0, _) => break,
            (1, '{' | ',') => names.push(first_word(&text[index + 1..])),
            _ => {}
        }
    }
    names
}

fn first_word(text: &str) -> &str {
    let mut words =
        text.trim_start().split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    words.next().unwrap_or_default()
}

fn public_types(code: &str) -> Vec<&str> {
    let definitions = code.lines().filter(|line| line.starts_with("pub"));
    let names =
        definitions.filter_map(|line| line.split_once(" struct ").or(line.split_once(" enum ")));
    names.map(|(_, rest)| first_word(rest)).collect()
}

fn has_public_methods_of(name: &str, code: &str) -> bool {
    impl_blocks(name, code).iter().any(|block| block.contains("\n    pub"))
}

/// The `impl` blocks of a type that implement no trait.
fn impl_blocks<'a>(name: &str, code: &'a str) -> Vec<&'a str> {
    let is_of_type = |block: &&str| {
        let line = block.lines().next().unwrap_or_default();
        !line.contains(" for ") && line.split([' ', ':']).any(|part| first_word(part) == name)
    };
    let blocks = code.split("\nimpl").skip(1).filter_map(|rest| rest.split("\n}").next());
    blocks.filter(is_of_type).collect()
}

/// Whether the code imports an item of this name from a module.
fn imports(code: &str, module: &str, name: &str) -> bool {
    let start = format!("use crate::{module}::");
    let mut lists = code.split(&start).skip(1).filter_map(|rest| rest.split(';').next());
    lists.any(|list| list.split([':', '{', ',']).any(|part| first_word(part) == name))
}
