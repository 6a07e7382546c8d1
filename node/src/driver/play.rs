//! Makes blocks on demand, on a devnet.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use synod_consensus::OnDemandCommand;
use synod_consensus::on_demand::{Draft, DraftError};
use synod_consensus::{Command as ReplicaCommand, Replica, TxStatus};
use synod_ledger::{Address, BlockId, BlockNode, BlockStatus, Tx, TxId};
use synod_machine::Time;
use synod_peer::{ChainNode, Command};
use tokio::sync::oneshot;

use super::Driver;
use super::turn::{AWAKE_INTERVAL, Turn};
use crate::config::{Config, MineWhen};
use crate::play::{MineError, MineOrder, PlayRequest};

type MineReply = oneshot::Sender<Result<Vec<BlockId>, MineError>>;

/// What the driver keeps for a devnet.
pub struct Play {
    /// Who gets the rewards by default.
    reward_to: Option<Address>,
    /// When this node makes blocks. `None` if the chain is not a devnet.
    pub(super) mine: Option<MineWhen>,
    /// The transactions that get a block because they have arrived. Those that a reorganisation
    /// returns get none.
    arrived: BTreeSet<TxId>,
    /// Whether to try a block for them.
    wants_block: bool,
    /// Since when they have waited without a new tip.
    waiting_since: Option<Instant>,
    /// Whether this node makes their block.
    turn: Turn,
    /// Whether the store comes from a snapshot, and is not loaded yet.
    is_restoring: bool,
    /// The transactions that were pending in that snapshot. They get no block of their own.
    restored: BTreeSet<TxId>,
    /// Callers by the last block that they wait for, with all of their blocks.
    made: BTreeMap<BlockId, (Vec<BlockId>, MineReply)>,
    /// Callers that wait until the validators have decided these transactions.
    released: Vec<(Vec<TxId>, MineReply)>,
    time_replies: Vec<oneshot::Sender<Result<(), MineError>>>,
}

/// The latest time of a block. The ledger's times end after 584 years.
const TIME_MAX: Time = Time::from_secs(200 * 365 * 86_400);

/// How often a peer that stands by checks whether its turn has come.
const TURN_INTERVAL: Duration = Duration::from_millis(20);

/// The transactions of the next block.
fn selected(replica: &Replica) -> Vec<Tx> {
    replica.mempool().select(replica.chain().rules().payload_bytes_max())
}

/// Whether `owner` has no stake for a block on demand on `parent`, or else on the tip. If the
/// stakes at the parent are no longer known, those at the tip count.
fn lacks_stake(replica: &Replica, owner: &Address, parent: Option<BlockId>) -> bool {
    let state = replica.state();
    let at_parent = || {
        let parent = replica.tree().get(&parent?)?;
        let shared = replica.tree().common_ancestor(&replica.tip(), &parent.id()).height();
        state.eligible_stake_max(owner, shared, parent.height())
    };
    let stake = at_parent().unwrap_or_else(|| state.eligible_stake(owner));
    replica.chain().genesis().is_on_demand() && stake.0 == 0
}

impl Play {
    /// The state at the start. `is_restored` says whether the node returns from a snapshot.
    pub fn new(
        reward_to: Option<Address>,
        mine: Option<MineWhen>,
        turn: Turn,
        is_restoring: bool,
    ) -> Self {
        Self {
            reward_to,
            mine,
            arrived: BTreeSet::new(),
            wants_block: false,
            waiting_since: None,
            turn,
            is_restoring,
            restored: BTreeSet::new(),
            made: BTreeMap::new(),
            released: Vec::new(),
            time_replies: Vec::new(),
        }
    }

    /// Applies a reloaded configuration.
    pub(super) fn reconfigure(&mut self, config: &Config) {
        self.reward_to = config.mining.as_ref().map(|mining| mining.address);
        self.turn.reorder(config.mine_after.clone(), config.bootstrap.is_empty());
    }

    /// How long the driver may sleep.
    pub(super) fn sleep_max(&self) -> Duration {
        match self.mine {
            Some(MineWhen::Payments) if self.wants_block => TURN_INTERVAL,
            Some(MineWhen::Payments) => AWAKE_INTERVAL,
            Some(MineWhen::OnDemand) | None => Duration::MAX,
        }
    }

