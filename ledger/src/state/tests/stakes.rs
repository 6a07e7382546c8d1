//! Tests of stakes in the state: eligibility and unbonding.

mod model;
mod slashing;

use alloc::vec;

use synod_machine::{Bytes, Reject, Time};

use super::super::snapshot::tests::Node;
use super::super::*;
use crate::testing::{
    address, coin, created_coin, evidence, key, output, pay, payment, stake_block, stake_genesis,
    stake_header,
};
use crate::{
    ChainId, Coinbase, Engine, Evidence, EvidenceError, Header, PosParams, Seal, Signature, Tx,
    TxError, check_payment,
};

fn chain() -> (Rules, State) {
    chain_with(|_| {})
}

fn chain_with(change: impl FnOnce(&mut PosParams)) -> (Rules, State) {
    let mut genesis = stake_genesis();
    let Engine::Pos(params) = &mut genesis.engine else { panic!("the chain uses proof of stake") };
    change(params);
    genesis.check().expect("the genesis is valid");
    (genesis.rules(), State::genesis(&genesis))
}

/// Connects a valid block. Checks the supply, and that disconnecting the block restores the state.
fn connect(rules: &Rules, state: &State, block: &Block) -> State {
    let (after, undo) = state.connect(rules, block, Signatures::Check).expect("the block is valid");
    assert_eq!(after.audit(), after.supply());
    assert_eq!(after.disconnect(block, &undo), *state);
    after
}

fn error_of(rules: &Rules, state: &State, block: &Block) -> BlockError {
    state.connect(rules, block, Signatures::Check).expect_err("the block is not valid")
}

/// Connects `count` empty blocks by user 1.
fn connect_empty(rules: &Rules, state: &State, count: usize) -> State {
    (0..count).fold(state.clone(), |state, _| {
        connect(rules, &state, &stake_block(rules, &state, 1, 0, vec![], vec![]))
    })
}

/// Connects a block by user 1 with these transactions.
fn connect_payments(rules: &Rules, state: &State, payments: Vec<Tx>) -> State {
    connect(rules, state, &stake_block(rules, state, 1, 0, payments, vec![]))
}

/// Connects a block by user 1 with this evidence.
fn connect_evidence(rules: &Rules, state: &State, evidence: Vec<Evidence>) -> State {
    connect(rules, state, &stake_block(rules, state, 1, 0, vec![], evidence))
}

fn stake(to: u8, amount: u64) -> Output {
    Output::stake(Amount(amount), address(to))
}

fn unbonding(to: u8, amount: u64) -> Output {
    Output::unbonding(Amount(amount), address(to))
}

/// Returns the first UTXO of `user` of this kind.
fn first_coin(state: &State, user: u8, kind: OutputKind) -> OutPoint {
    let coins = state.coins_of(&address(user));
    coins.iter().find(|(_, coin)| coin.output.kind == kind).expect("the user has such a coin").0
}

fn stake_coin(state: &State, user: u8) -> OutPoint {
    first_coin(state, user, OutputKind::Stake)
}

fn plain_coin(state: &State, user: u8) -> OutPoint {
    first_coin(state, user, OutputKind::Plain)
}

/// Returns the current and the eligible stake of `user`.
fn stake_and_eligible(state: &State, user: u8) -> (u64, u64) {
    (state.stake_of(&address(user)).0, state.eligible_stake(&address(user)).0)
}

#[test]
fn stakes_in_the_genesis_are_eligible_at_once() {
    let (_, state) = chain();
    assert_eq!(
        [1, 2, 3, 4].map(|user| stake_and_eligible(&state, user)),
        [(400, 400), (400, 400), (400, 400), (0, 0)]
    );
    assert_eq!(
        (state.supply(), state.audit(), state.stake_total()),
        (Amount(4_000), Amount(4_000), Amount(1_200))
    );
    assert_eq!(
        state.coin_count(),
        43,
        "four users must have ten plain coins each, and three of them one staked coin"
    );
    assert_eq!(state.stakes().len(), 3);
    assert_eq!(state.last_slashed_at(&address(1)), None);
}

