//! Push-pull averaging: every peer's value converges to the mean of all peers' values (Jelasity,
//! Montresor and Babaoglu 2005, "Gossip-based aggregation in large dynamic networks", Figure 1 and
//! section 2).
//!
//! In each period a peer sends its value to a random partner, and both set their values to the
//! mean. The paper assumes that an exchange is atomic. Here messages take time, so the partner does
//! not answer with its value but with the amount that it transfers, which is half of the
//! difference. Even if other exchanges happen in between, the sum of all values and of all amounts
//! in transit stays the same. Values are integers, in a unit that the host chooses.

use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_machine::{Input, Key, Out, PeerId, Protocol, Rng, Time, Wire};

use crate::gossip::{NEIGHBOURS_MAX, NeighbourList, Record};

/// The parameters of averaging.
#[derive(Clone, Debug)]
pub struct Params {
    /// This peer's initial value, from -2^62 to 2^62. Its unit should be fine enough for rounding
    /// not to matter.
    pub value: i64,
    /// The peers to exchange values with.
    pub partners: Partners,
    /// The time between two exchanges that this peer starts. The first starts at a random time in
    /// the first period.
    pub period: Duration,
    /// The source of the seed for this peer's random choices.
    pub rng: Rng,
}

/// The peers that a peer exchanges values with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Partners {
    /// The connected peers.
    Links,
    /// All other peers of a simulation, without a list of neighbours. `peers` is at least 2 and
    /// includes `own`.
    World { own: PeerId, peers: u32 },
}

/// A command from the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// Adds to this peer's value, because the quantity that is averaged has changed.
    Add(i64),
}

/// There are no events: the host reads [`Averaging::value`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {}

/// The timer of averaging.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Start an exchange.
    Exchange,
}

/// A message of an exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// The answer to `Push`: the amount that the sender took off its own value, to be added to the
    /// receiver's.
    Pull(i64),
    /// The sender's value.
    Push(i64),
}

impl Wire for Message {
    // One byte for the variant and up to nine for the number.
    const BYTES_MAX: usize = 10;

    fn kind(&self) -> &'static str {
        match self {
            Self::Pull(_) => "average_pull",
            Self::Push(_) => "average_push",
        }
    }
}

/// Averaging by gossip.
#[derive(Debug)]
pub struct Averaging {
    value: i64,
    period: Duration,
    partners: Partners,
    /// Empty if the partners are all peers of a simulation.
    neighbours: NeighbourList,
    rng: SplitMix64,
}

/// A small generator for the choice of partners: SplitMix64 (Steele, Lea and Flood 2014, "Fast
/// splittable pseudorandom number generators", Figure 17). The choice need not be unpredictable,
/// and this generator takes 8 bytes, while an [`Rng`] takes five cache lines.
#[derive(Clone, Copy, Debug)]
struct SplitMix64(u64);

impl SplitMix64 {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let state = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let state = (state ^ (state >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        state ^ (state >> 31)
    }

    /// A random number below `bound`. The bias is below 2^-32 if `bound` is below 2^32.
    fn below(&mut self, bound: u64) -> u64 {
        ((u128::from(self.next()) * u128::from(bound)) >> 64) as u64
    }
}

impl Averaging {
    /// This peer's current estimate of the mean.
    pub const fn value(&self) -> i64 {
        self.value
    }

    fn on_exchange(&mut self, now: Time, out: &mut Out<Self>) {
        out.set(Timer::Exchange, now + self.period);
        let partner = match self.partners {
            Partners::Links => {
                self.neighbours.get(self.rng.below(self.neighbours.len() as u64) as usize).copied()
            }
            Partners::World { own, peers } => {
                let drawn = self.rng.below(u64::from(peers) - 1) as u32;
                Some(PeerId(if drawn < own.0 { drawn } else { drawn + 1 }))
            }
        };
        if let Some(partner) = partner {
            out.send(partner, Message::Push(self.value));
        }
    }

    fn on_push(&mut self, from: PeerId, value: i64, out: &mut Out<Self>) {
        // The difference needs 128 bits, because a faulty peer may send any value. Half of it fits
        // into 64 bits.
        let transferred = ((i128::from(self.value) - i128::from(value)) / 2) as i64;
        self.value = self.value.saturating_sub(transferred);
        out.send(from, Message::Pull(transferred));
    }
}

impl Protocol for Averaging {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    fn restore(params: Params, _: impl Iterator<Item = (Key, Record)>) -> Self {
        let Params { value, partners, period, mut rng } = params;
        assert!(value.unsigned_abs() <= VALUE_MAX, "the value must be from -2^62 to 2^62");
        assert!(!period.is_zero(), "the period must be more than 0");
        if let Partners::World { peers, .. } = partners {
            assert!(peers >= 2, "averaging needs at least two nodes");
        }
        Self {
            value,
            period,
            partners,
            neighbours: NeighbourList::new(),
            rng: SplitMix64(rng.next_u64()),
        }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        let phase = self.rng.below(u64::try_from(self.period.as_nanos()).unwrap_or(u64::MAX));
        out.set(Timer::Exchange, now + Duration::from_nanos(phase));
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(Command::Add(amount)) => self.value = self.value.saturating_add(amount),
            Input::Message { message: Message::Pull(amount), .. } => {
                self.value = self.value.saturating_add(amount)
            }
            Input::Message { from, message: Message::Push(value) } => {
                self.on_push(from, value, out)
            }
            Input::PeerDown(peer) => self.neighbours.remove(peer),
            Input::PeerUp(peer) => {
                if self.partners == Partners::Links {
                    self.neighbours.insert(peer);
                }
            }
            Input::Timer(Timer::Exchange) => self.on_exchange(now, out),
        }
    }

