//! The setting `replace_by_fee`.

use serde::{Deserialize, Serialize};

/// The nodes that replace by fee.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "true, false or a list of nodes")]
pub enum Replacing {
    /// All of them, also those that are added later, or none.
    All(bool),
    /// The nodes with these names.
    Nodes(Vec<String>),
}

impl Replacing {
    /// No node replaces.
    pub const NONE: Self = Self::All(false);

    /// Whether no node replaces.
    pub const fn is_none(&self) -> bool {
        match self {
            Self::All(replaces) => !*replaces,
            Self::Nodes(names) => names.is_empty(),
        }
    }

    /// Whether the node with this name replaces.
    pub fn includes(&self, name: &str) -> bool {
        match self {
            Self::All(replaces) => *replaces,
            Self::Nodes(names) => names.iter().any(|it| it == name),
        }
    }
}
