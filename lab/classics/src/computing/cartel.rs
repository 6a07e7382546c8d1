//! Cartel (Daga, Nicholson, Gavrilovska and Lugones, "Cartel: A System for Collaborative Transfer
//! Learning at the Edge", 2019).
//!
//! Each node at the edge learns to classify its own requests, batch by batch, and tells a metadata
//! service only how often it sees each class. When its mistakes jump, its workload has *drifted*.
//! The service then names its *logical neighbour*, whose classes are the most similar by the
//! Jensen–Shannon divergence. The node takes from that peer's model the parts for the classes that
//! it gets wrong. No request ever leaves its node.
//!
//! The paper's models are online random forests and support vector machines. This one is naive
//! Bayes, whose parts are counts that add up. The judge trains a second one in isolation, on the
//! same requests.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Debug};

use synod_machine::Rng;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "cartel",
    source: "Daga et al. 2019",
    file: file!(),
    claim: "after a drift, a node that takes parts of a similar peer's model makes fewer mistakes \
            than it would in isolation",
    model: Model { fault_window: ms(60_000), ..Model::BOUNDED },
    excluded: |setup| {
        let drifted = classes(setup, EDGE, DRIFT);
        let has_peer = (EDGE + 1..setup.nodes).any(|peer| classes(setup, peer, 0) == drifted);
        ((!has_peer).then_some("classes that no one peer has"))
            .or((setup.faults.pauses.len() > 3).then_some("pauses that outlast a batch"))
    },
    check: |setup| listed(setup).map(drop),
    roles: &["metadata", "edge"],
    nodes: 5,
    sizes: 4..=10,
    moments: &["drift"],
    params: &[Param {
        name: "classes",
        about: "the classes that edge sees after the drift, such as 4,5,6; before it they are \
                0,1,2, and p2 sees 2,3,4, p3 sees 4,5,6, and so on",
        values: Values::List(List::USUAL),
    }],
    broken: "--set classes=11,12,13",
    broken_by: "the nearest peer is not similar, so its model knows nothing of the new classes",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const METADATA: Id = 0;
/// The node whose workload drifts.
const EDGE: Id = 1;
const BATCHES: usize = 20;
/// The number of batches before the drift.
const DRIFT: usize = 10;
const BATCH_TIME: Duration = ms(5_000);
/// The number of requests in a batch.
const REQUESTS: usize = 21;
/// A drift is a rise of the mistakes by this many from one batch to the next.
const JUMP: usize = REQUESTS / 3;
const CLASSES: usize = 20;
/// The number of words that are typical of each class.
const WORDS: usize = 80;

type Class = usize;
/// The number of requests of each class in a batch.
type Workload = BTreeMap<Class, usize>;

struct Request {
    words: [usize; 2],
    class: Class,
}

/// For each class, the number of its requests, and how often they had each word.
#[derive(Clone, Default)]
struct Bayes(BTreeMap<Class, (u32, Vec<u32>)>);

#[derive(Default)]
struct Node {
    /// The batches to come, from the last to the next.
    batches: Vec<Vec<Request>>,
    model: Bayes,
    /// The workload and the mistakes of the last batch, and its classes that were mostly wrong.
    workload: Workload,
    mistakes: usize,
    problems: Vec<Class>,
    /// All that the service knows.
    workloads: BTreeMap<Id, Workload>,
}

#[derive(Clone, Debug)]
enum Message {
    Workload(Workload),
    WhoIsLike(Workload),
    Neighbour { node: Id },
    Ask(Vec<Class>),
    Parts(Bayes),
}

