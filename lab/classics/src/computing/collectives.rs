//! Collective operations, as MPI has them (Thakur, Rabenseifner and Gropp, "Optimization of
//! Collective Communication Operations in MPICH", 2005; Hensgen, Finkel and Manber, "Two Algorithms
//! for Barrier Synchronization", 1988).
//!
//! All processes call the same operation. In a round, each sends at most one message and receives
//! at most one, so what it knows can at most double. A gather collects all values at p0, up a
//! binomial tree. An all-reduce gives their sum to all, by recursive doubling. A barrier lets
//! nobody go on before all have arrived, by dissemination. None has a timeout: if one process never
//! arrives, those that depend on it wait for ever.

use std::collections::{BTreeMap, BTreeSet};

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "collectives",
    source: "Thakur, Rabenseifner and Gropp 2005; Hensgen, Finkel and Manber 1988",
    file: file!(),
    claim: "a gather, an all-reduce and a barrier take log₂ n rounds, and up to two more if n is \
            no power of two",
    safety: "results are right, and nobody passes a barrier before all have arrived",
    progress: "every process returns",
    params: &[
        Param {
            name: "operation",
            about: "all-reduce, gather or barrier; by default, the seeds take turns",
            values: Values::Words(&["all-reduce", "gather", "barrier"]),
        },
        Param {
            name: "values",
            about: "the value of each process, such as 3,1,4,1; by default, 1 and upwards",
            values: Values::List(List { read: |setup| values(setup).map(drop), ..List::OF_NODES }),
        },
    ],
    sizes: 2..=256,
    broken: "--crash last@0ms",
    broken_by: "one process never arrives",
    costs: &[
        Cost {
            formula: "⌈log₂ n⌉ for a gather", options: "--set operation=gather", ..ROUNDS
        },
        Cost {
            formula: "⌈log₂ n⌉ for a barrier", options: "--set operation=barrier", ..ROUNDS
        },
        Cost {
            formula: "log₂ n for an all-reduce, or ⌊log₂ n⌋ + 2 if n is no power of two",
            theory: |n| f64::from((n as u32).ilog2() + 2 * u32::from((n as u32).count_ones() > 1)),
            options: "--set operation=all-reduce",
            ..ROUNDS
        },
    ],
    run: simulate::<Rank>,
    ..Classic::USUAL
};

const ROUNDS: Cost = Cost {
    figure: "rounds",
    theory: |n| f64::from((n as u32).next_power_of_two().ilog2()),
    values: &[4, 8, 13, 64],
    ..Cost::EXACT
};

#[derive(Clone, Copy, PartialEq)]
enum Operation {
    AllReduce,
    Barrier,
    Gather,
}

/// What a process does in turn. It never waits for a send.
#[derive(Clone, Copy)]
enum Step {
    /// Waits for a message of this process, and combines it with its own data.
    Combine(Id),
    /// Waits for the result from this process.
    Copy(Id),
    Send(Id),
}

struct Rank {
    has_arrived: bool,
    /// The steps that are left, the next one first.
    steps: Vec<Step>,
    /// The values of a gather, the one sum of an all-reduce, or nothing.
    data: Vec<usize>,
    /// The rounds so far, had all processes arrived at once and all messages taken one round.
    rounds: usize,
    /// The messages that have come before their step, by their sender.
    early: BTreeMap<Id, Round>,
}

#[derive(Clone)]
struct Round {
    number: usize,
    data: Vec<usize>,
}

enum Fact {
    Arrived,
    Returned { data: Vec<usize>, rounds: usize },
}

impl Process for Rank {
    type Message = Round;
    /// The process calls the operation.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        cx.set_within((), ms(1), ms(40));
        let operation = Operation::of(cx.setup);
        let own = values(cx.setup).expect("the list was checked")[cx.me];
        Self {
            has_arrived: false,
            steps: operation.steps(cx.me, cx.n),
            data: if operation == Operation::Barrier { Vec::new() } else { vec![own] },
            rounds: 0,
            early: BTreeMap::new(),
        }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        cx.say(format!("arrives at the {}{}", Operation::of(cx.setup).name(), with(&self.data)));
        cx.report(Fact::Arrived);
        self.has_arrived = true;
        self.go_on(cx);
    }

    fn on_message(&mut self, from: Id, round: Round, cx: &mut Context<'_, Self>) {
        self.early.insert(from, round);
        if self.has_arrived && !self.steps.is_empty() {
            self.go_on(cx);
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        match self.steps.first() {
            _ if !self.has_arrived => card.role("has not arrived"),
            Some(Step::Combine(from) | Step::Copy(from)) => card.nodes("waits for", &[*from]),
            Some(Step::Send(_)) | None => card.role("has returned"),
        }
        card.list("has", &self.data);
    }

    fn judge(run: &Run<Self>) -> Finding {
        let operation = Operation::of(&run.setup);
        let values = values(&run.setup).expect("the list was checked");
        let result = match operation {
            Operation::AllReduce => vec![values.iter().sum()],
            Operation::Barrier => Vec::new(),
            Operation::Gather => values,
        };
        let mut absent: BTreeSet<Id> = (0..run.n).collect();
        // A process that has returned is done, even if it crashes later.
        let mut unfinished = absent.clone();
        let mut rounds = 0;
        for Reported { by, fact, .. } in &run.facts {
            absent.remove(by);
            let Fact::Returned { data, rounds: own_rounds } = fact else { continue };
            unfinished.remove(by);
            rounds = rounds.max(*own_rounds);
            // In a gather, all but the root return as soon as they have sent.
            if operation != Operation::Gather || *by == ROOT {
                ensure(absent.is_empty(), || format!("{} returns too early", run.name(*by)))?;
                ensure(*data == result, || {
                    format!("{} returns{}, and not{}", run.name(*by), with(data), with(&result))
                })?;
            }
        }
        let name = operation.name();
        if !unfinished.is_empty() {
            let (waiting, crashed): (BTreeSet<Id>, BTreeSet<Id>) =
                unfinished.difference(&absent).partition(|id| run.alive().any(|it| it == **id));
            let mut text = format!("the {name} never ends");
            for (what, nodes) in
                [("missing", absent), ("crashed in it", crashed), ("waiting for ever", waiting)]
            {
                if !nodes.is_empty() {
                    text += &format!("; {what}: {}", run.setup.names(nodes, ", "));
                }
            }
            return Ok(Seen::stuck(text));
        }
        let messages = count(run.messages(), "message");
        let text = format!(
            "the {name} ends{}, after {} and {messages}",
            with(&result),
            count(rounds, "round")
        );
        Ok(Seen::new(text).with(ROUNDS.figure, rounds as f64))
    }
}

