//! The names of behaviours on the command line. An adversary has the same name in
//! `synod fault turn` and in `synod up --adversary`. Scenarios and JSON name some behaviours with a
//! verb instead, such as `grind`.

use synod_node::config::{GRINDER, MULTI_MINTER, SABOTEUR, SELFISH_MINER};
use synod_scenario::config::PeerBehaviour;

/// The name that the command line shows.
pub const fn name(behaviour: PeerBehaviour) -> &'static str {
    match behaviour {
        PeerBehaviour::Accuse => "accuse",
        PeerBehaviour::Corrupt => "corrupt",
        PeerBehaviour::Deny => "deny",
        PeerBehaviour::Exaggerate => "exaggerate",
        PeerBehaviour::Grind => GRINDER,
        PeerBehaviour::Hoard => "hoard",
        PeerBehaviour::Honest => "honest",
        PeerBehaviour::MultiMint => MULTI_MINTER,
        PeerBehaviour::Mute => "silent",
        PeerBehaviour::Repeat => "repeat",
        PeerBehaviour::Sabotage => SABOTEUR,
        PeerBehaviour::Selfish => SELFISH_MINER,
    }
}

/// The behaviour with this name, on the command line or in scenarios.
pub fn named(text: &str) -> Option<PeerBehaviour> {
    let shown = ALL.into_iter().find(|behaviour| name(*behaviour) == text);
    shown.or_else(|| serde_json::from_value(text.into()).ok())
}

/// All behaviours, in the order of their names.
pub const ALL: [PeerBehaviour; 12] = [
    PeerBehaviour::Accuse,
    PeerBehaviour::Corrupt,
    PeerBehaviour::Deny,
    PeerBehaviour::Exaggerate,
    PeerBehaviour::Grind,
    PeerBehaviour::Hoard,
    PeerBehaviour::Honest,
    PeerBehaviour::MultiMint,
    PeerBehaviour::Repeat,
    PeerBehaviour::Sabotage,
    PeerBehaviour::Selfish,
    PeerBehaviour::Mute,
];
