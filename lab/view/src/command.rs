//! What the page can ask of a network, and how it is said in words and in a scenario.

mod devnet;

use std::collections::BTreeMap;

use serde::Deserialize;
use synod_consensus::engine;
use synod_localnet::description::NodeId;
use synod_localnet::description::selection::selection;
use synod_peer::Behaviour;
use synod_scenario::config::{Action, PeerSelection, Switch, Tail};
use synod_sim::model::Span;

use self::devnet::Order;
use crate::record::CONFIRMATIONS_MAX;

/// The body of `POST /v1/commands`. Nodes are named by their index.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Command {
    Attack {
        strategy: String,
        share: f64,
        confirmations: u64,
        tries: u64,
    },
    Behave {
        nodes: Vec<usize>,
        behaviour: Behaviour,
    },
    /// Cuts the nodes off from all others.
    Cut {
        nodes: Vec<usize>,
    },
    Delay {
        nodes: Vec<usize>,
        delay_ms: u32,
    },
    Devnet {
        order: Order,
    },
    Heal,
    Kill {
        nodes: Vec<usize>,
    },
    Link {
        nodes: [usize; 2],
        cut: bool,
        delay_ms: u32,
        loss: f64,
    },
    Lose {
        nodes: Vec<usize>,
        loss: f64,
    },
    /// Lets a simulation run at this factor on real time.
    Pace {
        speed: f64,
    },
    Pause {
        nodes: Vec<usize>,
    },
    /// In a simulation, any wallet sends it.
    Pay {
        node: usize,
        from: String,
        to: String,
        amount: String,
    },
    Restart {
        nodes: Vec<usize>,
    },
    Resume {
        nodes: Vec<usize>,
    },
    Search {
        node: usize,
        words: String,
    },
    /// Begins a new era.
    Switch {
        engine: String,
    },
}

/// The maximum number of attacks of one command.
const TRIES_MAX: u64 = 100;
const SPEED_MAX: f64 = 1e6;
/// More nodes are counted, not named.
const NAMED_MAX: usize = 6;

impl Command {
    /// The nodes that the command names.
    pub(crate) fn nodes(&self) -> &[usize] {
        match self {
            Self::Attack { .. } | Self::Heal | Self::Pace { .. } | Self::Switch { .. } => &[],
            Self::Behave { nodes, .. } | Self::Delay { nodes, .. } | Self::Lose { nodes, .. } => {
                nodes
            }
            Self::Cut { nodes } | Self::Kill { nodes } | Self::Pause { nodes } => nodes,
            Self::Restart { nodes } | Self::Resume { nodes } => nodes,
            Self::Link { nodes, .. } => nodes,
            Self::Devnet { order } => order.nodes(),
            Self::Pay { node, .. } | Self::Search { node, .. } => std::slice::from_ref(node),
        }
    }

    /// Like [`nodes`](Self::nodes), to change them.
    pub(crate) fn nodes_mut(&mut self) -> &mut [usize] {
        match self {
            Self::Attack { .. } | Self::Heal | Self::Pace { .. } | Self::Switch { .. } => &mut [],
            Self::Behave { nodes, .. } | Self::Delay { nodes, .. } | Self::Lose { nodes, .. } => {
                nodes
            }
            Self::Cut { nodes } | Self::Kill { nodes } | Self::Pause { nodes } => nodes,
            Self::Restart { nodes } | Self::Resume { nodes } => nodes,
            Self::Link { nodes, .. } => nodes,
            Self::Devnet { order } => order.nodes_mut(),
            Self::Pay { node, .. } | Self::Search { node, .. } => std::slice::from_mut(node),
        }
    }

