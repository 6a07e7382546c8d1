//! MapReduce (Dean and Ghemawat, "MapReduce: Simplified Data Processing on Large Clusters", 2004,
//! section 3), which counts words.
//!
//! The master hands M map tasks and then R reduce tasks to idle workers. A map task leaves R files
//! on its worker's disk, and a reduce task fetches one of them from each map task.
//!
//! If a worker fails, its task runs again, and so do its finished map tasks, whose files are gone
//! (section 3.3). A task that takes long gets a backup on an idle worker (section 3.6). So a task
//! may finish twice, and the master keeps only the first result. The simulator's failure detector
//! stands for the master's pings. Unlike in the paper, a reduce task that has lost a source starts
//! anew.

use std::collections::{BTreeMap, BTreeSet};

use synod_machine::Rng;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "map-reduce",
    source: "Dean and Ghemawat 2004, section 3",
    file: file!(),
    claim: "the result is that of a sequential run, although workers fail or are slow",
    safety: "there is no other result than that of a sequential run",
    progress: "the job ends",
    model: Model { failures: Failures::Stop(Tolerated::AllButOne), spared: 1, ..Model::ORDERED },
    excluded: |setup| setup.is("duplicates", "kept").then_some("a master that keeps duplicates"),
    roles: &["master"],
    nodes: 5,
    sizes: 3..=100,
    moments: &["after-map"],
    params: &[
        Param {
            name: "text",
            about: "the words to count: random, or a list such as to,be,or,not,to,be",
            values: Values::List(List { words: &["random"], ..List::USUAL }),
        },
        Param { name: "maps", about: "M; 3", values: Values::Numbers(1..=100) },
        Param { name: "reduces", about: "R; 2", values: Values::Numbers(1..=100) },
        Param {
            name: "patience",
            about: "the milliseconds after which a task gets a backup; 100",
            values: Values::Numbers(1..=10_000),
        },
        Param {
            name: "duplicates",
            about: "second results of a map task are ignored, or kept",
            values: Values::Words(&["ignored", "kept"]),
        },
    ],
    quiet: &["fetch"],
    always: "--set text=random",
    shown: "--set text=a,rose,is,a,rose,is,a,red,rose --pause p1@20ms+170ms --crash p3@75ms",
    broken: "--nodes 3 --set duplicates=kept --set maps=2 --set text=a,rose,is,a,red,rose \
             --pause p1@20ms+150ms",
    broken_by: "a backup task counts twice, because the master keeps both results",
    cure: "--set duplicates=ignored",
    costs: &[Cost {
        figure: "files fetched",
        formula: "M × R, with R = 2",
        theory: |maps| 2.0 * maps,
        axis: Axis::Param("maps"),
        options: "--set patience=10000",
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const MASTER: Id = 0;

type Counts = BTreeMap<String, usize>;
/// A map task, and the worker that has its files.
type Source = (usize, Id);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Task {
    Map(usize),
    Reduce(usize),
}

#[derive(Default)]
struct Node {
    master: Master,
    /// A worker's files, by map task and reduce task.
    files: BTreeMap<(usize, usize), Counts>,
    /// Its task, the counts so far, and the files that it has yet to fetch.
    task: Option<Task>,
    counts: Counts,
    missing: BTreeSet<Source>,
}

#[derive(Default)]
struct Master {
    alive: BTreeSet<Id>,
    running: BTreeMap<Id, Task>,
    /// The workers whose task has taken too long.
    stragglers: BTreeSet<Id>,
    sources: BTreeSet<Source>,
    outputs: BTreeMap<usize, Counts>,
}

#[derive(Clone, Debug)]
enum Message {
    Map(usize, Vec<String>),
    Mapped(usize),
    Reduce(usize, Sources),
    Fetch { map: usize, reduce: usize },
    File { map: usize, reduce: usize, has: Counts },
    Reduced(usize, Counts),
}

#[derive(Clone)]
struct Sources(BTreeSet<Source>);

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Mapped,
    Overdue(Id),
}

enum Fact {
    Assigned,
    Fetched,
    Result(Counts),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let mut node = Self::default();
        if cx.me == MASTER {
            node.master.alive = cx.others().collect::<BTreeSet<_>>();
            node.master.schedule(cx);
        }
        node
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Map(map, words) => {
                self.task = Some(Task::Map(map));
                self.counts = word_counts(words);
                cx.set_within(Timer::Mapped, ms(20), ms(40));
            }
            Message::Mapped(map) => self.master.on_mapped(from, map, cx),
            Message::Reduce(reduce, Sources(sources)) => {
                sources.iter().for_each(|&(map, at)| cx.send(at, Message::Fetch { map, reduce }));
                self.task = Some(Task::Reduce(reduce));
                self.counts.clear();
                self.missing = sources;
            }
            Message::Fetch { map, reduce } => {
                if let Some(has) = self.files.get(&(map, reduce)).cloned() {
                    cx.send(from, Message::File { map, reduce, has });
                }
            }
            Message::File { map, reduce, has } => {
                if self.task == Some(Task::Reduce(reduce)) && self.missing.remove(&(map, from)) {
                    cx.report(Fact::Fetched);
                    for (word, count) in has {
                        *self.counts.entry(word).or_default() += count;
                    }
                    if self.missing.is_empty() {
                        cx.send(MASTER, Message::Reduced(reduce, self.counts.clone()));
                    }
                }
            }
            Message::Reduced(reduce, counts) => self.master.on_reduced(from, reduce, counts, cx),
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match (timer, self.task) {
            (Timer::Mapped, Some(Task::Map(map))) => {
                let reduces = reduces(cx.setup);
                for reduce in 0..reduces {
                    let mut file = self.counts.clone();
                    file.retain(|word, _| partition(word, reduces) == reduce);
                    self.files.insert((map, reduce), file);
                }
                cx.send(MASTER, Message::Mapped(map));
                cx.moment("after-map");
            }
            (Timer::Mapped, _) => {}
            (Timer::Overdue(worker), _) => {
                self.master.stragglers.insert(worker);
                self.master.schedule(cx);
            }
        }
    }

    fn on_down(&mut self, worker: Id, cx: &mut Context<'_, Self>) {
        let master = &mut self.master;
        if !master.alive.remove(&worker) || master.outputs.len() == reduces(cx.setup) {
            return;
        }
        master.running.remove(&worker);
        let files = master.sources.len();
        master.sources.retain(|(_, at)| *at != worker);
        if master.sources.len() < files {
            let lost = count(files - master.sources.len(), "finished map task");
            cx.say(format!("has lost {lost} with {}", cx.name(worker)));
            master.running.retain(|_, task| matches!(task, Task::Map(_)));
        }
        master.schedule(cx);
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me == MASTER {
            card.nodes("busy", self.master.running.keys());
            return card.value("outputs", self.master.outputs.len());
        }
        let task = self.task.map(|task| match task {
            Task::Map(number) => format!("map {number}"),
            Task::Reduce(number) => format!("reduce {number}"),
        });
        card.list("task", task);
        card.value("files", self.files.len());
    }

    fn judge(run: &Run<Self>) -> Finding {
        let expected = word_counts(text(&run.setup));
        let mut result = None;
        let mut assigned = 0;
        let mut fetched = 0;
        for Reported { fact, .. } in &run.facts {
            match fact {
                Fact::Assigned => assigned += 1,
                Fact::Fetched => fetched += 1,
                Fact::Result(counts) => result = Some(counts),
            }
        }
        let Some(result) = result else { return Ok(Seen::stuck("the job never ends")) };
        ensure(*result == expected, || {
            format!("the result is {}, but the text has {}", shown(result), shown(&expected))
        })?;
        let tasks = maps(&run.setup) + reduces(&run.setup);
        let text = format!(
            "the result is the sequential one, after {} of {tasks} tasks",
            count(assigned, "run")
        );
        let seen = if assigned == tasks { Seen::idle(text) } else { Seen::new(text) };
        Ok(seen.with("files fetched", f64::from(fetched)))
    }
}

