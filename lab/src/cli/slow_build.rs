//! The note that a build without optimisation gives before commands that need speed.

use clap::ArgMatches;

pub(super) const NOTE: &str = "\
this build is not optimised, so it simulates slowly and measures its own slowness
for a fast one, run in synod's checkout: cargo install --path lab --locked";

/// Whether a command line measures time, or may simulate for long.
pub(super) fn needs_speed(matches: &ArgMatches) -> bool {
    let Some((command, arguments)) = matches.subcommand() else { return false };
    match (command, arguments.subcommand()) {
        ("bench" | "conformance" | "load" | "swarm" | "tour", _)
        | ("attack", Some(("search", _)))
        | ("sim", Some(("replay" | "run" | "shrink", _))) => true,
        ("attack", Some((_, attack))) => has_flag(attack, "sim"),
        ("classic", _) => arguments.contains_id("name"),
        ("compare" | "run", _) => !has_flag(arguments, "print"),
        _ => false,
    }
}

fn has_flag(arguments: &ArgMatches, id: &str) -> bool {
    matches!(arguments.try_get_one(id), Ok(Some(true)))
}

#[cfg(test)]
mod tests {
    use crate::cli::parse;

    #[test]
    fn only_commands_that_measure_or_simulate_need_speed() {
        for (line, expected) in [
            ("synod attack double-spend", false),
            ("synod attack double-spend --sim", true),
            ("synod bench all", true),
            ("synod classic", false),
            ("synod classic paxos", true),
            ("synod compare consensus", true),
            ("synod compare consensus --print", false),
            ("synod load --rate max --duration 10s", true),
            ("synod sim list", false),
            ("synod sim run pow-small", true),
            ("synod swarm", true),
            ("synod tx send --from alice --to bob --amount 1", false),
            ("synod up", false),
        ] {
            let arguments = Vec::from_iter(line.split(' ').map(Into::into));
            assert_eq!(parse(&arguments).expect(line).needs_speed, expected, "{line}");
        }
    }

    #[test]
    fn the_note_names_the_command_of_the_readme() {
        let (_, command) = super::NOTE.rsplit_once(": ").expect("it ends with a command");
        let readme = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../README.md"));
        assert!(readme.expect("it can be read").contains(command));
    }
}
