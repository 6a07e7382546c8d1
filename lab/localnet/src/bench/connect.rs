//! The speed of connecting full blocks, relative to batch verification of signatures.

use std::time::Duration;

use synod_ledger::{Block, PublicKey, Signature, SignatureBatch, Signatures, State};
use synod_peer::codec;

use crate::bench::chain_builder::{ChainBuilder, state_after};
use crate::bench::{BenchReport, median, timed};

/// The number of signatures in a reference batch.
const BATCH: usize = 1_024;
/// The number of transactions in a full block of one megabyte.
const PAYMENTS: usize = 3_000;
/// The number of UTXOs in the genesis block. With them, the UTXO set has a realistic size.
const COINS: u32 = 100_000;
/// The number of measured blocks.
const ROUNDS: usize = 9;
/// The minimum ratio: checking signatures must take at least half of the time to connect a block.
const RATIO_MIN: f64 = 0.5;

/// Transactions per second in `State::connect` with all checks, relative to signatures per second
/// in batches of 1,024.
pub fn connect() -> BenchReport {
    synod_ledger::verify_every_signature();
    let mut builder = ChainBuilder::new(COINS, Duration::from_secs(3_600));
    let warm: Vec<Block> = (0..2).map(|_| builder.next(PAYMENTS)).collect();
    let mut state = state_after(&builder.chain, &warm);
    let mut payment_rates = Vec::new();
    let mut signature_rates = Vec::new();
    for _ in 0..ROUNDS {
        // A decoded block has no cached hashes.
        let built = builder.next(PAYMENTS);
        let block = codec::decode_block(&codec::encode_block(&built)).expect("our own block");
        let signatures = first_signatures(&block);
        let (is_valid, verify_time) = timed(|| verify_batch(&signatures));
        assert!(is_valid, "the builder's signatures must be valid");
        signature_rates.push(BATCH as f64 / verify_time.as_secs_f64());
        let (next, connect_time) = timed(|| connect_block(&state, &builder, &block));
        payment_rates.push(PAYMENTS as f64 / connect_time.as_secs_f64());
        state = next;
    }
    let value = median(payment_rates);
    let reference = median(signature_rates);
    BenchReport {
        name: "connect",
        value,
        unit: "tx/s per core",
        reference,
        reference_name: "zebra batches of 1,024 signatures",
        ratio: value / reference,
        promised: RATIO_MIN,
        at_most: false,
        note: format!(
            "{ROUNDS} blocks of {PAYMENTS} transactions with one input and two outputs; {} UTXOs",
            state.coin_count()
        ),
    }
}

/// The state after `block`, which is checked completely.
fn connect_block(state: &State, builder: &ChainBuilder, block: &Block) -> State {
    let (next, _) = state
        .connect(builder.chain.rules(), block, Signatures::Check)
        .expect("the builder's blocks are valid");
    next
}

/// The first [`BATCH`] signatures in `block`, each with its public key and the signed message.
fn first_signatures(block: &Block) -> Vec<(PublicKey, Signature, [u8; 32])> {
    let inputs =
        block.payments().iter().flat_map(|tx| tx.inputs.iter().map(|input| (input, tx.id())));
    inputs.map(|(input, id)| (input.key, input.signature, id.0.0)).take(BATCH).collect()
}

fn verify_batch(signatures: &[(PublicKey, Signature, [u8; 32])]) -> bool {
    let mut batch = SignatureBatch::new();
    for (key, signature, message) in signatures {
        batch.queue(*key, *signature, message);
    }
    batch.verify()
}
