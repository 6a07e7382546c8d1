//! Tests that a thing has one name and a name one meaning in all commands.

use std::collections::{BTreeMap, BTreeSet};

use clap::{CommandFactory as _, Parser as _};

use super::Cli;

fn parses(line: &str) -> bool {
    Cli::try_parse_from(["synod"].into_iter().chain(line.split_whitespace())).is_ok()
}

#[test]
fn an_option_takes_the_same_kind_of_value_in_every_command() {
    fn check(command: &clap::Command) {
        for argument in command.get_arguments() {
            let expected = match argument.get_long() {
                Some("nodes" | "runs" | "seeds") => "N",
                Some("share") => "SHARE",
                Some("from") => "WALLET",
                Some("record") => "FILE",
                Some("light") => {
                    assert!(
                        !argument.get_action().takes_values(),
                        "{} --light",
                        command.get_name()
                    );
                    continue;
                }
                _ => continue,
            };
            let names = argument.get_value_names().expect("the option takes a value");
            assert_eq!(
                names[0].as_str(),
                expected,
                "{} --{}",
                command.get_name(),
                argument.get_id()
            );
        }
        command.get_subcommands().for_each(check);
    }
    check(&Cli::command());
}

/// The program and all commands below it, each with the words that call it.
fn all_commands() -> Vec<(String, clap::Command)> {
    let mut program = Cli::command();
    program.build();
    let mut found = Vec::new();
    let mut waiting = vec![("synod".to_owned(), program)];
    while let Some((path, command)) = waiting.pop() {
        for below in command.get_subcommands().filter(|it| it.get_name() != "help") {
            waiting.push((format!("{path} {}", below.get_name()), below.clone()));
        }
        found.push((path, command));
    }
    found
}

/// The words that no shown option may have in its name, each with the word to use.
const SYNONYMS: [(&str, &str); 7] = [
    ("alpha", "share"),
    ("amnesia", "wipe"),
    ("attacker", "share"),
    ("engine", "consensus"),
    ("kill", "crash"),
    ("peers", "nodes"),
    ("traitors", "byzantine"),
];

#[test]
fn no_command_shows_a_synonym_of_another_option() {
    for (path, command) in all_commands() {
        for name in command.get_arguments().filter_map(clap::Arg::get_long) {
            for (synonym, word) in SYNONYMS {
                let has_synonym = name.split('-').any(|part| part == synonym);
                assert!(!has_synonym, "`{path} --{name}` must say `{word}`");
            }
        }
    }
}

#[test]
fn every_option_that_chooses_an_engine_is_called_consensus() {
    let mut choosers = BTreeSet::new();
    for (_, command) in all_commands() {
        for option in command.get_arguments() {
            if option.get_possible_values().iter().any(|value| value.get_name() == "pbft") {
                choosers.extend(option.get_long().map(str::to_owned));
            }
        }
    }
    // `sim replay --swarm` chooses a generator of scenarios, and no engine for a given scenario.
    assert_eq!(Vec::from_iter(choosers), ["consensus", "swarm"]);
}

#[test]
fn a_fault_of_the_classics_has_the_same_name_on_a_network() {
    let program = Cli::command();
    let find = |name| program.find_subcommand(name).expect("the command exists");
    for name in ["crash", "delay", "loss", "omit", "partition", "pause", "wipe"] {
        assert!(find("classic").get_arguments().any(|it| it.get_long() == Some(name)), "{name}");
        assert!(find("fault").get_subcommands().any(|it| it.get_name() == name), "{name}");
    }
}

#[test]
fn an_adversary_has_the_same_name_from_the_start_and_as_a_fault() {
    let program = Cli::command();
    let fault = program.find_subcommand("fault").expect("the command exists");
    let mut turn = fault.find_subcommand("turn").expect("the command exists").clone();
    let help = turn.render_long_help().to_string();
    let words: BTreeSet<&str> = help.split([' ', ',', '\n']).collect();
    for name in ["grinder", "multi-minter", "saboteur", "selfish-miner", "silent"] {
        assert!(parses(&format!("up --adversary peer1={name}")), "{name}");
        assert!(parses(&format!("fault turn peer1 {name}")), "{name}");
        assert!(words.contains(name), "{name}: {help}");
    }
}

#[test]
fn no_command_or_option_has_a_second_name() {
    for (path, command) in all_commands() {
        assert_eq!(command.get_all_aliases().next(), None, "{path}");
        for option in command.get_arguments() {
            assert_eq!(option.get_all_aliases(), None, "{path} {option}");
        }
    }
}

/// The most options that a reader finds at a glance.
const OPTIONS_PER_HEADING_MAX: usize = 12;

#[test]
fn a_long_list_of_options_has_headings() {
    for (path, command) in all_commands() {
        let mut counts: BTreeMap<Option<&str>, usize> = BTreeMap::new();
        for option in command.get_arguments() {
            let is_built_in = matches!(option.get_long(), Some("help" | "version"));
            if !option.is_positional() && !option.is_hide_set() && !is_built_in {
                *counts.entry(option.get_help_heading()).or_default() += 1;
            }
        }
        for (heading, count) in counts {
            assert!(count <= OPTIONS_PER_HEADING_MAX, "`{path}`: {count} options in {heading:?}");
        }
    }
}

#[test]
fn the_version_names_the_commit_if_it_is_known() {
    let number = env!("CARGO_PKG_VERSION");
    let expected = match super::COMMIT {
        "unknown" => format!("synod {number}\n"),
        commit => format!("synod {number} ({commit})\n"),
    };
    assert_eq!(Cli::command().render_version(), expected);
}

#[test]
fn the_example_file_of_a_classic_takes_old_and_new_names() {
    let options = |classic: &str, text: &str| {
        let classic = synod_classics::find(classic).expect("the classic exists");
        let example = synod_classics::Example::parse(classic, text).expect("the file is valid");
        let setup = example.setup(1, false, &[]).expect("the options are valid");
        let effort =
            synod_classics::Effort { seeds: 0, jobs: 1, keeps_faults: true, must_fail: false };
        synod_classics::examine(&setup, effort, &|| false).options
    };
    for name in ["byzantine", "traitors"] {
        assert!(options("oral-messages", &format!("{name} = p2")).contains("--byzantine p2"));
    }
    for name in ["amnesia", "wipe"] {
        assert!(options("paxos", &format!("crash = p2\n{name}")).contains("--wipe"));
    }
}
