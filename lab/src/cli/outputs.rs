//! Keeps a command from writing over one of its inputs, or two outputs to one path.
//!
//! The paths come from the parsed command line, so the rule holds for every command before it
//! starts. A command that reads a scenario also checks the files that the scenario names.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{self, Component, Path, PathBuf};

use clap::ArgMatches;
use synod_localnet::folder::names::is_part_of_network;
use synod_report::is_part_of_results;
use synod_scenario::input::split_table_name;

use super::timeline::TimelineFiles;
use crate::error::CommandError;
use crate::quote::quote_path;
use crate::shell::write_remark;

/// The ids of the options that name outputs. Every other path on a command line is an input.
const OPTIONS: [&str; 13] = [
    "amount_svg",
    "csv",
    "depth_svg",
    "export",
    "html",
    "out",
    "plot",
    "record",
    "results",
    "spread",
    "svg",
    "timeline",
    "trace",
];

/// The options that write a picture.
const PICTURE_OPTIONS: [&str; 4] = ["--amount-svg", "--depth-svg", "--plot", "--svg"];

/// The paths that a command writes, and those that it must leave alone.
#[derive(Clone, Debug, Default)]
pub(super) struct Outputs {
    outputs: Vec<Output>,
    /// Files, and the folders of networks and of results.
    inputs: Vec<PathBuf>,
}

#[derive(Clone, Debug)]
struct Output {
    /// Such as `--svg`.
    option: String,
    path: PathBuf,
}

impl Outputs {
    /// Those of a command line. The files of loaded protocols are inputs too.
    pub(super) fn of(mut matches: &ArgMatches) -> Self {
        while let Some((_, inner)) = matches.subcommand() {
            matches = inner;
        }
        let mut all = Self::default();
        for id in matches.ids().map(clap::Id::as_str) {
            let Ok(Some(paths)) = matches.try_get_many::<PathBuf>(id) else { continue };
            let option = format!("--{}", id.replace('_', "-"));
            all = match id {
                "history" => all.reading(paths.map(|it| split_table_name(it).0.to_owned())),
                "timeline" => all.writing(&option, paths.flat_map(|it| TimelineFiles::paths(it))),
                _ if OPTIONS.contains(&id) => all.writing(&option, paths.cloned()),
                _ => all.reading(paths.cloned()),
            };
        }
        let protocols =
            synod_subprocess::loaded().into_iter().flat_map(|protocol| protocol.files());
        all.reading(protocols.map(Path::to_owned))
    }

    /// Adds inputs.
    pub(super) fn reading(mut self, paths: impl IntoIterator<Item = PathBuf>) -> Self {
        self.inputs.extend(paths);
        self
    }

    /// Adds outputs that `option` asks for.
    pub(super) fn writing(
        mut self,
        option: &str,
        paths: impl IntoIterator<Item = PathBuf>,
    ) -> Self {
        let output = |path| Output { option: option.to_owned(), path };
        self.outputs.extend(paths.into_iter().map(output));
        self
    }

    /// Fails if an output is also an input or another output, under whichever name.
    pub(super) fn check(self) -> Result<Self, CommandError> {
        for (index, Output { option, path }) in self.outputs.iter().enumerate() {
            // Devices and pipes lose nothing, and a folder is never replaced.
            if fs::metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
                continue;
            }
            let name = quote_path(path);
            if PICTURE_OPTIONS.contains(&&**option) && is_named_as_bitmap(path) {
                write_remark("warning", &format!("{name} will be in SVG; synod draws no bitmaps"));
            }
            if let Some(role) = self.inputs.iter().find_map(|input| role_in(input, path)) {
                return Err(CommandError::usage(format!(
                    "`{option}` would write over {name}, {role}; choose another name"
                )));
            }
            if let Some(other) = self.outputs[..index].iter().find(|it| is_same(&it.path, path)) {
                return Err(CommandError::usage(format!(
                    "`{}` and `{option}` would both write {name}; choose different names",
                    other.option
                )));
            }
        }
        Ok(self)
    }
}

/// Says what `path` is, if it is the input or a part of it.
fn role_in(input: &Path, path: &Path) -> Option<&'static str> {
    if !input.is_dir() {
        return (input.exists() && is_same(input, path)).then_some("which this command reads");
    }
    let path = resolve(path);
    let inner = path.strip_prefix(resolve(input)).ok()?;
    if is_part_of_network(input, inner) {
        return Some("which is part of the network");
    }
    is_part_of_results(input, inner).then_some("which is part of the results")
}

fn is_named_as_bitmap(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["jpeg", "jpg", "png"].iter().any(|bitmap| extension.eq_ignore_ascii_case(bitmap))
}

fn is_same(one: &Path, other: &Path) -> bool {
    match (fs::metadata(one), fs::metadata(other)) {
        (Ok(one), Ok(other)) => one.dev() == other.dev() && one.ino() == other.ino(),
        _ => resolve(one) == resolve(other),
    }
}

/// The absolute path without links and `..`, also of a file that does not exist yet.
fn resolve(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for part in path::absolute(path).unwrap_or_else(|_| path.to_owned()).components() {
        if part == Component::ParentDir {
            resolved.pop();
            continue;
        }
        resolved.push(part);
        if let Ok(target) = fs::read_link(&resolved) {
            resolved.set_file_name(target);
        }
        resolved = resolved.canonicalize().unwrap_or(resolved);
    }
    resolved
}

#[cfg(test)]
mod tests {
    use std::any::TypeId;
    use std::collections::BTreeSet;

    use super::*;
    use crate::cli::definition;

    /// A new option with a path must be put into one of the two lists.
    #[test]
    fn every_path_of_the_command_line_is_known_as_an_input_or_an_output() {
        let inputs = "after before config copy_of dir example file folder folders from_dir genesis \
                      history hosts invitation job key_file outputs passphrase_file resume \
                      scenario secret_file";
        let mut ids = BTreeSet::new();
        let mut commands = vec![definition()];
        while let Some(command) = commands.pop() {
            let is_path =
                |arg: &&clap::Arg| arg.get_value_parser().type_id() == TypeId::of::<PathBuf>();
            ids.extend(command.get_arguments().filter(is_path).map(|arg| arg.get_id().to_string()));
            commands.extend(command.get_subcommands().cloned());
        }
        assert_eq!(ids, inputs.split(' ').chain(OPTIONS).map(str::to_owned).collect());
    }

    #[test]
    fn a_file_is_the_same_under_every_name() -> std::io::Result<()> {
        let dir = tempfile::tempdir()?;
        let path = |name| dir.path().join(name);
        fs::write(path("input"), "")?;
        fs::write(path("old"), "")?;
        fs::hard_link(path("input"), path("hard"))?;
        for (target, link) in [("input", "soft"), ("new", "dangling"), (".", "here")] {
            std::os::unix::fs::symlink(target, path(link))?;
        }
        for (names, is_allowed) in [
            (["new", "old"], true),
            (["/dev/null", "/dev/null"], true),
            (["new", "hard"], false),
            (["new", "soft"], false),
            (["new", "missing/../input"], false),
            (["new", "here/new"], false),
            (["new", "dangling"], false),
        ] {
            let outputs = Outputs::default().reading([path("input")]);
            let checked = outputs.writing("--out", names.map(path)).check();
            assert_eq!(checked.is_ok(), is_allowed, "{names:?}");
        }
        Ok(())
    }
}
