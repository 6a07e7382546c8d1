//! The `synod` program. It adds the engines of `engines/` and the overlays of `classics/` as any
//! other program would.

use std::process::ExitCode;

use synod_lab::Program;

fn main() -> ExitCode {
    program().run()
}

pub(crate) fn program() -> Program {
    Program::new()
        .engine::<synod_raft::Raft>()
        .engine::<synod_tendermint::Tendermint>()
        .engine::<synod_slots::Slots>()
        .overlay::<synod_classics::Can>()
        .overlay::<synod_classics::Pastry>()
        .overlay::<synod_classics::Tapestry>()
}
