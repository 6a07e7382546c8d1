//! SWIM (Das, Gupta and Motivala, "SWIM: Scalable Weakly-consistent Infection-style Process Group
//! Membership Protocol", 2002, sections 3.1 and 4.1).
//!
//! In each period, a member pings one other at random. If no answer comes, it asks three others to
//! ping for it, so that one bad link accuses nobody. If the period ends without an answer, the
//! member is declared failed, and the news rides on later pings and answers like an infection.
//! Neither a member's load nor the time until somebody notices grows with the group. The paper's
//! suspicion (section 4.2), which lets a live member refute, is left out.
//!
//! Here each message has all known failures, where the paper repeats each of them only λ log n
//! times.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "swim",
    source: "Das, Gupta and Motivala 2002",
    file: file!(),
    claim: "all learn of each crash and accuse no live member, with a load and a time to notice \
            that do not grow with the group",
    safety: "no live member is accused",
    progress: "all learn of each crash",
    model: Model { failures: Failures::Stop(Tolerated::Minority), ..Model::SYNCHRONOUS },
    nodes: 5,
    sizes: 3..=256,
    until: PERIOD.saturating_mul(25),
    shown: "--crash last",
    broken: "--loss 40%",
    broken_by: "so much is lost that the direct and all indirect pings fail",
    costs: &[
        Cost {
            figure: "periods until a crash is noticed",
            formula: "1 / (1 − (1 − 1/(n − 1))ⁿ⁻¹), which stays below e / (e − 1)",
            theory: |n| 1.0 / (1.0 - libm::pow(1.0 - 1.0 / (n - 1.0), n - 1.0)),
            bound: Bound::About(0.0),
            options: "--crash last",
            seeds: 100,
            ..SIZES
        },
        Cost {
            figure: "messages a member and period",
            formula: "2",
            theory: |_| 2.0,
            bound: Bound::About(0.03),
            ..SIZES
        },
    ],
    run: simulate::<Member>,
    ..Classic::USUAL
};

const SIZES: Cost = Cost { values: &[4, 16, 64], ..Cost::EXACT };
/// The paper's T′: at least three round trips.
const PERIOD: Duration = DELAY_MAX.saturating_mul(7);
/// The paper's k.
const HELPERS: usize = 3;

#[derive(Default)]
struct Member {
    failed: BTreeSet<Id>,
    /// The member that was pinged in this period, until it answers.
    target: Option<Id>,
}

#[derive(Clone, Copy, Debug)]
enum Probe {
    Ping,
    Ack,
    PingReq(Id),
    PingFor(Id),
    AckFor(Id),
    AckOf(Id),
}

/// A probe, and the failures that its sender knows.
#[derive(Clone)]
struct Message(Probe, Vec<Id>);

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    NoAnswer,
    Period,
}

impl Process for Member {
    type Message = Message;
    type Timer = Timer;
    /// The member declares this one failed.
    type Fact = Id;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        cx.set(Timer::Period, ms(1));
        Self::default()
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        let mut members: Vec<Id> = cx
            .others()
            .filter(|it| !self.failed.contains(it) && Some(*it) != self.target)
            .collect();
        match (timer, self.target) {
            (Timer::NoAnswer, None) => {}
            (Timer::NoAnswer, Some(target)) => {
                cx.say(format!("gets no answer from {}, and asks others", cx.name(target)));
                cx.rng.shuffle(&mut members);
                members
                    .into_iter()
                    .take(HELPERS)
                    .for_each(|helper| self.send(helper, Probe::PingReq(target), cx));
            }
            (Timer::Period, silent) => {
                if let Some(silent) = silent.filter(|silent| self.failed.insert(*silent)) {
                    cx.say(format!("declares {} failed", cx.name(silent)));
                    cx.report(silent);
                }
                self.target = cx.rng.pick(&members).copied();
                self.target.into_iter().for_each(|target| self.send(target, Probe::Ping, cx));
                cx.set(Timer::NoAnswer, 2 * DELAY_MAX + ms(1));
                cx.set(Timer::Period, PERIOD);
            }
        }
    }

    fn on_message(
        &mut self,
        from: Id,
        Message(probe, failed): Message,
        cx: &mut Context<'_, Self>,
    ) {
        for news in failed.into_iter().filter(|member| self.failed.insert(*member)) {
            cx.say(format!("hears from {} that {} has failed", cx.name(from), cx.name(news)));
        }
        match probe {
            Probe::Ping => self.send(from, Probe::Ack, cx),
            Probe::Ack => _ = self.target.take_if(|target| *target == from),
            Probe::PingReq(target) => self.send(target, Probe::PingFor(from), cx),
            Probe::PingFor(asker) => self.send(from, Probe::AckFor(asker), cx),
            Probe::AckFor(asker) => self.send(asker, Probe::AckOf(from), cx),
            Probe::AckOf(answering) => _ = self.target.take_if(|target| *target == answering),
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.nodes("probing", &self.target);
        card.nodes("failed", &self.failed);
    }

    fn judge(run: &Run<Self>) -> Finding {
        if let Some(Reported { by, fact: accused, .. }) =
            run.facts.iter().find(|report| !run.has_crashed(report.fact, report.at))
        {
            return Err(format!(
                "{} declares {} failed, which is alive",
                run.name(*by),
                run.name(*accused)
            ));
        }
        if let Some((id, _)) =
            run.correct().find(|(_, member)| member.failed.len() < run.crashes().len())
        {
            return Ok(Seen::stuck(format!(
                "{} has not heard of a crash after {}",
                run.name(id),
                span(CLASSIC.until)
            )));
        }
        let load = run.messages() as f64 / run.n as f64 / CLASSIC.until.div_duration_f64(PERIOD);
        let Some((noticed, crash)) = run.facts.first().zip(run.crashes().first()) else {
            return Ok(Seen::new(format!(
                "nobody is accused, for {load:.1} messages a member and period"
            ))
            .with(CLASSIC.costs[1].figure, load));
        };
        let periods = noticed.at.since(crash.at).div_duration_f64(PERIOD).round();
        let text = format!(
            "a crash is noticed after {}, and all hear of it; nobody else is accused",
            count(periods as usize, "period")
        );
        Ok(Seen::new(text).with(CLASSIC.costs[0].figure, periods))
    }
}

impl Member {
    fn send(&self, to: Id, probe: Probe, cx: &mut Context<'_, Self>) {
        cx.send(to, Message(probe, self.failed.iter().copied().collect()));
    }
}

impl std::fmt::Debug for Message {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.1.is_empty() {
            self.0.fmt(f)
        } else {
            write!(f, "{:?}, failed {:?}", self.0, self.1)
        }
    }
}
