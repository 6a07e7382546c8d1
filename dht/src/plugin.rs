//! Overlays and searches that a program adds: [`Overlay`] has all that a peer asks of one.
//!
//! Such a protocol knows other peers by their [`Id`] alone. The peer keeps their addresses, and
//! sends them along with every message that has an id in it. It also keeps the shared items, ends
//! searches, and fetches what they have found.

mod host;
mod message;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt::{self, Debug};
use core::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_machine::registry::Registry;
use synod_machine::wire;
pub use synod_machine::{Bytes, Rng, Time};

pub use self::host::{Params, PluginSearch};
pub use self::message::{Message, NODES_MAX};
pub use crate::content_routing::{provider_keys, search_key};
pub use crate::overlay::Id;
use crate::search::HITS_MAX;
pub use crate::search::{Item, Question};

/// An overlay or a search protocol: it finds the peers that share an item.
pub trait Overlay: Debug + Default + Send + Sync + 'static {
    /// Its name and what it promises.
    const ABOUT: About;

    /// What peers send to each other: an enum, whose variants name the kinds of messages. One may
    /// take 64 KiB.
    type Message: Serialize + DeserializeOwned + Debug;
    /// The names of its timers. Each name has at most one deadline.
    type Timer: Copy + Ord + Debug + Send + Sync;

    /// Handles an event.
    fn on_event(&mut self, event: Event<Self>, cx: &mut Context<'_, Self>);

    /// The nodes in its routing table, for `synod overlay` and `synod peers --table`.
    fn neighbours(&self) -> Vec<Id> {
        Vec::new()
    }

    /// The keys that this peer answers for, if it knows them by their first bits. The live page
    /// draws them as zones of a square, which each bit halves.
    fn zones(&self) -> Vec<Prefix> {
        Vec::new()
    }
}

/// The keys that begin with the same bits. It is displayed as these bits, such as `011`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prefix {
    bits: u64,
    length: u8,
}

impl Prefix {
    /// The `length` highest of these bits, or all of them.
    pub fn new(bits: u64, length: u8) -> Self {
        Self { bits, length: length.min(64) }
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (0..self.length).try_for_each(|bit| write!(f, "{}", self.bits >> (63 - bit) & 1))
    }
}

/// The description of an overlay. Build it with `..About::named("name")`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct About {
    /// Its name in commands and files: lower-case letters, digits and `-`.
    pub name: &'static str,
    /// One line for help texts.
    pub summary: &'static str,
    /// The kinds of messages that belong to searches. Comparisons count all others as maintenance
    /// traffic.
    pub search_messages: &'static [&'static str],
    /// Whether a search finds every holder, once the network has been without faults for 100 s. The
    /// swarm checks that.
    pub is_exhaustive: bool,
}

impl About {
    /// An overlay that promises nothing.
    pub const fn named(name: &'static str) -> Self {
        Self { name, summary: "", search_messages: &[], is_exhaustive: false }
    }
}

/// What a peer tells its overlay.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event<O: Overlay> {
    /// The user searches. The search ends when it has enough hits, after [`SEARCH_TIME_MAX`], or by
    /// [`Context::end`].
    Find(SearchId, Question),
    /// A peer cannot be reached.
    Lost(Id),
    /// A message has arrived from this peer.
    Message(Id, O::Message),
    /// A connection to this peer has opened. The first ones are the way into the overlay.
    Met(Id),
    /// The user shares an item. This may be repeated after nodes were added or removed.
    Shared(Item),
    /// The peer starts. An overlay has soft state only, so each start is like the first.
    Start,
    /// A timer is due.
    Timer(O::Timer),
    /// The user no longer shares the content with this hash, under any of its names.
    Unshared(Bytes<32>),
    /// A peer has been removed from the network, and will not return. It is [`Lost`](Self::Lost)
    /// first.
    Left(Id),
}

/// The longest time that a search takes.
pub const SEARCH_TIME_MAX: Duration = Duration::from_secs(5);

/// Identifies a search. It is random, so messages can use it among all peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SearchId(pub u64);

