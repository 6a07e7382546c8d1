//! The `synod` program. It adds the engines of `engines/` and the overlays of `classics/` as any
//! other program would.

use std::process::ExitCode;

use synod_lab::Program;
use synod_lab::ordering::Ordered;

/// Busy nodes and simulations are a tenth faster than with the system's allocator. It uses no huge
/// pages, with which an idle node would take half as much memory again.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    program().run()
}

pub(crate) fn program() -> Program {
    Program::new()
        .engine::<synod_raft::Raft>()
        .engine::<synod_tendermint::Tendermint>()
        .engine::<synod_slots::Slots>()
        .engine::<Ordered<synod_simplex::Simplex>>()
        .engine::<Ordered<synod_jolteon::Jolteon>>()
        .engine::<Ordered<synod_hotstuff::HotStuff>>()
        .engine::<Ordered<synod_bullshark::Bullshark>>()
        .engine::<Ordered<synod_mysticeti::Mysticeti>>()
        .engine::<Ordered<synod_snowman::Snowman>>()
        .overlay::<synod_classics::Can>()
        .overlay::<synod_classics::Pastry>()
        .overlay::<synod_classics::Tapestry>()
}
