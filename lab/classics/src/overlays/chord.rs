//! Chord on the ring of a slide (Stoica et al., "Chord: A Scalable Peer-to-Peer Lookup Protocol for
//! Internet Applications", 2003, section IV). The protocol is that of real nodes,
//! `synod_dht::chord`; this file only hosts it, with the slide's ids as the first bits of its ids.
//!
//! A key belongs to its successor, the first node at or after it on a ring of 2^m ids. Finger i of
//! node n is the successor of n + 2^(i−1). A lookup asks the last finger before the key, which at
//! least halves the distance to the key's predecessor, and goes on with that node's fingers. At
//! last it pings the successor, and if that stays silent, asks again for a way without it.
//!
//! The nodes join and stabilise for some seconds. Then they stop, show their fingers, and look keys
//! up. The default ring and its lookup are the paper's figures 4 and 5.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use synod_dht::chord::{self, Chord, Command, Event, Message, Params};
use synod_dht::overlay::{self, QueryId};
use synod_machine::{Bytes, Effect, Input, Out, PeerId, Protocol, Rng};

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "chord",
    source: "Stoica et al. 2003, section IV",
    file: file!(),
    claim: "a lookup finds the successor of its key in about ½ log₂ n hops, even if fewer nodes \
            crash than a successor list holds",
    safety: "the fingers are right, and a lookup returns the first live node at or after its key",
    progress: "every lookup returns a node, unless the node that asks crashes",
    model: Model {
        failures: Failures::Stop(Tolerated::Three),
        fault_window: SHOWN,
        ..Model::SYNCHRONOUS
    },
    excluded: |setup| {
        let crashes = &setup.faults.crashes;
        let crashed: usize = crashes.iter().map(|crash| crash.nodes.len()).sum();
        let is_early = crashes.iter().any(|crash| crash.time() < Some(JOINING + ms(1_000)));
        (is_early.then_some("crashes while the ring forms"))
            .or((crashed >= successors(setup)).then_some("as many crashes as successors"))
    },
    check: |setup| Ring::of(setup)?.lookups(setup).map(drop),
    params: &[
        Param {
            name: "ids",
            about: "the nodes' ids: random, or a list such as 0,1,3; ten nodes have the paper's",
            values: Values::List(List { words: &["random"], ..List::OF_NODES }),
        },
        Param {
            name: "bits",
            about: "m, for a ring of 2^m ids; by default, the fewest that the ids need",
            values: Values::Numbers(1..=BITS_MAX),
        },
        Param {
            name: "lookups",
            about: "which node looks up which key, such as 8:54,42:10",
            values: Values::List(List::USUAL),
        },
        Param {
            name: "successors",
            about: "the length of the successor list; 4",
            values: Values::Numbers(1..=chord::SUCCESSORS_MAX),
        },
    ],
    name_of: |setup, node| Some(format!("n{}", listed_ids(setup)?.split(',').nth(node)?)),
    nodes: 10,
    sizes: 2..=256,
    quiet: &["upkeep"],
    broken: "--set successors=1 --set lookups=8:30 --crash n14,n21,n32@7500ms",
    broken_by: "all nodes that n8 knows before the key crash, and it has only one successor",
    cure: "--set successors=4",
    costs: &[Cost {
        figure: "hops",
        formula: "½ log₂ n",
        theory: |n| libm::log2(n) / 2.0,
        bound: Bound::About(0.15),
        values: &[16, 64, 256],
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const PAPER_IDS: &str = "1,8,14,21,32,38,42,48,51,56";
const BITS_MAX: usize = 16;
/// The nodes join one after another within this time.
const JOINING: Duration = ms(2_000);
/// The mean time between two rounds of stabilisation, and the time after which no round begins.
const ROUND: Duration = ms(250);
const SETTLED: Duration = ms(7_000);
/// When the nodes show their fingers. The lookups follow.
const SHOWN: Duration = ms(8_000);
/// The time between two lookups of a user's list.
const INTERVAL: Duration = ms(200);

/// The ids of a run. A node only uses them to translate, and the judge to know the truth.
struct Ring {
    bits: usize,
    ids: Vec<usize>,
}

struct Node {
    chord: Chord,
    ring: Ring,
    /// The keys of its lookups, by their numbers.
    keys: BTreeMap<usize, usize>,
}

/// A message of the protocol, with its text in diagrams.
#[derive(Clone)]
struct Shown(Message, String);

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Chord(chord::Timer),
    Join,
    /// The lookup with this number begins.
    LookUp(usize),
    Show,
}

enum Fact {
    /// The lookup with this number has begun.
    Asked(usize),
    Fingers(Vec<Id>),
    LookedUp {
        number: usize,
        owner: Option<Id>,
        hops: u32,
    },
}

impl Process for Node {
    type Message = Shown;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let ring = Ring::of(cx.setup).expect("the ids were checked");
        cx.set(Timer::Join, JOINING * cx.me as u32 / cx.n as u32);
        let shown = (Time::ZERO + SHOWN).since(cx.now);
        cx.set(Timer::Show, shown + Duration::from_nanos(cx.me as u64));
        let lookups = ring.lookups(cx.setup).expect("the list was checked");
        let mut keys = BTreeMap::new();
        for (number, (node, key)) in lookups.into_iter().enumerate() {
            if node == cx.me {
                keys.insert(number, key);
                cx.set(Timer::LookUp(number), shown + INTERVAL * (number + 1) as u32);
            }
        }
        let params = Params {
            fingers_per_round: BITS_MAX as u16,
            replicas: 1,
            round: ROUND,
            // As on slides, a lookup uses further successors only in place of failed ones.
            shortcut: false,
            successors: successors(cx.setup),
            time_out: cx.setup.faults.delay.max * 3,
            ..Params::new(ring.node(cx.me), Rng::new(cx.rng.next_u64(), 0, "chord"))
        };
        Self { chord: Chord::restore(params, std::iter::empty()), ring, keys }
    }

    fn on_message(&mut self, from: Id, Shown(message, _): Shown, cx: &mut Context<'_, Self>) {
        self.tell(Input::Message { from: PeerId(from as u32), message }, cx);
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Chord(timer) => {
                if timer == chord::Timer::Expire || cx.now < Time::ZERO + SETTLED {
                    self.tell(Input::Timer(timer), cx);
                }
            }
            Timer::Join => {
                let via = Vec::from_iter((cx.me != 0).then(|| self.ring.node(0)));
                self.tell(Input::Command(Command::Join { via }), cx);
            }
            Timer::LookUp(number) => {
                let key = self.keys[&number];
                cx.report(Fact::Asked(number));
                cx.say(format!("looks up key {key}"));
                let lookup =
                    Command::Lookup { query: QueryId(number as u64), key: self.ring.widened(key) };
                self.tell(Input::Command(lookup), cx);
            }
            Timer::Show => {
                let entry = |(start, finger)| format!("{start}→{}", cx.name(finger));
                let starts = self.ring.starts(cx.me);
                let table: Vec<String> = starts.zip(self.fingers(cx.me)).map(entry).collect();
                cx.say(format!("has the fingers {}", table.join(" ")));
                cx.report(Fact::Fingers(self.fingers(cx.me)));
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        let mut fingers = self.fingers(card.me);
        fingers.dedup();
        if self.chord.is_member() {
            card.nodes("fingers", &fingers);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let ring = Ring::of(&run.setup).expect("the ids were checked");
        let lookups = ring.lookups(&run.setup).expect("the list was checked");
        let mut begun = vec![Time::ZERO; lookups.len()];
        let mut open: BTreeSet<usize> = (0..lookups.len()).collect();
        let mut found = Vec::new();
        let mut hops_sum = 0;
        let mut stuck = None;
        for Reported { at, by, fact } in &run.facts {
            let name = run.name(*by);
            match *fact {
                Fact::Asked(number) => begun[number] = *at,
                // After a crash, fingers may be out of date.
                Fact::Fingers(_) if !run.crashes().is_empty() => {}
                Fact::Fingers(ref fingers) => {
                    let right = ring.starts(*by).map(|start| ring.successor(start, |_| true));
                    ensure(fingers.iter().copied().map(Some).eq(right), || {
                        format!("the fingers of {name} are wrong")
                    })?;
                }
                Fact::LookedUp { number, owner, hops } => {
                    open.remove(&number);
                    let (_, key) = lookups[number];
                    let Some(owner) = owner else {
                        stuck = Some(format!("{name} finds no node for key {key}"));
                        continue;
                    };
                    let text = format!("{name} finds key {key} at {}", run.name(owner));
                    ring.check_owner(key, owner, begun[number]..*at, run)
                        .map_err(|reason| format!("{text}, but {reason}"))?;
                    found.push(format!("{text}, in {}", count(hops as usize, "hop")));
                    hops_sum += hops;
                }
            }
        }
        for (node, key) in open.into_iter().map(|number| lookups[number]) {
            if run.crashes().iter().all(|crash| crash.node != node) {
                stuck = Some(format!("{}'s lookup of key {key} never returns", run.name(node)));
            }
        }
        let hops = f64::from(hops_sum) / found.len().max(1) as f64;
        let seen = match (stuck, found.len()) {
            (Some(text), _) => Seen::stuck(text),
            (None, 0) => Seen::idle("the nodes that ask crash before their lookups return"),
            (None, 1..=3) => Seen::new(found.join("; ")),
            (None, all) => Seen::new(format!(
                "{all} lookups find the successors of their keys, in {hops:.1} hops on average"
            )),
        };
        Ok(seen.with("hops", hops))
    }
}

impl Node {
    /// Lets the protocol take a step, and carries out its effects.
    fn tell(&mut self, input: Input<Chord>, cx: &mut Context<'_, Self>) {
        let mut out = Out::new();
        self.chord.handle(cx.now, input, &mut out);
        for effect in out.drain() {
            match effect {
                Effect::Broadcast { to, message } => {
                    cx.send_to(to.into_iter().map(index), self.shown(message, cx));
                }
                Effect::Cancel(timer) => cx.cancel(Timer::Chord(timer)),
                Effect::Emit(Event::Joined { result: Err(_), .. })
                    if cx.now < Time::ZERO + SETTLED =>
                {
                    cx.set(Timer::Join, ROUND);
                }
                Effect::Emit(Event::LookedUp { query, result, cost }) => {
                    let number = query.0 as usize;
                    let key = self.keys[&number];
                    let owner = result.ok().map(|node| index(node.peer));
                    cx.say(match owner {
                        Some(owner) => format!("finds key {key} at {}", cx.name(owner)),
                        None => format!("finds no way to key {key}"),
                    });
                    cx.report(Fact::LookedUp { number, owner, hops: cost.hops });
                }
                Effect::Emit(_)
                | Effect::Forget(_)
                | Effect::Persist { .. }
                | Effect::Reject { .. } => {}
                Effect::Send { to, message } => cx.send(index(to), self.shown(message, cx)),
                Effect::Set { timer, at } => cx.set(Timer::Chord(timer), at.since(cx.now)),
            }
        }
    }

    fn shown(&self, message: Message, cx: &Context<'_, Self>) -> Shown {
        let name = |node: &overlay::Node| cx.name(index(node.peer));
        let text = match &message {
            _ if !cx.setup.is_traced => String::new(),
            _ if cx.now < Time::ZERO + SHOWN => "upkeep".to_owned(),
            Message::Step { key, avoid, .. } => {
                let is_avoided = |node: &Id| avoid.contains(&self.ring.node(*node).id);
                let avoided = cx.setup.names((0..cx.n).filter(is_avoided), ", ");
                let without = if avoid.is_empty() { "" } else { ", without " };
                format!("find(key {}{without}{avoided})", self.ring.narrowed(*key))
            }
            Message::Ping { .. } => "ping".to_owned(),
            Message::Pong { .. } => "pong".to_owned(),
            Message::Next { node, .. } => format!("closest-preceding({})", name(node)),
            Message::Owner { node, .. } => format!("successor({})", name(node)),
            Message::Helpless { .. } => "no way".to_owned(),
            _ => "upkeep".to_owned(),
        };
        Shown(message, text)
    }

    /// The m fingers. The protocol keeps only the distinct ones, and not the node itself.
    fn fingers(&self, me: Id) -> Vec<Id> {
        let known = || self.chord.fingers().iter().map(|node| index(node.peer));
        let distance = |node: Id| self.ring.distance(self.ring.ids[me], node);
        let finger =
            |bit: usize| known().find(|node| distance(*node) >= 1_usize << bit).unwrap_or(me);
        (0..self.ring.bits).map(finger).collect()
    }
}

impl Ring {
    fn of(setup: &Setup) -> Result<Self, Mistake> {
        let max: usize = (1 << setup.number("bits").unwrap_or(BITS_MAX)) - 1;
        let mut taken = BTreeSet::new();
        let mut ids = setup.items("ids", |item| {
            let id = list::number(item, max)?;
            ensure(taken.insert(id), || "another id for each node".into())?;
            Ok(id)
        })?;
        if listed_ids(setup) == Some(PAPER_IDS) {
            ids = PAPER_IDS.split(',').flat_map(str::parse).collect();
        }
        let highest = ids.iter().max().copied().unwrap_or(max);
        setup.require("bits", highest <= max && setup.nodes <= max + 1, || {
            format!("more bits for these {} nodes, or a list of `ids`", setup.nodes)
        })?;
        let mut rng = Rng::new(setup.seed, 0, "ids");
        while ids.len() < setup.nodes {
            let id = rng.below(max as u64 + 1) as usize;
            ids.extend(taken.insert(id).then_some(id));
        }
        Ok(Self { bits: setup.number("bits").unwrap_or(highest.max(1).ilog2() as usize + 1), ids })
    }

    /// The user's lookups, or the paper's. Otherwise the first node of a list has a random one, or
    /// each node of a random ring.
    fn lookups(&self, setup: &Setup) -> Result<Vec<(Id, usize)>, Mistake> {
        let listed = setup.items("lookups", |item| {
            let (node, key) = item.split_once(':').ok_or("NODE:KEY, such as 8:54")?;
            let node = setup.node(&format!("n{node}")).or_else(|_| setup.node(node))?;
            let key = list::number(key, (1 << self.bits) - 1);
            Ok((node, key.map_err(|expected| expected + " as the key, or more `bits`")?))
        })?;
        let mut rng = Rng::new(setup.seed, 0, "keys");
        let mut random = |node| (node, rng.below(1 << self.bits) as usize);
        Ok(match listed_ids(setup) {
            _ if !listed.is_empty() => listed,
            Some(PAPER_IDS) => vec![(1, 54)],
            Some(_) => vec![random(0)],
            None => (0..setup.nodes).map(random).collect(),
        })
    }

    /// Where the fingers of a node start.
    fn starts(&self, node: Id) -> impl Iterator<Item = usize> {
        (0..self.bits).map(move |bit| (self.ids[node] + (1 << bit)) % (1 << self.bits))
    }

    /// Checks the result of a lookup that has taken this time. A node that has crashed meanwhile
    /// may count as up or as down.
    fn check_owner(
        &self,
        key: usize,
        owner: Id,
        time: Range<Time>,
        run: &Run<Node>,
    ) -> Result<(), String> {
        ensure(!run.has_crashed(owner, time.start), || "that had crashed before".to_owned())?;
        let right = self.successor(key, |it| it == owner || !run.has_crashed(it, time.end));
        ensure(right == Some(owner), || {
            format!("it belongs to {}", run.name(right.unwrap_or(owner)))
        })
    }

    fn successor(&self, key: usize, is_alive: impl Fn(Id) -> bool) -> Option<Id> {
        (0..self.ids.len()).filter(|it| is_alive(*it)).min_by_key(|it| self.distance(key, *it))
    }

    /// The clockwise distance from an id to a node.
    fn distance(&self, from: usize, to: Id) -> usize {
        self.ids[to].wrapping_sub(from) % (1 << self.bits)
    }

    fn node(&self, node: Id) -> overlay::Node {
        overlay::Node { id: self.widened(self.ids[node]), peer: PeerId(node as u32) }
    }

    /// The id of 256 bits that begins with this one.
    fn widened(&self, id: usize) -> overlay::Id {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&((id as u64) << (64 - self.bits)).to_be_bytes());
        Bytes(bytes).into()
    }

    fn narrowed(&self, id: overlay::Id) -> u64 {
        super::hash_table::top(id) >> (64 - self.bits)
    }
}

/// The list of ids, unless they are random.
fn listed_ids(setup: &Setup) -> Option<&str> {
    let paper = (setup.nodes == CLASSIC.nodes).then_some(PAPER_IDS);
    setup.params.get("ids").map(String::as_str).or(paper).filter(|ids| *ids != "random")
}

fn successors(setup: &Setup) -> usize {
    setup.number("successors").unwrap_or(4)
}

const fn index(peer: PeerId) -> Id {
    peer.0 as Id
}

impl std::fmt::Debug for Shown {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_judge_accepts_a_crashed_owner_only_if_it_was_up_during_the_lookup() {
        let judge = |run: &Run<Node>| {
            let ring = Ring::of(&run.setup).expect("the paper's ring");
            let [n1, n56] = [0, 9];
            let is_right = |owner, from, to| {
                let time = Time::ZERO + ms(from)..Time::ZERO + ms(to);
                ring.check_owner(54, owner, time, run).is_ok()
            };
            let times = [(7_000, 7_100), (7_450, 7_550), (8_200, 8_300)];
            assert_eq!(times.map(|(from, to)| is_right(n56, from, to)), [true, true, false]);
            assert_eq!(times.map(|(from, to)| is_right(n1, from, to)), [false, true, true]);
            Node::judge(run)
        };
        let setup = Setup::calm(&CLASSIC, 1).with_options("--crash n56@7500ms");
        assert!(simulate_with::<Node>(&setup, judge).finding.is_ok());
    }
}
