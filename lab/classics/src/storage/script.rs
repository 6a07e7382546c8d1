//! The operations that a user asks for, as in `write:p2,read:p3`.

use std::ops::Range;

use synod_machine::Rng;

use crate::prelude::*;

/// A list of operations, which are random unless the user gives them.
pub(super) const SCRIPT: List = List { words: &["random"], ..List::USUAL };

/// So many operations end before their run does.
const OPERATIONS_MAX: usize = 40;

#[derive(Clone, Copy, PartialEq)]
pub(super) struct Step {
    pub(super) is_write: bool,
    /// The node that is asked.
    pub(super) at: Id,
}

/// The steps in a parameter, or else so many at random.
pub(super) fn steps(param: &'static str, usual: usize, setup: &Setup, rng: &mut Rng) -> Vec<Step> {
    let listed = listed(param, setup).expect("the list was checked");
    let servers = servers(setup);
    let random = |_| Step {
        is_write: rng.below(2) == 0,
        at: servers.start + rng.below(servers.len() as u64) as usize,
    };
    if listed.is_empty() { (0..usual).map(random).collect() } else { listed }
}

/// The steps in a parameter. There are none if it is `random`.
pub(super) fn listed(param: &'static str, setup: &Setup) -> Result<Vec<Step>, Mistake> {
    let step = |item: &str| {
        let (verb, name) = item.split_once(':')?;
        let at = setup.node(name).ok().filter(|node| servers(setup).contains(node))?;
        ["read", "write"].contains(&verb).then_some(Step { is_write: verb == "write", at })
    };
    operations(param, setup, |item| {
        step(item).ok_or_else(|| {
            let nodes = setup.names(servers(setup), ", ");
            format!("read:NODE or write:NODE with one of {nodes}; --nodes adds more")
        })
    })
}

/// Like [`Setup::items`], but refuses more than a run has time for.
pub(super) fn operations<T>(
    param: &'static str,
    setup: &Setup,
    read: impl Fn(&str) -> Result<T, String>,
) -> Result<Vec<T>, Mistake> {
    let operations = setup.items(param, read)?;
    setup.require(param, operations.len() <= OPERATIONS_MAX, || {
        format!("at most {OPERATIONS_MAX} operations")
    })?;
    Ok(operations)
}

fn servers(setup: &Setup) -> Range<Id> {
    setup.classic.roles.len()..setup.nodes
}
