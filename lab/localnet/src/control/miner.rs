//! The wallet that receives a node's block rewards. Under proof of stake, the node gets the
//! wallet's key.
//!
//! Two nodes with the same key would sign different blocks at the same height, and lose the stake.
//! So only one node of a chain gets each key. A network's description records which keys its own
//! nodes have. For an external node, a file in the wallets' folder stores the path of the key, and
//! the key counts as in use while that path exists.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

use synod_consensus::engine::Makers;
use synod_ledger::{Address, Height, SecretKey};
use synod_node::config::stake_key;

use crate::description::{Description, Node, NodeId};
use crate::error::LocalnetError;
use crate::folder::create::founder;
use crate::folder::manifest;
use crate::folder::wallets::{FOLDER, Named, UnlockedWallet, Wallets, is_test};
use crate::folder::{files, stores};
use crate::network::Network;
use crate::process::machines;
use crate::query::node_state::node_states;
use crate::query::reach;

/// The receiver of a node's block rewards.
#[derive(Clone, Debug)]
pub struct Miner {
    named: Named,
    /// Present under proof of stake.
    stake: Option<Stake>,
}

#[derive(Clone, Debug)]
struct Stake {
    key: SecretKey,
    /// The directory of the network that contains the wallet.
    dir: PathBuf,
    is_private: bool,
}

impl Miner {
    /// A miner under proof of work, which needs no key.
    pub const fn paying(named: Named) -> Self {
        Self { named, stake: None }
    }

    /// A miner that mints with the stake of a wallet in `dir`.
    pub fn staking(dir: &Path, wallet: UnlockedWallet) -> Result<Self, LocalnetError> {
        let is_private = !is_test(&Wallets::of(dir).load(&wallet.name)?);
        Ok(Self {
            named: Named { wallet: Some(wallet.name), address: wallet.secret.address() },
            stake: Some(Stake { key: wallet.secret, dir: dir.to_owned(), is_private }),
        })
    }

    /// The address that gets the rewards.
    pub const fn address(&self) -> Address {
        self.named.address
    }

    /// The wallet with that address, if there is one.
    pub fn wallet(&self) -> Option<&str> {
        self.named.wallet.as_deref()
    }

    /// Whether a node gets the wallet's key.
    pub const fn mints(&self) -> bool {
        self.stake.is_some()
    }

    /// Whether a node gets the key of a wallet that has its own passphrase.
    pub fn has_private_key(&self) -> bool {
        self.stake.as_ref().is_some_and(|stake| stake.is_private)
    }

    /// Checks that the key may be given to the node `for_node`, or to a new node if that is `None`.
    pub fn check(&self, network: &Network, for_node: Option<NodeId>) -> Result<(), LocalnetError> {
        if self.has_private_key() && network.spans_machines() {
            return Err(refusal(format!(
                "{} has its own passphrase, so its key is not sent to another machine; use a test \
                 wallet, or run a node for it here with `synod node init`",
                self.name()
            )));
        }
        self.check_nodes(network.description(), for_node)?;
        self.check_external_nodes(&network.description().chain.id, None)
    }

    /// Checks that no node of the network in `dir` has the key. Passes if that network's chain is
    /// not `chain_id`.
    pub fn check_unused_in(&self, dir: &Path, chain_id: &str) -> Result<(), LocalnetError> {
        match manifest::load(dir)? {
            Some(network) if network.chain.id == chain_id => self.check_nodes(&network, None),
            Some(_) | None => Ok(()),
        }
    }

    /// The name and the content of the key's file in a node's data folder.
    pub fn key_file(&self) -> Option<(String, String)> {
        let stake = self.stake.as_ref()?;
        Some((stake_key::file_name(&self.address()), stake_key::encode(&stake.key)))
    }

    /// Writes the key to a node's data folder. The node uses the key once `[mining]` names its
    /// address.
    pub fn install(&self, data: &Path) -> Result<(), LocalnetError> {
        let Some((name, text)) = self.key_file() else { return Ok(()) };
        files::create_secret_dir(data)?;
        files::write_secret(&data.join(name), text.as_bytes())
    }

