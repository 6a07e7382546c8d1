//! Tests of stakes in the state: eligibility, unbonding, slashing, and random blocks compared with
//! a simple model.

use alloc::collections::BTreeMap;
use alloc::vec;

use proptest::prelude::*;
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

#[test]
fn evidence_slashes_all_stake_of_the_owner_rewards_the_producer_and_burns_the_rest() {
    let (rules, state) = chain();
    let partial = payment(&rules, 2, &[stake_coin(&state, 2)], &[unbonding(2, 100), stake(2, 300)]);
    let state = connect_payments(&rules, &state, vec![partial]);
    let coins_before = state.coins_of(&address(2)).len();
    let proof = evidence(&rules, &state, 2, 2, 0);
    assert_eq!(state.check_evidence(&rules, &proof), Ok(Amount(400)));
    assert_eq!(state.usable_evidence(&rules, [&proof, &proof]), (vec![proof.clone()], Amount(100)));
    // The producer may claim a quarter of the slashed 400 in addition to the subsidy of 50.
    let greedy = stake_block(&rules, &state, 1, 151, vec![], vec![proof.clone()]);
    let error = BlockError::Subsidy { expected: Amount(150), got: Amount(151) };
    assert_eq!(error_of(&rules, &state, &greedy), error);
    let slashed =
        connect(&rules, &state, &stake_block(&rules, &state, 1, 150, vec![], vec![proof.clone()]));
    assert_eq!(slashed.supply(), Amount(4_000 - 400 + 150));
    assert_eq!(stake_and_eligible(&slashed, 2), (0, 0));
    // Only the staked and the unbonding UTXO are gone.
    assert_eq!(slashed.coins_of(&address(2)).len(), coins_before - 2);
    assert_eq!(slashed.last_slashed_at(&address(2)), Some(Height(2)));
    assert_eq!(slashed.coin(&stake_coin(&state, 2)), None);
    let spend = payment(&rules, 2, &[stake_coin(&state, 2)], &[stake(2, 300)]);
    let missing = TxError::MissingCoin { coin: stake_coin(&state, 2) };
    assert_eq!(check_payment(&slashed, &rules, &spend, Height(3)), Err(missing));
    let used = EvidenceError::Used { got: Height(2) };
    assert_eq!(slashed.check_evidence(&rules, &proof), Err(used));
    assert_eq!(
        error_of(&rules, &slashed, &stake_block(&rules, &slashed, 2, 0, vec![], vec![])),
        BlockError::Stake { difficulty: 1, got: Amount::ZERO }
    );
}

#[test]
fn slashing_includes_stake_that_the_same_block_locks_or_unlocks() {
    let (rules, state) = chain();
    let unlock = payment(&rules, 2, &[stake_coin(&state, 2)], &[unbonding(2, 400)]);
    let lock = payment(&rules, 2, &[plain_coin(&state, 2)], &[stake(2, 60)]);
    let proof = evidence(&rules, &state, 2, 1, 0);
    let block = stake_block(&rules, &state, 1, 0, vec![unlock, lock], vec![proof]);
    let slashed = connect(&rules, &state, &block);
    assert_eq!(stake_and_eligible(&slashed, 2), (0, 0));
    assert_eq!(slashed.supply(), Amount(4_000 - 460));
}

#[test]
fn unbonding_stake_can_be_slashed_until_it_is_spendable() {
    let (rules, state) = chain();
    let unlock = payment(&rules, 2, &[stake_coin(&state, 2)], &[unbonding(2, 400)]);
    let state = connect_payments(&rules, &state, vec![unlock]);
    for waited in 0..3 {
        let later = connect_empty(&rules, &state, waited);
        let proof = evidence(&rules, &later, 2, 1, 0);
        assert_eq!(later.check_evidence(&rules, &proof), Ok(Amount(400)), "{waited} blocks later");
        assert_eq!(connect_evidence(&rules, &later, vec![proof]).supply(), Amount(3_600));
    }
    let mature = connect_empty(&rules, &state, 3);
    let proof = evidence(&rules, &mature, 2, 1, 0);
    assert_eq!(mature.check_evidence(&rules, &proof), Err(EvidenceError::NoStake));
}

