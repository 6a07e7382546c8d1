//! Spanner's commit wait (Corbett et al., "Spanner: Google's Globally-Distributed Database", 2012,
//! sections 3 and 4.1.2).
//!
//! TrueTime gives a server no instant, but an interval of 2ε in which the true time lies. A leader
//! stamps a transaction with the interval's latest time, which is not in the past. It then keeps
//! the commit secret until the interval's earliest time is beyond the stamp, which then is in the
//! past. Whatever begins after that, at any leader, gets a later stamp.
//!
//! Alice and Bob take turns, and tell each other outside the database. Each transaction has one
//! leader; locks, Paxos and two-phase commit are left out. The paper's ε is 1 to 7 ms. Here it is
//! larger, so that the clocks differ by more than the messages take.

use synod_machine::Rng;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "spanner",
    source: "Corbett et al. 2012, section 4.1.2",
    file: file!(),
    claim: "if no clock is off by more than ε, a transaction that begins after another has \
            committed gets a later timestamp",
    promises_progress: false,
    model: Model { spared: CLIENTS, fault_window: ms(2_000), ..Model::HARSH },
    excluded: |setup| {
        let is_beyond = error_max_ms(setup) > epsilon_ms(setup) || setup.faults.drift > 0.0;
        (is_beyond.then_some("an error beyond ε"))
            .or(setup.is("commit-wait", "off").then_some("commits without the wait"))
    },
    roles: &["alice", "bob"],
    sizes: 4..=50,
    params: &[
        Param {
            name: "epsilon",
            about: "the error that TrueTime admits, in milliseconds; 200",
            values: Values::Numbers(0..=1_000),
        },
        Param {
            name: "error",
            about: "the milliseconds by which p2's clock is ahead and p3's behind; epsilon",
            values: Values::Numbers(0..=1_000),
        },
        Param { name: "commit-wait", about: "on, or off", values: Values::Words(&["on", "off"]) },
    ],
    broken: "--set commit-wait=off",
    broken_by: "there is no commit wait, so a leader with a slow clock stamps the next transaction \
                earlier; --set error=400, which is beyond ε, does that despite the wait",
    costs: &[Cost {
        figure: "commit wait in ms",
        formula: "2ε",
        theory: |epsilon| 2.0 * epsilon,
        bound: Bound::About(0.01),
        axis: Axis::Param("epsilon"),
        values: &[1, 4, 7, 50],
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const CLIENTS: usize = 2;
const TRANSACTIONS: usize = 4;
/// A client gives its transaction up after this time.
const PATIENCE: Duration = ms(3_000);

/// A transaction, by its number from 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Tx(usize);

/// A time on some clock, in microseconds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Timestamp(i64);

/// What `TT.now()` returns.
struct Interval {
    earliest: Timestamp,
    latest: Timestamp,
}

struct Node {
    /// How far a leader's clock is ahead of the true time. It does not know that.
    error_us: i64,
    /// A leader's transactions in their commit wait, with their clients.
    waiting: BTreeMap<Tx, (Id, Timestamp)>,
    /// The transaction that a client waits for.
    open: Option<Tx>,
}

#[derive(Clone, Debug)]
enum Message {
    Commit(Tx),
    Committed(Tx, Timestamp),
    YourTurn(Tx),
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Begin,
    CommitWait(Tx),
    GiveUp,
}

#[derive(Clone, Copy, PartialEq)]
enum Step {
    Begun,
    Stamped,
    Released,
    Committed(Timestamp),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = (Tx, Step);

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me == 0 {
            cx.set(Timer::Begin, ms(400));
        }
        let most = 1_000 * error_max_ms(cx.setup) as i64;
        let error_us = match cx.me {
            2 => most,
            3 => -most,
            me => {
                Rng::new(cx.setup.seed, me as u64, "error").below(2 * most as u64 + 1) as i64 - most
            }
        };
        Self { error_us, waiting: BTreeMap::new(), open: None }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Commit(tx) => self.on_commit(from, tx, cx),
            Message::Committed(tx, stamp) => {
                cx.report((tx, Step::Committed(stamp)));
                if self.open == Some(tx) {
                    self.pass_turn(cx);
                }
            }
            Message::YourTurn(tx) => self.begin(tx, cx),
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Begin => self.begin(Tx(1), cx),
            Timer::CommitWait(tx) => {
                let Some((client, stamp)) = self.waiting.remove(&tx) else { return };
                let Interval { earliest, latest } = self.true_time(cx);
                cx.say(format!("reads [{earliest:?}, {latest:?}], so {stamp:?} has passed"));
                cx.report((tx, Step::Released));
                cx.send(client, Message::Committed(tx, stamp));
            }
            Timer::GiveUp => {
                cx.say("gives up");
                self.pass_turn(cx);
            }
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let when = |tx, step| run.facts.iter().find(|it| it.fact == (tx, step)).map(|it| it.at);
        let committed = run.facts.iter().filter_map(|it| match it.fact {
            (tx, Step::Committed(stamp)) => Some((tx, stamp, it.at)),
            (_, Step::Begun | Step::Stamped | Step::Released) => None,
        });
        let committed: Vec<(Tx, Timestamp, Time)> = committed.collect();
        let wait = |tx| Some(when(tx, Step::Released)?.since(when(tx, Step::Stamped)?));
        let mut saved_by_wait = 0;
        for &(first, first_stamp, ended) in &committed {
            let later = committed.iter().filter(|(tx, ..)| when(*tx, Step::Begun) >= Some(ended));
            for &(second, second_stamp, _) in later {
                ensure(first_stamp < second_stamp, || {
                    format!(
                        "{second:?} begins after {first:?} has committed, but its timestamp \
                         {second_stamp:?} is not after {first_stamp:?}"
                    )
                })?;
                let wait_us = wait(first).unwrap_or_default().as_micros() as i64;
                saved_by_wait += usize::from(second_stamp.0 - first_stamp.0 <= wait_us);
            }
        }
        let longest = committed.iter().filter_map(|(tx, ..)| wait(*tx)).max().unwrap_or_default();
        let text = format!(
            "the timestamps of {} follow their real order; {} would not without commit waits of \
             up to {}",
            count(committed.len(), "transaction"),
            count(saved_by_wait, "pair"),
            span(longest)
        );
        let seen = if saved_by_wait == 0 { Seen::idle(text) } else { Seen::new(text) };
        Ok(seen.with("commit wait in ms", longest.as_secs_f64() * 1e3))
    }
}

impl Node {
    fn true_time(&self, cx: &Context<'_, Self>) -> Interval {
        let clock = (cx.now.0 / 1_000) as i64 + self.error_us;
        let epsilon = 1_000 * epsilon_ms(cx.setup) as i64;
        Interval { earliest: Timestamp(clock - epsilon), latest: Timestamp(clock + epsilon) }
    }

    fn on_commit(&mut self, client: Id, tx: Tx, cx: &mut Context<'_, Self>) {
        // The rule "Start": the stamp is no less than `TT.now().latest`.
        let Interval { earliest, latest: stamp } = self.true_time(cx);
        cx.say(format!("reads [{earliest:?}, {stamp:?}], and stamps {tx:?} with {stamp:?}"));
        cx.report((tx, Step::Stamped));
        if cx.setup.is("commit-wait", "off") {
            return cx.send(client, Message::Committed(tx, stamp));
        }
        // The rule "Commit Wait": nobody sees the commit until `TT.after(stamp)`.
        self.waiting.insert(tx, (client, stamp));
        cx.set(Timer::CommitWait(tx), Duration::from_micros(stamp.0.abs_diff(earliest.0) + 1));
    }

    fn begin(&mut self, tx: Tx, cx: &mut Context<'_, Self>) {
        self.open = Some(tx);
        cx.report((tx, Step::Begun));
        cx.send(CLIENTS + (tx.0 - 1) % (cx.n - CLIENTS), Message::Commit(tx));
        cx.set(Timer::GiveUp, PATIENCE);
    }

    fn pass_turn(&mut self, cx: &mut Context<'_, Self>) {
        cx.cancel(Timer::GiveUp);
        if let Some(Tx(number)) = self.open.take().filter(|tx| tx.0 < TRANSACTIONS) {
            cx.send(1 - cx.me, Message::YourTurn(Tx(number + 1)));
        }
    }
}

fn epsilon_ms(setup: &Setup) -> usize {
    setup.number("epsilon").unwrap_or(200)
}

fn error_max_ms(setup: &Setup) -> usize {
    setup.number("error").unwrap_or(epsilon_ms(setup))
}

impl std::fmt::Debug for Tx {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "t{}", self.0)
    }
}

impl std::fmt::Debug for Timestamp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:.1}", self.0 as f64 / 1e3)
    }
}
