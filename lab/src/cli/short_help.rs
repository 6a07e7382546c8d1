//! `-h`: a help that fits a screen. clap prints the whole one, for `--help`.
//!
//! It shows a command's first three examples, and as many options as fit. Those that the examples
//! use come first, so the examples choose the main options.

use std::ffi::OsString;
use std::io::{self, Write as _};

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, Command};
use synod_text::{counted, wrap};

use super::definition;
use super::groups::GROUPS;

/// The size of a screen: that of a new terminal, less a line for the prompt.
const LINES_MAX: usize = 23;
const COLUMNS: usize = 80;
const EXAMPLES_MAX: usize = 3;

/// Prints the short help, if `error` is the answer to `-h` or to a missing subcommand.
pub(super) fn print_in_place_of(
    error: &clap::Error,
    arguments: &[OsString],
) -> Option<io::Result<()>> {
    let asks_for_short = arguments.iter().any(is_short_help);
    let help = || {
        let mut program = definition();
        program.build();
        text(named_command(&program, arguments))
    };
    match error.kind() {
        ErrorKind::DisplayHelp if asks_for_short => Some(writeln!(io::stdout(), "{}", help())),
        ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            Some(writeln!(io::stderr(), "{}", help()))
        }
        _ => None,
    }
}

/// Whether a word is `-h`, alone or after other short options.
fn is_short_help(word: &OsString) -> bool {
    let letters = word.to_str().and_then(|word| word.strip_prefix('-'));
    letters.is_some_and(|letters| letters.ends_with('h') && !letters.starts_with('-'))
}

/// The command that the words before `-h` name.
fn named_command<'a>(program: &'a Command, arguments: &[OsString]) -> &'a Command {
    let mut command = program;
    let mut words = arguments.iter().skip(1).take_while(|word| !is_short_help(word));
    while let Some(word) = words.next() {
        let long = word.to_str().and_then(|word| word.strip_prefix("--"));
        let option = command.get_arguments().find(|it| long.is_some() && it.get_long() == long);
        if option.is_some_and(|it| it.get_action().takes_values() && !it.is_require_equals_set()) {
            words.next();
        } else if let Some(below) = command.find_subcommand(word) {
            command = below;
        }
    }
    command
}

fn text(command: &Command) -> String {
    let name = command.get_bin_name().unwrap_or(command.get_name());
    let mut head = wrap(&command.get_about().map(ToString::to_string).unwrap_or_default(), COLUMNS);
    let usage = command.clone().render_usage().to_string();
    head.push(String::new());
    head.extend(hanging("", usage.lines().next().unwrap_or_default(), "Usage: ".len()));

    let examples = examples(command);
    let mut foot = vec![String::new(), "Examples:".to_owned()];
    foot.extend(examples.iter().take(EXAMPLES_MAX).flat_map(|example| example_lines(example)));

    // The section needs an empty line and a heading, and so does the last sentence.
    let room = LINES_MAX.saturating_sub(head.len() + foot.len() + 4);
    let (section, left_out) = if command.has_subcommands() {
        (("Commands:", subcommands(command, room)), 0)
    } else {
        let (lines, left_out) = options(command, &examples, room);
        (("Options:", lines), left_out)
    };
    let mut lines = head;
    if let (heading, rows) = section
        && !rows.is_empty()
    {
        lines.extend([String::new(), heading.to_owned()]);
        lines.extend(rows);
    }
    lines.extend(foot);
    lines.push(String::new());
    lines.push(match left_out {
        0 if !name.contains(' ') => {
            format!("`{name} COMMAND -h` explains one. All take `--dir DIR` and `--json`.")
        }
        0 => format!("`{name} --help` says more."),
        _ => format!("`{name} --help` says more, and has {}.", counted(left_out, "further option")),
    });
    lines.join("\n")
}

/// The command's own examples, and then the first of each subcommand that these do not show.
fn examples(command: &Command) -> Vec<String> {
    let own = |command: &Command| {
        let after = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        let lines = after.lines().skip_while(|line| !line.starts_with("Example")).skip(1);
        Vec::from_iter(lines.take_while(|it| it.starts_with(' ')).map(|it| it.trim().to_owned()))
    };
    let mut examples = own(command);
    for below in command.get_subcommands().filter(|it| !it.is_hide_set()) {
        let name = below.get_bin_name().unwrap_or_default();
        if !examples.iter().any(|example| example.starts_with(name)) {
            examples.extend(own(below).into_iter().next());
        }
    }
    examples
}

/// An example, with its comment if that fits. A long one is continued as in a shell.
fn example_lines(example: &str) -> Vec<String> {
    let (command, comment) = example.split_once(" # ").unwrap_or((example, ""));
    let commented = format!("  {}   # {comment}", command.trim_end());
    if !comment.is_empty() && commented.chars().count() <= COLUMNS {
        return vec![commented];
    }
    let lines = wrap(command.trim_end(), COLUMNS - "    \\ ".len());
    format!("  {}", lines.join(" \\\n    ")).lines().map(str::to_owned).collect()
}

