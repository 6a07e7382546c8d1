//! Aurora's quorums (Verbitski et al., "Amazon Aurora: Design Considerations for High Throughput
//! Cloud-Native Relational Databases", 2017, sections 2.1 and 4).
//!
//! In a large fleet some disk is always broken, and a fire takes a whole zone at once. One copy in
//! each of three zones, with quorums of two, does not survive both together. Aurora has two copies
//! in each zone, writes to four and reads from three. It still writes without a zone, and without a
//! zone and one more node it still finds all that was committed.
//!
//! The database sends only log records. A storage node answers with the number up to which its log
//! has no gap, and the database commits what a write quorum has. A quorum is read only in recovery,
//! which the standby plays here. Gossip between storage nodes, and their repair, are left out.

use std::collections::{BTreeMap, BTreeSet};

use crate::model::two_sides;
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "aurora",
    source: "Verbitski et al. 2017, section 2.1",
    file: file!(),
    claim: "with 4 of 6 copies to write and 3 to read, writes go on without a zone or any two \
            nodes, and a read finds all commits without a zone and one more node",
    safety: "a read finds all that was committed before it",
    progress: "writes commit without two nodes, and reads end without three",
    model: Model {
        links: Links::Cut,
        failures: Failures::Stop(Tolerated::Three),
        spared: FIRST_COPY,
        ..Model::ASYNCHRONOUS
    },
    excluded: |setup| {
        let Quorums { copies, write, read } = Quorums::of(setup);
        ((copies, write, read) != (6, 4, 3)).then_some("other quorums")
    },
    worst_faults: Some(|setup, rng| {
        let Quorums { copies, write, .. } = Quorums::of(setup);
        let before_the_read = INTERVAL * RECORDS as u32 - ms(10);
        two_sides(setup, FIRST_COPY..FIRST_COPY + copies, write, before_the_read, rng)
    }),
    check: |setup| {
        let Quorums { copies, write, read } = Quorums::of(setup);
        [("w", write), ("r", read)].into_iter().try_for_each(|(param, quorum)| {
            setup.require(param, quorum <= copies, || format!("at most the {copies} copies"))
        })
    },
    roles: &["database", "standby", "a1", "b1", "c1", "a2", "b2", "c2"],
    nodes: 8,
    sizes: 8..=8,
    params: &[
        Param {
            name: "copies",
            about: "how many of a1, b1, c1, a2, b2 and c2 keep the log; 6",
            values: Values::Numbers(1..=6),
        },
        Param {
            name: "w",
            about: "the copies that a write waits for; a majority",
            values: Values::Numbers(1..=6),
        },
        Param {
            name: "r",
            about: "the copies that a read waits for; the fewest that meet every write",
            values: Values::Numbers(1..=6),
        },
    ],
    quiet: &["complete", "read"],
    shown: "--crash c1,c2@40ms --crash a1@100ms",
    broken: "--set copies=3 --crash c1,c2@40ms --crash a1@100ms",
    broken_by: "quorums are 2 of 3, and a zone and a node leave one copy, which may be behind",
    cure: "--set copies=6",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const DATABASE: Id = 0;
const STANDBY: Id = 1;
const FIRST_COPY: Id = 2;
const RECORDS: Lsn = 3;
/// The time between two records, and from the last to the read.
const INTERVAL: Duration = ms(60);

/// A log sequence number, from 1. It stands for its record.
type Lsn = usize;

struct Quorums {
    copies: usize,
    write: usize,
    read: usize,
}

#[derive(Default)]
struct Node {
    /// The records that the database has sent, that a storage node has on its disk, or that the
    /// standby has found.
    log: BTreeSet<Lsn>,
    /// For each storage node that has answered, the number up to which its log has no gap.
    complete: BTreeMap<Id, Lsn>,
    committed: Lsn,
}

#[derive(Clone, Debug)]
enum Message {
    Record(Lsn),
    Complete(Lsn),
    Read,
    Log(Vec<Lsn>),
}

#[derive(Clone, Copy, PartialEq)]
enum Fact {
    /// All records up to this one are committed.
    Committed(Lsn),
    Reads,
    Found(Lsn),
}

