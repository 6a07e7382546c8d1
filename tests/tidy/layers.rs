//! The modules of `consensus`, `scenario`, `experiment` and `localnet` are layers, and each imports
//! only those before it. Each crate's `lib.rs` describes them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use self::source::{
    Source, first_segments, impl_blocks, imports, methods, module_of, public_types, root_exports,
};
use crate::root;

#[path = "layers/source.rs"]
mod source;

/// A crate whose modules are layers.
struct Layers {
    folder: &'static str,
    /// From the lowest to the highest.
    modules: &'static [&'static str],
    /// The one line that may name a higher module.
    exemption: Option<&'static str>,
}

const CONSENSUS: Layers = Layers {
    folder: "consensus/src",
    modules: &[
        "validators",
        "about",
        "behaviour",
        "description",
        "parameters",
        "retarget",
        "costs",
        "rule",
        "chain",
        "pbft",
        "message",
        "record",
        "interface",
        "headers",
        "store",
        "eras",
        "sync",
        "pool",
        "committee",
        "contract",
        "plugin",
        "pow",
        "pos",
        "pbft_engine",
        "table",
        "replica",
        "light",
        "adversary",
        "engine",
    ],
    // The parts of a replica write to its effects.
    exemption: Some("pub(crate) type Effects = Out<crate::replica::Replica>;"),
};

const SCENARIO: Layers = Layers {
    folder: "scenario/src",
    modules: &[
        "stats",
        "energy",
        "security",
        "assumptions",
        "padding",
        "theory",
        "error",
        "input",
        "keys",
        "terms",
        "network",
        "config",
        "plan",
        "bundled",
        "readings",
        "payer",
        "forge",
        "metrics",
        "log",
        "history",
        "trial",
        "drive",
        "measure",
        "run",
        "overlay",
        "oracle",
        "real",
        "checked_run",
        "shrink",
        "swarm",
        "check",
        "averaging",
    ],
    exemption: None,
};

const EXPERIMENT: Layers = Layers {
    folder: "lab/experiment/src",
    modules: &[
        "error",
        "references",
        "overrides",
        "summary",
        "format",
        "sample",
        "search",
        "attack",
        "config",
        "ramp",
        "window",
        "grid",
        "transport",
        "presets",
        "inputs",
        "definition",
        "precision",
        "knee",
        "record",
        "effort",
        "idle_fields",
        "memory",
        "folder",
        "recordings",
        "pool",
        "slurm",
        "estimates",
        "diff",
        "findings",
        "wording",
        "summarise",
    ],
    exemption: None,
};

const LOCALNET: Layers = Layers {
    folder: "lab/localnet/src",
    modules: &[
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
    ],
    exemption: None,
};

const CRATES: [Layers; 4] = [CONSENSUS, SCENARIO, EXPERIMENT, LOCALNET];

#[test]
fn no_module_imports_a_higher_one() {
    let mut upward = Vec::new();
    for layers in CRATES {
        let sources = source::read(layers.folder);
        let modules = BTreeSet::from_iter(sources.iter().map(|it| module_of(&it.path)));
        let listed = BTreeSet::from_iter(layers.modules.iter().copied());
        assert_eq!(modules, listed, "the layers of {} must be all its modules", layers.folder);
        for Source { path, code } in &sources {
            let higher = layers.higher_imports(path, code);
            if !higher.is_empty() {
                upward.push(format!("{}/{}: {higher:?}", layers.folder, path.display()));
            }
        }
    }
    assert!(upward.is_empty(), "these files import higher modules: {upward:#?}");
}

/// A method call needs no import, so the test above would not see it.
#[test]
fn no_module_calls_a_method_that_a_higher_one_adds() {
    let mut upward = Vec::new();
    for layers in CRATES {
        upward.extend(layers.higher_calls(&source::read(layers.folder)));
    }
    assert!(upward.is_empty(), "these files call methods of higher modules: {upward:#?}");
}

#[test]
fn only_the_module_network_gives_network_methods() {
    let mut sources = source::read(LOCALNET.folder);
    sources.retain(|it| !impl_blocks("Network", &it.code).is_empty());
    assert_eq!(Vec::from_iter(sources.iter().map(|it| &it.path)), [Path::new("network.rs")]);
}

