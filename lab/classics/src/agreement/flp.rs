//! The schedule that keeps consensus undecided (Fischer, Lynch and Paterson, "Impossibility of
//! Distributed Consensus with One Faulty Process", 1985, section 3).
//!
//! A configuration is *bivalent* if both decisions are still possible. Lemma 3 says that in a
//! protocol that bears one crash, any waiting message can be delivered, perhaps after some others,
//! so that the configuration stays bivalent. The scheduler does that with the oldest message, again
//! and again. So every message is delivered, nobody crashes, and nobody decides.
//!
//! The scheduler stands for the paper's message buffer: all messages pass through it. It knows
//! nothing particular about the protocol, but tries it out on a copy. The protocol is Ben-Or's
//! (1983) for three processes, made deterministic: where Ben-Or tosses a coin, it takes the parity
//! of the round. It is safe, and it decides in almost every schedule.

use std::collections::VecDeque;

use synod_machine::Rng;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "flp",
    source: "Fischer, Lynch and Paterson 1985, theorem 1",
    file: file!(),
    claim: "a scheduler can keep a consensus protocol undecided for as long as one looks, and yet \
            deliver every message",
    always: "--delay 1ms",
    has_one_schedule: true,
    excluded: |setup| {
        let is_other =
            setup.faults != Setup::calm(setup.classic, 0).faults || setup.is("scheduler", "random");
        is_other.then_some("any other schedule")
    },
    params: &[
        Param {
            name: "scheduler",
            about: "bivalent, or random",
            values: Values::Words(&["bivalent", "random"]),
        },
        Param {
            name: "stages",
            about: "how long to look: the oldest message is delivered so often; 24",
            values: Values::Numbers(1..=5_000),
        },
    ],
    roles: &["scheduler"],
    sizes: 4..=4,
    broken: "--set scheduler=random --set stages=500",
    broken_by: "messages are delivered in random order, so the protocol decides",
    costs: &[Cost {
        figure: "decisions",
        formula: "0",
        theory: |_| 0.0,
        axis: Axis::Param("stages"),
        values: &[10, 100, 1_000],
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const SCHEDULER: Id = 0;
/// The values with which p1, p2 and p3 begin. That some such values are bivalent is lemma 2.
const INPUTS: [u8; 3] = [0, 1, 1];

/// A message of Ben-Or's protocol. A round has two steps: a report of the sender's value, and then
/// a proposal, which has a value only if both reports that the sender has looked at had it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Vote {
    to: Id,
    step: usize,
    value: Option<u8>,
}

/// A process. It waits for one other vote in each step, because the third process may have crashed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct BenOr {
    own: Vote,
    /// The first vote for each later step.
    early: BTreeMap<usize, Option<u8>>,
    decided: Option<u8>,
}

impl BenOr {
    fn new(me: Id) -> Self {
        Self {
            own: Vote { to: me, step: 0, value: Some(INPUTS[me - 1]) },
            early: BTreeMap::new(),
            decided: None,
        }
    }

    fn votes(&self) -> impl Iterator<Item = Vote> + use<> {
        let own = self.own;
        (1..=INPUTS.len()).filter(move |to| *to != own.to).map(move |to| Vote { to, ..own })
    }

    /// Returns the votes that the process sends.
    fn receive(&mut self, vote: Vote) -> Vec<Vote> {
        let mut sent = Vec::new();
        if vote.step >= self.own.step {
            self.early.entry(vote.step).or_insert(vote.value);
        }
        while let Some(other) = self.early.remove(&self.own.step) {
            let Vote { step, value, .. } = self.own;
            let common = value.filter(|_| value == other);
            let is_proposal = step % 2 == 1;
            self.decided = self.decided.or(common.filter(|_| is_proposal));
            self.own.value =
                if is_proposal { value.or(other).or(Some((step / 2 % 2) as u8)) } else { common };
            self.own.step += 1;
            sent.extend(self.votes());
        }
        sent
    }
}

/// The paper's configuration: the states of all processes, and the message buffer with the oldest
/// message first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Configuration {
    processes: Vec<BenOr>,
    buffer: Vec<Vote>,
}

impl Configuration {
    fn deliver(&mut self, index: usize) -> Vote {
        let vote = self.buffer.remove(index);
        self.buffer.extend(self.processes[vote.to - 1].receive(vote));
        vote
    }

    fn after(&self, index: usize) -> Self {
        let mut next = self.clone();
        next.deliver(index);
        next
    }

    fn decision(&self) -> Option<u8> {
        self.processes.iter().find_map(|process| process.decided)
    }

