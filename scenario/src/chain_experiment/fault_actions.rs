//! Executes a plan's fault actions.

use synod_consensus::engine::Makers;
use synod_consensus::{Command as ReplicaCommand, GossipId, GossipItem};
use synod_ledger::Tx;
use synod_machine::PeerId;
use synod_peer::{Behaviour, Command, Message, Peer, Record};
use synod_sim::{NetOf, UnsyncedWrites};

use super::Trial;
use crate::FaultAction;
use crate::chain_experiment::FullPeers;
use crate::forge::{
    CheapBranch, Forgery, STRANGER, flood, forge, repeated_greeting, spend_rewards, spend_twice,
};

impl Trial {
    /// Executes a fault action now.
    pub fn act(&mut self, net: &mut NetOf<Self>, action: &FaultAction) {
        match action {
            FaultAction::Clock { peers, ahead_ns, drift_ppm } => {
                peers.iter().for_each(|peer| net.adjust_clock(*peer, *ahead_ns, *drift_ppm));
            }
            FaultAction::Crash { peers, tail } => self.crash(net, peers, *tail),
            FaultAction::Cut { peers, direction, notice } => {
                net.cut(peers, *direction, *notice);
                self.is_cut = true;
            }
            FaultAction::Forge { peers, what } => {
                peers.iter().for_each(|peer| self.forge(net, *peer, *what))
            }
            FaultAction::Heal => self.heal(net),
            FaultAction::Omit { peers, sent, received } => {
                peers.iter().for_each(|peer| net.omit(*peer, *sent, *received))
            }
            FaultAction::Pause { peers } => peers.iter().for_each(|peer| net.pause(*peer)),
            FaultAction::Reap { peers, most: max } => {
                peers.iter().for_each(|peer| self.reap(net, *peer, *max))
            }
            FaultAction::Reconnect => self.reconnect(net),
            FaultAction::Resume { peers } => peers.iter().for_each(|peer| net.resume(*peer)),
            FaultAction::Start { peers } => self.start(net, peers),
            FaultAction::Turn { peers, behaviour } => {
                peers.iter().for_each(|peer| self.turn(net, *peer, *behaviour))
            }
            FaultAction::Wipe { peers } => {
                self.crash(net, peers, UnsyncedWrites::Lost);
                peers.iter().for_each(|peer| self.wipe(net, *peer));
            }
        }
    }

    /// Creates two payments of one coin that is confirmed on a peer's chain, and submits neither.
    /// Returns `None` if the peer is offline or synchronising, or if there is no such coin.
    pub fn conflicting_payments(&mut self, net: &NetOf<Self>, peer: PeerId) -> Option<(Tx, Tx)> {
        let replica =
            net.full_peer(peer).map(Peer::replica).filter(|replica| replica.is_settled())?;
        spend_twice(replica, self.payer.keys(), self.rng.next_u64())
    }

    fn crash(&mut self, net: &mut NetOf<Self>, peers: &[PeerId], tail: UnsyncedWrites) {
        for peer in peers {
            net.crash(*peer, tail);
            self.observed.stopped(*peer);
            self.kept_down.insert(*peer);
        }
    }

    /// Erases a peer's disk. The new disk of a validator or staker has a marker, so that the peer
    /// does not vote or make blocks as if it had never done so.
    fn wipe(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        self.observed.finality.wiped(peer);
        net.wipe(peer);
        if self.plan.chain.about().makers() != Makers::Miners && self.plan.is_full(peer) {
            let (key, record) = synod_consensus::Record::disk_loss_marker();
            net.put(peer, key, Record::Replica(record));
        }
    }

    fn start(&mut self, net: &mut NetOf<Self>, peers: &[PeerId]) {
        for peer in peers {
            self.kept_down.remove(peer);
            net.start(net.now(), *peer);
        }
    }

    /// Changes a peer's behaviour. The new behaviour survives restarts.
    fn turn(&mut self, net: &mut NetOf<Self>, peer: PeerId, behaviour: Behaviour) {
        self.dishonest.insert(peer, behaviour);
        net.command(net.now(), peer, Command::Behave(behaviour));
    }

    /// Sends a peer an invalid block on its own tip or, if blocks are sealed with signatures, a
    /// flood of blocks. Some forgeries come from a neighbour.
    fn forge(&mut self, net: &mut NetOf<Self>, peer: PeerId, what: Forgery) {
        let Some(replica) =
            net.full_peer(peer).map(Peer::replica).filter(|replica| replica.is_settled())
        else {
            return;
        };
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

    /// Lets a random neighbour of a peer send it forged messages.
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
            _ => repeated_greeting(replica, sender, draw).into_iter().collect(),
        };
        messages.into_iter().for_each(|message| net.send(sender, peer, Message::Replica(message)));
    }

    fn gossip_forged(&self, net: &mut NetOf<Self>, peer: PeerId, id: GossipId, item: GossipItem) {
        let command = ReplicaCommand::Gossip { id, from: STRANGER, item };
        net.command(net.now(), peer, Command::Replica(command));
    }

    /// Submits to a peer payments that spend the mature mining rewards on its chain.
    fn reap(&mut self, net: &mut NetOf<Self>, peer: PeerId, max: usize) {
        let Some(replica) =
            net.full_peer(peer).map(Peer::replica).filter(|replica| replica.is_settled())
        else {
            return;
        };
        for tx in spend_rewards(replica, self.payer.keys(), max) {
            self.submit_at(net, peer, tx);
        }
    }

    /// Ends all partitions.
    fn reconnect(&mut self, net: &mut NetOf<Self>) {
        net.heal_all();
        if std::mem::take(&mut self.is_cut) {
            self.overlays.iter_mut().for_each(|overlays| overlays.on_healed(net));
        }
    }

    /// Ends all faults and churn, and starts all offline peers.
    fn heal(&mut self, net: &mut NetOf<Self>) {
        self.churn.clear();
        self.twins.stop();
        for peer in self.dishonest.keys().copied().collect::<Vec<_>>() {
            self.turn(net, peer, Behaviour::Honest);
        }
        self.reconnect(net);
        for peer in net.peers() {
            net.resume(peer);
            net.omit(peer, 0.0, 0.0);
            net.reset_clock(peer);
        }
        let all: Vec<PeerId> = net.peers().collect();
        self.start(net, &all);
    }
}