impl Master {
    fn on_mapped(&mut self, worker: Id, map: usize, cx: &mut Context<'_, Node>) {
        self.running.retain(|at, task| (*at, *task) != (worker, Task::Map(map)));
        if !self.is_done(Task::Map(map)) {
            self.sources.insert((map, worker));
        } else if cx.setup.is("duplicates", "kept") {
            cx.say(format!("keeps a second result of map {map}"));
            self.sources.insert((map, worker));
        } else {
            cx.say(format!("ignores a second result of map {map}"));
        }
        self.schedule(cx);
    }

    fn on_reduced(
        &mut self,
        worker: Id,
        reduce: usize,
        counts: Counts,
        cx: &mut Context<'_, Node>,
    ) {
        self.running.retain(|at, task| (*at, *task) != (worker, Task::Reduce(reduce)));
        // This stands for the atomic rename of the task's output file.
        let is_first = self.outputs.insert(reduce, counts).is_none();
        if is_first && self.outputs.len() == reduces(cx.setup) {
            let result: Counts =
                self.outputs.values().flat_map(Counts::clone).collect::<BTreeMap<_, _>>();
            cx.say(format!("has the result: {}", shown(&result)));
            cx.report(Fact::Result(result));
        }
        self.schedule(cx);
    }

    /// Gives idle workers the tasks that nobody runs, and then those that only stragglers run.
    fn schedule(&mut self, cx: &mut Context<'_, Node>) {
        if self.outputs.len() == reduces(cx.setup) {
            return;
        }
        let mut open: Vec<Task> = (0..maps(cx.setup)).map(Task::Map).collect();
        if open.iter().all(|task| self.is_done(*task)) {
            open = (0..reduces(cx.setup)).map(Task::Reduce).collect();
        }
        let runners =
            |task: Task| self.running.iter().filter(move |(_, it)| **it == task).map(|it| it.0);
        open.retain(|it| !self.is_done(*it) && runners(*it).all(|at| self.stragglers.contains(at)));
        open.sort_by_key(|task| runners(*task).count());
        let idle = self.alive.iter().filter(|worker| !self.running.contains_key(worker));
        for (worker, task) in idle.copied().zip(open).collect::<Vec<_>>() {
            self.assign(worker, task, cx);
        }
    }

