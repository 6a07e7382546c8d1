//! Tips for command lines that people often try, and for which clap's guess would mislead.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue};

/// What to write in place of the argument that clap has refused.
pub(super) fn of(error: &clap::Error, arguments: &[OsString]) -> Option<String> {
    let refused = error.get(ContextKind::InvalidSubcommand).or(error.get(ContextKind::InvalidArg));
    let ContextValue::String(refused) = refused? else { return None };
    let is_in = |command: &[&str]| arguments.windows(command.len()).any(|words| words == command);
    let is_first = arguments.get(1).is_some_and(|first| first == refused.as_str());
    let is_number = refused.parse::<u64>().is_ok();
    Some(match refused.as_str() {
        "start" if is_first => "`synod up` starts a network".to_owned(),
        "stop" if is_first => "`synod down` stops a network".to_owned(),
        "--consensus" | "--engine" | "--load" | "--nodes" if is_in(&["compare"]) => {
            format!(
                "a comparison has axes instead, such as `--only {}=VALUES`",
                refused.trim_start_matches('-')
            )
        }
        "--engine" if is_in(&["swarm"]) || is_in(&["up"]) => "write `--consensus`".to_owned(),
        "--peers" if is_in(&["sim"]) || is_in(&["up"]) => "write `--nodes`".to_owned(),
        "--seeds" if is_in(&["sim", "run"]) => "write `--seed-range A..B`".to_owned(),
        "--traitors" if is_in(&["classic"]) => "write `--byzantine`".to_owned(),
        "create" if is_in(&["wallet"]) => "`synod wallet new` creates one".to_owned(),
        "kill" if is_in(&["fault"]) => "`synod fault crash` kills nodes".to_owned(),
        "restore" if is_in(&["snapshot"]) => "`synod snapshot revert` goes back to one".to_owned(),
        height if is_number && is_in(&["block", height]) => {
            format!("write `synod block show {height}`")
        }
        depth if is_number && is_in(&["reorg", depth]) => {
            format!("write `synod reorg --depth {depth}`")
        }
        side if is_in(&["fault", "partition"]) && !side.starts_with(['-', '<']) => {
            "the sides are one argument: `synod fault partition 'peer1,peer2|rest'`".to_owned()
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tip(line: &str) -> Option<String> {
        let arguments = Vec::from_iter(line.split(' ').map(OsString::from));
        of(&crate::cli::parse(&arguments).expect_err("the line is wrong"), &arguments)
    }

    #[test]
    fn a_common_mistake_gets_the_command_that_was_meant() {
        for (line, expected) in [
            ("synod start", "`synod up`"),
            ("synod stop", "`synod down`"),
            ("synod compare consensus --nodes 4", "`--only nodes=VALUES`"),
            ("synod swarm --engine pbft", "`--consensus`"),
            ("synod sim run forks --peers 5", "`--nodes`"),
            ("synod sim run forks --seeds 1..3", "`--seed-range A..B`"),
            ("synod classic paxos --traitors 1", "`--byzantine`"),
            ("synod wallet create zoe", "`synod wallet new`"),
            ("synod fault kill peer1", "`synod fault crash`"),
            ("synod snapshot restore a", "`synod snapshot revert`"),
            ("synod block 3", "`synod block show 3`"),
            ("synod reorg 2", "`synod reorg --depth 2`"),
            ("synod fault partition peer1,peer2 peer3", "'peer1,peer2|rest'"),
        ] {
            assert!(tip(line).is_some_and(|tip| tip.contains(expected)), "{line}");
        }
        for line in ["synod node start", "synod block show 3 4", "synod fault partition a|b --nope"]
        {
            assert_eq!(tip(line), None, "{line}");
        }
    }
}
