//! What a node takes from its network's scenario or regions when it starts.

use std::path::Path;
use std::time::Duration;

use synod_machine::{PeerId, Rng};
use synod_node::Emulation;
use synod_node::net::{Route, Routes};
use synod_sim::model::{LinkEnd, LinkModel, Links};

use super::real_scenario::gossip_of;
use crate::error::LocalnetError;
use crate::setup::create::CONFIG;
use crate::setup::manifest::Manifest;

/// The number of draws that stand for the distribution of the jitter.
const JITTER_DRAWS: usize = 4_096;

/// The emulation of the node with this configuration file. A node that is no peer of a local
/// network has none.
pub fn emulation(config: &Path) -> Result<Emulation, LocalnetError> {
    let config = config.canonicalize().map_err(|error| LocalnetError::io(config, error))?;
    let dir = config.ancestors().nth(2).unwrap_or(&config);
    // The commands that need a damaged manifest report it.
    let Ok(Some(manifest)) = Manifest::load(dir) else { return Ok(Emulation::default()) };
    let found = manifest.peers.iter().position(|it| dir.join(&it.name).join(CONFIG) == config);
    let mut emulation = Emulation::default();
    let Some(index) = found else { return Ok(emulation) };
    if manifest.layout.is_some() {
        let (scenario, plan) = super::stored_plan(dir)?;
        let has_own_gossip = manifest.settings.gossip == gossip_of(&scenario);
        emulation.gossip = has_own_gossip.then(|| plan.gossip_of(PeerId(index as u32)));
        emulation.limits = Some(plan.limits.clone());
        emulation.routes = routes(&manifest, index, (&scenario.links, &plan.links), plan.seed);
    }
    if let Some(links) = manifest.links() {
        let model = links.compile(0, |_| unreachable!("the regions are built in"));
        let model =
            model.map_err(|it| LocalnetError::InvalidRequest { message: it.to_string() })?;
        emulation.routes = routes(&manifest, index, (&links, &model), 0);
    }
    Ok(emulation)
}

/// The routes from one node to all others, as the simulator has them for this seed.
fn routes(
    manifest: &Manifest,
    own: usize,
    (links, model): (&Links, &LinkModel),
    seed: u64,
) -> Routes {
    let regions = model.regions_of(manifest.peers.len() as u32, seed);
    let bandwidths = model.bandwidths(&regions);
    let end = |index: usize| LinkEnd { peer: index as u32, region: regions[index] };
    let route = |other: usize| {
        let delay = Duration::from_nanos(model.base_latency(end(own), end(other)));
        let (_, download) = bandwidths[other];
        Some((manifest.peers[other].peer_id.parse().ok()?, Route { delay, bandwidth: download }))
    };
    let mut rng = Rng::new(seed, own as u64, "jitter");
    let draws = (0..JITTER_DRAWS).map(|_| Duration::from_nanos(model.jitter(rng.next_u64())));
    let mut jitter: Vec<Duration> = draws.collect();
    if jitter.iter().all(Duration::is_zero) {
        jitter.clear();
    }
    Routes {
        to: (0..regions.len()).filter(|other| *other != own).filter_map(route).collect(),
        jitter,
        upload: bandwidths[own].0,
        loss: links.loss,
        duplicate: links.duplicate,
        reorder: links.reorder,
    }
}
