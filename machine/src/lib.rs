//! The contract between a protocol and its host.
//!
//! A [`Protocol`] is a state machine without I/O: a plain value that owns no socket, file, clock,
//! thread or global. The *host* is the code that drives it and does its I/O. A node drives a
//! protocol on libp2p sockets and a simulator drives the same code in virtual time.
//!
//! # Calling order
//!
//! 1. The host reads the records that the last run left on disk and calls [`Protocol::restore`]
//!    with them.
//! 2. It calls [`Protocol::start`] once.
//! 3. It calls [`Protocol::handle`] once for each [`Input`]: a message, an opened or closed
//!    connection, a timer that is due, or a command from the host itself.
//! 4. After `start` and after each `handle`, it calls [`Protocol::check`], which asserts the
//!    invariants.
//!
//! [`Host`] takes care of steps 2 to 4. It also keeps the timers and counts messages. Its caller
//! passes inputs to [`Host::step`], calls [`Host::fire`] whenever [`Host::next_deadline`] has
//! passed, and carries out the effects.
//!
//! # Effects
//!
//! `start` and `handle` return nothing. They write [`Effect`]s to a buffer ([`Out`]), and the host
//! carries them out:
//!
//! | effect | what the host does |
//! |---|---|
//! | `Persist`, `Forget` | writes or deletes a record on disk |
//! | `Send`, `Broadcast` | encodes the message ([`wire::encode`]) and sends it |
//! | `Emit` | handles the event, for example answers a user |
//! | `Reject` | may disconnect the peer that sent invalid data |
//! | `Set`, `Cancel` | nothing: [`Host`] keeps the timers and does not pass these on |
//!
//! **The order of effects is the durability rule.** The host must not carry out a `Send`,
//! `Broadcast` or `Emit` before every earlier `Persist` is safely on disk. A protocol that must
//! never break a promise therefore persists first and sends afterwards.
//!
//! The host writes the records of one step all or none, so a crash never separates them.
//!
//! # Example
//!
//! A protocol that sends a numbered ping to its neighbours every second, and a host for it. No
//! number is used twice, not even after a crash.
//!
//! ```
//! use std::collections::BTreeMap;
//! use std::convert::Infallible;
//! use std::time::Duration;
//!
//! use serde::{Deserialize, Serialize};
//! use synod_machine::{Bytes, Effect, Host, Input, Key, Out, PeerId, Protocol, Time, Wire, wire};
//!
//! #[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
//! struct Ping(u32);
//!
//! impl Wire for Ping {
//!     const BYTES_MAX: usize = 5;
//!
//!     fn kind(&self) -> &'static str {
//!         "ping"
//!     }
//! }
//!
//! struct Pinger {
//!     neighbours: Vec<PeerId>,
//!     last: Ping,
//! }
//!
//! impl Protocol for Pinger {
//!     type Params = ();
//!     type Message = Ping;
//!     type Timer = (); // There is only one.
//!     type Command = Infallible; // The host has nothing to ask for.
//!     type Event = (PeerId, Ping);
//!     type Record = Ping;
//!
//!     fn restore((): (), disk: impl Iterator<Item = (Key, Ping)>) -> Self {
//!         let last = disk.last().map_or(Ping(0), |(_, ping)| ping);
//!         Self { neighbours: Vec::new(), last }
//!     }
//!
//!     fn start(&mut self, now: Time, out: &mut Out<Self>) {
//!         out.set((), now + Duration::from_secs(1));
//!     }
//!
//!     fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
//!         match input {
//!             Input::Command(never) => match never {},
//!             Input::Message { from, message } => out.emit((from, message)),
//!             Input::PeerDown(peer) => self.neighbours.retain(|other| *other != peer),
//!             Input::PeerUp(peer) => self.neighbours.push(peer),
//!             Input::Timer(()) => {
//!                 self.last.0 += 1;
//!                 out.persist(Key::new(0, Bytes::ZERO), self.last);
//!                 out.broadcast(self.neighbours.clone(), self.last);
//!                 out.set((), now + Duration::from_secs(1));
//!             }
//!         }
//!     }
//! }
//!
//! let mut disk: BTreeMap<Key, Ping> = BTreeMap::new();
//! let mut sent = Vec::new();
//! let pinger = Pinger::restore((), disk.clone().into_iter());
//! let mut carry_out = |effect: Effect<Pinger>| match effect {
//!     Effect::Persist { key, record } => {
//!         disk.insert(key, record);
//!     }
//!     Effect::Forget(key) => {
//!         disk.remove(&key);
//!     }
//!     Effect::Send { to, message } => sent.push((to, wire::encode(&message))),
//!     Effect::Broadcast { to, message } => {
//!         sent.extend(to.into_iter().map(|peer| (peer, wire::encode(&message))));
//!     }
//!     Effect::Emit((peer, ping)) => println!("{peer:?} sent {ping:?}"),
//!     Effect::Reject { peer, reason } => println!("{peer:?} broke a rule: {reason}"),
//!     Effect::Set { .. } | Effect::Cancel(_) => unreachable!("`Host` keeps the timers"),
//! };
//!
//! let mut host = Host::start(pinger, Time::ZERO, &mut carry_out);
//! host.step(Time::ZERO, Input::PeerUp(PeerId(7)), &mut carry_out);
//! let deadline = host.next_deadline().expect("the protocol has set a timer");
//! host.fire(deadline, &mut carry_out);
//!
//! assert_eq!(sent, [(PeerId(7), vec![1])]);
//! assert_eq!(disk.into_values().collect::<Vec<_>>(), [Ping(1)]);
//! ```
//!
//! # Protocols made of protocols
//!
//! A protocol may own other protocols, its children, and pass inputs on to them. [`Parent`] says
//! how the parent wraps a child's messages, timers and records in its own types, and [`Out::adopt`]
//! moves the child's effects to the parent's buffer.

#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod bytes;
mod counters;
mod decimal;
mod host;
mod key;
mod out;
mod prefetch;
mod protocol;
pub mod registry;
mod reject;
mod rng;
#[doc(hidden)] // For the two backends only.
pub mod shaping;
pub mod text;
mod time;
pub mod wire;

pub use bytes::{Bytes, ParseBytesError};
pub use counters::{Counters, MessageCount, Traffic, TrafficTable};
pub use decimal::Decimal;
pub use host::Host;
pub use key::Key;
pub use out::Out;
pub use prefetch::{PrefetchHint, cache_lines};
pub use protocol::{Effect, Input, Parent, PeerId, Protocol};
pub use reject::Reject;
pub use rng::{CompactRng, Rng};
pub use time::Time;
pub use wire::{Wire, WireError};
