//! What a replica tells its engine.

use synod_ledger::{Block, BlockId, PublicKey, Tx};
use synod_machine::{PeerId, Reject};

use super::Engine;
use crate::interface::{Solution, Timer};
use crate::message::Message;
use crate::store::CandidateChange;

/// An event with the messages and timers of an engine.
pub type EventOf<'a, E> = ChainEvent<'a, <E as Engine>::Message, <E as Engine>::Timer>;

/// What a replica tells its engine. An engine ignores the events that it has no use for, new ones
/// too, so `_ => {}` is right here.
///
/// A plugin engine gets `Start`, `Message`, `Timer`, `Tip` and `StepDone`, and only while the best
/// chain is active: the replica keeps events back while it reorganises or reads its blocks after a
/// restart. One that [chooses the head](Engine::CHOOSES_HEAD) also gets `Stored` and `Invalid`.
#[derive(Debug)]
#[non_exhaustive]
pub enum ChainEvent<'a, M = Message, T = Timer> {
    /// The result of [`Context::add_block`](crate::engine::Context::add_block): whether the block
    /// is new, or why it is invalid.
    Added(Block, Result<bool, Reject>),
    /// A neighbour has this key, as the transport has proved.
    Authenticated(PeerId, PublicKey),
    /// The host knows the new tip. The engine may make a block on it.
    Build,
    /// A block was connected. The context has the UTXOs after it.
    Connected(&'a Block),
    /// A block was disconnected. The context has the UTXOs before it.
    Disconnected(&'a Block),
    /// A neighbour has sent this message, which only engines send.
    Message(PeerId, M),
    /// The host has solved the mining job with this id.
    Mined(u64, Solution),
    /// The replica is about to send waiting transactions again ([`Engine::leader_timeout`]).
    Offer,
    /// The connection to a neighbour closed.
    PeerDown(PeerId),
    /// A neighbour connected.
    PeerUp(PeerId),
    /// A transaction is new in the mempool: the user submitted it, or a neighbour requested it
    /// ([`Context::add_payment`](crate::engine::Context::add_payment)). The replica then sends it
    /// on.
    Pooled(&'a Tx),
    /// The UTXOs after the tip are being written to disk. A restart begins with them, and with what
    /// the engine writes now.
    Snapshot,
    /// The replica starts, and has not read its blocks yet. The context has the UTXOs with which it
    /// begins.
    Start,
    /// The replica has handled an input, and carried out the engine's last requests. It repeats
    /// this event until there are no more. While UTXOs are read from disk, it waits until all have
    /// arrived.
    StepDone,
    /// The host suspends minting, or resumes it.
    SuspendMinting(bool),
    /// A timer that the engine has set is due.
    Timer(T),
    /// The best chain has changed and is active.
    Tip,
    /// A block has become a [candidate](crate::engine::BlockTree::is_candidate) for the head, after
    /// its parent. Its transactions are checked once it is
    /// [preferred](crate::engine::Context::prefer). The blocks from before `Start` are not
    /// reported: they are the tree's [candidates](crate::engine::BlockTree::candidates).
    Stored(BlockId),
    /// A block and its descendants are no candidates any more, because it cannot be connected.
    Invalid(BlockId),
}

impl CandidateChange {
    pub(crate) const fn event<'a, M, T>(self) -> ChainEvent<'a, M, T> {
        match self {
            Self::Invalid(id) => ChainEvent::Invalid(id),
            Self::Stored(id) => ChainEvent::Stored(id),
        }
    }
}
