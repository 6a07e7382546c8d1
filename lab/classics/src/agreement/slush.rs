//! Slush (Team Rocket et al. 2019, section 3.1), the first step towards Avalanche.
//!
//! Each node asks a random sample for its colours, and takes the colour of a large majority. An
//! even split is unstable: any small lead grows, until all agree. Nodes poll at random times, so
//! that one random node acts in each step, as in the paper's analysis. Slush has no memory, and so
//! no defence against Byzantine nodes.

use std::collections::BTreeSet;

use statrs::distribution::{Binomial, DiscreteCDF};

use super::sampling::{Colour, Poll};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "slush",
    source: "Team Rocket et al. 2019, section 3.1",
    file: file!(),
    claim: "from an even split, polls of 10 random nodes bring all to one colour, in a number of \
            polls for each node that grows as log n",
    progress: "all come to one colour",
    model: Model::SYNCHRONOUS,
    has_traitors: true,
    nodes: 6,
    sizes: 4..=5_000,
    until: Duration::from_secs(40),
    quiet: &["query", "answer"],
    broken: "--nodes 6 --byzantine 3",
    broken_by: "Byzantine nodes tell each node its own colour, so no majority against it arises",
    costs: &[Cost {
        figure: "polls",
        formula: "the mean time to absorption of the birth-death chain, over n",
        theory: |n| expected_polls(n as u64),
        bound: Bound::About(0.05),
        values: &[10, 40, 160],
        seeds: 8,
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const K: u32 = 10;
const ALPHA: u32 = 8;
/// The mean time between two polls of a node. It is long, so that few polls see a change under way.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

struct Node {
    colour: Colour,
    poll: Poll,
}

#[derive(Clone, Debug)]
enum Message {
    Answer(Colour),
    /// With the sender's own colour.
    Query(Colour),
}

#[derive(PartialEq)]
enum Step {
    Changed,
    Polled,
}

impl Process for Node {
    type Message = Message;
    type Timer = ();
    type Fact = Step;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if !cx.is_traitor() {
            wait(cx);
        }
        Self { colour: Colour::at_first(cx.me), poll: Poll::default() }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Answer(colour) => {
                self.poll.on_answer(from, colour);
                let votes = self.poll.votes.get(&colour).copied().unwrap_or(0);
                if votes >= ALPHA && colour != self.colour {
                    self.colour = colour;
                    cx.say(format!(
                        "gets {votes} of {K} votes for {0}, and turns {0}",
                        colour.word()
                    ));
                    cx.report(Step::Changed);
                }
            }
            Message::Query(theirs) => {
                cx.send(from, Message::Answer(if cx.is_traitor() { theirs } else { self.colour }));
            }
        }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        self.poll = Poll::start(K, Message::Query(self.colour), cx);
        cx.report(Step::Polled);
        wait(cx);
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("colour", self.colour.word());
    }

    fn judge(run: &Run<Self>) -> Finding {
        let colours: BTreeSet<Colour> = run.correct().map(|(_, node)| node.colour).collect();
        if colours.len() > 1 {
            return Ok(Seen::stuck("both colours are left at the end"));
        }
        let last_change = run.facts.iter().rposition(|step| step.fact == Step::Changed);
        let Some((last_change, colour)) = last_change.zip(colours.first()) else {
            return Ok(Seen::idle("no node has changed its colour"));
        };
        let polls = run.facts[..last_change].iter().filter(|step| step.fact == Step::Polled);
        let polls = polls.count() as f64 / run.n as f64;
        let text = format!("all are {} after {polls:.1} polls for each node", colour.word());
        Ok(Seen::new(text).with("polls", polls))
    }
}

/// Sets the timer to an exponentially distributed time.
fn wait(cx: &mut Context<'_, Node>) {
    let uniform = (1 + cx.below(1 << 30)) as f64 / f64::from(1 << 30);
    cx.set((), POLL_INTERVAL.mul_f64(-libm::log(uniform)));
}

/// The polls for each node until all agree. A step adds one node to the larger camp, takes one from
/// it, or changes nothing. So the steps from a camp of i to one of i + 1 follow from those before.
fn expected_polls(n: u64) -> f64 {
    let gains = |camp: u64| {
        let sample = Binomial::new(camp as f64 / (n - 1) as f64, K.into()).expect("a probability");
        (n - camp) as f64 / n as f64 * sample.sf((ALPHA - 1).into())
    };
    // From the even split, a step to either side makes a larger camp.
    let mut steps = 1.0 / (2.0 * gains(n / 2));
    let mut total = steps;
    for camp in n / 2 + 1..n {
        steps = (1.0 + gains(n - camp) * steps) / gains(camp);
        total += steps;
    }
    total / n as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The exact means, if a sample never has a node twice.
    const POLLS: [(u64, f64); 2] = [(600, 12.77), (2_400, 15.25)];

    #[test]
    fn drawing_a_node_twice_hardly_changes_the_polls_of_large_networks() {
        for (n, polls) in POLLS {
            assert!((expected_polls(n) / polls - 1.0).abs() < 0.02, "{}", expected_polls(n));
        }
    }

    #[test]
    fn thousands_of_nodes_take_the_polls_of_the_formula() {
        for ((n, expected), seeds) in POLLS.into_iter().zip([80, 30]) {
            let polls = |seed| {
                let setup = Setup::calm(&CLASSIC, seed).with_options(&format!("--nodes {n}"));
                simulate::<Node>(&setup).finding.expect("all agree").figures[0].1
            };
            let mean = (0..seeds).map(polls).sum::<f64>() / seeds as f64;
            println!("{n} nodes: {mean:.2} polls");
            assert!((mean / expected - 1.0).abs() < 0.05, "{n}: {mean}");
        }
    }
}
