//! The `synod` program. It has the engines of `engines/` and the overlays of `lab/classics`, which
//! are added as in any other program.

use std::process::ExitCode;

use synod_allocator as _;
use synod_lab::Program;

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
