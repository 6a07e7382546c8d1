//! Publish and subscribe over an overlay: Scribe (Castro, Druschel, Kermarrec and Rowstron,
//! "Scribe: A Large-Scale and Decentralized Application-Level Multicast Infrastructure", 2002,
//! section III-A), on the routes of `pastry.rs`.
//!
//! A topic is a key, and its root is the meeting point. A subscription is routed towards the root.
//! Each node on the way notes whom it came from, and passes it on only if it is not in the tree
//! yet. An event goes to the root, and from there down the tree. Nobody knows all subscribers, and
//! each gets each event once. Here the routing tables are complete from the start, and the tree is
//! not repaired.

use synod_dht::plugin;

use super::lookups::{id_of, node_of};
use super::pastry::route;
use super::prefixes::Table;
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "scribe",
    source: "Castro, Druschel, Kermarrec and Rowstron 2002, section III-A",
    file: file!(),
    claim: "each subscriber gets each event exactly once, over a tree that nobody has planned",
    safety: "no subscriber gets an event twice",
    progress: "every subscriber gets the event",
    model: Model::BOUNDED,
    nodes: 8,
    sizes: 8..=1_024,
    broken: "--loss 10%",
    broken_by: "a lost message cuts off a branch of the tree, and delivery is only best effort",
    costs: &[Cost {
        figure: "most children of a node",
        formula: "at most n/4, half of what a central server would have",
        theory: |n| n / 4.0,
        bound: Bound::AtMost,
        values: &[128, 256, 512],
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// All subscriptions have arrived by then.
const SUBSCRIBED: Duration = ms(5_000);

struct Node {
    /// The next hop to the root.
    parent: Option<Id>,
    is_in_tree: bool,
    children: Vec<Id>,
    events: usize,
}

#[derive(Clone, Debug)]
enum Message {
    Join,
    Publish,
    Event,
}

const fn is_subscriber(node: Id) -> bool {
    node % 2 == 1
}

impl Process for Node {
    type Message = Message;
    /// The first node publishes.
    type Timer = ();
    type Fact = ();

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let own = id_of(cx.me, cx.setup);
        let mut table = Table::default();
        let mut others = Vec::from_iter(cx.others());
        cx.rng.shuffle(&mut others);
        others.into_iter().for_each(|other| _ = table.insert(own, id_of(other, cx.setup)));
        let parent = route(&table, own, plugin::Id::of(b"news")).map(node_of);
        let mut node = Self { parent, is_in_tree: false, children: Vec::new(), events: 0 };
        if parent.is_none() {
            cx.say("is the topic's root");
        }
        if is_subscriber(cx.me) {
            cx.say("subscribes");
            node.join(cx);
        } else if cx.me == 0 {
            cx.set((), SUBSCRIBED);
        }
        node
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        cx.say("publishes an event");
        self.on_message(cx.me, Message::Publish, cx);
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match (message, self.parent) {
            // Figure 3, "forward".
            (Message::Join, _) => {
                self.children.push(from);
                self.join(cx);
            }
            (Message::Publish, Some(parent)) => cx.send(parent, Message::Publish),
            // Figure 4, "deliver".
            (Message::Publish | Message::Event, _) => {
                if is_subscriber(cx.me) {
                    self.events += 1;
                    cx.say("gets the event");
                }
                cx.send_to(self.children.clone(), Message::Event);
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.nodes("parent", self.parent.iter().filter(|_| self.is_in_tree));
        card.nodes("children", &self.children);
    }

    fn judge(run: &Run<Self>) -> Finding {
        let subscribers = || run.correct().filter(|(id, _)| is_subscriber(*id));
        if let Some((id, node)) = subscribers().find(|(_, node)| node.events > 1) {
            let times = count(node.events, "time");
            return Err(format!("the subscriber {} gets the event {times}", run.name(id)));
        }
        if let Some((id, _)) = subscribers().find(|(_, node)| node.events == 0) {
            return Ok(Seen::stuck(format!(
                "the subscriber {} never gets the event",
                run.name(id)
            )));
        }
        let busiest = run.correct().map(|(_, node)| node.children.len()).max().unwrap_or_default();
        let text = format!(
            "all {} subscribers get the event once; no node sends more than {}",
            subscribers().count(),
            count(busiest, "message")
        );
        Ok(Seen::new(text).with(CLASSIC.costs[0].figure, busiest as f64))
    }
}

impl Node {
    fn join(&mut self, cx: &mut Context<'_, Self>) {
        if !std::mem::replace(&mut self.is_in_tree, true) {
            cx.send_to(self.parent, Message::Join);
        }
    }
}
