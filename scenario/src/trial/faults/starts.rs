//! Starts and stops nodes, and keeps the actions that come before a start from being lost.
//!
//! A start is scheduled, while an action is executed at once. An action in the first second, or
//! right after a `start` or `heal`, can therefore name a node that is not up yet.

use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::engine::Makers;
use synod_consensus::eras::lost_disk_records;
use synod_ledger::ChainId;
use synod_machine::{PeerId, Time};
use synod_peer::Record;
use synod_sim::{NetOf, UnsyncedWrites};

use super::Faults;
use crate::config::{Action, PeerSelection};
use crate::trial::{Context, START_SPREAD, Trial};

/// The scheduled starts, and why nodes are not running.
#[derive(Debug)]
pub(super) struct Starts {
    /// The time of each node's last scheduled start.
    due: Vec<Option<Time>>,
    /// For each node, whether it starts with the run and has not done so yet.
    is_first_ahead: Vec<bool>,
    /// The nodes that were stopped after their start was scheduled.
    cancelled: BTreeSet<PeerId>,
    /// The actions that wait for a node's start. Each names only that node.
    waiting: BTreeMap<PeerId, Vec<Action>>,
    /// The nodes that an action or a move has stopped. Churn does not start them.
    kept_down: BTreeSet<PeerId>,
    /// The nodes that are paused, and stay so through a switch.
    paused: BTreeSet<PeerId>,
    /// The nodes that have not started since they were wiped, with the era of the wipe.
    wiped: BTreeMap<PeerId, ChainId>,
}

impl Starts {
    pub(super) fn new(peers: u32) -> Self {
        Self {
            due: vec![None; peers as usize],
            is_first_ahead: vec![false; peers as usize],
            cancelled: BTreeSet::new(),
            waiting: BTreeMap::new(),
            kept_down: BTreeSet::new(),
            paused: BTreeSet::new(),
            wiped: BTreeMap::new(),
        }
    }

    pub(super) fn schedule(&mut self, net: &mut NetOf<Trial>, at: Time, peer: PeerId) {
        let due = &mut self.due[peer.0 as usize];
        *due = Some(at).max(*due);
        self.cancelled.remove(&peer);
        net.start(at, peer);
    }

    fn is_due(&self, net: &NetOf<Trial>, peer: PeerId) -> bool {
        self.due[peer.0 as usize] >= Some(net.now())
    }
}

impl Faults {
    /// Schedules the starts of the nodes that start with the run.
    pub(in crate::trial) fn schedule_starts(&mut self, context: &mut Context) {
        let Context { net, plan, rng, .. } = context;
        let offline = self.churn.iter().filter(|(_, schedule)| !schedule.starts_online());
        let late: BTreeSet<PeerId> =
            offline.map(|(peer, _)| peer).chain(&plan.absent).copied().collect();
        for peer in net.peers().filter(|peer| !late.contains(peer)) {
            let start_ns = rng.below(START_SPREAD.as_nanos() as u64);
            let start = match plan.overlays.as_ref().filter(|it| !it.doubling.is_zero()) {
                Some(overlays) => Time::ZERO + overlays.start_delay(peer),
                None => Time(start_ns),
            };
            self.starts.is_first_ahead[peer.0 as usize] = true;
            self.starts.schedule(net, start, peer);
        }
    }

    pub(in crate::trial) fn start(&mut self, net: &mut NetOf<Trial>, peers: &[PeerId]) {
        for peer in peers {
            self.starts.kept_down.remove(peer);
            self.starts.schedule(net, net.now(), *peer);
        }
    }

    pub(super) fn start_unless_kept_down(&mut self, net: &mut NetOf<Trial>, peer: PeerId) {
        if !self.starts.kept_down.contains(&peer) {
            self.starts.schedule(net, net.now(), peer);
        }
    }

    /// Crashes nodes, and keeps them down until their next [`start`](Self::start).
    pub(in crate::trial) fn crash(
        &mut self,
        context: &mut Context,
        peers: &[PeerId],
        tail: UnsyncedWrites,
    ) {
        for peer in peers {
            self.stop_peer(context, *peer, tail);
            self.starts.kept_down.insert(*peer);
        }
    }