#[test]
fn each_kind_of_invalid_evidence_is_rejected_with_its_own_error() {
    let (rules, state) = chain();
    let state = connect_empty(&rules, &state, 3);
    let valid = |user, salt| evidence(&rules, &state, user, 4, salt);
    let error_with =
        |evidence| error_of(&rules, &state, &stake_block(&rules, &state, 1, 0, vec![], evidence));
    let at_height = |height| evidence(&rules, &state, 2, height, 0);
    let mut unsigned = valid(2, 0);
    if let Seal::Stake { signature, .. } = &mut unsigned.second.seal {
        *signature = Signature::NONE;
    }
    let other_chain = ChainId(Bytes([9; 8]));
    let mut foreign = valid(2, 0);
    foreign.first.chain = other_chain;
    let wrong_order = Evidence { first: valid(2, 0).second, second: valid(2, 0).first };
    let table = vec![
        (vec![foreign], 0, EvidenceError::Chain { expected: rules.chain, got: other_chain }),
        (vec![at_height(5)], 0, EvidenceError::Early { expected: Height(4), got: Height(5) }),
        (vec![valid(1, 0), wrong_order], 1, EvidenceError::Form),
        (vec![valid(3, 0), valid(4, 0)], 1, EvidenceError::NoStake),
        (vec![unsigned], 0, EvidenceError::Signature),
        (vec![valid(2, 0), valid(2, 1)], 1, EvidenceError::Used { got: Height(4) }),
    ];
    for (evidence, index, error) in table {
        assert_eq!(error_with(evidence), BlockError::Evidence { index, error });
        assert_eq!(error.reason(), Reject::BlockEvidence);
    }
    let too_many = (0..5).map(|salt| valid(2, salt)).collect();
    assert_eq!(error_with(too_many), BlockError::EvidenceCount { expected: 4, got: 5 });
    // Evidence is valid for as many blocks as the unbonding period has.
    let old = connect_empty(&rules, &state, 4);
    assert!(old.check_evidence(&rules, &at_height(4)).is_ok());
    let older = connect_empty(&rules, &old, 1);
    let expired = EvidenceError::Expired { expected: Height(8), got: Height(4) };
    assert_eq!(older.check_evidence(&rules, &at_height(4)), Err(expired));
}

#[test]
fn evidence_is_rejected_if_slashing_is_off() {
    let (rules, state) = chain_with(|params| params.slasher = false);
    let proof = evidence(&rules, &state, 2, 1, 0);
    assert_eq!(state.check_evidence(&rules, &proof), Err(EvidenceError::Off));
    assert_eq!(state.usable_evidence(&rules, [&proof]), (vec![], Amount::ZERO));
    let error = BlockError::Evidence { index: 0, error: EvidenceError::Off };
    assert_eq!(
        error_of(&rules, &state, &stake_block(&rules, &state, 1, 0, vec![], vec![proof])),
        error
    );
    assert_eq!(error.reason(), Reject::BlockEvidenceOff);
}

#[test]
fn old_evidence_does_not_slash_new_stake_and_new_evidence_does_not_restore_slashed_stake() {
    let (rules, state) = chain();
    let unlock = payment(&rules, 2, &[stake_coin(&state, 2)], &[unbonding(2, 300), stake(2, 100)]);
    let state = connect_payments(&rules, &state, vec![unlock]);
    let old = evidence(&rules, &state, 2, 2, 0);
    let other = evidence(&rules, &state, 2, 1, 7);
    let state = connect_evidence(&rules, &state, vec![old.clone()]);
    assert_eq!(state.supply(), Amount(3_600));
    let new_stake = payment(&rules, 2, &[plain_coin(&state, 2)], &[stake(2, 60)]);
    let state = connect_payments(&rules, &state, vec![new_stake]);
    assert_eq!(stake_and_eligible(&state, 2), (60, 0));
    for proof in [&old, &other] {
        assert_eq!(
            state.check_evidence(&rules, proof),
            Err(EvidenceError::Used { got: Height(2) })
        );
    }
    // The second slashing is so late that the unbonding UTXO of the first would have been spendable
    // by then.
    let state = connect_empty(&rules, &state, 3);
    let new = evidence(&rules, &state, 2, 7, 0);
    assert_eq!(state.check_evidence(&rules, &new), Ok(Amount(60)));
    let state = connect_evidence(&rules, &state, vec![new]);
    assert_eq!(state.supply(), Amount(3_540));
    assert!(
        state.coins_of(&address(2)).iter().all(|(_, coin)| coin.output.kind == OutputKind::Plain)
    );
}

