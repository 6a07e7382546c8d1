//! Tests of single steps: each gives a node an input, and compares the effects with expected ones
//! as text.

mod lookup;
mod ring;
mod storage;
mod wire;

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Bytes, Host, Input, PeerId, Reject, Rng, Time};

use super::*;
use crate::overlay::{Cost, Entry, Failure, QueryId, Quorum};

/// Returns the identifier with this first byte, so that the tests have a ring with readable
/// positions from 0 to 255.
fn id(position: u8) -> Id {
    let mut bytes = [0; 32];
    bytes[0] = position;
    Id::from(Bytes(bytes))
}

/// Returns the node at this position. Its handle has the same number.
fn node(position: u8) -> Node {
    Node { id: id(position), peer: PeerId(u32::from(position)) }
}

fn nodes(positions: &[u8]) -> Vec<Node> {
    positions.iter().map(|position| node(*position)).collect()
}

fn params(position: u8) -> Params {
    let rng = Rng::new(1, u64::from(position), "chord");
    Params { successors: 3, ..Params::new(node(position), rng) }
}

/// A host of one node, with a clock that only [`advance`](Self::advance) moves.
struct TestHost {
    host: Host<Chord>,
    now: Time,
}

impl TestHost {
    fn outside(params: Params) -> Self {
        let chord = Chord::restore(params, core::iter::empty());
        Self { host: Host::start(chord, Time::ZERO, |_| {}), now: Time::ZERO }
    }

    /// A node at 100 on the ring 20, 100, 120, 160, 220, which has checked its fingers: its
    /// successor 120, and for the distances 2^253, 2^254 and 2^255 the first nodes from 132, 164
    /// and 228 on, which are 160, 220 and 20.
    fn member() -> Self {
        Self::member_with(params(100))
    }

    fn member_with(params: Params) -> Self {
        let mut host = Self::outside(params);
        host.command(Command::Join { via: nodes(&[20]) });
        let number = host.last_number();
        host.receive(20, Message::Owner { number, node: node(120), more: vec![] });
        host.receive(
            120,
            Message::Stable {
                number: number + 1,
                version: 7,
                predecessor: Some(node(100)),
                successors: nodes(&[160, 220, 20]),
            },
        );
        host.receive(20, Message::Stabilise { number: 1, node: node(20), seen: 0 });
        host.receive(120, Message::Tabled { number: number + 2, fingers: nodes(&[160, 220, 20]) });
        for (index, (position, predecessor)) in
            [(160, 120), (220, 160), (20, 220)].into_iter().enumerate()
        {
            let number = number + 3 + index as u32;
            host.receive(position, Message::Pong { number, predecessor: Some(node(predecessor)) });
        }
        assert_eq!(host.chord().successors(), nodes(&[120, 160, 220]));
        assert_eq!(host.chord().predecessor(), Some(node(20)));
        assert_eq!(host.chord().fingers(), nodes(&[120, 160, 220, 20]));
        host
    }

    fn chord(&self) -> &Chord {
        self.host.protocol()
    }

    /// Returns the number of the request that the node sent last.
    fn last_number(&self) -> u32 {
        self.chord().requests.last_number
    }

    fn step(&mut self, input: Input<Chord>) -> Vec<String> {
        let mut effects = vec![];
        self.host.step(self.now, input, |effect| effects.push(alloc::format!("{effect:?}")));
        effects
    }

    fn command(&mut self, command: Command) -> Vec<String> {
        self.step(Input::Command(command))
    }

    fn receive(&mut self, from: u8, message: Message) -> Vec<String> {
        self.step(Input::Message { from: PeerId(u32::from(from)), message })
    }

    /// Advances the clock by `span`, and fires the timers that become due.
    fn advance(&mut self, span: Duration) -> Vec<String> {
        let end = self.now + span;
        let mut effects = vec![];
        while let Some(at) = self.host.next_deadline().filter(|at| *at <= end) {
            self.now = self.now.max(at);
            self.host.fire(self.now, |effect| effects.push(alloc::format!("{effect:?}")));
        }
        self.now = end;
        effects
    }
}

fn sent(to: u8, message: &Message) -> String {
    alloc::format!("send to p{to}: {message:?}")
}

fn emitted(event: &Event) -> String {
    alloc::format!("emit {event:?}")
}

fn rejected(from: u8, reason: Reject) -> Vec<String> {
    vec![alloc::format!("reject p{from}: {reason}")]
}

fn step(number: u32, key: u8, avoid: &[u8]) -> Message {
    Message::Step {
        number,
        key: id(key),
        count: 1,
        avoid: avoid.iter().map(|position| id(*position)).collect(),
    }
}

fn lookup(key: u8) -> Command {
    Command::Lookup { query: QueryId(1), key: id(key) }
}

fn found(
    result: Result<Node, Failure>,
    hops: u32,
    messages: u32,
    asked: u32,
    timeouts: u32,
) -> String {
    emitted(&Event::LookedUp {
        query: QueryId(1),
        result,
        cost: Cost { hops, messages, asked, timeouts },
    })
}

const SECOND: Duration = Duration::from_secs(1);

/// Advances the clock until the next round has started.
fn next_round(host: &mut TestHost) -> Vec<String> {
    // Rounds are at most 45 seconds apart: 1.5 times `Params::round`.
    let number = host.last_number();
    let end = host.now + SECOND * 46;
    let mut effects = vec![];
    while host.last_number() == number {
        assert!(host.now < end, "a round must start within 46 seconds");
        effects.extend(host.advance(SECOND / 10));
    }
    effects
}
