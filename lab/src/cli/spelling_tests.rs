//! Tests that a thing has one name and a name one meaning in all commands, and that earlier
//! spellings work but are not shown.

use std::collections::{BTreeMap, BTreeSet};

use clap::{CommandFactory as _, Parser as _};

use super::Cli;

/// An option that has another name than in earlier releases.
struct Renamed {
    command: &'static str,
    /// The arguments that the command requires.
    required: &'static str,
    old: &'static str,
    new: &'static str,
    /// Empty for a flag.
    value: &'static str,
}

const RENAMED: [Renamed; 23] = [
    Renamed {
        command: "attack selfish-mining",
        required: "--sim",
        old: "alpha",
        new: "share",
        value: "0.2,0.3",
    },
    Renamed {
        command: "attack selfish-mining",
        required: "",
        old: "from",
        new: "to",
        value: "bob",
    },
    Renamed { command: "bench sync", required: "", old: "full", new: "full-blocks", value: "7" },
    Renamed { command: "classic", required: "paxos", old: "amnesia", new: "wipe", value: "" },
    Renamed {
        command: "classic",
        required: "slush",
        old: "traitors",
        new: "byzantine",
        value: "2",
    },
    Renamed { command: "classic", required: "", old: "check", new: "history", value: "a.csv" },
    Renamed { command: "compare", required: "load", old: "record", new: "record-pages", value: "" },
    Renamed { command: "compare", required: "load", old: "runs", new: "results", value: "here" },
    Renamed {
        command: "merchant",
        required: "--address bob",
        old: "attacker-share",
        new: "share",
        value: "0.2",
    },
    Renamed { command: "report", required: "here", old: "record", new: "record-pages", value: "" },
    Renamed { command: "run", required: "a.toml", old: "record", new: "record-pages", value: "" },
    Renamed { command: "run", required: "a.toml", old: "runs", new: "results", value: "here" },
    Renamed {
        command: "sim run",
        required: "forks",
        old: "seeds",
        new: "seed-range",
        value: "1..3",
    },
    Renamed { command: "sim run", required: "forks", old: "peers", new: "nodes", value: "7" },
    Renamed {
        command: "sim run",
        required: "forks",
        old: "trace-peers",
        new: "trace-nodes",
        value: "1",
    },
    Renamed {
        command: "sim replay",
        required: "forks --seed 1",
        old: "peers",
        new: "nodes",
        value: "7",
    },
    Renamed {
        command: "sim replay",
        required: "forks --seed 1",
        old: "trace-peers",
        new: "trace-nodes",
        value: "1",
    },
    Renamed {
        command: "sim shrink",
        required: "forks --seed 1",
        old: "peers",
        new: "nodes",
        value: "7",
    },
    Renamed { command: "swarm", required: "", old: "engine", new: "consensus", value: "pbft" },
    Renamed { command: "swarm", required: "", old: "from", new: "first-seed", value: "7" },
    Renamed { command: "up", required: "", old: "from", new: "copy-of", value: "other" },
    Renamed { command: "up", required: "", old: "light", new: "light-clients", value: "1" },
    Renamed { command: "up", required: "", old: "light-peers", new: "light-clients", value: "1" },
];

/// Returns all that a command line sets, as text.
fn parse(line: &str) -> Result<String, clap::error::ErrorKind> {
    let parsed = Cli::try_parse_from(["synod"].into_iter().chain(line.split_whitespace()));
    parsed.map(|cli| format!("{cli:?}")).map_err(|error| error.kind())
}

#[test]
fn an_old_spelling_sets_what_the_new_one_sets() {
    for Renamed { command, required, old, new, value } in RENAMED {
        let line = format!("{command} {required}");
        let expected = parse(&format!("{line} --{new} {value}"));
        assert!(expected.is_ok(), "{line} --{new}: {expected:?}");
        assert_ne!(parse(&line), expected, "{line} --{new} must have an effect");
        assert_eq!(parse(&format!("{line} --{old} {value}")), expected);
        if !value.is_empty() {
            assert_eq!(parse(&format!("{line} --{old}={value}")), expected);
        }
    }
}

#[test]
fn an_old_spelling_has_the_conflicts_of_the_new_one() {
    for line in [
        "attack selfish-mining --sim --from bob",
        "classic --all --check a.csv",
        "run a.toml --real --record",
        "run --resume there --runs here",
        "sim run forks --seed 1 --seeds 1..3",
        "swarm --overlay chord --engine pow",
        "up --nodes 3 --from other",
        "up --scenario forks --light-peers 1",
    ] {
        assert_eq!(parse(line), Err(clap::error::ErrorKind::ArgumentConflict), "{line}");
    }
}

#[test]
fn help_completions_and_man_pages_show_only_the_new_spelling() {
    let mut program = Cli::command();
    program.build();
    for Renamed { command: path, old, new, .. } in RENAMED {
        let command = path.split(' ').fold(&program, |command, name| {
            command.find_subcommand(name).expect("the command exists")
        });
        let mut completions = Vec::new();
        clap_complete::generate(
            clap_complete::Shell::Bash,
            &mut command.clone(),
            command.get_name(),
            &mut completions,
        );
        let mut man_page = Vec::new();
        clap_mangen::Man::new(command.clone())
            .render(&mut man_page)
            .expect("a vector can be written");
        for text in [
            command.clone().render_long_help().to_string(),
            String::from_utf8_lossy(&completions).into_owned(),
            String::from_utf8_lossy(&man_page).replace("\\-", "-"),
        ] {
            let words: BTreeSet<&str> =
                text.split(|c: char| !c.is_alphanumeric() && c != '-').collect();
            // In a man page, the name of a font precedes the option.
            let shows = |name: &str| words.iter().any(|word| word.ends_with(&format!("--{name}")));
            assert!(shows(new), "{path} must show --{new}: {text}");
            assert!(!shows(old), "{path} must not show --{old}: {text}");
        }
    }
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
    assert!(parse("fault crash peer1").is_ok());
    assert_eq!(parse("fault kill peer1"), parse("fault crash peer1"));
}

#[test]
fn an_adversary_has_the_same_name_from_the_start_and_as_a_fault() {
    let program = Cli::command();
    let fault = program.find_subcommand("fault").expect("the command exists");
    let mut turn = fault.find_subcommand("turn").expect("the command exists").clone();
    let help = turn.render_long_help().to_string();
    let words: BTreeSet<&str> = help.split([' ', ',', '\n']).collect();
    for (old, new) in [
        ("grind", "grinder"),
        ("multi-mint", "multi-minter"),
        ("mute", "silent"),
        ("sabotage", "saboteur"),
        ("selfish", "selfish-miner"),
    ] {
        assert!(parse(&format!("up --adversary peer1={new}")).is_ok(), "{new}");
        let expected = parse(&format!("fault turn peer1 {new}"));
        assert!(expected.is_ok(), "{new}");
        assert_eq!(parse(&format!("fault turn peer1 {old}")), expected);
        assert!(words.contains(new) && !words.contains(old), "{new}: {help}");
    }
}

#[test]
fn every_hidden_spelling_of_an_option_is_tested() {
    for (path, command) in all_commands() {
        for option in command.get_arguments() {
            assert!(option.get_visible_aliases().is_none_or(|it| it.is_empty()), "{path} {option}");
            for alias in option.get_all_aliases().unwrap_or_default() {
                let is_listed =
                    |it: &Renamed| path == format!("synod {}", it.command) && it.old == alias;
                assert!(RENAMED.iter().any(is_listed), "add `{path} --{alias}` to RENAMED");
            }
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
