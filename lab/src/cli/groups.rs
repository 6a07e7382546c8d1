//! The groups in which `synod --help` lists the commands. clap itself has one list only.

/// Commands that the help lists under one heading.
pub(super) struct Group {
    pub(super) heading: &'static str,
    /// Whether the commands work on the network in `--dir`.
    pub(super) uses_network: bool,
    pub(super) commands: &'static [&'static str],
}

pub(super) const GROUPS: [Group; 8] = [
    Group {
        heading: "Network",
        uses_network: true,
        commands: &[
            "up",
            "down",
            "reset",
            "switch",
            "snapshot",
            "status",
            "view",
            "wait",
            "logs",
            "node",
            "validator",
            "invite",
            "join",
            "fault",
            "load",
            "scenario",
        ],
    },
    Group {
        heading: "Ledger",
        uses_network: true,
        commands: &["wallet", "tx", "fund", "stake", "block", "chain", "mempool"],
    },
    Group { heading: "Blocks on demand", uses_network: true, commands: &["mine", "reorg", "time"] },
    Group {
        heading: "Overlays",
        uses_network: true,
        commands: &["put", "find", "files", "peers", "overlay"],
    },
    Group { heading: "Attacks", uses_network: true, commands: &["attack", "merchant"] },
    Group {
        heading: "Simulation",
        uses_network: false,
        commands: &["sim", "swarm", "classic", "tour"],
    },
    Group {
        heading: "Experiments",
        uses_network: false,
        commands: &["compare", "run", "report", "diff", "bench"],
    },
    Group {
        heading: "Other",
        uses_network: false,
        commands: &["new", "conformance", "completions", "man-pages", "help"],
    },
];

/// Returns clap's template for the help of `program`, with the groups in place of its list.
pub(super) fn help_template(program: &clap::Command) -> String {
    let header = program.get_styles().get_header();
    let literal = program.get_styles().get_literal();
    let names = GROUPS.iter().flat_map(|group| group.commands);
    let width = names.map(|name| name.len()).max().unwrap_or_default();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for Group { heading, commands, .. } in GROUPS {
        template += &format!("{header}{heading}:{header:#}\n");
        for name in commands {
            let about = program.find_subcommand(name).and_then(clap::Command::get_about);
            let about = about.map_or_else(|| HELP_ABOUT.to_owned(), ToString::to_string);
            let padding = " ".repeat(width - name.len());
            template += &format!("  {literal}{name}{literal:#}{padding}  {about}\n");
        }
        template.push('\n');
    }
    template + &format!("{header}Options:{header:#}\n{{options}}{{after-help}}")
}

/// The description of `help`, which clap adds to the commands only when it parses.
const HELP_ABOUT: &str = "Print this message, or the help of a command";

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;
    use crate::cli::{definition, parse};

    fn help(line: &str) -> clap::builder::StyledStr {
        let arguments: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        parse(&arguments).expect_err("clap returns help as an error").render()
    }

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let mut program = definition();
        program.build();
        let mut defined: Vec<&str> = program
            .get_subcommands()
            .filter(|it| !it.is_hide_set())
            .map(clap::Command::get_name)
            .collect();
        let mut grouped: Vec<&str> =
            GROUPS.iter().flat_map(|group| group.commands).copied().collect();
        defined.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, defined);
    }

    #[test]
    fn the_whole_help_shows_the_groups_the_options_and_the_example() {
        for line in ["synod --help", "synod help"] {
            let text = help(line).to_string();
            for part in [
                "\nUsage: synod [OPTIONS] <COMMAND>\n\nNetwork:\n  up           Start a network",
                "\n\nOther:\n  new          Create a crate",
                "\n\nOptions:\n      --dir <DIR>",
                "\n\nExample:\n",
            ] {
                assert!(text.contains(part), "`{line}` must show {part:?}: {text}");
            }
            assert!(!text.contains("Commands:"), "{text}");
        }
    }

    #[test]
    fn a_group_has_the_style_of_other_headings() {
        let program = definition();
        let header = program.get_styles().get_header();
        let text = help("synod --help").ansi().to_string();
        assert!(text.contains(&format!("{header}Ledger:{header:#}")), "{text}");
    }

    #[test]
    fn a_command_lists_its_own_subcommands_without_groups() {
        let text = help("synod wallet --help").to_string();
        assert!(text.contains("\nCommands:\n  new "), "{text}");
        assert!(!text.contains("Network:"), "{text}");
    }
}
