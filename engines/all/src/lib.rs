//! Adds the engines of `engines/` to a program.
//!
//! The code around an engine is generic, and is compiled in the crate that registers the engine.
//! That is this crate, so that it is compiled once for the program and all tests, and for speed.
//!
//! # Adding an engine to synod
//!
//! Write it as `docs/how-to/write-an-engine.md` says, in a `no_std` crate under `engines/` that
//! depends only on `consensus` or `ordering`. Then name it in these places:
//!
//! 1. [`register_all`], as a fallback, because users may have taken its name.
//! 2. The workspace's `Cargo.toml`, with both profiles, and `lab/templates/manifest.toml`.
//! 3. `tests/tidy.rs`, `tests/system/conformance.rs` and `lab/experiment/bundles.toml`.
//! 4. The README and the manual, which list and count the engines.

#![no_std]

use synod_consensus::engine::{self, Addable};
use synod_ordering::Ordered;

/// [`engine::register`] takes no more.
const ADDED_MAX: usize = 32;

/// Adds all engines that come with synod, except those whose names the program has used already,
/// and as far as the table of engines has room. Doing it again has no effect.
pub fn register_all() {
    register::<synod_raft::Raft>();
    register::<synod_tendermint::Tendermint>();
    register::<synod_slots::Slots>();
    register::<Ordered<synod_simplex::Simplex>>();
    register::<Ordered<synod_jolteon::Jolteon>>();
    register::<Ordered<synod_hotstuff::HotStuff>>();
    register::<Ordered<synod_bullshark::Bullshark>>();
    register::<Ordered<synod_mysticeti::Mysticeti>>();
    register::<Ordered<synod_snowman::Snowman>>();
    // Releases have left this name to users, who may add their engine after this call.
    engine::register_fallback::<synod_gasper::Gasper>();
}

fn register<E: Addable>() {
    if engine::find(E::ABOUT.name).is_none() && engine::added().count() < ADDED_MAX {
        engine::register::<E>();
    }
}
