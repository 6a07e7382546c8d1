//! What the adversaries of the engines do, in words.

use synod_consensus::engine::EngineType;
use synod_subprocess::protocols::Fingerprint;

/// What an adversary of an engine does. `None` for one that a user has written.
pub(super) fn describe(engine: &str, name: &str) -> Option<String> {
    if !EngineType::find(engine).is_some_and(EngineType::is_plugin) {
        let schema = synod_scenario::config::schema();
        let mut all = schema["$defs"]["Vice"]["oneOf"].as_array()?.iter();
        let text = all.find(|it| it["const"] == name)?["description"].as_str()?;
        return Some(text.replace('\n', " "));
    }
    let is_users = Fingerprint::of(engine).is_some();
    let mut all = OF_ALL_PLUGINS.iter().chain(OF_SOME_PLUGINS.iter().filter(|_| !is_users));
    all.find(|(known, _)| *known == name).map(|(_, text)| (*text).to_owned())
}

/// A plugin declares only the names of its adversaries.
const OF_ALL_PLUGINS: [(&str, &str); 4] = [
    ("replayer", "Follows each message with an old one to the same receiver."),
    ("silent", "Follows the chain, but neither votes nor makes blocks."),
    ("slow", "Is late by two fifths of the block time."),
    ("twins", "Runs twice with one key, and so equivocates."),
];

const OF_SOME_PLUGINS: [(&str, &str); 3] = [
    ("amnesiac", "Forgets its lock, and so prevotes for every proposal."),
    (
        "forker",
        "As the leader, builds on an older block, to drop those after it (Gai et al. 2021).",
    ),
    (
        "withholder",
        "Withholds its block, and with all other withholders the votes for it, to orphan the next \
         honest block (Schwarz-Schilling et al. 2021).",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_adversary_is_described_as_its_engine_has_it() {
        let _ = crate::cli::manual_tests::program::program();
        let slow = |engine| describe(engine, "slow").expect("all engines have it");
        assert!(slow("pbft").starts_with("As the primary, delays every proposal"));
        assert!(slow("jolteon").starts_with("Is late"));
        assert_eq!(describe("jolteon", "unknown"), None);
    }
}
