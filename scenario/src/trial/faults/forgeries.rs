//! Sends forged blocks, transactions and messages to nodes.

use synod_consensus::engine::Makers;
use synod_consensus::{Command as ReplicaCommand, GossipId, GossipItem};
use synod_machine::PeerId;
use synod_peer::{Command, Message, Peer};
use synod_sim::NetOf;

use crate::config::Forgery;
use crate::forge::{CheapBranch, STRANGER, flood, forge, repeated_greeting};
use crate::keys::signer;
use crate::trial::{FullPeers, Trial};

impl Trial {
    /// Sends a node an invalid block on its own tip or, if blocks are sealed with signatures, a
    /// flood of blocks. Some forgeries come from a neighbour.
    pub(in crate::trial) fn forge(&mut self, net: &mut NetOf<Self>, peer: PeerId, what: Forgery) {
        let Some(replica) =
            net.full_peer(peer).map(Peer::replica).filter(|replica| replica.is_settled())
        else {
            return;
        };
        if !replica.has_reached_era() {
            return;
        }
        let draw = self.rng.next_u64();
        if matches!(what, Forgery::Greeting | Forgery::Headers) {
            return self.forge_as_neighbour(net, peer, what, draw);
        }
        if self.plan.chain.about().makers() != Makers::Miners {
            let flood = flood(replica, net.len() as u32, net.clock(peer), what, draw);
            if let Some(signer) = flood.double_signer {
                self.dishonest.entry(signer).or_default();
            }
            for block in flood.blocks {
                self.gossip_forged(net, peer, block.fingerprint(), GossipItem::Block(block));
            }
            return;
        }
        let Some(forged) = forge(replica, self.payer.keys(), net.clock(peer), what, draw) else {
            return;
        };
        let payment = forged.payment.map(|tx| (tx.fingerprint(), GossipItem::Payment(tx)));
        for (id, item) in payment
            .into_iter()
            .chain([(forged.block.fingerprint(), GossipItem::Block(forged.block))])
        {
            self.gossip_forged(net, peer, id, item);
        }
    }

    /// Lets a random neighbour of a node send it forged messages.
    fn forge_as_neighbour(
        &mut self,
        net: &mut NetOf<Self>,
        peer: PeerId,
        what: Forgery,
        draw: u64,
    ) {
        let neighbours: Vec<PeerId> =
            net.neighbours(peer).filter(|it| net.full_peer(*it).is_some()).collect();
        let index = draw.checked_rem(neighbours.len() as u64).unwrap_or_default() as usize;
        let (Some(replica), Some(&sender)) =
            (net.full_peer(peer).map(Peer::replica), neighbours.get(index))
        else {
            return;
        };
        let messages = match what {
            Forgery::Headers => {
                CheapBranch::new(peer, replica, draw).map_or(Vec::new(), |branch| {
                    self.dishonest.entry(sender).or_default();
                    let messages = branch.messages().into();
                    self.observed.cheap_branches.push(branch);
                    messages
                })
            }
            _ => repeated_greeting(replica, &self.plan.validators(), sender, draw)
                .into_iter()
                .collect(),
        };
        messages.into_iter().for_each(|message| net.send(sender, peer, Message::Replica(message)));
    }

    fn gossip_forged(&self, net: &mut NetOf<Self>, peer: PeerId, id: GossipId, item: GossipItem) {
        let command = ReplicaCommand::Gossip { id, from: STRANGER, item };
        net.command(net.now(), peer, Command::Replica(command));
    }
}
