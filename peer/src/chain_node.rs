//! [`ChainNode`]: the part of a peer that stores the chain, either all of it (a full node) or its
//! headers (a light node).

use alloc::boxed::Box;
use alloc::sync::Arc;

use synod_consensus::light::{self, Light};
use synod_consensus::{Chain, ChainTip, Command, Record, Replica, SafetyViolation};
use synod_ledger::BlockTree;
use synod_machine::{Input, Key, PeerId, Protocol};

/// The parameters of a chain node.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "it is used once for each start of a peer")]
pub enum ChainNodeParams {
    /// Stores all blocks and the unspent outputs.
    Full(synod_consensus::Params),
    /// Stores headers only.
    Light(light::Params),
}

/// The part of a peer that stores the chain.
#[derive(Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "most nodes are full, and an indirection would slow down each step"
)]
pub enum ChainNode {
    /// Stores all blocks and the unspent outputs.
    Full(Replica),
    /// Stores headers only.
    Light(Box<Light>),
}

impl ChainNode {
    pub(crate) fn restore(
        params: ChainNodeParams,
        disk: impl Iterator<Item = (Key, Record)>,
    ) -> Self {
        match params {
            ChainNodeParams::Full(params) => Self::Full(Replica::restore(params, disk)),
            ChainNodeParams::Light(params) => Self::Light(Box::new(Light::restore(params, disk))),
        }
    }

    /// The chain that the node belongs to.
    pub const fn chain(&self) -> &Arc<Chain> {
        match self {
            Self::Full(replica) => replica.chain(),
            Self::Light(light) => light.chain(),
        }
    }

    /// All known headers, as a tree.
    pub const fn tree(&self) -> &BlockTree {
        match self {
            Self::Full(replica) => replica.tree(),
            Self::Light(light) => light.tree(),
        }
    }

    /// The best tip that a neighbour is known to have: the neighbour announced the tip, or sent the
    /// block. Light neighbours announce no tips.
    pub fn tip_of(&self, peer: PeerId) -> Option<ChainTip> {
        match self {
            Self::Full(replica) => replica.claim(peer),
            Self::Light(light) => light.claim(peer),
        }
    }

    /// Two certified blocks of the same height, if the node has seen such a violation and stopped.
    pub fn violation(&self) -> Option<&SafetyViolation> {
        match self {
            Self::Full(replica) => replica.violation(),
            Self::Light(light) => light.violation(),
        }
    }

    /// Whether the state of the node is that of its best block. A full node may still be loading
    /// blocks from disk. For a light node this is always true.
    pub fn is_settled(&self) -> bool {
        match self {
            Self::Full(replica) => replica.is_settled(),
            Self::Light(_) => true,
        }
    }

    pub(crate) fn check(&self) {
        match self {
            Self::Full(replica) => replica.check(),
            Self::Light(light) => light.check(),
        }
    }
}

/// Converts an input of a full node to one of a light node. Returns `None` for inputs that only
/// full nodes have: their timers, and commands about loading and making blocks.
pub(crate) fn to_light_input(input: Input<Replica>) -> Option<Input<Light>> {
    Some(match input {
        Input::Command(Command::Authenticated { peer, key }) => {
            Input::Command(light::Command::Authenticated { peer, key })
        }
        Input::Command(Command::Gossip { id, from, item }) => {
            Input::Command(light::Command::Gossip { id, from, item })
        }
        Input::Command(Command::Submit { ticket, tx }) => {
            Input::Command(light::Command::Submit { ticket, tx })
        }
        Input::Command(
            Command::Greet(_)
            | Command::Loaded { .. }
            | Command::Mined { .. }
            | Command::Misbehave(_)
            | Command::MoreFollows(_)
            | Command::OnDemand(_)
            | Command::SetMiner(_)
            | Command::SuspendMinting(_),
        )
        | Input::Timer(_) => return None,
        Input::Message { from, message } => Input::Message { from, message },
        Input::PeerDown(peer) => Input::PeerDown(peer),
        Input::PeerUp(peer) => Input::PeerUp(peer),
    })
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use alloc::vec::Vec;

    use synod_consensus::{Message as ReplicaMessage, Solution};
    use synod_machine::{Effect, Host, Reject, Time, Wire};

    use super::*;
    use crate::tests::{chain, params, submit};
    use crate::{Command as PeerCommand, Event, Message, Params, Peer};

    #[test]
    fn a_light_peer_accepts_payments_but_serves_no_blocks() {
        let light = light::Params::new(chain(), light::Limits::default())
            .expect("the chain uses proof of work");
        let params = Params { keeper: ChainNodeParams::Light(light), ..params() };
        let now = Time::from_secs(1);
        let mut host = Host::start(Peer::restore(params, core::iter::empty()), now, |_| {});
        let message =
            |message| Input::Message { from: PeerId(4), message: Message::Replica(message) };
        let mined = Command::Mined { job: 0, seen: Solution::Declared { draw: 1 } };
        let inputs = [
            Input::PeerUp(PeerId(4)),
            message(ReplicaMessage::GetBlocks(vec![chain().id()])),
            message(ReplicaMessage::Headers(vec![])),
            Input::Command(PeerCommand::Replica(mined)),
            Input::Command(submit()),
        ];
        let mut sent = Vec::new();
        let mut rejects = Vec::new();
        let mut events = Vec::new();
        for input in inputs {
            host.step(now, input, |effect| match effect {
                Effect::Send { to, message } => sent.push((to, message.kind())),
                Effect::Reject { peer, reason } => rejects.push((peer, reason)),
                Effect::Emit(event) => events.push(event),
                Effect::Broadcast { .. } | Effect::Cancel(_) | Effect::Set { .. } => {}
                Effect::Forget(_) | Effect::Persist { .. } => {}
            });
        }
        assert_eq!(
            sent,
            [(PeerId(4), "missing")],
            "a light peer must report the missing block and announce no tip"
        );
        assert_eq!(rejects, [(PeerId(4), Reject::Unsolicited)]);
        assert!(
            matches!(
                events[..],
                [Event::Replica(synod_consensus::Event::Submitted { result: Ok(_), .. })]
            ),
            "{events:?}"
        );
        assert!(host.next_deadline().is_some(), "a timer must be set to send the payment again");
        host.fire(Time::from_secs(1_000), |_| {});
        assert!(
            host.protocol().chain_node().is_settled()
                && host.protocol().chain_node().tip_of(PeerId(4)).is_none()
        );
    }
}
