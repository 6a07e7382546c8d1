//! Election by a lease (Gray and Cheriton, "Leases: An Efficient Fault-Tolerant Mechanism for
//! Distributed File Cache Consistency", 1989), as it is done with etcd. The paper's leases are for
//! caches.
//!
//! A store grants one lease for a term, and its holder leads. The leader renews it, and otherwise
//! the store grants it to another node when the term is over. The leader counts the term from
//! before it has asked, so it gives up first, even if it is cut off. Before each write it checks
//! that a margin of the term is left. But no check helps against a longer pause just after it.
//! Only fencing does: each leader gets a higher token, and the store refuses older ones.
//!
//! The store stands for a replicated service, and does not fail.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "lease-election",
    source: "Gray and Cheriton 1989; the elections of etcd",
    file: file!(),
    claim: "there is one leader at a time: once a node leads, no earlier leader's write takes \
            effect",
    promises_progress: false,
    model: Model {
        links: Links::Lossy,
        failures: Failures::Stop(Tolerated::AllButOne),
        spared: 1,
        fault_window: ms(1_500),
        ..Model::BOUNDED
    },
    // Tokens need no clock.
    wider_model: |setup| {
        setup
            .is("fencing", "on")
            .then_some(Model { timing: Timing::Asynchronous, ..setup.classic.model })
    },
    excluded: |setup| {
        let paused = |node| -> Duration {
            let pauses = setup.faults.pauses.iter().filter(|it| it.nodes.contains(&node));
            pauses.filter_map(|pause| pause.lasts).sum()
        };
        let longest = (1..setup.nodes).map(paused).max().unwrap_or_default();
        let is_late = (longest + setup.faults.delay.max).max(MARGIN) > margin(setup);
        (is_late && !setup.is("fencing", "on")).then_some("pauses and delays beyond the margin")
    },
    worst_faults: Some(|setup, _| late_write(setup)),
    params: &[
        Param {
            name: "term",
            about: "the milliseconds for which a lease is granted; 3000",
            values: Values::Numbers(100..=60_000),
        },
        Param {
            name: "margin",
            about: "the milliseconds of the term that must be left for a write; 1250",
            values: Values::Numbers(0..=60_000),
        },
        Param {
            name: "fencing",
            about: "off, or on: the store refuses writes with an old token",
            values: Values::Words(&["off", "on"]),
        },
    ],
    check: |setup| {
        setup.require("term", term(setup) > margin(setup), || {
            format!("more than the `margin` of {} ms, or nobody writes", margin(setup).as_millis())
        })
    },
    roles: &["store"],
    nodes: 3,
    sizes: 3..=100,
    until: ms(4_500),
    moments: &["after-check", "after-late-check"],
    shown: "--partition p1@500ms+2900ms",
    broken: "--pause p1@after-check+3500ms",
    broken_by: "the leader pauses between its check and its write, for longer than its lease",
    cure: "--set fencing=on",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const STORE: Id = 0;

#[derive(Default)]
struct Node {
    /// The lease as the store has granted it, on its disk, or as its holder counts it.
    lease: Option<Lease>,
    /// When this candidate has last asked for the lease, and how often it has asked.
    asked_at: Time,
    request: usize,
}

#[derive(Clone, Copy, Debug)]
struct Lease {
    holder: Id,
    token: usize,
    ends: Time,
}

#[derive(Clone, Debug)]
enum Message {
    Acquire { request: usize },
    Granted { request: usize, token: usize },
    Taken { left: Duration },
    Write { token: usize },
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    /// Check the lease, and ask for it.
    Tick,
    /// The write is a step of its own, so that a pause can come between the check and it.
    Write { token: usize },
}

enum Fact {
    Leads {
        token: usize,
    },
    /// The store has carried out a write of this node.
    Written(Id),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me != STORE {
            cx.set(Timer::Tick, ms(50) * (cx.me - 1) as u32);
        }
        // Requests are numbered on from the clock, so a restart does not repeat a number.
        Self { lease: cx.saved(), request: cx.now.as_millis() as usize, ..Self::default() }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Tick => {
                self.check_and_write(cx);
                self.asked_at = cx.now;
                self.request += 1;
                cx.send(STORE, Message::Acquire { request: self.request });
                cx.set(Timer::Tick, term(cx.setup) / 3);
            }
            Timer::Write { token } => {
                if self.lease.is_some_and(|lease| lease.ends <= cx.now) {
                    cx.say("writes, unaware that its lease has ended since it has checked");
                }
                cx.send(STORE, Message::Write { token });
            }
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Acquire { request } => self.on_acquire(from, request, cx),
            Message::Granted { request, token } => {
                let ends = self.asked_at + term(cx.setup);
                if request != self.request || ends <= cx.now {
                    return;
                }
                let old = self.lease.replace(Lease { holder: cx.me, token, ends });
                cx.report(Fact::Leads { token });
                if old.is_none_or(|old| old.token != token) {
                    cx.say(format!("leads, until {} unless it renews", clock(ends)));
                    self.check_and_write(cx);
                }
            }
            Message::Taken { left } => cx.set(Timer::Tick, left),
            Message::Write { token } => {
                let is_old = self.lease.is_some_and(|lease| token < lease.token);
                if is_old && cx.setup.is("fencing", "on") {
                    return cx.say(format!("refuses the write: token {token} is old"));
                }
                if is_old {
                    cx.say("carries out the write of a former leader");
                }
                cx.report(Fact::Written(from));
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.nodes("lease of", self.lease.as_ref().map(|lease| &lease.holder));
        card.list("token", self.lease.map(|lease| lease.token));
    }