/// The subcommands with their descriptions, or only their names if those need more than `room`.
fn subcommands(command: &Command, room: usize) -> Vec<String> {
    if command.get_bin_name().is_none_or(|name| !name.contains(' ')) {
        let rows = GROUPS.map(|group| (group.heading.to_owned(), group.commands.join(", ")));
        return table(&rows);
    }
    let shown = command.get_subcommands().filter(|it| !it.is_hide_set() && it.get_name() != "help");
    let rows = Vec::from_iter(shown.map(|it| (it.get_name().to_owned(), gist(it.get_about()))));
    let lines = table(&rows);
    if lines.len() <= room {
        return lines;
    }
    hanging("  ", &Vec::from_iter(rows.into_iter().map(|(name, _)| name)).join(", "), 2)
}

/// The main arguments in at most `room` lines, and the number of the others.
fn options(command: &Command, examples: &[String], room: usize) -> (Vec<String>, usize) {
    let is_own = |it: &&Arg| {
        let is_built_in = matches!(it.get_action(), ArgAction::Help | ArgAction::Version);
        !it.is_global_set() && !it.is_hide_set() && !is_built_in
    };
    let mut ranked = Vec::from_iter(command.get_arguments().filter(is_own).enumerate());
    ranked.sort_by_key(|(_, argument)| {
        let long = format!("--{}", argument.get_long().unwrap_or_default());
        let first_use =
            examples.iter().position(|it| it.split([' ', '=']).any(|word| word == long));
        (!argument.is_positional() && !argument.is_required_set(), first_use.unwrap_or(usize::MAX))
    });
    let lines_of = |count: usize| {
        let mut main = ranked[..count].to_vec();
        main.sort_by_key(|(position, argument)| (!argument.is_positional(), *position));
        table(&Vec::from_iter(main.into_iter().map(|(_, argument)| row(argument))))
    };
    let count = (0..=ranked.len()).rfind(|count| lines_of(*count).len() <= room).unwrap_or(0);
    (lines_of(count), ranked.len() - count)
}

fn row(argument: &Arg) -> (String, String) {
    let short = argument.get_short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
    (format!("{short}{argument}"), gist(argument.get_help()))
}

/// The first clause of a help text.
fn gist(help: Option<&clap::builder::StyledStr>) -> String {
    let help = help.map(ToString::to_string).unwrap_or_default();
    let end = ["; ", ". ", " [default"].iter().filter_map(|mark| help.find(mark)).min();
    help[..end.unwrap_or(help.len())].to_owned()
}

fn table(rows: &[(String, String)]) -> Vec<String> {
    let width = rows.iter().map(|(name, _)| name.len()).max().unwrap_or_default();
    let lines =
        |(name, text): &(String, String)| hanging(&format!("  {name:width$}  "), text, width + 4);
    rows.iter().flat_map(lines).collect()
}

/// Wraps a text that follows `start`, and indents its further lines.
fn hanging(start: &str, text: &str, indent: usize) -> Vec<String> {
    let lines = wrap(text, COLUMNS - indent).join(&format!("\n{:indent$}", ""));
    format!("{start}{lines}").lines().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn help(line: &str) -> String {
        let mut program = definition();
        program.build();
        text(named_command(&program, &Vec::from_iter(line.split(' ').map(OsString::from))))
    }

    #[test]
    fn every_short_help_fits_a_screen_and_has_an_example() {
        let mut program = definition();
        program.build();
        let mut commands = vec![&program];
        while let Some(command) = commands.pop() {
            let text = text(command);
            assert!(text.lines().count() <= LINES_MAX, "{text}");
            assert!(text.lines().all(|line| line.chars().count() <= COLUMNS), "{text}");
            assert!(
                text.split_once("Examples:\n").is_some_and(|it| it.1.starts_with("  ")),
                "{text}"
            );
            commands.extend(command.get_subcommands().filter(|it| it.get_name() != "help"));
        }
    }

    #[test]
    fn the_options_of_the_first_examples_are_shown_and_rare_ones_are_not() {
        let text = help("synod --dir tx up -h");
        for part in ["--nodes <N>", "-d, --detach", "--topology <", "further options"] {
            assert!(text.contains(part), "{part}: {text}");
        }
        assert!(!text.contains("--sbatch"), "{text}");
        assert_eq!(text.lines().filter(|line| line.starts_with("  synod up")).count(), 3, "{text}");
        assert!(help("synod -h").contains("mine, reorg, time"));
        assert!(help("synod fault -h").contains("partition, heal"));
    }
}
