//! Makes the keys of a scenario's nodes so that the Sybils' ids are close to the censored item's
//! key.

use std::path::Path;

use synod_dht::Id;
use synod_ledger::{SecretKey, digest};
use synod_node::net::Identity;
use synod_scenario::ScenarioPlan;

use super::keys::identity_error;
use crate::description::{DATA, NodeId, peer_name};
use crate::error::LocalnetError;
use crate::folder::files;
use crate::folder::names::IDENTITY_FILE;
use crate::folder::wallets::new_key;

/// Stores a key for each node, if the plan has Sybils in a DHT. The Sybils are the plan's last
/// nodes.
pub(super) fn store_keys(dir: &Path, plan: &ScenarioPlan) -> Result<(), LocalnetError> {
    let Some(overlays) = plan.overlays() else { return Ok(()) };
    let Some(honest) = overlays.sybils().next().map(|first| first.0) else { return Ok(()) };
    let seed = *new_key()?.to_bytes();
    let mut drawn = 0_u64;
    let mut draw = || {
        drawn += 1;
        let secret = digest("sybil key", &(seed, drawn)).0;
        (secret, Id::of(&SecretKey::from_bytes(secret).public().0.0))
    };
    for _ in 0..ATTEMPTS_MAX {
        let (secrets, ids): (Vec<_>, Vec<_>) = (0..honest).map(|_| draw()).unzip();
        let Some(target) = overlays.sybil_target(&ids) else { return Ok(()) };
        let grind = |_| {
            let ground = target.grind(EFFORT_MAX * u64::from(honest), |_| draw());
            ground.is_hit.then_some(ground.value)
        };
        let Some(ground) = overlays.sybils().map(grind).collect::<Option<Vec<_>>>() else {
            continue;
        };
        for (index, secret) in secrets.into_iter().chain(ground).enumerate() {
            let data = dir.join(peer_name(NodeId(index))).join(DATA);
            files::create_dir(&data)?;
            let stored = Identity::store_new(&data.join(IDENTITY_FILE), secret);
            stored.map_err(|error| identity_error(&data, error))?;
        }
        return Ok(());
    }
    Err(LocalnetError::Check { what: "no keys were found for the Sybils; try again".to_owned() })
}

/// The limit on tries for one Sybil's id, as a multiple of the usual number. If the limit is
/// reached, an honest node is very close to the censored key, and drawing all keys again is faster.
const EFFORT_MAX: u64 = 100;
/// The limit on attempts, each of which draws all keys again. Most attempts succeed.
const ATTEMPTS_MAX: u32 = 100;
