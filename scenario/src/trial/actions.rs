//! The simulator's executor of actions.

use std::sync::Arc;
use std::time::Duration;

use synod_consensus::engine::Makers;
use synod_consensus::eras::lost_disk_records;
use synod_consensus::{Command as ReplicaCommand, GossipId, GossipItem, adversary};
use synod_ledger::{State, Tx};
use synod_machine::{Host, PeerId};
use synod_peer::{Behaviour, Command, Message, Peer, Record};
use synod_sim::model::{Rate, Span};
use synod_sim::{Direction, LinkShape, NetOf, Shapes, UnsyncedWrites};

use super::{FullPeers, Trial};
use crate::config::{Action, Forgery, PeerSelection};
use crate::forge::{
    CheapBranch, Order, STRANGER, flood, forge, repeated_greeting, spend_rewards, spend_twice,
};
use crate::keys::signer;
use crate::plan::by_role::{Roles, Standing};

/// The time in which a node gives up a connection that has stalled: three pings.
const PARTITION_NOTICE: Option<Duration> = Some(Duration::from_secs(15));

impl Trial {
    /// Executes an action now, whatever its time. Its nodes must be listed, as by [`Action::draw`],
    /// and have no roles among them.
    pub fn execute(&mut self, net: &mut NetOf<Self>, action: &Action) {
        let peers = self.starts.postpone(net, action);
        let each = peers.iter().copied();
        let mut shape =
            |change: &dyn Fn(&mut Shapes)| peers.iter().for_each(|peer| net.shape(*peer, change));
        match *action {
            Action::Bandwidth { rate, .. } => {
                shape(&|shapes| shapes.bandwidth = rate.map(Rate::bytes_per_sec));
            }
            Action::Clock { ahead, behind, drift_ppm, .. } => {
                let ahead_ns = ahead.nanos() as i64 - behind.nanos() as i64;
                each.for_each(|peer| net.adjust_clock(peer, ahead_ns, drift_ppm));
            }
            Action::Crash { tail, .. } => self.crash(net, &peers, tail.into()),
            Action::Cut { direction, notice, .. } => {
                net.cut(&peers, direction.into(), notice.map(Span::duration));
                self.is_cut = true;
            }
            Action::Delay { delay, jitter, .. } => shape(&|shapes| {
                shapes.default.delay = delay.duration();
                shapes.default.jitter = jitter.duration();
            }),
            Action::Forge { what, .. } => each.for_each(|peer| self.forge(net, peer, what)),
            Action::Heal { .. } => self.heal(net),
            Action::Link { cut, delay, loss, .. } => {
                let mut shape = LinkShape::default();
                shape.delay = delay.duration();
                shape.loss = loss;
                // Two roles can mean one node.
                if let [one, other] = peers[..] {
                    self.set_link(net, [one, other], cut, shape);
                }
            }
            Action::Loss { share, .. } => shape(&|shapes| shapes.default.loss = share),
            Action::Omit { sent, received, .. } => {
                each.for_each(|peer| net.omit(peer, sent, received));
            }
            Action::Partition { ref sides, .. } => self.partition(net, sides),
            Action::Pause { .. } => each.for_each(|peer| self.starts.pause(net, peer)),
            Action::Reap { most, .. } => each.for_each(|peer| self.reap(net, peer, most as usize)),
            Action::Reconnect { .. } => self.reconnect(net),
            Action::Repair { .. } => self.repair(net, &peers),
            Action::Rest { .. } => each.for_each(|peer| self.set_resting(net, peer, true)),
            Action::Resume { .. } => each.for_each(|peer| self.starts.resume(net, peer)),
            Action::Start { .. } => self.start(net, &peers),
            Action::Switch(ref switch) => self.execute_switch(net, switch),
            Action::Turn { behaviour, .. } => {
                each.for_each(|peer| self.turn(net, peer, behaviour));
            }
            Action::Wipe { .. } => {
                self.crash(net, &peers, UnsyncedWrites::Lost);
                each.for_each(|peer| self.wipe(net, peer));
            }
        }
    }