    /// 1. The number of neighbours is bounded.
    fn check(&self) {
        assert!(
            self.neighbours.len() <= NEIGHBOURS_MAX,
            "there must be at most {NEIGHBOURS_MAX} neighbours"
        );
    }
}

/// The largest absolute value that a peer may start with. The difference between two such values
/// fits into 64 bits.
const VALUE_MAX: u64 = 1 << 62;

#[cfg(test)]
mod tests {
    use alloc::vec;

    use synod_machine::Effect;

    use super::*;
    use crate::testing::{assert_encodings, effects, message_from, step};

    const NOW: Time = Time::from_secs(1);

    fn averaging(value: i64, partners: Partners) -> Averaging {
        let period = Duration::from_secs(1);
        Averaging::restore(
            Params { value, partners, period, rng: Rng::new(1, 0, "averaging") },
            core::iter::empty(),
        )
    }

    #[test]
    fn messages_have_fixed_encodings_and_kinds() {
        assert_encodings([
            (Message::Push(-1), "average_push", vec![1, 1]),
            (Message::Pull(-126), "average_pull", vec![0, 251, 251, 0]),
            (
                Message::Push(i64::MIN),
                "average_push",
                vec![1, 253, 255, 255, 255, 255, 255, 255, 255, 255],
            ),
        ]);
    }

    #[test]
    fn the_answer_to_a_push_transfers_half_the_difference() {
        let table = [(10, 4, 3, 7), (4, 10, -3, 7), (10, 5, 2, 8), (5, 10, -2, 7), (6, 6, 0, 6)];
        for (own, theirs, transferred, own_after) in table {
            let mut averaging = averaging(own, Partners::Links);
            let answer = alloc::format!("send to p3: Pull({transferred})");
            assert_eq!(step(&mut averaging, NOW, message_from(3, Message::Push(theirs))), [answer]);
            assert_eq!(averaging.value(), own_after, "{own} and {theirs}");
        }
    }

    #[test]
    fn pulls_and_commands_add_to_the_value() {
        let mut averaging = averaging(10, Partners::Links);
        assert!(step(&mut averaging, NOW, message_from(3, Message::Pull(-4))).is_empty());
        assert!(step(&mut averaging, NOW, Input::Command(Command::Add(7))).is_empty());
        assert_eq!(averaging.value(), 13);
    }

    #[test]
    fn extreme_values_saturate() {
        let mut averaging = averaging(1 << 62, Partners::Links);
        for extreme in [i64::MIN, i64::MAX, i64::MIN] {
            step(&mut averaging, NOW, message_from(3, Message::Push(extreme)));
            step(&mut averaging, NOW, message_from(3, Message::Pull(extreme)));
        }
        assert!(
            averaging.value() <= 0,
            "the value must not be positive after `i64::MIN` was added"
        );
    }

    #[test]
    fn an_exchange_starts_in_each_period_if_there_is_a_neighbour() {
        let mut averaging = averaging(10, Partners::Links);
        let mut out = Out::new();
        averaging.start(NOW, &mut out);
        let Some(Effect::Set { timer: Timer::Exchange, at }) = out.drain().next() else {
            panic!("no timer was set")
        };
        assert!(
            at >= NOW && at < Time::from_secs(2),
            "the first exchange must be in the first period, not at {at}"
        );
        let next = "set Exchange at 2.000000000s";
        assert_eq!(step(&mut averaging, NOW, Input::Timer(Timer::Exchange)), [next]);
        step(&mut averaging, NOW, Input::PeerUp(PeerId(8)));
        step(&mut averaging, NOW, Input::PeerUp(PeerId(8)));
        assert_eq!(
            step(&mut averaging, NOW, Input::Timer(Timer::Exchange)),
            [next, "send to p8: Push(10)"]
        );
        step(&mut averaging, NOW, Input::PeerDown(PeerId(8)));
        assert_eq!(step(&mut averaging, NOW, Input::Timer(Timer::Exchange)), [next]);
    }

    #[test]
    fn partners_are_drawn_uniformly_from_all_other_peers() {
        let mut averaging = averaging(10, Partners::World { own: PeerId(2), peers: 5 });
        let mut drawn = [0_u32; 5];
        for _ in 0..4_000 {
            let effect = effects(&mut averaging, NOW, Input::Timer(Timer::Exchange)).pop();
            let Some(Effect::Send { to, .. }) = effect else { panic!("no exchange started") };
            drawn[to.0 as usize] += 1;
        }
        assert_eq!(drawn[2], 0, "a peer must never exchange with itself");
        assert!(
            drawn.iter().filter(|&&count| (900..1_100).contains(&count)).count() == 4,
            "{drawn:?}"
        );
    }

    #[test]
    fn the_state_fits_into_two_cache_lines() {
        assert!(size_of::<Averaging>() <= 128, "{} bytes", size_of::<Averaging>());
    }
}
