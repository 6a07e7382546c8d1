//! The network under attack: its nodes, the merchant and the attacker's wallet.
//!
//! An attack's script numbers the full nodes consecutively, validators first. Attacks identify
//! nodes by these numbers. [`AttackedNetwork::index`] converts a number to the node's index in the
//! network.

mod conflicting_payments;
mod preconditions;

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::time::Duration;

use futures::future::join_all;
use synod_attacks::script::Target;
use synod_ledger::{Address, BlockId, Genesis, U256};
use synod_node::api::client::{Client, ClientError};
use synod_node::api::types::{AddressQuery, Faults, StakeInfo, Status};
use synod_node::config::load_genesis;

pub(super) use self::conflicting_payments::ConflictingPayments;
use crate::control::{change, reconfigure, restart};
use crate::description::{Description, Node, NodeId};
use crate::error::LocalnetError;
use crate::folder::change_lock::ATTACK_LOCK;
use crate::folder::lock::NetworkLock;
use crate::folder::manifest;
use crate::folder::wallets::UnlockedWallet;
use crate::network::Network;
use crate::poll::Poll;
use crate::process::PeerState;
use crate::search::overlays;

/// The pause between two polls.
pub(super) const POLL: Duration = Duration::from_millis(50);
/// The time limit for the attacker's node to join the network.
pub(super) const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// The time limit for restarting nodes with another behaviour.
const RESTART_TIMEOUT: Duration = Duration::from_secs(60);

/// The wallets and the node that take part in an attack.
#[derive(Clone, Debug)]
pub struct Roles {
    /// The attacker's wallet, whose UTXOs are spent twice.
    pub attacker: UnlockedWallet,
    /// The merchant's address.
    pub merchant: Address,
    /// The merchant's node; `None` for the last full node.
    pub peer: Option<String>,
}

/// A network under attack.
pub struct AttackedNetwork {
    /// The underlying network.
    pub network: Network,
    /// The network index of each full node, in the order of the nodes' numbers.
    members: Vec<NodeId>,
    /// The numbers of the full nodes that the attacker does not control. All of these nodes run.
    pub full_peers: Vec<usize>,
    /// The number of the merchant's node.
    pub merchant_peer: usize,
    /// The numbers of the nodes whose miners are paused.
    paused_miners: BTreeSet<usize>,
    /// The description from before `corrupt` was called; `None` while no node is corrupted.
    honest: Option<Description>,
    roles: Roles,
    genesis: Genesis,
}

impl AttackedNetwork {
    /// Opens a network for an attack. Fails unless the network has at least two full nodes, all
    /// full nodes run and are not partitioned, and every node listens only on loopback or on the
    /// network's machines.
    pub async fn open(mut network: Network, roles: Roles) -> Result<Self, LocalnetError> {
        change::complete_abandoned_change(&mut network).await?;
        network.refresh();
        manifest::check_protocol(network.description())?;
        let genesis = load_genesis(&network.genesis_path())?;
        let mut members = network.validators().nodes();
        members.extend(
            network.nodes().full().into_iter().filter(|it| !network.validators().contains(*it)),
        );
        let mut target = Self {
            merchant_peer: 0,
            full_peers: (0..members.len()).collect(),
            members,
            paused_miners: BTreeSet::new(),
            honest: None,
            roles,
            genesis,
            network,
        };
        target.check_addresses()?;
        if target.full_peers.len() < 2 {
            return Err(LocalnetError::TooFewPeers { wanted: 2, running: target.full_peers.len() });
        }
        for number in target.full_peers.clone() {
            let peer = target.name(number).to_owned();
            target.network.check_machine(target.index(number))?;
            if !matches!(target.network.state(target.index(number)), PeerState::Ready(_)) {
                return Err(LocalnetError::NotRunning { peer });
            }
            let faults = target
                .client(number)
                .faults()
                .await
                .map_err(|error| LocalnetError::api(&peer, error))?;
            if faults.cuts_links() {
                let message =
                    format!("{peer} is partitioned from other nodes; run `synod fault heal` first");
                return Err(LocalnetError::InvalidRequest { message });
            }
            if faults.resting {
                target.paused_miners.insert(number);
            }
            target.check_links(target.index(number)).await?;
        }
        target.merchant_peer = match &target.roles.peer {
            Some(name) => target.find(name, "the merchant's node")?,
            // Use the last full node, because attacks observe the honest chain at the first one.
            None => target.full_peers[target.full_peers.len() - 1],
        };
        Ok(target)
    }

