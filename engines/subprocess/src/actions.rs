//! Checks the actions of a child, and carries them out.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use serde_json::Value as Json;
use synod_ordering::{Ref, ValidatorId};

use crate::lines::{Action, RefText, shorten};
use crate::validator::{Cx, Message, Remote};
use crate::value::Value;

/// The highest round. JavaScript's numbers hold it exactly.
const ROUND_MAX: u64 = 1 << 53;
/// How many different names all protocols may use in `count` and `report`.
const NAMES_MAX: usize = 256;

impl<const IS_DAG: bool> Remote<IS_DAG> {
    /// Returns the reason of a `reject` among the actions.
    pub(crate) fn carry_out(
        &mut self,
        actions: Vec<Action>,
        cx: &mut Cx<'_, '_, IS_DAG>,
    ) -> Result<Option<String>, String> {
        let me = cx.me();
        let count = cx.count();
        let mut rejection = None;
        for action in actions {
            match action {
                Action::Certified(RefText(reference)) => {
                    if let Some(vertex) = cx.vertex(reference) {
                        cx.report_certified(&vertex);
                        self.certified = Some(reference);
                    }
                }
                Action::Commit(RefText(vertex)) => {
                    known(vertex.author, count)?;
                    cx.commit(vertex);
                    self.is_unsettled |= !cx.is_ordered(vertex);
                }
                Action::Count(name) => cx.count_event(intern(&name)?),
                Action::DependOn(validator) => cx.depend_on(known(validator, count)?),
                Action::Fetch(RefText(vertex)) => self.is_unsettled |= !cx.obtain(vertex),
                Action::Print(line) => cx.context().note(line),
                Action::Propose { kind, round, parents, data } => {
                    let parents = parents.into_iter().map(|parent| parent.0).collect();
                    self.propose(&kind, round, parents, &data, cx)?;
                }
                Action::Reject(reason) => rejection = Some(reason),
                Action::Report { what, round, author, choice, common: true } => {
                    cx.report_common(intern(&what)?, round, author, choice.map(|it| it.0));
                }
                Action::Report { what, round, author, choice, common: false } => {
                    cx.report_own(intern(&what)?, round, author, choice.map(|it| it.0));
                }
                Action::Round { number, .. } if number > ROUND_MAX => {
                    return Err(format!("it enters round {number}, but the last is {ROUND_MAX}"));
                }
                Action::Round { number, leader } => {
                    cx.set_round(number, known(leader, count)?);
                    self.is_unsettled |= number != self.round;
                    self.round = number;
                }
                Action::Save(record) => {
                    let record = Value::sign(&record, me, cx.context())?;
                    cx.save(0, record);
                }
                Action::Send { to, kind, vertex, body } => {
                    let message = Message {
                        kind: self.index_of(&kind)?,
                        vertex: vertex.and_then(|vertex| cx.vertex(vertex.0)),
                        body: Value::sign(&body, me, cx.context())?,
                    };
                    let is_deleted = vertex.is_some() && message.vertex.is_none();
                    match to {
                        _ if is_deleted => {}
                        Some(to) => self.send(Some(known(to, count)?), message, cx),
                        None => self.send(None, message, cx),
                    }
                }
            }
        }
        Ok(rejection)
    }

    fn propose(
        &mut self,
        kind: &str,
        round: u64,
        parents: Vec<Ref>,
        data: &Json,
        cx: &mut Cx<'_, '_, IS_DAG>,
    ) -> Result<(), String> {
        let wrong =
            |reason: &str| Err(format!("its proposal for round {round} on {parents:?} {reason}"));
        let authors = parents.iter().map(|parent| parent.author).collect::<BTreeSet<_>>();
        if !(1..=ROUND_MAX).contains(&round) || parents.iter().any(|it| it.round >= round) {
            return wrong("must be of a round from 1 on, and later than its parents");
        }
        if !IS_DAG && parents.len() != 1 {
            return wrong("must have one parent, as it is in a chain");
        }
        if authors.len() < parents.len() {
            return wrong("has two parents of one author");
        }
        if !parents.iter().all(|it| usize::from(it.author.0) < cx.count() && cx.obtain(*it)) {
            return wrong("has a parent that is not available; ask `obtain` first");
        }
        let me = cx.me();
        let kind = self.index_of(kind)?;
        let data = Value::sign(data, me, cx.context())?;
        let body = Value::sign(&Json::Array(Vec::new()), me, cx.context())?;
        let vertex = cx.propose(round, parents, data);
        cx.report_own("proposal", round, me, Some(vertex.reference()));
        self.send(None, Message { kind, vertex: Some(vertex), body }, cx);
        Ok(())
    }

    fn index_of(&self, kind: &str) -> Result<u8, String> {
        let kinds = &self.protocol.description.kinds;
        let index = kinds.iter().position(|known| known == kind).map(|index| index as u8);
        index.ok_or_else(|| {
            format!("unknown kind of message `{}`; it has {}", shorten(kind), kinds.join(", "))
        })
    }
}

fn known(validator: ValidatorId, count: usize) -> Result<ValidatorId, String> {
    if usize::from(validator.0) < count {
        return Ok(validator);
    }
    Err(format!("it names validator {}, but there are only 0 to {}", validator.0, count - 1))
}

/// Counters and oracles take names that live for ever.
fn intern(name: &str) -> Result<&'static str, String> {
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = names.get(name) {
        return Ok(*known);
    }
    if names.len() == NAMES_MAX || shorten(name) != name {
        return Err(format!(
            "it counts or reports `{}`; use at most {NAMES_MAX} short names, without rounds or ids",
            shorten(name)
        ));
    }
    let name: &'static str = name.to_owned().leak();
    names.insert(name);
    Ok(name)
}
