//! The definition of a run, and its digest.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// The fields that determine a run, with their defaults, under the names that they have in an
/// experiment's file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RunDefinition(pub Value);

impl RunDefinition {
    /// The SHA-256 of the fields and their values, in hexadecimal.
    pub fn digest(&self) -> String {
        digest(&serde_json::to_string(&self.by_path()).expect("all keys are strings"))
    }

    /// The value of each field that is set, as JSON.
    pub fn by_path(&self) -> BTreeMap<String, String> {
        let mut values = BTreeMap::new();
        let mut pending = vec![(String::new(), &self.0)];
        while let Some((path, value)) = pending.pop() {
            match value {
                Value::Null => {}
                Value::Array(items) if !items.is_empty() => {
                    let items = items.iter().enumerate();
                    pending.extend(items.map(|(index, item)| (format!("{path}[{index}]"), item)));
                }
                Value::Object(fields) if !fields.is_empty() => {
                    let dot = if path.is_empty() { "" } else { "." };
                    let fields = fields.iter();
                    pending.extend(fields.map(|(name, it)| (format!("{path}{dot}{name}"), it)));
                }
                _ => {
                    values.insert(path, value.to_string());
                }
            }
        }
        values
    }
}

/// The SHA-256 of a text, in hexadecimal.
pub fn digest(text: &str) -> String {
    Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
}
