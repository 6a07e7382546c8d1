//! Makes the keys of nodes and wallets.

use std::path::Path;

use synod_ledger::{Amount, Balance, SecretKey};
use synod_node::net::{Identity, IdentityError};

use crate::description::{DATA, Description, Node, miner_wallet};
use crate::error::LocalnetError;
use crate::folder::files;
use crate::folder::names::IDENTITY_FILE;
use crate::folder::wallets::{Wallets, new_key};

/// Creates the key files of the wallets. Returns their balances in the genesis.
pub(super) fn make_wallets(
    dir: &Path,
    description: &Description,
) -> Result<Vec<Balance>, LocalnetError> {
    let wallets = Wallets::of(dir);
    let mut balances = Vec::new();
    for wallet in &description.chain.wallets {
        let key = match (wallet.key, description.deployment.seed) {
            (Some(key), _) => SecretKey::from_bytes(key.0),
            (None, Some(seed)) => SecretKey::from_bytes(seeded_key("play key", seed, &wallet.name)),
            (None, None) => new_key()?,
        };
        balances.push(Balance {
            name: wallet.name.clone(),
            address: wallets.add_shared(&wallet.name, &key)?.address,
            amount: wallet.amount,
            coins: wallet.coins,
            stake: Amount::ZERO,
        });
    }
    Ok(balances)
}

/// Creates a node's data folder and key in the network's directory, and a wallet with that key.
/// This wallet receives the node's block rewards, unless the node mines for another wallet.
pub(crate) fn make_key(
    dir: &Path,
    node: &mut Node,
    seed: Option<u64>,
) -> Result<(), LocalnetError> {
    let folder = dir.join(&node.name);
    let data = folder.join(DATA);
    files::create_secret_dir(&folder)?;
    files::create_secret_dir(&data)?;
    let identity = match seed {
        Some(seed) => {
            let secret = seeded_key("play peer", seed, &node.name);
            let stored = Identity::store_new(&data.join(IDENTITY_FILE), secret);
            stored.map_err(|error| identity_error(&data, error))?
        }
        None => load_identity(&data)?,
    };
    let key = SecretKey::from_bytes(*identity.secret());
    let wallet = Wallets::of(dir).add_shared(&miner_wallet(&node.name), &key)?;
    node.peer_id = identity.peer().to_string();
    if node.miner_wallet.is_none() {
        node.miner = wallet.address;
    }
    Ok(())
}

/// Loads the identity from a data folder, or creates one.
pub fn load_identity(data: &Path) -> Result<Identity, LocalnetError> {
    Identity::load_or_create(&data.join(IDENTITY_FILE)).map_err(|error| identity_error(data, error))
}

/// Records that the key in a data folder has signed nothing on the network's chain.
pub(crate) fn mark_key_unused(data: &Path) -> Result<(), LocalnetError> {
    let path = data.join(IDENTITY_FILE);
    // A lost key must not be replaced by a new one.
    if !path.exists() {
        return Ok(());
    }
    let stored = Identity::store_new(&path, *load_identity(data)?.secret());
    stored.map(drop).map_err(|error| identity_error(data, error))
}

pub(super) fn identity_error(data: &Path, error: IdentityError) -> LocalnetError {
    match error {
        IdentityError::File { path, source } => LocalnetError::Io { path, source },
        other => {
            LocalnetError::KeyFormat { path: data.join(IDENTITY_FILE), reason: other.to_string() }
        }
    }
}

/// Derives the secret key of the wallet or node `name` from a seed. Anybody can compute this key.
fn seeded_key(purpose: &'static str, seed: u64, name: &str) -> [u8; 32] {
    synod_ledger::digest(purpose, &(seed, name)).0
}
