//! The `synod` program. It has the engines of `engines/` and the overlays of `classics/`, which are
//! added as in any other program.

use std::process::ExitCode;

use synod_lab::Program;

/// Busy nodes and simulations are a tenth faster than with the system's allocator. It uses no huge
/// pages, with which an idle node would take half as much memory again.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    program().run()
}

pub(crate) fn program() -> Program {
    // For the tests and examples that need the protocols, and do not run the program.
    synod_engines::register_all();
    Program::new()
        .overlay::<synod_classics::Can>()
        .overlay::<synod_classics::Pastry>()
        .overlay::<synod_classics::Tapestry>()
}
