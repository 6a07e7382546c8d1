//! Helpers for the tests of the state machines: a tiny gossip item, and functions that return the effects of one step.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Effect, Input, Out, Protocol, Time, Wire};

use crate::Id;
use crate::gossip::{GossipItem, ItemId};

/// A gossip item that consists of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Note(pub(crate) u8);

impl Wire for Note {
    const BYTES_MAX: usize = 1;

    fn kind(&self) -> &'static str {
        "note"
    }

    fn encoded_len(&self) -> usize {
        1
    }
}

impl GossipItem for Note {
    fn fingerprint(&self) -> ItemId {
        id(self.0)
    }
}

/// Returns the id of the note with this number.
pub(crate) const fn id(number: u8) -> ItemId {
    Bytes([number; 32])
}

/// Returns the identifier that begins with this number.
pub(crate) fn numbered_id(number: usize) -> Id {
    let mut bytes = Bytes::ZERO;
    bytes.0[..4].copy_from_slice(&(number as u32).to_be_bytes());
    bytes.into()
}

/// Takes one step and returns its effects as text.
pub(crate) fn step<P: Protocol>(protocol: &mut P, now: Time, input: Input<P>) -> Vec<String> {
    effects(protocol, now, input).into_iter().map(|effect| format!("{effect:?}")).collect()
}

/// Takes one step and returns its effects.
pub(crate) fn effects<P: Protocol>(protocol: &mut P, now: Time, input: Input<P>) -> Vec<Effect<P>> {
    let mut out = Out::new();
    protocol.handle(now, input, &mut out);
    protocol.check();
    out.drain().collect()
}
