//! Attacks of a Byzantine node that go beyond changing its honest messages: once a second it sends
//! false evidence, or mints blocks on all branches or grinds the lottery.

use alloc::boxed::Box;
use core::time::Duration;

use synod_consensus::adversary::forge_evidence;
use synod_consensus::{
    Command as ReplicaCommand, Event as ReplicaEvent, GossipItem, Message as ReplicaMessage,
};
use synod_machine::{Input, Out, PeerId, Time};

use crate::{Behaviour, ChainNode, Message, Peer, Timer};

/// The time between two attacks. Proof of stake holds a draw each second, and a minter takes part
/// in every draw.
const INTERVAL: Duration = Duration::from_secs(1);
/// The peer's own replica receives its malicious blocks as if from this sender. No neighbour has
/// this id.
const SELF: PeerId = PeerId(u32::MAX);

impl Peer {
    /// Starts the attacks of the current behaviour and stops those of the previous one.
    pub(crate) fn begin_behaviour(&mut self, now: Time, out: &mut Out<Self>) {
        self.update_selfish_pool(now, out);
        self.schedule_attack(now, out);
    }

    /// Sets the attack timer to the next full second if the behaviour has periodic attacks, and
    /// cancels it otherwise.
    fn schedule_attack(&self, now: Time, out: &mut Out<Self>) {
        match self.behaviour.has_periodic_attacks() {
            true => out.set(Timer::Deceit, Time::from_secs(now.as_secs()) + INTERVAL),
            false => out.cancel(Timer::Deceit),
        }
    }

    pub(crate) fn on_attack_timer(&mut self, now: Time, out: &mut Out<Self>) {
        match self.behaviour {
            Behaviour::Accuse => self.send_false_evidence(out),
            Behaviour::Grind | Behaviour::MultiMint => self.mint(now, out),
            _ => {}
        }
        self.schedule_attack(now, out);
    }

    fn send_false_evidence(&self, out: &mut Out<Self>) {
        let Some(replica) = self.full_replica() else { return };
        for evidence in forge_evidence(replica) {
            let evidence = Message::Replica(ReplicaMessage::Evidence(Box::new(evidence)));
            out.broadcast(replica.peers(), evidence);
        }
    }

    /// Passes each block to the peer's own replica first and then publishes it, as an honest peer
    /// does.
    fn mint(&mut self, now: Time, out: &mut Out<Self>) {
        let Some(chain) = &mut self.chain else { return };
        let ChainNode::Full(replica) = &chain.node else { return };
        let Some(secret) = replica.signer().cloned() else { return };
        let blocks = match self.behaviour {
            Behaviour::Grind => chain.grinder.block(now, replica, &secret).into_iter().collect(),
            _ => chain.minter.blocks(now, replica, &secret),
        };
        for block in blocks {
            let command = ReplicaCommand::Gossip {
                id: block.fingerprint(),
                from: SELF,
                item: GossipItem::Block(block.clone()),
            };
            self.step_chain(now, Input::Command(command), out);
            self.router.route(now, ReplicaEvent::Publish(GossipItem::Block(block)), out);
        }
    }
}
