//! Finds the values of a message that a liar can change, and older ones to put in their place.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Value as Json, json};
use synod_consensus::engine::{Lie, LieSubject};
use synod_ordering::{Ref, ValidatorId};

use crate::lines::RefText;
use crate::validator::Message;

/// How many references and certificates a liar remembers.
const KNOWN_MAX: usize = 256;

/// The last references and certificates that a liar has sent or received.
#[derive(Debug, Default)]
pub(crate) struct Memory(VecDeque<(Rank, Json)>);

/// A value of a message, and the one that has taken its place.
pub(super) struct Exchange {
    pub(super) old: Json,
    pub(super) new: Json,
}

/// Of two values with one form, the one with the lower numbers is older.
#[derive(Debug, Default, PartialEq)]
struct Rank {
    /// Its texts and keys, and the places of its numbers and references.
    form: String,
    /// Its numbers, and the rounds of its references.
    numbers: Vec<i64>,
}

impl Memory {
    pub(crate) fn learn(&mut self, message: &Message, me: ValidatorId) {
        self.learn_value(&message.body.json(), me);
        if let Some(vertex) = &message.vertex {
            let named = [vertex.parent(), vertex.reference()].map(RefText);
            self.learn_value(&json!([named, vertex.data.json()]), me);
        }
    }

    /// Changes the value that a lie names. The liar's signatures around it become null, which asks
    /// for new ones.
    pub(super) fn change(&self, json: &mut Json, lie: &Lie, me: ValidatorId) -> Option<Exchange> {
        let mut to_skip = lie.index;
        self.change_after(json, &mut to_skip, lie, me).flatten()
    }

    /// `None` while the value is not found, and `Some(None)` if it cannot be changed.
    fn change_after(
        &self,
        json: &mut Json,
        to_skip: &mut usize,
        lie: &Lie,
        me: ValidatorId,
    ) -> Option<Option<Exchange>> {
        match subject_of(json, me) {
            Some(subject) if subject != lie.subject => return None,
            Some(_) if *to_skip > 0 => {
                *to_skip -= 1;
                return None;
            }
            Some(_) => return Some(self.exchange(json, lie.offset)),
            None => {}
        }
        let mut within = |inner: &mut Json| self.change_after(inner, to_skip, lie, me);
        if let Some(statement) = json.get_mut("signed") {
            let found = within(statement)?;
            json["by"] = json!([[me.0, null]]);
            return Some(found);
        }
        match json {
            Json::Array(items) => items.iter_mut().find_map(within),
            Json::Object(fields) => fields.values_mut().find_map(within),
            Json::Bool(_) | Json::Null | Json::Number(_) | Json::String(_) => None,
        }
    }

    fn exchange(&self, value: &mut Json, offset: i64) -> Option<Exchange> {
        let new = match value.as_i64() {
            Some(number) => Json::from(number.checked_add(offset)?),
            None => self.older(value, offset.unsigned_abs() as usize)?.clone(),
        };
        Some(Exchange { old: std::mem::replace(value, new.clone()), new })
    }

    /// The value that lies this many before another, or else the oldest before it.
    fn older(&self, value: &Json, distance: usize) -> Option<&Json> {
        let own = Rank::of(value);
        let mut older = BTreeMap::new();
        for (rank, known) in &self.0 {
            if rank.form == own.form && rank.numbers < own.numbers {
                older.insert(&rank.numbers, known);
            }
        }
        let index = older.len().saturating_sub(distance);
        older.into_values().nth(index)
    }

    fn learn_value(&mut self, json: &Json, me: ValidatorId) {
        walk(json, &mut |value| {
            if subject_of(value, me).is_none_or(|subject| subject == LieSubject::Number) {
                return;
            }
            let rank = Rank::of(value);
            if self.0.iter().all(|(known, _)| *known != rank) {
                self.0.truncate(KNOWN_MAX - 1);
                self.0.push_front((rank, value.clone()));
            }
        });
    }
}

impl Rank {
    fn of(json: &Json) -> Self {
        let mut rank = Self::default();
        walk(json, &mut |value| {
            if let Some(reference) = reference_of(value) {
                rank.form.push('@');
                rank.numbers.push(reference.round as i64);
            } else if let Some(number) = value.as_i64() {
                rank.form.push('#');
                rank.numbers.push(number);
            } else if let Some(signers) = signers_of(value) {
                // A single vote cannot stand for a quorum's.
                rank.form.push(if signers.len() == 1 { '1' } else { '*' });
            } else if let Some(fields) = value.as_object() {
                rank.form.extend(fields.keys().map(String::as_str));
            } else if let Some(text) = value.as_str() {
                rank.form.push_str(text);
            }
        });
        rank
    }
}

