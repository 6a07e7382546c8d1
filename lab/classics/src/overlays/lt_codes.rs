//! LT codes, the first practical fountain codes (Luby, "LT Codes", 2002).
//!
//! A file has k blocks. The sender makes symbols without end: each is the exclusive or of some
//! random blocks, whose number is its *degree*. It resends nothing, since any symbols will do. A
//! symbol of degree one is a block. The receiver takes that block out of its other symbols, which
//! leaves more of degree one, and so on. The *robust soliton* distribution of degrees keeps this
//! going until the end.
//!
//! The claim is one of chance. On average a receiver needs about kβ symbols, where β falls towards
//! 1 as k grows. A single run fails only if 2k + 150 do not suffice; that limit is not the paper's.

use std::collections::BTreeSet;
use std::fmt::{self, Debug};

use synod_machine::Rng;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "lt-codes",
    source: "Luby 2002",
    file: file!(),
    claim: "whichever symbols are lost, a few more than k give the k blocks back on average, \
            and 2k + 150 almost surely",
    safety: "what is decoded is the file",
    progress: "the file is decoded from at most 2k + 150 symbols",
    model: Model { links: Links::Lossy, spared: 1, ..Model::ASYNCHRONOUS },
    excluded: |setup| {
        setup.is("degrees", "uniform").then_some("uniform degrees").or(crate::links::unfair(setup))
    },
    params: &[
        Param {
            name: "k",
            about: "the number of blocks; 6 in the run that is shown, and 32 in its seeds",
            values: Values::Numbers(2..=1_000),
        },
        Param {
            name: "blocks",
            about: "the file's bytes, in place of k random ones, such as 5,9,12",
            values: Values::List(List::USUAL),
        },
        Param {
            name: "symbols",
            about: "the blocks of the first symbols, such as 1:2,2:3,3",
            values: Values::List(List { is_fault: true, ..List::USUAL }),
        },
        Param {
            name: "degrees",
            about: "soliton, or uniform: from 1 to k",
            values: Values::Words(&["soliton", "uniform"]),
        },
    ],
    check: |setup| {
        setup
            .require("blocks", listed_blocks(setup)?.len() != 1, || "two blocks or more".into())?;
        setup.require("symbols", listed_symbols(setup)?.len() <= 50, || "at most 50 symbols".into())
    },
    roles: &["sender"],
    nodes: 2,
    sizes: 2..=3,
    always: "--set k=32",
    shown: "--set k=6 --loss 20%",
    broken: "--set k=64 --set degrees=uniform",
    broken_by: "all degrees are equally likely, so few symbols have a low one",
    cure: "--set degrees=soliton",
    costs: &[Cost {
        figure: "symbols",
        formula: "kβ, which is k + O(√k · ln²(k/δ))",
        theory: |k| k * robust_soliton(k as usize).iter().sum::<f64>(),
        bound: Bound::About(0.05),
        axis: Axis::Param("k"),
        values: &[30, 100, 300, 1_000],
        seeds: 10,
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const SENDER: Id = 0;
const INTERVAL: Duration = ms(20);
/// The paper leaves its constants c and δ open. These suit a small k.
const C: f64 = 0.1;
const DELTA: f64 = 0.5;

enum Node {
    Receiver(Decoder),
    Sender { encoder: Encoder, waiting: BTreeSet<Id> },
}

struct Encoder {
    blocks: Vec<u8>,
    /// The weight of all degrees up to each, from 1.
    cumulative: Vec<f64>,
    /// The numbers of the blocks, in some order.
    deck: Vec<usize>,
    /// The neighbours of the symbols that the user has asked for.
    listed: std::vec::IntoIter<Vec<usize>>,
}

struct Decoder {
    blocks: Vec<Option<u8>>,
    /// The symbols so far, without the blocks that are known.
    symbols: Vec<Symbol>,
}

#[derive(Clone)]
struct Symbol {
    neighbours: Vec<usize>,
    value: u8,
}

#[derive(Clone, Debug)]
enum Message {
    Symbol(Symbol),
    Enough,
}

/// A receiver has stopped, after so many symbols.
struct Stopped {
    symbols: usize,
    blocks: Vec<Option<u8>>,
}

impl Process for Node {
    type Message = Message;
    /// It is time for the next symbol.
    type Timer = ();
    type Fact = Stopped;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let blocks = file(cx.setup);
        if cx.me != SENDER {
            return Self::Receiver(Decoder {
                blocks: vec![None; blocks.len()],
                symbols: Vec::new(),
            });
        }
        if blocks.len() <= NAMED_MAX {
            cx.say(format!("has the blocks {blocks:?}"));
        }
        cx.set((), ms(0));
        Self::Sender { encoder: Encoder::new(blocks, cx.setup), waiting: cx.others().collect() }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        if let Self::Sender { encoder, waiting } = self
            && !waiting.is_empty()
        {
            let symbol = encoder.encode(cx);
            cx.send_to(waiting.iter().copied(), Message::Symbol(symbol));
            cx.set((), INTERVAL);
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match (self, message) {
            (Self::Receiver(decoder), Message::Symbol(symbol)) => {
                if !decoder.has_enough() {
                    decoder.decode(symbol, cx);
                }
                if decoder.has_enough() {
                    cx.send(SENDER, Message::Enough);
                }
            }
            (Self::Sender { waiting, .. }, Message::Enough) => _ = waiting.remove(&from),
            (Self::Receiver(_), Message::Enough) | (Self::Sender { .. }, Message::Symbol(_)) => {}
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        match self {
            Self::Receiver(Decoder { blocks, .. }) => {
                let known = blocks.iter().flatten().count();
                card.value("blocks decoded", format!("{known} of {}", blocks.len()));
            }
            Self::Sender { waiting, .. } => card.nodes("sends to", waiting),
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let file = file(&run.setup);
        let k = file.len();
        let mut needs = Vec::new();
        for Reported { by, fact: Stopped { symbols, blocks }, .. } in &run.facts {
            let name = run.name(*by);
            let known = blocks.iter().flatten().count();
            let is_right =
                blocks.iter().zip(&file).all(|(got, sent)| got.is_none_or(|it| it == *sent));
            ensure(is_right, || format!("{name} decodes another file"))?;
            if known < k {
                return Ok(Seen::stuck(format!(
                    "{name} has only {known} of {k} blocks after {symbols} symbols"
                )));
            }
            needs.push(format!("{name} decodes the {k} blocks from {symbols} symbols"));
        }
        let is_waiting = |id: &Id| *id != SENDER && run.facts.iter().all(|it| it.by != *id);
        if let Some(receiver) = run.correct().map(|(id, _)| id).find(is_waiting) {
            return Ok(Seen::stuck(format!("too few symbols reach {}", run.name(receiver))));
        }
        Ok(match run.facts.first() {
            Some(first) => Seen::new(needs.join("; ")).with("symbols", first.fact.symbols as f64),
            None => Seen::idle("no receiver is up"),
        })
    }
}

impl Encoder {
    fn new(blocks: Vec<u8>, setup: &Setup) -> Self {
        let k = blocks.len();
        let mut cumulative =
            if setup.is("degrees", "uniform") { vec![1.0; k] } else { robust_soliton(k) };
        (1..k).for_each(|index| cumulative[index] += cumulative[index - 1]);
        let listed = listed_symbols(setup).expect("they were checked when they were set");
        Self { blocks, cumulative, deck: (0..k).collect(), listed: listed.into_iter() }
    }

    fn encode(&mut self, cx: &mut Context<'_, Node>) -> Symbol {
        let neighbours = self.listed.next().unwrap_or_else(|| self.draw_neighbours(cx));
        let value = neighbours.iter().fold(0, |value, block| value ^ self.blocks[*block]);
        Symbol { neighbours, value }
    }

    fn draw_neighbours(&mut self, cx: &mut Context<'_, Node>) -> Vec<usize> {
        let k = self.blocks.len();
        let point = cx.below(1 << 30) as f64 / f64::from(1 << 30) * self.cumulative[k - 1];
        let degree = 1 + self.cumulative.partition_point(|weight| *weight <= point);
        (0..degree).for_each(|place| self.deck.swap(place, place + cx.below(k - place)));
        self.deck[..degree].to_vec()
    }
}

impl Decoder {
    fn has_enough(&self) -> bool {
        self.blocks.iter().all(Option::is_some) || self.symbols.len() == 2 * self.blocks.len() + 150
    }

    /// The LT process.
    fn decode(&mut self, mut symbol: Symbol, cx: &mut Context<'_, Node>) {
        for known in symbol.neighbours.extract_if(.., |block| self.blocks[*block].is_some()) {
            symbol.value ^= self.blocks[known].unwrap_or_default();
        }
        // The symbols that have one neighbour left, by their place.
        let mut ripple =
            Vec::from_iter((symbol.neighbours.len() == 1).then_some(self.symbols.len()));
        self.symbols.push(symbol);
        while let Some(place) = ripple.pop() {
            let value = self.symbols[place].value;
            let [block] = self.symbols[place].neighbours[..] else { continue };
            self.blocks[block] = Some(value);
            cx.say(format!("gets b{} = {value} from symbol {}", block + 1, place + 1));
            for (place, other) in self.symbols.iter_mut().enumerate() {
                if let Some(at) = other.neighbours.iter().position(|it| *it == block) {
                    other.neighbours.swap_remove(at);
                    other.value ^= value;
                    ripple.extend((other.neighbours.len() == 1).then_some(place));
                }
            }
        }
        if self.has_enough() {
            cx.report(Stopped { symbols: self.symbols.len(), blocks: self.blocks.clone() });
        }
    }
}

/// The weights ρ(i) + τ(i) of the degrees 1 to k. Their sum is β.
fn robust_soliton(k: usize) -> Vec<f64> {
    let k_real = k as f64;
    // The expected size of the ripple, which must be one symbol at least.
    let r = (C * libm::log(k_real / DELTA) * k_real.sqrt()).max(1.0);
    let spike = (k_real / r).round() as usize;
    let weight = |degree: usize| {
        let i = degree as f64;
        let rho = if degree == 1 { 1.0 / k_real } else { 1.0 / (i * (i - 1.0)) };
        let tau = match degree.cmp(&spike) {
            std::cmp::Ordering::Less => r / (i * k_real),
            std::cmp::Ordering::Equal => r * libm::log(r / DELTA) / k_real,
            std::cmp::Ordering::Greater => 0.0,
        };
        rho + tau
    };
    (1..=k).map(weight).collect()
}

/// The blocks, of one byte each.
fn file(setup: &Setup) -> Vec<u8> {
    let listed = listed_blocks(setup).expect("they were checked when they were set");
    if !listed.is_empty() {
        return listed;
    }
    let mut rng = Rng::new(setup.seed, 0, "file");
    (0..setup.number("k").unwrap_or(32)).map(|_| rng.below(256) as u8).collect()
}

fn listed_blocks(setup: &Setup) -> Result<Vec<u8>, Mistake> {
    setup.items("blocks", |item| Ok(list::number(item, 255)? as u8))
}

fn listed_symbols(setup: &Setup) -> Result<Vec<Vec<usize>>, Mistake> {
    let k = file(setup).len();
    setup.items("symbols", |item| {
        let block = |text: &str| text.parse::<usize>().ok()?.checked_sub(1).filter(|it| *it < k);
        let blocks: Option<BTreeSet<usize>> = item.split(':').map(block).collect();
        let blocks = blocks.filter(|blocks| blocks.len() == item.split(':').count());
        let expected = || format!("different blocks from 1 to {k}, joined by colons");
        blocks.map(Vec::from_iter).ok_or_else(expected)
    })
}

/// A diagram lists at most so many blocks in a row.
const NAMED_MAX: usize = 8;

impl Debug for Symbol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.neighbours.len() > NAMED_MAX {
            return write!(f, "xor of {} blocks = {}", self.neighbours.len(), self.value);
        }
        let sorted: BTreeSet<usize> = self.neighbours.iter().copied().collect();
        let names: Vec<String> = sorted.iter().map(|block| format!("b{}", block + 1)).collect();
        write!(f, "{} = {}", names.join(" ⊕ "), self.value)
    }
}
