//! Handles the requests of the API: queries, transactions and faults.

use std::time::{Duration, Instant};

use synod_consensus::Command as ReplicaCommand;
use synod_dht::OverlayKind;
use synod_peer::{Behaviour, ChainNode, Command};

use super::{Driver, clock, waiting};
use crate::api::types::ClockWait;
use crate::handle::{Acknowledged, DriverRequest, OverlaysView, View};

impl Driver {
    pub(super) fn on_request(&mut self, request: DriverRequest) {
        match request {
            DriverRequest::Discovery(request) => self.on_content_request(request),
            DriverRequest::Drain(is_drained) => {
                if is_drained {
                    tracing::info!("drained: this node takes no transactions and makes no blocks");
                } else {
                    tracing::info!("no longer drained");
                }
                self.is_drained = is_drained;
                self.apply_faults(self.parts.info.faults.behaviour);
            }
            DriverRequest::Flush(reply) => self.disk.request_flush(reply),
            DriverRequest::Play(request) => self.on_play_request(request),
            DriverRequest::Query(query) => {
                self.refresh_info();
                let now = self.clock.now();
                let peer = self.host.protocol();
                let libp2p = self.parts.overlays.dht.contains(&OverlayKind::KademliaLibp2p);
                let overlays = peer.content_routing().map(|machine| OverlaysView {
                    machine,
                    libp2p,
                    names: &self.peer_table,
                    traffic: &self.traffic,
                });
                let view = match peer.chain_node() {
                    ChainNode::Full(replica) => {
                        View::full(replica, self.host.counters(), &self.parts.info)
                            .at_last_settled(self.settled_state.as_ref())
                    }
                    ChainNode::Light(light) => {
                        View::light(light, self.host.counters(), &self.parts.info)
                    }
                };
                let own_reason = || match peer.chain_node() {
                    ChainNode::Full(replica) => waiting::waiting(
                        replica,
                        &waiting::HostState {
                            now,
                            deadline: &|timer| {
                                self.host.deadline(synod_peer::Timer::Replica(timer))
                            },
                            mining_paused: self.parts.info.mining_paused
                                || self.parts.minting_hold.is_some(),
                            mine: self.parts.play.mine,
                            clock_wait: self.parts.info.clock_wait,
                        },
                    ),
                    ChainNode::Light(_) => None,
                };
                let chain = peer.chain_node().chain();
                let waiting = || waiting::left_behind(chain, &self.parts.info).or_else(own_reason);
                query(&View { overlays, waiting: Some(&waiting), ..view });
            }
            DriverRequest::Reconfigure { update, reply } => {
                self.reconfigure(*update);
                // The caller may be gone.
                let _ = reply.send(());
            }
            DriverRequest::SetFaults { faults, mining_paused, reply } => {
                self.peer_table.shape = Some(*faults.clone());
                let before = std::mem::replace(&mut self.parts.info.faults, *faults);
                let was_paused =
                    std::mem::replace(&mut self.parts.info.mining_paused, mining_paused);
                if before != self.parts.info.faults || was_paused != mining_paused {
                    self.log_faults();
                }
                self.apply_faults(before.behaviour);
                self.observe_faults();
                self.info_refreshed_at = None;
                self.peer_table.shape_replies.push(reply);
            }
            DriverRequest::Submit { tx, reply } => {
                let is_known = match self.host.protocol().chain_node() {
                    ChainNode::Full(replica) => Acknowledged::is_known(replica, &tx.id()),
                    ChainNode::Light(light) => light.is_relaying(&tx.id()),
                };
                self.last_ticket += 1;
                self.submissions.insert(self.last_ticket, tx.id(), is_known, reply);
                self.command(Command::Replica(ReplicaCommand::Submit {
                    ticket: self.last_ticket,
                    tx,
                }));
            }
        }
    }

    /// Applies those of the faults that concern the driver. `turned_to` is the behaviour that
    /// earlier faults have given the peer.
    pub(super) fn apply_faults(&mut self, turned_to: Option<Behaviour>) {
        let info = &self.parts.info;
        let is_resting = info.mining_paused || self.is_drained;
        let behaviour = info.faults.behaviour;
        self.clock.error = info.faults.clock;
        self.parts.miner.set_paused(is_resting);
        let is_suspended = is_resting || self.parts.minting_hold.is_some();
        self.command(Command::Replica(ReplicaCommand::SuspendMinting(is_suspended)));
        if behaviour != turned_to {
            self.command(Command::Behave(behaviour.unwrap_or(self.parts.params.behaviour)));
        }
    }

    pub(super) fn refresh_info(&mut self) {
        self.parts.info.clock_lead_ms = self.clock.lead_ms();
        // Attacks compare the counters of several nodes, so these must be of the same moment.
        self.parts.info.hashes_total = self.parts.miner.hashes_total();
        if self.info_refreshed_at.is_some_and(|refreshed_at| refreshed_at.elapsed() < INFO_AGE_MAX)
        {
            return;
        }
        self.info_refreshed_at = Some(Instant::now());
        self.parts.info.clock_wait = self.clock_wait();
        let chain_node = self.host.protocol().chain_node();
        self.parts.info.hash_rate = self.parts.miner.hash_rate() as f64;
        let height = |handle| Some(chain_node.tip_of(handle)?.height);
        let connected = self.parts.network.peers();
        self.parts.info.peers =
            self.peer_table.peer_infos(&connected, |peer| self.role_of(peer), height);
    }

    /// Whether the chain cannot go on yet, because its newest block lies ahead of the clock.
    pub(super) fn clock_wait(&mut self) -> Option<ClockWait> {
        let now = self.clock.now();
        let chain_node = self.host.protocol().chain_node();
        let tip = match chain_node {
            ChainNode::Full(replica) => replica.state().tip(),
            ChainNode::Light(light) => light.tree().best_header().id(),
        };
        clock::clock_wait(chain_node.chain(), chain_node.tree(), &tip, now)
    }
}

/// The maximum age of the figures about the miner and the connected peers in a [`View`].
const INFO_AGE_MAX: Duration = Duration::from_millis(200);