#[test]
fn evidence_is_part_of_the_merkle_root_and_of_the_encoding() {
    let (rules, state) = chain();
    let block = stake_block(&rules, &state, 1, 0, vec![], vec![evidence(&rules, &state, 2, 1, 0)]);
    let bytes = synod_machine::wire::encode(&block);
    assert_eq!(synod_machine::wire::decode::<Block>(&bytes).as_ref(), Ok(&block));
    assert_eq!(block.len(), bytes.len());
    assert_eq!(block.leaves().len(), 2);
    let stripped = Block::new(block.header().clone(), block.coinbase().clone(), vec![]);
    assert!(matches!(error_of(&rules, &state, &stripped), BlockError::Root { .. }));
    assert_ne!(stripped.fingerprint(), block.fingerprint());
}

/// A simple model of the ledger: a map of UTXOs, from which the stakes after every block are added
/// up.
#[derive(Clone, Debug)]
struct Model {
    coins: BTreeMap<OutPoint, Coin>,
    height: u64,
    supply: u64,
    /// The stakes after each block.
    staked: Vec<BTreeMap<Address, u64>>,
    slashed_at: BTreeMap<Address, u64>,
}

/// The `stake_depth` in [`stake_genesis`].
const DEPTH: usize = 2;
/// The unbonding period in [`stake_genesis`].
const UNBONDING: u64 = 4;
/// The maturity of coinbases in [`stake_genesis`].
const MATURITY: u64 = 3;

impl Model {
    fn of(state: &State) -> Self {
        let coins = state.coins().into_iter().collect();
        let mut model =
            Self { coins, height: 0, supply: 4_000, staked: vec![], slashed_at: BTreeMap::new() };
        model.staked.push(model.stakes());
        model
    }

    fn stakes(&self) -> BTreeMap<Address, u64> {
        let mut stakes = BTreeMap::new();
        for coin in self.coins.values().filter(|coin| coin.output.kind == OutputKind::Stake) {
            *stakes.entry(coin.output.to).or_insert(0) += coin.output.amount.0;
        }
        stakes
    }

    /// Returns the eligible stake of `owner`.
    fn eligible(&self, owner: &Address) -> u64 {
        let last = self.staked.iter().rev().take(DEPTH + 1);
        last.map(|stakes| stakes.get(owner).copied().unwrap_or(0)).min().unwrap_or(0)
    }

    /// Applies a transaction if it is valid at the current height, and returns its fee.
    fn apply(&mut self, tx: &Tx) -> Option<u64> {
        let mut coins = self.coins.clone();
        let mut paid_in = 0;
        let mut stake_in = 0;
        for input in &tx.inputs {
            let coin = coins.remove(&input.coin)?;
            let wait = if coin.coinbase {
                MATURITY
            } else if coin.output.kind == OutputKind::Unbonding {
                UNBONDING
            } else {
                0
            };
            if coin.height.0 + wait > self.height || input.key.address() != coin.output.to {
                return None;
            }
            paid_in += coin.output.amount.0;
            stake_in +=
                if coin.output.kind == OutputKind::Stake { coin.output.amount.0 } else { 0 };
        }
        let sum_of = |kind| -> u64 {
            tx.outputs
                .iter()
                .filter(|output| output.kind == kind)
                .map(|output| output.amount.0)
                .sum()
        };
        let stake_out = sum_of(OutputKind::Stake);
        let unbonding_out = sum_of(OutputKind::Unbonding);
        if stake_in + stake_out + unbonding_out > 0 {
            let owner = tx.inputs[0].key.address();
            let has_one_owner = tx.inputs.iter().all(|input| input.key.address() == owner);
            let keeps_owner = tx
                .outputs
                .iter()
                .all(|output| output.kind == OutputKind::Plain || output.to == owner);
            if !has_one_owner
                || !keeps_owner
                || unbonding_out > stake_in
                || stake_out + unbonding_out < stake_in
            {
                return None;
            }
        }
        for (outpoint, output) in tx.created_outputs() {
            coins.insert(outpoint, Coin { output, height: Height(self.height), coinbase: false });
        }
        let paid_out: u64 = tx.outputs.iter().map(|output| output.amount.0).sum();
        let fee = u64::checked_sub(paid_in, paid_out)?;
        self.coins = coins;
        Some(fee)
    }

