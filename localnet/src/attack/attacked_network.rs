//! The network under attack: its peers, the merchant and the attacker's wallet.

mod conflicting_payments;
mod preconditions;

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::pin::{Pin, pin};
use std::time::{Duration, Instant};

use futures::future::join_all;
use synod_ledger::{Address, BlockId, Tx, TxId, U256, VersionedGenesis};
use synod_node::api::client::{ApiError, Client, ClientError, ErrorCode};
use synod_node::api::types::{
    AddressQuery, ChainQuery, Faults, MempoolQuery, StakeInfo, Status, TransactionStatus,
};
use synod_node::config::load_genesis;

pub(super) use self::conflicting_payments::{ConflictingPayments, PRICE};
use super::report::{DoubleSpendEvidence, PairStatus, PaymentStatus};
use crate::error::LocalnetError;
use crate::network::{Network, PeerState};
use crate::settings::peer_name;
use crate::wallets::UnlockedWallet;

/// The pause between two polls.
pub(super) const POLL: Duration = Duration::from_millis(50);
/// The file that a running attack locks, so that no other attack starts.
const LOCK_FILE: &str = "attack.lock";
/// The time limit for the attacker's node to join the network.
pub(super) const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// The time limit for restarting peers with another behaviour.
const RESTART_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum number of double spends to request from a peer.
const CONFLICTS_MAX: u32 = 10_000;
/// The maximum number of blocks to request from a peer, from its tip downwards.
const BRANCH_DEPTH_MAX: u32 = 200;

/// The wallets and the peer that take part in an attack.
#[derive(Clone, Debug)]
pub struct Roles {
    /// The attacker's wallet, whose coins are spent twice.
    pub attacker: UnlockedWallet,
    /// The merchant's address.
    pub merchant: Address,
    /// The merchant's peer; `None` for the last full peer.
    pub peer: Option<String>,
}

/// A network under attack.
pub struct AttackedNetwork {
    /// Its peers.
    pub network: Network,
    /// The indices of the full peers that do not belong to the attacker. All of them run.
    pub full_peers: Vec<usize>,
    /// The index of the merchant's peer.
    pub merchant_peer: usize,
    /// The indices of the peers whose miners are paused.
    paused_miners: BTreeSet<usize>,
    roles: Roles,
    genesis: VersionedGenesis,
}

impl AttackedNetwork {
    /// Opens a network for an attack. Fails unless it has at least two full peers, all of them run
    /// and none is partitioned, and all peers listen on loopback only.
    pub async fn open(network: Network, roles: Roles) -> Result<Self, LocalnetError> {
        let genesis = load_genesis(&network.genesis_path())?;
        let full_peers: Vec<usize> = (0..network.manifest().settings.full_count()).collect();
        let mut target = Self {
            merchant_peer: 0,
            full_peers,
            paused_miners: BTreeSet::new(),
            roles,
            genesis,
            network,
        };
        target.check_loopback()?;
        if target.full_peers.len() < 2 {
            return Err(LocalnetError::TooFewPeers { wanted: 2, running: target.full_peers.len() });
        }
        for index in target.full_peers.clone() {
            let peer = target.name(index).to_owned();
            if !matches!(target.network.state(index), PeerState::Ready(_)) {
                return Err(LocalnetError::NotRunning { peer });
            }
            let faults = target
                .client(index)
                .faults()
                .await
                .map_err(|error| LocalnetError::api(&peer, error))?;
            if !faults.cut.is_empty() {
                let message =
                    format!("{peer} is partitioned from other peers; run `synod fault heal` first");
                return Err(LocalnetError::InvalidRequest { message });
            }
            if faults.resting {
                target.paused_miners.insert(index);
            }
            target.check_links(index).await?;
        }
        target.merchant_peer = match &target.roles.peer {
            Some(name) => target.network.find(name)?,
            // The last full peer, because attacks observe the honest chain at the first.
            None => target.full_peers[target.full_peers.len() - 1],
        };
        if !target.full_peers.contains(&target.merchant_peer) {
            return Err(LocalnetError::InvalidRequest {
                message: "the merchant's peer must be a full peer".to_owned(),
            });
        }
        Ok(target)
    }

    /// The number of honest mining peers.
    pub fn miner_count(&self) -> usize {
        self.full_peers.iter().filter(|index| !self.paused_miners.contains(index)).count()
    }