    /// The network as an attack's script sees it.
    pub fn target(&self) -> Result<Target, LocalnetError> {
        let names = self.full_peers.iter().map(|number| self.name(*number).to_owned()).collect();
        let mut target = Target::new(self.network.chain()?, names, self.merchant_peer);
        target.has_equal_miners =
            self.paused_miners.is_empty() && self.hash_rates().min() == self.hash_rates().max();
        let replaces =
            |number: &usize| self.network.description().replaces_by_fee(self.index(*number));
        target.replacing = self.full_peers.iter().copied().filter(replaces).collect();
        Ok(target)
    }

    /// Applies this attack's roles and node numbers to `network`, a copy of the original.
    pub(super) fn with_network(&self, network: Network) -> Self {
        Self {
            network,
            members: self.members.clone(),
            full_peers: self.full_peers.clone(),
            merchant_peer: self.merchant_peer,
            paused_miners: self.paused_miners.clone(),
            honest: None,
            roles: self.roles.clone(),
            genesis: self.genesis.clone(),
        }
    }

    /// The index in the network of the node with this number.
    pub fn index(&self, number: usize) -> NodeId {
        self.members[number]
    }

    /// Like [`index`](Self::index), for several nodes.
    pub(super) fn indices(&self, numbers: &[usize]) -> Vec<NodeId> {
        numbers.iter().map(|number| self.index(*number)).collect()
    }

    /// The network index of each full node, in the order of the nodes' numbers.
    pub(super) fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// The node with this number.
    pub(super) fn node(&self, number: usize) -> &Node {
        &self.network.nodes()[self.index(number)]
    }

    /// The number of the full node called `name`. `role` describes the node in the error message.
    pub(super) fn find(&self, name: &str, role: &str) -> Result<usize, LocalnetError> {
        let index = self.network.find(name)?;
        let number = self.members.iter().position(|member| *member == index);
        number.ok_or_else(|| LocalnetError::InvalidRequest {
            message: format!("{role} must be a full node"),
        })
    }

    /// The hashes per second of all honest miners that are not paused.
    pub(super) fn honest_hash_rate(&self) -> u64 {
        self.hash_rates().fold(0, u64::saturating_add)
    }

    fn hash_rates(&self) -> impl Iterator<Item = u64> {
        let mining = self.full_peers.iter().filter(|number| !self.paused_miners.contains(number));
        mining.map(|number| self.network.description().hash_rate(self.index(*number)))
    }

    /// Locks this network against changes and other attacks until the returned file is dropped.
    pub fn lock(&self) -> Result<File, LocalnetError> {
        let path = self.network.dir().join(ATTACK_LOCK);
        let file = File::options().create(true).truncate(false).write(true).open(&path);
        let file = file.map_err(|error| LocalnetError::io(&path, error))?;
        match file.try_lock() {
            Ok(()) if self.network.has_pending_change() || self.network.refreshed().is_some() => {
                let message = "another command has just changed the network; try again".to_owned();
                Err(LocalnetError::InvalidRequest { message })
            }
            Ok(()) => Ok(file),
            Err(TryLockError::WouldBlock) => {
                let other = if self.network.is_changing() { "a change" } else { "another attack" };
                let message = format!("{other} is running on this network; wait until it ends");
                Err(LocalnetError::InvalidRequest { message })
            }
            Err(TryLockError::Error(error)) => Err(LocalnetError::io(&path, error)),
        }
    }

    /// Locks the network for an attack that restarts nodes. Fails if a `synod up` runs in the
    /// foreground: that command holds this lock, and would exit when the nodes stop.
    pub(super) fn lock_against_up(&self) -> Result<NetworkLock, LocalnetError> {
        self.network.lock().map_err(|error| match error {
            LocalnetError::AlreadyRunning { .. } => {
                let message = "a `synod up` in the foreground supervises this network; start it \
                               with `--detach`";
                LocalnetError::InvalidRequest { message: message.to_owned() }
            }
            error => error,
        })
    }

