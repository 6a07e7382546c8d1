//! Tests that the manual shows only commands, files, scripts and links that exist.
//!
//! Commands in `sh` and `console` blocks and in the examples of the help are parsed, but not run.
//! A value may be abbreviated with `...` or be a variable of the shell. A command in a code span
//! needs only the names of existing commands and options, so it can have placeholders.

mod commands;
mod files;
mod markdown;
#[expect(dead_code, reason = "the tests need the program's protocols, but not its `main`")]
#[path = "../main.rs"]
pub(super) mod program;
mod reference;
mod shell;
mod suggestions;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use self::markdown::{Block, Page};

#[test]
fn everything_that_the_manual_shows_parses_or_exists() {
    let mut review = Review::new();
    for path in pages() {
        let text = fs::read_to_string(root().join(&path)).expect("the page can be read");
        review.page(&path, &text);
    }
    review.assert_no_failures();
    review.assert_found(Kind::Command, 60);
    review.assert_found(Kind::InlineCommand, 40);
    review.assert_found(Kind::Json, 1);
    review.assert_found(Kind::Link, 30);
    review.assert_found(Kind::Script, 10);
    review.assert_found(Kind::Toml, 3);
}

#[test]
fn every_example_in_the_help_parses() {
    let mut review = Review::new();
    review.help(&super::definition(), "synod");
    review.assert_no_failures();
    review.assert_found(Kind::Command, 150);
}

#[test]
fn each_mistake_is_reported_with_its_line() {
    let lines = [
        "`synod swarm --first-seed N` and `synod attack NAME --share X` are right.",
        "`synod swarm --from N` has the option of another command,",
        "`synod wallet burn` no command,",
        "`synod up --fast` no option.",
        "`scripts/test` exists, and [this page](README.md).",
        "`scripts/nothing` does not,",
        "nor [this page](nothing.md),",
        "nor [this section](README.md#nothing).",
        "```sh",
        "synod up --nodes 3",
        "synod up --nodes three",
        "cargo run --release -- sim run forks --seeds 1..3",
        "```",
        "```toml",
        "# Part of a scenario",
        "chain.relay = \"compact\"",
        "```",
        "```toml",
        "# Part of an experiment",
        "repetitions = 3",
        "```",
        "```toml",
        "# Part of a scenario",
        "chain.relay = \"pigeon\"",
        "```",
        "```json",
        "{ \"height\": }",
        "```",
        "`synod swarm --engine pbft` has a synonym.",
    ];
    let mut review = Review::new();
    review.page(Path::new("page.md"), &lines.join("\n"));
    let mut failed: Vec<usize> = review.failures.iter().map(|failure| failure.line).collect();
    failed.sort_unstable();
    assert_eq!(failed, [2, 3, 4, 6, 7, 8, 11, 12, 22, 26, 29], "{:#?}", review.failures);
}

#[test]
fn a_page_of_the_book_links_only_to_files_that_the_book_has() {
    let page = Path::new("docs/reference/limits.md");
    assert_eq!(check_link(page, "../glossary.md"), Ok(()));
    assert!(check_link(page, "../../README.md").is_err_and(|it| it.contains("out of the book")));
}

/// What has been checked so far, and what was wrong.
struct Review {
    program: clap::Command,
    found: BTreeMap<Kind, usize>,
    failures: Vec<Failure>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Command,
    InlineCommand,
    Json,
    Link,
    Script,
    Toml,
}

#[derive(Debug)]
struct Failure {
    page: PathBuf,
    line: usize,
    reason: String,
}

impl Review {
    fn new() -> Self {
        // The parser accepts the names of the engines and overlays that `main.rs` adds.
        let _ = program::program();
        let mut program = super::definition();
        program.build();
        Self { program, found: BTreeMap::new(), failures: Vec::new() }
    }

    fn page(&mut self, path: &Path, text: &str) {
        let page = Page::parse(text);
        for block in &page.blocks {
            self.block(path, block);
        }
        for span in &page.spans {
            for words in shell::split(&span.text.replace("\\|", "/")) {
                let Some(arguments) = commands::arguments(&words) else { continue };
                let result = commands::check_names(&self.program, arguments);
                let result = result.map_err(|reason| format!("`{}`: {reason}", span.text));
                self.note(Kind::InlineCommand, path, span.line, result);
            }
        }
        for link in page.links.iter().filter(|link| !link.text.contains(':')) {
            self.note(Kind::Link, path, link.line, check_link(path, &link.text));
        }
        for (line, text) in (1..).zip(text.lines()) {
            for name in script_names(text) {
                let exists = root().join("scripts").join(name).exists();
                let result =
                    if exists { Ok(()) } else { Err(format!("there is no scripts/{name}")) };
                self.note(Kind::Script, path, line, result);
            }
        }
    }

