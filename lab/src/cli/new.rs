//! `synod new`: creates a crate that adds a protocol to this program, or a Python file for
//! `--protocol`. The files of crates come from `lab/templates`.

mod source;

use std::fs;
use std::io::Write as _;
use std::path::Path;

use clap::{Args, Subcommand};
use synod_consensus::engine;
use synod_subprocess::Example;
use synod_text::capitalised;

use self::source::Source;
use super::context::Context;
use crate::error::CommandError;
use crate::quote::quote_path;

/// `synod new`.
#[derive(Debug, Subcommand)]
pub(super) enum NewCommand {
    /// Create a crate with a working protocol for `synod classic`, a test and a README
    #[command(after_help = "Example:\n  synod new classic ringleader\n  cd ringleader && cargo \
                            run -- classic ringleader")]
    Classic(NewArgs),
    /// Create a crate with a working consensus engine, a test and a README, or one Python file
    #[command(after_help = "Example:\n  synod new engine raffle\n  cd raffle && cargo run -- up \
                            --consensus raffle\n  synod new engine --python mine")]
    Engine {
        #[command(flatten)]
        args: NewArgs,
        /// Begin with an ordering protocol, which leaves the ledger and storage to synod
        #[arg(long)]
        ordering: bool,
        /// Write an ordering protocol in Python, as the file NAME.py for --protocol. It needs no
        /// Rust
        #[arg(long, conflicts_with = "synod")]
        python: bool,
        /// With --python: the protocol to begin with
        #[arg(long, value_name = "EXAMPLE", default_value = "baton", requires = "python")]
        example: PythonExample,
    },
    /// Create a crate with a working search protocol, a test and a README
    #[command(after_help = "Example:\n  synod new overlay whisper\n  cd whisper && cargo run -- \
                            up --search whisper")]
    Overlay(NewArgs),
}

/// The values of `--example`.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(super) enum PythonExample {
    /// A small chained protocol, in which all send their votes to all
    Baton,
    /// An uncertified DAG, after Mysticeti
    Dag,
    /// Istanbul BFT, whose parameter `flaw` brings back published flaws
    Ibft,
    /// Jolteon, in which leaders collect the votes
    Jolteon,
    /// Streamlet, in which three notarized blocks in a row make the second final
    Streamlet,
}

#[derive(Debug, Args)]
pub(super) struct NewArgs {
    /// The name of the protocol and of its folder or file: lower-case letters, digits and -
    #[arg(value_parser = name)]
    name: String,
    /// The checkout of synod that the crate depends on, or the URL of its git repository [default:
    /// the sources in this program's package, or those that it was built from]
    #[arg(long, value_name = "FOLDER|URL")]
    synod: Option<String>,
}

/// What a kind of crate consists of.
struct Template {
    /// The name that the files have for the protocol.
    name: &'static str,
    readme: &'static str,
    lib: &'static str,
    main: &'static str,
    /// A test of the program on real nodes.
    test: Option<&'static str>,
    /// The arguments of a first command to try.
    first_command: &'static str,
}

const CLASSIC: Template = Template {
    name: "ringleader",
    readme: include_str!("../../templates/classic/README.md"),
    lib: include_str!("../../templates/classic/lib.rs"),
    main: include_str!("../../templates/classic/main.rs"),
    test: None,
    first_command: "classic ringleader",
};

const ENGINE: Template = Template {
    name: "raffle",
    readme: include_str!("../../templates/engine/README.md"),
    lib: include_str!("../../templates/engine/lib.rs"),
    main: include_str!("../../templates/engine/main.rs"),
    test: Some(include_str!("../../templates/engine/conformance.rs")),
    first_command: "up --consensus raffle --nodes 5",
};

const ORDERING: Template = Template {
    name: "baton",
    readme: include_str!("../../templates/ordering/README.md"),
    lib: include_str!("../../templates/ordering/lib.rs"),
    main: include_str!("../../templates/ordering/main.rs"),
    test: Some(include_str!("../../templates/ordering/conformance.rs")),
    first_command: "up --consensus baton --nodes 4",
};