    /// Restarts nodes with the Byzantine behaviour named `behaviour`. If this process is killed,
    /// the next `synod up` makes the nodes honest again. The caller must hold
    /// [`Self::lock_against_up`].
    pub(super) async fn corrupt(
        &mut self,
        numbers: &[usize],
        behaviour: &str,
    ) -> Result<(), LocalnetError> {
        let mut corrupted = self.network.description().clone();
        self.honest.get_or_insert_with(|| corrupted.clone());
        for &number in numbers {
            corrupted.nodes[self.index(number)].adversary = Some(behaviour.to_owned());
        }
        reconfigure::reconfigure_for_now(&mut self.network, corrupted)?;
        let indices = self.indices(numbers);
        restart::restart(&mut self.network, &indices, RESTART_TIMEOUT).await
    }

    /// Restarts these nodes as they were before [`Self::corrupt`], if that was called.
    pub(super) async fn restore(&mut self, numbers: &[usize]) -> Result<(), LocalnetError> {
        let Some(honest) = self.honest.take() else { return Ok(()) };
        reconfigure::reconfigure(&mut self.network, honest)?;
        let indices = self.indices(numbers);
        restart::restart(&mut self.network, &indices, RESTART_TIMEOUT).await?;
        overlays::wait_rejoined(&self.network, &indices, RESTART_TIMEOUT).await;
        Ok(())
    }

    /// The chain's genesis.
    pub const fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// The merchant's address.
    pub const fn merchant(&self) -> Address {
        self.roles.merchant
    }

    /// The attacker's address.
    pub fn attacker(&self) -> Address {
        self.roles.attacker.secret.address()
    }

    /// The attacker's wallet.
    pub(crate) const fn attacker_wallet(&self) -> &UnlockedWallet {
        &self.roles.attacker
    }

    /// The client of a node's API.
    pub fn client(&self, number: usize) -> Client {
        self.network.client(self.index(number))
    }

    /// A node's name.
    pub fn name(&self, number: usize) -> &str {
        &self.node(number).name
    }

    /// A node's status.
    pub async fn status(&self, number: usize) -> Result<Status, LocalnetError> {
        self.client(number)
            .status()
            .await
            .map_err(|error| LocalnetError::api(self.name(number), error))
    }

    /// Waits until all `full_peers` and the nodes in `others` have the same tip.
    pub async fn wait_for_common_tip(
        &self,
        others: &[&Client],
        limit: Duration,
    ) -> Result<BlockId, LocalnetError> {
        let mut common = None;
        wait_until("all nodes to have the same tip", limit, async || {
            let clients = self.full_peers.iter().map(|&number| self.client(number));
            let all: Vec<Client> =
                clients.chain(others.iter().map(|client| (*client).clone())).collect();
            let statuses = join_all(all.iter().map(Client::status)).await;
            let tips: BTreeSet<Option<BlockId>> =
                statuses.into_iter().map(|status| Some(status.ok()?.tip)).collect();
            common = tips.first().copied().flatten().filter(|_| tips.len() == 1);
            Ok(common.is_some())
        })
        .await?;
        Ok(common.expect("the wait ends only when there is a common tip"))
    }

    /// Selects nodes other than the merchant's, in order, until together they have at least `share`
    /// of all stake. Returns their numbers and their actual share.
    pub(crate) async fn peers_with_stake(
        &self,
        share: f64,
    ) -> Result<(Vec<usize>, f64), LocalnetError> {
        let mut numbers = Vec::new();
        let mut selected_stake = 0;
        let mut selected_share = 0.0;
        for number in self.full_peers.iter().copied().filter(|number| *number != self.merchant_peer)
        {
            if selected_share >= share && !numbers.is_empty() {
                break;
            }
            let Some(stake) = self.stake(number).await?.filter(|stake| stake.locked.0 > 0) else {
                continue;
            };
            numbers.push(number);
            selected_stake += stake.locked.0;
            selected_share = selected_stake as f64 / stake.total.0 as f64;
        }
        if numbers.is_empty() || selected_share < share {
            let message = format!(
                "all nodes except the merchant's have {selected_share:.3} of all stake; choose a \
                 smaller --share"
            );
            return Err(LocalnetError::InvalidRequest { message });
        }
        if selected_share >= 1.0 {
            let message = "the attacker would have all stake, so no honest node would make a \
                           block; choose a smaller --share, or a --peer with a stake";
            return Err(LocalnetError::InvalidRequest { message: message.to_owned() });
        }
        Ok((numbers, selected_share))
    }

