//! The settings that a node reads from its network when it starts or reloads: the other nodes, and
//! the links that the scenario or the regions define.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use synod_machine::Rng;
use synod_node::net::{Route, Routes};
use synod_node::{Emulation, FixedLinks};
use synod_scenario::network::link_model;
use synod_sim::model::{LinkEnd, LinkModel, Links};

use crate::description::{NodeId, Nodes};
use crate::error::LocalnetError;
use crate::folder::manifest;
use crate::folder::names::CONFIG;
use crate::folder::scenario::gossip_of;

/// The number of samples that approximate the jitter distribution.
const JITTER_DRAWS: usize = 4_096;

/// The emulation settings of the node with this configuration file. They are empty if the node is
/// not part of a local network.
pub fn emulation(config: &Path) -> Result<Emulation, LocalnetError> {
    let config = config.canonicalize().map_err(|error| LocalnetError::io(config, error))?;
    let dir = config.ancestors().nth(2).unwrap_or(&config);
    // Ignore a damaged manifest here: the commands that need the manifest report the error.
    let Ok(Some(description)) = manifest::load(dir) else { return Ok(Emulation::default()) };
    let found = description.nodes.iter().find(|(_, it)| dir.join(&it.name).join(CONFIG) == config);
    let mut emulation = Emulation::default();
    let Some((index, _)) = found else { return Ok(emulation) };
    let nodes = &description.nodes;
    emulation.names = nodes
        .ever()
        .map(|(_, it)| (it.peer_id.clone(), it.name.clone()))
        .collect::<BTreeMap<_, _>>();
    emulation.removed =
        nodes.removed().filter_map(|(_, it)| it.peer_id.parse().ok()).collect::<BTreeSet<_>>();
    if nodes.has_topology() {
        let ids = |is_linked: bool| {
            let others = nodes.iter().filter(|(other, _)| *other != index);
            let meant = others.filter(|(other, _)| nodes.can_link(index, *other) == is_linked);
            meant.filter_map(|(_, it)| it.peer_id.parse().ok()).collect()
        };
        emulation.topology = FixedLinks { neighbours: ids(true), unlinked: ids(false) };
    }
    if description.has_scenario {
        let (scenario, plan) = super::stored_plan(dir)?;
        let has_own_gossip = description.deployment.gossip == gossip_of(&scenario);
        emulation.gossip = has_own_gossip.then(|| plan.gossip_of(index.peer()));
        emulation.relay = plan.chain.relay();
        emulation.limits = Some(plan.limits.clone());
        // Drawing regions for more nodes would move the scenario's own nodes, so added nodes reuse
        // the drawn regions in turn.
        let drawn = plan.links.regions_of(scenario.peers, plan.seed);
        let regions: Vec<u8> = drawn.into_iter().cycle().take(nodes.index_end()).collect();
        emulation.routes =
            routes(nodes, index, &regions, (&scenario.links, &plan.links), plan.seed);
    }
    if let Some(links) = description.links() {
        let model = link_model(&links, 0, |_| unreachable!("the regions are built in"));
        let model =
            model.map_err(|it| LocalnetError::InvalidRequest { message: it.to_string() })?;
        let regions = model.regions_of(nodes.index_end() as u32, 0);
        emulation.routes = routes(nodes, index, &regions, (&links, &model), 0);
    }
    emulation.routes.members =
        nodes.ever().filter_map(|(_, it)| it.peer_id.parse().ok()).collect::<BTreeSet<_>>();
    Ok(emulation)
}

/// The routes from one node to all others, as the simulator has them for this seed.
fn routes(
    nodes: &Nodes,
    own: NodeId,
    regions: &[u8],
    (links, model): (&Links, &LinkModel),
    seed: u64,
) -> Routes {
    let bandwidths = model.bandwidths(regions);
    let end = |index: NodeId| LinkEnd { peer: index.peer().0, region: regions[index.0] };
    let route = |other: NodeId| {
        let delay = Duration::from_nanos(model.base_latency(end(own), end(other)));
        let (_, download) = bandwidths[other.0];
        Some((nodes[other].peer_id.parse().ok()?, Route { delay, bandwidth: download }))
    };
    let mut rng = Rng::new(seed, own.0 as u64, "jitter");
    let draws = (0..JITTER_DRAWS).map(|_| Duration::from_nanos(model.jitter(rng.next_u64())));
    let mut jitter: Vec<Duration> = draws.collect();
    if jitter.iter().all(Duration::is_zero) {
        jitter.clear();
    }
    Routes {
        to: nodes.indices().into_iter().filter(|other| *other != own).filter_map(route).collect(),
        jitter,
        upload: bandwidths[own.0].0,
        loss: links.loss,
        duplicate: links.duplicate,
        reorder: links.reorder,
        ..Routes::default()
    }
}