#[test]
fn a_type_of_localnet_gets_no_public_methods_in_a_higher_module() {
    let sources = source::read(LOCALNET.folder);
    for home in &sources {
        for name in public_types(&home.code) {
            for Source { path, code } in &sources {
                let is_added = LOCALNET.is_above(path, &home.path)
                    && impl_blocks(name, code).iter().any(|block| block.contains("\n    pub"))
                    && imports(code, module_of(&home.path), name);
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
        assert_eq!(LOCALNET.higher_imports(Path::new(file), code), expected, "{code}");
    }
}

#[test]
fn a_higher_module_is_found_behind_an_export_of_the_root() {
    let found = CONSENSUS.higher_imports(Path::new("pool.rs"), "use crate::{Chain, Replica};");
    assert_eq!(found, ["replica"]);
}

#[test]
fn a_call_of_a_higher_method_is_found() {
    let source = |path: &str, code: &str| Source { path: PathBuf::from(path), code: code.into() };
    let sources = [
        source("chain.rs", "pub struct Chain;"),
        source("pool.rs", "fn f(chain: Chain) { chain.engine() }"),
        source("table.rs", "\nimpl Chain {\n    pub fn engine(&self) {}\n}"),
        source("replica.rs", "fn f(chain: Chain) { chain.engine() }"),
    ];
    assert_eq!(
        CONSENSUS.higher_calls(&sources).into_iter().collect::<Vec<_>>(),
        ["consensus/src/pool.rs: Chain::engine"]
    );
}

impl Layers {
    fn rank(&self, module: &str) -> Option<usize> {
        self.modules.iter().position(|layer| *layer == module)
    }

    fn is_above(&self, one: &Path, other: &Path) -> bool {
        self.rank(module_of(one)) > self.rank(module_of(other))
    }

    /// The higher modules that a file names in a path from the crate's root.
    fn higher_imports(&self, path: &Path, code: &str) -> Vec<String> {
        let exports = root_exports(&root().join(self.folder).join("lib.rs"));
        let mut code = code.replace(&"super::".repeat(path.iter().count()), "crate::");
        if let Some(line) = self.exemption {
            code = code.replace(line, "");
        }
        let names = code.split("crate::").skip(1).flat_map(first_segments);
        let modules = names.map(|name| exports.get(name).map_or(name, String::as_str));
        let higher = modules.filter(|module| self.rank(module) > self.rank(module_of(path)));
        higher.map(String::from).collect()
    }

    /// The calls of methods that a higher module adds to a lower one's type. Without the types of
    /// expressions, a call counts unless the caller can see another function of that name.
    fn higher_calls(&self, sources: &[Source]) -> BTreeSet<String> {
        let mut calls = BTreeSet::new();
        for added in self.added_methods(sources) {
            let AddedMethod { home, file, owner, name } = added;
            let definition = format!("fn {name}");
            for caller in sources {
                let is_between =
                    !self.is_above(home, &caller.path) && self.is_above(file, &caller.path);
                let is_called = [format!(".{name}("), format!("{owner}::{name}(")]
                    .iter()
                    .any(|call| caller.code.contains(call));
                let mut visible =
                    sources.iter().filter(|it| !self.is_above(&it.path, &caller.path));
                if is_between && is_called && !visible.any(|it| it.code.contains(&definition)) {
                    let path = caller.path.display();
                    calls.insert(format!("{}/{path}: {owner}::{name}", self.folder));
                }
            }
        }
        calls
    }

    fn added_methods<'a>(&self, sources: &'a [Source]) -> Vec<AddedMethod<'a>> {
        let mut added = Vec::new();
        for home in sources {
            for owner in public_types(&home.code) {
                let higher = sources.iter().filter(|it| self.is_above(&it.path, &home.path));
                // A higher module may have a type of the same name.
                let has_own = |source: &&Source| {
                    let mut module =
                        sources.iter().filter(|it| module_of(&it.path) == module_of(&source.path));
                    module.any(|it| public_types(&it.code).contains(&owner))
                };
                for Source { path, code } in higher
                    .filter(|it| !impl_blocks(owner, &it.code).is_empty())
                    .filter(|it| !has_own(it))
                {
                    let names = impl_blocks(owner, code).into_iter().flat_map(methods);
                    added.extend(names.map(|name| AddedMethod {
                        home: &home.path,
                        file: path,
                        owner,
                        name,
                    }));
                }
            }
        }
        added
    }
}

/// A method that `file` adds to the type `owner`, which `home` defines.
struct AddedMethod<'a> {
    home: &'a Path,
    file: &'a Path,
    owner: &'a str,
    name: &'a str,
}