    /// Slashes `owner` for double signing at the height `at`, if that is still possible, and
    /// returns the slashed amount.
    fn slash(&mut self, owner: Address, at: u64) -> Option<u64> {
        let was_slashed = self.slashed_at.get(&owner).is_some_and(|slashed_at| *slashed_at >= at);
        if at > self.height || self.height > at + UNBONDING || was_slashed {
            return None;
        }
        let now = self.height;
        let is_slashed = |coin: &Coin| {
            let is_locked = match coin.output.kind {
                OutputKind::Plain => false,
                OutputKind::Stake => true,
                OutputKind::Unbonding => coin.height.0 + UNBONDING > now,
            };
            coin.output.to == owner && is_locked
        };
        let lost: u64 = self
            .coins
            .values()
            .filter(|coin| is_slashed(coin))
            .map(|coin| coin.output.amount.0)
            .sum();
        self.coins.retain(|_, coin| !is_slashed(coin));
        self.slashed_at.insert(owner, now);
        (lost > 0).then_some(lost)
    }
}

/// The random numbers for a transaction: what it does, which UTXO it spends, and how it divides the
/// amount.
type PaymentChoice = (u8, u16, u8);

/// Creates a transaction, which need not be valid. Returns `None` if there is no UTXO of the right
/// kind or nothing to pay.
fn chosen_payment(rules: &Rules, model: &Model, (action, pick, part): PaymentChoice) -> Option<Tx> {
    let outpoints: Vec<OutPoint> = model.coins.keys().copied().collect();
    let mut outpoint = *outpoints.get(usize::from(pick) % outpoints.len())?;
    if action % 4 == 0 {
        // Few UTXOs are staked or unbonding, so every fourth transaction chooses among those.
        let is_locked =
            |outpoint: &&OutPoint| model.coins[outpoint].output.kind != OutputKind::Plain;
        outpoint = *outpoints.iter().filter(is_locked).nth(usize::from(pick) % 5)?;
    }
    let Coin { output: spent, .. } = model.coins[&outpoint];
    let user = (1..=6)
        .find(|&user| address(user) == spent.to)
        .expect("the coin belongs to one of six users");
    let all = spent.amount.0;
    let some = spent.amount.0 * u64::from(part) / 256;
    let outputs = match action {
        0..8 => vec![unbonding(user, some), stake(user, all - some)],
        8..12 => vec![unbonding(user, all)],
        12..20 => vec![stake(user, some), output(user, all - some)],
        20..23 => vec![output(1 + user % 6, some), output(user, (all - some).saturating_sub(1))],
        23 => vec![stake(1 + user % 6, all)],
        _ => vec![unbonding(user, some + 1), stake(user, (all - some).saturating_sub(2))],
    };
    let outputs: Vec<Output> =
        outputs.into_iter().filter(|output| output.amount > Amount::ZERO).collect();
    (!outputs.is_empty()).then(|| payment(rules, user, &[outpoint], &outputs))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn random_blocks_with_stakes_have_the_same_effect_as_in_a_simple_model_and_can_be_disconnected(
        blocks in prop::collection::vec(
            (
                prop::collection::vec((0_u8..25, any::<u16>(), any::<u8>()), 0..4),
                prop::option::weighted(0.2, (1_u8..4, 0_u64..7, any::<u8>())),
                any::<u8>(),
                0_u64..54,
            ),
            1..32,
        ),
        share in 0_u8..=255,
    ) {
        let (rules, genesis) = chain_with(|params| params.finder_share = share);
        // The same state with its UTXOs on disk. It must always be equal.
        let mut on_disk = Node::new(&rules, &genesis);
        let mut state = genesis.clone();
        let mut model = Model::of(&state);
        let mut history = Vec::new();
        for (choices, double_signing, producer, reward) in blocks {
            let choice_of_restart = reward;
            let model_before = model.clone();
            let eligible: Vec<u8> =
                (1..=4).filter(|&user| model.eligible(&address(user)) > 0).collect();
            let producer = if producer < 8 || eligible.is_empty() {
                1 + producer % 4
            } else {
                eligible[usize::from(producer) % eligible.len()]
            };
            let mut valid = model.eligible(&address(producer)) > 0;
            model.height += 1;
            let mut payments = vec![]; let mut fees = 0;
            for choice in choices {
                let Some(tx) = chosen_payment(&rules, &model, choice) else { continue };
                match model.apply(&tx) {
                    Some(fee) => fees += fee,
                    None => valid = false,
                }
                payments.push(tx);
            }
            let mut proofs = vec![]; let mut lost = 0; let mut finder_reward = 0;
            if let Some((user, ago, salt)) = double_signing {
                // The height may be in the future or too long ago.
                let at = (model.height + 1).saturating_sub(ago);
                match model.slash(address(user), at) {
                    Some(amount) => {
                        lost += amount;
                        finder_reward += amount * u64::from(share) / 256;
                    }
                    None => valid = false,
                }
                proofs.push(evidence(&rules, &state, user, at, salt));
            }
            // The subsidy is halved every ten blocks.
            valid &= reward <= (50 >> ((model.height - 1) / 10)) + fees + finder_reward;
            let block = stake_block(&rules, &state, producer, reward, payments, proofs);
            let result = state.connect(&rules, &block, Signatures::Check);
            prop_assert_eq!(result.is_ok(), valid, "{:?}", result);
            let Ok((after, undo)) = result else {
                model = model_before;
                continue;
            };
            for (outpoint, output) in block.coinbase().created_outputs() {
                model.coins.insert(
                    outpoint,
                    Coin { output, height: after.height(), coinbase: true },
                );
            }
            model.supply = model.supply + reward - fees - lost;
            model.staked.push(model.stakes());
            prop_assert_eq!(after.coins(), model.coins.clone().into_iter().collect::<Vec<_>>());
            prop_assert_eq!((after.supply().0, after.audit().0), (model.supply, model.supply));
            prop_assert_eq!(after.coin_count(), model.coins.len());
            for user in 1..=6 {
                let owner = address(user);
                let expected = model.stakes().get(&owner).copied().unwrap_or(0);
                prop_assert_eq!(
                    stake_and_eligible(&after, user),
                    (expected, model.eligible(&owner))
                );
            }
            on_disk.connect(&rules, &block);
            on_disk.assert_equals(&after);
            if choice_of_restart % 3 == 0 {
                on_disk.write_snapshot();
                on_disk = on_disk.restarted();
                on_disk.assert_equals(&after);
            }
            let undo = synod_machine::wire::encode(&*undo);
            let undo = synod_machine::wire::decode::<Undo>(&undo)
                .expect("encoded undo data can be decoded");
            history.push((state, block, undo));
            state = after;
        }
        while let Some((before, block, undo)) = history.pop() {
            state = state.disconnect(&block, &undo);
            on_disk.state = on_disk.state.disconnect(&block, &undo);
            on_disk.assert_equals(&state);
            prop_assert_eq!(&state, &before);
        }
        prop_assert_eq!(state, genesis);
    }
}

