//! Why a page cannot be shown.

use std::io;

/// An error of this crate.
#[derive(Debug, thiserror::Error)]
pub enum ViewError {
    /// The server cannot listen.
    #[error("the page cannot be served on port {port}: {source}")]
    Listen {
        /// The port, or 0 for any.
        port: u16,
        /// The cause.
        source: io::Error,
    },
    /// The recording has a format of a later release.
    #[error(
        "the recording has format {got}, but this release reads up to {expected}; use a later one"
    )]
    Format {
        /// The latest known format.
        expected: u64,
        /// The recording's.
        got: u64,
    },
    /// What a lesson is to do is not possible in its run.
    #[error("the lesson `{name}` cannot be shown: {reason}; try another seed")]
    Lesson {
        /// Its name.
        name: String,
        /// Why not.
        reason: String,
    },
    /// A file is no recording, or is damaged.
    #[error(
        "line {line} is not part of a recording: {reason}; `synod sim run SCENARIO --record FILE` \
         makes one"
    )]
    Malformed {
        /// The line, from 1.
        line: usize,
        /// What is wrong with it.
        reason: String,
    },
    /// A simulation is too large for the page.
    #[error("a page shows up to {expected} nodes, not {got}; use `--nodes`")]
    TooManyPeers {
        /// The limit.
        expected: usize,
        /// The scenario's number of nodes.
        got: usize,
    },
}