#[test]
fn only_a_winning_stake_can_produce_a_block() {
    let (rules, state) = chain();
    connect(&rules, &state, &stake_block(&rules, &state, 2, 50, vec![], vec![]));
    let unstaked = stake_block(&rules, &state, 4, 50, vec![], vec![]);
    let error = BlockError::Stake { difficulty: 1, got: Amount::ZERO };
    assert_eq!(error_of(&rules, &state, &unstaked), error);
    assert_eq!(error.reason(), Reject::BlockStake);
    let proof_of_work = crate::testing::block(&rules, &state, 1, 50, vec![]);
    assert_eq!(
        error_of(&rules, &state, &proof_of_work),
        BlockError::Stake { difficulty: 0, got: Amount::ZERO }
    );
    // At this difficulty, a stake of 400 wins about every fourth second.
    let coinbase = Coinbase { chain: rules.chain, height: Height(1), extra: 0, outputs: vec![] };
    let wins = |second| {
        let seal =
            Seal::Stake { key: key(1).public(), difficulty: 1_600, signature: Signature::NONE };
        let time = Time::from_secs(second);
        let root = Block::root_of(&coinbase, &[]);
        let header = Header { time, root, seal, ..stake_header(&rules, &state, 1) }.signed(&key(1));
        let kernel = crate::stake_draw(&state.tip().0, &address(1), second);
        let block = Block::new(header, coinbase.clone(), vec![]);
        let result = state.connect(&rules, &block, Signatures::Check);
        assert_eq!(result.is_ok(), kernel <= crate::U256::from(1) << 254);
        result.is_ok()
    };
    let won = (1..=100).filter(|&second| wins(second)).count();
    assert!((15..36).contains(&won), "the stake must win about 25 of 100 seconds, but won {won}");
}

#[test]
fn stake_becomes_eligible_after_the_stake_depth_and_remains_so_until_it_is_unlocked() {
    let (rules, state) = chain();
    let lock = payment(&rules, 4, &[plain_coin(&state, 4)], &[stake(4, 60), output(4, 40)]);
    let locked = connect_payments(&rules, &state, vec![lock]);
    assert_eq!(stake_and_eligible(&locked, 4), (60, 0));
    let next = connect_empty(&rules, &locked, 1);
    assert_eq!(stake_and_eligible(&next, 4), (60, 0));
    let deep = connect_empty(&rules, &next, 1);
    assert_eq!(
        stake_and_eligible(&deep, 4),
        (60, 60),
        "stake locked two blocks before the tip must be eligible"
    );
    connect(&rules, &deep, &stake_block(&rules, &deep, 4, 0, vec![], vec![]));
    let unlock = payment(&rules, 4, &[stake_coin(&deep, 4)], &[unbonding(4, 60)]);
    let unlocked = connect_payments(&rules, &deep, vec![unlock]);
    assert_eq!(stake_and_eligible(&unlocked, 4), (0, 0), "unlocked stake must not be eligible");
    let partial = payment(&rules, 4, &[stake_coin(&deep, 4)], &[unbonding(4, 45), stake(4, 15)]);
    assert_eq!(stake_and_eligible(&connect_payments(&rules, &deep, vec![partial]), 4), (15, 15));
}

