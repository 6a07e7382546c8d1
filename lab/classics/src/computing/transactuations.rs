//! Transactuations (Sengupta, Leesatapornwongsa, Ardekani and Stuardo, "Transactuations: Where
//! Transactions Meet the Physical World", 2019).
//!
//! An app in a home turns the fans on when there is too much CO₂, and notes that, so as not to do
//! it again. If the command is lost, the note is false, and the fans stay off for good. A
//! transaction does not help, because what a device has done cannot be rolled back.
//!
//! A transactuation runs the app only when enough sensors were read within a time window: the
//! *sensing policy*. It commits the app's state only when enough devices have confirmed their
//! commands: the *actuation policy*. Otherwise it fails, and the state stays as it was, although
//! some fans may have switched. One app runs here, so the paper's isolation of apps is left out.

use std::collections::{BTreeMap, BTreeSet};

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "transactuations",
    source: "Sengupta et al. 2019",
    file: file!(),
    claim: "an app's state commits only if its sensors' readings were fresh, and its devices have \
            done what it says",
    promises_progress: false,
    model: Model { timing: Timing::Bounded, fault_window: ms(2_000), ..Model::HARSH },
    excluded: |setup| {
        let is_trusting = setup.is("trust", "fans") || setup.is("trust", "sensors");
        is_trusting.then_some("a hub that trusts silent devices")
    },
    check: |setup| listed(setup).map(drop),
    roles: &["hub", "sensor-1", "fan-1", "sensor-2", "fan-2", "sensor-3", "fan-3"],
    nodes: 3,
    sizes: 3..=7,
    moments: &["after-sensing", "after-switching"],
    params: &[
        Param {
            name: "levels",
            about: "the ppm of CO₂ in each half second, of which 1000 are the limit; \
                    1400,1500,700,600",
            values: Values::List(List::USUAL),
        },
        Param {
            name: "window",
            about: "the milliseconds for which a reading is fresh; 200",
            values: Values::Numbers(1..=10_000),
        },
        Param {
            name: "sensing",
            about: "all sensors must be fresh, or any",
            values: Values::Words(&["all", "any"]),
        },
        Param {
            name: "actuation",
            about: "all fans must confirm, or any",
            values: Values::Words(&["all", "any"]),
        },
        Param {
            name: "trust",
            about: "whose silence the hub overlooks: nobody, fans or sensors",
            values: Values::Words(&["nobody", "fans", "sensors"]),
        },
    ],
    shown: "--partition fan-1@1ms+100ms --crash sensor-1@900ms+300ms",
    broken: "--set trust=fans --partition fan-1@1ms+100ms",
    broken_by: "a command is lost unnoticed, so the app believes that the fan is on",
    cure: "--set trust=nobody",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const HUB: Id = 0;
/// The app runs once in this time, and the air changes as often.
const PERIOD: Duration = ms(500);
/// The time for which the hub waits for the fans.
const PATIENCE: Duration = ms(200);
const LIMIT_PPM: usize = 1_000;
/// So many periods end before the run does.
const LEVELS_MAX: usize = 200;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum Power {
    #[default]
    Off,
    On,
}

