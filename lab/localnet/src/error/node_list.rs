//! Why a list of nodes or a partition cannot be parsed.

/// Why a list of nodes or a partition is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerListError {
    /// The partition has only one side.
    #[error("a partition needs at least two sides, such as peer1,peer2|rest")]
    OneSide,
    /// A node is on no side of the partition.
    #[error("{peer} is on no side; add it to a side, or append `|rest`")]
    Left {
        /// The node's name.
        peer: String,
    },
    /// A name in the list is empty.
    #[error("`{text}` contains an empty name")]
    Empty {
        /// The list.
        text: String,
    },
    /// A node is named twice.
    #[error("{peer} is named twice")]
    Twice {
        /// The node's name.
        peer: String,
    },
    /// No node has this name.
    #[error("no node is called {peer}; the nodes are {known}")]
    Unknown {
        /// The name.
        peer: String,
        /// The names of all nodes.
        known: String,
    },
}
