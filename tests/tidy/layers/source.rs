//! Reads as much of Rust's syntax as the test of layers needs. It relies on rustfmt's layout.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::{our_files, root};

/// A file of a crate.
pub(super) struct Source {
    /// Its path below `src`.
    pub(super) path: PathBuf,
    /// Its code, without comments and tests.
    pub(super) code: String,
}

/// The files of a crate's modules, without those of tests.
pub(super) fn read(folder: &str) -> Vec<Source> {
    let folder = root().join(folder);
    let is_left_out = |path: &Path| {
        let stem = path.with_extension("");
        stem.iter().any(|part| ["bin", "lib", "testing", "tests"].iter().any(|it| part == *it))
    };
    let mut sources = Vec::new();
    for (path, text) in our_files("rs") {
        if let Ok(path) = path.strip_prefix(&folder)
            && !is_left_out(path)
        {
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
            sources.push(Source { path: path.into(), code: Vec::from_iter(lines).join("\n") });
        }
    }
    sources
}

/// The names that a crate's root exports, each with the module that it comes from.
pub(super) fn root_exports(lib: &Path) -> BTreeMap<String, String> {
    let text = fs::read_to_string(lib).expect("the file can be read");
    let mut exports = BTreeMap::new();
    for rest in text.split("\npub use ").skip(1) {
        let path = rest.split(';').next().unwrap_or_default().trim_start_matches("self::");
        let names = path.rsplit("::").next().unwrap_or_default();
        for name in names.split([',', '{']).map(first_word).filter(|name| !name.is_empty()) {
            exports.insert(name.to_owned(), first_word(path).to_owned());
        }
    }
    exports
}

/// The names of the methods of an `impl` block that other files can call.
pub(super) fn methods(block: &str) -> impl Iterator<Item = &str> {
    let signatures = block.lines().filter(|line| line.starts_with("    pub"));
    signatures.filter_map(|line| Some(first_word(line.split_once(" fn ")?.1)))
}

pub(super) fn module_of(path: &Path) -> &str {
    let first = path.iter().next().and_then(|part| part.to_str()).expect("the path has a name");
    first.trim_end_matches(".rs")
}

/// The name with which a text begins, or the first name of each entry of its `{…}`.
pub(super) fn first_segments(text: &str) -> Vec<&str> {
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

pub(super) fn public_types(code: &str) -> Vec<&str> {
    let definitions = code.lines().filter(|line| line.starts_with("pub"));
    let names =
        definitions.filter_map(|line| line.split_once(" struct ").or(line.split_once(" enum ")));
    names.map(|(_, rest)| first_word(rest)).collect()
}

/// The `impl` blocks of a type that implement no trait.
pub(super) fn impl_blocks<'a>(name: &str, code: &'a str) -> Vec<&'a str> {
    let is_of_type = |block: &&str| {
        let line = block.lines().next().unwrap_or_default();
        !line.contains(" for ") && line.split([' ', ':']).any(|part| first_word(part) == name)
    };
    let blocks = code.split("\nimpl").skip(1).filter_map(|rest| rest.split("\n}").next());
    blocks.filter(is_of_type).collect()
}

/// Whether the code imports an item of this name from a module.
pub(super) fn imports(code: &str, module: &str, name: &str) -> bool {
    let start = format!("use crate::{module}::");
    let mut lists = code.split(&start).skip(1).filter_map(|rest| rest.split(';').next());
    lists.any(|list| list.split([':', '{', ',']).any(|part| first_word(part) == name))
}
