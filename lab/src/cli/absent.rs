//! Names the nodes that are paused or stopped, and the command that brings them back.

use synod_localnet::description::NodeId;
use synod_localnet::network::Network;
use synod_localnet::process::PeerState;
use synod_text::list;

use super::context::Context;
use crate::shell::write_remark;

/// Notes the nodes that a view of the whole network lacks.
pub(super) fn note_left_out(context: &Context) {
    if let Ok(network) = context.network() {
        note(&network, &network.indices(), " and left out");
    }
}

/// Notes which of these nodes are paused or stopped. `effect` continues that sentence.
pub(super) fn note(network: &Network, indices: &[NodeId], effect: &str) {
    let mut paused = Vec::new();
    let mut stopped = Vec::new();
    for &index in indices {
        let name = network.nodes()[index].name.as_str();
        match network.state(index) {
            PeerState::Paused { .. } => paused.push(name),
            // The state of a node on a failed machine is unknown.
            PeerState::Stopped if network.check_machine(index).is_ok() => stopped.push(name),
            PeerState::Ready(_) | PeerState::Starting { .. } | PeerState::Stopped => {}
        }
    }
    let stopped = sentence(&stopped, &format!("stopped{effect}"), "synod fault restart");
    for text in paused_line(&paused, effect).into_iter().chain(stopped) {
        write_remark("note", &text);
    }
}

/// Says that these nodes are paused. `None` if there are none.
pub(super) fn paused_line(names: &[&str], effect: &str) -> Option<String> {
    sentence(names, &format!("paused{effect}"), "synod fault resume")
}

fn sentence(names: &[&str], state: &str, command: &str) -> Option<String> {
    let (verb, pronoun) = match names {
        [] => return None,
        [_] => ("is", "it"),
        _ => ("are", "them"),
    };
    let subject = list(names, "and");
    Some(format!("{subject} {verb} {state}; `{command} {}` brings {pronoun} back", names.join(",")))
}
