//! What the protocols of atomic commitment share: the roles, the votes, and atomicity.

use std::collections::BTreeSet;

use crate::prelude::*;

pub(super) const COORDINATOR: Id = 0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    Abort,
    Commit,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Fact {
    Decided(Decision),
    Voted { is_yes: bool },
}

impl Decision {
    pub(super) const fn verb(self) -> &'static str {
        match self {
            Self::Abort => "aborts",
            Self::Commit => "commits",
        }
    }
}

pub(super) const VOTES: Param = Param {
    name: "votes",
    about: "the vote of each participant, such as yes,no,yes; by default, the last votes no with \
            one seed in four",
    values: Values::List(List {
        size: |votes| Some(1 + votes.len()),
        read: |setup| votes(setup).map(drop),
        ..List::USUAL
    }),
};

fn votes(setup: &Setup) -> Result<Vec<bool>, Mistake> {
    setup.items(VOTES.name, |vote| match vote {
        "yes" | "y" | "commit" => Ok(true),
        "no" | "n" | "abort" => Ok(false),
        _ => Err("yes or no".into()),
    })
}

/// Whether a participant can commit.
pub(super) fn is_willing(node: Id, setup: &Setup) -> bool {
    let votes = votes(setup).expect("the list was checked");
    let listed = node.checked_sub(1).and_then(|participant| votes.get(participant));
    listed.copied().unwrap_or(node != setup.nodes - 1 || setup.seed % 4 != 3)
}

/// All who decide, decide the same, and they commit only if all have voted yes. Returns the
/// decision.
pub(super) fn check_atomicity<P: Process<Fact = Fact>>(
    run: &Run<P>,
) -> Result<Option<Decision>, String> {
    let who = |wanted: Fact| {
        run.facts.iter().filter(move |report| report.fact == wanted).map(|report| report.by)
    };
    match (
        who(Fact::Decided(Decision::Commit)).next_back(),
        who(Fact::Decided(Decision::Abort)).next_back(),
    ) {
        (Some(one), Some(other)) => Err(format!(
            "the transaction is split: {} commits, and {} aborts",
            run.name(one),
            run.name(other)
        )),
        (Some(_), None)
            if who(Fact::Voted { is_yes: true }).collect::<BTreeSet<_>>().len() < run.n - 1 =>
        {
            Err("the transaction is committed, although not all have voted yes".into())
        }
        (committed, aborted) => {
            Ok(committed.map(|_| Decision::Commit).or(aborted.map(|_| Decision::Abort)))
        }
    }
}

/// The longest time for which a participant that has voted yes has waited for the decision, with
/// its locks held.
pub(super) fn longest_wait<P: Process<Fact = Fact>>(run: &Run<P>) -> Option<(Time, Time)> {
    let prepared = run.facts.iter().filter(|report| report.fact == Fact::Voted { is_yes: true });
    let decided = |node: Id| {
        run.facts.iter().find(|report| report.by == node && matches!(report.fact, Fact::Decided(_)))
    };
    let waits = prepared.filter_map(|vote| Some((vote.at, decided(vote.by)?.at)));
    waits.max_by_key(|(from, until)| until.since(*from))
}
