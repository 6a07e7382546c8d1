//! Election on a ring (Chang and Roberts, "An Improved Algorithm for Decentralized Extrema-Finding
//! in Circular Configurations of Processes", 1979).
//!
//! Every node sends its number to the next. A node passes on higher numbers and swallows lower
//! ones, so only the highest comes home, and its owner is the leader. A number travels until it
//! meets a higher one: one hop if the numbers rise along the ring, all the way to the highest if
//! they fall. The paper counts these messages, without the n that announce the leader.

use super::ring::{self, Leader, RING};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "chang-roberts",
    source: "Chang and Roberts 1979",
    file: file!(),
    claim: "exactly the node with the highest number is elected, for n log n messages on average \
            and n² at worst",
    broken: "--crash p2@1ms",
    broken_by: "a crash breaks the ring",
    costs: &[
        Cost {
            formula: "2n − 1, at best",
            theory: |n| 2.0 * n - 1.0,
            options: "--set order=rising",
            ..SIZES
        },
        Cost {
            formula: "n(1 + 1/2 + … + 1/n), on average",
            theory: |n| (1..=n as u32).map(|k| n / f64::from(k)).sum(),
            bound: Bound::About(0.0),
            seeds: 200,
            ..SIZES
        },
        Cost {
            formula: "n(n + 1)/2, at worst",
            theory: |n| n * (n + 1.0) / 2.0,
            options: "--set order=falling",
            ..SIZES
        },
    ],
    run: simulate::<Node>,
    ..RING
};

const SIZES: Cost = Cost { values: &[4, 16, 64, 256], ..Cost::EXACT };

struct Node {
    number: usize,
}

#[derive(Clone, Debug)]
enum Message {
    Candidate(usize),
    Elected(usize),
}

impl Process for Node {
    type Message = Message;
    type Timer = ();
    type Fact = Leader;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let number = ring::number(cx);
        cx.say(format!("has the number {number}"));
        cx.send(cx.next(), Message::Candidate(number));
        Self { number }
    }

    fn on_message(&mut self, _: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Candidate(number) if number > self.number => cx.send(cx.next(), message),
            Message::Candidate(number) if number < self.number => {
                cx.say(format!("swallows {number}"))
            }
            Message::Candidate(number) => {
                cx.say("gets its own number back, and is the leader");
                cx.send(cx.next(), Message::Elected(number));
            }
            Message::Elected(number) => {
                cx.report(Leader(number));
                cx.send_to((number != self.number).then_some(cx.next()), message);
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("number", self.number);
    }

    fn judge(run: &Run<Self>) -> Finding {
        let seen = ring::judge(run)?;
        if seen.is_stuck || seen.is_idle {
            return Ok(seen);
        }
        let messages = run.messages().saturating_sub(run.n);
        let text = format!("{}, after {}", seen.text, count(messages, "message"));
        Ok(Seen::new(text).with("messages", messages as f64))
    }
}
