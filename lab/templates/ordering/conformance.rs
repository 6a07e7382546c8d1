//! The engine on real nodes: transactions, crashes, a partition, restarts and light clients.

use std::path::Path;

use synod::check::{Feature, conformance};

#[test]
fn real_nodes_can_do_what_they_can_with_other_engines() {
    let program = Path::new(env!("CARGO_BIN_EXE_baton"));
    let seen = conformance(program, "baton", &["--param", "timeout_ms=300"]);
    assert!(seen.has(Feature::LightPeers), "{seen:?}");
}
