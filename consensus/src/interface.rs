//! What a replica exchanges with its host: commands, events, gossiped items and timers.

mod engine_event;
mod mining;
mod on_demand;
mod violation;

use alloc::boxed::Box;

use synod_ledger::{
    Address, Block, BlockId, Conflict, Evidence, Height, PublicKey, Tx, TxError, TxId,
};
use synod_machine::{Bytes, Key, Out, PeerId, Protocol, Reject};

pub use self::engine_event::EngineEvent;
pub use self::mining::{MiningJob, Solution};
pub use self::on_demand::OnDemandCommand;
pub use self::violation::SafetyViolation;
use crate::behaviour::Behaviour;
use crate::pbft;
use crate::record::Record;

/// The effects of a replica. Its parts write to them, although they lie below it: this alias is the
/// crate's only import from a higher layer.
pub(crate) type Effects = Out<crate::replica::Replica>;

/// The content hash of a gossiped item.
pub type GossipId = Bytes<32>;

/// An item that peers gossip.
#[derive(Clone, Debug, PartialEq)]
pub enum GossipItem {
    /// A block.
    Block(Block),
    /// A transaction.
    Payment(Tx),
}

/// What gossip does with an item after the replica has checked it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GossipVerdict {
    /// Forward the item.
    Accept,
    /// Do not forward the item; its sender did nothing wrong.
    Ignore,
    /// Do not forward the item, and penalise its sender.
    Reject,
}

impl GossipVerdict {
    /// Rejects the sender of an item that is invalid or cannot be used.
    pub(crate) fn refuse<P: Protocol>(from: PeerId, reason: Reject, out: &mut Out<P>) -> Self {
        out.reject(from, reason);
        if reason.is_fault() { Self::Reject } else { Self::Ignore }
    }
}

/// A command from the host.
#[derive(Clone, Debug)]
pub enum Command {
    /// A connected peer has this key, as the transport has proved. The host sends this after
    /// [`Input::PeerUp`](synod_machine::Input::PeerUp). Without it, validators are not recognised.
    Authenticated {
        /// The peer.
        peer: PeerId,
        /// The peer's public key.
        key: PublicKey,
    },
    /// Messages to this neighbour may have been lost although it stayed connected, so it is told
    /// again what a new neighbour is told.
    Greet(PeerId),
    /// Checks an item that arrived by gossip; answered by [`Event::Verdict`].
    Gossip {
        /// The item's content hash, repeated in the verdict.
        id: GossipId,
        /// The peer that sent the item.
        from: PeerId,
        /// The item.
        item: GossipItem,
    },
    /// Answers [`Event::Load`].
    Loaded {
        /// The requested key.
        key: Key,
        /// The record on disk under this key, if any. A host may prune the blocks below the
        /// [snapshot](synod_ledger::Snapshot), with their undo data, if no reorganisation is
        /// expected to reach them.
        record: Option<Record>,
    },
    /// Answers [`Event::Mine`].
    Mined {
        /// The id of the mining job.
        job: u64,
        /// The solution that the host found.
        seen: Solution,
    },
    /// Makes blocks and moves the time of a devnet.
    OnDemand(OnDemandCommand),
    /// Submits a transaction of this node's user; answered by [`Event::Submitted`].
    Submit {
        /// A number that the answer repeats.
        ticket: u64,
        /// The transaction.
        tx: Tx,
    },
    /// Suspends minting, or resumes it. A host suspends proof of work by not solving
    /// [`Event::Mine`].
    SuspendMinting(bool),
    /// Replaces the [behaviour](crate::Params::behaviour) of a validator, until it restarts. The
    /// validator must have started with another one than `Honest`, and neither may be `twins`.
    Misbehave(Behaviour),
    /// Replaces the [address](crate::Params::miner) that mined blocks pay, until the replica
    /// restarts. Without one, it stops mining. Ignored unless the chain has proof of work.
    SetMiner(Option<Address>),
    /// While this is on, the engine gets no turn after an input that only brings transactions. A
    /// host that has several at once turns it on before them and off after them, so that one block
    /// can take them all. It has no effect with blocks on demand.
    MoreFollows(bool),
}