    /// Checks the command for a network of this many nodes.
    pub(crate) fn check(&self, node_count: usize) -> Result<(), String> {
        let require =
            |is_met: bool, message: &str| if is_met { Ok(()) } else { Err(message.to_owned()) };
        let names_nodes = match self {
            Self::Attack { .. } | Self::Heal | Self::Pace { .. } | Self::Switch { .. } => false,
            Self::Devnet { order } => matches!(order, Order::RemoveNodes { .. }),
            _ => true,
        };
        require(!names_nodes || !self.nodes().is_empty(), "choose a node first")?;
        require(
            self.nodes().iter().all(|node| *node < node_count),
            "the network has no such node",
        )?;
        match self {
            Self::Attack { share, confirmations, tries, .. } => {
                require(
                    *share > 0.0 && *share < 1.0,
                    "the attacker's share must be above 0 and below 100 %",
                )?;
                require(
                    *confirmations <= CONFIRMATIONS_MAX,
                    &format!("at most {CONFIRMATIONS_MAX} confirmations"),
                )?;
                require(
                    (1..=TRIES_MAX).contains(tries),
                    &format!("1 to {TRIES_MAX} tries are possible"),
                )
            }
            Self::Cut { nodes } => {
                require(nodes.len() < node_count, "leave at least one node on the other side")
            }
            Self::Link { nodes: [one, other], .. } if one == other => {
                Err("a link has two different nodes".to_owned())
            }
            Self::Link { loss, .. } | Self::Lose { loss, .. } => {
                require((0.0..=1.0).contains(loss), "the loss must be from 0 to 100 %")
            }
            Self::Pace { speed } => {
                require((0.0..=SPEED_MAX).contains(speed), "this speed is out of range")
            }
            Self::Search { words, .. } => {
                require(words.contains(char::is_alphanumeric), "enter a word to search for")
            }
            Self::Switch { engine } => {
                require(engine::find(engine).is_some(), "there is no such engine")
            }
            _ => Ok(()),
        }
    }

    /// What the command means. `name` returns the name of a node.
    pub(crate) fn text(&self, name: impl Fn(usize) -> String) -> String {
        let names: Vec<String> = self.nodes().iter().map(|node| name(*node)).collect();
        let who = if names.len() > NAMED_MAX {
            format!("{} nodes", names.len())
        } else {
            names.join(", ")
        };
        let percent = |share: &f64| (share * 1_000.0).round() / 10.0;
        match self {
            Self::Attack { strategy, .. } => format!("Start a double spend: {strategy}"),
            Self::Behave { behaviour, .. } => {
                format!("Give {who} the behaviour “{}”", behaviour_name(*behaviour))
            }
            Self::Cut { .. } => format!("Cut off {who}"),
            Self::Delay { delay_ms, .. } => format!("Delay {who} by {delay_ms} ms"),
            Self::Devnet { order } => order.text(&who),
            Self::Heal => "Heal the network".to_owned(),
            Self::Kill { .. } => format!("Kill {who}"),
            Self::Link { cut: true, .. } => format!("Cut the link {who}"),
            Self::Link { delay_ms, loss, .. } => {
                format!("Link {who}: {delay_ms} ms, {} % loss", percent(loss))
            }
            Self::Lose { loss, .. } => format!("Let {who} lose {} %", percent(loss)),
            Self::Pace { speed } => format!("Run at {speed} times real time"),
            Self::Pause { .. } => format!("Pause {who}"),
            Self::Pay { .. } => format!("Send a transaction at {who}"),
            Self::Restart { .. } => format!("Restart {who}"),
            Self::Resume { .. } => format!("Resume {who}"),
            Self::Search { words, .. } => format!("Search from {who} for “{words}”"),
            Self::Switch { engine } => format!("Switch the consensus to {engine}"),
        }
    }

