//! What the elections on a ring share: the numbers of the nodes, and the judge.

use std::collections::BTreeSet;

use synod_machine::Rng;

use crate::prelude::*;

/// The usual fields of such an election.
pub(crate) const RING: Classic = Classic {
    claim: "exactly the node with the highest number is elected",
    safety: "nobody follows another number than the highest",
    progress: "all learn who leads",
    params: &[Param {
        name: "order",
        about: "the numbers along the ring: random, rising, falling, or a list such as 3,7,1,9",
        values: Values::List(List {
            words: &["random", "rising", "falling"],
            // One item is a mistyped word rather than a ring.
            size: |items| Some(items.len()).filter(|size| *size > 1),
            ..List::USUAL
        }),
    }],
    check: |setup| {
        setup.require("order", listed(setup)?.len() != 1, || "two numbers or more".into())
    },
    nodes: 5,
    sizes: 2..=256,
    ..Classic::USUAL
};

const NUMBER_MAX: usize = 1_000_000_000;

/// What a node reports to the judge: it follows the node with this number.
#[derive(Clone, Copy, Debug)]
pub struct Leader(pub usize);

impl Leader {
    /// The leader with this number.
    pub const fn new(number: usize) -> Self {
        Self(number)
    }
}

/// The number of this node. No two nodes have the same.
pub fn number<P: Process>(cx: &Context<'_, P>) -> usize {
    numbers(cx.setup)[cx.me]
}

/// Checks that all nodes that are alive report the highest number as their [`Leader`], and that
/// none reports another.
pub fn judge<P: Process<Fact = Leader>>(run: &Run<P>) -> Finding {
    let highest = numbers(&run.setup).into_iter().max().unwrap_or_default();
    for &Reported { by, fact: Leader(number), .. } in &run.facts {
        ensure(number == highest, || {
            format!("{} follows the number {number}, but the highest is {highest}", run.name(by))
        })?;
    }
    let knowing: BTreeSet<Id> = run.facts.iter().map(|report| report.by).collect();
    if let Some(node) = run.alive().find(|node| !knowing.contains(node)) {
        return Ok(Seen::stuck(format!("{} knows no leader", run.name(node))));
    }
    if knowing.is_empty() {
        return Ok(Seen::idle("all have crashed"));
    }
    Ok(Seen::new(format!("all follow the number {highest}")))
}

fn numbers(setup: &Setup) -> Vec<usize> {
    let listed = listed(setup).expect("the list was checked");
    if !listed.is_empty() {
        return listed;
    }
    let mut numbers: Vec<usize> = (1..=setup.nodes).collect();
    if setup.is("order", "falling") {
        numbers.reverse();
    } else if !setup.is("order", "rising") {
        Rng::new(setup.seed, 0, "ring").shuffle(&mut numbers);
    }
    numbers
}

fn listed(setup: &Setup) -> Result<Vec<usize>, Mistake> {
    let mut taken = BTreeSet::new();
    setup.items("order", |item| {
        let number = list::number(item, NUMBER_MAX)
            .map_err(|number| format!("random, rising, falling, or for each node {number}"))?;
        ensure(taken.insert(number), || "another number for each node".into())?;
        Ok(number)
    })
}
