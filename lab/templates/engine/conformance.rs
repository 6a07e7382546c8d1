//! The engine on real nodes: payments, crashes, a partition, restarts and light peers.

use std::path::Path;

use synod::check::{Feature, conformance};

#[test]
fn real_nodes_can_do_what_they_can_with_other_engines() {
    let program = Path::new(env!("CARGO_BIN_EXE_raffle"));
    let seen = conformance(program, "raffle", &["--block-time", "500ms"]);
    assert!(seen.has(Feature::LightPeers), "{seen:?}");
}