/// The references in a value, in their order.
pub(super) fn references(json: &Json) -> Vec<Ref> {
    let mut all = Vec::new();
    walk(json, &mut |value| all.extend(reference_of(value)));
    all
}

/// What a liar can change as a whole. A certificate is anything that it cannot sign alone.
fn subject_of(json: &Json, me: ValidatorId) -> Option<LieSubject> {
    match signers_of(json) {
        Some([only]) if only[0] == me.0 => None,
        Some(_) => Some(LieSubject::Certificate),
        None if json.is_number() => Some(LieSubject::Number),
        None => reference_of(json).map(|_| LieSubject::Reference),
    }
}

fn signers_of(json: &Json) -> Option<&[Json]> {
    json.get("signed").and(json.get("by"))?.as_array().map(Vec::as_slice)
}

fn reference_of(json: &Json) -> Option<Ref> {
    RefText::parse(json.as_str()?).map(|text| text.0)
}

/// Visits a value and all within it, but no signatures.
fn walk(json: &Json, visit: &mut dyn FnMut(&Json)) {
    visit(json);
    match json {
        Json::Array(items) => items.iter().for_each(|item| walk(item, visit)),
        Json::Object(fields) if fields.contains_key("signed") => walk(&fields["signed"], visit),
        Json::Object(fields) => fields.values().for_each(|field| walk(field, visit)),
        Json::Bool(_) | Json::Null | Json::Number(_) | Json::String(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use synod_consensus::engine::LieSubject::{Certificate, Number, Reference};

    use super::*;

    const ME: ValidatorId = ValidatorId(1);

    fn block(round: usize) -> Json {
        json!(format!("@{round}/0/{}", "0".repeat(64)))
    }

    fn certificate(phase: &str, round: usize) -> Json {
        json!({"signed": [phase, block(round)], "by": [[1, "a"], [2, "b"]]})
    }

    fn changed(json: &Json, subject: LieSubject, index: usize, offset: i64) -> Option<Json> {
        let mut memory = Memory::default();
        let vote = json!({"signed": ["lock", block(4)], "by": [[2, "b"]]});
        let known = [certificate("lock", 3), certificate("lock", 1), certificate("seal", 4), vote];
        memory.learn_value(&json!(known), ME);
        let lie = Lie {
            liars: vec![ME],
            receivers: Vec::new(),
            kinds: Vec::new(),
            first_round: 1,
            rounds: 1,
            every: None,
            subject,
            index,
            offset,
        };
        let mut json = json.clone();
        memory.change(&mut json, &lie, ME)?;
        Some(json)
    }

    #[test]
    fn a_liar_signs_its_own_statement_again_and_changes_no_other() {
        let message = |view: u8, signature: Option<&str>, round: usize| {
            let vote = json!({"signed": view, "by": [[1, signature]]});
            json!([certificate("lock", 5), vote, block(round)])
        };
        let honest = message(7, Some("a"), 5);
        assert_eq!(changed(&honest, Number, 0, -1), Some(message(6, None, 5)));
        assert_eq!(changed(&honest, Reference, 0, 1), Some(message(7, Some("a"), 4)));
        assert_eq!(changed(&honest, Number, 1, 1), None);
        assert_eq!(changed(&json!([1, 1]), Number, 1, 1), Some(json!([1, 2])));
        assert_eq!(changed(&json!(i64::MAX), Number, 0, 1), None);
    }

    #[test]
    fn a_certificate_gives_way_to_an_older_one_of_its_form() {
        let older = |round, by| changed(&certificate("lock", round), Certificate, 0, by);
        assert_eq!(older(5, 1), Some(certificate("lock", 3)));
        assert_eq!(older(5, 9), Some(certificate("lock", 1)));
        assert_eq!(older(1, 1), None);
    }

    #[test]
    fn a_liar_forgets_the_oldest_values() {
        let mut memory = Memory::default();
        memory.learn_value(&Json::from_iter((0..=KNOWN_MAX).map(block)), ME);
        assert_eq!(memory.older(&block(9), 9), Some(&block(1)));
    }
}
