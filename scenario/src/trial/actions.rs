//! Executes actions in the simulator: those of the plan, and those of oracles, attacks and pages.

use std::sync::Arc;

use synod_consensus::engine::Makers;
use synod_ledger::{State, Tx};
use synod_machine::{Host, PeerId};
use synod_peer::Peer;
use synod_sim::model::{Rate, Span};
use synod_sim::{LinkShape, NetOf, Shapes, UnsyncedWrites};

use super::{Context, FullPeers, Trial, settled_replica};
use crate::config::Action;
use crate::forge::{Order, spend_confirmed, spend_twice};
use crate::keys::signer;
use crate::plan::by_role::{Roles, Standing};

impl Trial {
    /// Executes an action now, whatever its time. Its nodes must be listed, as by [`Action::draw`],
    /// and have no roles among them.
    pub fn execute(&mut self, net: &mut NetOf<Self>, action: &Action) {
        let peers = self.faults.postpone(net, action);
        let each = peers.iter().copied();
        let Self { plan, rng, clients, mining, faults, recorder, .. } = self;
        let context = &mut Context { net, plan, rng, recorder };
        match *action {
            Action::Bandwidth { rate, .. } => {
                shape(net, &peers, &|shapes| shapes.bandwidth = rate.map(Rate::bytes_per_sec));
            }
            Action::Clock { ahead, behind, drift_ppm, .. } => {
                let ahead_ns = ahead.nanos() as i64 - behind.nanos() as i64;
                each.for_each(|peer| net.adjust_clock(peer, ahead_ns, drift_ppm));
            }
            Action::Crash { tail, .. } => faults.crash(context, &peers, tail.into()),
            Action::Cut { direction, notice, .. } => {
                faults.cut(net, &peers, direction.into(), notice.map(Span::duration));
            }
            Action::Delay { delay, jitter, .. } => shape(net, &peers, &|shapes| {
                shapes.default.delay = delay.duration();
                shapes.default.jitter = jitter.duration();
            }),
            Action::Forge { what, .. } => {
                each.for_each(|peer| faults.forge(context, clients.payer().keys(), peer, what));
            }
            Action::Heal { .. } => self.heal(net),
            Action::Link { cut, delay, loss, .. } => {
                let mut shape = LinkShape::default();
                shape.delay = delay.duration();
                shape.loss = loss;
                // Two roles can mean one node.
                if let [one, other] = peers[..] {
                    faults.set_link(net, [one, other], cut, shape);
                }
            }
            Action::Loss { share, .. } => shape(net, &peers, &|shapes| shapes.default.loss = share),
            Action::Omit { sent, received, .. } => {
                each.for_each(|peer| net.omit(peer, sent, received));
            }
            Action::Partition { ref sides, .. } => {
                self.reconnect(net);
                self.faults.partition(net, sides);
            }
            Action::Pause { .. } => each.for_each(|peer| faults.pause(net, peer)),
            Action::Reap { most, .. } => each.for_each(|it| clients.reap(net, it, most as usize)),
            Action::Reconnect { .. } => self.reconnect(net),
            Action::Repair { .. } => self.repair(net, &peers),
            Action::Rest { .. } => each.for_each(|peer| mining.set_resting(net, peer, true)),
            Action::Resume { .. } => each.for_each(|peer| faults.resume(net, peer)),
            Action::Start { .. } => faults.start(net, &peers),
            Action::Switch(ref switch) => self.execute_switch(net, switch),
            Action::Turn { behaviour, .. } => {
                each.for_each(|peer| faults.turn(net, peer, behaviour));
            }
            Action::Wipe { .. } => {
                faults.crash(context, &peers, UnsyncedWrites::Lost);
                each.for_each(|peer| faults.wipe(context, peer));
            }
        }
    }

    /// Creates a transaction that spends a UTXO confirmed on a node's chain, and submits it to that
    /// node. Returns `None` if the node is offline or synchronising, or if there is no such UTXO.
    pub fn pay_at(&mut self, net: &mut NetOf<Self>, peer: PeerId) -> Option<Tx> {
        let replica = settled_replica(net, peer)?;
        let tx = spend_confirmed(replica, self.clients.payer().keys(), self.rng.next_u64())?;
        self.clients.submit_at(net, peer, tx.clone());
        Some(tx)
    }

