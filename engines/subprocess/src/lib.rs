//! Runs an ordering protocol in a child process, so that it can be written in any language.
//!
//! `load` starts a command, and adds the protocol that it describes to the program's engines. The
//! child gets one line of JSON for each step of a validator, and answers with one line of actions.
//! It has no keys, clock or disk. `docs/reference/protocol-lines.md` defines the lines.
//!
//! A mistake of the child during a run is a panic whose message explains it, as a violated
//! invariant of any other engine is.
//!
//! Unlike the other engines, it starts processes and so needs `std`.

mod actions;
mod command;
pub mod fuzzing;
mod lies;
mod lines;
mod notation;
mod process;
mod protocol;
pub mod protocols;
mod session;
mod validator;
mod value;

use std::path::Path;
use std::sync::{Mutex, PoisonError};

use synod_consensus::engine::register_variant;
use synod_ordering::Ordered;

use self::command::Command;
use self::lines::{Description, Request, Shape, VERSION};
use self::process::{Process, Role};
use self::validator::Remote;

/// A protocol in Python that works, from which a user can begin.
#[derive(Clone, Copy, Debug)]
pub struct Example {
    name: &'static str,
    class: &'static str,
    source: &'static str,
}

impl Example {
    /// A small chained protocol.
    pub const BATON: Self =
        Self { name: "baton", class: "Baton", source: include_str!("../protocols/baton.py") };
    /// An uncertified DAG.
    pub const DAG: Self =
        Self { name: "dag-py", class: "Weave", source: include_str!("../protocols/dag.py") };
    /// IBFT, with a parameter for its flaws.
    pub const IBFT: Self =
        Self { name: "ibft", class: "Ibft", source: include_str!("../protocols/ibft.py") };
    /// Jolteon.
    pub const JOLTEON: Self = Self {
        name: "jolteon-py",
        class: "Jolteon",
        source: include_str!("../protocols/jolteon.py"),
    };
    /// Streamlet, with a parameter for a flaw.
    pub const STREAMLET: Self = Self {
        name: "streamlet",
        class: "Streamlet",
        source: include_str!("../protocols/streamlet.py"),
    };

    /// Its source, with other names for the engine and for its class.
    pub fn renamed(self, name: &str, class: &str) -> String {
        let source = self.source.replace(self.name, name);
        source.replace(&format!("class {}(", self.class), &format!("class {class}("))
    }
}

/// A protocol that a command runs.
#[derive(Debug)]
pub struct Protocol {
    command: Command,
    digest: String,
    description: Description,
    /// The description's `votes`, as an `About` has them.
    votes: Vec<&'static str>,
}

/// Why a command gives no protocol.
#[derive(Clone, Debug, thiserror::Error)]
#[error("cannot load the protocol `{command}`: {reason}")]
pub struct LoadError {
    command: String,
    reason: String,
}

/// How the program runs its children.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// A child may use the terminal for a debugger, and take any time.
    Debug,
    /// One child runs the validator of a real node.
    Node,
    /// As in a simulation, but a second child repeats only the first of the many similar runs.
    Search,
    /// A second child repeats the steps of validator 0, and must give the same answers. This is the
    /// default.
    Simulation,
}

/// Adds the protocol of a command to the program's engines, unless it has been added.
///
/// The command is the path of a Python file, or a program with its arguments. No shell reads it,
/// but quotes keep words together.
pub fn load(command: &str) -> Result<&'static Protocol, LoadError> {
    add(command).map_err(|reason| LoadError { command: command.to_owned(), reason })
}

/// The protocols that have been loaded, in that order.
pub fn loaded() -> Vec<&'static Protocol> {
    LOADED.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// The loaded protocol with this name.
pub fn find(name: &str) -> Option<&'static Protocol> {
    loaded().into_iter().find(|protocol| protocol.name() == name)
}

/// Sets the mode of the children that start from now on.
pub fn set_mode(mode: Mode) {
    *MODE.lock().unwrap_or_else(PoisonError::into_inner) = mode;
}

/// Ends the children that are kept for later threads, and waits for them.
pub fn end_unused_children() {
    session::Session::release_all();
}

impl Protocol {
    /// Its name as an engine.
    pub fn name(&'static self) -> &'static str {
        &self.description.name
    }

    /// A hash of its [`files`](Self::files) and of the command's other words, in hexadecimal. It
    /// does not cover what these files import.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// The command as [`load`] has got it.
    pub fn given(&self) -> &str {
        &self.command.given
    }

    /// The command with absolute paths, which [`load`] takes in any folder.
    pub fn command(&self) -> String {
        self.command.absolute()
    }

    /// The words of the command that are files, as absolute paths.
    pub fn files(&self) -> Vec<&Path> {
        self.command.files().collect()
    }
}

static LOADED: Mutex<Vec<&'static Protocol>> = Mutex::new(Vec::new());
static MODE: Mutex<Mode> = Mutex::new(Mode::Simulation);

fn mode() -> Mode {
    *MODE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn add(command: &str) -> Result<&'static Protocol, String> {
    let command = Command::parse(command)?;
    let digest = command.digest()?;
    let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = loaded.iter().find(|known| known.digest == digest) {
        return Ok(*known);
    }
    let answer = greet(&command).map_err(|reason| match command.hint() {
        Some(hint) => format!("{reason}; {hint}"),
        None => reason,
    })?;
    let description = Description::parse(&answer)?;
    let votes = description.votes.iter().map(|kind| &*kind.clone().leak()).collect();
    let protocol: &'static Protocol =
        Box::leak(Box::new(Protocol { command, digest, description, votes }));
    let engine = match protocol.description.shape {
        Shape::Chain => register_variant::<Ordered<Remote<false>>>(protocol.as_variant()),
        Shape::Dag => register_variant::<Ordered<Remote<true>>>(protocol.as_variant()),
    };
    if engine.is_none() {
        return Err(format!(
            "its name `{}` is taken, or the program has 32 engines already; give it another name",
            protocol.name()
        ));
    }
    loaded.push(protocol);
    Ok(protocol)
}

/// The answer of a new child to `hello`.
fn greet(command: &Command) -> Result<String, String> {
    let mut process = Process::start(command, Role::Main)?;
    process.write(&Request::Hello { version: VERSION, debug: false, real: false }.line())?;
    process.read()
}
