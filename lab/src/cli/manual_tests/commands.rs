//! Checks command lines of the manual against the program's parser.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue};

use crate::cli::{parse, usage_message};

/// Returns the arguments that a command of the shell gives to `synod`, directly or through
/// `cargo run`. `None` if it runs another program.
pub(super) fn arguments(words: &[String]) -> Option<&[String]> {
    let is_prefix = |word: &String| word.contains('=') || KEYWORDS.contains(&word.as_str());
    let start = words.iter().position(|word| !is_prefix(word))?;
    match &words[start..] {
        [program, arguments @ ..] if program == "synod" => Some(arguments),
        [program, arguments @ ..] if program.ends_with("/synod") => Some(arguments),
        [program, command, rest @ ..] if program == "cargo" && command == "run" => {
            let separator = rest.iter().position(|word| word == "--")?;
            let selects_other = |pair: &[String]| {
                ["--bin", "--example", "--manifest-path", "--package", "-p"]
                    .contains(&pair[0].as_str())
                    && pair[1] != "synod"
            };
            (!rest[..separator].windows(2).any(selects_other)).then(|| &rest[separator + 1..])
        }
        _ => None,
    }
}

/// The words of the shell that a command can follow.
const KEYWORDS: [&str; 10] =
    ["!", "do", "else", "env", "exec", "if", "then", "time", "until", "while"];

/// Checks that the program accepts the arguments.
pub(super) fn check(program: &clap::Command, arguments: &[String]) -> Result<(), String> {
    check_names(program, arguments)?;
    // The parser knows the engine of `--protocol` only once that has run.
    if arguments.iter().any(|word| word == "--protocol") {
        return Ok(());
    }
    // The protocols of `synod new` exist only in their crates. Other added ones stand in for them.
    let arguments = arguments.iter().map(|word| {
        word.replace("raffle", "slots").replace("baton", "simplex").replace("whisper", "can")
    });
    let line: Vec<OsString> =
        ["synod".to_owned()].into_iter().chain(arguments).map(OsString::from).collect();
    match parse(&line) {
        Err(error) if error.use_stderr() && !is_about_placeholder(&error) => {
            Err(usage_message(&error))
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Whether the parser refused a value that is abbreviated, or that the shell would replace.
fn is_about_placeholder(error: &clap::Error) -> bool {
    let Some(ContextValue::String(value)) = error.get(ContextKind::InvalidValue) else {
        return false;
    };
    value.contains("...") || value.contains(['…', '$'])
}

/// Checks that the commands and options among the arguments exist and are shown in the help. Values
/// are not checked, nor is anything after a placeholder for a command.
pub(super) fn check_names(program: &clap::Command, arguments: &[String]) -> Result<(), String> {
    let mut command = program;
    let mut words = arguments.iter().map(|word| word.trim_matches(['[', ']'])).peekable();
    while let Some(word) = words.next() {
        if is_option(word) {
            let name = word.split_once('=').map_or(word, |(name, _)| name);
            let option = find_option(command, name)?;
            if name == word && option.get_action().takes_values() {
                words.next_if(|value| !is_option(value));
            }
        } else if command.has_subcommands() {
            if !word.chars().all(|c| c.is_ascii_lowercase() || c == '-') {
                return Ok(());
            }
            command = find_command(command, word)?;
        }
    }
    Ok(())
}

fn is_option(word: &str) -> bool {
    word.starts_with('-')
        && word.trim_start_matches('-').starts_with(|c: char| c.is_ascii_alphabetic())
}

fn find_command<'a>(command: &'a clap::Command, name: &str) -> Result<&'a clap::Command, String> {
    let below = command.find_subcommand(name);
    below.ok_or_else(|| format!("`{}` has no command `{name}`", command.get_name()))
}

/// Finds an option by a name such as `--seed` or `-z`.
fn find_option<'a>(command: &'a clap::Command, name: &str) -> Result<&'a clap::Arg, String> {
    let long = name.strip_prefix("--");
    for option in command.get_arguments().filter(|option| !option.is_hide_set()) {
        let has_name = match long {
            Some(long) => option.get_long() == Some(long),
            None => option.get_short() == name.chars().nth(1),
        };
        if has_name {
            return Ok(option);
        }
    }
    Err(format!("`{}` has no option `{name}`", command.get_name()))
}