#[test]
fn a_state_knows_upper_bounds_of_eligible_stakes_for_nearby_blocks_only() {
    let (rules, state) = chain();
    let lock = payment(&rules, 4, &[plain_coin(&state, 4)], &[stake(4, 60), output(4, 40)]);
    let locked = connect_payments(&rules, &state, vec![lock]);
    let later = connect_empty(&rules, &connect_empty(&rules, &locked, 1), 1);
    let unlock = payment(&rules, 4, &[stake_coin(&later, 4)], &[unbonding(4, 45), stake(4, 15)]);
    let unlocked = connect_payments(&rules, &later, vec![unlock]);
    let last = connect_empty(&rules, &connect_empty(&rules, &unlocked, 1), 1);
    // Collects the states at the heights 6 to 0. After the reversal, `states[height]` is the state
    // at that height.
    let mut states = vec![last];
    for _ in 0..6 {
        let earlier = [
            &state,
            &locked,
            &connect_empty(&rules, &locked, 1),
            &later,
            &unlocked,
            &connect_empty(&rules, &unlocked, 1),
        ];
        let height = states[states.len() - 1].height().0 as usize - 1;
        states.push(earlier[height].clone());
    }
    states.reverse();
    let bound = |height: usize, shared: usize, parent: usize| {
        let bound = states[height].eligible_stake_max(
            &address(4),
            Height(shared as u64),
            Height(parent as u64),
        );
        bound.map(|amount| amount.0)
    };
    for height in 0..states.len() {
        let eligible = |parent: usize| states[parent].eligible_stake(&address(4)).0;
        assert_eq!(
            bound(height, height, height),
            Some(eligible(height)),
            "the bound for the next block must be exact"
        );
        for parent in 0..states.len() {
            let shared = parent.min(height);
            match bound(height, shared, parent) {
                Some(max) => assert!(
                    max >= eligible(parent),
                    "state {height}: {max} is too low for parent {parent}"
                ),
                // Eligibility depends on the parent and the two blocks before it, and a state has
                // tables for as many.
                None => assert!(
                    parent > height + 2 || parent + 2 < height,
                    "state {height} must have a bound for parent {parent}"
                ),
            }
        }
    }
    assert_eq!(bound(3, 3, 5), Some(60), "the stake after the last shared block must be a bound");
    assert_eq!(
        bound(6, 2, 5),
        None,
        "there must be no bound for a branch that forked before the oldest table"
    );
    let without_stake = states[3].eligible_stake_max(&address(9), Height(3), Height(4));
    assert_eq!(
        without_stake,
        Some(Amount::ZERO),
        "the bound for an address without stake must be zero"
    );
    let proof_of_work = crate::testing::chain().1;
    assert_eq!(proof_of_work.eligible_stake_max(&address(1), Height(0), Height(0)), None);
}

#[test]
fn unlocked_stake_can_be_spent_after_the_unbonding_period() {
    let (rules, state) = chain();
    let unlock = payment(&rules, 2, &[stake_coin(&state, 2)], &[unbonding(2, 400)]);
    let state = connect_payments(&rules, &state, vec![unlock.clone()]);
    let outpoint = created_coin(&unlock, 0, 1).0;
    let spend = payment(&rules, 2, &[outpoint], &[output(3, 390)]);
    // The stake was unlocked at height 1, so it is spendable at height 5.
    for height in 2..5 {
        let early = connect_empty(&rules, &state, height - 2);
        let error =
            TxError::Immature { coin: outpoint, expected: Height(5), got: Height(height as u64) };
        assert_eq!(check_payment(&early, &rules, &spend, Height(height as u64)), Err(error));
    }
    let mature = connect_empty(&rules, &state, 3);
    assert_eq!(check_payment(&mature, &rules, &spend, Height(5)), Ok(Amount(10)));
    connect_payments(&rules, &mature, vec![spend]);
}

