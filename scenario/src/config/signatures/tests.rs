use synod_consensus::pbft::ValidatorId;
use synod_ledger::{
    Amount, Bundling, Certificate, Output, Payload, Payment, Signature, Tx, TxInput,
};
use synod_machine::wire;

use super::*;

fn parse(scheme: &str, rest: &str) -> Result<Scenario, ScenarioError> {
    Scenario::parse(&format!(
        "name = 'signed'
        peers = 16
        topology.kind = 'complete'
        links.delay = '1 ms'
        stop.time = '5 s'
        chain.engine = {{ kind = 'pbft', validators = 16 }}
        chain.signatures = '{scheme}'
        {rest}"
    ))
}

fn bundling(scheme: &str, rest: &str) -> Bundling {
    let plan = parse(scheme, rest).and_then(|it| it.draw_in(1, ".".as_ref()));
    plan.expect("a valid scenario").chain.bundling()
}

fn weighed(bundling: Bundling, value: &impl Serialize) -> usize {
    bundling.weigh(wire::encoded_len(value), || Payload::of(value))
}

fn payment(inputs: usize) -> Tx {
    let output = Output::plain(Amount(100), synod_ledger::Address::default());
    let inputs = vec![TxInput::default(); inputs];
    Payment { inputs, outputs: vec![output; 2], ..Payment::default() }.into()
}

#[test]
fn a_transaction_a_vote_and_a_certificate_have_the_sizes_of_the_standards() {
    for (scheme, key, signature) in [
        ("ed25519", 32, 64),
        ("secp256k1", 33, 64),
        ("bls12-381", 48, 96),
        ("ml-dsa-44", 1_312, 2_420),
        ("ml-dsa-65", 1_952, 3_309),
        ("falcon-512", 897, 666),
        ("slh-dsa-128s", 32, 7_856),
    ] {
        let bundling = bundling(scheme, "");
        for inputs in [1, 3] {
            // The chain, the inputs with their UTXOs, and two outputs of amount, address and kind.
            // Each list and each string of bytes begins with its length.
            let input = (1 + 32) + 1 + (1 + key) + (1 + signature);
            let sum = (1 + 8) + (1 + inputs * input) + (1 + 2 * (1 + (1 + 20) + 1));
            assert_eq!(weighed(bundling, &payment(inputs)), sum, "{scheme}");
            assert_eq!(bundling.room_for(&payment(inputs)), sum, "{scheme}");
        }

        let vote = (7_u64, synod_ledger::BlockId::default(), ValidatorId(3), Signature::NONE);
        assert_eq!(weighed(bundling, &vote), 1 + (1 + 32) + 1 + (1 + signature), "{scheme}");

        // The view, and then a list of 11 validators with their signatures.
        let listed = 1 + 1 + 11 * (1 + 1 + signature);
        let sum = if scheme == "bls12-381" { 1 + 96 + 16 / 8 } else { listed };
        let certificate = Certificate::new(7, vec![(0, Signature::NONE); 11]);
        assert_eq!(weighed(bundling, &certificate), sum, "{scheme}");
    }
}

#[test]
fn the_default_scheme_weighs_nothing_and_a_chosen_size_of_transactions_wins() {
    assert_eq!(bundling("ed25519", ""), Bundling::NONE);
    let chosen = bundling("ml-dsa-65", "load = { rate = 1.0, transaction-bytes = 512 }");
    assert_eq!((weighed(chosen, &payment(1)), chosen.room_for(&payment(1))), (512, 512));
}

/// The microseconds to sign, and to verify in a batch and alone, of each processor of a run.
fn micros(scenario: &Scenario) -> Vec<[u64; 3]> {
    let plan = scenario.draw_in(1, ".".as_ref()).expect("a valid scenario");
    let processors = plan.links.places().iter().filter_map(|place| place.processor);
    let times = |it: Processor| [it.signing(), it.batch_verification(), it.single_verification()];
    processors.map(|it| times(it).map(|time| time.nanos() / 1_000)).collect()
}

#[test]
fn a_written_time_wins_even_if_it_is_that_of_ed25519() {
    for (scheme, fields, expected) in [
        ("ed25519", "", [15, 13, 39]),
        ("bls12-381", "", [286, 390, 825]),
        ("bls12-381", "verify = '0 us'", [286, 0, 0]),
        ("ml-dsa-44", "verify = '13 us', sign = '15 us'", [15, 13, 13]),
        ("ml-dsa-44", "verify-single = '50 us'", [62, 27, 50]),
    ] {
        let rest = format!("places = [{{ name = 'one', peers = [0], processor = {{{fields}}} }}]");
        let scenario = parse(scheme, &rest).expect("a valid scenario");
        assert_eq!(micros(&scenario), [expected], "{scheme} with {fields}");
        assert_eq!(Scenario::parse(&scenario.to_toml()), Ok(scenario));
    }
}

#[test]
fn the_times_follow_a_scheme_that_is_changed_in_a_saved_scenario_or_by_a_program() {
    let mut scenario = parse("falcon-512", "processor.cores = 2").expect("a valid scenario");
    let edited = Scenario::parse(&scenario.to_toml().replace("falcon-512", "bls12-381"));
    assert_eq!(micros(&edited.expect("a valid scenario")), [[286, 390, 825]]);
    scenario.chain.signatures = SignatureScheme::Ed25519;
    assert_eq!(micros(&scenario), [[15, 13, 39]]);
}

#[test]
fn what_a_scheme_cannot_do_is_refused() {
    for (scheme, rest, expected) in [
        ("falcon-512", "chain.certificates = 'aggregate'", "falcon-512 cannot be aggregated"),
        ("slh-dsa-128s", "chain.block-bytes-max = 7000\nload.rate = 1.0", "fit into a block"),
        ("rsa", "", "ml-dsa-44"),
    ] {
        let drawn = parse(scheme, rest).and_then(|it| it.draw_in(1, ".".as_ref()));
        let error = drawn.map(drop).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
