//! Serves the requests of the replicas, and routes what they report to the parts of the trial.

use std::time::Duration;

use synod_consensus::engine::EngineEvent;
use synod_consensus::{Command as ReplicaCommand, Event as ReplicaEvent};
use synod_machine::{Key, PeerId};
use synod_peer::{Command, Record};
use synod_sim::NetOf;

use super::{Context, FullPeers, Trial};
use crate::log::RunLog;

impl Trial {
    pub(super) fn on_replica(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: ReplicaEvent) {
        let Self { plan, rng, clients, mining, faults, recorder, .. } = self;
        recorder.note_commit_step(net, peer, &event);
        let context = &mut Context { net, plan, rng, recorder };
        match event {
            ReplicaEvent::Load(key) => load(net, peer, key),
            ReplicaEvent::Mine(Some(job)) => {
                recorder.on_job(net, peer);
                mining.on_job(net, job.target);
            }
            ReplicaEvent::Other(event) => {
                match event {
                    EngineEvent::Count(RunLog::ROUNDS) => faults.on_round_counted(net, peer),
                    EngineEvent::Round(_) => faults.on_progress(context, peer),
                    _ => {}
                }
                recorder.on_engine_event(net, plan, peer, event);
            }
            ReplicaEvent::Submitted { ticket, result } => {
                clients.on_submitted(context, peer, ticket, result);
            }
            ReplicaEvent::Tip { tip, height, depth } if context.net.full_peer(peer).is_some() => {
                context.recorder.on_tip(context.net, plan, peer, tip, height, depth);
                clients.on_tip(context, peer);
                mining.stop_if_done(context);
                faults.on_progress(context, peer);
            }
            report => recorder.on_report(net, plan, peer, report),
        }
    }
}

/// Answers a replica's request for a record on its disk.
fn load(net: &mut NetOf<Trial>, peer: PeerId, key: Key) {
    let record = match net.disk(peer).get(&key) {
        Some(Record::Replica(record)) => Some(record.clone()),
        Some(Record::Discovery(_) | Record::Neighbours(_)) | None => None,
    };
    let loaded = ReplicaCommand::Loaded { key, record };
    net.command(net.now() + LOAD_TIME, peer, Command::Replica(loaded));
}

/// The simulated time that a node needs to read a record from its disk.
const LOAD_TIME: Duration = Duration::from_micros(100);
