//! The page of commands, from the definition that also makes `--help`.

use clap::{Arg, ArgAction, Command};

use super::text::{Markdown, code_list, sentence};
use crate::cli::definition;
use crate::cli::groups::GROUPS;
use crate::cli::manual_tests::markdown::anchor;

pub(super) fn page() -> String {
    let mut program = definition();
    program.build();
    let mut page = Markdown::default();
    let link = |name: &&str| format!("[`{name}`](#{})", anchor(&format!("synod {name}")));
    for group in &GROUPS {
        let links = group.commands.iter().filter(|name| **name != "help").map(link);
        page.item(0, &format!("{}: {}", group.heading, Vec::from_iter(links).join(", ")));
    }
    page.heading(2, "Options of all commands");
    for option in program.get_arguments().filter(|it| it.is_global_set() && is_shown(it)) {
        write_argument(&mut page, option);
    }
    // A heading for each group would come before the how-to pages in the book's search.
    for name in GROUPS.iter().flat_map(|group| group.commands) {
        let command = program.find_subcommand(name).expect("a group names commands");
        write_command(&mut page, command, 2);
    }
    page.finish()
}

/// Writes a command, and then its subcommands.
fn write_command(page: &mut Markdown, command: &Command, level: usize) {
    if command.is_hide_set() || command.get_name() == "help" {
        return;
    }
    page.heading(level, &format!("`{}`", command.get_bin_name().expect("the command is built")));
    let about = command.get_long_about().or(command.get_about()).map(ToString::to_string);
    for paragraph in about.unwrap_or_default().split("\n\n") {
        page.paragraph(&sentence(paragraph));
    }
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage:").lines().map(str::trim);
    page.code("text", &Vec::from_iter(usage).join("\n"));
    write_arguments(page, command);
    if let Some(text) = command.get_after_long_help().or(command.get_after_help()) {
        write_examples(page, &text.to_string());
    }
    for below in command.get_subcommands() {
        write_command(page, below, level + 1);
    }
}

/// Writes the arguments that have no heading in the help, and then those of each heading.
fn write_arguments(page: &mut Markdown, command: &Command) {
    let own = command.get_arguments().filter(|it| !it.is_global_set() && is_shown(it));
    let mut arguments = Vec::from_iter(own);
    arguments.sort_by_key(|argument| !argument.is_positional());
    let mut headings = vec![None];
    for argument in &arguments {
        if !headings.contains(&argument.get_help_heading()) {
            headings.push(argument.get_help_heading());
        }
    }
    for heading in headings {
        if let Some(heading) = heading {
            page.paragraph(&format!("**{heading}**"));
        }
        for argument in arguments.iter().filter(|it| it.get_help_heading() == heading) {
            write_argument(page, argument);
        }
    }
}

fn is_shown(argument: &Arg) -> bool {
    !argument.is_hide_set()
        && !matches!(argument.get_action(), ArgAction::Help | ArgAction::Version)
}

fn write_argument(page: &mut Markdown, argument: &Arg) {
    let help = argument.get_long_help().or(argument.get_help()).map(ToString::to_string);
    let help = help.unwrap_or_default();
    // A default that the parser does not know is at the end of the help.
    let stated = help.strip_suffix(']').and_then(|help| help.rsplit_once(" [default: "));
    let short = argument.get_short().map(|letter| format!("`-{letter}`, ")).unwrap_or_default();
    let paragraphs = stated.map_or(help.as_str(), |(meaning, _)| meaning).split("\n\n");
    let meaning = Vec::from_iter(paragraphs.map(sentence)).join(" ");
    let mut text = format!("{short}`{argument}`: {meaning}");
    let takes_values = argument.get_action().takes_values();
    let defaults = argument.get_default_values();
    if let Some((_, default)) = stated {
        text += &format!(" Default: {}", sentence(default));
    } else if takes_values && !defaults.is_empty() && !argument.is_hide_default_value_set() {
        text += &format!(" Default: {}.", code_list(defaults.iter().map(|it| it.display())));
    }
    if let Some(variable) = argument.get_env() {
        text += &format!(" Environment: `{}`.", variable.display());
    }
    let mut values = argument.get_possible_values();
    values.retain(|value| !value.is_hide_set() && !argument.is_hide_possible_values_set());
    // The engines would be described again for each command.
    let are_engines = values.iter().any(|value| value.get_name() == "pbft");
    if are_engines || values.iter().all(|value| value.get_help().is_none()) {
        if !values.is_empty() {
            text += &format!(" Values: {}.", code_list(values.iter().map(|it| it.get_name())));
        }
        values.clear();
    }
    page.item(0, &text);
    for value in values {
        let help = value.get_help().map(|help| format!(": {}", sentence(&help.to_string())));
        page.item(1, &format!("`{}`{}", value.get_name(), help.unwrap_or_default()));
    }
}

/// Writes the text below a help. Its indented lines are examples or the lines of a file.
fn write_examples(page: &mut Markdown, text: &str) {
    let lines = Vec::from_iter(text.lines());
    let mut is_example = false;
    for run in lines.chunk_by(|a, b| a.starts_with(' ') == b.starts_with(' ')) {
        if run[0].starts_with(' ') {
            let lines = run.iter().map(|line| line.strip_prefix("  ").unwrap_or(line));
            page.code(if is_example { "sh" } else { "text" }, &Vec::from_iter(lines).join("\n"));
        } else {
            is_example = run[run.len() - 1].starts_with("Example");
            page.prose(&run.join("\n"));
        }
    }
}

#[test]
fn a_command_shows_its_defaults_values_and_examples_but_nothing_hidden() {
    let mut command = Command::new("brew")
        .bin_name("brew")
        .about("Brew <tea>")
        .arg(Arg::new("cups").long("cups").default_value("2").help("How many"))
        .arg(Arg::new("old").long("old").hide(true))
        .arg(Arg::new("leaf").long("leaf").value_parser(["red"]).help("Which [default: any]"))
        .after_help("Example:\n  brew --cups 3\n\nIt is hot.");
    command.build();
    let mut page = Markdown::default();
    write_command(&mut page, &command, 3);
    let expected = [
        "### `brew`",
        "Brew \\<tea>.",
        "```text\nbrew [OPTIONS]\n```",
        "- `--cups <cups>`: How many. Default: `2`.\n\
         - `--leaf <leaf>`: Which. Default: any. Values: `red`.",
        "Example:",
        "```sh\nbrew --cups 3\n```",
        "It is hot.\n",
    ];
    assert_eq!(page.finish(), expected.join("\n\n"));
}