#[test]
fn payments_that_spend_slashed_stake_leave_the_mempool() {
    let (rules, state) = chain();
    let mut pool = crate::Mempool::new(crate::MempoolLimits::default());
    let unlock = payment(
        &rules,
        2,
        &[stake_coin(&state, 2), plain_coin(&state, 2)],
        &[unbonding(2, 400), output(2, 50)],
    );
    let child = payment(&rules, 2, &[created_coin(&unlock, 1, 1).0], &[output(3, 40)]);
    let lock = payment(&rules, 2, &[coin(&state, 2, 5).0], &[stake(2, 40), output(2, 10)]);
    let unrelated = pay(&rules, 3, coin(&state, 3, 5), 4, 10, 1);
    for tx in [&unlock, &child, &lock, &unrelated] {
        pool.insert(&state, &rules, tx.clone(), false).expect("the payment is valid");
    }
    let block = stake_block(&rules, &state, 1, 0, vec![], vec![evidence(&rules, &state, 2, 1, 0)]);
    let state = connect(&rules, &state, &block);
    let mut removed = pool.remove_for_block(&block).conflicted;
    removed.sort_unstable();
    let mut expected = vec![unlock.id(), child.id()];
    expected.sort_unstable();
    assert_eq!(removed, expected);
    pool.check();
    // The remaining transactions are valid in the next block.
    let remaining = pool.select(100_000);
    assert_eq!(remaining.len(), 2);
    connect_payments(&rules, &state, remaining);
}

#[test]
fn evidence_against_a_key_without_stake_costs_no_check_of_signatures() {
    let (rules, state) = chain();
    let header = |user, root| {
        let header = stake_header(&rules, &state, user);
        Header { root: Bytes([root; 32]), ..header }
    };
    let unsigned = |user| Evidence::new(header(user, 1), header(user, 2));
    assert_eq!(state.check_evidence(&rules, &unsigned(4)), Err(EvidenceError::NoStake));
    assert_eq!(state.check_evidence(&rules, &unsigned(1)), Err(EvidenceError::Signature));
}
