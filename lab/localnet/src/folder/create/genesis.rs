//! Makes the genesis of a new network.

use std::path::Path;

use synod_consensus::{Chain, PaymentRoute};
use synod_ledger::{Balance, Genesis, PublicKey, Validator};
use synod_machine::Bytes;
use synod_node::net::public_key_of;
use synod_scenario::config::{ChainConfig, Founders};

use crate::description::{Description, GENESIS, MINER_PREFIX, Node};
use crate::error::LocalnetError;
use crate::folder::clock::now_unix_ms;
use crate::folder::files;

/// Makes the genesis of a new network. The nodes must already have their keys.
pub(crate) fn make_genesis(
    description: &Description,
    chain: &ChainConfig,
    wallets: Vec<Balance>,
) -> Result<Genesis, LocalnetError> {
    let count = description.nodes.count();
    let time_unix_ms = if description.is_on_demand() { PLAY_START_UNIX_MS } else { now_unix_ms() };
    let mut founders = Founders::simulated(chain, time_unix_ms);
    founders.name.clone_from(&description.chain.name);
    founders.hash_rate = Some(if description.has_scenario {
        description.scenario_hash_rate()
    } else {
        description.total_hash_rate()
    });
    founders.wallets = wallets;
    founders.nodes = description.nodes.values().map(founder).collect();
    founders.stake_prefix = MINER_PREFIX;
    founders.is_devnet = description.is_on_demand();
    let genesis = chain.genesis(count as u32, &founders);
    let genesis = genesis.map_err(|error| LocalnetError::Genesis { reason: error.to_string() })?;
    let genesis = if description.has_known_keys() { genesis.private() } else { genesis };
    genesis.check().map_err(|error| LocalnetError::Genesis { reason: error.to_string() })?;
    check_route(&genesis, description.chain.payments)?;
    Ok(genesis)
}

/// Writes the genesis file of a folder.
pub(crate) fn save_genesis(dir: &Path, genesis: &Genesis) -> Result<(), LocalnetError> {
    let text = toml::to_string(genesis).expect("a genesis can be written as TOML");
    files::write(&dir.join(GENESIS), text.as_bytes())
}

/// Checks that the chain of `genesis` supports `route` for disseminating transactions.
pub(crate) fn check_route(
    genesis: &Genesis,
    route: Option<PaymentRoute>,
) -> Result<(), LocalnetError> {
    let chain = Chain::real(genesis.clone())?;
    let routed = chain.with_payment_route(route);
    routed.map(drop).map_err(|error| LocalnetError::InvalidRequest { message: error.to_string() })
}

/// Returns a node's name and key in the form that a genesis stores.
pub(crate) fn founder(node: &Node) -> Validator {
    let key = node.peer_id.parse().ok().and_then(|id| public_key_of(&id));
    let key = PublicKey(Bytes(key.expect("a node's peer id contains its key")));
    Validator { name: node.name.clone(), key }
}

/// The time of a genesis with blocks on demand: 1 January 2026, in milliseconds since the Unix
/// epoch.
pub(crate) const PLAY_START_UNIX_MS: u64 = 1_767_225_600_000;
