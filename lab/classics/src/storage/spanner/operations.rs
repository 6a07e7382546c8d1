//! The transactions that Alice and Bob run in turn.

use super::CLIENTS;
use super::true_time::{Timestamp, clocks};
use crate::prelude::*;
use crate::storage::script;

#[derive(Clone, Copy)]
pub(super) struct Operation {
    pub(super) kind: Kind,
    /// The leader that the client asks, and that chooses the timestamp.
    pub(super) first: Id,
    pub(super) second: Option<Id>,
}

#[derive(Clone, Copy)]
pub(super) enum Kind {
    /// A read-only transaction, or with a timestamp a snapshot read.
    Read(Option<Timestamp>),
    Write,
}

impl Operation {
    pub(super) fn leaders(self) -> impl Iterator<Item = Id> {
        [self.first].into_iter().chain(self.second)
    }
}

/// The user's operations, or else two writes, one to two groups, and a read of those two.
pub(super) fn operations(setup: &Setup) -> Result<Vec<Operation>, Mistake> {
    let listed = script::operations("operations", setup, |item| {
        let parts: Vec<&str> = item.split(':').collect();
        let (kind, names) = match parts[..] {
            ["write", ref names @ ..] => (Kind::Write, names),
            ["read", ref names @ ..] => (Kind::Read(None), names),
            ["read-at", time, ref names @ ..] => {
                let time = Timestamp(1_000 * list::number(time, 100_000)? as i64);
                (Kind::Read(Some(time)), names)
            }
            _ => return Err("write:LEADERS, read:LEADERS or read-at:MILLISECONDS:LEADERS".into()),
        };
        let leader = |name: &&str| setup.node(name).ok().filter(|node| *node >= CLIENTS);
        match names.iter().map(leader).collect::<Vec<_>>()[..] {
            [Some(first)] => Ok(Operation { kind, first, second: None }),
            [Some(first), Some(second)] if first != second => {
                Ok(Operation { kind, first, second: Some(second) })
            }
            _ => Err(format!("one or two of the leaders p2 to p{}", setup.nodes - 1)),
        }
    })?;
    let leaders = worst_order(setup)?;
    let [a, b, c, d] = [0, 1, 2, 3].map(|turn| leaders[turn % leaders.len()]);
    let usual = vec![
        Operation { kind: Kind::Write, first: a, second: None },
        Operation { kind: Kind::Write, first: b, second: None },
        Operation { kind: Kind::Write, first: c, second: Some(d) },
        Operation { kind: Kind::Read(None), first: d, second: Some(c) },
    ];
    Ok(if listed.is_empty() { usual } else { listed })
}

/// The leaders, beginning with the one whose clock is furthest ahead and the one whose clock is
/// furthest behind. If any two stamp their transactions out of order, these do.
fn worst_order(setup: &Setup) -> Result<Vec<Id>, Mistake> {
    let clocks = clocks(setup)?;
    let mut leaders: Vec<Id> = (CLIENTS..setup.nodes).collect();
    // Without a list, these two are p2 and p3.
    if !clocks.is_empty() {
        leaders.sort_by_key(|leader| -clocks[leader - CLIENTS]);
        leaders[1..].rotate_right(1);
    }
    Ok(leaders)
}