    /// Like [`check`](Self::check) and [`install`](Self::install), for a node outside the network.
    pub(crate) fn give_to_external_node(
        &self,
        data: &Path,
        chain_id: &str,
    ) -> Result<(), LocalnetError> {
        let Some(stake) = &self.stake else { return Ok(()) };
        let _lock = Wallets::of(&stake.dir).lock()?;
        self.check_unused_in(&stake.dir, chain_id)?;
        self.check_external_nodes(chain_id, data.canonicalize().ok().as_deref())?;
        files::create_secret_dir(data)?;
        let data = data.canonicalize().map_err(|error| LocalnetError::io(data, error))?;
        let key = data.join(stake_key::file_name(&self.address()));
        files::write(
            &external_node_file(&stake.dir, chain_id, self.address()),
            key.as_os_str().as_bytes(),
        )?;
        self.install(&data)
    }

    fn check_nodes(&self, network: &Description, own: Option<NodeId>) -> Result<(), LocalnetError> {
        let mut others = network.nodes.iter().filter(|(index, _)| Some(*index) != own);
        match others.find(|(_, node)| self.mints() && node.miner == self.address()) {
            Some((_, node)) => {
                Err(self.in_use(&node.name, &format!("run `synod node remove {}`", node.name)))
            }
            None => Ok(()),
        }
    }

    fn check_external_nodes(
        &self,
        chain_id: &str,
        own_data: Option<&Path>,
    ) -> Result<(), LocalnetError> {
        match self
            .stake
            .as_ref()
            .and_then(|it| external_node_key(&it.dir, chain_id, self.address()))
        {
            Some(key) if key.parent() != own_data => {
                Err(self.in_use("a guest", &format!("stop that node and delete {}", key.display())))
            }
            Some(_) | None => Ok(()),
        }
    }

    fn in_use(&self, node: &str, remedy: &str) -> LocalnetError {
        refusal(format!(
            "{node} already mints for {}, and a stake with which two nodes mint gets slashed; \
             use another wallet, or first {remedy}",
            self.name()
        ))
    }

    fn name(&self) -> String {
        self.wallet().map_or_else(|| self.address().to_string(), str::to_owned)
    }
}

/// The file that records which external node of a chain has the key of a wallet in `dir`.
fn external_node_file(dir: &Path, chain_id: &str, address: Address) -> PathBuf {
    dir.join(FOLDER).join(format!(".guest-{chain_id}-{address}"))
}

/// The path of an external node's copy of the key of a wallet in `dir`, if the copy exists.
pub fn external_node_key(dir: &Path, chain_id: &str, address: Address) -> Option<PathBuf> {
    let noted = fs::read(external_node_file(dir, chain_id, address)).ok()?;
    Some(PathBuf::from(OsString::from_vec(noted))).filter(|key| key.exists())
}

/// The content of [`stake_key::HEIGHT_FILE`] for a node that gets a key now: the greatest height of
/// all nodes, because the key may have signed on any side of a partition.
pub(crate) async fn stake_height_file(network: &Network) -> Result<String, LocalnetError> {
    let mut highest = Height::GENESIS;
    for index in network.indices() {
        machines::unpack_returned(network, index)?;
        let height = if network.state(index).pid().is_some()
            || machines::holder_of(network, index).is_some()
        {
            let node = reach::reach(network, index).await.map_err(|error| {
                refusal(format!(
                    "`--miner` needs the height of every node, because a stake that signs one \
                         height twice gets slashed: {error}"
                ))
            })?;
            node.status.height
        } else {
            stores::stored_height(network, index).unwrap_or(Height::GENESIS)
        };
        highest = highest.max(height);
    }
    Ok(stake_key::encode_height(&network.description().chain.id, highest))
}

/// Installs any missing keys of the test wallets for which these nodes mint. After a machine is
/// abandoned, its nodes revert to older files, which lack the keys from a later `node set`.
pub(crate) fn restore_stake_keys(
    network: &Network,
    indices: &[NodeId],
) -> Result<(), LocalnetError> {
    for &index in indices {
        let node = &network.nodes()[index];
        let data = network.data_path(index);
        if let Some(name) = &node.miner_wallet
            && !data.join(stake_key::file_name(&node.miner)).exists()
            && network.chain()?.about().makers() == Makers::Stakers
            && let Ok(Some(wallet)) = Wallets::of(network.dir()).unlock_test(name)
            && wallet.secret.address() == node.miner
        {
            let height =
                indices.iter().filter_map(|index| stores::stored_height(network, *index)).max();
            let height = height.unwrap_or(Height::GENESIS);
            let text = stake_key::encode_height(&network.description().chain.id, height);
            files::write_secret(&data.join(stake_key::HEIGHT_FILE), text.as_bytes())?;
            Miner::staking(network.dir(), wallet)?.install(&data)?;
        }
    }
    Ok(())
}

