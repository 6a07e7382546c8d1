//! Gaia (Hsieh et al., "Gaia: Geo-Distributed Machine Learning Approaching LAN Speeds", 2017), and
//! its Approximate Synchronous Parallel model.
//!
//! Each data centre has its own data and a copy of the model, here a linear regression that learns
//! by gradient descent. Three rules keep the copies close over slow links:
//!
//! - The *significance filter* adds up the updates of a weight, and sends them only when they are
//!   more than a share of its value. That share shrinks with the root of the iteration.
//! - The *selective barrier* names these weights at once, in a short message that passes the queue.
//!   Nobody reads them until their updates have come. Each iteration here reads all weights.
//! - The *mirror clock* stops a data centre that is too many iterations ahead of the slowest.
//!
//! Without the barrier, each data centre mends the same error on its own, and the sum overshoots.
//! The paper's threshold is 1 %, for runs that are far longer than these 40 iterations.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::{self, Debug};

use synod_machine::Rng;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "gaia",
    source: "Hsieh et al. 2017",
    file: file!(),
    claim: "data centres that send only significant updates learn as well as one machine with all \
            the data, to 2 % of the first loss, with less than half the bytes of sending all",
    model: Model { fault_window: ms(400), ..Model::ORDERED },
    excluded: |setup| {
        (setup.is("barrier", "off").then_some("links without a barrier"))
            .or((staleness(setup) > 2).then_some("a mirror clock that allows more than 2"))
            .or((!(25..=30).contains(&threshold(setup))).then_some("such a threshold"))
    },
    roles: &["virginia", "singapore", "ireland", "sydney"],
    nodes: 2,
    sizes: 2..=4,
    params: &[
        Param {
            name: "threshold",
            about: "the per cent of a weight above which its update is significant at first; 25",
            values: Values::Numbers(0..=1_000),
        },
        Param {
            name: "bandwidth",
            about: "the bytes of updates that a link carries in a second; 2000",
            values: Values::Numbers(100..=1_000_000),
        },
        Param { name: "barrier", about: "on, or off", values: Values::Words(&["on", "off"]) },
        Param {
            name: "staleness",
            about: "the iterations by which a data centre may be ahead of the slowest; 2",
            values: Values::Numbers(0..=ITERATIONS),
        },
    ],
    quiet: &["clock", "later-barrier", "later-updates"],
    broken: "--nodes 3 --set barrier=off --set bandwidth=100",
    broken_by: "slow links have no barrier, so all mend the same error, and the sum overshoots",
    cure: "--set barrier=on",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const WEIGHTS: usize = 8;
/// The number of samples in each data centre.
const SAMPLES: usize = 32;
const ITERATIONS: usize = 40;
const ITERATION_TIME: Duration = ms(10);
const LEARNING_RATE: f64 = 0.3;
/// The iterations that the story tells.
const TOLD: [usize; 5] = [1, 2, 5, 15, ITERATIONS];
const VALUE_BYTES: usize = 8;
const INDEX_BYTES: usize = 1;

type Weights = [f64; WEIGHTS];

struct Sample {
    features: Weights,
    label: f64,
}

#[derive(Default)]
struct Node {
    samples: Vec<Sample>,
    weights: Weights,
    /// The sums of this data centre's updates that it has not sent.
    unsent: Weights,
    /// The number of iterations that it has finished, and the same of the others.
    clock: usize,
    mirror_clocks: BTreeMap<Id, usize>,
    /// The barriers whose updates have not come, by sender and iteration.
    barriers: BTreeSet<(Id, usize)>,
    /// The updates that wait for the slow links.
    queue: VecDeque<Message>,
    /// The result of the iteration that is under way.
    computing: Option<Weights>,
}

