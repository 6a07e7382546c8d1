//! Snowball (Team Rocket et al. 2019, section 3.3) without a ledger, so that thousands of nodes can
//! run it. The rule is the code of the engine `snowman`, with its parameters.
//!
//! A node prefers the colour that has won more of its polls, and decides when one has won β in a
//! row. The Byzantine nodes follow Kniep et al. 2024, "An Analysis of Avalanche Consensus": they
//! pool what they know, and all answer with the colour of the smaller camp. That keeps the split
//! even.

use std::collections::{BTreeMap, BTreeSet};

use synod_ordering::Ref;
use synod_snowman::Snowball;

use super::sampling::{Colour, Poll};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "snowball",
    source: "Team Rocket et al. 2019, section 3.3; Kniep et al. 2024",
    file: file!(),
    claim: "from an even split, all nodes decide one colour within 100 polls, and a poll costs at \
            most 40 messages however many they are",
    safety: "no two decide different colours",
    progress: "all decide within 100 polls",
    model: Model::SYNCHRONOUS,
    has_traitors: true,
    params: &[Param {
        name: "traitors-know",
        about: "the colours that Byzantine nodes know: those in the `queries` that they get (the \
                default), or those of `all` nodes",
        values: Values::Words(&["queries", "all"]),
    }],
    nodes: 5,
    sizes: 3..=3_000,
    quiet: &["query", "answer", "tip", "order"],
    broken: "--nodes 10 --byzantine 2 --set traitors-know=all",
    broken_by: "Byzantine nodes keep the camps even; among 2,000 nodes, 2.8 % are enough",
    costs: &[Cost {
        figure: "messages of a poll",
        formula: "2k",
        theory: |_| 2.0 * K as f64,
        bound: Bound::AtMost,
        values: &[20, 80, 320],
        seeds: 2,
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const K: u32 = 20;
const ALPHA: u32 = 15;
const BETA: u32 = 20;
/// Three times what a decision takes without Byzantine nodes.
const POLLS_MAX: usize = 100;
/// Time for a query, a tip, an order and an answer.
const ROUND: Duration = DELAY_MAX.saturating_mul(5);
/// The Byzantine leader has all tips of a round by then.
const TIPS_DUE: Duration = DELAY_MAX.saturating_mul(2).saturating_add(ms(5));

struct Node {
    snowball: Snowball,
    colour: Colour,
    poll: Poll,
    rounds: usize,
    /// A Byzantine node's queries that wait for the leader's order.
    waiting: Vec<Id>,
    /// The colours of which the Byzantine leader has learned in this round.
    tips: BTreeMap<Id, Colour>,
}

#[derive(Clone, Debug)]
enum Message {
    Answer(Colour),
    /// To all Byzantine nodes: the colour to answer with.
    Order(Colour),
    /// With the sender's own colour.
    Query(Colour),
    /// To the Byzantine leader: a node's colour.
    Tip(Id, Colour),
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Round,
    TipsDue,
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    /// A decision.
    type Fact = Colour;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let colour = Colour::at_first(cx.me);
        let mut snowball = Snowball::default();
        snowball.prefer(&[block(colour)]);
        cx.set(Timer::Round, Duration::ZERO);
        let poll = Poll::default();
        Self { snowball, colour, poll, rounds: 0, waiting: Vec::new(), tips: BTreeMap::new() }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Answer(colour) => self.poll.on_answer(from, colour),
            Message::Order(colour) => cx.send_to(self.waiting.drain(..), Message::Answer(colour)),
            Message::Query(colour) if cx.is_traitor() => {
                self.waiting.push(from);
                tip(from, colour, cx);
            }
            Message::Query(_) => cx.send(from, Message::Answer(self.colour)),
            Message::Tip(node, colour) => {
                if self.tips.is_empty() {
                    // Rounds begin at the same time everywhere.
                    let elapsed = cx.now.since(Time::ZERO).as_micros() % ROUND.as_micros();
                    let elapsed = Duration::from_micros(elapsed as u64);
                    cx.set(Timer::TipsDue, TIPS_DUE.saturating_sub(elapsed));
                }
                self.tips.insert(node, colour);
            }
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Round if cx.is_traitor() => cx.say("is Byzantine"),
            Timer::Round => self.on_round(cx),
            Timer::TipsDue => {
                let reds = self.tips.values().filter(|colour| **colour == Colour::Red).count();
                let smaller = if 2 * reds < self.tips.len() { Colour::Red } else { Colour::Blue };
                self.tips.clear();
                cx.send_to(cx.setup.faults.traitors.clone(), Message::Order(smaller));
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("colour", self.colour.word());
        card.value("polls", self.rounds);
    }

    fn judge(run: &Run<Self>) -> Finding {
        let decisions: BTreeSet<Colour> = run.facts.iter().map(|report| report.fact).collect();
        ensure(decisions.len() < 2, || "some decide red, and others blue".to_owned())?;
        let nodes = Vec::from_iter(run.correct().map(|(_, node)| node));
        let undecided = nodes.iter().filter(|node| node.snowball.decided(BETA).is_none()).count();
        if undecided > 0 {
            let text =
                format!("{undecided} of {} are undecided after {POLLS_MAX} polls", nodes.len());
            return Ok(Seen::stuck(text));
        }
        let polls = nodes.iter().map(|node| node.rounds);
        let Some((colour, slowest)) = decisions.first().zip(polls.clone().max()) else {
            return Ok(Seen::idle("no node is left to decide"));
        };
        let messages = run.messages() as f64 / polls.sum::<usize>() as f64;
        let text = format!("all decide {} within {slowest} polls", colour.word());
        Ok(Seen::new(text).with("messages of a poll", messages))
    }
}

impl Node {
    fn on_round(&mut self, cx: &mut Context<'_, Self>) {
        let votes = self.poll.votes.iter().map(|(colour, count)| (block(*colour), *count));
        self.snowball.record(&votes.collect(), ALPHA);
        let decided = self.snowball.decided(BETA);
        let colour = colour_of(decided.or(self.snowball.prefer(&[])).expect("it began with one"));
        if colour != self.colour {
            self.colour = colour;
            cx.say(format!("prefers {}, which has won more of its polls", colour.word()));
        }
        if decided.is_some() {
            cx.say(format!("decides {} after {BETA} won polls in a row", colour.word()));
            return cx.report(colour);
        }
        if self.rounds == POLLS_MAX {
            return cx.say("is still undecided");
        }
        self.rounds += 1;
        self.poll = Poll::start(K, Message::Query(colour), cx);
        if cx.setup.is("traitors-know", "all") {
            tip(cx.me, colour, cx);
        }
        cx.set(Timer::Round, ROUND);
    }
}

/// Lets the leader of the Byzantine nodes, if there are any, know the colour of a node.
fn tip(node: Id, colour: Colour, cx: &mut Context<'_, Node>) {
    if let Some(&leader) = cx.setup.faults.traitors.first() {
        cx.send(leader, Message::Tip(node, colour));
    }
}

/// The engine chooses between blocks. These two differ in their first bit.
fn block(colour: Colour) -> Ref {
    let mut block = Ref::GENESIS;
    block.id.0[0] = if colour == Colour::Red { 0x80 } else { 0 };
    block
}

fn colour_of(choice: Ref) -> Colour {
    if choice == block(Colour::Red) { Colour::Red } else { Colour::Blue }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Kniep et al. find that 5.2 % of the stake are enough, or 2.8 % if they know all colours.
    #[test]
    fn a_small_stake_stalls_two_thousand_nodes() {
        let stalled = |options: &str| {
            let is_stalled = |seed: &u64| {
                let setup =
                    Setup::calm(&CLASSIC, *seed).with_options(&format!("--nodes 2000 {options}"));
                simulate::<Node>(&setup).finding.expect("no two decide differently").is_stuck
            };
            let stalled = (0..4).filter(is_stalled).count();
            println!("{options}: {stalled} of 4");
            stalled
        };
        assert_eq!(stalled("--byzantine 56"), 0);
        assert!(stalled("--byzantine 104") >= 2);
        assert!(stalled("--byzantine 56 --set traitors-know=all") >= 3);
    }
}
