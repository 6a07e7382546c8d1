//! Deprecated names of this crate's items, for programs written against an earlier release.

use crate::{
    CompactRng, Counters, Host, Input, MessageCount, Out, PrefetchHint, Protocol, Rng, Time,
    TrafficTable,
};

/// The defaults of renamed items of traits.
#[expect(deprecated, reason = "implementations of the old items still take effect")]
pub(crate) mod old_items {
    use crate::{Parent, PrefetchHint, Protocol};

    #[inline]
    pub(crate) fn foresee<P: Protocol>(
        protocol: &P,
        message: &P::Message,
        hint: PrefetchHint,
        prefetch: impl FnMut(*const u8),
    ) {
        protocol.foresee(message, hint, prefetch);
    }

    pub(crate) const fn shelf<P: Parent<C>, C: Protocol>() -> u8 {
        P::SHELF
    }
}

/// Names at the root of the crate.
pub(crate) mod root {
    #[expect(deprecated, reason = "old names stay exported")]
    pub use super::{Count, Folded, Glance, Traffics, lines};
}

/// The old name of [`MessageCount`].
#[deprecated(note = "renamed to `MessageCount`")]
#[doc(hidden)]
pub type Count = MessageCount;

/// The old name of [`CompactRng`].
#[deprecated(note = "renamed to `CompactRng`")]
#[doc(hidden)]
pub type Folded = CompactRng;

/// The old name of [`PrefetchHint`].
#[deprecated(note = "renamed to `PrefetchHint`")]
#[doc(hidden)]
pub type Glance = PrefetchHint;

/// The old name of [`TrafficTable`].
#[deprecated(note = "renamed to `TrafficTable`")]
#[doc(hidden)]
pub type Traffics = TrafficTable;

/// The old name of [`cache_lines`](crate::cache_lines).
#[deprecated(note = "renamed to `cache_lines`")]
#[doc(hidden)]
pub fn lines<T>(slice: &[T]) -> impl Iterator<Item = *const u8> {
    crate::cache_lines(slice)
}

impl CompactRng {
    /// The old name of [`draw`](Self::draw).
    #[deprecated(note = "renamed to `draw`")]
    #[doc(hidden)]
    pub fn unfold<T>(&mut self, draw: impl FnOnce(&mut Rng) -> T) -> T {
        self.draw(draw)
    }
}

impl<P: Protocol> Host<P> {
    /// The old name of [`start_with_counters`](Self::start_with_counters).
    #[deprecated(note = "renamed to `start_with_counters`")]
    #[doc(hidden)]
    pub fn start_counting(
        protocol: P,
        now: Time,
        out: &mut Out<P>,
        counters: &mut Counters,
    ) -> Self {
        Self::start_with_counters(protocol, now, out, counters)
    }

    /// The old name of [`step_with_counters`](Self::step_with_counters).
    #[deprecated(note = "renamed to `step_with_counters`")]
    #[doc(hidden)]
    pub fn step_counting(
        &mut self,
        now: Time,
        input: Input<P>,
        out: &mut Out<P>,
        counters: &mut Counters,
    ) {
        self.step_with_counters(now, input, out, counters);
    }

    /// The old name of [`step_with_len`](Self::step_with_len).
    #[deprecated(note = "renamed to `step_with_len`")]
    #[doc(hidden)]
    pub fn step_sized(
        &mut self,
        now: Time,
        input: Input<P>,
        bytes: Option<u32>,
        out: &mut Out<P>,
        counters: &mut Counters,
    ) {
        self.step_with_len(now, input, bytes, out, counters);
    }
}

impl Rng {
    /// The old name of [`to_compact`](Self::to_compact).
    #[deprecated(note = "renamed to `to_compact`")]
    #[doc(hidden)]
    pub fn fold(&self) -> CompactRng {
        self.to_compact()
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use crate::{Input, Key, Out, Parent, PrefetchHint, Protocol, Time, Wire};

    #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
    struct Number(u8);

    impl Wire for Number {
        const BYTES_MAX: usize = 1;

        fn kind(&self) -> &'static str {
            "number"
        }
    }

    /// A protocol that implements the deprecated items. It is its own child, so that the test needs
    /// only one protocol.
    struct Old;

    static PREFETCHED: u8 = 0;

    impl Protocol for Old {
        type Params = ();
        type Message = Number;
        type Timer = ();
        type Command = ();
        type Event = ();
        type Record = Number;

        fn restore((): (), _: impl Iterator<Item = (Key, Number)>) -> Self {
            Self
        }

        fn start(&mut self, _: Time, _: &mut Out<Self>) {}

        fn handle(&mut self, _: Time, _: Input<Self>, _: &mut Out<Self>) {}

        fn foresee(&self, _: &Number, _: PrefetchHint, mut prefetch: impl FnMut(*const u8)) {
            prefetch(&raw const PREFETCHED);
        }
    }

    impl Parent<Self> for Old {
        const SHELF: u8 = 7;

        fn message(message: Number) -> Number {
            message
        }

        fn timer((): ()) {}

        fn record(record: Number) -> Number {
            record
        }
    }

    #[test]
    fn implementations_of_the_old_trait_items_take_effect_under_the_new_names() {
        assert_eq!(<Old as Parent<Old>>::KEYSPACE, 7);
        let mut addresses = Vec::new();
        Old.prefetch(&Number(1), PrefetchHint::First, |address| addresses.push(address));
        assert_eq!(addresses, [&raw const PREFETCHED]);
    }
}