/// An event for the host.
#[derive(Clone, Debug)]
pub enum Event {
    /// Two transactions spend the same UTXO.
    Conflict(Conflict),
    /// A validator signed two statements that contradict each other.
    Evidence(Box<pbft::Equivocation>),
    /// Read this record from disk and answer with [`Command::Loaded`].
    Load(Key),
    /// A transaction entered the mempool.
    Pooled(TxId),
    /// Work on this mining job instead of the previous one; `None` means stop mining.
    Mine(Option<MiningJob>),
    /// A staker signed two blocks that contradict each other. The evidence is new to this replica
    /// and waits for a block.
    Offence(Box<Evidence>),
    /// The engine has something to tell.
    Other(EngineEvent),
    /// The validators entered a view with this primary.
    Primary {
        /// The view.
        view: pbft::View,
        /// The view's primary.
        validator: pbft::ValidatorId,
    },
    /// Gossip this item.
    Publish(GossipItem),
    /// f + 1 validators reported that they executed a transaction of this node's user, so the
    /// transaction is final. Its block may arrive later.
    Replied {
        /// The transaction.
        id: TxId,
        /// The height of its block.
        height: Height,
        /// Its block.
        block: BlockId,
    },
    /// This node cannot follow a chain any further.
    ///
    /// Either the validators decided on an invalid block, so more than f of them are faulty. Or a
    /// neighbour's branch begins too far below the tip: the host has pruned the blocks there or,
    /// with proof of stake, it begins more than
    /// [`STAKE_HISTORY_BLOCKS`](synod_ledger::STAKE_HISTORY_BLOCKS) blocks lower, so that its
    /// stakes cannot be checked. If the other peers follow that branch, this node can only join
    /// them with a new disk.
    Stuck {
        /// The height of the invalid block, or of the branch's first block.
        height: Height,
        /// Why the block is invalid.
        reason: Reject,
    },
    /// Answers [`Command::Submit`]. An accepted transaction is on this node's disk and is sent to
    /// others again until it is confirmed or conflicts with a confirmed transaction.
    Submitted {
        /// The number given with the command.
        ticket: u64,
        /// The transaction's id, or why it was refused.
        result: Result<TxId, SubmitError>,
    },
    /// The active chain has a new tip.
    Tip {
        /// The new tip.
        tip: BlockId,
        /// The new tip's height.
        height: Height,
        /// How many blocks were disconnected.
        depth: u64,
    },
    /// Answers [`Command::Gossip`].
    Verdict {
        /// The item's content hash.
        id: GossipId,
        /// What to do with the item.
        verdict: GossipVerdict,
    },
    /// Two blocks of the same height are final, so too many validators are faulty. This node stops.
    /// It emits the event again after each restart.
    Violation(Box<SafetyViolation>),
}

/// Why a transaction of this node's user was refused.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum SubmitError {
    /// The validators decided on two blocks of the same height, and this node has stopped.
    #[error(
        "this node has stopped: the validators decided on two blocks of height {height}, so no \
         transaction is final"
    )]
    Halted {
        /// The height of the two blocks.
        height: Height,
    },
    /// The peer is still reading its chain from disk.
    #[error("the node is loading its chain; try again in a moment")]
    Loading,
    /// Too many accepted transactions wait for confirmation.
    #[error(
        "{got} accepted transactions are not yet final, and at most {expected} may be; try again \
         later"
    )]
    TooMany {
        /// The limit.
        expected: usize,
        /// How many accepted transactions are not yet final.
        got: usize,
    },
    /// The transaction is invalid.
    #[error(transparent)]
    Tx(#[from] TxError),
}

/// A timer of a validator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ValidatorTimer {
    /// A timer of PBFT.
    Agreement(pbft::Timer),
    /// A delayed message is due to be sent. An honest validator ignores it; a wrapper around one
    /// may set it.
    Late,
}

/// A replica's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A timer of PBFT.
    Agreement(ValidatorTimer),
    /// Send the tip to neighbours that may lack it.
    Announce,
    /// Mint a block: this node's stake wins the current second.
    Mint,
    /// Send the next batch of transactions, or the unconfirmed transactions of this node's user
    /// again.
    Offer,
    /// The earliest deadline of a plugin engine.
    Other,
    /// Replace the block candidate by a fresh one. With validators: the earliest deadline of what
    /// the replica does for them, such as sending transactions again.
    Refresh,
    /// Retry the requests that were not answered in time.
    Sync,
}