    /// Crashes a node. A start that is scheduled already does not bring it back.
    pub(in crate::trial) fn stop_peer(
        &mut self,
        context: &mut Context,
        peer: PeerId,
        tail: UnsyncedWrites,
    ) {
        context.net.crash(peer, tail);
        context.recorder.on_stop(peer);
        self.starts.is_first_ahead[peer.0 as usize] = false;
        self.starts.waiting.remove(&peer);
        self.starts.paused.remove(&peer);
        if self.starts.is_due(context.net, peer) {
            self.starts.cancelled.insert(peer);
        }
    }

    /// Crashes a node that has just started, if that start was cancelled, and returns whether it
    /// was. The node has no connections yet, so no other node notices it.
    pub(in crate::trial) fn undo_cancelled_start(
        &mut self,
        context: &mut Context,
        peer: PeerId,
    ) -> bool {
        self.starts.is_first_ahead[peer.0 as usize] = false;
        let is_cancelled =
            self.starts.cancelled.contains(&peer) && self.starts.is_due(context.net, peer);
        if is_cancelled {
            self.stop_peer(context, peer, UnsyncedWrites::Lost);
        }
        is_cancelled
    }

    /// Whether a node starts with the run, and has neither done so nor been stopped.
    pub(in crate::trial) fn is_first_ahead(&self, peer: PeerId) -> bool {
        self.starts.is_first_ahead[peer.0 as usize]
    }

    /// Takes the nodes that are about to start out of an action that needs them up. It is executed
    /// for each of them when it starts.
    pub(in crate::trial) fn postpone(
        &mut self,
        net: &NetOf<Trial>,
        action: &Action,
    ) -> Vec<PeerId> {
        let mut peers = action.peers();
        if !action.needs_running_peers() {
            return peers;
        }
        peers.retain(|&peer| {
            if !self.is_ahead(net, peer) {
                return true;
            }
            let mut own = action.clone();
            own.selections_mut().fill(PeerSelection::of([peer]));
            self.starts.waiting.entry(peer).or_default().push(own);
            false
        });
        peers
    }

    /// Whether a node is about to start.
    pub(in crate::trial) fn is_ahead(&self, net: &NetOf<Trial>, peer: PeerId) -> bool {
        !net.is_up(peer) && self.starts.is_due(net, peer) && !self.starts.cancelled.contains(&peer)
    }

    pub(in crate::trial) fn pause(&mut self, net: &mut NetOf<Trial>, peer: PeerId) {
        net.pause(peer);
        if net.is_up(peer) {
            self.starts.paused.insert(peer);
        }
    }

    pub(in crate::trial) fn resume(&mut self, net: &mut NetOf<Trial>, peer: PeerId) {
        net.resume(peer);
        self.starts.paused.remove(&peer);
    }

    /// Resumes all nodes, and forgets the pauses that wait for a start.
    pub(in crate::trial) fn resume_all(&mut self, net: &mut NetOf<Trial>) {
        net.peers().for_each(|peer| self.resume(net, peer));
        for actions in self.starts.waiting.values_mut() {
            actions.retain(|action| !matches!(action, Action::Pause { .. }));
        }
    }

    pub(in crate::trial) fn is_paused(&self, peer: PeerId) -> bool {
        self.starts.paused.contains(&peer)
    }

    /// Takes the actions that were [postponed](Self::postpone) until a node's start.
    pub(in crate::trial) fn take_postponed(&mut self, peer: PeerId) -> Vec<Action> {
        self.starts.waiting.remove(&peer).unwrap_or_default()
    }

    /// Erases a node's disk. The new disk of a validator or staker has a marker, so that the node
    /// does not vote or make blocks as if it had never done so.
    pub(in crate::trial) fn wipe(&mut self, context: &mut Context, peer: PeerId) {
        let Context { net, plan, recorder, .. } = context;
        recorder.on_wipe(peer);
        self.starts.wiped.insert(peer, plan.chain.era_id());
        net.wipe(peer);
        if plan.chain.about().makers() != Makers::Miners && plan.is_full(peer) {
            for (key, record) in lost_disk_records(&plan.chain) {
                net.put(peer, key, Record::Replica(record));
            }
        }
    }