/// Each has the sender's clock.
#[derive(Clone)]
enum Message {
    Clock(usize),
    Barrier(usize, Vec<usize>),
    Updates(usize, Vec<(usize, f64)>),
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Computed,
    Transmitted,
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    /// The bytes that a data centre has sent to each other one.
    type Fact = usize;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let mirror_clocks = cx.others().map(|other| (other, 0)).collect::<BTreeMap<_, _>>();
        let mut node = Self { samples: samples(cx.setup, cx.me), mirror_clocks, ..Self::default() };
        node.try_iteration(cx);
        node
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Clock(clock) => {
                self.mirror_clocks.insert(from, clock);
            }
            Message::Barrier(clock, _) => {
                self.mirror_clocks.insert(from, clock);
                self.barriers.insert((from, clock));
            }
            Message::Updates(clock, updates) => {
                self.barriers.remove(&(from, clock));
                updates.into_iter().for_each(|(index, update)| self.weights[index] += update);
            }
        }
        self.try_iteration(cx);
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Computed => self.finish_iteration(cx),
            Timer::Transmitted => {
                self.queue.pop_front().into_iter().for_each(|updates| cx.broadcast(updates));
                self.transmit(cx);
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("iteration", self.clock);
        card.value("queued updates", self.queue.len());
    }

    fn judge(run: &Run<Self>) -> Finding {
        let all: Vec<Sample> = (0..run.n).flat_map(|node| samples(&run.setup, node)).collect();
        let mut central = Weights::default();
        let first = loss(&central, &all);
        for _ in 0..ITERATIONS {
            let step = descent(&central, &all, all.len());
            central.iter_mut().zip(step).for_each(|(weight, update)| *weight += update);
        }
        if let Some((node, state)) = run.correct().find(|(_, it)| it.clock < ITERATIONS) {
            let done = count(state.clock, "iteration");
            return Ok(Seen::stuck(format!("{} is blocked after {done}", run.name(node))));
        }
        let losses = run.correct().map(|(_, node)| loss(&node.weights, &all));
        let worst = losses.fold(0.0, f64::max);
        let central = loss(&central, &all);
        let bytes: usize = run.facts.iter().map(|it| it.fact).sum();
        let share = bytes as f64 / (run.n * ITERATIONS * WEIGHTS * VALUE_BYTES) as f64;
        let text = format!(
            "the loss goes from {first:.2} to {worst:.2} in the worst copy, and to {central:.2} on \
             one machine; {:.0} % of the bytes of all updates were sent",
            100.0 * share
        );
        Seen::new(text).holds_if(worst <= central + 0.02 * first && share < 0.5)
    }
}

impl Node {
    fn try_iteration(&mut self, cx: &mut Context<'_, Self>) {
        let slowest = self.mirror_clocks.values().min().copied().unwrap_or_default();
        let is_blocked = !self.barriers.is_empty() || self.clock > slowest + staleness(cx.setup);
        if self.computing.is_none() && self.clock < ITERATIONS && !is_blocked {
            self.computing = Some(descent(&self.weights, &self.samples, cx.n * SAMPLES));
            cx.set(Timer::Computed, ITERATION_TIME);
        }
    }

    fn finish_iteration(&mut self, cx: &mut Context<'_, Self>) {
        let Some(step) = self.computing.take() else { return };
        self.clock += 1;
        let share = threshold(cx.setup) as f64 / 100.0 / (self.clock as f64).sqrt();
        let mut significant = Vec::new();
        for (index, update) in step.into_iter().enumerate() {
            self.weights[index] += update;
            self.unsent[index] += update;
            if self.unsent[index].abs() > share * self.weights[index].abs() {
                significant.push((index, std::mem::take(&mut self.unsent[index])));
            }
        }
        if cx.setup.is_traced && TOLD.contains(&self.clock) {
            cx.say(format!(
                "ends iteration {} with a loss of {:.2}; {} of {WEIGHTS} updates exceed {:.0} %",
                self.clock,
                loss(&self.weights, &self.samples),
                significant.len(),
                100.0 * share
            ));
        }
        self.announce(significant, cx);
        self.try_iteration(cx);
    }