    /// Removes nodes that the attacker controls from `full_peers`.
    pub fn exclude(&mut self, numbers: &[usize]) {
        self.full_peers.retain(|number| !numbers.contains(number));
    }

    /// A node's stake as the merchant's node reports it; `None` if the chain has no stakes.
    pub async fn stake(&self, number: usize) -> Result<Option<StakeInfo>, LocalnetError> {
        self.stake_reported_by(self.merchant_peer, number).await
    }

    /// A node's stake as `witness` reports it.
    pub(crate) async fn stake_reported_by(
        &self,
        witness: usize,
        number: usize,
    ) -> Result<Option<StakeInfo>, LocalnetError> {
        let address = self.node(number).miner;
        let info = self.client(witness).address(address, AddressQuery { coins: Some(1) }).await;
        Ok(info.map_err(|error| LocalnetError::api(self.name(witness), error))?.stake)
    }

    /// Waits until `node` is connected to all `full_peers`.
    pub(crate) async fn wait_until_connected(
        &self,
        name: &str,
        node: &Client,
    ) -> Result<(), LocalnetError> {
        let expected: BTreeSet<String> =
            self.full_peers.iter().map(|&number| self.peer_id(number)).collect();
        wait_until("the attacker's node to join", JOIN_TIMEOUT, async || {
            let peers = node.peers().await.map_err(|error| LocalnetError::api(name, error))?;
            let connected: BTreeSet<String> = peers.into_iter().map(|peer| peer.peer_id).collect();
            Ok(expected.is_subset(&connected))
        })
        .await
    }

    /// Ends all partitions, including those at the attacker's nodes.
    pub async fn heal(&self) -> Result<(), LocalnetError> {
        let heal = async |number| {
            let set = set_faults(self.client(number), |faults| set_cut(faults, Vec::new()));
            set.await.map_err(|error| LocalnetError::api(self.name(number), error))
        };
        join_all((0..self.members.len()).map(heal)).await.into_iter().collect()
    }

    /// The libp2p peer id of a node.
    pub fn peer_id(&self, number: usize) -> String {
        self.node(number).peer_id.clone()
    }
}

/// The cumulative work of the tip that a status reports.
pub(super) fn work(status: &Status) -> U256 {
    U256::from_str_radix(&status.work, 16).unwrap_or(U256::ZERO)
}

/// Cuts a node off from exactly these peers. The attacker's own nodes are external, so a partition
/// that was injected during the attack must not keep them away.
pub(super) fn set_cut(faults: &mut Faults, ids: Vec<String>) {
    faults.cut = ids;
    faults.cut_external = false;
}

/// Applies `change` to a node's current faults, so that faults from before the attack are kept.
pub(super) async fn set_faults(
    client: Client,
    change: impl FnOnce(&mut Faults),
) -> Result<(), ClientError> {
    let old = client.faults().await?;
    let mut new = old.clone();
    change(&mut new);
    if new == old { Ok(()) } else { client.set_faults(&new).await.map(drop) }
}

/// Polls until `is_met` returns true. `what` completes the error message "waiting for …".
pub(super) async fn wait_until(
    what: &str,
    limit: Duration,
    mut is_met: impl AsyncFnMut() -> Result<bool, LocalnetError>,
) -> Result<(), LocalnetError> {
    let poll = Poll::within(limit).every(POLL);
    while !is_met().await? {
        if !poll.again().await {
            return Err(poll.timed_out(format!("waiting for {what}"), Vec::new()));
        }
    }
    Ok(())
}
