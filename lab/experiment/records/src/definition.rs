//! The definition of a run, and its digest.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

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
    const_hex::encode(Sha256::digest(text))
}

/// The SHA-256 of a file, in hexadecimal.
pub fn file_digest(path: &Path) -> io::Result<String> {
    let mut file = BufReader::with_capacity(1 << 16, File::open(path)?);
    let mut hash = Sha256::new();
    while !file.fill_buf()?.is_empty() {
        hash.update(file.buffer());
        file.consume(file.buffer().len());
    }
    Ok(const_hex::encode(hash.finalize()))
}