    /// The actions that the command is another way to write, at this time.
    pub(crate) fn actions(&self, at: Span) -> Vec<Action> {
        let peers = selection(&Vec::from_iter(self.nodes().iter().copied().map(NodeId)));
        let millis = |delay_ms: u32| Span::from_millis(delay_ms.into());
        let crash = |peers| Action::Crash { at, peers, tail: Tail::Kept };
        match *self {
            Self::Behave { behaviour, .. } => vec![Action::Turn { at, peers, behaviour }],
            Self::Cut { .. } => vec![Action::Partition { at, sides: vec![peers] }],
            Self::Delay { delay_ms, .. } => {
                vec![Action::Delay { at, peers, delay: millis(delay_ms), jitter: Span::ZERO }]
            }
            Self::Heal => vec![Action::Repair { at, peers: PeerSelection::All }],
            Self::Kill { .. } => vec![crash(peers)],
            Self::Link { cut, delay_ms, loss, .. } => {
                vec![Action::Link { at, peers, cut, delay: millis(delay_ms), loss }]
            }
            Self::Lose { loss, .. } => vec![Action::Loss { at, peers, share: loss }],
            Self::Pause { .. } => vec![Action::Pause { at, peers }],
            Self::Restart { .. } => vec![crash(peers.clone()), Action::Start { at, peers }],
            Self::Resume { .. } => vec![Action::Resume { at, peers }],
            Self::Switch { ref engine } => {
                let switch = Switch { at, engine: Some(engine.clone()), ..Switch::default() };
                vec![Action::Switch(Box::new(switch))]
            }
            Self::Attack { .. }
            | Self::Devnet { .. }
            | Self::Pace { .. }
            | Self::Pay { .. }
            | Self::Search { .. } => Vec::new(),
        }
    }
}

/// Actions as a scenario file has them, if there are any.
pub(crate) fn actions_text(actions: &[Action]) -> Option<String> {
    if actions.is_empty() {
        return None;
    }
    toml::to_string(&BTreeMap::from([("actions", actions)])).ok()
}

/// The name of a behaviour in scenarios.
fn behaviour_name(behaviour: Behaviour) -> String {
    serde_json::json!(behaviour).as_str().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use synod_scenario::Scenario;

    use super::*;

    fn parse(text: &str) -> Command {
        serde_json::from_str(text).expect("a command")
    }

    #[test]
    fn the_actions_of_all_faults_make_a_valid_scenario() {
        let commands = ["cut", "kill", "pause", "restart", "resume"]
            .map(|name| format!(r#"{{"do":"{name}","nodes":[0,2]}}"#));
        let others = [
            r#"{"do":"heal"}"#,
            r#"{"do":"delay","nodes":[1],"delay_ms":30}"#,
            r#"{"do":"link","nodes":[1,2],"cut":false,"delay_ms":30,"loss":0.5}"#,
            r#"{"do":"lose","nodes":[1],"loss":1}"#,
            r#"{"do":"behave","nodes":[1],"behaviour":"mute"}"#,
        ];
        let all = commands.iter().map(String::as_str).chain(others);
        let text_of = |text| actions_text(&parse(text).actions(Span::from_millis(1_500)));
        let actions: Vec<String> = all.map(|text| text_of(text).expect("an action")).collect();
        let scenario = synod_scenario::bundled::text("pow-small").expect("a bundled scenario");
        let text = [scenario, &actions.join("\n")].join("\n");
        assert_eq!(
            Scenario::parse(&text)
                .map(|scenario| scenario.actions.len())
                .map_err(|error| error.to_string()),
            Ok(11)
        );
    }

    #[test]
    fn impossible_commands_are_refused_with_a_reason() {
        for (text, expected) in [
            (r#"{"do":"kill","nodes":[]}"#, "choose a node first"),
            (r#"{"do":"kill","nodes":[2]}"#, "the network has no such node"),
            (r#"{"do":"cut","nodes":[0,1]}"#, "leave at least one node on the other side"),
            (r#"{"do":"lose","nodes":[0],"loss":1.5}"#, "the loss must be from 0 to 100 %"),
            (r#"{"do":"search","node":0,"words":" -- "}"#, "enter a word to search for"),
            (r#"{"do":"switch","engine":"--help"}"#, "there is no such engine"),
            (r#"{"do":"pace","speed":-1}"#, "this speed is out of range"),
        ] {
            assert_eq!(parse(text).check(2), Err(expected.to_owned()));
        }
    }
}
