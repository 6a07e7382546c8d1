//! Sends forged blocks, transactions and messages to nodes.

use synod_consensus::engine::Makers;
use synod_consensus::{Command as ReplicaCommand, GossipId, GossipItem};
use synod_ledger::SecretKey;
use synod_machine::PeerId;
use synod_peer::{Command, Message, Peer};
use synod_sim::NetOf;

use super::Faults;
use crate::config::Forgery;
use crate::forge::{CheapBranch, STRANGER, flood, forge, repeated_greeting};
use crate::trial::{Context, FullPeers, Trial, settled_replica};

impl Faults {
    /// Sends a node an invalid block on its own tip or, if blocks are sealed with signatures, a
    /// flood of blocks. Some forgeries come from a neighbour.
    pub(in crate::trial) fn forge(
        &mut self,
        context: &mut Context,
        keys: &[SecretKey],
        peer: PeerId,
        what: Forgery,
    ) {
        let Some(replica) = settled_replica(context.net, peer) else { return };
        if !replica.has_reached_era() {
            return;
        }
        let draw = context.rng.next_u64();
        if matches!(what, Forgery::Greeting | Forgery::Headers) {
            return self.forge_as_neighbour(context, peer, what, draw);
        }
        if context.plan.chain.about().makers() != Makers::Miners {
            let flood =
                flood(replica, context.net.len() as u32, context.net.clock(peer), what, draw);
            if let Some(signer) = flood.double_signer {
                self.behaviours.entry(signer).or_default();
            }
            for block in flood.blocks {
                gossip_forged(context.net, peer, block.fingerprint(), GossipItem::Block(block));
            }
            return;
        }
        let Some(forged) = forge(replica, keys, context.net.clock(peer), what, draw) else {
            return;
        };
        let payment = forged.payment.map(|tx| (tx.fingerprint(), GossipItem::Payment(tx)));
        for (id, item) in payment
            .into_iter()
            .chain([(forged.block.fingerprint(), GossipItem::Block(forged.block))])
        {
            gossip_forged(context.net, peer, id, item);
        }
    }

    /// Lets a random neighbour of a node send it forged messages.
    fn forge_as_neighbour(
        &mut self,
        context: &mut Context,
        peer: PeerId,
        what: Forgery,
        draw: u64,
    ) {
        let neighbours: Vec<PeerId> = context
            .net
            .neighbours(peer)
            .filter(|it| context.net.full_peer(*it).is_some())
            .collect();
        let index = draw.checked_rem(neighbours.len() as u64).unwrap_or_default() as usize;
        let (Some(replica), Some(&sender)) =
            (context.net.full_peer(peer).map(Peer::replica), neighbours.get(index))
        else {
            return;
        };
        let messages = match what {
            Forgery::Headers => {
                CheapBranch::new(peer, replica, draw).map_or(Vec::new(), |branch| {
                    self.behaviours.entry(sender).or_default();
                    let messages = branch.messages().into();
                    context.recorder.on_cheap_branch(branch);
                    messages
                })
            }
            _ => repeated_greeting(replica, &context.plan.validators(), sender, draw)
                .into_iter()
                .collect(),
        };
        messages
            .into_iter()
            .for_each(|message| context.net.send(sender, peer, Message::Replica(message)));
    }
}

fn gossip_forged(net: &mut NetOf<Trial>, peer: PeerId, id: GossipId, item: GossipItem) {
    let command = ReplicaCommand::Gossip { id, from: STRANGER, item };
    net.command(net.now(), peer, Command::Replica(command));
}