impl Process for Node {
    type Message = Message;
    /// A batch has come.
    type Timer = ();
    /// A batch's number from 0, and the classes that the edge has predicted for it.
    type Fact = (usize, Vec<Option<Class>>);

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me == METADATA {
            return Self::default();
        }
        cx.set((), Duration::ZERO);
        let batches = batches(cx.setup, cx.me).into_iter().rev().collect();
        Self { batches, mistakes: REQUESTS, ..Self::default() }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        let Some(batch) = self.batches.pop() else { return };
        cx.set((), BATCH_TIME);
        let predicted = self.model.predict_and_learn(&batch);
        let wrong = workload(mistaken(&batch, &predicted));
        let mistakes: usize = wrong.values().sum();
        let has_drifted = mistakes >= self.mistakes + JUMP;
        self.mistakes = mistakes;
        if cx.me == EDGE {
            let number = BATCHES - self.batches.len();
            if number <= 3 || (DRIFT - 1..DRIFT + 6).contains(&number) {
                cx.say(format!("gets {mistakes} of {REQUESTS} wrong in batch {number}"));
            }
            cx.report((number - 1, predicted));
        }
        let workload = workload(batch.iter());
        if has_drifted {
            self.problems =
                wrong.keys().copied().filter(|it| 2 * wrong[it] > workload[it]).collect();
            cx.say("detects a drift");
            cx.moment("drift");
            cx.send(METADATA, Message::WhoIsLike(workload.clone()));
        } else if workload != self.workload {
            cx.send(METADATA, Message::Workload(workload.clone()));
        }
        self.workload = workload;
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Workload(workload) => _ = self.workloads.insert(from, workload),
            Message::WhoIsLike(workload) => {
                let peers = self.workloads.iter().filter(|(peer, _)| **peer != from);
                let mut peers: Vec<_> =
                    peers.map(|(peer, other)| (*peer, divergence(&workload, other))).collect();
                peers.sort_by(|one, other| one.1.total_cmp(&other.1));
                let told = peers.iter().map(|(peer, it)| format!("{} {it:.2}", cx.name(*peer)));
                cx.say(format!("finds the divergences {}", told.collect::<Vec<_>>().join(", ")));
                peers
                    .iter()
                    .take(1)
                    .for_each(|&(node, _)| cx.send(from, Message::Neighbour { node }));
                self.workloads.insert(from, workload);
            }
            Message::Neighbour { node } => cx.send(node, Message::Ask(self.problems.clone())),
            Message::Ask(classes) => {
                let mut parts = self.model.clone();
                parts.0.retain(|class, _| classes.contains(class));
                cx.send(from, Message::Parts(parts));
            }
            Message::Parts(parts) => self.model.merge(parts),
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me == METADATA {
            card.nodes("workloads of", self.workloads.keys());
        } else {
            card.value("classes in the model", self.model.0.len());
            card.value("last mistakes", self.mistakes);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let batches = batches(&run.setup, EDGE);
        let mut isolated = Bayes::default();
        let alone = batches.iter().map(|it| mistaken(it, &isolated.predict_and_learn(it)).count());
        let alone: Vec<usize> = alone.collect::<Vec<_>>().split_off(DRIFT);
        let predictions = run.facts.iter().map(|it| it.fact.clone()).collect::<BTreeMap<_, _>>();
        let helped = predictions.range(DRIFT..).map(|(at, it)| mistaken(&batches[*at], it).count());
        let helped: Vec<usize> = helped.collect();
        if helped.len() < alone.len() {
            return Ok(Seen::stuck("edge never gets through its batches"));
        }
        let total = |mistakes: &[usize]| mistakes.iter().sum::<usize>();
        let adapted = |mistakes: &[usize]| {
            let batch = mistakes.iter().position(|it| 10 * it <= REQUESTS);
            batch.map_or("no batch".to_owned(), |at| format!("batch {}", DRIFT + at + 1))
        };
        let text = format!(
            "after the drift, edge makes {}, and is 90 % right in {}; in isolation it makes {}, \
             and gets there in {}",
            count(total(&helped), "mistake"),
            adapted(&helped),
            total(&alone),
            adapted(&alone)
        );
        if 10 * alone[0] <= REQUESTS {
            return Ok(Seen::idle(text));
        }
        Seen::new(text).holds_if(total(&helped) < total(&alone))
    }
}

impl Bayes {
    /// Predicts a whole batch, and then learns its true classes.
    fn predict_and_learn(&mut self, batch: &[Request]) -> Vec<Option<Class>> {
        let predicted = batch.iter().map(|request| self.predict(request.words)).collect();
        for Request { words, class } in batch {
            let (requests, counts) = self.part(*class);
            *requests += 1;
            words.iter().for_each(|word| counts[*word] += 1);
        }
        predicted
    }