    /// A transaction has entered the mempool.
    pub(super) fn on_pooled(&mut self, id: TxId) {
        if self.mine == Some(MineWhen::Payments) {
            self.arrived.insert(id);
            self.wants_block = true;
        }
    }

    /// The chain has a new tip, which may have had no room for all transactions.
    pub(super) fn on_tip(&mut self) {
        self.wants_block |= !self.arrived.is_empty();
        self.waiting_since = None;
    }

    /// A block is on disk.
    pub(super) fn on_stored(&mut self, id: &BlockId) {
        if let Some((blocks, reply)) = self.made.remove(id) {
            // The caller may be gone.
            let _ = reply.send(Ok(blocks));
        }
    }

    /// The chain's time is on disk.
    pub(super) fn on_time_stored(&mut self) {
        self.time_replies.drain(..).for_each(|reply| _ = reply.send(Ok(())));
    }
}

impl Driver {
    /// Lets the transactions of this node's user go, unless they are to wait for a command.
    pub(super) fn start_play(&mut self) {
        if self.parts.play.mine == Some(MineWhen::Payments) {
            self.play_command(OnDemandCommand::HoldPayments(false));
        }
    }

    pub(super) fn on_play_request(&mut self, request: PlayRequest) {
        match request {
            PlayRequest::Mine { order, reply }
                if self.replica().is_ok_and(|replica| replica.chain().about().is_final()) =>
            {
                match self.release_payments(&order) {
                    Ok(payments) => self.parts.play.released.push((payments, reply)),
                    Err(error) => _ = reply.send(Err(error)),
                }
            }
            PlayRequest::Mine { order, reply } => match self.mine(order) {
                Ok(blocks) => match blocks.last() {
                    Some(last) => _ = self.parts.play.made.insert(*last, (blocks, reply)),
                    None => _ = reply.send(Ok(blocks)),
                },
                Err(error) => _ = reply.send(Err(error)),
            },
            PlayRequest::SetTime { time, reply } => match self.check_time(time) {
                Ok(()) => {
                    self.parts.play.time_replies.push(reply);
                    self.play_command(OnDemandCommand::SetTime(time));
                }
                Err(error) => _ = reply.send(Err(error)),
            },
        }
    }

    fn check_time(&self, time: Time) -> Result<(), MineError> {
        let replica = self.replica()?;
        if !replica.chain().genesis().is_on_demand() {
            return Err(DraftError::NotOnDemand.into());
        }
        if replica.tree().best_header().header().time > time {
            return Err(MineError::Past);
        }
        if time > TIME_MAX { Err(MineError::Future) } else { Ok(()) }
    }

    /// Whether transactions have arrived for which this node makes a block now.
    pub(super) fn is_block_due(&mut self) -> bool {
        let play = &mut self.parts.play;
        let ChainNode::Full(replica) = self.host.protocol().chain_node() else { return false };
        if play.mine != Some(MineWhen::Payments) {
            return false;
        }
        let now = Instant::now();
        play.turn.on_awake(now);
        if !replica.is_settled() || self.is_drained {
            return false;
        }
        if std::mem::take(&mut play.is_restoring) {
            play.restored = replica.mempool().ids().collect::<BTreeSet<_>>();
        }
        if !play.wants_block {
            return false;
        }
        let is_waiting = |id: &TxId| replica.mempool().contains(id) && !play.restored.contains(id);
        play.arrived.retain(|id| !replica.chain().about().is_final() && is_waiting(id));
        if play.arrived.is_empty() {
            play.wants_block = false;
            play.waiting_since = None;
            return false;
        }
        let waited = now - *play.waiting_since.get_or_insert(now);
        let height = replica.state().height();
        self.refresh_info();
        self.parts.play.turn.unlinked = self.parts.topology.unlinked.len() as u32;
        self.parts.play.turn.has_come(waited, height, &self.parts.info)
    }

    /// Makes a block for the transactions that wait. More than one may be needed for them.
    pub(super) fn make_wanted_block(&mut self) {
        self.parts.play.wants_block = false;
        let has_payments = self.replica().is_ok_and(|replica| !selected(replica).is_empty());
        if has_payments
            && let Err(error) = self.mine(MineOrder { blocks: 1, ..MineOrder::default() })
            && !matches!(error, MineError::Draft(DraftError::Stake))
        {
            tracing::warn!(%error, "no block can be made for a transaction");
        }
    }

