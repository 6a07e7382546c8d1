//! Crash points: named places between the steps of a change, at which a test interrupts it.
//!
//! Without the feature `armed`, a point does nothing. With it, a process stops itself by SIGSTOP at
//! the point that its parent has chosen. The parent sees that in `waitpid`, so it knows that the
//! point was reached. It can then kill the process, or act on the network and let it continue.

/// Marks a state that a crash can leave. The name has the form `operation/what-is-done`, and a
/// system test must use it.
pub fn point(name: &str) {
    #[cfg(feature = "armed")]
    armed::stop_if_chosen(name);
    #[cfg(not(feature = "armed"))]
    let _ = name;
}

#[cfg(feature = "armed")]
pub use armed::stop_at;

#[cfg(feature = "armed")]
mod armed {
    use std::os::unix::process::parent_id;
    use std::process::Command;

    use nix::sys::signal::{Signal, raise};

    /// Makes a child of this process stop each time it passes the point `name`. The processes that
    /// the child starts do not stop.
    pub fn stop_at(command: &mut Command, name: &str) {
        command.env(variable(std::process::id()), name);
    }

    pub(crate) fn stop_if_chosen(name: &str) {
        if std::env::var_os(variable(parent_id())).is_some_and(|chosen| chosen == name) {
            raise(Signal::SIGSTOP).expect("a process can signal itself");
        }
    }

    /// The environment variable by which the process `parent` chooses a point for its children.
    fn variable(parent: u32) -> String {
        format!("SYNOD_CRASH_POINT_{parent}")
    }
}
