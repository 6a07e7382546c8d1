//! The commands of `docs/how-to/write-an-overlay.md`, in the crate of `synod new overlay whisper`.

mod support;

use std::time::{Duration, Instant};

use support::{Program, assert_has};

const WHISPER: &str = env!("CARGO_BIN_EXE_whisper");

#[test]
fn real_nodes_find_a_file() {
    let program = Program::new(WHISPER, "real");
    std::fs::write(program.folder.join("README.md"), "to be found").expect("a file");
    program.run("up --search whisper,flood --nodes 10 --detach");
    program.run("put README.md --peer peer1");
    let find = "find readme --peer peer9";
    let began = Instant::now();
    while program.try_run(find).0 != Some(0) && began.elapsed() < Duration::from_secs(90) {}
    assert_has(&program.run(find), &["whisper", "flood", "README.md"]);
}

#[test]
fn the_swarm_passes() {
    assert_has(
        &Program::new(WHISPER, "swarm").run("swarm --overlay whisper --seeds 500"),
        &["500"],
    );
}

#[test]
fn a_comparison_has_it_beside_others() {
    let text = Program::new(WHISPER, "compared")
        .run("compare search --only mode=whisper,flood,chord --only peers=100");
    assert_has(&text, &["whisper", "flood", "chord"]);
}
