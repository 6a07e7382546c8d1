//! Serves the requests of the replicas, and records what they report.

use std::time::Duration;

use synod_consensus::engine::EngineEvent;
use synod_consensus::{Command as ReplicaCommand, Event as ReplicaEvent};
use synod_machine::PeerId;
use synod_peer::{Command, Peer, Record};
use synod_sim::NetOf;

use super::recorder::{check_mining_tip, check_view_start};
use super::{FullPeers, Trial};
use crate::log::RunLog;

/// The simulated time that a node needs to read a record from its disk.
const LOAD_TIME: Duration = Duration::from_micros(100);

impl Trial {
    pub(super) fn on_replica(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: ReplicaEvent) {
        if let Some(trace) = net.recorder()
            && let ReplicaEvent::Other(EngineEvent::Decided(block))
            | ReplicaEvent::Tip { tip: block, .. } = event
        {
            self.engine_log
                .commit_steps
                .entry((block, peer))
                .or_insert(trace.cause_of_effect(peer));
        }
        match event {
            ReplicaEvent::Load(key) => {
                let record = match net.disk(peer).get(&key) {
                    Some(Record::Replica(record)) => Some(record.clone()),
                    Some(Record::Discovery(_) | Record::Neighbours(_)) | None => None,
                };
                let loaded = ReplicaCommand::Loaded { key, record };
                net.command(net.now() + LOAD_TIME, peer, Command::Replica(loaded));
            }
            ReplicaEvent::Mine(Some(job)) => {
                if let Err(reason) = check_mining_tip(net, peer) {
                    self.engine_log.violation.get_or_insert(reason);
                }
                if self.race.on_job(job.target) {
                    self.restart_seal_timer(net);
                }
            }
            ReplicaEvent::Submitted { ticket, result } => {
                self.on_submitted(net, peer, ticket, result)
            }
            ReplicaEvent::Tip { tip, height, depth } => {
                let Some(replica) = net.full_peer(peer).map(Peer::replica) else { return };
                self.observed.tip(net.now(), peer, replica, tip, height, depth);
                self.look_for_conflict(net);
                self.note_leader(net, peer, height);
                self.load_samples.on_tip(net, &self.limits, &self.observed);
                self.on_committed_blocks(net, peer);
                self.stop_if_done(net);
                self.on_progress(net, peer);
            }
            ReplicaEvent::Conflict(_) => self.observed.conflicts += 1,
            ReplicaEvent::Offence(_) => self.observed.offences += 1,
            ReplicaEvent::Evidence(evidence) => {
                *self.observed.caught.entry(evidence.by()).or_default() += 1
            }
            ReplicaEvent::Other(event) => {
                let is_honest = !self.plan.adversaries.contains_key(&peer);
                match event {
                    EngineEvent::Count(RunLog::ROUNDS) => self.on_round_counted(net, peer),
                    EngineEvent::Round(_) => self.on_progress(net, peer),
                    _ => {}
                }
                if let EngineEvent::Decided(block) = event
                    && let Some(replica) = net.full_peer(peer).map(Peer::replica)
                {
                    self.observed.finality.on_decided(net.now(), peer, replica, block);
                }
                if let EngineEvent::Decided(block) = event
                    && self.observed.keeps_arrivals
                {
                    self.engine_log.decided.entry((block, peer)).or_insert(net.now());
                }
                if let EngineEvent::Conflict(line)
                | EngineEvent::Note(line)
                | EngineEvent::Warning(line) = &event
                {
                    net.note(peer, line);
                }
                self.limits.on_engine_event(&event);
                self.engine_log.on_event(net.now(), peer, event, is_honest);
                self.look_for_conflict(net);
            }
            ReplicaEvent::Primary { view, .. } => {
                self.observed.view = self.observed.view.max(view);
                let reason = check_view_start(net, peer, self.plan.disk_sync).err();
                self.observed.wrong_views.extend(reason.map(|reason| (peer, reason)));
            }
            ReplicaEvent::Stuck { height, reason } => {
                self.observed.stuck.push((peer, height, reason))
            }
            ReplicaEvent::Mine(None) | ReplicaEvent::Pooled(_) => {}
            ReplicaEvent::Replied { .. } => self.replied += 1,
            ReplicaEvent::Violation(violation) => self.violations.push((peer, *violation)),
            // The node's gossip router handles these events.
            ReplicaEvent::Publish(_) | ReplicaEvent::Verdict { .. } => {}
        }
    }
}
