//! Total-order broadcast by Lamport's times ("Time, Clocks, and the Ordering of Events in a
//! Distributed System", 1978, "Ordering the Events Totally").
//!
//! Every node queues messages by their Lamport time, with the sender's number to break ties, and
//! acknowledges each to all. The head of the queue is delivered when every other node has been
//! heard with a time that is not lower. Links keep order, so nothing earlier can be under way any
//! more.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "total-order-broadcast",
    source: "Lamport 1978",
    file: file!(),
    claim: "all nodes deliver all messages in the same order",
    safety: "no two nodes deliver in different orders",
    progress: "all deliver all messages",
    model: Model::ORDERED,
    nodes: 3,
    sizes: 2..=50,
    broken: "--reorder --delay 1ms..60ms",
    broken_by: "an acknowledgement overtakes an earlier message",
    costs: &[Cost {
        figure: "messages a broadcast",
        formula: "n(n − 1)",
        theory: |n| n * (n - 1.0),
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// A Lamport time, and the sender.
type Stamp = (usize, Id);

struct Node {
    clock: usize,
    queue: BTreeSet<Stamp>,
    /// The highest time that each node has sent.
    heard: Vec<usize>,
    delivered: Vec<Stamp>,
}

#[derive(Clone, Debug)]
enum Message {
    Data { time: usize },
    Ack { time: usize },
}

impl Process for Node {
    type Message = Message;
    /// The node broadcasts.
    type Timer = ();
    type Fact = ();

    fn start(cx: &mut Context<'_, Self>) -> Self {
        cx.set_within((), ms(0), ms(20));
        Self { clock: 0, queue: BTreeSet::new(), heard: vec![0; cx.n], delivered: Vec::new() }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        self.clock += 1;
        cx.say(format!("broadcasts at time {}", self.clock));
        self.queue.insert((self.clock, cx.me));
        cx.broadcast(Message::Data { time: self.clock });
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        let (Message::Data { time } | Message::Ack { time }) = message;
        self.clock = self.clock.max(time) + 1;
        self.heard[from] = self.heard[from].max(time);
        if let Message::Data { .. } = message {
            self.queue.insert((time, from));
            cx.broadcast(Message::Ack { time: self.clock });
        }
        while let Some(&(time, sender)) =
            self.queue.first().filter(|(time, _)| cx.others().all(|it| self.heard[it] >= *time))
        {
            cx.say(format!("delivers the message of {} with time {time}", cx.name(sender)));
            self.delivered.extend(self.queue.pop_first());
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("clock", self.clock);
        card.nodes("queue", self.queue.iter().map(|(_, node)| node));
        card.nodes("delivered", self.delivered.iter().map(|(_, node)| node));
    }

    fn judge(run: &Run<Self>) -> Finding {
        let order =
            |node: &Self| run.setup.names(node.delivered.iter().map(|(_, sender)| *sender), ", ");
        let Some((first, model)) = run.correct().max_by_key(|(_, node)| node.delivered.len())
        else {
            return Ok(Seen::idle("all have crashed"));
        };
        for (id, node) in run.correct() {
            ensure(model.delivered.starts_with(&node.delivered), || {
                format!(
                    "{} delivers in the order {}, but {} in the order {}",
                    run.name(first),
                    order(model),
                    run.name(id),
                    order(node)
                )
            })?;
        }
        if let Some((id, node)) = run.correct().find(|(_, node)| node.delivered.len() < run.n) {
            let delivered = node.delivered.len();
            return Ok(Seen::stuck(format!(
                "{} delivers only {delivered} of {}",
                run.name(id),
                run.n
            )));
        }
        let seen = Seen::new(format!("all deliver in the order {}", order(model)));
        Ok(seen.with("messages a broadcast", run.messages() as f64 / run.n as f64))
    }
}
