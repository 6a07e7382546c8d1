//! Causal broadcast, CBCAST (Birman, Schiper and Stephenson, "Lightweight Causal and Atomic Group
//! Multicast", 1991, section 5.1).
//!
//! A message carries a vector: how many messages of each node its sender had delivered. A receiver
//! holds it back until it has delivered those, too. So an answer is never delivered before its
//! question. Concurrent messages may be delivered in different orders, and nothing is acknowledged.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "causal-broadcast",
    source: "Birman, Schiper and Stephenson 1991, section 5.1",
    file: file!(),
    claim: "every message is delivered everywhere, and only after all that its sender had seen",
    safety: "no message is delivered before its causes",
    progress: "every message is delivered everywhere",
    nodes: 3,
    shown: "--delay 1ms..80ms",
    broken: "--loss 20%",
    broken_by: "a lost message holds back all that follow it",
    costs: &[Cost {
        figure: "messages a broadcast",
        formula: "n − 1",
        theory: |n| n - 1.0,
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// Each node broadcasts so many messages.
const POSTS: usize = 2;

struct Node {
    /// The paper's VT: the number of delivered messages, by sender.
    delivered: Vec<usize>,
    held: Vec<(Id, Post)>,
    ever_held: usize,
}

#[derive(Clone, Debug)]
struct Post(Vec<usize>);

impl Process for Node {
    type Message = Post;
    type Timer = usize;
    /// The node delivers a message, which is known by its sender and its number there. A sender
    /// does so when it sends.
    type Fact = (Id, usize);

    fn start(cx: &mut Context<'_, Self>) -> Self {
        (0..POSTS).for_each(|post| cx.set_within(post, ms(0), ms(100)));
        Self { delivered: vec![0; cx.n], held: Vec::new(), ever_held: 0 }
    }

    fn on_timer(&mut self, _: usize, cx: &mut Context<'_, Self>) {
        self.delivered[cx.me] += 1;
        cx.say(format!("broadcasts {:?}", self.delivered));
        cx.report((cx.me, self.delivered[cx.me]));
        cx.broadcast(Post(self.delivered.clone()));
    }

    fn on_message(&mut self, from: Id, post: Post, cx: &mut Context<'_, Self>) {
        if !self.is_next(from, &post) {
            cx.say(format!("holds it back, having delivered only {:?}", self.delivered));
            self.ever_held += 1;
        }
        self.held.push((from, post));
        while let Some(index) = self.held.iter().position(|(from, post)| self.is_next(*from, post))
        {
            let (from, Post(vector)) = self.held.remove(index);
            self.delivered[from] += 1;
            cx.say(format!("delivers {vector:?}"));
            cx.report((from, vector[from]));
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.list("vector", &self.delivered);
        card.value("held back", self.held.len());
    }

    /// The judge uses no vectors: it notes what each sender had delivered.
    fn judge(run: &Run<Self>) -> Finding {
        let mut has = vec![BTreeSet::new(); run.n];
        let mut causes = BTreeMap::new();
        for &Reported { by, fact: post, .. } in &run.facts {
            let needed: &BTreeSet<_> = causes.entry(post).or_insert_with(|| has[by].clone());
            ensure(needed.is_subset(&has[by]), || {
                format!(
                    "{} delivers a message of {} before its causes",
                    run.name(by),
                    run.name(post.0)
                )
            })?;
            has[by].insert(post);
        }
        if let Some((id, node)) = run.correct().find(|(id, _)| has[*id].len() < causes.len()) {
            return Ok(Seen::stuck(format!(
                "{} delivers {} of {} messages, and holds {} back for ever",
                run.name(id),
                has[id].len(),
                causes.len(),
                node.held.len()
            )));
        }
        if causes.is_empty() {
            return Ok(Seen::idle("nobody has broadcast"));
        }
        let held = count(run.correct().map(|(_, node)| node.ever_held).sum::<usize>(), "arrival");
        let seen = Seen::new(format!(
            "all deliver {} in causal order; {held} had to wait",
            count(causes.len(), "message")
        ));
        Ok(seen.with("messages a broadcast", run.messages() as f64 / causes.len() as f64))
    }
}

impl Node {
    /// Whether it is the sender's next message, and all else that the sender had delivered is
    /// delivered here.
    fn is_next(&self, from: Id, Post(vector): &Post) -> bool {
        let mut counts = vector.iter().zip(&self.delivered).enumerate();
        counts.all(
            |(node, (theirs, own))| if node == from { *theirs == own + 1 } else { theirs <= own },
        )
    }
}
