//! The names of behaviours on the command line. An adversary has the same name in
//! `synod fault turn` and in `synod up --adversary`. Scenarios and JSON name some behaviours with a
//! verb instead, such as `grind`.

use synod_node::config::{GRINDER, MULTI_MINTER, SABOTEUR, SELFISH_MINER};
use synod_peer::Behaviour;

/// The name that the command line shows.
pub const fn name(behaviour: Behaviour) -> &'static str {
    match behaviour {
        Behaviour::Accuse => "accuse",
        Behaviour::Corrupt => "corrupt",
        Behaviour::Deny => "deny",
        Behaviour::Exaggerate => "exaggerate",
        Behaviour::Grind => GRINDER,
        Behaviour::Hoard => "hoard",
        Behaviour::Honest => "honest",
        Behaviour::MultiMint => MULTI_MINTER,
        Behaviour::Mute => "silent",
        Behaviour::Repeat => "repeat",
        Behaviour::Sabotage => SABOTEUR,
        Behaviour::Selfish => SELFISH_MINER,
    }
}

/// The behaviour with this name, on the command line or in scenarios.
pub fn named(text: &str) -> Option<Behaviour> {
    let shown = ALL.into_iter().find(|behaviour| name(*behaviour) == text);
    shown.or_else(|| serde_json::from_value(text.into()).ok())
}

/// All behaviours, in the order of their names.
pub const ALL: [Behaviour; 12] = [
    Behaviour::Accuse,
    Behaviour::Corrupt,
    Behaviour::Deny,
    Behaviour::Exaggerate,
    Behaviour::Grind,
    Behaviour::Hoard,
    Behaviour::Honest,
    Behaviour::MultiMint,
    Behaviour::Repeat,
    Behaviour::Sabotage,
    Behaviour::Selfish,
    Behaviour::Mute,
];
