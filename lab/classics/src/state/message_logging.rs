//! Pessimistic message logging (Borg, Baumbach and Glazer, "A Message System Supporting Fault
//! Tolerance", 1983; Elnozahy et al. 2002, section 4.2).
//!
//! A node writes each message to its disk before it handles it. After a crash, it takes its last
//! checkpoint and handles the logged messages again, in their order. It then has exactly the state
//! that it has lost, so nobody else goes back, and checkpoints need no coordination. This assumes
//! that the messages are all that is not determined: a node that looks at the clock ends up
//! elsewhere.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "message-logging",
    source: "Borg, Baumbach and Glazer 1983; Elnozahy et al. 2002, section 4.2",
    file: file!(),
    claim: "a node that logs its messages recovers exactly the state that it had, and nobody else \
            rolls back",
    model: Model { fault_window: ms(100), ..Model::HARSH },
    excluded: |setup| setup.is("steps", "timed").then_some("steps that are not deterministic"),
    params: &[Param {
        name: "steps",
        about: "deterministic, or timed: they depend on the clock",
        values: Values::Words(&["deterministic", "timed"]),
    }],
    nodes: 3,
    moments: &["after-log"],
    shown: "--crash p1@60ms+20ms",
    broken: "--crash p1@60ms+20ms --set steps=timed",
    broken_by: "the steps depend on the clock, which the log does not have",
    cure: "--set steps=deterministic",
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// The log is replaced by a checkpoint when it is this long.
const LOG_MAX: usize = 4;

struct Node {
    /// It depends on all messages so far, and on their order.
    state: u64,
    stable: Stable,
}

#[derive(Clone, Debug, Default)]
struct Stable {
    checkpoint: u64,
    log: Vec<Work>,
}

#[derive(Clone, Copy, Debug)]
struct Work(u64);

enum Fact {
    Reached(u64),
    Recovered(u64),
}

impl Process for Node {
    type Message = Work;
    type Timer = usize;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        (0..5).for_each(|timer| cx.set_within(timer, ms(1), ms(80)));
        let stable: Stable = cx.saved().unwrap_or_default();
        let state = stable.log.iter().fold(stable.checkpoint, |state, work| step(state, *work, cx));
        if cx.now > Time::ZERO {
            let log = count(stable.log.len(), "logged message");
            cx.say(format!(
                "goes from its checkpoint {} through {log} to state {state}",
                stable.checkpoint
            ));
            cx.report(Fact::Recovered(state));
        }
        Self { state, stable }
    }

    /// Other nodes come to depend on this one's state.
    fn on_timer(&mut self, _: usize, cx: &mut Context<'_, Self>) {
        let to = cx.any_other();
        cx.send(to, Work(self.state));
    }

    fn on_message(&mut self, _: Id, work: Work, cx: &mut Context<'_, Self>) {
        if self.stable.log.len() == LOG_MAX {
            cx.say("takes a checkpoint, and empties its log");
            self.stable = Stable { checkpoint: self.state, log: Vec::new() };
        }
        self.stable.log.push(work);
        cx.save(self.stable.clone());
        self.state = step(self.state, work, cx);
        cx.report(Fact::Reached(self.state));
        cx.moment("after-log");
        cx.say(format!("logs it, and goes to state {}", self.state));
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("state", self.state);
        card.value("checkpoint", self.stable.checkpoint);
        card.value("logged", self.stable.log.len());
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut states = vec![0; run.n];
        let mut recovered = Vec::new();
        for Reported { by, fact, .. } in &run.facts {
            match *fact {
                Fact::Reached(state) => states[*by] = state,
                Fact::Recovered(state) => {
                    let text = format!("{} recovers state {state}", run.name(*by));
                    ensure(state == states[*by], || {
                        format!("{text}, but was in state {}", states[*by])
                    })?;
                    recovered.push(text);
                }
            }
        }
        Ok(if recovered.is_empty() {
            Seen::idle("nobody has had to recover")
        } else {
            Seen::new(recovered.join(", ") + ", as before the crash")
        })
    }
}

fn step(state: u64, Work(input): Work, cx: &Context<'_, Node>) -> u64 {
    let clock = if cx.setup.is("steps", "timed") { cx.now.as_millis() } else { 0 };
    (state * 31 + input + 7 + clock) % 1_000
}