const OVERLAY: Template = Template {
    name: "whisper",
    readme: include_str!("../../templates/overlay/README.md"),
    lib: include_str!("../../templates/overlay/lib.rs"),
    main: include_str!("../../templates/overlay/main.rs"),
    test: None,
    first_command: "up --search whisper --nodes 10",
};

pub(super) fn run(context: &Context, command: &NewCommand) -> Result<(), CommandError> {
    let (NewArgs { name, synod }, template) = match command {
        NewCommand::Classic(NewArgs { name, .. }) if synod_classics::find(name).is_some() => {
            return Err(CommandError::usage(format!(
                "a classic is called `{name}`; take another name, such as my-{name}"
            )));
        }
        NewCommand::Classic(args) => (args.unlike_types_of(&CLASSIC)?, CLASSIC),
        NewCommand::Engine { args, python: true, example, .. } => {
            return python(context, &args.name, *example);
        }
        NewCommand::Engine { args, ordering: false, .. } => (args, ENGINE),
        NewCommand::Engine { args, ordering: true, .. } => {
            (args.unlike_types_of(&ORDERING)?, ORDERING)
        }
        NewCommand::Overlay(args) => (args, OVERLAY),
    };
    let folder = Path::new(name);
    let source = Source::find(synod.as_deref())?;
    let fill = |text: &str| {
        // Placeholders first, because the new name may contain the old one.
        let text = text
            .replace(&format!("{}::", template.name), "\0")
            .replace(&camel_case(template.name), "\u{1}");
        let text = text.replace(template.name, name).replace('\u{1}', &camel_case(name));
        text.replace('\0', &format!("{}::", name.replace('-', "_")))
    };
    let manifest = include_str!("../../templates/manifest.toml").replace("NAME", name);
    let mut files = vec![
        (".gitignore", "/target\n/.synod\n/runs\n".to_owned()),
        ("Cargo.toml", source.manifest(&manifest)),
        ("README.md", fill(template.readme)),
        ("src/lib.rs", fill(template.lib)),
        ("src/main.rs", fill(template.main)),
    ];
    files.extend(template.test.map(|text| ("tests/conformance.rs", fill(text))));
    fs::create_dir(folder).map_err(|error| match error.kind() {
        std::io::ErrorKind::AlreadyExists => {
            CommandError::usage(format!("`{name}` exists; remove it, or take another name"))
        }
        _ => CommandError::io(folder, error),
    })?;
    let written = source.copy_into(folder).and_then(|()| {
        // The versions of libraries with which synod is tested.
        files.extend(source.lock_file(folder).map(|text| ("Cargo.lock", text)));
        write_files(folder, &files).map_err(|error| CommandError::io(folder, error))
    });
    if let Err(error) = written {
        // The folder is new, so nothing of the user's is in it.
        let _ = fs::remove_dir_all(folder);
        return Err(error);
    }
    let names: Vec<&str> = files.iter().map(|(path, _)| *path).collect();
    context.shell.result(&serde_json::json!({ "folder": name, "files": names }), || {
        let command = fill(template.first_command);
        format!(
            "created {name}; the protocol is in {name}/src/lib.rs\nIt depends on synod from \
             {source}; `--synod FOLDER|URL` chooses another source.\n\nTry (the first build takes \
             some minutes):\n  cd {}\n  cargo run -- {command}",
            quote_path(folder)
        )
    });
    Ok(())
}

fn python(context: &Context, name: &str, example: PythonExample) -> Result<(), CommandError> {
    // A program that has loaded the protocol has its name, too.
    if engine::find(name).is_some() && synod_subprocess::find(name).is_none() {
        return Err(CommandError::usage(format!(
            "an engine is called `{name}`; take another name, such as my-{name}"
        )));
    }
    // The suffix keeps the class from hiding a name of the library, such as `Chain`.
    let class = camel_case(name) + "Protocol";
    let example = match example {
        PythonExample::Baton => Example::BATON,
        PythonExample::Dag => Example::DAG,
        PythonExample::Ibft => Example::IBFT,
        PythonExample::Jolteon => Example::JOLTEON,
        PythonExample::Streamlet => Example::STREAMLET,
    };
    let text = example.renamed(name, &class);
    let file = format!("{name}.py");
    let written = fs::File::create_new(&file).and_then(|mut it| it.write_all(text.as_bytes()));
    written.map_err(|error| match error.kind() {
        std::io::ErrorKind::AlreadyExists => {
            CommandError::usage(format!("`{file}` exists; remove it, or take another name"))
        }
        _ => CommandError::io(file.as_ref(), error),
    })?;
    context.shell.result(&serde_json::json!({ "folder": ".", "files": [file] }), || {
        format!(
            "created {file}\n\nTry:\n  synod --protocol {file} swarm --consensus {name} --seeds \
             20\n  synod --protocol {file} up --consensus {name} --nodes 4"
        )
    });
    Ok(())
}