    /// Executes the plan's action with this number.
    pub(super) fn on_action_due(&mut self, net: &mut NetOf<Self>, number: usize) {
        let mut action = self.plan.actions[number].clone();
        let has_roles = Roles::are_in(&action);
        let standing = |peer| Some((peer, self.standing(net, peer)?));
        let online: Vec<_> = net.peers().take_while(|_| has_roles).filter_map(standing).collect();
        self.roles.assign(&mut action, &self.plan, &online);
        // The oracles and reports then read who was meant.
        if has_roles {
            Arc::make_mut(&mut self.plan).actions[number] = action.clone();
        }
        self.execute(net, &action);
    }

    /// What decides the rank of a full node that is up, or that is about to start with the run or
    /// with an era.
    fn standing(&self, net: &NetOf<Self>, peer: PeerId) -> Option<Standing> {
        let stake_in = |state: &State| match self.plan.chain.about().makers() {
            Makers::Stakers => state.stake_of(&signer(peer).address()),
            _ => Default::default(),
        };
        let validators = self.plan.validators();
        let leader_of =
            |peer: &Peer| Some(validators.node_of(peer.replica().engine_state().leader?));
        if let Some(up) = net.full_peer(peer) {
            return Some(Standing { stake: stake_in(up.replica().state()), leader: leader_of(up) });
        }
        let has_switched_now = self.observed.eras().last().is_some_and(|era| era.at == net.now());
        if has_switched_now && self.plan.is_full(peer) && self.starts.is_ahead(net, peer) {
            let stakes = self.plan.chain.genesis().created_stakes();
            let stake = stakes.get(&signer(peer).address()).copied().unwrap_or_default();
            return Some(Standing { stake, leader: None });
        }
        if !self.starts.is_first_ahead(peer) || !self.plan.is_full(peer) {
            return None;
        }
        let mut standing = Standing { stake: stake_in(self.plan.chain.state()), leader: None };
        // Only a running engine names its first leader, so a copy of the validator is started.
        if validators.contains(peer) {
            let copy = Peer::assemble(self.parts(net, peer), Vec::new().into_iter());
            standing.leader = leader_of(Host::start(copy, net.clock(peer), drop).protocol());
        }
        Some(standing)
    }

    /// Creates two transactions that spend the same UTXOs, confirmed on a node's chain, and
    /// submits neither. Returns `None` if the node is offline or synchronising, or if there are no
    /// such UTXOs.
    pub fn conflicting_payments(&mut self, net: &NetOf<Self>, peer: PeerId) -> Option<(Tx, Tx)> {
        self.double_spend(net, peer, Order::on(self.chain())).map(Into::into)
    }

    /// Like [`conflicting_payments`](Self::conflicting_payments), for any order.
    pub(crate) fn double_spend(
        &mut self,
        net: &NetOf<Self>,
        peer: PeerId,
        order: Order,
    ) -> Option<[Tx; 2]> {
        let replica =
            net.full_peer(peer).map(Peer::replica).filter(|replica| replica.is_settled())?;
        spend_twice(replica, self.payer.keys(), self.rng.next_u64(), order)
    }

    pub(super) fn crash(&mut self, net: &mut NetOf<Self>, peers: &[PeerId], tail: UnsyncedWrites) {
        for peer in peers {
            self.stop_peer(net, *peer, tail);
            self.kept_down.insert(*peer);
        }
    }

    /// Erases a node's disk. The new disk of a validator or staker has a marker, so that the node
    /// does not vote or make blocks as if it had never done so.
    fn wipe(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        self.observed.finality.wiped(peer);
        self.starts.wiped.insert(peer, self.plan.chain.era_id());
        net.wipe(peer);
        if self.plan.chain.about().makers() != Makers::Miners && self.plan.is_full(peer) {
            for (key, record) in lost_disk_records(&self.plan.chain) {
                net.put(peer, key, Record::Replica(record));
            }
        }
    }