    fn announce(&mut self, significant: Vec<(usize, f64)>, cx: &mut Context<'_, Self>) {
        if significant.is_empty() || cx.setup.is("barrier", "off") {
            cx.broadcast(Message::Clock(self.clock));
        } else {
            let indices = significant.iter().map(|(index, _)| *index).collect();
            let barrier = Message::Barrier(self.clock, indices);
            cx.report(barrier.bytes());
            cx.broadcast(barrier);
        }
        if !significant.is_empty() {
            self.queue.push_back(Message::Updates(self.clock, significant));
            if self.queue.len() == 1 {
                self.transmit(cx);
            }
        }
    }

    fn transmit(&self, cx: &mut Context<'_, Self>) {
        if let Some(bytes) = self.queue.front().map(Message::bytes) {
            let bandwidth = cx.setup.number("bandwidth").unwrap_or(2_000);
            cx.report(bytes);
            cx.set(Timer::Transmitted, Duration::from_secs(bytes as u64) / bandwidth as u32);
        }
    }
}

impl Message {
    /// Clocks do not count, since sending all updates needs them too.
    fn bytes(&self) -> usize {
        match self {
            Self::Clock(_) => 0,
            Self::Barrier(_, indices) => indices.len() * INDEX_BYTES,
            Self::Updates(_, updates) => updates.len() * (INDEX_BYTES + VALUE_BYTES),
        }
    }
}

fn threshold(setup: &Setup) -> usize {
    setup.number("threshold").unwrap_or(25)
}

fn staleness(setup: &Setup) -> usize {
    setup.number("staleness").unwrap_or(2)
}

/// A data centre's share of the data: a linear function of the seed, with noise. The first feature
/// is weak, so that its weight still learns when the others have settled, as in real models.
fn samples(setup: &Setup, node: Id) -> Vec<Sample> {
    let unit = |rng: &mut Rng| rng.below(1_001) as f64 / 1e3;
    let signed = |rng: &mut Rng, size: f64| if rng.below(2) == 0 { size } else { -size };
    let scale = |index| if index == 0 { 0.35 } else { 1.0 };
    let rng = &mut Rng::new(setup.seed, 0, "truth");
    let truth: Weights = std::array::from_fn(|index| {
        let size = (1.0 + unit(rng)) / scale(index);
        signed(rng, size)
    });
    let rng = &mut Rng::new(setup.seed, node as u64, "samples");
    let sample = |_| {
        let features = std::array::from_fn(|index| signed(rng, scale(index)));
        Sample { features, label: predict(&truth, &features) + 0.2 * (unit(rng) - 0.5) }
    };
    (0..SAMPLES).map(sample).collect()
}

fn predict(weights: &Weights, features: &Weights) -> f64 {
    (0..WEIGHTS).map(|index| weights[index] * features[index]).sum()
}

/// The mean squared error.
fn loss(weights: &Weights, samples: &[Sample]) -> f64 {
    let squares = samples.iter().map(|it| (predict(weights, &it.features) - it.label).powi(2));
    squares.sum::<f64>() / samples.len() as f64
}

/// The part that these samples have in a step of gradient descent over `total` samples.
fn descent(weights: &Weights, samples: &[Sample], total: usize) -> Weights {
    let mut step = Weights::default();
    for Sample { features, label } in samples {
        let factor = LEARNING_RATE * (label - predict(weights, features)) / total as f64;
        (0..WEIGHTS).for_each(|index| step[index] += factor * features[index]);
    }
    step
}

/// Diagrams draw the messages of the iterations that the story tells.
impl Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let later = |clock| if TOLD.contains(clock) { "" } else { "later-" };
        match self {
            Self::Clock(clock) => write!(f, "clock({clock})"),
            Self::Barrier(clock, indices) => {
                write!(f, "{}barrier(iteration {clock}, weights {indices:?})", later(clock))
            }
            Self::Updates(clock, _) => {
                write!(f, "{}updates(iteration {clock}, {} bytes)", later(clock), self.bytes())
            }
        }
    }
}