    fn predict(&self, words: [usize; 2]) -> Option<Class> {
        let score = |(requests, counts): &(u32, Vec<u32>)| {
            let requests = f64::from(*requests);
            // The small count keeps a word that was never seen from ruling its class out.
            let chance = |word: usize| (f64::from(counts[word]) + 0.01) / (2.0 * requests);
            requests * chance(words[0]) * chance(words[1])
        };
        let scores = self.0.iter().map(|(class, part)| (*class, score(part)));
        scores.max_by(|one, other| one.1.total_cmp(&other.1)).map(|(class, _)| class)
    }

    fn merge(&mut self, other: Self) {
        for (class, (their_requests, their_counts)) in other.0 {
            let (requests, counts) = self.part(class);
            *requests += their_requests;
            counts.iter_mut().zip(their_counts).for_each(|(own, theirs)| *own += theirs);
        }
    }

    fn part(&mut self, class: Class) -> &mut (u32, Vec<u32>) {
        self.0.entry(class).or_insert_with(|| (0, vec![0; CLASSES * WORDS]))
    }
}

/// The classes of a node's batch. Nodes that follow each other have one in common, and the edge
/// drifts to those of a peer with which it had none.
fn classes(setup: &Setup, node: Id, batch: usize) -> BTreeSet<Class> {
    if node != EDGE || batch < DRIFT {
        return (2 * node - 2..=2 * node).collect();
    }
    let listed = listed(setup).expect("the list was checked");
    if !listed.is_empty() {
        return listed.into_iter().collect();
    }
    let peers = (setup.nodes - EDGE - 2) as u64;
    classes(setup, EDGE + 2 + Rng::new(setup.seed, 0, "drift").below(peers) as usize, 0)
}

fn listed(setup: &Setup) -> Result<Vec<Class>, Mistake> {
    setup.items("classes", |item| list::number(item, CLASSES - 1))
}

/// A node's requests. One word in twenty is noise, and the others are typical of their class.
fn batches(setup: &Setup, node: Id) -> Vec<Vec<Request>> {
    let rng = &mut Rng::new(setup.seed, node as u64, "requests");
    let mut word = |class: Class| match rng.below(20 * WORDS as u64) as usize {
        noise if noise < WORDS => rng.below((CLASSES * WORDS) as u64) as usize,
        typical => class * WORDS + typical % WORDS,
    };
    let phases = [0, DRIFT].map(|batch| classes(setup, node, batch));
    let batch = |number| {
        let classes = phases[usize::from(number >= DRIFT)].iter().cycle().take(REQUESTS);
        classes.map(|&class| Request { words: [word(class), word(class)], class }).collect()
    };
    (0..BATCHES).map(batch).collect()
}

fn mistaken<'a>(
    batch: &'a [Request],
    predicted: &[Option<Class>],
) -> impl Iterator<Item = &'a Request> {
    batch.iter().zip(predicted).filter(|(it, class)| **class != Some(it.class)).map(|(it, _)| it)
}

fn workload<'a>(requests: impl Iterator<Item = &'a Request>) -> Workload {
    let mut workload = Workload::new();
    requests.for_each(|request| *workload.entry(request.class).or_default() += 1);
    workload
}

/// The Jensen–Shannon divergence, from 0 for equal workloads to 1 for those with no common class.
fn divergence(one: &Workload, other: &Workload) -> f64 {
    let from_mean = |own: &Workload, other: &Workload| {
        let term = |(class, own): (&Class, &usize)| {
            let mean = (own + other.get(class).unwrap_or(&0)) as f64 / 2.0;
            *own as f64 / REQUESTS as f64 * libm::log2(*own as f64 / mean)
        };
        own.iter().map(term).sum::<f64>()
    };
    (from_mean(one, other) + from_mean(other, one)) / 2.0
}

impl Debug for Bayes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let requests: u32 = self.0.values().map(|(requests, _)| requests).sum();
        write!(f, "classes {:?}, learnt from {requests} requests", self.0.keys())
    }
}
