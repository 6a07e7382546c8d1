//! The commands of `docs/how-to/write-a-classic.md`, in the crate of `synod new classic
//! ringleader`.

mod support;

use support::{Program, assert_has};

const RINGLEADER: &str = env!("CARGO_BIN_EXE_ringleader");

#[test]
fn the_process_meets_the_judge_and_the_faults() {
    let program = Program::new(RINGLEADER, "runs");
    assert_has(&program.run("classic"), &["Your own", "ringleader"]);
    assert_has(&program.run("classic ringleader"), &["1000 with random faults", "Verdict  holds"]);
    assert_has(&program.run("classic ringleader --break"), &["fails as it must"]);
    assert_has(&program.run("classic ringleader --crash p2@8ms"), &["stays safe, and only stops"]);
    assert_has(
        &program.run("classic ringleader --set order=3,7,1,9 --svg run.svg"),
        &["all follow the number 9"],
    );
    assert!(program.folder.join("run.svg").is_file());
}