    pub(super) fn start(&mut self, net: &mut NetOf<Self>, peers: &[PeerId]) {
        for peer in peers {
            self.kept_down.remove(peer);
            self.starts.schedule(net, net.now(), *peer);
        }
    }

    /// Changes a node's behaviour. The new behaviour survives restarts.
    fn turn(&mut self, net: &mut NetOf<Self>, peer: PeerId, behaviour: Behaviour) {
        self.dishonest.insert(peer, behaviour);
        net.command(net.now(), peer, Command::Behave(behaviour));
    }

    /// Submits to a node transactions that spend the mature mining rewards on its chain.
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

    fn partition(&mut self, net: &mut NetOf<Self>, sides: &[PeerSelection]) {
        self.reconnect(net);
        let sides: Vec<Vec<PeerId>> = sides.iter().map(|side| side.listed().collect()).collect();
        // If all nodes are listed, the last side is the rest.
        let has_all = sides.iter().map(Vec::len).sum::<usize>() == net.len();
        for side in &sides[..sides.len() - usize::from(has_all)] {
            net.cut(side, Direction::Both, PARTITION_NOTICE);
            self.is_cut = true;
        }
    }

    fn set_link(&mut self, net: &mut NetOf<Self>, ends: [PeerId; 2], cut: bool, shape: LinkShape) {
        let [one, other] = ends;
        if cut {
            net.cut_link(one, other, PARTITION_NOTICE);
            self.is_cut = true;
        } else {
            net.heal_link(one, other);
        }
        for (from, to) in [(one, other), (other, one)] {
            net.shape(from, |shapes| match shape == LinkShape::default() {
                true => _ = shapes.links.remove(&to),
                false => _ = shapes.links.insert(to, shape),
            });
        }
    }

    /// Whether a node that is up sends nothing, because it is paused, mute or a silent adversary.
    pub(crate) fn is_silent(&self, peer: PeerId) -> bool {
        // A plugin has its own adversary of that name.
        self.behaviour_of(peer).name() == adversary::Behaviour::Silent.name()
            || self.roles.paused.contains(&peer)
            || self.dishonest.get(&peer) == Some(&Behaviour::Mute)
    }

    pub(crate) fn is_resting(&self, peer: PeerId) -> bool {
        self.resting.contains(&peer)
    }

    pub(crate) fn set_resting(&mut self, net: &mut NetOf<Self>, peer: PeerId, is_resting: bool) {
        let has_changed =
            if is_resting { self.resting.insert(peer) } else { self.resting.remove(&peer) };
        if has_changed && net.is_up(peer) {
            let command = ReplicaCommand::SuspendMinting(is_resting);
            net.command(net.now(), peer, Command::Replica(command));
        }
    }

    fn repair(&mut self, net: &mut NetOf<Self>, peers: &[PeerId]) {
        for peer in peers.iter().filter(|it| self.dishonest.contains_key(it)).collect::<Vec<_>>() {
            self.turn(net, *peer, Behaviour::Honest);
        }
        if peers.len() == net.len() {
            self.reconnect(net);
        } else {
            peers.iter().for_each(|peer| net.heal_end(*peer));
        }
        for &peer in peers {
            net.omit(peer, 0.0, 0.0);
            net.reset_clock(peer);
            net.shape(peer, |shapes| *shapes = Shapes::default());
            self.set_resting(net, peer, false);
        }
    }

    /// Ends all faults and churn, and starts all offline nodes.
    fn heal(&mut self, net: &mut NetOf<Self>) {
        self.churn.clear();
        self.stop_schedule(net);
        let all: Vec<PeerId> = net.peers().collect();
        self.repair(net, &all);
        self.starts.resume_all(net);
        self.start(net, &all);
    }
}
