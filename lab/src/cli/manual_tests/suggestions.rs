//! Checks the commands that the program suggests in its output and its errors. They are found in
//! the string literals of all crates.

use std::fs;
use std::path::Path;

use super::{Kind, Review, commands, files_in, root, shell};

#[test]
fn every_command_that_the_program_suggests_exists_and_stands_alone() {
    let mut review = Review::new();
    let crates =
        ["lab", "lab/classics", "lab/experiment", "lab/localnet", "lab/view", "node", "scenario"];
    for path in crates.into_iter().flat_map(|name| files_in(&Path::new(name).join("src"))) {
        let name = path.to_string_lossy();
        if name.ends_with(".rs") && !name.contains("tests") {
            let source = fs::read_to_string(root().join(&path)).expect("the file can be read");
            review.source(
                &path,
                source.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default(),
            );
        }
    }
    review.assert_no_failures();
    review.assert_found(Kind::Command, 150);
    review.assert_found(Kind::InlineCommand, 50);
}

#[test]
fn each_mistake_in_a_suggestion_is_reported() {
    let source = r#"
        "Try:\n  synod status{dir}\n  synod tx show {id}"; '"'; // "synod chain --wide"
        "  synod fault partition peer1{dir}, synod chain{dir}";
        "replay: synod swarm \
            --fast";
        "`synod wallet burn` helps, and synod is well";
    "#;
    let mut review = Review::new();
    review.source(Path::new("source.rs"), source);
    assert_eq!(Vec::from_iter(review.failures.iter().map(|it| it.line)), [3, 4, 6]);
}

impl Review {
    fn source(&mut self, path: &Path, source: &str) {
        for (line, literal) in literals(source) {
            // The other placeholders look like variables of the shell.
            let literal = literal.replace("{dir}", "").replace('{', " ${");
            for span in literal.split('`').skip(1).step_by(2) {
                self.suggestion(Kind::InlineCommand, path, line, span);
            }
            for text in literal.lines() {
                let Some((before, rest)) = text.split_once("synod ") else { continue };
                let first_word = rest.split(' ').next().unwrap_or_default();
                let is_indented = !before.is_empty() && before.trim().is_empty();
                let is_command = self.program.find_subcommand(first_word).is_some()
                    && (before.is_empty() || before.ends_with(": ") || before.ends_with('}'));
                if is_indented || is_command {
                    self.suggestion(Kind::Command, path, line, &format!("synod {rest}"));
                }
            }
        }
    }

    fn suggestion(&mut self, kind: Kind, path: &Path, line: usize, text: &str) {
        for words in shell::split(text) {
            let Some(arguments) = commands::arguments(&words) else { continue };
            let result = if arguments.iter().any(|word| word == "synod" || word.ends_with(',')) {
                Err("a shell reads this as one command".to_owned())
            } else {
                commands::check_names(&self.program, arguments)
            };
            self.note(kind, path, line, result.map_err(|reason| format!("`{text}`: {reason}")));
        }
    }
}

/// The string literals of Rust code, each with the line on which it begins.
fn literals(source: &str) -> Vec<(usize, String)> {
    let mut literals = Vec::new();
    let mut rest = source;
    while let Some(start) = rest.find(['"', '/', '\'', 'r']) {
        rest = &rest[start..];
        let after = |end: &str| rest[2..].split_once(end).map_or("", |(_, after)| after);
        rest = if rest.starts_with("//") {
            after("\n")
        } else if rest.starts_with("r#\"") {
            after("\"#")
        } else if rest.starts_with("'\"'") || rest.starts_with("'\\\"'") {
            after("'")
        } else if let Some(inside) = rest.strip_prefix('"') {
            let line = source[..source.len() - rest.len()].matches('\n').count() + 1;
            let (text, after) = unescape(inside);
            literals.push((line, text));
            after
        } else {
            &rest[1..]
        };
    }
    literals
}

/// Reads a literal up to its closing quote. Also returns what follows.
fn unescape(inside: &str) -> (String, &str) {
    let mut text = String::new();
    let mut chars = inside.chars();
    while let Some(char) = chars.next().filter(|char| *char != '"') {
        match (char == '\\').then(|| chars.next()).flatten() {
            Some('\n') => chars = chars.as_str().trim_start().chars(),
            Some('n') => text.push('\n'),
            escaped => text.push(escaped.unwrap_or(char)),
        }
    }
    (text, chars.as_str())
}
