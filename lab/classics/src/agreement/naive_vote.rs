//! Consensus by one round of votes: the attempt that shows why the problem is hard. It is from no
//! paper. Fischer, Lynch and Paterson (1985) prove that every deterministic attempt fails somehow.
//!
//! Each node sends its vote, 0 or 1, to all. At a deadline it decides 1 if more than half of all
//! nodes have voted 1, and counts silence as 0. If all votes are timely, all count the same. But a
//! slow node looks like a dead one: a vote that reaches some nodes before the deadline and others
//! after it splits a near tie. A node that waits instead may wait for ever, as in `flp.rs`.

use std::collections::BTreeMap;

use synod_machine::Rng;

use super::generals::ROUND;
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "naive-vote",
    source: "folklore; the problem of Fischer, Lynch and Paterson 1985",
    file: file!(),
    claim: "all decide as the majority votes, with silence counted as 0, if all votes are timely",
    safety: "all that decide, decide as the majority has voted",
    progress: "all decide",
    model: Model::SYNCHRONOUS,
    excluded: |setup| (deadline(setup) <= DELAY_MAX).then_some("so early a deadline"),
    params: &[
        Param {
            name: "votes",
            about: "the vote of each node, such as 1,0,1",
            values: Values::List(List { read: |setup| listed(setup).map(drop), ..List::OF_NODES }),
        },
        Param {
            name: "deadline",
            about: "the milliseconds after which the votes are counted; 25",
            values: Values::Numbers(1..=10_000),
        },
    ],
    nodes: 5,
    sizes: 3..=100,
    moments: &["mid-broadcast"],
    broken: "--pause last@0ms+15ms",
    broken_by: "one node is slow, and its vote misses the deadline of some",
    cure: "--set deadline=40",
    costs: &[Cost { formula: "n(n − 1)", theory: |n| n * (n - 1.0), ..Cost::EXACT }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

struct Node {
    /// The votes that have arrived, with the node's own.
    votes: BTreeMap<Id, usize>,
    has_decided: bool,
}

#[derive(Clone, Debug)]
struct Vote(usize);

impl Process for Node {
    type Message = Vote;
    /// The deadline.
    type Timer = ();
    /// The node has decided this.
    type Fact = usize;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let vote = votes(cx.setup)[cx.me];
        cx.say(format!("votes {vote}"));
        cx.send_to(cx.others().take(1), Vote(vote));
        cx.moment("mid-broadcast");
        cx.send_to(cx.others().skip(1), Vote(vote));
        cx.set((), (Time::ZERO + deadline(cx.setup)).since(cx.now));
        Self { votes: BTreeMap::from([(cx.me, vote)]), has_decided: false }
    }

    fn on_message(&mut self, from: Id, Vote(vote): Vote, cx: &mut Context<'_, Self>) {
        self.votes.insert(from, vote);
        if self.has_decided {
            cx.say(format!("gets the vote of {} too late", cx.name(from)));
        }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        let ones: usize = self.votes.values().sum();
        let decision = usize::from(ones > cx.n / 2);
        let vote = |node| self.votes.get(&node).map_or("?".to_owned(), usize::to_string);
        let heard: Vec<String> = (0..cx.n).map(vote).collect();
        cx.say(format!("counts {}, and decides {decision}", heard.join(" ")));
        cx.report(decision);
        self.has_decided = true;
    }

    fn show(&self, card: &mut Card<'_>) {
        card.list("votes", self.votes.values());
    }

    fn judge(run: &Run<Self>) -> Finding {
        let who = |decision| run.facts.iter().find(|it| it.fact == decision).map(|it| it.by);
        if let Some((zero, one)) = who(0).zip(who(1)) {
            let [zero, one] = [zero, one].map(|node| run.name(node));
            return Err(format!("they disagree: {zero} decides 0, and {one} decides 1"));
        }
        let ones: usize = votes(&run.setup).iter().sum();
        let majority = usize::from(ones > run.n / 2);
        let tally = format!("{ones} of {} vote 1", run.n);
        if let Some(node) = who(1 - majority) {
            return Err(format!("{tally}, but {} decides {}", run.name(node), 1 - majority));
        }
        if let Some((node, _)) =
            run.correct().find(|(id, _)| run.facts.iter().all(|it| it.by != *id))
        {
            return Ok(Seen::stuck(format!("{} never decides", run.name(node))));
        }
        let text = format!("{tally}, and all decide {majority}");
        // Silence counts as 0, so late votes can only take away a majority for 1.
        let seen = if majority == 1 { Seen::new(text) } else { Seen::idle(text) };
        Ok(seen.with("messages", run.messages() as f64))
    }
}

/// Unless they are listed, an odd seed gives a near tie in which the last nodes vote 1, and an even
/// one random votes.
fn votes(setup: &Setup) -> Vec<usize> {
    let listed = listed(setup).expect("they were checked when they were set");
    if !listed.is_empty() {
        return listed;
    }
    let mut rng = Rng::new(setup.seed, 0, "votes");
    let zeros = (setup.nodes - 1) / 2;
    let vote = |node| match setup.seed % 2 {
        1 => usize::from(node >= zeros),
        _ => rng.below(2) as usize,
    };
    (0..setup.nodes).map(vote).collect()
}

fn listed(setup: &Setup) -> Result<Vec<usize>, Mistake> {
    setup.items("votes", |item| list::number(item, 1))
}

fn deadline(setup: &Setup) -> Duration {
    setup.number("deadline").map_or(ROUND, |millis| ms(millis as u64))
}
