//! Writes the values of a child for people: as its source would, with short references, and with
//! signers in place of signatures.

use std::sync::PoisonError;

use serde_json::{Map, Value as Json};

use crate::LOADED;
use crate::lines::RefText;

/// A value, such as `Vote(phase="prepare", block=r5/v1/9c2e) signed by [0, 2, 3]`.
pub(crate) fn of_value(value: &Json) -> String {
    match value {
        Json::Array(_) => format!("({})", of_items(value)),
        Json::Bool(_) | Json::Null | Json::Number(_) => value.to_string(),
        Json::Object(object) => of_object(object),
        Json::String(text) => match RefText::parse(text) {
            Some(RefText(reference)) => format!("{reference:?}"),
            None => format!("{text:?}"),
        },
    }
}

/// Like [`of_value`], but a list has no parentheses.
pub(crate) fn of_items(value: &Json) -> String {
    match value.as_array() {
        Some(items) => Vec::from_iter(items.iter().map(of_value)).join(", "),
        None => of_value(value),
    }
}

fn of_object(object: &Map<String, Json>) -> String {
    if let (Some(statement), Some(Json::Array(by))) = (object.get("signed"), object.get("by")) {
        let signers = Vec::from_iter(by.iter().filter_map(|vote| vote[0].as_u64()));
        return format!("{} signed by {signers:?}", of_value(statement));
    }
    // The Python library writes a dataclass or a collection as its name with a list.
    if let [(name, Json::Array(items))] = Vec::from_iter(object)[..] {
        let names = field_names(name, items.len()).unwrap_or_default();
        let fields = items.iter().enumerate().map(|(index, item)| match names.get(index) {
            Some(field) => format!("{}={}", field.escape_debug(), of_value(item)),
            None => of_value(item),
        });
        return format!("{}({})", name.escape_debug(), Vec::from_iter(fields).join(", "));
    }
    let fields =
        object.iter().map(|(name, it)| format!("{}: {}", name.escape_debug(), of_value(it)));
    format!("{{{}}}", Vec::from_iter(fields).join(", "))
}

/// The names of a dataclass's fields. A value does not know its protocol, so all loaded protocols
/// with such a class must agree on them.
fn field_names(class: &str, count: usize) -> Option<&'static [String]> {
    let loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner).clone();
    let mut candidates = loaded
        .into_iter()
        .filter_map(|protocol| protocol.description.field_names.get(class))
        .filter(|names| names.len() == count);
    let first = candidates.next()?;
    candidates.all(|names| names == first).then_some(first.as_slice())
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use synod_ordering::Ref;

    use super::*;

    #[test]
    fn a_value_keeps_its_structure_and_names_its_signers() {
        let vote = json!({"Vote": ["a\n", RefText(Ref::GENESIS).text()]});
        let values = json!([{"signed": vote, "by": [[0, "00"], [2, "00"]]}, null, [], {"view": 3}]);
        let expected = r#"Vote("a\n", r0/v0/0000) signed by [0, 2], null, (), {view: 3}"#;
        assert_eq!(of_items(&values), expected);
    }
}