    /// Answers those whose transactions the validators have decided. Later transactions wait again.
    pub(super) fn answer_released(&mut self) {
        if self.parts.play.released.is_empty() {
            return;
        }
        let released = std::mem::take(&mut self.parts.play.released);
        let Ok(replica) = self.replica() else { return };
        let is_open = |id: &TxId| replica.tx_status(id) == Some(TxStatus::Open);
        let (waiting, decided): (Vec<_>, Vec<_>) =
            released.into_iter().partition(|(ids, _)| ids.iter().any(is_open));
        for (payments, reply) in decided {
            let heights = payments.iter().filter_map(|id| match replica.tx_status(id) {
                Some(TxStatus::Confirmed(height)) => Some(height),
                Some(TxStatus::Conflicted(_) | TxStatus::Open) | None => None,
            });
            let heights = heights.collect::<BTreeSet<_>>();
            let blocks = heights
                .into_iter()
                .filter_map(|height| replica.tree().ancestor(&replica.tip(), height));
            let _ = reply.send(Ok(blocks.map(BlockNode::id).collect()));
        }
        let is_done = waiting.is_empty();
        self.parts.play.released = waiting;
        if is_done && self.parts.play.mine == Some(MineWhen::OnDemand) {
            self.play_command(OnDemandCommand::HoldPayments(true));
        }
    }

    fn replica(&self) -> Result<&Replica, MineError> {
        match self.host.protocol().chain_node() {
            ChainNode::Full(replica) => Ok(replica),
            ChainNode::Light(_) => Err(MineError::Light),
        }
    }

    fn play_command(&mut self, command: OnDemandCommand) {
        self.command(Command::Replica(ReplicaCommand::OnDemand(command)));
    }

    /// Makes blocks one after the other, and returns their ids.
    fn mine(&mut self, order: MineOrder) -> Result<Vec<BlockId>, MineError> {
        let MineOrder { blocks, to, mut parent, mut payments } = order;
        let mut ids = Vec::new();
        for _ in 0..blocks {
            let replica = self.replica()?;
            // While the peer follows a new branch, that can still grow.
            if parent.is_none() && !replica.is_settled() {
                return Err(MineError::Loading);
            }
            if !replica.has_reached_era() {
                return Err(MineError::Loading);
            }
            let parent_node = parent.and_then(|parent| replica.tree().get(&parent));
            if parent_node.is_some_and(|node| replica.chain().is_past(node.header())) {
                return Err(MineError::PastEra { first: replica.chain().genesis().era_height() });
            }
            if self.parts.info.mints_for.is_some_and(|owner| lacks_stake(replica, &owner, parent)) {
                return Err(DraftError::Stake.into());
            }
            let payments = payments.take().unwrap_or_else(|| match parent {
                None => selected(replica),
                Some(_) => Vec::new(),
            });
            let to = to.or(self.parts.play.reward_to).unwrap_or_default();
            let block = replica.draft(&Draft {
                parent: parent.unwrap_or_else(|| replica.tip()),
                payments,
                to,
            })?;
            let id = block.id();
            let height = block.height();
            self.play_command(OnDemandCommand::AddBlock(block));
            let status = self.replica()?.tree().get(&id).map(BlockNode::status);
            if !matches!(status, Some(BlockStatus::Body | BlockStatus::Valid)) {
                return Err(MineError::Invalid { height });
            }
            parent = parent.map(|_| id);
            ids.push(id);
        }
        Ok(ids)
    }

    /// Sends the transactions of this node's user to the validators.
    fn release_payments(&mut self, order: &MineOrder) -> Result<Vec<TxId>, MineError> {
        let replica = self.replica()?;
        if !replica.chain().genesis().is_on_demand() {
            return Err(DraftError::NotOnDemand.into());
        }
        if order.blocks != 1
            || order.to.is_some()
            || order.parent.is_some()
            || order.payments.is_some()
        {
            return Err(DraftError::Votes.into());
        }
        let is_open = |id: &TxId| replica.tx_status(id) == Some(TxStatus::Open);
        let payments: Vec<TxId> = replica.mempool().ids().filter(is_open).collect();
        if payments.is_empty() {
            return Err(MineError::NoPayments);
        }
        self.play_command(OnDemandCommand::HoldPayments(false));
        Ok(payments)
    }
}
