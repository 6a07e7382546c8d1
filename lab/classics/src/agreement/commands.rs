//! What the three attempts at state replication before Paxos share: two clients whose commands do
//! not commute, and the check that all servers execute them in one order.

use std::fmt::{self, Debug};

use crate::prelude::*;

pub(super) const SAFETY: &str = "no two servers execute commands in different orders";
pub(super) const PROGRESS: &str = "each client that is up gets its command executed by all";

pub(super) const X: Param =
    Param { name: "x", about: "the value at the start; 5", values: Values::Numbers(0..=1_000) };
pub(super) const ADD: Param =
    Param { name: "add", about: "what alice adds to x; 1", values: Values::Numbers(0..=1_000) };
pub(super) const TIMES: Param = Param {
    name: "times",
    about: "by what bob multiplies x; 2",
    values: Values::Numbers(0..=1_000),
};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Command {
    Add(usize),
    Multiply(usize),
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Fact {
    /// The client is done with its command.
    Completed(Command),
    Executed(Command),
    Submitted(Command),
}

/// A server's state.
#[derive(Default)]
pub(super) struct Replica(Vec<Command>);

impl Command {
    /// The command of a client.
    pub(super) fn of(client: Id, setup: &Setup) -> Self {
        if setup.name(client) == "alice" {
            Self::Add(setup.number("add").unwrap_or(1))
        } else {
            Self::Multiply(setup.number("times").unwrap_or(2))
        }
    }
}

impl Replica {
    pub(super) fn execute<P>(&mut self, command: Command, cx: &mut Context<'_, P>)
    where
        P: Process<Fact = Fact>,
    {
        self.0.push(command);
        cx.say(format!("executes {command:?}: x is {}", x_after(&self.0, cx.setup)));
        cx.report(Fact::Executed(command));
    }

    pub(super) fn show(&self, card: &mut Card<'_>) {
        card.role("server");
        card.value("x", x_after(&self.0, card.setup));
    }
}

/// Checks that no two servers differ in what they execute first or second, and returns the longest
/// sequence.
pub(super) fn check_order<P: Process<Fact = Fact>>(run: &Run<P>) -> Result<Vec<Command>, String> {
    let mut sequences: BTreeMap<Id, Vec<Command>> = BTreeMap::new();
    for report in &run.facts {
        if let Fact::Executed(command) = report.fact {
            sequences.entry(report.by).or_default().push(command);
        }
    }
    let Some((server, longest)) = sequences.iter().max_by_key(|(_, it)| it.len()) else {
        return Ok(Vec::new());
    };
    if let Some((other, differing)) = sequences.iter().find(|(_, it)| !longest.starts_with(it)) {
        return Err(format!(
            "the servers differ: {} executes {}; {} executes {}",
            run.name(*other),
            describe(differing, &run.setup),
            run.name(*server),
            describe(longest, &run.setup)
        ));
    }
    Ok(longest.clone())
}

/// What is left undone at the end: a client that is up still waits, or a server that is up lacks
/// a command that is completed or that another has executed.
pub(super) fn unfinished<P: Process<Fact = Fact>>(
    run: &Run<P>,
    is_server: fn(Id) -> bool,
) -> Option<String> {
    let has = |node, fact| run.facts.iter().any(|it| it.by == node && it.fact == fact);
    let up: Vec<Id> = run.correct().map(|(id, _)| id).collect();
    run.facts.iter().find_map(|report| match report.fact {
        Fact::Submitted(command) => (up.contains(&report.by)
            && !has(report.by, Fact::Completed(command)))
        .then(|| format!("{} waits for ever with {command:?}", run.name(report.by))),
        Fact::Completed(command) | Fact::Executed(command) => {
            let server =
                up.iter().find(|id| is_server(**id) && !has(**id, Fact::Executed(command)));
            server.map(|id| format!("{} never executes {command:?}", run.name(*id)))
        }
    })
}

/// Whether the second command was submitted before the first was completed.
pub(super) fn have_competed<P: Process<Fact = Fact>>(run: &Run<P>) -> bool {
    let early = run.facts.iter().take_while(|it| !matches!(it.fact, Fact::Completed(_)));
    early.filter(|it| matches!(it.fact, Fact::Submitted(_))).count() > 1
}

/// A sequence of commands and its result, in words.
pub(super) fn describe(commands: &[Command], setup: &Setup) -> String {
    let texts: Vec<String> = commands.iter().map(|command| format!("{command:?}")).collect();
    let texts = if texts.is_empty() { "nothing".to_owned() } else { texts.join(" and then ") };
    format!("{texts}, so x is {}", x_after(commands, setup))
}

fn x_after(commands: &[Command], setup: &Setup) -> usize {
    commands.iter().fold(setup.number("x").unwrap_or(5), |x, command| match command {
        Command::Add(summand) => x.saturating_add(*summand),
        Command::Multiply(factor) => x.saturating_mul(*factor),
    })
}

impl Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Add(summand) => write!(f, "x+{summand}"),
            Self::Multiply(factor) => write!(f, "x*{factor}"),
        }
    }
}
