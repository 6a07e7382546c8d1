//! What a host may ask a replica between two steps.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;

use synod_ledger::{
    Address, Block, BlockId, BlockNode, BlockTree, Mempool, SecretKey, State, Tx, TxId,
};
use synod_machine::PeerId;

use super::Replica;
use crate::about::Makers;
use crate::chain::Chain;
use crate::description::{Description, EngineState, Role};
use crate::interface::SafetyViolation;
use crate::message::ChainTip;
use crate::record::TxStatus;
use crate::validators::ValidatorId;

impl Replica {
    /// The chain that the replica follows.
    pub const fn chain(&self) -> &Arc<Chain> {
        &self.store.headers.chain
    }

    /// All known block headers.
    pub const fn tree(&self) -> &BlockTree {
        self.store.tree()
    }

    /// The UTXOs after the [`tip`](Self::tip).
    pub const fn state(&self) -> &State {
        self.store.state()
    }

    /// The transactions that wait for a block.
    pub const fn mempool(&self) -> &Mempool {
        self.pool.mempool()
    }

    /// The last connected block.
    pub fn tip(&self) -> BlockId {
        self.state().tip()
    }

    /// The last final block of the chain that ends with the [`tip`](Self::tip). `None` if
    /// [no block is final](Chain::last_final). It only rises, except while the replica connects its
    /// blocks again after a restart, or has not [reached a new era](Self::has_reached_era).
    pub fn last_final(&self) -> Option<&BlockNode> {
        self.chain().last_final(self.tree(), &self.tip())
    }

    /// The round, its leader and this replica's part in making blocks.
    pub fn engine_state(&self) -> EngineState {
        let state = self.engine.state(self.store.engine_tip());
        let has_stake = |signer: &SecretKey| self.state().eligible_stake(&signer.address()).0 > 0;
        match self.chain().makers() {
            Makers::Stakers if self.signer().is_some_and(has_stake) => {
                state.with_role(Role::Staker)
            }
            Makers::Miners if self.miner.is_some() => state.with_role(Role::Miner),
            _ => state.of(self.committee.as_ref().and_then(|committee| committee.links.me)),
        }
    }

    /// What the engine knows, for the live page. Without votes, that is the weight of the chain.
    pub fn describe(&self) -> Description {
        let mut description = Description::default();
        self.engine.describe(&mut description);
        if self.committee.is_none() {
            let first = self.tree().get(&self.chain().era_block().id());
            let since =
                |first: &BlockNode| self.store.tip().weight().saturating_sub(first.weight());
            description.value("chain's weight", first.map(since).unwrap_or_default());
        }
        if let (Makers::Stakers, Some(signer)) = (self.chain().makers(), self.signer()) {
            description.value("stake", self.state().eligible_stake(&signer.address()));
        }
        description
    }

    /// A block, if it is in memory.
    pub fn block(&self, id: &BlockId) -> Option<Block> {
        self.store.block(id)
    }

    /// Whether the tip is the best block that could be connected. This is false while the replica
    /// reorganises or reads blocks from disk.
    pub fn is_settled(&self) -> bool {
        self.store.is_settled()
    }

    /// Whether the first block of the current era is connected. Until then, the replica neither
    /// votes nor makes blocks.
    pub fn has_reached_era(&self) -> bool {
        self.store.has_reached_era()
    }

    /// The violation at which this replica stopped, if any.
    pub fn violation(&self) -> Option<&SafetyViolation> {
        self.store.headers.violation.as_deref()
    }

    /// The connected neighbours.
    pub fn peers(&self) -> Vec<PeerId> {
        self.downloader.neighbours.peers()
    }

    /// The best tip that a peer has, judging by its last announcement and by what it sent.
    pub fn claim(&self, peer: PeerId) -> Option<ChainTip> {
        self.downloader.neighbours.get(peer).and_then(|neighbour| neighbour.best_tip(self.tree()))
    }

    /// The status of a transaction that this node's user submitted; `None` for other transactions
    /// and for those that have been final for a long time.
    pub fn tx_status(&self, id: &TxId) -> Option<TxStatus> {
        self.pool.local().status(id)
    }

    /// The transactions of this node's user that wait for a block, by id.
    pub fn open_transactions(&self) -> Vec<Tx> {
        self.pool.local().open().cloned().collect()
    }

    /// A transaction that this node's user submitted, as long as it has a
    /// [status](Self::tx_status).
    pub fn acknowledged_transaction(&self, id: &TxId) -> Option<&Tx> {
        self.pool.local().get(id)
    }

    /// The transactions of this node's user that are neither confirmed nor in the mempool.
    pub fn displaced_transactions(&self) -> Vec<Tx> {
        self.pool.displaced().cloned().collect()
    }

    /// The address that mined blocks pay.
    pub const fn miner(&self) -> Option<Address> {
        self.miner
    }

    /// The key that signs minted blocks or a validator's votes.
    pub const fn signer(&self) -> Option<&SecretKey> {
        if let Some(signer) = &self.signer { Some(signer) } else { None }
    }

    /// Why a plugin engine says that no block comes. [`waiting`](Self::waiting) has all reasons.
    pub fn engine_status(&self) -> Option<alloc::string::String> {
        self.engine.status()
    }

    /// The blocks after the tip that this validator has decided, and that wait for certificates.
    pub fn decided(&self) -> Vec<&Block> {
        self.engine.decided()
    }

    /// The first conflicting commits that this validator has found since its start, in a sentence.
    pub fn commit_conflict(&self) -> Option<&str> {
        self.engine.conflict()
    }

    /// The other validators that this replica reaches: its neighbours, or all if its messages are
    /// relayed.
    pub fn connected_validators(&self) -> BTreeSet<ValidatorId> {
        self.committee.iter().flat_map(|it| it.links.reached().values().copied()).collect()
    }

    /// Whether a neighbour has proved that it is a validator.
    pub fn is_validator(&self, peer: PeerId) -> bool {
        self.committee.as_ref().is_some_and(|it| it.links.reached().contains_key(&peer))
    }

    /// Checks the signatures of transactions that the replica is about to receive, in one batch.
    /// This takes less than half the time of checking them one by one. A host may call this method
    /// when several inputs wait. The call only saves time; the transactions still have to be given
    /// to the replica.
    pub fn check_signatures_ahead(&self, payments: &[Tx]) {
        if self.is_settled() {
            self.mempool().check_signatures_ahead(self.state(), self.store.rules(), payments);
        }
    }

    /// The cache lines outside this value that a step with a new block reads, for
    /// [`Protocol::prefetch`](synod_machine::Protocol::prefetch).
    pub fn hot_memory(&self) -> impl Iterator<Item = *const u8> {
        self.downloader.neighbours.hot_memory().chain(self.store.hot_memory())
    }
}