/// What an overlay sees of its peer, and where it writes what it wants done.
pub struct Context<'a, O: Overlay> {
    /// The local time.
    pub now: Time,
    /// This peer.
    pub own: Id,
    /// This peer's random numbers.
    pub rng: &'a mut Rng,
    items: &'a [Item],
    outputs: Vec<Output<O>>,
}

/// What an overlay wants done. The methods of [`Context`] explain the fields.
#[derive(Debug)]
pub enum Output<O: Overlay> {
    /// See [`Context::end`].
    End(SearchId),
    /// See [`Context::found`].
    Found(SearchId, Id, Item, u16),
    /// See [`Context::send`].
    Send(Vec<Id>, O::Message),
    /// A timer is set, or else cancelled.
    Timer(O::Timer, Option<Time>),
}

impl<'a, O: Overlay> Context<'a, O> {
    /// A context for one event. With it, a test can give an overlay its events by hand.
    pub const fn new(now: Time, own: Id, rng: &'a mut Rng, items: &'a [Item]) -> Self {
        Self { now, own, rng, items, outputs: Vec::new() }
    }

    /// What the overlay wants done, in order.
    pub fn into_outputs(self) -> Vec<Output<O>> {
        self.outputs
    }

    /// The items that this peer shares.
    pub const fn items(&self) -> &'a [Item] {
        self.items
    }

    /// Those that answer a question, but no more than a user looks at.
    pub fn matches(&self, question: &Question) -> Vec<Item> {
        self.items
            .iter()
            .filter(|item| question.is_answered_by(item))
            .take(HITS_MAX)
            .cloned()
            .collect()
    }

    /// Sends a message to peers that this one has met, or that a message has named. It may be lost.
    pub fn send(&mut self, to: impl IntoIterator<Item = Id>, message: O::Message) {
        self.outputs.push(Output::Send(to.into_iter().collect(), message));
    }

    /// Sets the deadline of a timer, in place of any earlier one.
    pub fn set_timer(&mut self, timer: O::Timer, at: Time) {
        self.outputs.push(Output::Timer(timer, Some(at)));
    }

    /// Cancels the deadline of a timer.
    pub fn cancel_timer(&mut self, timer: O::Timer) {
        self.outputs.push(Output::Timer(timer, None));
    }

    /// Reports a hit of this peer's search, which took this many hops. Hits that repeat, come too
    /// late or do not answer the question are ignored.
    pub fn found(&mut self, search: SearchId, holder: Id, item: Item, hops: u16) {
        self.outputs.push(Output::Found(search, holder, item, hops));
    }

    /// Ends a search, because it will find no more.
    pub fn end(&mut self, search: SearchId) {
        self.outputs.push(Output::End(search));
    }
}

/// An overlay that the program has added.
pub struct OverlayType {
    about: About,
    /// The kinds of its messages, by the first byte of their encoding.
    kinds: &'static [&'static str],
    create: fn() -> Box<dyn host::ErasedOverlay>,
}

impl OverlayType {
    /// Its description.
    pub const fn about(&self) -> &About {
        &self.about
    }
}

impl Debug for OverlayType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.about.name)
    }
}

/// Adds an overlay to the program, and returns its entry. Adding it again has no effect.
///
/// # Panics
///
/// If its name is taken, or has other characters than lower-case letters, digits and `-`.
pub fn register<O: Overlay>() -> &'static OverlayType {
    let make = || OverlayType {
        about: O::ABOUT,
        kinds: wire::variant_names::<O::Message>(),
        create: host::create::<O>,
    };
    OVERLAYS.add::<O>(O::ABOUT.name, &RESERVED, make)
}

/// The overlays that the program has added, in that order.
pub fn all() -> impl Iterator<Item = &'static OverlayType> {
    OVERLAYS.iter()
}

/// The added overlay with this name.
pub fn find(name: &str) -> Option<&'static OverlayType> {
    OVERLAYS.named(name)
}

/// The names of the built-in overlays, and the words that options have beside them.
pub const RESERVED: [&str; 8] =
    ["all", "chord", "flood", "index", "kademlia", "kademlia-lab", "none", "superpeer"];

static OVERLAYS: Registry<OverlayType> = Registry::new();