    /// Whether some random schedule decides 0 and another 1. Two such schedules are a proof.
    fn is_bivalent(&self, rng: &mut Rng) -> bool {
        let decide = |_| {
            let mut future = self.clone();
            while future.decision().is_none() {
                future.deliver(rng.below(future.buffer.len() as u64) as usize);
            }
            future.decision()
        };
        let mut decisions = (0..100).map(decide);
        let first = decisions.next();
        decisions.any(|decision| Some(decision) != first)
    }

    /// Lemma 3: the shortest schedule that ends with the oldest message and in a bivalent
    /// configuration.
    fn stage(&self, rng: &mut Rng) -> Option<Vec<usize>> {
        let mut queue = VecDeque::from([(self.clone(), Vec::new())]);
        let mut seen = BTreeSet::new();
        while let Some((before, schedule)) = queue.pop_front().filter(|_| seen.len() < 100_000) {
            if before.after(0).is_bivalent(rng) {
                return Some([schedule, vec![0]].concat());
            }
            let longer = (1..before.buffer.len())
                .map(|index| (before.after(index), [&schedule[..], &[index]].concat()));
            queue.extend(
                longer.filter(|(next, _)| next.decision().is_none() && seen.insert(next.clone())),
            );
        }
        None
    }
}

enum Node {
    Process(BenOr),
    /// Its copy of the system, the rest of the current stage, and the number of stages so far.
    Scheduler(Configuration, VecDeque<usize>, usize),
}

impl Process for Node {
    type Message = Vote;
    /// The scheduler delivers the next message.
    type Timer = ();
    /// The process has decided this.
    type Fact = u8;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me == SCHEDULER {
            let processes: Vec<BenOr> = cx.others().map(BenOr::new).collect();
            let buffer = processes.iter().flat_map(BenOr::votes).collect();
            cx.set((), ms(3));
            return Self::Scheduler(Configuration { processes, buffer }, VecDeque::new(), 0);
        }
        cx.say(format!("begins with {}", INPUTS[cx.me - 1]));
        let process = BenOr::new(cx.me);
        process.votes().for_each(|vote| cx.send(SCHEDULER, vote));
        Self::Process(process)
    }

    /// The scheduler's copy has sent the same votes already.
    fn on_message(&mut self, _: Id, vote: Vote, cx: &mut Context<'_, Self>) {
        let Self::Process(process) = self else { return };
        process.receive(vote).into_iter().for_each(|vote| cx.send(SCHEDULER, vote));
        if let Some(value) = process.decided {
            cx.say(format!("decides {value}"));
            cx.report(value);
        }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        let Self::Scheduler(copy, stage, stages) = self else { return };
        if stage.is_empty()
            && *stages < cx.setup.number("stages").unwrap_or(24)
            && copy.decision().is_none()
        {
            *stages += 1;
            let bivalent =
                if cx.setup.is("scheduler", "random") { None } else { copy.stage(cx.rng) };
            if let Some(others) =
                bivalent.as_ref().map(|schedule| schedule.len() - 1).filter(|others| *others > 0)
            {
                let Vote { to, step, .. } = copy.buffer[0];
                let others = count(others, "other");
                cx.say(format!(
                    "holds back the vote of step {step} to p{to}, which would settle the outcome, \
                     and first delivers {others}"
                ));
            }
            stage.extend(bivalent.unwrap_or_else(|| vec![cx.below(copy.buffer.len())]));
        }
        if let Some(index) = stage.pop_front() {
            let vote = copy.deliver(index);
            cx.send(vote.to, vote);
            cx.set((), ms(3));
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        match self {
            Self::Process(process) => {
                card.value("step", process.own.step);
                card.list("vote", process.own.value);
                card.list("decided", process.decided);
            }
            Self::Scheduler(copy, ..) => card.value("messages held back", copy.buffer.len()),
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        if let Some(Reported { at, by, fact: value }) = run.facts.first() {
            return Err(format!(
                "{} decides {value} after {}",
                run.name(*by),
                span(at.since(Time::ZERO))
            ));
        }
        if let Some((_, Self::Scheduler(copy, ..))) = run.correct().next() {
            let is_as_planned = |(id, node): (Id, &Self)| match node {
                Self::Process(process) => *process == copy.processes[id - 1],
                Self::Scheduler(..) => false,
            };
            ensure(run.correct().skip(1).all(is_as_planned), || {
                "messages have not arrived as scheduled".into()
            })?;
        }
        let step = |(_, node): (Id, &Self)| {
            if let Self::Process(process) = node { Some(process.own.step) } else { None }
        };
        let rounds = run.correct().filter_map(step).min().unwrap_or_default() / 2;
        Ok(Seen::new(format!(
            "each process has finished {} or more, and none has decided",
            count(rounds, "round")
        ))
        .with("decisions", 0.0))
    }
}
