//! What the classics of hash tables share: nodes that build the overlay, share an item each, and
//! then look items up.

use synod_dht::plugin::{self, Bytes, Event, Item, Output, Overlay, Question, SearchId};

use super::hash_table::{self, HashTable, Message, Routing};
use crate::prelude::*;

/// The usual fields of such a classic.
pub(super) const LOOKUPS: Classic = Classic {
    progress: "every look-up finds its item",
    model: Model::BOUNDED,
    nodes: 10,
    sizes: 8..=1_024,
    until: ms(90_000),
    quiet: &["publish", "upkeep"],
    broken: "--crash p5,p6,p7@69s",
    broken_by: "nodes crash just before the look-ups, and each record has one copy",
    ..Classic::USUAL
};

/// Among fewer nodes, the leaves alone find most keys, and the formulas of prefixes do not hold.
pub(super) const HOPS: Cost =
    Cost { figure: "hops", values: &[64, 128, 256], seeds: 3, ..Cost::EXACT };

/// By then the tables are complete, and all records have been published through them.
const SETTLED: Duration = ms(70_000);

/// How a classic sets its routing up.
pub(super) trait Configured: Routing {
    fn new(_: &Setup) -> Self {
        Self::default()
    }
}

pub(super) struct Node<R> {
    overlay: HashTable<R>,
    item: [Item; 1],
}

pub(super) struct Shown<R: Routing>(Message<R::Upkeep>);

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Timer {
    LookUp,
    Overlay(hash_table::Timer),
}

pub(super) enum Fact {
    Asked,
    Found { hops: u16 },
}

/// A node's id is random, but ends with its number.
pub(super) fn id_of(node: Id, setup: &Setup) -> plugin::Id {
    let Bytes(mut bytes) =
        plugin::Id::of(&[setup.seed, node as u64].map(u64::to_be_bytes).concat()).into();
    bytes[24..].copy_from_slice(&(node as u64).to_be_bytes());
    Bytes(bytes).into()
}

pub(super) fn node_of(id: plugin::Id) -> Id {
    u64::from_be_bytes(*Bytes::from(id).0.last_chunk().expect("an id has 32 bytes")) as Id
}

fn item_of(node: Id) -> Item {
    Item::new(plugin::Id::of(&node.to_be_bytes()).into(), &format!("p{node}"), "", 1)
        .expect("the name is plain")
}

impl<R: Configured> Process for Node<R> {
    type Message = Shown<R>;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let mut node = Self { overlay: HashTable::default(), item: [item_of(cx.me)] };
        node.overlay.routing = R::new(cx.setup);
        node.tell(Event::Start, cx);
        [cx.next(), cx.any_other(), cx.any_other()]
            .into_iter()
            .for_each(|peer| node.tell(Event::Met(id_of(peer, cx.setup)), cx));
        cx.set(Timer::LookUp, SETTLED + ms(10_000) * cx.me as u32 / cx.n as u32);
        node
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::LookUp => {
                let holder = cx.any_other();
                cx.say(format!("looks for the item of {}", cx.name(holder)));
                cx.report(Fact::Asked);
                self.tell(Event::Find(SearchId(0), Question::Hash(item_of(holder).hash)), cx);
            }
            Timer::Overlay(timer) => self.tell(Event::Timer(timer), cx),
        }
    }

    fn on_message(&mut self, from: Id, Shown(message): Shown<R>, cx: &mut Context<'_, Self>) {
        self.tell(Event::Message(id_of(from, cx.setup), message), cx);
    }

    fn judge(run: &Run<Self>) -> Finding {
        let hops: Vec<f64> =
            run.facts
                .iter()
                .filter_map(|Reported { fact, .. }| {
                    if let Fact::Found { hops } = fact { Some(f64::from(*hops)) } else { None }
                })
                .collect();
        let asked = run.facts.len() - hops.len();
        let mean = hops.iter().sum::<f64>() / hops.len().max(1) as f64;
        let seen = Seen::new(format!(
            "{} of {} find their item, in {mean:.1} hops on average",
            hops.len(),
            count(asked, "look-up")
        ));
        if hops.len() != asked {
            return Ok(Seen::stuck(seen.text));
        }
        Ok(Seen { is_idle: asked == 0, ..seen }.with(HOPS.figure, mean))
    }
}

impl<R: Configured> Node<R> {
    fn tell(&mut self, event: Event<HashTable<R>>, cx: &mut Context<'_, Self>) {
        let mut inner = plugin::Context::new(cx.now, id_of(cx.me, cx.setup), cx.rng, &self.item);
        let zones = cx.setup.is_traced.then(|| self.overlay.zones());
        self.overlay.on_event(event, &mut inner);
        let outputs = inner.into_outputs();
        if zones.is_some_and(|zones| zones != self.overlay.zones()) {
            let zones = self.overlay.zones().iter().map(ToString::to_string).collect();
            cx.out.emit(crate::host::Event::Zones(zones));
        }
        for output in outputs {
            match output {
                Output::End(_) => {}
                Output::Found(.., hops) => {
                    cx.say(format!("has found it, in {}", count(hops, "hop")));
                    cx.report(Fact::Found { hops });
                }
                Output::Send(to, message) => {
                    cx.send_to(to.into_iter().map(node_of), Shown::<R>(message))
                }
                Output::Timer(timer, Some(at)) => cx.set(Timer::Overlay(timer), at.since(cx.now)),
                Output::Timer(timer, None) => cx.cancel(Timer::Overlay(timer)),
            }
        }
    }
}

impl<R: Routing> Clone for Shown<R> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<R: Routing> std::fmt::Debug for Shown<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.0 {
            Message::Published { .. } => f.write_str("published"),
            Message::Find { hops, .. } => write!(f, "find(hop {hops})"),
            Message::Found { hits, .. } => write!(f, "found({})", count(hits.len(), "holder")),
            Message::Publish { hops, .. } => write!(f, "publish(hop {hops})"),
            Message::Upkeep(_) => f.write_str("upkeep"),
        }
    }
}