    fn judge(run: &Run<Self>) -> Finding {
        // Who has come to lead, and when.
        let mut leaders: Vec<(Id, Time)> = Vec::new();
        let mut newest = 0;
        for &Reported { at, by, ref fact } in &run.facts {
            match (fact, leaders.last()) {
                // A node with a slow clock may accept a grant that the store has replaced.
                (Fact::Leads { token }, _) if *token < newest => {}
                (Fact::Leads { token }, last) => {
                    newest = *token;
                    if last.is_none_or(|(leader, _)| *leader != by) {
                        leaders.push((by, at));
                    }
                }
                (Fact::Written(writer), Some((leader, since))) if writer != leader => {
                    return Err(format!(
                        "two leaders: {} writes at {}, but {} has led since {}",
                        run.name(*writer),
                        clock(at),
                        run.name(*leader),
                        clock(*since)
                    ));
                }
                (Fact::Written(_), _) => {}
            }
        }
        let reigns: Vec<String> = leaders
            .iter()
            .map(|(leader, since)| format!("{} leads from {}", run.name(*leader), clock(*since)))
            .collect();
        Ok(if reigns.len() < 2 {
            Seen::idle("the leader has never changed")
        } else {
            Seen::new(reigns.join(", ") + ", and no earlier leader's write takes effect")
        })
    }
}

impl Node {
    fn on_acquire(&mut self, candidate: Id, request: usize, cx: &mut Context<'_, Self>) {
        let token = match self.lease {
            Some(Lease { holder, token, ends }) if cx.now < ends => {
                if holder != candidate {
                    let left = ms(ends.since(cx.now).as_millis() as u64);
                    return cx.send(candidate, Message::Taken { left });
                }
                token
            }
            Some(Lease { holder, token, ends }) => {
                cx.say(format!(
                    "finds that the lease of {} ended at {}",
                    cx.name(holder),
                    clock(ends)
                ));
                token + 1
            }
            None => 1,
        };
        let lease = Lease { holder: candidate, token, ends: cx.now + term(cx.setup) };
        self.lease = Some(lease);
        cx.save(lease);
        cx.send(candidate, Message::Granted { request, token });
    }

    fn check_and_write(&mut self, cx: &mut Context<'_, Self>) {
        let Some(Lease { token, ends, .. }) = self.lease else { return };
        if cx.now + margin(cx.setup) < ends {
            cx.moment("after-check");
            if ends <= cx.now + term(cx.setup) / 2 {
                cx.moment("after-late-check");
            }
            cx.set(Timer::Write { token }, ms(0));
        } else {
            cx.say(format!("stops writing: its lease is good only until {}", clock(ends)));
            self.lease = None;
        }
    }
}

/// The worst faults, as options: the leader's renewals are lost, and it pauses after its last
/// check. If the margin is too small, an earlier pause puts that check at the margin's very edge.
fn late_write(setup: &Setup) -> String {
    let term_ms = term(setup).as_millis();
    let cut =
        |lasts_ms| format!("--partition p1@{}ms+{lasts_ms}ms --delay 2ms..250ms", term_ms / 6);
    if margin(setup) >= MARGIN {
        return cut(term_ms) + " --pause p1@after-late-check+1s";
    }
    let check_ms = (term_ms - margin(setup).as_millis()).saturating_sub(1);
    format!(
        "{} --pause p1@{}ms+1s --pause p1@after-late-check+1s",
        cut((check_ms + 10).saturating_sub(term_ms / 6)),
        check_ms.saturating_sub(1_000)
    )
}

fn term(setup: &Setup) -> Duration {
    ms(setup.number("term").unwrap_or(3_000) as u64)
}

fn margin(setup: &Setup) -> Duration {
    setup.number("margin").map_or(MARGIN, |millis| ms(millis as u64))
}

/// The longest pause and the longest delay of the model.
const MARGIN: Duration = ms(1_250);

fn clock(time: Time) -> String {
    span(time.since(Time::ZERO))
}