impl Process for Node {
    type Message = Message;
    /// The database writes its next record, or the standby reads.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        match cx.me {
            DATABASE => cx.set((), Duration::ZERO),
            STANDBY => cx.set((), INTERVAL * RECORDS as u32),
            _ => {}
        }
        Self { log: cx.saved().unwrap_or_default(), ..Self::default() }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        let Quorums { copies, read, .. } = Quorums::of(cx.setup);
        let storage = FIRST_COPY..FIRST_COPY + copies;
        if cx.me == STANDBY {
            cx.say(format!("asks all for their logs, and waits for {read} of {copies}"));
            cx.report(Fact::Reads);
            cx.send_to(storage, Message::Read);
        } else if self.log.len() < RECORDS {
            self.log.insert(self.log.len() + 1);
            cx.save(self.log.clone());
            cx.send_to(storage, Message::Record(self.log.len()));
            cx.set((), INTERVAL);
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        let Quorums { copies, write, read } = Quorums::of(cx.setup);
        match message {
            Message::Record(lsn) => {
                self.log.insert(lsn);
                cx.save(self.log.clone());
                cx.send(from, Message::Complete(self.without_gap()));
            }
            Message::Complete(lsn) => {
                let known = self.complete.entry(from).or_default();
                *known = lsn.max(*known);
                while let Some(holders) = self.quorum_with(self.committed + 1, write) {
                    self.committed += 1;
                    let names = cx.setup.names(holders, ", ");
                    cx.say(format!("commits {}: {write} of {copies}, {names}", self.committed));
                    cx.report(Fact::Committed(self.committed));
                }
            }
            Message::Read => cx.send(from, Message::Log(self.log.iter().copied().collect())),
            Message::Log(records) if self.complete.len() < read => {
                self.log.extend(records);
                self.complete.insert(from, self.without_gap());
                if self.complete.len() == read {
                    cx.say(format!("has found the log up to {}", self.without_gap()));
                    cx.report(Fact::Found(self.without_gap()));
                }
            }
            Message::Log(_) => {}
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.list("records", &self.log);
        if card.me == DATABASE {
            card.value("committed", self.committed);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let Quorums { copies, read, .. } = Quorums::of(&run.setup);
        let mut committed = 0;
        let mut due = 0;
        let mut found = None;
        for Reported { fact, .. } in &run.facts {
            match *fact {
                Fact::Committed(lsn) => committed = lsn,
                Fact::Reads => due = committed,
                Fact::Found(lsn) => found = Some(lsn),
            }
        }
        // Nothing fills the gap in the log of a node that was cut off, so it counts as lost.
        let cut_off = run.setup.faults.partitions.iter().flat_map(|it| it.nodes.iter().copied());
        let lost: BTreeSet<Id> = run.crashes().iter().map(|it| it.node).chain(cut_off).collect();
        let without = if lost.is_empty() {
            "with all nodes".to_owned()
        } else {
            format!("without {}", run.setup.names(lost.iter().copied(), ", "))
        };
        let Some(found) = found else {
            let text = format!("{without}, no read gets {read} of {copies} answers");
            let is_excused = lost.len() > 3 && !run.setup.faults.partitions.is_empty();
            return Ok(if is_excused { Seen::idle(text) } else { Seen::stuck(text) });
        };
        ensure(found >= due, || {
            format!("record {due} was committed, but a later read finds the log only up to {found}")
        })?;
        let commits = format!("{without}, {committed} of {RECORDS} records commit");
        if committed < RECORDS && lost.len() <= 2 {
            return Ok(Seen::stuck(commits));
        }
        let text = format!("{commits}, and the read finds the {due} that had committed before it");
        Ok(if lost.is_empty() { Seen::idle(text) } else { Seen::new(text) })
    }
}

impl Node {
    /// The paper's segment complete LSN.
    fn without_gap(&self) -> Lsn {
        self.log.iter().zip(1..).take_while(|(lsn, expected)| **lsn == *expected).count()
    }

    /// The storage nodes that have all records up to this one, if they are a write quorum.
    fn quorum_with(&self, lsn: Lsn, write: usize) -> Option<Vec<Id>> {
        let holders = self.complete.iter().filter(|(_, complete)| **complete >= lsn);
        let holders: Vec<Id> = holders.map(|(node, _)| *node).collect();
        (holders.len() >= write).then_some(holders)
    }
}

impl Quorums {
    fn of(setup: &Setup) -> Self {
        let copies = setup.number("copies").unwrap_or(6);
        let write = setup.number("w").unwrap_or(copies / 2 + 1);
        let read = setup.number("r").unwrap_or(copies.saturating_sub(write) + 1);
        Self { copies, write, read }
    }
}
