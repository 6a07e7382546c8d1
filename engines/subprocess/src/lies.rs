//! Changes one value of a Byzantine validator's message, for some receivers.
//!
//! The changes are small, so that the message stays plausible, as in ByzzFuzz (Winter et al.,
//! OOPSLA 2023). The child does not know of them. A liar signs its own statements and vertices
//! again, and can only exchange what others have signed.

mod values;

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value as Json, json};
use synod_consensus::engine::Lie;
use synod_ordering::ValidatorId;

pub(crate) use self::values::Memory;
use self::values::{Exchange, references};
use crate::lines::{RefText, shorten};
use crate::notation;
use crate::validator::{Cx, Message, Remote, ids};
use crate::value::Value;

/// Whether a validator tells any of these lies.
pub(crate) fn is_liar(validator: ValidatorId, lies: &[Lie]) -> bool {
    lies.iter().any(|lie| lie.liars.contains(&validator))
}

impl<const IS_DAG: bool> Remote<IS_DAG> {
    /// Sends a message to one validator or to all. Of several lies to one receiver, the first that
    /// changes the message counts.
    pub(crate) fn send(
        &mut self,
        to: Option<ValidatorId>,
        message: Message,
        cx: &mut Cx<'_, '_, IS_DAG>,
    ) {
        let mut told = BTreeMap::new();
        if is_liar(cx.me(), cx.lies()) {
            self.memory.learn(&message, cx.me());
            told = self.lies_about(to, &message, cx);
        }
        match to {
            Some(to) => cx.send(to, told.remove(&to).unwrap_or(message)),
            None if told.is_empty() => cx.broadcast(message),
            None => {
                for to in ids(cx.count()) {
                    cx.send(to, told.remove(&to).unwrap_or_else(|| message.clone()));
                }
            }
        }
    }

    /// What some receivers get in place of a message.
    fn lies_about(
        &self,
        to: Option<ValidatorId>,
        message: &Message,
        cx: &mut Cx<'_, '_, IS_DAG>,
    ) -> BTreeMap<ValidatorId, Message> {
        let me = cx.me();
        let round = self.round;
        let kind = &self.protocol.description.kinds[usize::from(message.kind)];
        let mut told = BTreeMap::new();
        for lie in cx.lies().iter().filter(|it| it.liars.contains(&me) && it.concerns(round, kind))
        {
            let mut receivers = to.map_or_else(|| Vec::from_iter(ids(cx.count())), |to| vec![to]);
            receivers.retain(|it| lie.reaches(me, *it) && !told.contains_key(it));
            if receivers.is_empty() {
                continue;
            }
            let Some((changed, exchange)) = self.falsify(message, lie, cx) else {
                cx.count_event("lies without effect");
                continue;
            };
            let names = Vec::from_iter(receivers.iter().map(|it| format!("p{}", it.0))).join(", ");
            let [old, new] =
                [exchange.old, exchange.new].map(|it| shorten(&notation::of_value(&it)));
            let note = format!("lies to {names} in `{kind}` of round {round}: {old} becomes {new}");
            cx.context().note(note);
            cx.count_event("lies");
            told.extend(receivers.into_iter().map(|to| (to, changed.clone())));
        }
        told
    }

    /// The changed message. `None` if it lacks the value, or if no older one is known.
    fn falsify(
        &self,
        message: &Message,
        lie: &Lie,
        cx: &mut Cx<'_, '_, IS_DAG>,
    ) -> Option<(Message, Exchange)> {
        let me = cx.me();
        let own_vertex = message.vertex.as_ref().filter(|vertex| vertex.author == me);
        let content = own_vertex.map(|vertex| {
            let parents = Vec::from_iter(vertex.parents.iter().copied().map(RefText));
            json!([vertex.data.json(), parents, vertex.round])
        });
        let mut parts = json!([message.body.json(), content]);
        let exchange = self.memory.change(&mut parts, lie, me)?;
        let mut changed = message.clone();
        changed.body = Value::sign(&parts[0], me, cx.context()).ok()?;
        if let Some(vertex) = own_vertex.filter(|_| content.as_ref() != Some(&parts[1])) {
            let (data, parents, round) =
                <(Json, Vec<RefText>, u64)>::deserialize(&parts[1]).ok()?;
            // A block whose data names another parent than its own would fool nobody.
            let [old, new] = [&exchange.old, &exchange.new].map(references);
            let follow = |RefText(parent): RefText| {
                old.iter().zip(&new).find(|(old, _)| **old == parent).map_or(parent, |it| *it.1)
            };
            let parents = parents.into_iter().map(follow).collect();
            let data = Value::sign(&data, me, cx.context()).ok()?;
            changed.vertex = Some(cx.equivocate(vertex, round, parents, data));
        }
        Some((changed, exchange))
    }
}