    /// Whether a node has not started since it was wiped.
    pub(in crate::trial) fn is_wiped(&self, peer: PeerId) -> bool {
        self.starts.wiped.contains_key(&peer)
    }

    /// Forgets that a node was wiped, and returns the era in which it was.
    pub(in crate::trial) fn take_wipe(&mut self, peer: PeerId) -> Option<ChainId> {
        self.starts.wiped.remove(&peer)
    }
}

#[cfg(test)]
mod tests {
    use synod_sim::World;

    use super::*;
    use crate::Scenario;

    /// Four nodes after five seconds. `fields` has the rest of their scenario.
    fn run(fields: &str) -> World<Trial> {
        let text = format!(
            "name = 'starts'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '10 ms'\n\
             chain.block-time = '2 s'\nstop.time = '5 s'\n{fields}"
        );
        let plan = Scenario::parse(&text).and_then(|it| it.draw_in(1, ".".as_ref()));
        let mut world = Trial::world(plan.expect("a valid scenario"));
        world.run(Time::from_secs(5), u64::MAX);
        world
    }

    /// Actions from words such as `crash@0`, each for node 2.
    fn actions(script: &str) -> String {
        let action = |word: &str| {
            let (kind, millis) = word.split_once('@').expect("a kind and a time");
            let peers = if kind == "heal" { "" } else { ", peers = [2]" };
            format!("{{ do = '{kind}', at = '{millis} ms'{peers} }}")
        };
        format!("actions = [{}]", Vec::from_iter(script.split(' ').map(action)).join(", "))
    }

    /// The nodes that are up, and those that have sent a message.
    fn up_and_heard(world: &World<Trial>) -> [Vec<u32>; 2] {
        let net = world.net();
        let up = net.peers().filter(|peer| net.is_up(*peer));
        let heard = net.peers().filter(|peer| net.traffic(*peer).sent.messages > 0);
        [up.map(|peer| peer.0).collect(), heard.map(|peer| peer.0).collect()]
    }

    #[test]
    fn an_action_before_a_start_holds_after_it() {
        for (script, is_up, is_heard) in [
            ("crash@0", false, false),
            ("wipe@0", false, false),
            ("pause@0", true, false),
            ("crash@0 start@3000", true, true),
            ("crash@0 start@0", true, true),
            ("crash@0 start@1 crash@2", false, false),
            ("start@0 crash@0", false, false),
            ("pause@0 resume@0", true, true),
            ("pause@0 heal@1", true, true),
            ("pause@0 crash@0 start@3000", true, true),
            ("crash@0 start@3000 pause@3000", true, false),
            ("crash@0 pause@1 start@3000", true, true),
            ("heal@3000 crash@3000", false, true),
        ] {
            let [up, heard] = up_and_heard(&run(&actions(script)));
            assert_eq!([up.contains(&2), heard.contains(&2)], [is_up, is_heard], "{script}");
        }
    }

    #[test]
    fn a_peer_that_churn_stops_before_its_start_stays_offline() {
        let world = run("churn = { peers = [2], sessions = '1 ms', gaps = '1 d', from = '1 us' }");
        assert_eq!(up_and_heard(&world), [[0, 1, 3], [0, 1, 3]]);
    }

    #[test]
    fn a_forgery_at_time_zero_is_sent_and_refused() {
        let world = run("actions = [{ do = 'forge', at = '0 s', peers = [2], what = 'claim' }]");
        assert_eq!(world.experiment().rejects().values().sum::<u64>(), 1);
    }

    #[test]
    fn roles_at_time_zero_mean_peers_that_have_yet_to_start() {
        let crash = "actions = [{ do = 'crash', at = '0 s', peers = ['leader', '1 follower'] }]";
        for (engine, up) in [
            ("mining.power = { kind = 'listed', shares = [3, 1, 9, 2] }", [0, 3]),
            ("chain.engine = { kind = 'pos', minters = 4, shares = [1, 9, 2, 3] }", [2, 3]),
            ("chain.engine = { kind = 'pbft', validators = 4 }", [1, 2]),
        ] {
            assert_eq!(up_and_heard(&run(&format!("{engine}\n{crash}"))), [up, up], "{engine}");
        }
    }
}