fn write_files(folder: &Path, files: &[(&str, String)]) -> std::io::Result<()> {
    files.iter().try_for_each(|(path, text)| {
        let path = folder.join(path);
        fs::create_dir_all(path.parent().unwrap_or(folder))?;
        fs::write(path, text)
    })
}

impl NewArgs {
    /// Refuses a name that would give the protocol's type the name of another in the template.
    fn unlike_types_of(&self, template: &Template) -> Result<&Self, CommandError> {
        let name = &self.name;
        if name != template.name && has_word(template.lib.lines(), &camel_case(name)) {
            return Err(CommandError::usage(format!(
                "a type of the template is called `{name}`; take another name"
            )));
        }
        Ok(self)
    }
}

fn name(text: &str) -> Result<String, String> {
    let is_plain = text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    if !is_plain
        || !text.starts_with(|c: char| c.is_ascii_lowercase())
        || text.ends_with('-')
        || text.len() > 32
    {
        return Err("expected up to 32 lower-case letters, digits and -, beginning with a \
                    letter, such as my-raffle"
            .into());
    }
    let is_built_in = synod_ledger::Engine::BUILT_IN.contains(&text)
        || synod_dht::plugin::RESERVED.contains(&text);
    let imports = [ENGINE.lib, OVERLAY.lib]
        .into_iter()
        .flat_map(|lib| lib.lines().take_while(|line| !line.starts_with("///")));
    let is_imported = has_word(imports, &camel_case(text));
    if is_built_in || is_imported || RESERVED.split(' ').any(|word| word == text) {
        return Err("Rust, a library or a built-in protocol has this name; take another".into());
    }
    Ok(text.to_owned())
}

/// Whether these lines have a word outside their comments.
fn has_word<'a>(lines: impl Iterator<Item = &'a str>, word: &str) -> bool {
    let code = lines.filter(|line| !line.trim_start().starts_with("//"));
    code.flat_map(|line| line.split(|c: char| !c.is_alphanumeric())).any(|other| other == word)
}

/// Rust's keywords and prelude, the crate's dependencies, and the folders of cargo.
const RESERVED: &str = "abstract alloc as async await become box break build const continue core \
                        crate default deps do dyn else enum err examples extern false final fn \
                        for gen if impl in incremental let loop macro match message mod move mut \
                        none ok option override priv pub ref result return self serde some static \
                        std string struct super synod test trait true try type typeof unsafe \
                        unsized use vec virtual where while yield";

fn camel_case(name: &str) -> String {
    name.split('-').map(capitalised).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_in_a_readme_has_a_line_of_its_own() {
        for Template { name, readme, .. } in [CLASSIC, ENGINE, ORDERING, OVERLAY] {
            let block = readme.split("```").nth(1).expect("the README has commands");
            for line in block.lines().skip(1) {
                assert!(line.starts_with("$ cargo "), "{name}: {line}");
                assert_eq!(line.matches("$ ").count(), 1, "{name}: {line}");
            }
        }
    }

    #[test]
    fn a_name_that_would_not_compile_is_refused() {
        for wrong in [
            "",
            "Raffle",
            "2fast",
            "my_engine",
            "../up",
            "pow",
            "loop",
            "engine",
            "config",
            "synod",
            "fast-",
        ] {
            assert!(name(wrong).is_err(), "{wrong}");
        }
        assert_eq!(name("my-raffle2").map(|name| camel_case(&name)), Ok("MyRaffle2".to_owned()));
    }
}
