//! Removes nodes from a network, after handing the data that only they have to other nodes.
//!
//! [`hand_over`] drains the nodes and copies their data. It can be cancelled at any point.
//! [`Handover::complete`] stops the nodes, and only then commits the change: a drain lasts only as
//! long as the command, so a removed node that still ran could acknowledge transactions again. If a
//! validator is removed, the commit also begins a new era.

mod awake;
mod checks;
mod ledger;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use synod_dht::OverlayKind;
use synod_node::api::client::Drain;

use self::awake::Awake;
pub use self::checks::IdleStake;
use crate::control::reload::StaleNode;
use crate::control::{change, faults};
use crate::description::NodeId;
use crate::error::{LocalnetError, Refusal};
use crate::folder::change_lock::ChangeLock;
use crate::folder::{configs, node_list};
use crate::network::Network;
use crate::process::STOP_GRACE;
use crate::search::census::MovedRecords;
use crate::search::handover::{self, HandedFile};
use crate::switch::{self, SwitchRequest, Switched, ValidatorChange};

/// Which nodes to remove, and how.
#[derive(Clone, Debug)]
pub struct RemoveRequest {
    /// The nodes to remove, as a list such as `peer1,peer3`.
    pub nodes: String,
    /// Whether to remove the nodes even if some of their data cannot be handed over.
    pub force: bool,
    /// The time limit for each step.
    pub limit: Duration,
}

/// The result of a removal.
#[derive(Debug, Default, Serialize)]
pub struct Removal {
    /// The removed nodes.
    pub removed: Vec<RemovedNode>,
    /// The node that has taken over the central index, if its server was removed.
    pub index_server: Option<String>,
    /// The records that have moved in each DHT. The caller counts them once the DHTs have settled.
    pub moved_records: Vec<MovedRecords>,
    /// Whether the network runs.
    pub running: bool,
    /// The stakes with which the removed nodes minted.
    pub idle_stakes: Vec<IdleStake>,
    /// The era that has begun, if a validator was removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub switch: Option<Switched>,
    /// The running nodes that have missed the change.
    #[serde(skip)]
    pub stale: Vec<StaleNode>,
}

/// A removed node, and the data that it handed over.
#[derive(Debug, Default, Serialize)]
pub struct RemovedNode {
    /// Its name.
    pub name: String,
    /// The wallet that received the node's block rewards. The wallet is not removed.
    pub wallet: String,
    /// The number of the node's transactions that each successor accepted, by successor name.
    pub transactions: BTreeMap<String, usize>,
    /// The files that only this node had.
    pub files: Vec<HandedFile>,
    /// The refusals that [`RemoveRequest::force`] has overruled.
    pub lost: Vec<String>,
}

/// Nodes that are ready to be removed. Dropping the handover leaves them in the network as they
/// were.
pub struct Handover<'a> {
    // The fields are dropped in this order.
    drains: BTreeMap<NodeId, Drain>,
    awake: Awake<'a>,
    lock: ChangeLock,
    plan: Plan,
    removal: Removal,
}

/// A request with its names resolved.
struct Plan {
    leaving: Vec<NodeId>,
    staying: Vec<NodeId>,
    force: bool,
    limit: Duration,
}

/// Checks that nodes can be removed, drains them, and hands their data over. Calls `on_step` with a
/// description of each step.
pub async fn hand_over<'a>(
    network: &'a mut Network,
    request: &RemoveRequest,
    on_step: &dyn Fn(String),
) -> Result<Handover<'a>, LocalnetError> {
    let lock = change::lock_changes(network).await?;
    let leaving = node_list::parse_peers(network, &request.nodes)?;
    let mut staying = network.indices();
    staying.retain(|index| !leaving.contains(index));
    let plan = Plan { leaving, staying, force: request.force, limit: request.limit };
    checks::check_validators(network, &plan)?;
    checks::check_roles(network.description(), &plan)?;
    configs::check_files(network, &plan.staying)?;

    let mut removal = Removal { running: network.running_count() > 0, ..Removal::default() };
    for &index in &plan.leaving {
        let node = &network.nodes()[index];
        let name = node.name.clone();
        removal.removed.push(RemovedNode { name, wallet: node.wallet(), ..Default::default() });
    }
    let mut awake = Awake::new(network);
    if !removal.running {
        on_step("starting the nodes for the handover".to_owned());
        awake.start_network(&plan.staying, plan.limit).await?;
        synod_crash::point("remove/network-started");
    }
    let mut handover = Handover { drains: BTreeMap::new(), awake, lock, plan, removal };
    handover.drain(on_step).await?;
    synod_crash::point("remove/drained");
    let makers = checks::check_makers(handover.awake.network, &handover.plan);
    handover.removal.idle_stakes = makers.await?;
    handover.copy(on_step).await?;
    synod_crash::point("remove/handed-over");
    Ok(handover)
}

