//! [`Program`]: `synod` with the protocols that a crate adds.

use std::process::ExitCode;

use synod_classics::own;
use synod_consensus::engine::{self, Addable};
use synod_dht::plugin::{self, Overlay};

/// The program `synod`, with all its commands. Its nodes are processes of the same program, so they
/// know the same protocols.
///
/// ```text
/// fn main() -> std::process::ExitCode {
///     synod::Program::new().engine::<Raffle>().run()
/// }
/// ```
#[derive(Debug, Default)]
#[must_use = "a program does nothing until it is run"]
#[non_exhaustive]
pub struct Program;

impl Program {
    /// The program with synod's thirteen engines and its built-in overlays. Without the feature
    /// `engines` it builds faster, and has only `pow`, `pos` and `pbft`.
    pub const fn new() -> Self {
        Self
    }

    /// Adds a consensus engine. It replaces one from `engines/` that has the same name.
    ///
    /// # Panics
    ///
    /// If a built-in protocol or another added one has its name, or if that has other characters
    /// than lower-case letters, digits and `-`.
    pub fn engine<E: Addable>(self) -> Self {
        engine::register::<E>();
        self
    }

    /// Adds an overlay or a search protocol.
    ///
    /// # Panics
    ///
    /// As [`engine`](Self::engine).
    pub fn overlay<O: Overlay>(self) -> Self {
        plugin::register::<O>();
        self
    }

    /// Adds a protocol to those of `synod classic`.
    ///
    /// # Panics
    ///
    /// As [`engine`](Self::engine).
    pub fn classic<P: own::Addable>(self) -> Self {
        own::register::<P>();
        self
    }

    /// Runs the command line of this process.
    pub fn run(self) -> ExitCode {
        // They come last, so that the program's own engines have the first choice of names.
        #[cfg(feature = "engines")]
        synod_engines::register_all();
        crate::cli::run(std::env::args_os()).into()
    }
}
