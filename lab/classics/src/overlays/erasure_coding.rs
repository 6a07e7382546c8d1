//! A block stored as six shares, of which any four suffice (Reed and Solomon 1960; Weatherspoon and
//! Kubiatowicz, "Erasure Coding vs. Replication", 2002).
//!
//! The client cuts the block into four pieces and computes two more. Any four of the six determine
//! the others, as four points determine a polynomial of degree three. So it bears two crashes for
//! one and a half times the space, where copies would need three times. The code comes from a
//! library.

use std::collections::BTreeMap;

use synod_machine::Rng;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "erasure-coding",
    source: "Reed and Solomon 1960; Weatherspoon and Kubiatowicz 2002",
    file: file!(),
    claim: "any four of six shares give the block back",
    safety: "no other block comes back",
    progress: "the block comes back",
    model: Model { failures: Failures::Stop(Tolerated::Two), spared: 1, ..Model::BOUNDED },
    roles: &["client"],
    nodes: 1 + PIECES + EXTRA,
    sizes: 1 + PIECES + EXTRA..=1 + PIECES + EXTRA,
    shown: "--crash p1,p3@50ms",
    broken: "--crash p1,p3,p6@50ms",
    broken_by: "three servers crash",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const CLIENT: Id = 0;
const PIECES: usize = 4;
const EXTRA: usize = 2;
const SHARE_BYTES: usize = 256;

/// The shares that a node has, by their index. The pieces come first.
#[derive(Default)]
struct Node(BTreeMap<usize, Vec<u8>>);

#[derive(Clone)]
enum Message {
    Store(usize, Vec<u8>),
    Fetch,
    Share(usize, Vec<u8>),
}

/// The client has put its block together.
struct Restored {
    block: Vec<u8>,
    /// The numbers of the shares that it has used.
    used: Vec<usize>,
}

fn block(setup: &Setup) -> Vec<u8> {
    let mut rng = Rng::new(setup.seed, 0, "block");
    (0..PIECES * SHARE_BYTES).map(|_| rng.below(256) as u8).collect()
}

impl Process for Node {
    type Message = Message;
    /// The client wants its block back.
    type Timer = ();
    type Fact = Restored;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me == CLIENT {
            let pieces: Vec<Vec<u8>> = block(cx.setup).chunks(SHARE_BYTES).map(Vec::from).collect();
            let extra = reed_solomon_simd::encode(PIECES, EXTRA, &pieces)
                .expect("the pieces have one even length");
            cx.say(format!(
                "makes six shares of {SHARE_BYTES} bytes from a block of {}",
                PIECES * SHARE_BYTES
            ));
            pieces
                .into_iter()
                .chain(extra)
                .enumerate()
                .for_each(|(index, share)| cx.send(index + 1, Message::Store(index, share)));
            cx.set((), ms(2_000));
        }
        Self::default()
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        cx.broadcast(Message::Fetch);
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Fetch => self
                .0
                .iter()
                .for_each(|(index, share)| cx.send(from, Message::Share(*index, share.clone()))),
            Message::Store(index, share) | Message::Share(index, share) => {
                _ = self.0.insert(index, share)
            }
        }
        if cx.me == CLIENT && self.0.len() == PIECES {
            let extra = self.0.range(PIECES..).map(|(index, share)| (index - PIECES, share));
            let pieces = || self.0.range(..PIECES).map(|(index, share)| (*index, share));
            let computed = reed_solomon_simd::decode(PIECES, EXTRA, pieces(), extra)
                .expect("four shares suffice");
            cx.say(format!(
                "has four shares, and computes {}",
                count(computed.len(), "missing piece")
            ));
            let all: BTreeMap<usize, &Vec<u8>> =
                pieces().chain(computed.iter().map(|(index, piece)| (*index, piece))).collect();
            cx.report(Restored {
                block: all.into_values().flatten().copied().collect(),
                used: self.0.keys().map(|index| index + 1).collect(),
            });
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.list("shares", self.0.keys());
    }

    fn judge(run: &Run<Self>) -> Finding {
        let Some(Reported { fact: Restored { block: restored, used }, .. }) = run.facts.first()
        else {
            return Ok(Seen::stuck("fewer than four shares come back, and the block is lost"));
        };
        ensure(*restored == block(&run.setup), || "the block comes back changed".into())?;
        Ok(Seen::new(format!("the block comes back whole, from the shares {used:?}")))
    }
}

impl std::fmt::Debug for Message {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Store(index, _) => write!(f, "store(share {})", index + 1),
            Self::Fetch => f.write_str("fetch"),
            Self::Share(index, _) => write!(f, "share {}", index + 1),
        }
    }
}
