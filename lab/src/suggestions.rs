//! Adds the user's `--dir` and `--protocol` to the commands that the output suggests.
//!
//! Hints come from every crate, and from nodes that do not know the directory, so they are written
//! without these options and completed on their way out. A suggestion begins with `synod `, and
//! stands in backticks, on an indented line, or after a colon up to the end of its line.

use std::sync::{PoisonError, RwLock};

/// The options with which a suggested command reaches the user's network, each after a space.
#[derive(Debug)]
pub(crate) struct NetworkOptions {
    /// The commands that work on a network.
    pub(crate) commands: Vec<&'static str>,
    /// For commands within a sentence: without a directory that the environment has named.
    pub(crate) inline: String,
    /// For lines that may be pasted into another terminal, whose environment differs.
    pub(crate) all: String,
}

static OPTIONS: RwLock<NetworkOptions> =
    RwLock::new(NetworkOptions { commands: Vec::new(), inline: String::new(), all: String::new() });

/// Sets the options for all further output.
pub(crate) fn set_options(options: NetworkOptions) {
    *OPTIONS.write().unwrap_or_else(PoisonError::into_inner) = options;
}

/// The options for a command line that is shown elsewhere than in the output.
pub(crate) fn options() -> String {
    OPTIONS.read().unwrap_or_else(PoisonError::into_inner).all.clone()
}

/// Adds the options to each suggestion in a text that needs them and lacks them.
pub(crate) fn complete(text: &str) -> String {
    OPTIONS.read().unwrap_or_else(PoisonError::into_inner).complete(text)
}

impl NetworkOptions {
    fn complete(&self, text: &str) -> String {
        let mut completed = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(start) = rest.find(PROGRAM) {
            completed += &rest[..start];
            rest = &rest[start..];
            let before = completed.rsplit('\n').next().unwrap_or_default();
            let is_indented = !before.is_empty() && before.trim_start().is_empty();
            let (end, options) = if before.ends_with('`') {
                (find_unquoted(rest, &["`"]), &self.inline)
            } else if is_indented || before.ends_with(": ") {
                let line = rest.lines().next().unwrap_or_default();
                (find_unquoted(line, &["  ", " #", "`"]).or(Some(line.len())), &self.all)
            } else {
                (None, &self.all)
            };
            let command = &rest[..end.unwrap_or(0).max(PROGRAM.len())];
            let command = &command[..find_unquoted(command, &OPERATORS).unwrap_or(command.len())];
            completed += command;
            if self.are_needed_by(command) && !command.ends_with(options.as_str()) {
                completed += options;
            }
            rest = &rest[command.len()..];
        }
        completed + rest
    }

    fn are_needed_by(&self, command: &str) -> bool {
        let words: Vec<&str> = command.split_whitespace().skip(1).collect();
        let has_any = |options: &[&str]| {
            words.iter().any(|word| options.contains(&word.split('=').next().unwrap_or_default()))
        };
        match words[..] {
            _ if has_any(&["--dir", "--help", "--sim"]) => false,
            [] | ["attack", "search", ..] | ["join", ..] | ["node", "--config", ..] => false,
            ["up", ..] => !has_any(&OF_NEW_NETWORKS),
            ["view", first, ..] => first.starts_with('-'),
            [name, ..] => self.commands.contains(&name),
        }
    }
}

const PROGRAM: &str = "synod ";
/// What ends the options of a command in a shell.
const OPERATORS: [&str; 5] = [" > ", " | ", " && ", "; ", " -- "];
/// With these options, `synod up` suggests another network. The user's would refuse them.
const OF_NEW_NETWORKS: [&str; 9] = [
    "--block-time",
    "--consensus",
    "--lottery",
    "--mine",
    "--nodes",
    "--param",
    "--scenario",
    "--slasher",
    "--validators",
];

/// The position of the first of `ends` that is outside quotes.
fn find_unquoted(text: &str, ends: &[&str]) -> Option<usize> {
    let mut open_quote = None;
    let mut letters = text.char_indices();
    while let Some((position, letter)) = letters.next() {
        match (open_quote, letter) {
            (None | Some('"'), '\\') => _ = letters.next(),
            (None, '\'' | '"') => open_quote = Some(letter),
            (Some(quote), _) if letter == quote => open_quote = None,
            (None, _) if ends.iter().any(|end| text[position..].starts_with(end)) => {
                return Some(position);
            }
            (None | Some(_), _) => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each `@` marks a place where the options belong.
    const TEXTS: [&str; 14] = [
        "`synod status@` shows it; `synod fault restart peer1,peer2@` starts them",
        "Try next:\n  synod status@\n  synod node add --light@   # a light client\n",
        "See it live in a browser: synod view@\nand more",
        "`synod fault partition 'a`b | c'@` and `synod fault\nheal@`",
        "  synod scenario export@ > episode.toml",
        "`synod up@`, `synod up --dht chord@`, `synod view --port 80@`",
        "`synod up --consensus pos` or `synod up --mine=on-demand` creates one",
        "`synod sim list`, `synod attack search`, `synod attack selfish --sim`",
        "`synod node --help`, `synod view run.jsonl`, `synod join a.toml`",
        "Start the node with\n  synod node --config carl/node.toml",
        "`synod status --dir other`",
        "rack1: synod did not start; try `synod up@`",
        "a file called synod status, and `synod status without an end",
        "  synod  \n`synod `: synod ",
    ];

    #[test]
    fn commands_that_use_the_network_get_its_options_once() {
        for added in [" --dir bft", r" --dir 'it'\''s `synod up`  ä'", " --protocol a.py", ""] {
            let options = NetworkOptions {
                commands: vec!["attack", "fault", "join", "node", "scenario", "status", "view"],
                inline: added.to_owned(),
                all: added.to_owned(),
            };
            for text in TEXTS {
                let expected = text.replace('@', added);
                assert_eq!(options.complete(&text.replace('@', "")), expected);
                assert_eq!(options.complete(&expected), expected);
            }
        }
    }
}