#[derive(Default)]
struct Node {
    /// The app's state, or what a fan does. It is on the disk, and so is a fan's number.
    power: Power,
    /// The number of the hub's transactuation, or of the last command that a fan has obeyed.
    number: usize,
    phase: Phase,
    /// The last reading of each sensor, and the devices that have answered in this phase.
    readings: BTreeMap<Id, usize>,
    answered: BTreeSet<Id>,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Phase {
    #[default]
    Resting,
    /// It asked the sensors at this time, so no answer is older.
    Sensing(Time),
    Actuating(Power),
}

#[derive(Clone, Debug)]
enum Message {
    Read { run: usize },
    Level { run: usize, ppm: usize },
    Switch { run: usize, to: Power },
    Done { run: usize },
}

enum Fact {
    Committed(Power),
    /// The app has run with these readings.
    Executed(BTreeMap<Id, usize>),
    Failed,
    Measured(usize),
    Switched(Power),
}

impl Process for Node {
    type Message = Message;
    /// The hub's phase is over.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let (number, power) = cx.saved().unwrap_or_default();
        let mut node = Self { number, power, ..Self::default() };
        if cx.me == HUB {
            node.rest(cx);
        }
        node
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match (message, self.phase) {
            (Message::Read { run }, _) => {
                let levels = levels(cx.setup);
                let ppm = levels[period(cx.now).min(levels.len() - 1)];
                cx.report(Fact::Measured(ppm));
                cx.send(from, Message::Level { run, ppm });
            }
            (Message::Level { run, ppm }, Phase::Sensing(asked))
                if run == self.number && cx.now.since(asked) <= window(cx.setup) =>
            {
                self.readings.insert(from, ppm);
                self.answered.insert(from);
                if self.answered.len() == needed("sensing", sensors(cx.n), cx.setup) {
                    self.readings.retain(|sensor, _| self.answered.contains(sensor));
                    self.execute(cx);
                }
            }
            // A late command must not undo a newer one.
            (Message::Switch { run, to }, _) if run > self.number => {
                self.number = run;
                self.power = to;
                cx.save((self.number, self.power));
                cx.say(format!("turns {to}"));
                cx.report(Fact::Switched(to));
                cx.moment("after-switching");
                cx.send(from, Message::Done { run });
            }
            (Message::Done { run }, Phase::Actuating(power)) if run == self.number => {
                self.answered.insert(from);
                if self.answered.len() == needed("actuation", fans(cx.n), cx.setup) {
                    self.commit(power, cx);
                }
            }
            (Message::Level { .. } | Message::Switch { .. } | Message::Done { .. }, _) => {}
        }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        match self.phase {
            Phase::Resting => {
                self.number = period(cx.now) + 1;
                self.enter(Phase::Sensing(cx.now), window(cx.setup), cx);
                cx.send_to(sensors(cx.n), Message::Read { run: self.number });
            }
            Phase::Sensing(_) if cx.setup.is("trust", "sensors") => self.execute(cx),
            Phase::Sensing(_) => self.fail("too few readings are fresh", cx),
            Phase::Actuating(power) if cx.setup.is("trust", "fans") => self.commit(power, cx),
            Phase::Actuating(_) => self.fail("too few fans have confirmed", cx),
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if !sensors(card.setup.nodes).any(|sensor| sensor == card.me) {
            card.value("power", self.power);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut physical: BTreeMap<Id, Power> = fans(run.n).map(|fan| (fan, Power::Off)).collect();
        let mut fresh = 0;
        let mut commits = 0;
        let mut failures = 0;
        for (index, Reported { at, by, fact }) in run.facts.iter().enumerate() {
            match fact {
                Fact::Committed(power) => {
                    let commit = || format!("the hub commits that the fans are {power}");
                    ensure(fresh >= needed("sensing", sensors(run.n), &run.setup), || {
                        format!("{}, with {}", commit(), count(fresh, "fresh reading"))
                    })?;
                    let switched = physical.values().filter(|it| *it == power).count();
                    ensure(switched >= needed("actuation", fans(run.n), &run.setup), || {
                        format!(
                            "{}, but that is true of {switched} of {}",
                            commit(),
                            physical.len()
                        )
                    })?;
                    commits += 1;
                }
                Fact::Executed(readings) => {
                    let is_fresh = |(sensor, ppm): &(&Id, &usize)| {
                        run.facts[..index].iter().any(|it| {
                            matches!(it.fact, Fact::Measured(measured) if measured == **ppm)
                                && it.by == **sensor
                                && at.since(it.at) <= window(&run.setup)
                        })
                    };
                    fresh = readings.iter().filter(is_fresh).count();
                }
                Fact::Failed => failures += 1,
                Fact::Measured(_) => {}
                Fact::Switched(power) => {
                    physical.insert(*by, *power);
                }
            }
        }
        let text = format!(
            "{}, each true to the sensors and the fans, and {} that left the state as it was",
            count(commits, "commit"),
            count(failures, "failure")
        );
        Ok(if failures == 0 { Seen::idle(text) } else { Seen::new(text) })
    }
}

impl Node {
    /// The app. What it writes is held back until the commit.
    fn execute(&mut self, cx: &mut Context<'_, Self>) {
        cx.report(Fact::Executed(self.readings.clone()));
        let ppm = self.readings.values().max().copied().unwrap_or_default();
        let wanted = if ppm > LIMIT_PPM { Power::On } else { Power::Off };
        if wanted == self.power {
            cx.say(format!("does nothing at {ppm} ppm: its state says that the fans are {wanted}"));
            return self.rest(cx);
        }
        cx.moment("after-sensing");
        self.enter(Phase::Actuating(wanted), PATIENCE, cx);
        cx.send_to(fans(cx.n), Message::Switch { run: self.number, to: wanted });
    }

    fn commit(&mut self, power: Power, cx: &mut Context<'_, Self>) {
        self.power = power;
        cx.save((self.number, self.power));
        cx.say(format!("commits: the fans are {power}"));
        cx.report(Fact::Committed(power));
        self.rest(cx);
    }

    fn fail(&mut self, reason: &str, cx: &mut Context<'_, Self>) {
        cx.say(format!("fails, because {reason}; its state stays {}", self.power));
        cx.report(Fact::Failed);
        self.rest(cx);
    }

    /// Waits for the next period, if there is one.
    fn rest(&mut self, cx: &mut Context<'_, Self>) {
        let next = cx.now.as_millis().div_ceil(PERIOD.as_millis() as u64) as usize;
        let next = next.max(self.number);
        self.enter(Phase::Resting, (Time::ZERO + PERIOD * next as u32).since(cx.now), cx);
        if next >= levels(cx.setup).len() {
            cx.cancel(());
        }
    }

    fn enter(&mut self, phase: Phase, lasts: Duration, cx: &mut Context<'_, Self>) {
        self.phase = phase;
        self.answered.clear();
        cx.set((), lasts);
    }
}

fn sensors(nodes: usize) -> impl Iterator<Item = Id> {
    (1..nodes).step_by(2)
}

fn fans(nodes: usize) -> impl Iterator<Item = Id> {
    (2..nodes).step_by(2)
}

/// How many of these devices a policy asks for.
fn needed(policy: &str, devices: impl Iterator<Item = Id>, setup: &Setup) -> usize {
    if setup.is(policy, "any") { 1 } else { devices.count() }
}

fn window(setup: &Setup) -> Duration {
    ms(setup.number("window").unwrap_or(200) as u64)
}

fn levels(setup: &Setup) -> Vec<usize> {
    let listed = listed(setup).expect("the list was checked");
    if listed.is_empty() { vec![1_400, 1_500, 700, 600] } else { listed }
}

fn listed(setup: &Setup) -> Result<Vec<usize>, Mistake> {
    let levels = setup.items("levels", |item| list::number(item, 1_000_000))?;
    setup
        .require("levels", levels.len() <= LEVELS_MAX, || format!("at most {LEVELS_MAX} levels"))?;
    Ok(levels)
}

/// The number of whole periods before this time.
fn period(time: Time) -> usize {
    (time.as_millis() / PERIOD.as_millis() as u64) as usize
}

impl std::fmt::Display for Power {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if *self == Self::On { "on" } else { "off" })
    }
}
