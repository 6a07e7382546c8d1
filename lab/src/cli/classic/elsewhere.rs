//! Protocols that users look for among the classics, but that run in whole networks.

use synod_consensus::engine;
use synod_dht::OverlayKind;
use synod_dht::plugin;

/// Other names that courses use, and ours.
const SYNONYMS: [(&str, &str); 18] = [
    ("avalanche", "snowman"),
    ("bitcoin", "pow"),
    ("blockchain", "pow"),
    ("casper", "slots"),
    ("dht", "chord"),
    ("epidemic", "gossip"),
    ("ethereum", "gasper"),
    ("flooding", "flood"),
    ("ghost", "gasper"),
    ("gnutella", "flood"),
    ("hot-stuff", "hotstuff"),
    ("kazaa", "superpeer"),
    ("lmd-ghost", "gasper"),
    ("nakamoto", "pow"),
    ("napster", "index"),
    ("proof-of-stake", "pos"),
    ("proof-of-work", "pow"),
    ("rumor", "rumour"),
];

/// What a protocol is and the commands that run it, if this program has it.
pub(super) fn hint(name: &str) -> Option<String> {
    let name = SYNONYMS.iter().find(|(other, _)| *other == name).map_or(name, |(_, ours)| ours);
    let name = OverlayKind::label_of(name);
    let search = format!("compare search --only mode={name}");
    let (kind, real, simulated) = match name {
        "chord" | "kademlia-lab" => ("an overlay", format!("--dht {name}"), search),
        "gossip" => (
            "how blocks and transactions travel",
            "--gossip gossipsub".to_owned(),
            "compare gossip".to_owned(),
        ),
        "gossipsub" => {
            ("a gossip protocol", format!("--gossip {name}"), "compare gossip".to_owned())
        }
        "rumour" => {
            return Some("it is a gossip protocol: `synod sim run rumour` simulates it".to_owned());
        }
        "kadcast" | "mesh" | "plumtree" => (
            "a gossip protocol",
            format!("--gossip {name}"),
            format!("swarm --gossip {name} --seeds 20"),
        ),
        _ if ["flood", "index", "superpeer"].contains(&name) || plugin::find(name).is_some() => {
            ("a search protocol", format!("--search {name}"), search)
        }
        _ => {
            engine::find(name)?;
            let simulated = format!("compare consensus --only consensus={name}");
            ("a consensus engine", format!("--consensus {name}"), simulated)
        }
    };
    Some(format!(
        "it is {kind}: `synod up {real}` runs it on real nodes, and `synod {simulated}` in the \
         simulator"
    ))
}