    /// Creates two transactions that spend the same UTXOs, confirmed on a node's chain, and
    /// submits neither. Returns `None` if the node is offline or synchronising, or if there are no
    /// such UTXOs.
    pub fn conflicting_payments(&mut self, net: &NetOf<Self>, peer: PeerId) -> Option<(Tx, Tx)> {
        self.double_spend(net, peer, Order::on(self.chain())).map(Into::into)
    }

    /// Like [`conflicting_payments`](Self::conflicting_payments), for any order.
    pub fn double_spend(
        &mut self,
        net: &NetOf<Self>,
        peer: PeerId,
        order: Order,
    ) -> Option<[Tx; 2]> {
        let replica = settled_replica(net, peer)?;
        spend_twice(replica, self.clients.payer().keys(), self.rng.next_u64(), order)
    }

    /// Suspends or resumes a node's mining and minting.
    pub fn set_resting(&mut self, net: &mut NetOf<Self>, peer: PeerId, is_resting: bool) {
        self.mining.set_resting(net, peer, is_resting);
    }

    /// Lets the twins draw no more splits of the network.
    pub const fn stop_splits(&mut self) {
        self.faults.stop_splits();
    }

    /// Executes the plan's action with this number.
    pub(super) fn on_action_due(&mut self, net: &mut NetOf<Self>, number: usize) {
        let mut action = self.plan.actions[number].clone();
        let has_roles = Roles::are_in(&action);
        let standing = |peer| Some((peer, self.standing(net, peer)?));
        let online: Vec<_> = net.peers().take_while(|_| has_roles).filter_map(standing).collect();
        self.faults.assign_roles(&mut action, &self.plan, &online);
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
        let has_switched_now = self.observed().eras().last().is_some_and(|era| era.at == net.now());
        if has_switched_now && self.plan.is_full(peer) && self.faults.is_ahead(net, peer) {
            let stakes = self.plan.chain.genesis().created_stakes();
            let stake = stakes.get(&signer(peer).address()).copied().unwrap_or_default();
            return Some(Standing { stake, leader: None });
        }
        if !self.faults.is_first_ahead(peer) || !self.plan.is_full(peer) {
            return None;
        }
        let mut standing = Standing { stake: stake_in(self.plan.chain.state()), leader: None };
        // Only a running engine names its first leader, so a copy of the validator is started.
        if validators.contains(peer) {
            let copy = Peer::assemble(self.node_parts(net, peer), Vec::new().into_iter());
            standing.leader = leader_of(Host::start(copy, net.clock(peer), drop).protocol());
        }
        Some(standing)
    }

    /// Ends all partitions.
    fn reconnect(&mut self, net: &mut NetOf<Self>) {
        let was_cut = self.faults.reconnect(net);
        if was_cut && let Some(overlays) = &mut self.overlays {
            overlays.on_healed(net);
        }
    }

    fn repair(&mut self, net: &mut NetOf<Self>, peers: &[PeerId]) {
        peers.iter().for_each(|peer| self.faults.make_honest(net, *peer));
        if peers.len() == net.len() {
            self.reconnect(net);
        } else {
            peers.iter().for_each(|peer| net.heal_end(*peer));
        }
        for &peer in peers {
            net.omit(peer, 0.0, 0.0);
            net.reset_clock(peer);
            net.shape(peer, |shapes| *shapes = Shapes::default());
            self.mining.set_resting(net, peer, false);
        }
    }

    /// Ends all faults and churn, and starts all offline nodes.
    fn heal(&mut self, net: &mut NetOf<Self>) {
        let Self { plan, rng, faults, recorder, .. } = self;
        faults.stop_recurring(&mut Context { net, plan, rng, recorder });
        let all: Vec<PeerId> = net.peers().collect();
        self.repair(net, &all);
        self.faults.resume_all(net);
        self.faults.start(net, &all);
    }
}

fn shape(net: &mut NetOf<Trial>, peers: &[PeerId], change: &dyn Fn(&mut Shapes)) {
    peers.iter().for_each(|peer| net.shape(*peer, change));
}