    fn block(&mut self, path: &Path, block: &Block) {
        match block.language.as_str() {
            "bash" | "console" | "sh" | "shell" => {
                for shell::Command { line, words } in shell::commands(&block.text) {
                    let Some(arguments) = commands::arguments(&words) else { continue };
                    let result = commands::check(&self.program, arguments);
                    let result =
                        result.map_err(|reason| format!("`{}`: {reason}", words.join(" ")));
                    self.note(Kind::Command, path, block.line + line, result);
                }
            }
            "json" => self.note(Kind::Json, path, block.line, files::check_json(&block.text)),
            "toml" => self.note(Kind::Toml, path, block.line, files::check_toml(&block.text)),
            _ => {}
        }
    }

    /// Checks the texts below the help of a command and of its subcommands. The first paragraph of
    /// each is a heading with examples.
    fn help(&mut self, command: &clap::Command, name: &str) {
        for text in [command.get_after_help(), command.get_after_long_help()].into_iter().flatten()
        {
            let text = text.to_string();
            let (_heading, text) = text.split_once('\n').unwrap_or_default();
            let (examples, prose) = text.split_once("\n\n").unwrap_or((text, ""));
            self.page(
                Path::new(&format!("{name} --help")),
                &format!("```sh\n{examples}\n```\n{prose}"),
            );
        }
        for below in command.get_subcommands() {
            self.help(below, &format!("{name} {}", below.get_name()));
        }
    }

    fn note(&mut self, kind: Kind, page: &Path, line: usize, result: Result<(), String>) {
        *self.found.entry(kind).or_default() += 1;
        if let Err(reason) = result {
            self.failures.push(Failure { page: page.to_owned(), line, reason });
        }
    }

    fn assert_no_failures(&self) {
        let describe = |Failure { page, line, reason }: &Failure| {
            format!("{}:{line}: {reason}", page.display())
        };
        let failures: Vec<String> = self.failures.iter().map(describe).collect();
        assert!(failures.is_empty(), "{} mistakes:\n{}", failures.len(), failures.join("\n"));
    }

    /// Fails if so little was found that the reader of Markdown must have missed the rest.
    fn assert_found(&self, kind: Kind, count_min: usize) {
        let count = self.found.get(&kind).copied().unwrap_or_default();
        assert!(count >= count_min, "{kind:?}: expected at least {count_min}, found {count}");
    }
}

/// Checks that a relative link on `page` leads to a file, and to one of its headings if it names
/// one.
fn check_link(page: &Path, link: &str) -> Result<(), String> {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let page = root().join(page);
    let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
    if !target.exists() {
        return Err(format!("the link to {link} leads to no file"));
    }
    if is_in_book(&page) && !is_in_book(&target) {
        return Err(format!("the link to {link} leads out of the book; name the file as code"));
    }
    if anchor.is_empty() || !is_markdown(&target) {
        return Ok(());
    }
    let text = fs::read_to_string(&target).map_err(|error| format!("{link}: {error}"))?;
    if Page::parse(&text).anchors.iter().any(|known| known == anchor) {
        Ok(())
    } else {
        Err(format!("the link to {link} leads to no heading"))
    }
}

fn is_in_book(file: &Path) -> bool {
    let book = root().join("docs").canonicalize().expect("the book has a folder");
    file.canonicalize().is_ok_and(|file| file.starts_with(book))
}

/// The names that follow `scripts/` in a line, without placeholders such as `NAME`.
fn script_names(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_ascii_alphanumeric() && !"-_./".contains(c))
        .filter_map(|word| word.trim_start_matches(['.', '/']).strip_prefix("scripts/"))
        .map(|name| name.trim_end_matches('.'))
        .filter(|name| name.starts_with(|c: char| c.is_ascii_lowercase()))
}

/// The pages of the manual, relative to [`root`].
fn pages() -> Vec<PathBuf> {
    let mut pages = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md"].map(PathBuf::from).to_vec();
    pages.extend(files_in(Path::new("docs")).into_iter().filter(|path| is_markdown(path)));
    for folder in ["clients", "lab/templates"] {
        pages.extend(
            files_in(Path::new(folder)).into_iter().filter(|path| path.ends_with("README.md")),
        );
    }
    pages.sort_unstable();
    pages
}

/// The files in a folder and below it, without those that package managers and tools put there.
fn files_in(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(root().join(folder)).expect("the folder can be read") {
        let name = entry.expect("the folder can be read").file_name();
        let name = name.to_string_lossy();
        if name.starts_with('.') || ["node_modules", "site-packages"].contains(&&*name) {
            continue;
        }
        let path = folder.join(&*name);
        if root().join(&path).is_dir() {
            files.extend(files_in(&path));
        } else {
            files.push(path);
        }
    }
    files
}

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package lies in the workspace")
}
