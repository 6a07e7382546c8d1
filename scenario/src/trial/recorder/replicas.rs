//! Records the events of the replicas.

use synod_consensus::Event as ReplicaEvent;
use synod_consensus::engine::EngineEvent;
use synod_ledger::{BlockId, Height};
use synod_machine::PeerId;
use synod_peer::Peer;
use synod_sim::NetOf;

use super::Recorder;
use super::checks::{check_mining_tip, check_view_start};
use crate::ScenarioPlan;
use crate::trial::{FullPeers, Trial};

impl Recorder {
    /// In a traced run, keeps the step in which a node first decides or connects a block.
    pub(in crate::trial) fn note_commit_step(
        &mut self,
        net: &NetOf<Trial>,
        peer: PeerId,
        event: &ReplicaEvent,
    ) {
        if let Some(trace) = net.recorder()
            && let ReplicaEvent::Other(EngineEvent::Decided(block))
            | ReplicaEvent::Tip { tip: block, .. } = *event
        {
            let steps = &mut self.engine_log.commit_steps;
            steps.entry((block, peer)).or_insert(trace.cause_of_effect(peer));
        }
    }

    /// A node has begun to mine a block.
    pub(in crate::trial) fn on_job(&mut self, net: &NetOf<Trial>, peer: PeerId) {
        if let Err(reason) = check_mining_tip(net, peer) {
            self.engine_log.violation.get_or_insert(reason);
        }
    }

    /// A node has a new tip, for which it has disconnected `depth` blocks.
    pub(in crate::trial) fn on_tip(
        &mut self,
        net: &mut NetOf<Trial>,
        plan: &ScenarioPlan,
        peer: PeerId,
        tip: BlockId,
        height: Height,
        depth: u64,
    ) {
        let Some(replica) = net.full_peer(peer).map(Peer::replica) else { return };
        self.observed.tip(net.now(), peer, replica, tip, height, depth);
        self.late_nodes.on_tip(net, peer, height);
        self.look_for_conflict(net, plan);
        self.limits.note_leader(net, plan, peer, height);
        self.load_samples.on_tip(net, &self.limits, &self.observed);
    }

    pub(in crate::trial) fn on_engine_event(
        &mut self,
        net: &mut NetOf<Trial>,
        plan: &ScenarioPlan,
        peer: PeerId,
        event: EngineEvent,
    ) {
        match &event {
            &EngineEvent::Decided(block) => {
                if let Some(replica) = net.full_peer(peer).map(Peer::replica) {
                    self.observed.finality.on_decided(net.now(), peer, replica, block);
                }
                if self.observed.keeps_arrivals {
                    self.engine_log.decided.entry((block, peer)).or_insert(net.now());
                }
            }
            EngineEvent::Conflict(line) | EngineEvent::Note(line) | EngineEvent::Warning(line) => {
                net.note(peer, line);
            }
            _ => {}
        }
        self.limits.on_engine_event(&event);
        let is_honest = !plan.adversaries.contains_key(&peer);
        self.engine_log.on_event(net.now(), peer, event, is_honest);
        self.look_for_conflict(net, plan);
    }

    /// Records an event that no other part of the trial acts on.
    pub(in crate::trial) fn on_report(
        &mut self,
        net: &NetOf<Trial>,
        plan: &ScenarioPlan,
        peer: PeerId,
        event: ReplicaEvent,
    ) {
        let observed = &mut self.observed;
        match event {
            ReplicaEvent::Conflict(_) => observed.conflicts += 1,
            ReplicaEvent::Evidence(evidence) => {
                *observed.caught.entry(evidence.by()).or_default() += 1;
            }
            ReplicaEvent::Offence(_) => observed.offences += 1,
            ReplicaEvent::Primary { view, .. } => {
                observed.view = observed.view.max(view);
                let reason = check_view_start(net, peer, plan.disk_sync).err();
                observed.wrong_views.extend(reason.map(|reason| (peer, reason)));
            }
            ReplicaEvent::Replied { .. } => self.replied += 1,
            ReplicaEvent::Stuck { height, reason } => observed.stuck.push((peer, height, reason)),
            ReplicaEvent::Violation(violation) => self.violations.push((peer, *violation)),
            // These tell nothing that is kept, or the trial routes them elsewhere.
            ReplicaEvent::Load(_)
            | ReplicaEvent::Mine(_)
            | ReplicaEvent::Other(_)
            | ReplicaEvent::Pooled(_)
            | ReplicaEvent::Submitted { .. }
            | ReplicaEvent::Tip { .. } => {}
            // The node's gossip router handles these events.
            ReplicaEvent::Publish(_) | ReplicaEvent::Verdict { .. } => {}
        }
    }
}
