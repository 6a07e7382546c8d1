//! The allocator of the `synod` program.
//!
//! Every allocation runs code of the crate that declares the allocator. That crate must therefore
//! be optimised, which the command line is not.

/// Busy nodes and simulations are a tenth faster than with the system's allocator. It uses no huge
/// pages, with which an idle node would take half as much memory again.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