    fn assign(&mut self, worker: Id, task: Task, cx: &mut Context<'_, Node>) {
        if let Some((slow, _)) = self.running.iter().find(|(_, it)| **it == task) {
            cx.say(format!("finds {} slow, and starts a backup", cx.name(*slow)));
        }
        self.running.insert(worker, task);
        self.stragglers.remove(&worker);
        cx.report(Fact::Assigned);
        cx.set(Timer::Overdue(worker), ms(cx.setup.number("patience").unwrap_or(100) as u64));
        let message = match task {
            Task::Map(map) => {
                let text = text(cx.setup);
                let border = |map: usize| map * text.len() / maps(cx.setup);
                Message::Map(map, text[border(map)..border(map + 1)].to_vec())
            }
            Task::Reduce(reduce) => Message::Reduce(reduce, Sources(self.sources.clone())),
        };
        cx.send(worker, message);
    }

    fn is_done(&self, task: Task) -> bool {
        match task {
            Task::Map(map) => self.sources.range((map, 0)..(map + 1, 0)).next().is_some(),
            Task::Reduce(reduce) => self.outputs.contains_key(&reduce),
        }
    }
}

fn maps(setup: &Setup) -> usize {
    setup.number("maps").unwrap_or(3)
}

fn reduces(setup: &Setup) -> usize {
    setup.number("reduces").unwrap_or(2)
}

fn text(setup: &Setup) -> Vec<String> {
    let mut words = setup.items("text", Ok).expect("any word will do");
    if words.is_empty() {
        let rng = &mut Rng::new(setup.seed, 0, "text");
        words.extend((0..12).map(|_| ["to", "be", "or", "not"][rng.below(4) as usize]));
    }
    words.into_iter().map(str::to_owned).collect()
}

fn word_counts(words: Vec<String>) -> Counts {
    let mut counts = Counts::new();
    words.into_iter().for_each(|word| *counts.entry(word).or_default() += 1);
    counts
}

/// The reduce task of a word: the paper's `hash(key) mod R`.
fn partition(word: &str, reduces: usize) -> usize {
    word.bytes().map(usize::from).sum::<usize>() % reduces
}

fn shown(counts: &Counts) -> String {
    counts.iter().map(|(word, count)| format!("{word} {count}")).collect::<Vec<_>>().join(", ")
}

impl std::fmt::Debug for Sources {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let workers: Vec<String> = self.0.iter().map(|(_, worker)| format!("p{worker}")).collect();
        write!(f, "from {}", workers.join(", "))
    }
}
