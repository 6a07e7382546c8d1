//! [`Out`]: the buffer that a protocol writes its effects to.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::any::Any;
use core::mem::{self, ManuallyDrop};
use core::panic::AssertUnwindSafe;

use crate::{Effect, Key, Parent, PeerId, Protocol, Reject, Time};

/// Effects in the order in which the protocol produced them. A host can reuse one buffer for all
/// steps.
///
/// Each effect is written field by field into its final slot. `Vec::push` would build the effect
/// elsewhere and copy it. The copy would read with wide loads what narrow stores have just written.
/// A processor cannot forward such stores to the loads, and waits until they have reached the
/// cache.
pub struct Out<P: Protocol> {
    /// The first `len` slots hold the effects. The others hold [`Self::PLACEHOLDER`] or discarded
    /// effects.
    slots: Vec<Effect<P>>,
    len: usize,
    /// Empty buffers of other protocols, for [`lend`](Self::lend).
    spare: AssertUnwindSafe<Vec<Box<dyn Any + Send + Sync>>>,
}

impl<P: Protocol> Out<P> {
    /// Fills a slot whose effect was taken out.
    const PLACEHOLDER: Effect<P> = Effect::Reject { peer: PeerId(0), reason: Reject::Malformed };

    /// An empty buffer.
    pub const fn new() -> Self {
        Self { slots: Vec::new(), len: 0, spare: AssertUnwindSafe(Vec::new()) }
    }

    /// An empty buffer for a part of the protocol. If it is [given back](Self::give_back), later
    /// steps need not allocate one.
    #[inline]
    pub fn lend<C: Protocol + 'static>(&mut self) -> Box<Out<C>> {
        let index = self.spare.iter().rposition(|buffer| buffer.is::<Out<C>>());
        index.and_then(|index| self.spare.swap_remove(index).downcast().ok()).unwrap_or_default()
    }

    /// Keeps a buffer for the next call of [`lend`](Self::lend). Effects in it are discarded.
    #[inline]
    pub fn give_back<C: Protocol + 'static>(&mut self, mut buffer: Box<Out<C>>)
    where
        Out<C>: Send + Sync,
    {
        buffer.len = 0;
        self.spare.push(buffer);
    }

    /// Sends one message to several peers. Has no effect if `to` is empty.
    pub fn broadcast(&mut self, to: Vec<PeerId>, message: P::Message) {
        if !to.is_empty() {
            self.add(Effect::Broadcast { to, message });
        }
    }

    /// Cancels the pending deadline of `timer`, if it has one.
    pub fn cancel(&mut self, timer: P::Timer) {
        self.add(Effect::Cancel(timer));
    }

    /// Notifies the host.
    pub fn emit(&mut self, event: P::Event) {
        self.add(Effect::Emit(event));
    }

    /// Deletes the record under `key`, if it exists.
    pub fn forget(&mut self, key: Key) {
        self.add(Effect::Forget(key));
    }

    /// Writes `record` to disk under `key`, in place of any earlier one.
    pub fn persist(&mut self, key: Key, record: P::Record) {
        self.add(Effect::Persist { key, record });
    }

    /// Reports that `peer` broke a rule of the protocol.
    pub fn reject(&mut self, peer: PeerId, reason: Reject) {
        self.add(Effect::Reject { peer, reason });
    }

    /// Sends a message to one peer.
    #[inline]
    pub fn send(&mut self, to: PeerId, message: P::Message) {
        self.add(Effect::Send { to, message });
    }

    /// Sets the deadline of `timer`, in place of any pending one.
    pub fn set(&mut self, timer: P::Timer, at: Time) {
        self.add(Effect::Set { timer, at });
    }

    /// Adds an effect.
    #[inline(always)]
    pub fn add(&mut self, effect: Effect<P>) {
        // If `push` panics, the effect leaks. In exchange, the compiler need not keep a copy that a
        // panic would drop.
        let effect = ManuallyDrop::new(effect);
        if self.len == self.slots.len() {
            self.slots.push(Self::PLACEHOLDER);
        }
        if let Some(slot) = self.slots.get_mut(self.len) {
            *slot = ManuallyDrop::into_inner(effect);
            self.len += 1;
        }
    }

    /// Moves the effects of a child protocol to this buffer, in order.
    ///
    /// `on_event` receives each event of the child, together with this buffer. The effects that it
    /// adds here take the event's place in the order.
    pub fn adopt<C: Protocol>(
        &mut self,
        child: &mut Out<C>,
        mut on_event: impl FnMut(C::Event, &mut Self),
    ) where
        P: Parent<C>,
    {
        for effect in child.drain() {
            match effect {
                Effect::Broadcast { to, message } => self.broadcast(to, P::message(message)),
                Effect::Cancel(timer) => self.cancel(P::timer(timer)),
                Effect::Emit(event) => on_event(event, self),
                Effect::Forget(key) => self.forget(parent_key::<P, C>(key)),
                Effect::Persist { key, record } => {
                    self.persist(parent_key::<P, C>(key), P::record(record))
                }
                Effect::Reject { peer, reason } => self.reject(peer, reason),
                Effect::Send { to, message } => self.send(to, P::message(message)),
                Effect::Set { timer, at } => self.set(P::timer(timer), at),
            }
        }
    }

    /// Removes all effects and returns them in order. Those that the caller does not take from the
    /// iterator are discarded. The buffer keeps its memory.
    pub fn drain(&mut self) -> impl Iterator<Item = Effect<P>> + '_ {
        let len = mem::take(&mut self.len);
        self.slots[..len].iter_mut().map(|slot| mem::replace(slot, Self::PLACEHOLDER))
    }

    /// The effects, in order.
    pub fn iter(&self) -> impl Iterator<Item = &Effect<P>> + '_ {
        self.slots[..self.len].iter()
    }

    /// Reverses the order of the effects, so that [`take_last`](Self::take_last) returns the first
    /// one first.
    #[inline]
    pub fn reverse(&mut self) {
        self.slots[..self.len].reverse();
    }

    /// Removes and returns the last effect.
    ///
    /// It does not return an `Option`, because an effect inside an `Option` would be moved in
    /// several parts.
    ///
    /// # Panics
    ///
    /// If the buffer is empty.
    #[inline]
    pub fn take_last(&mut self) -> Effect<P> {
        self.len -= 1;
        mem::replace(&mut self.slots[self.len], Self::PLACEHOLDER)
    }

    /// Retains the effects for which `keep` returns true, in order.
    #[inline]
    pub(crate) fn retain(&mut self, mut keep: impl FnMut(&Effect<P>) -> bool) {
        let mut kept = 0;
        for index in 0..self.len {
            if keep(&self.slots[index]) {
                if kept < index {
                    self.slots.swap(kept, index);
                }
                kept += 1;
            }
        }
        self.len = kept;
    }

    /// Whether the buffer has no effects.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }
}