const ROOT: Id = 0;

impl Rank {
    /// Takes steps until one must wait.
    fn go_on(&mut self, cx: &mut Context<'_, Self>) {
        while let Some(&step) = self.steps.first() {
            match step {
                Step::Combine(from) | Step::Copy(from) => {
                    let Some(Round { number, data }) = self.early.remove(&from) else { return };
                    self.rounds = number.max(self.rounds + 1);
                    match (step, Operation::of(cx.setup)) {
                        (Step::Copy(_), _) => self.data = data,
                        (_, Operation::AllReduce) => self.data[0] += data[0],
                        (_, Operation::Barrier | Operation::Gather) => self.data.extend(data),
                    }
                }
                Step::Send(to) => {
                    cx.send(to, Round { number: self.rounds + 1, data: self.data.clone() });
                }
            }
            self.steps.remove(0);
        }
        let has_result = Operation::of(cx.setup) != Operation::Gather || cx.me == ROOT;
        cx.say(format!("returns{}", with(if has_result { &self.data } else { &[] })));
        cx.report(Fact::Returned { data: self.data.clone(), rounds: self.rounds });
    }
}

impl Operation {
    fn of(setup: &Setup) -> Self {
        setup.choice("operation", [Self::AllReduce, Self::Gather, Self::Barrier])
    }

    const fn name(self) -> &'static str {
        match self {
            Self::AllReduce => "all-reduce",
            Self::Barrier => "barrier",
            Self::Gather => "gather",
        }
    }

    /// The three algorithms, for process `me` of `n`.
    fn steps(self, me: Id, n: usize) -> Vec<Step> {
        let distances = |bound| (0..).map(|round| 1 << round).take_while(move |it| *it < bound);
        let mut steps = Vec::new();
        match self {
            // Partners at the distances 1, 2, 4, … swap their sums. The processes beyond the last
            // power of two hand their values in first, and get the result last.
            Self::AllReduce => {
                let power = 1 << n.ilog2();
                if me >= power {
                    return vec![Step::Send(me - power), Step::Copy(me - power)];
                }
                let extra = Some(me + power).filter(|extra| *extra < n);
                steps.extend(extra.map(Step::Combine));
                for distance in distances(power) {
                    steps.extend([Step::Send(me ^ distance), Step::Combine(me ^ distance)]);
                }
                steps.extend(extra.map(Step::Send));
            }
            // After k rounds, a process knows that the 2^k − 1 before it on a ring have arrived.
            Self::Barrier => {
                for distance in distances(n) {
                    steps.push(Step::Send((me + distance) % n));
                    steps.push(Step::Combine((me + n - distance) % n));
                }
            }
            // A process collects from its children, and then sends all to its parent.
            Self::Gather => {
                for distance in distances(n) {
                    if me & distance != 0 {
                        steps.push(Step::Send(me - distance));
                        break;
                    }
                    steps.extend((me + distance < n).then_some(Step::Combine(me + distance)));
                }
            }
        }
        steps
    }
}

fn values(setup: &Setup) -> Result<Vec<usize>, Mistake> {
    let listed = setup.items("values", |value| list::number(value, 1_000_000))?;
    Ok(if listed.is_empty() { (1..=setup.nodes).collect() } else { listed })
}

/// " with 3, 1", or nothing if there is no data.
fn with(data: &[usize]) -> String {
    let values: Vec<String> = data.iter().map(usize::to_string).collect();
    if data.is_empty() { String::new() } else { format!(" with {}", values.join(", ")) }
}

impl std::fmt::Debug for Round {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "round {}{}", self.number, with(&self.data))
    }
}