#[test]
fn each_invalid_payment_with_stake_is_rejected_with_its_own_error() {
    let (rules, state) = chain();
    let locked = stake_coin(&state, 1);
    let plain = plain_coin(&state, 1);
    let pay = |inputs: &[OutPoint], outputs: &[Output]| payment(&rules, 1, inputs, outputs);
    let mut shared =
        (*pay(&[locked, plain_coin(&state, 2)], &[unbonding(1, 400), output(1, 90)])).clone();
    shared.inputs[1].key = key(2).public();
    let id = shared.digest();
    shared.inputs[0].signature = key(1).sign(id.0.as_slice());
    shared.inputs[1].signature = key(2).sign(id.0.as_slice());
    let table: Vec<(Tx, TxError)> = vec![
        (
            pay(&[locked], &[output(1, 400)]),
            TxError::StakeSpent { expected: Amount(400), got: Amount(0) },
        ),
        (
            pay(&[locked], &[unbonding(1, 399)]),
            TxError::StakeSpent { expected: Amount(400), got: Amount(399) },
        ),
        (
            pay(&[locked, plain], &[unbonding(1, 200), stake(1, 199), output(1, 100)]),
            TxError::StakeSpent { expected: Amount(400), got: Amount(399) },
        ),
        (
            pay(&[plain], &[unbonding(1, 1)]),
            TxError::StakeUnlock { expected: Amount(0), got: Amount(1) },
        ),
        (
            pay(&[locked, plain], &[unbonding(1, 401)]),
            TxError::StakeUnlock { expected: Amount(400), got: Amount(401) },
        ),
        (pay(&[plain], &[output(2, 1), stake(2, 50)]), TxError::StakeForeign { output: 1 }),
        (pay(&[locked], &[unbonding(2, 400)]), TxError::StakeForeign { output: 0 }),
        (Tx::from(shared), TxError::StakeShared { input: 1 }),
        (pay(&[plain], &[stake(1, Amount::MAX.0), stake(1, 1)]), TxError::AmountOverflow),
    ];
    for (tx, error) in table {
        assert_eq!(check_payment(&state, &rules, &tx, Height(1)), Err(error));
        assert!(matches!(error.reason(), Reject::TxStake | Reject::TxAmountOverflow), "{error}");
        let block = stake_block(&rules, &state, 1, 0, vec![tx], vec![]);
        assert_eq!(error_of(&rules, &state, &block), BlockError::Payment { index: 0, error });
    }
    let valid_payment = pay(&[locked, plain], &[unbonding(1, 100), stake(1, 320), output(9, 35)]);
    assert_eq!(check_payment(&state, &rules, &valid_payment, Height(1)), Ok(Amount(5)));
}

#[test]
fn a_proof_of_work_chain_rejects_stake_and_evidence() {
    let (rules, state) = crate::testing::chain();
    let (outpoint, _) = coin(&state, 1, 0);
    for output in [stake(1, 5), unbonding(1, 5)] {
        let error = TxError::StakeUnknown { output: 1 };
        let tx = payment(&rules, 1, &[outpoint], &[crate::testing::output(2, 1), output]);
        assert_eq!(check_payment(&state, &rules, &tx, Height(1)), Err(error));
        assert_eq!(error.reason(), Reject::TxStake);
    }
    let block = stake_block(&rules, &state, 1, 0, vec![], vec![evidence(&rules, &state, 1, 1, 0)]);
    let error = BlockError::Evidence { index: 0, error: EvidenceError::Off };
    assert_eq!(error_of(&rules, &state, &block), error);
    assert_eq!(error.reason(), Reject::BlockEvidenceOff);
    assert_eq!((stake_and_eligible(&state, 1), state.stake_total()), ((0, 0), Amount::ZERO));
}

#[test]
fn a_coinbase_cannot_create_stake() {
    let (rules, state) = chain();
    let coinbase = Coinbase {
        chain: rules.chain,
        height: Height(1),
        extra: 0,
        outputs: vec![output(1, 1), stake(1, 1)],
    };
    let header = Header { root: Block::root_of(&coinbase, &[]), ..stake_header(&rules, &state, 1) };
    let error = BlockError::CoinbaseStake { output: 1 };
    assert_eq!(error_of(&rules, &state, &Block::new(header, coinbase, vec![])), error);
    assert_eq!(error.reason(), Reject::BlockCoinbase);
}
