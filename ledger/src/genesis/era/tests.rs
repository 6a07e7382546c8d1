//! Tests of eras in a genesis: their ids, their blocks, and what is refused.

use alloc::{format, vec};

use super::*;
use crate::testing::{address, genesis, key, newest, stake_genesis};
use crate::{BLOCK_BYTES_MAX, EngineFields, OtherParams, PosParams, Validator};

fn first() -> Genesis {
    newest(genesis())
}

fn work(height: u64) -> EraEntry {
    EraEntry::new(BlockId(Bytes([7; 32])), Height(height), 9_000, genesis().engine)
}

fn stake(height: u64) -> EraEntry {
    let stakes = vec![EraStake::new("one".into(), address(1), Amount(400))];
    EraEntry { engine: stake_genesis().engine, stakes, ..work(height) }
}

fn chain(entries: impl IntoIterator<Item = EraEntry>) -> Genesis {
    entries.into_iter().try_fold(first(), Genesis::with_era).expect("the eras are valid")
}

fn error_of(genesis: &Genesis, entry: EraEntry) -> EraError {
    genesis.clone().with_era(entry).expect_err("the era is not valid")
}

#[test]
fn an_era_changes_the_engine_and_keeps_the_chain() {
    let lottery = Some(Lottery::Parent);
    let second = chain([EraEntry { lottery, ..stake(5) }]);
    assert_eq!((second.era_number(), second.engine.as_str()), (2, "pos"));
    assert_eq!(second.lottery(), Lottery::Parent);
    assert_eq!((second.digest(), second.block()), (first().digest(), first().block()));
    assert_eq!((second.rules().chain, second.check()), (first().chain_id(), Ok(())));

    let third = second.clone().with_era(work(8)).expect("the era is valid");
    assert_eq!(third.lottery(), Lottery::Epoch);
    assert_eq!(third.rules(), second.rules(), "the rules of stake must stay");
    let ids = [first().era_id(), second.era_id(), third.era_id()];
    assert_eq!(ids.map(|id| third.era_number_of(id)), [1, 2, 3]);
    assert_eq!(ids.map(|id| third.engine_of(id).as_str()), ["pow", "pos", "pow"]);
    assert_eq!(ids.map(|id| third.is_past(id)), [true, true, false]);
    assert!(!third.is_past(ChainId::default()));
    assert_eq!([1, 2, 3].map(|number| third.until_era(number)), [first(), second, third]);
}

#[test]
fn the_id_of_an_era_depends_on_each_field_and_on_all_earlier_eras() {
    let chains = [
        chain([stake(5)]),
        chain([stake(6)]),
        chain([work(5)]),
        chain([work(2), stake(5)]),
        chain([work(3), stake(5)]),
        chain([EraEntry { terminal: BlockId::default(), ..stake(5) }]),
        chain([EraEntry { time_ms: 1, ..stake(5) }]),
        chain([EraEntry { lottery: Some(Lottery::Parent), ..stake(5) }]),
        chain([with_stakes(1, 401)]),
    ];
    let ids: BTreeSet<ChainId> = chains.iter().map(Genesis::era_id).collect();
    assert_eq!(ids.len(), chains.len());
    assert_eq!(chain([EraEntry { lottery: Some(Lottery::Epoch), ..stake(5) }]), chains[0]);
}

#[test]
fn only_era_blocks_and_past_headers_have_a_fixed_weight() {
    let genesis = chain([work(2), work(5)]);
    let weight = |header: Header| genesis.fixed_weight(&header.into());
    let [past, current] = [0, 1].map(|index| genesis.eras()[index].block().header().clone());
    assert_eq!(weight(past.clone()), Some(U256::from(1) << 192));
    assert_eq!(weight(current.clone()), Some(Era::WEIGHT));
    assert_eq!(weight(Header { height: Height(99), ..past }), Some(U256::from(1)));
    assert_eq!(weight(Header { time: Time::ZERO, ..current }), None);
}

#[test]
fn the_terminal_block_must_be_in_the_era_that_ends() {
    let genesis = chain([work(5)]);
    let first = genesis.era_block().id();
    for height in [5, 6] {
        let expected = EraError::Terminal { first, expected: Height(6), got: Height(height) };
        assert_eq!(error_of(&genesis, work(height)), expected);
    }
    assert!(genesis.with_era(EraEntry { terminal: first, ..work(6) }).is_ok());
}

