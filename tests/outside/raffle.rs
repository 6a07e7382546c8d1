//! The commands of `docs/how-to/write-an-engine.md`, in the crate of `synod new engine raffle`.

mod support;

use support::{Program, assert_has};

const RAFFLE: &str = env!("CARGO_BIN_EXE_raffle");

#[test]
fn help_texts_name_the_engine() {
    let program = Program::new(RAFFLE, "help");
    assert_has(&program.run("up --help"), &["raffle", "A ticket is drawn"]);
    assert_has(&program.run("swarm --help"), &["raffle"]);
}

#[test]
fn real_nodes_confirm_a_payment() {
    let program = Program::new(RAFFLE, "real");
    assert_has(
        &program.run("up --consensus raffle --nodes 5 --param tickets=4 --detach"),
        &["raffle"],
    );
    assert_has(&program.run("tx send --from alice --to bob --amount 1 --wait 2"), &["confirm"]);
    let genesis =
        std::fs::read_to_string(program.folder.join(".synod/net/genesis.toml")).expect("a genesis");
    assert_has(&genesis, &["name = \"raffle\"", "tickets = 4"]);
}

#[test]
fn a_partition_takes_a_payment_back() {
    let program = Program::new(RAFFLE, "attacked");
    program.run("up --consensus raffle --nodes 5 --block-time 1s --detach");
    let told = program.run("attack double-spend --timeout 1m");
    assert_has(&told, &["needs no validator"]);
    // Tickets are drawn, so the merchant's side may win. In the simulator, the seed decides that.
    assert!(told.contains("has lost 1 coin.") || told.contains("has lost nothing."), "{told}");
    let report =
        program.run("attack double-spend --sim --consensus raffle --nodes 5 --runs 5 --json");
    assert_has(&report, &[r#""outcome": "undone""#]);
}

#[test]
fn a_scenario_takes_the_engine_and_checks_its_parameters() {
    let program = Program::new(RAFFLE, "simulated");
    let run = "sim run pow-small --set chain.engine.kind=raffle";
    assert_has(&program.run(run), &["wins"]);
    let (code, error) = program.try_run(&format!("{run} --set chain.engine.tickets=0"));
    assert_eq!(code, Some(3), "{error}");
    assert_has(&error, &["`tickets` is 0, but must be at least 1"]);
}

#[test]
fn the_swarm_passes() {
    assert_has(
        &Program::new(RAFFLE, "swarm").run("swarm --consensus raffle --seeds 500"),
        &["500", "twins"],
    );
}

#[test]
fn a_comparison_has_it_beside_pbft_and_jolteon() {
    let program = Program::new(RAFFLE, "compared");
    assert_has(
        &program.run("compare consensus --only consensus=raffle,pbft,jolteon --only nodes=4,8,16"),
        &["raffle", "pbft", "jolteon"],
    );
    let report = std::fs::read_to_string(program.folder.join("runs/consensus/latest/report.html"))
        .expect("a report");
    assert_has(&report, &["raffle", "pbft", "<svg"]);
}
