//! Recreates the lost keys and configurations of nodes.

use std::fs;
use std::path::Path;

use synod_node::config::Config;
use synod_node::net::peer_of;
use zeroize::Zeroizing;

use crate::description::{DATA, Node, miner_wallet};
use crate::error::LocalnetError;
use crate::folder::create::load_identity;
use crate::folder::files;
use crate::folder::names::{CONFIG, IDENTITY_FILE};
use crate::folder::wallets::Wallets;
use crate::network::Network;
use crate::process::machines;

/// A file to write.
pub(super) struct Repair {
    /// Its path within the network's directory.
    pub(super) name: String,
    content: Zeroizing<Vec<u8>>,
}

impl Repair {
    pub(super) fn write(&self, dir: &Path) -> Result<(), LocalnetError> {
        let path = dir.join(&self.name);
        files::create_dir(synod_files::folder_of(&path))?;
        files::write_secret(&path, &self.content)
    }
}

/// Finds the lost files that nodes need in order to start. An invalid configuration is an error and
/// is not replaced, because it may contain the user's edits.
pub(super) fn find_repairs(network: &Network) -> Result<Vec<Repair>, LocalnetError> {
    let mut repairs = Vec::new();
    for (index, node) in network.nodes().iter() {
        let path = network.config_path(index);
        if fs::metadata(&path).is_ok_and(|file| file.len() > 0) {
            Config::load(&path)?;
        } else {
            let text = toml::to_string(&network.description().node_config(index));
            let text = text.expect("a configuration can be written as TOML");
            let name = format!("{}/{CONFIG}", node.name);
            repairs.push(Repair { name, content: text.into_bytes().into() });
        }
        if machines::holder_of(network, index).is_none()
            && !has_key(node, &network.data_path(index))
        {
            repairs.push(key_from_wallet(network, node)?);
        }
    }
    Ok(repairs)
}

/// Recovers a node's key from the wallet for its block rewards, which has the same key.
fn key_from_wallet(network: &Network, node: &Node) -> Result<Repair, LocalnetError> {
    let name = format!("{}/{DATA}/{IDENTITY_FILE}", node.name);
    let wallet = miner_wallet(&node.name);
    if let Ok(Some(unlocked)) = Wallets::of(network.dir()).unlock_test(&wallet)
        && let Some(id) = peer_of(&unlocked.secret.public().0.0)
        && id.to_string() == node.peer_id
    {
        return Ok(Repair { name, content: unlocked.secret.to_bytes().to_vec().into() });
    }
    let what = format!(
        "nothing was changed, because neither {name} nor the wallet {wallet} has the key of \
             {}; put one of them back",
        node.name
    );
    Err(LocalnetError::Check { what })
}

fn has_key(node: &Node, data: &Path) -> bool {
    data.join(IDENTITY_FILE).exists()
        && load_identity(data).is_ok_and(|key| key.peer().to_string() == node.peer_id)
}
