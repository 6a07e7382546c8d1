//! What most commands share: the output, the network's directory and its wallets, and access to
//! nodes.

use std::path::PathBuf;

use synod_localnet::control::change;
use synod_localnet::folder::reservations::Reservations;
use synod_localnet::folder::wallets::{UnlockedWallet, Wallets};
use synod_localnet::folder::{change_lock, configs};
use synod_localnet::network::Network;
use synod_localnet::process::system;
use synod_localnet::query::reach::{self, ReachablePeer, UnreachablePeer};
use synod_localnet::query::witness;

use super::outputs::Outputs;
use super::violation;
use crate::error::CommandError;
use crate::passphrase::PassphraseArg;
use crate::shell::{Shell, warn_once, write_remark};

/// The context that a command runs in.
pub(super) struct Context {
    /// Prints the results.
    pub(super) shell: Shell,
    /// The network's directory.
    pub(super) dir: PathBuf,
    /// The paths of the command line.
    pub(super) outputs: Outputs,
}

/// The option that selects a node.
#[derive(Debug, clap::Args)]
pub(super) struct PeerArg {
    /// The node to query, by name or by API address such as 127.0.0.1:8001 [default: one with the
    /// best chain]
    #[arg(long, value_name = "NODE")]
    pub(super) peer: Option<String>,
}

impl PeerArg {
    /// The option's value if it is an API address, not a name.
    pub(super) fn address(&self) -> Option<&str> {
        self.peer.as_deref().filter(|peer| peer.contains(':'))
    }
}

impl Context {
    /// Opens the network in the directory.
    pub(super) fn network(&self) -> Result<Network, CommandError> {
        system::raise_open_files(); // Some commands connect to every node at once.
        let mut network = Network::open(&self.dir, &program()?)?;
        match change::complete_abandoned_files(&mut network) {
            Ok(false) => {}
            Ok(true) => write_remark("note", "completed the change of an interrupted command"),
            Err(error) => warn_once([format!("an interrupted change is not complete: {error}")]),
        }
        configs::follow_nodes(&mut network);
        warn_once(network.ignored_settings());
        Ok(network)
    }

    /// The wallets of the network's directory.
    pub(super) fn wallets(&self) -> Wallets {
        Wallets::of(&self.dir)
    }

    /// The UTXOs of these wallets that other commands are about to spend.
    pub(super) fn reservations(&self) -> Reservations {
        Reservations::of(&self.dir)
    }

    /// Decrypts a wallet. Test wallets, which `synod up` creates, need no passphrase.
    pub(super) fn unlock(
        &self,
        wallet: &str,
        passphrase: &PassphraseArg,
    ) -> Result<UnlockedWallet, CommandError> {
        let wallets = self.wallets();
        if let Some(unlocked) = wallets.unlock_test(wallet)? {
            return Ok(unlocked);
        }
        Ok(wallets.unlock(wallet, passphrase.read(wallet)?.as_bytes())?)
    }

    /// Replaces the address of a node on another machine by its name, so that it gets the token.
    pub(super) fn by_name(&self, selected: &PeerArg) -> PeerArg {
        let name = selected.address().and_then(|address| {
            let address = address.trim_start_matches("http://").trim_end_matches('/');
            let network = self.network().ok().filter(|network| network.spans_machines())?;
            Some(network.nodes().values().find(|it| it.api_address() == address)?.name.clone())
        });
        PeerArg { peer: name.or_else(|| selected.peer.clone()) }
    }

    /// Connects to the API of the selected node, or else of the witness. Warns if the chain has
    /// forked, because the node's answers then hold only for its side.
    pub(super) async fn reach(&self, selected: &PeerArg) -> Result<ReachablePeer, CommandError> {
        let peer = self.reach_without_warning(selected).await?;
        violation::warn(peer.fork().as_ref());
        Ok(peer)
    }

    /// The same for a command whose result tells of a fork.
    pub(super) async fn reach_without_warning(
        &self,
        selected: &PeerArg,
    ) -> Result<ReachablePeer, CommandError> {
        let selected = &self.by_name(selected);
        if let Some(address) = selected.address() {
            return Ok(ReachablePeer::at(address).await?);
        }
        let reach = async |network: &Network| match &selected.peer {
            Some(name) => reach::reach(network, network.find(name)?).await,
            None => witness::witness(network).await,
        };
        let mut network = self.network()?;
        let peer = reach(&network).await;
        if !peer.as_ref().is_ok_and(|peer| peer.status.settled) && self.outwait(&mut network).await
        {
            return Ok(reach(&network).await?);
        }
        Ok(peer?)
    }

    /// Connects to the APIs of all nodes. Fails if none answers.
    pub(super) async fn reach_all(
        &self,
    ) -> Result<Vec<Result<ReachablePeer, UnreachablePeer>>, CommandError> {
        let mut network = self.network()?;
        let peers = reach::reach_all(&network).await;
        if peers.is_err() && self.outwait(&mut network).await {
            return Ok(reach::reach_all(&network).await?);
        }
        Ok(peers?)
    }

    /// Returns the nodes that answer. Fails if none does.
    pub(super) async fn reachable(&self) -> Result<Vec<ReachablePeer>, CommandError> {
        Ok(self.reach_all().await?.into_iter().filter_map(Result::ok).collect())
    }

    /// Waits for a change, such as a switch, for which nodes may be down. Returns whether there was
    /// one.
    async fn outwait(&self, network: &mut Network) -> bool {
        let is_changing = network.is_changing();
        if is_changing {
            let spinner = self.shell.spinner("waiting for another command");
            drop(change_lock::hold_off_changes(network.dir()).await);
            spinner.finish_and_clear();
        }
        network.refresh() || is_changing
    }
}

/// The path of this program. The nodes' processes run the same program.
pub(super) fn program() -> Result<PathBuf, CommandError> {
    system::check_visible()?;
    std::env::current_exe().map_err(|error| CommandError::io("synod".as_ref(), error))
}