/// Makes each node of `new` mint for its own wallet, unless it has the key of its miner and shares
/// that miner with no other node. Under proof of work, nodes get miners without either condition.
/// Returns a warning for each changed node.
pub(crate) fn drop_unusable_miners(network: &Network, new: &mut Description) -> Vec<String> {
    let has_other_miner = |node: &Node| node.miner != founder(node).key.address();
    if !new.nodes.values().any(has_other_miner) {
        return Vec::new();
    }
    let states = node_states(network);
    let mut warnings = Vec::new();
    loop {
        let others = || new.nodes.iter().filter(|(_, node)| has_other_miner(node));
        let is_shared = |miner| new.nodes.values().filter(|it| it.miner == miner).count() > 1;
        // A node without the key goes first, because the node that has it may then keep it.
        let unusable = others()
            .find(|(index, _)| !states[index].folder.has_stake_key)
            .or_else(|| others().find(|(_, node)| is_shared(node.miner)));
        let Some((index, _)) = unusable else { return warnings };
        warnings.push(mint_with_own_stake(&mut new.nodes[index]));
    }
}

/// Makes a node mint for its own wallet. Returns the warning for the user.
pub(crate) fn mint_with_own_stake(node: &mut Node) -> String {
    let wallet = node.wallet();
    node.miner = founder(node).key.address();
    node.miner_wallet = None;
    format!("{} now mints with its own stake, and its rewards no longer go to {wallet}", node.name)
}

/// Checks that the nodes have only keys of test wallets, before the nodes are sent to other
/// machines.
pub(crate) fn check_keys_may_travel(network: &Network) -> Result<(), LocalnetError> {
    let wallets = Wallets::of(network.dir());
    let key_files = wallets.names()?.into_iter().filter_map(|name| wallets.load(&name).ok());
    let allowed: Vec<String> =
        key_files.filter(is_test).map(|file| stake_key::file_name(&file.address)).collect();
    for (index, node) in network.nodes().iter() {
        if keys_in(&network.data_path(index)).any(|name| !allowed.contains(&name)) {
            let name = &node.name;
            return Err(refusal(format!(
                "{name} has the key of a wallet with its own passphrase, which is not sent to \
                     another machine; first run `synod node set {name} --miner miner-{name}`"
            )));
        }
    }
    Ok(())
}

/// Deletes the keys of all wallets except `kept` from a node's data folder. Errors are ignored,
/// because a leftover key has no effect on the node.
pub(crate) fn remove_other_keys(data: &Path, kept: &Address) {
    for name in keys_in(data).filter(|name| *name != stake_key::file_name(kept)) {
        let _ = fs::remove_file(data.join(name));
    }
}

/// The names of the wallets' keys in a node's data folder.
fn keys_in(data: &Path) -> impl Iterator<Item = String> {
    let entries = fs::read_dir(data).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    names.filter(|name| stake_key::is_file_name(name))
}

const fn refusal(message: String) -> LocalnetError {
    LocalnetError::InvalidRequest { message }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::description::settings::Settings;
    use crate::folder::wallets::new_key;

    #[test]
    fn only_the_keys_of_test_wallets_may_go_to_other_machines() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        let settings = Settings { nodes: 1, ..Settings::default() };
        let network = Network::create(&dir, &settings, Path::new("unused")).expect("it is new");
        let data = network.data_path(NodeId(0));
        let wallets = Wallets::of(&dir);
        let alice = wallets.unlock_test("alice").expect("it exists").expect("a test wallet");
        let alice = Miner::staking(&dir, alice).expect("the wallet exists");
        let secret = new_key().expect("there are random numbers");
        wallets.add("zoe", &secret, b"secret").expect("the name is new");
        let zoe = Miner::staking(&dir, UnlockedWallet { name: "zoe".into(), secret });
        alice.install(&data).expect("a writable folder");
        zoe.expect("the wallet exists").install(&data).expect("a writable folder");
        let error = check_keys_may_travel(&network).expect_err("zoe's key is there");
        assert!(error.to_string().starts_with("peer1 has the key of a wallet"), "{error}");
        remove_other_keys(&data, &alice.address());
        assert_eq!(keys_in(&data).count(), 1);
        check_keys_may_travel(&network).expect("alice is a test wallet");
    }
}