impl<P: Protocol> Default for Out<P> {
    fn default() -> Self {
        Self::new()
    }
}

/// The key under which the parent stores a record of its child.
fn parent_key<P: Parent<C>, C: Protocol>(key: Key) -> Key {
    let keyspace = key
        .shelf
        .checked_add(P::KEYSPACE)
        .expect("parent and child keyspaces add up to at most 255");
    let parent_key = Key::new(keyspace, key.name);
    assert!(
        parent_key.is_cold() == key.is_cold(),
        "the parent's offset must not turn a hot keyspace into a cold one"
    );
    parent_key
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::rc::Rc;
    use alloc::string::String;
    use alloc::vec;

    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::Input;

    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct NoMessage;

    impl crate::Wire for NoMessage {
        const BYTES_MAX: usize = 0;

        fn kind(&self) -> &'static str {
            "none"
        }
    }

    /// A protocol without behaviour, of which the tests use only the types.
    struct Inert;

    impl Protocol for Inert {
        type Params = ();
        type Message = NoMessage;
        type Timer = u8;
        type Command = ();
        type Event = Rc<u8>;
        type Record = NoMessage;

        fn restore((): (), _: impl Iterator<Item = (Key, NoMessage)>) -> Self {
            Self
        }

        fn start(&mut self, _: Time, _: &mut Out<Self>) {}

        fn handle(&mut self, _: Time, _: Input<Self>, _: &mut Out<Self>) {}
    }

    fn out_with_events(events: &[u8]) -> Out<Inert> {
        let mut out = Out::new();
        events.iter().for_each(|event| out.emit(Rc::new(*event)));
        out
    }

    fn shown(effects: impl Iterator<Item = Effect<Inert>>) -> Vec<String> {
        effects.map(|effect| format!("{effect:?}")).collect()
    }

    #[test]
    fn retain_keeps_the_order_and_new_effects_are_added_at_the_end() {
        for removed in [vec![], vec![0], vec![1, 2], vec![4], vec![0, 2, 4], vec![0, 1, 2, 3, 4]] {
            let mut out = out_with_events(&[0, 1, 2, 3, 4]);
            out.retain(
                |effect| !matches!(effect, Effect::Emit(event) if removed.contains(&**event)),
            );
            out.emit(Rc::new(5));
            let expected = (0..6)
                .filter(|event| !removed.contains(event))
                .map(|event| format!("emit {event}"));
            assert_eq!(shown(out.drain()), expected.collect::<Vec<_>>(), "without {removed:?}");
            assert!(out.is_empty());
        }
    }

    #[test]
    fn effects_left_in_a_drain_are_discarded_and_never_reappear() {
        let mut out = out_with_events(&[1, 2, 3]);
        assert_eq!(shown(out.drain().take(1)), ["emit 1"]);
        out.emit(Rc::new(4));
        out.set(7, Time::ZERO);
        out.reverse();
        assert_eq!(format!("{:?}", out.take_last()), "emit 4");
        assert_eq!(format!("{:?}", out.take_last()), format!("set 7 at {}", Time::ZERO));
        assert!(out.is_empty());
    }

    #[test]
    fn the_buffer_keeps_no_copy_of_an_effect_that_was_taken_out() {
        let event = Rc::new(1);
        let mut out: Out<Inert> = Out::new();
        out.emit(Rc::clone(&event));
        out.emit(Rc::clone(&event));
        drop(out.take_last());
        assert_eq!(Rc::strong_count(&event), 2);
        out.drain().for_each(drop);
        assert_eq!(Rc::strong_count(&event), 1);
    }
}