    /// Locks this network against other attacks until the returned file is dropped.
    pub fn lock(&self) -> Result<File, LocalnetError> {
        let path = self.network.dir().join(LOCK_FILE);
        let file = File::options().create(true).truncate(false).write(true).open(&path);
        let file = file.map_err(|error| LocalnetError::io(&path, error))?;
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(TryLockError::WouldBlock) => {
                let message =
                    "another attack is running on this network; wait until it ends".to_owned();
                Err(LocalnetError::InvalidRequest { message })
            }
            Err(TryLockError::Error(error)) => Err(LocalnetError::io(&path, error)),
        }
    }

    /// Restarts peers with a dishonest behaviour, runs `work`, and restarts the peers as honest
    /// ones, even if `work` failed. `work` gets `stop`, and ends with its results so far when that
    /// completes.
    pub(super) async fn with_adversaries<T, S: Future<Output = ()>>(
        &mut self,
        indices: &[usize],
        behaviour: &str,
        work: impl AsyncFnOnce(&mut Self, Pin<&mut S>) -> Result<T, LocalnetError>,
        stop: S,
    ) -> Result<T, LocalnetError> {
        // A `synod up` in the foreground holds this lock. It would end when the peers stop for
        // their restart.
        let _lock = self.network.lock().map_err(|error| match error {
            LocalnetError::AlreadyRunning { .. } => {
                let message = "a `synod up` in the foreground supervises this network; start it \
                               with `--detach`";
                LocalnetError::InvalidRequest { message: message.to_owned() }
            }
            error => error,
        })?;
        let honest_settings = self.network.manifest().settings.clone();
        let mut dishonest_settings = honest_settings.clone();
        dishonest_settings
            .adversaries
            .extend(indices.iter().map(|&index| (peer_name(index), behaviour.to_owned())));
        let mut stop = pin!(stop);
        let attack = async {
            // If this process is killed, the next `synod up` makes the peers honest again.
            self.network.reconfigure_for_now(dishonest_settings)?;
            tokio::select! {
                restarted = self.network.restart(indices, RESTART_TIMEOUT) => restarted?,
                () = &mut stop => return Err(LocalnetError::Interrupted),
            }
            work(self, stop).await
        };
        let result = attack.await;
        let restored = match self.network.reconfigure(honest_settings) {
            Ok(()) => self.network.restart(indices, RESTART_TIMEOUT).await,
            error => error,
        };
        let result = result?;
        restored.map(|()| result)
    }

    /// The chain's genesis.
    pub const fn genesis(&self) -> &VersionedGenesis {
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
    pub const fn attacker_wallet(&self) -> &UnlockedWallet {
        &self.roles.attacker
    }

    /// The client of a peer's API.
    pub fn client(&self, index: usize) -> Client {
        self.network.client(index)
    }

    /// A peer's name.
    pub fn name(&self, index: usize) -> &str {
        &self.network.peers()[index].name
    }

    /// A peer's status.
    pub async fn status(&self, index: usize) -> Result<Status, LocalnetError> {
        self.client(index)
            .status()
            .await
            .map_err(|error| LocalnetError::api(self.name(index), error))
    }

    /// Submits a payment to a peer.
    pub async fn submit(&self, index: usize, tx: &Tx) -> Result<(), LocalnetError> {
        let submitted = self.client(index).submit(tx).await;
        submitted.map(|_| ()).map_err(|error| LocalnetError::api(self.name(index), error))
    }

    /// Submits a payment to several peers at once and returns how many accepted it. A peer that
    /// already has a conflicting payment refuses it.
    pub async fn submit_everywhere(
        &self,
        indices: &[usize],
        tx: &Tx,
    ) -> Result<usize, LocalnetError> {
        let results = join_all(indices.iter().map(|&index| self.submit(index, tx))).await;
        let mut accepted = 0;
        for result in results {
            match result {
                Ok(()) => accepted += 1,
                Err(LocalnetError::Api { source: ClientError::Api(error), .. })
                    if is_temporary(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(accepted)
    }

    /// The status of both payments at each of `full_peers`.
    pub async fn pair_statuses(
        &self,
        pair: &ConflictingPayments,
    ) -> Result<Vec<PairStatus>, LocalnetError> {
        let payment = pair.payment.id();
        let rival = pair.rival.id();
        let statuses = join_all(self.full_peers.iter().map(|&index| async move {
            let peer = self.name(index).to_owned();
            let payment = self.payment_status(index, payment).await?;
            Ok(PairStatus { peer, payment, rival: self.payment_status(index, rival).await? })
        }));
        statuses.await.into_iter().collect()
    }

    async fn payment_status(&self, index: usize, id: TxId) -> Result<PaymentStatus, LocalnetError> {
        match self.client(index).transaction(id).await {
            Ok(info) => Ok(match info.status {
                TransactionStatus::Confirmed => PaymentStatus::Confirmed,
                TransactionStatus::Conflicted => PaymentStatus::Conflicted,
                TransactionStatus::Pending => PaymentStatus::Pending,
            }),
            // The peer does not know the payment, or is reorganising.
            Err(ClientError::Api(error))
                if error.is(ErrorCode::UnknownTransaction) || error.is(ErrorCode::Unsettled) =>
            {
                Ok(PaymentStatus::Unknown)
            }
            Err(error) => Err(LocalnetError::api(self.name(index), error)),
        }
    }

    /// Waits until all `full_peers` and the nodes in `others` have the same tip.
    pub async fn wait_for_common_tip(
        &self,
        others: &[&Client],
        limit: Duration,
    ) -> Result<BlockId, LocalnetError> {
        let mut common = None;
        wait_until("all peers to have the same tip", limit, async || {
            let clients = self.full_peers.iter().map(|&index| self.client(index));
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

    /// The number of blocks of a peer's chain that are not on the chain of `other`: the depth of
    /// the peer's reorganisation if it switches to that chain.
    pub async fn reorganisation_depth(
        &self,
        index: usize,
        other: &Client,
    ) -> Result<u64, LocalnetError> {
        let query = ChainQuery { before: None, limit: Some(BRANCH_DEPTH_MAX) };
        let own = self.client(index).chain(query).await;
        let own = own.map_err(|error| LocalnetError::api(self.name(index), error))?;
        let other_chain =
            other.chain(query).await.map_err(|error| LocalnetError::api(other.base(), error))?;
        let other_chain: BTreeSet<BlockId> =
            other_chain.into_iter().map(|block| block.id).collect();
        Ok(own.iter().take_while(|block| !other_chain.contains(&block.id)).count() as u64)
    }

    /// Counts the blocks on a node's chain that are higher than `above` and whose reward goes to an
    /// address in `payees`.
    pub async fn count_blocks_paying(
        &self,
        node: &Client,
        above: u64,
        payees: &BTreeSet<Address>,
    ) -> Result<u64, LocalnetError> {
        let blocks = node.chain(ChainQuery { before: None, limit: Some(BRANCH_DEPTH_MAX) }).await;
        let blocks = blocks.map_err(|error| LocalnetError::api("the attacker's node", error))?;
        let higher = blocks.iter().filter(|block| block.height.0 > above);
        Ok(higher.filter(|block| block.miner.is_some_and(|miner| payees.contains(&miner))).count()
            as u64)
    }

    /// Selects peers other than the merchant's, in order, until together they have at least `share`
    /// of all stake. Returns their indices and their actual share.
    pub async fn peers_with_stake(&self, share: f64) -> Result<(Vec<usize>, f64), LocalnetError> {
        let mut indices = Vec::new();
        let mut selected_stake = 0;
        let mut selected_share = 0.0;
        for index in self.full_peers.iter().copied().filter(|index| *index != self.merchant_peer) {
            if selected_share >= share && !indices.is_empty() {
                break;
            }
            let Some(stake) = self.stake(index).await?.filter(|stake| stake.locked.0 > 0) else {
                continue;
            };
            indices.push(index);
            selected_stake += stake.locked.0;
            selected_share = selected_stake as f64 / stake.total.0 as f64;
        }
        if indices.is_empty() || selected_share < share {
            let message = format!(
                "all peers except the merchant's have {selected_share:.3} of all stake; choose a \
                 smaller --share"
            );
            return Err(LocalnetError::InvalidRequest { message });
        }
        Ok((indices, selected_share))
    }

    /// Removes peers that the attacker controls from `full_peers`.
    pub fn exclude(&mut self, indices: &[usize]) {
        self.full_peers.retain(|index| !indices.contains(index));
    }

    /// A peer's stake as the merchant's peer reports it; `None` if the chain has no stakes.
    pub async fn stake(&self, index: usize) -> Result<Option<StakeInfo>, LocalnetError> {
        self.stake_reported_by(self.merchant_peer, index).await
    }

    /// A peer's stake as `witness` reports it.
    pub async fn stake_reported_by(
        &self,
        witness: usize,
        index: usize,
    ) -> Result<Option<StakeInfo>, LocalnetError> {
        let address = self.network.peers()[index].miner;
        let info = self.client(witness).address(address, AddressQuery { coins: Some(1) }).await;
        Ok(info.map_err(|error| LocalnetError::api(self.name(witness), error))?.stake)
    }

    /// The evidence of the double spend at each of `full_peers` that has seen both payments.
    pub async fn evidence(
        &self,
        pair: &ConflictingPayments,
    ) -> Result<Vec<DoubleSpendEvidence>, LocalnetError> {
        let ids = [pair.payment.id(), pair.rival.id()];
        let evidence = join_all(self.full_peers.iter().map(|&index| async move {
            let query = MempoolQuery { limit: Some(CONFLICTS_MAX) };
            let pool = self.client(index).mempool(query).await;
            let pool = pool.map_err(|error| LocalnetError::api(self.name(index), error))?;
            let conflicts = pool.conflicts.into_iter();
            let ours = conflicts
                .filter(|conflict| ids.contains(&conflict.kept) && ids.contains(&conflict.seen));
            let peer = self.name(index);
            Ok(ours
                .map(|conflict| DoubleSpendEvidence {
                    peer: peer.to_owned(),
                    kept: conflict.kept,
                    seen: conflict.seen,
                })
                .collect::<Vec<_>>())
        }));
        let evidence: Result<Vec<_>, LocalnetError> = evidence.await.into_iter().collect();
        Ok(evidence?.concat())
    }

    /// Waits until a node is connected to all peers and has their tip.
    pub async fn wait_until_synced(&self, name: &str, node: &Client) -> Result<(), LocalnetError> {
        self.wait_until_connected(name, node).await?;
        self.wait_for_common_tip(&[node], JOIN_TIMEOUT).await.map(|_| ())
    }

    /// Waits until a node is connected to all peers.
    pub async fn wait_until_connected(
        &self,
        name: &str,
        node: &Client,
    ) -> Result<(), LocalnetError> {
        let expected: BTreeSet<String> =
            self.full_peers.iter().map(|&index| self.peer_id(index)).collect();
        wait_until("the attacker's node to join", JOIN_TIMEOUT, async || {
            let peers = node.peers().await.map_err(|error| LocalnetError::api(name, error))?;
            let connected: BTreeSet<String> = peers.into_iter().map(|peer| peer.peer_id).collect();
            Ok(expected.is_subset(&connected))
        })
        .await
    }

    /// Partitions the network. `cut_from` maps the index of each of `full_peers` to the ids of the
    /// peers that it can no longer communicate with.
    pub async fn cut(&self, cut_from: impl Fn(usize) -> Vec<String>) -> Result<(), LocalnetError> {
        self.set_cuts(&self.full_peers, cut_from).await
    }

    /// Ends all partitions, including those at the attacker's peers.
    pub async fn heal(&self) -> Result<(), LocalnetError> {
        let all: Vec<usize> = (0..self.network.manifest().settings.full_count()).collect();
        self.set_cuts(&all, |_| Vec::new()).await
    }

    async fn set_cuts(
        &self,
        indices: &[usize],
        cut_from: impl Fn(usize) -> Vec<String>,
    ) -> Result<(), LocalnetError> {
        let set = join_all(indices.iter().map(|&index| {
            let cut = cut_from(index);
            async move {
                let client = self.client(index);
                let failed = |error| LocalnetError::api(self.name(index), error);
                // Keep the delays and losses that the network had before the attack.
                let faults = client.faults().await.map_err(failed)?;
                client.set_faults(&Faults { cut, ..faults }).await.map(|_| ()).map_err(failed)
            }
        }));
        set.await.into_iter().collect()
    }

    /// The libp2p peer id of a peer.
    pub fn peer_id(&self, index: usize) -> String {
        self.network.peers()[index].peer_id.clone()
    }
}

/// The cumulative work of the tip that a status reports.
pub(super) fn work(status: &Status) -> U256 {
    U256::from_str_radix(&status.work, 16).unwrap_or(U256::ZERO)
}

/// Whether an API error means that a peer refuses a payment only for now: it has a conflicting
/// payment (in its mempool or on its chain), or is reorganising.
pub(super) fn is_temporary(error: &ApiError) -> bool {
    matches!(
        error.known_code(),
        Some(ErrorCode::TxConflict | ErrorCode::TxMissingCoin | ErrorCode::Unsettled)
    )
}

/// Polls until `is_met` returns true. `what` completes the error message "waiting for …".
pub(super) async fn wait_until(
    what: &str,
    limit: Duration,
    mut is_met: impl AsyncFnMut() -> Result<bool, LocalnetError>,
) -> Result<(), LocalnetError> {
    let started_at = Instant::now();
    while !is_met().await? {
        if started_at.elapsed() > limit {
            return Err(LocalnetError::TimedOut {
                what: format!("waiting for {what}"),
                limit,
                log: Vec::new(),
            });
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}