impl Handover<'_> {
    /// Stops the nodes and deletes their folders. If the call is interrupted before the commit, the
    /// nodes stay in the network, stopped.
    pub async fn complete(mut self) -> Result<Removal, LocalnetError> {
        let Plan { leaving, staying, .. } = &self.plan;
        let network = &mut *self.awake.network;
        let mut new = network.description().clone();
        let servers = new.index_servers();
        for &index in leaving {
            new.nodes.remove(index);
        }
        if servers.iter().all(|server| leaving.contains(server)) {
            new.overlays.index_server = None;
            if new.overlays.search.contains(&OverlayKind::Index) {
                let successor = handover::index_successor(network, servers[0], staying)
                    .await
                    .unwrap_or(staying[0]);
                new.overlays.index_server = Some(new.nodes[successor].name.clone());
                self.removal.index_server = new.overlays.index_server.clone();
            }
        }
        new.check()?;

        // From here on, no other command starts these nodes.
        let _faults = faults::lock_faults(network).await?;
        let folders: Vec<_> = leaving.iter().flat_map(|index| network.lock_node(*index)).collect();
        for &index in self.drains.keys() {
            let status = network.client(index).status().await;
            if !status.is_ok_and(|status| status.drained) {
                return Err(Refusal::Disturbed { node: network.nodes()[index].name.clone() }.into());
            }
        }
        if let Some(request) = self.plan.switch(network) {
            drop(folders);
            self.awake.undo();
            let network = &mut *self.awake.network;
            let switched = switch::run_from(network, &self.lock, new, &request, &|_| {}).await?;
            faults::forget_links(network, staying, leaving).await;
            return Ok(Removal { switch: Some(switched), ..self.removal });
        }
        network.stop(leaving, STOP_GRACE).await?;
        synod_crash::point("remove/stopped");
        faults::forget_links(network, staying, leaving).await;
        self.awake.undo();
        self.removal.stale = change::commit(self.awake.network, &self.lock, new).await?;
        Ok(self.removal)
    }

    async fn drain(&mut self, on_step: &dyn Fn(String)) -> Result<(), LocalnetError> {
        for (&index, report) in self.plan.leaving.iter().zip(&mut self.removal.removed) {
            on_step(format!("draining {}", report.name));
            let drain = async {
                self.awake.wake(index, self.plan.limit).await?;
                let drain = self.awake.network.client(index).drain().await;
                drain.map_err(|error| LocalnetError::api(&report.name, error))
            };
            match drain.await {
                Ok(drain) => _ = self.drains.insert(index, drain),
                Err(error) => {
                    self.plan.give_up(Refusal::unreadable(&report.name, &error), report)?
                }
            }
        }
        Ok(())
    }

    async fn copy(&mut self, on_step: &dyn Fn(String)) -> Result<(), LocalnetError> {
        let network = &*self.awake.network;
        let plan = &self.plan;
        for (&index, report) in plan.leaving.iter().zip(&mut self.removal.removed) {
            if !self.drains.contains_key(&index) {
                continue;
            }
            on_step(format!("handing on the blocks and transactions of {}", report.name));
            ledger::hand_on(network, plan, index, report).await?;
            on_step(format!("handing on the files of {}", report.name));
            let files = handover::hand_on_items(network, index, &plan.staying).await;
            for file in files.unwrap_or_else(|error| vec![Err(error)]) {
                match file.map_err(|error| Refusal::Files { reason: error.to_string() }) {
                    Ok(file) => report.files.push(file),
                    Err(refusal) => plan.give_up(refusal, report)?,
                }
            }
        }
        Ok(())
    }
}

impl Plan {
    /// The leaving nodes that are validators.
    fn validators(&self, network: &Network) -> Vec<NodeId> {
        self.leaving.iter().copied().filter(|index| network.validators().contains(*index)).collect()
    }

    /// The switch to an era without the leaving validators, if there are any.
    fn switch(&self, network: &Network) -> Option<SwitchRequest> {
        let leaving = Some(self.validators(network)).filter(|nodes| !nodes.is_empty())?;
        let validators = ValidatorChange::Remove(network.nodes().list(&leaving));
        Some(SwitchRequest { validators, limit: self.limit, ..SwitchRequest::default() })
    }

    /// Refuses the removal, or notes the loss if the user has allowed it.
    fn give_up(&self, refusal: Refusal, report: &mut RemovedNode) -> Result<(), Refusal> {
        if !self.force {
            return Err(refusal);
        }
        report.lost.push(refusal.to_string());
        Ok(())
    }
}
