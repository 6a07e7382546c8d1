//! The [`Protocol`] trait, its inputs and effects, and the composition of protocols. The crate's
//! documentation describes the calling order.

use alloc::vec::Vec;
use core::fmt::{self, Debug};

use crate::{Key, Out, PrefetchHint, Reject, Time, Wire};

/// The host's handle for a remote peer, connected or not.
///
/// A handle works like an address and is valid on one host only. It is not an identity: public keys
/// and validator ids are separate data, and one identity may appear under two handles.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PeerId(pub u32);

impl Debug for PeerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "p{}", self.0)
    }
}

/// A state machine without I/O: it turns inputs into effects.
///
/// The host calls [`restore`](Self::restore), then [`start`](Self::start), then
/// [`handle`](Self::handle) for each input. Time and randomness are arguments, so that the same
/// calls always have the same effects.
pub trait Protocol: Sized {
    /// The configuration, already validated. It includes the peer's identity and its random stream.
    type Params;
    /// A message to the same protocol on another peer.
    type Message: Wire;
    /// The name of a timer. Each name has at most one pending deadline.
    type Timer: Copy + Ord + Debug;
    /// A request from the host.
    type Command: Debug;
    /// A notification for the host, or the answer to its command.
    type Event: Debug;
    /// Data that must survive a crash. It is stored under a [`Key`].
    type Record: Wire;

    /// Creates the protocol from the records on disk, which come in key order. An empty disk gives
    /// a new peer.
    ///
    /// Records in cold keyspaces ([`Key::COLD`]) are left out. The protocol asks for them one at a
    /// time, by an event.
    fn restore(params: Self::Params, disk: impl Iterator<Item = (Key, Self::Record)>) -> Self;

    /// Writes the first effects to `out`. Called once, before any input.
    fn start(&mut self, now: Time, out: &mut Out<Self>);

    /// Handles one input and writes the effects to `out`. `now` never decreases from one call to
    /// the next.
    ///
    /// This method must not panic, whatever the input is. [`Effect::Reject`] reports a remote
    /// peer's mistake, and an event reports a wrong command. Only a bug in the protocol itself may
    /// fail an `assert!`.
    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>);

    /// Asserts the protocol's invariants. [`Host`](crate::Host) calls it after every step, so it
    /// must be cheap.
    fn check(&self) {}

    /// The length of a message as hosts count it, and as simulated links carry it. It is that of
    /// the encoding, unless a part of the message stands for more than it holds.
    #[inline]
    fn weighed_len(&self, message: &Self::Message) -> usize {
        message.encoded_len()
    }

    /// Passes to `prefetch` the addresses that [`handle`](Self::handle) will read for a message.
    ///
    /// A host that knows which message comes next may call this method to have memory fetched into
    /// the cache. The call is optional, and the message may still be lost or go to another peer.
    /// This method must not panic.
    fn prefetch(&self, _: &Self::Message, _: PrefetchHint, _prefetch: impl FnMut(*const u8)) {}

    /// As [`prefetch`](Self::prefetch), for the timer that is due next.
    fn prefetch_for_timer(&self, _hint: PrefetchHint, _prefetch: impl FnMut(*const u8)) {}
}

/// An input of a protocol.
pub enum Input<P: Protocol> {
    /// The host requests something.
    Command(P::Command),
    /// A message arrived.
    Message {
        /// The peer that sent it.
        from: PeerId,
        /// The message.
        message: P::Message,
    },
    /// The connection to this peer closed.
    PeerDown(PeerId),
    /// A connection to this peer opened, and messages can be sent to it.
    PeerUp(PeerId),
    /// The deadline of this timer has passed.
    Timer(P::Timer),
}

/// An effect of a protocol, for the host to carry out.
///
/// The host must not carry out a `Send`, `Broadcast` or `Emit` before every earlier `Persist` is
/// safely on disk.
pub enum Effect<P: Protocol> {
    /// Send one message to several peers. [`Counters`](crate::Counters) count it once per receiver.
    Broadcast {
        /// The receivers.
        to: Vec<PeerId>,
        /// The message.
        message: P::Message,
    },
    /// Cancel the pending deadline of this timer, if it has one.
    Cancel(P::Timer),
    /// Notify the host.
    Emit(P::Event),
    /// Delete the record under this key, if it exists.
    Forget(Key),
    /// Write a record to disk, in place of any earlier one under the same key.
    Persist {
        /// The record's key.
        key: Key,
        /// The record.
        record: P::Record,
    },
    /// A peer broke a rule of the protocol. The host counts the mistake and may close the
    /// connection.
    Reject {
        /// The peer at fault.
        peer: PeerId,
        /// The rule that it broke.
        reason: Reject,
    },
    /// Send a message to one peer.
    Send {
        /// The receiver.
        to: PeerId,
        /// The message.
        message: P::Message,
    },
    /// Set the deadline of a timer, in place of any pending one.
    Set {
        /// The timer's name.
        timer: P::Timer,
        /// The deadline.
        at: Time,
    },
}

/// A protocol that owns another protocol, its child. [`Out::adopt`] uses it to wrap the child's
/// effects.
pub trait Parent<C: Protocol>: Protocol {
    /// The offset that is added to the keyspace of each of the child's keys. Children with
    /// different ranges of keyspaces never write the same key.
    const KEYSPACE: u8;

    /// Wraps a message of the child.
    fn message(message: C::Message) -> Self::Message;

    /// Wraps a timer of the child.
    fn timer(timer: C::Timer) -> Self::Timer;

    /// Wraps a record of the child.
    fn record(record: C::Record) -> Self::Record;
}

impl<P: Protocol> Debug for Input<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Command(command) => write!(f, "command {command:?}"),
            Self::Message { from, message } => write!(f, "message from {from:?}: {message:?}"),
            Self::PeerDown(peer) => write!(f, "{peer:?} is down"),
            Self::PeerUp(peer) => write!(f, "{peer:?} is up"),
            Self::Timer(timer) => write!(f, "timer {timer:?}"),
        }
    }
}

impl<P: Protocol> Debug for Effect<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broadcast { to, message } => write!(f, "broadcast to {to:?}: {message:?}"),
            Self::Cancel(timer) => write!(f, "cancel {timer:?}"),
            Self::Emit(event) => write!(f, "emit {event:?}"),
            Self::Forget(key) => write!(f, "forget {key:?}"),
            Self::Persist { key, record } => write!(f, "persist {key:?}: {record:?}"),
            Self::Reject { peer, reason } => write!(f, "reject {peer:?}: {reason}"),
            Self::Send { to, message } => write!(f, "send to {to:?}: {message:?}"),
            Self::Set { timer, at } => write!(f, "set {timer:?} at {at}"),
        }
    }
}
