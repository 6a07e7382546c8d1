//! Writes the values of a child for people: as its source would, with short references, and with
//! signers in place of signatures.

use serde_json::{Map, Value as Json};

use crate::lines::RefText;

/// A value, such as `Vote("prepare", r5/v1/9c2e) signed by [0, 2, 3]`.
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
    if let [(name, items @ Json::Array(_))] = Vec::from_iter(object)[..] {
        return format!("{}{}", name.escape_debug(), of_value(items));
    }
    let fields =
        object.iter().map(|(name, it)| format!("{}: {}", name.escape_debug(), of_value(it)));
    format!("{{{}}}", Vec::from_iter(fields).join(", "))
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