#[test]
fn the_rules_of_stake_cannot_change_even_after_another_engine() {
    let genesis = chain([stake(2), work(5)]);
    let Engine::Pos(same) = stake_genesis().engine else { panic!("it is proof of stake") };
    let entry = |params| EraEntry { engine: Engine::Pos(params), ..work(9) };
    for (params, text) in [
        (PosParams { stake_depth: 3, ..same }, "`stake_depth` must stay 2, but is 3"),
        (PosParams { unbonding: 5, ..same }, "`unbonding` must stay 4, but is 5"),
        (PosParams { slasher: false, ..same }, "`slasher` must stay true, but is false"),
        (PosParams { finder_share: 0, ..same }, "`finder_share` must stay 64, but is 0"),
    ] {
        let error = error_of(&genesis, entry(params)).to_string();
        assert!(error.starts_with(text), "{error}");
    }
    assert!(genesis.with_era(entry(PosParams { block_time_ms: 5_000, ..same })).is_ok());
}

fn with_stakes(count: usize, amount: u64) -> EraEntry {
    let owner = address(1);
    let one = |index| EraStake::new(format!("{index}"), owner, Amount(amount));
    EraEntry { stakes: (0..count).map(one).collect(), ..stake(5) }
}

#[test]
fn new_stakes_need_proof_of_stake_and_room_in_the_supply() {
    assert_eq!(error_of(&first(), with_stakes(0, 1)), EraError::StakeNone);
    assert_eq!(error_of(&first(), with_stakes(1, 0)), EraError::StakeZero { name: "0".into() });
    let unused = EraEntry { stakes: stake(5).stakes, ..work(5) };
    assert_eq!(error_of(&first(), unused), EraError::StakeUnused);
    // The balances are 4,000, the subsidies 970, and the second era creates 400.
    let room = Amount::MAX.0 - 5_370;
    let full = chain([stake(2), with_stakes(1, room)]);
    assert_eq!(full.created_stakes(), [(address(1), Amount(room + 400))].into());
    for entry in [with_stakes(1, room + 1), with_stakes(2, u64::MAX)] {
        let error = error_of(&chain([stake(2)]), entry);
        assert!(matches!(error, EraError::Genesis(GenesisError::Money { .. })), "{error}");
    }
}

#[test]
fn an_era_must_fit_the_ledger_and_the_version_of_the_rules() {
    let mut large = genesis();
    large.ledger.block_bytes_max = BLOCK_BYTES_MAX as u32;
    let engine = Engine::Other(OtherParams {
        name: "other".into(),
        block_time_ms: 1,
        validators: vec![Validator { name: "one".into(), key: key(1).public() }],
        params: EngineFields::new(),
    });
    let error = error_of(&large, EraEntry { engine, ..work(5) });
    assert!(matches!(error, EraError::Genesis(GenesisError::CertificateBytes { .. })), "{error}");
    let epoch = EraEntry { lottery: Some(Lottery::Epoch), ..stake(5) };
    assert_eq!(error_of(&genesis(), epoch), EraError::Lottery);
}

#[test]
fn eras_their_stakes_and_their_times_are_bounded() {
    let longest = chain((1..ERAS_MAX).map(|number| work(2 * u64::from(number))));
    assert_eq!(longest.era_number(), ERAS_MAX);
    assert_eq!(error_of(&longest, work(1 << 20)), EraError::Count);

    let largest = EraEntry { time_ms: ERA_TIME_MAX_MS, ..with_stakes(ERA_STAKES_MAX, 1 << 32) };
    assert!(chain([largest]).era_block().len() < BLOCK_BYTES_MAX);
    let got = ERA_STAKES_MAX + 1;
    assert_eq!(error_of(&first(), with_stakes(got, 1)), EraError::StakeCount { got });
    let got = ERA_TIME_MAX_MS + 1;
    assert_eq!(error_of(&first(), EraEntry { time_ms: got, ..work(5) }), EraError::Time { got });
}
