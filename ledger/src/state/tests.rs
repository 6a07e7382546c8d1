//! Tests of the state: each kind of invalid block or transaction, and random blocks compared with a
//! simple model.

mod eras;
mod stakes;

use alloc::collections::BTreeMap;
use alloc::vec;

use proptest::prelude::*;
use synod_machine::{Bytes, Reject};

use super::*;
use crate::testing::{
    address, block, block_with_root, chain, coin, created_coin, header, key, mine_empty_blocks,
    output, pay, payment, state_after,
};
use crate::{
    Certificate, ChainId, Coinbase, Header, Payment, Seal, Signature, Tx, TxError, TxInput,
    check_payment,
};

fn error_of(rules: &Rules, state: &State, block: &Block) -> BlockError {
    state.connect(rules, block, Signatures::Check).expect_err("the block is not valid")
}

#[test]
fn connecting_a_block_updates_the_coins_and_disconnecting_it_restores_them() {
    let (rules, state) = chain();
    let first = pay(&rules, 1, coin(&state, 1, 0), 2, 60, 5);
    // Spends the change of 35 in the same block.
    let second = pay(&rules, 1, created_coin(&first, 1, 1), 3, 30, 2);
    let block = block(&rules, &state, 4, 57, vec![first.clone(), second.clone()]);
    let (after, undo) =
        state.connect(&rules, &block, Signatures::Check).expect("the block is valid");
    assert_eq!((after.tip(), after.height()), (block.id(), Height(1)));
    assert_eq!(after.supply(), Amount(4_050));
    assert_eq!(after.audit(), Amount(4_050));
    // The transactions spend two UTXOs and create four, and the coinbase creates one.
    assert_eq!(after.coin_count(), 40 - 2 + 4 + 1);
    assert_eq!(after.coin(&first.inputs[0].coin), None);
    assert_eq!(after.coin(&second.inputs[0].coin), None);
    let paid = OutPoint { tx: first.id(), index: 0 };
    assert_eq!(
        after.coin(&paid),
        Some(Coin { output: output(2, 60), height: Height(1), coinbase: false })
    );
    let reward = OutPoint { tx: block.coinbase().id(), index: 0 };
    assert_eq!(
        after.coin(&reward),
        Some(Coin { output: output(4, 57), height: Height(1), coinbase: true })
    );
    assert_eq!(undo.spent.len(), 2);
    assert_eq!(after.coins_of(&address(2)).len(), 11);
    assert!(after.coins_of(&address(2)).is_sorted_by_key(|(outpoint, _)| *outpoint));
    assert_eq!(after.disconnect(&block, &undo), state);
}

#[test]
fn a_coinbase_can_be_spent_after_the_maturity_period() {
    let (rules, state) = chain();
    let state = mine_empty_blocks(&rules, &state, 9, 1);
    let reward = coin(&state, 9, 0);
    let spend = pay(&rules, 9, reward, 1, 50, 0);
    // The coinbase was created at height 1 and the maturity is 3 blocks, so it is spendable at
    // height 4.
    let early = mine_empty_blocks(&rules, &state, 8, 1);
    let error = TxError::Immature { coin: reward.0, expected: Height(4), got: Height(3) };
    assert_eq!(error.reason(), Reject::TxImmature);
    let rejected = block(&rules, &early, 8, 50, vec![spend.clone()]);
    assert_eq!(error_of(&rules, &early, &rejected), BlockError::Payment { index: 0, error });
    let mature = mine_empty_blocks(&rules, &early, 8, 1);
    state_after(&rules, &mature, &block(&rules, &mature, 8, 50, vec![spend]));
}

#[test]
fn what_a_coinbase_does_not_claim_is_burnt() {
    let (rules, state) = chain();
    let tx = pay(&rules, 1, coin(&state, 1, 0), 2, 60, 5);
    let after = state_after(&rules, &state, &block(&rules, &state, 4, 0, vec![tx]));
    assert_eq!((after.supply(), after.audit()), (Amount(3_995), Amount(3_995)));
}

#[test]
fn each_invalid_header_or_coinbase_is_rejected_with_its_own_error() {
    let (rules, state) = chain();
    let outputs = vec![output(1, 50)];
    let coinbase = Coinbase { chain: rules.chain, height: Height(1), extra: 0, outputs };
    let foreign = ChainId(Bytes([0xff; 8]));
    let with_header = |change: fn(&mut crate::Header)| {
        let mut changed = header(&rules, &state);
        change(&mut changed);
        block_with_root(changed, coinbase.clone(), vec![])
    };
    let with_coinbase = |change: fn(&mut Coinbase)| {
        let mut changed = coinbase.clone();
        change(&mut changed);
        block_with_root(header(&rules, &state), changed, vec![])
    };
    let parent = BlockId(Bytes([0xff; 32]));
    let root = Block::root_of(&coinbase, &[]);
    let wrong_root = Block::new(header(&rules, &state), coinbase.clone(), vec![]);
    let table = [
        (
            with_header(|header| header.chain = ChainId(Bytes([0xff; 8]))),
            BlockError::Chain { expected: rules.chain, got: foreign },
            Reject::BlockForeignChain,
        ),
        (
            with_header(|header| header.parent = BlockId(Bytes([0xff; 32]))),
            BlockError::Parent { expected: state.tip(), got: parent },
            Reject::BlockParent,
        ),
        (
            with_header(|header| header.height = Height(2)),
            BlockError::Height { expected: Height(1), got: Height(2) },
            Reject::BlockHeight,
        ),
        (wrong_root, BlockError::Root { expected: Bytes::ZERO, got: root }, Reject::BlockRoot),
        (
            with_coinbase(|coinbase| coinbase.chain = ChainId(Bytes([0xff; 8]))),
            BlockError::CoinbaseChain { expected: rules.chain, got: foreign },
            Reject::BlockCoinbase,
        ),
        (
            with_coinbase(|coinbase| coinbase.height = Height(2)),
            BlockError::CoinbaseHeight { expected: Height(1), got: Height(2) },
            Reject::BlockCoinbase,
        ),
        (
            with_coinbase(|coinbase| coinbase.outputs = vec![output(1, 1), output(1, 0)]),
            BlockError::CoinbaseZeroOutput { output: 1 },
            Reject::BlockCoinbase,
        ),
        (
            with_coinbase(|coinbase| coinbase.outputs = vec![output(1, 1); OUTPUTS_MAX + 1]),
            BlockError::CoinbaseOutputCount { expected: 2_048, got: 2_049 },
            Reject::BlockCoinbase,
        ),
        (
            with_coinbase(|coinbase| coinbase.outputs = vec![output(1, 25), output(2, 26)]),
            BlockError::Subsidy { expected: Amount(50), got: Amount(51) },
            Reject::BlockSubsidy,
        ),
        (
            with_coinbase(|coinbase| coinbase.outputs = vec![output(1, u64::MAX); 2]),
            BlockError::Subsidy { expected: Amount(50), got: Amount(u64::MAX) },
            Reject::BlockSubsidy,
        ),
    ];
    for (block, expected, reason) in table {
        assert_eq!(error_of(&rules, &state, &block), expected);
        assert_eq!(expected.reason(), reason, "{expected}");
    }
    state_after(
        &rules,
        &state,
        &with_coinbase(|coinbase| coinbase.outputs = vec![output(1, 1); 50]),
    );
}

#[test]
fn the_block_size_limit_is_exact() {
    let (mut rules, state) = chain();
    let block = block(&rules, &state, 1, 50, vec![]);
    rules.params.block_bytes_max = block.len() as u32;
    state_after(&rules, &state, &block);
    rules.params.block_bytes_max -= 1;
    let error = BlockError::Size { expected: block.len() - 1, got: block.len() };
    assert_eq!(error_of(&rules, &state, &block), error);
    assert_eq!(error.reason(), Reject::BlockSize);
}

#[test]
fn each_invalid_payment_is_rejected_with_its_own_error() {
    let (rules, state) = chain();
    let [first, second] = [coin(&state, 1, 0).0, coin(&state, 1, 1).0];
    let missing = OutPoint { tx: first.tx, index: 99 };
    let valid = payment(&rules, 1, &[first, second], &[output(2, 150)]);
    let foreign = ChainId(Bytes([0xff; 8]));
    let changed = |change: &dyn Fn(&mut Payment)| {
        let mut payment = (*valid).clone();
        change(&mut payment);
        Tx::from(payment)
    };
    let re_signed = |change: &dyn Fn(&mut Payment)| {
        let mut payment = (*valid).clone();
        change(&mut payment);
        crate::testing::signed(payment, 1)
    };
    // With the maximum numbers of both inputs and outputs, a transaction is too long.
    let long = payment(&rules, 1, &[first; 512], &[output(2, 1); 2_048]);
    let outputs = |count| vec![output(2, 1); count];
    let table: Vec<(Tx, TxError, Reject)> = vec![
        (
            re_signed(&|payment| payment.chain = foreign),
            TxError::ForeignChain { expected: rules.chain, got: foreign },
            Reject::TxForeignChain,
        ),
        (
            re_signed(&|payment| payment.inputs.clear()),
            TxError::InputCount { expected: 512, got: 0 },
            Reject::TxForm,
        ),
        (
            changed(&|payment| payment.inputs = vec![TxInput::default(); 513]),
            TxError::InputCount { expected: 512, got: 513 },
            Reject::TxForm,
        ),
        (
            re_signed(&|payment| payment.outputs.clear()),
            TxError::OutputCount { expected: 2_048, got: 0 },
            Reject::TxForm,
        ),
        (
            re_signed(&|payment| payment.outputs = outputs(2_049)),
            TxError::OutputCount { expected: 2_048, got: 2_049 },
            Reject::TxForm,
        ),
        (long.clone(), TxError::Size { expected: 100 * 1024, got: long.len() }, Reject::TxSize),
        (
            re_signed(&|payment| payment.outputs.push(output(1, 0))),
            TxError::ZeroOutput { output: 1 },
            Reject::TxForm,
        ),
        (
            changed(&|payment| payment.inputs[1].signature = Signature::NONE),
            TxError::Signature { input: 1 },
            Reject::TxSignature,
        ),
        (
            changed(&|payment| payment.inputs[1].signature.0.0[0] ^= 1),
            TxError::Signature { input: 1 },
            Reject::TxSignature,
        ),
        (
            changed(&|payment| payment.outputs[0].amount.0 += 1),
            TxError::Signature { input: 0 },
            Reject::TxSignature,
        ),
        (
            payment(&rules, 1, &[first, second, first], &[output(2, 1)]),
            TxError::Twice { coin: first },
            Reject::TxTwice,
        ),
        (
            payment(&rules, 1, &[first, missing], &[output(2, 1)]),
            TxError::MissingCoin { coin: missing },
            Reject::TxMissingCoin,
        ),
        (payment(&rules, 2, &[first], &[output(2, 1)]), TxError::Key { input: 0 }, Reject::TxKey),
        (
            payment(&rules, 1, &[first, second], &[output(2, 201)]),
            TxError::Overspend { expected: Amount(200), got: Amount(201) },
            Reject::TxOverspend,
        ),
        (
            payment(&rules, 1, &[first], &[output(2, Amount::MAX.0), output(2, 1)]),
            TxError::AmountOverflow,
            Reject::TxAmountOverflow,
        ),
        (
            payment(&rules, 1, &[first], &[output(2, u64::MAX), output(2, 2)]),
            TxError::AmountOverflow,
            Reject::TxAmountOverflow,
        ),
    ];
    assert_eq!(check_payment(&state, &rules, &valid, Height(1)), Ok(Amount(50)));
    for (tx, error, reason) in table {
        assert_eq!(check_payment(&state, &rules, &tx, Height(1)), Err(error));
        assert_eq!(error.reason(), reason, "{error}");
        let block = block(&rules, &state, 1, 50, vec![unrelated_payment(&rules, &state), tx]);
        let expected = BlockError::Payment { index: 1, error };
        assert_eq!(error_of(&rules, &state, &block), expected);
        assert_eq!(expected.reason(), Reject::BlockTransaction);
    }
}

/// A valid transaction from user 3 to user 4, which does not depend on transactions of other users.
fn unrelated_payment(rules: &Rules, state: &State) -> Tx {
    pay(rules, 3, coin(state, 3, 0), 4, 10, 1)
}

#[test]
fn a_payment_must_leave_room_in_a_block_for_the_header_and_the_coinbase() {
    let (mut rules, state) = chain();
    let tx = unrelated_payment(&rules, &state);
    // `BLOCK_OVERHEAD` is 512 bytes.
    rules.params.block_bytes_max = 512 + tx.len() as u32;
    check_payment(&state, &rules, &tx, Height(1)).expect("the payment exactly fits");
    state_after(&rules, &state, &block(&rules, &state, 1, 50, vec![tx.clone()]));
    rules.params.block_bytes_max -= 1;
    let error = TxError::Size { expected: tx.len() - 1, got: tx.len() };
    assert_eq!(check_payment(&state, &rules, &tx, Height(1)), Err(error));
}

#[test]
fn trusted_signatures_are_not_verified() {
    let (rules, state) = chain();
    let mut payment = (*unrelated_payment(&rules, &state)).clone();
    payment.inputs[0].signature.0.0[0] ^= 1;
    let block = block(&rules, &state, 1, 50, vec![Tx::from(payment)]);
    assert!(block.connected().is_none());
    let trusted = block.connect(&state, &rules, Signatures::Trust);
    assert!(trusted.is_ok());
    assert!(block.connected().is_some());
    // A result without verified signatures is not reused when they must be verified. A result with
    // verified signatures is always reused.
    let error = BlockError::Payment { index: 0, error: TxError::Signature { input: 0 } };
    assert_eq!(block.connect(&state, &rules, Signatures::Check), Err(error));
    assert_eq!(block.connect(&state, &rules, Signatures::Trust), Err(error));
}

#[test]
fn checking_signatures_ahead_marks_valid_ones_only() {
    let (rules, state) = chain();
    for is_valid in [true, false] {
        let mut payment = (*unrelated_payment(&rules, &state)).clone();
        payment.inputs[0].signature.0.0[0] ^= u8::from(!is_valid);
        let block = block(&rules, &state, 1, 50, vec![Tx::from(payment)]);
        block.clone().check_signatures_ahead();
        assert_eq!(block.payments()[0].has_verified_signatures(), is_valid);
        assert_eq!(block.connect(&state, &rules, Signatures::Check).is_ok(), is_valid);
    }
}

#[test]
fn the_result_of_connecting_a_block_is_shared_by_its_clones_but_not_by_blocks_with_other_content() {
    let (rules, state) = chain();
    let block = block(&rules, &state, 1, 50, vec![unrelated_payment(&rules, &state)]);
    let first = block.connect(&state, &rules, Signatures::Check).expect("the block is valid");
    let again =
        block.clone().connect(&state, &rules, Signatures::Check).expect("the block is valid");
    assert!(Arc::ptr_eq(&first, &again), "the second result must come from the cache");
    // The cached result is dropped with the last reference to it.
    assert!(block.connected().is_some());
    drop((first, again));
    assert!(block.connected().is_none());
    assert!(
        block.connect(&state, &rules, Signatures::Check).is_ok(),
        "the block must connect again"
    );
    // A block with the same header but other content has the same id and its own result.
    let other = Block::new(block.header().clone(), block.coinbase().clone(), vec![]);
    assert_eq!(other.id(), block.id());
    assert!(matches!(
        other.connect(&state, &rules, Signatures::Check),
        Err(BlockError::Root { .. })
    ));
}

#[test]
#[should_panic(expected = "after its parent")]
fn a_block_can_only_be_connected_to_the_state_of_its_parent() {
    let (rules, state) = chain();
    let block = block(&rules, &state, 1, 50, vec![]);
    let _ = block.connect(&state_after(&rules, &state, &block), &rules, Signatures::Check);
}

#[test]
fn adding_a_certificate_to_a_proposal_keeps_its_cached_result() {
    let (rules, state) = chain();
    let block_with_root = block(&rules, &state, 1, 50, vec![]);
    let header = Header {
        seal: Seal::Agreed { certificate: Certificate::none() },
        ..block_with_root.header().clone()
    };
    let proposal = Block::new(header, block_with_root.coinbase().clone(), vec![]);
    let not_connected = proposal.with_certificate(Certificate::new(1, vec![(0, Signature::NONE)]));
    assert!(not_connected.connected().is_none());
    let outcome = proposal.connect(&state, &rules, Signatures::Check).expect("the block is valid");
    let certified = proposal.with_certificate(Certificate::new(1, vec![(0, Signature::NONE)]));
    assert_eq!(certified.id(), proposal.id());
    assert_ne!(certified, proposal);
    assert_eq!(certified.len(), synod_machine::wire::encode(&certified).len());
    assert!(Arc::ptr_eq(&certified.connected().expect("the result is cached"), &outcome));
}

#[test]
#[should_panic(expected = "only the tip")]
fn only_the_tip_can_be_disconnected() {
    let (rules, state) = chain();
    let block = block(&rules, &state, 1, 50, vec![]);
    let _ = state.disconnect(&block, &Undo::default());
}

#[test]
fn an_invalid_signature_is_found_in_every_batch() {
    let (rules, state) = chain();
    let owner = key(1);
    // The first transaction creates a thousand UTXOs, and each of the others spends one of them.
    let mut builder = crate::PaymentBuilder::new(rules.chain);
    for (outpoint, coin) in state.coins_of(&address(1)) {
        builder = builder.spend(outpoint, coin, &owner);
    }
    for (outpoint, coin) in state.coins_of(&address(2)).into_iter().take(2) {
        // These UTXOs belong to user 2, so the builder rejects them.
        assert!(builder.clone().spend(outpoint, coin, &owner).build(address(1)).is_err());
    }
    for _ in 0..1_000 {
        builder = builder.pay(address(1), Amount(1));
    }
    let split = builder.build(address(1)).expect("the coins suffice");
    let mut payments = vec![split.clone()];
    payments
        .extend((0..1_000).map(|index| pay(&rules, 1, created_coin(&split, index, 1), 2, 1, 0)));
    let connect = |payments: &[Tx]| {
        state.connect(
            &with_larger_blocks(rules),
            &block(&rules, &state, 1, 50, payments.to_vec()),
            Signatures::Check,
        )
    };
    for index in [0, 1, 500, 1_000] {
        // A new `Tx` does not remember that its signatures were verified.
        let mut changed: Vec<Tx> = payments.iter().map(|tx| Tx::from((**tx).clone())).collect();
        let mut payment = (*changed[index]).clone();
        let last = payment.inputs.len() - 1;
        payment.inputs[last].signature.0.0[40] ^= 1;
        changed[index] = Tx::from(payment);
        let error = TxError::Signature { input: last };
        assert_eq!(
            connect(&changed).expect_err("a signature is not valid"),
            BlockError::Payment { index, error }
        );
    }
    connect(&payments).expect("all signatures are valid");
}

/// Returns the same rules with a higher limit for the block size.
fn with_larger_blocks(mut rules: Rules) -> Rules {
    rules.params.block_bytes_max = 1 << 20;
    rules
}

/// A simple model of the ledger: a map of UTXOs that is copied for every transaction.
#[derive(Clone, Debug, Default, PartialEq)]
struct Model {
    coins: BTreeMap<OutPoint, Coin>,
    height: u64,
    /// The sum of all coinbase outputs.
    claimed: u64,
    /// The sum of all fees.
    fees: u64,
}

impl Model {
    fn of(state: &State) -> Self {
        Self { coins: state.coins().into_iter().collect(), ..Self::default() }
    }

    /// Applies a transaction if it is valid, and returns its fee.
    fn apply(&mut self, tx: &Tx, maturity: u64) -> Option<u64> {
        let mut coins = self.coins.clone();
        let mut paid_in = 0;
        for input in &tx.inputs {
            let coin = coins.remove(&input.coin)?;
            let mature = !coin.coinbase || coin.height.0 + maturity <= self.height;
            let owned = input.key.address() == coin.output.to;
            if !mature || !owned || !input.key.verify(tx.id().0.as_slice(), &input.signature) {
                return None;
            }
            paid_in += coin.output.amount.0;
        }
        let mut paid_out = 0;
        for (index, output) in tx.outputs.iter().enumerate() {
            let outpoint = OutPoint { tx: tx.id(), index: index as u32 };
            coins.insert(
                outpoint,
                Coin { output: *output, height: Height(self.height), coinbase: false },
            );
            paid_out += output.amount.0;
        }
        let fee = u64::checked_sub(paid_in, paid_out)?;
        self.coins = coins;
        self.fees += fee;
        Some(fee)
    }

    fn owner(&self, outpoint: &OutPoint) -> u8 {
        let to = self.coins[outpoint].output.to;
        (1..=6).find(|&user| address(user) == to).expect("the coin belongs to one of six users")
    }
}

/// The random numbers for a transaction: which UTXO it spends, the number of outputs, the
/// recipients, the fee and the fault.
type PaymentChoice = (u16, u8, u8, u8, u8);

/// Creates a transaction, which is invalid if the fault is below 4. `spent` are the UTXOs that the
/// block has already spent. Returns `None` if there is no UTXO for the transaction.
fn chosen_payment(
    rules: &Rules,
    model: &Model,
    spent: &[OutPoint],
    choice: PaymentChoice,
) -> Option<Tx> {
    let (pick, outputs, to, fee, fault) = choice;
    let outpoints: Vec<OutPoint> = model.coins.keys().copied().collect();
    let outpoint = *outpoints.get(usize::from(pick) % outpoints.len().max(1))?;
    let owner = model.owner(&outpoint);
    let amount = model.coins[&outpoint].output.amount.0;
    let outputs = u64::from(outputs % 3) + 1;
    let fee = u64::from(fee % 4);
    let each = amount.checked_sub(fee)? / outputs;
    if each == 0 {
        return None;
    }
    let rest = amount - fee - each * outputs;
    let outputs_with = |extra: u64| -> Vec<Output> {
        (0..outputs)
            .map(|n| {
                output(1 + (to % 6 + n as u8) % 6, each + if n == 0 { rest + extra } else { 0 })
            })
            .collect()
    };
    Some(match fault {
        0 => payment(rules, owner, &[outpoint], &outputs_with(fee + 1)),
        1 => payment(rules, 1 + owner % 6, &[outpoint], &outputs_with(0)),
        2 => payment(rules, owner, &[*spent.first()?], &outputs_with(0)),
        3 => {
            let mut badly_signed = (*payment(rules, owner, &[outpoint], &outputs_with(0))).clone();
            badly_signed.inputs[0].signature.0.0[9] ^= 1;
            Tx::from(badly_signed)
        }
        _ => payment(rules, owner, &[outpoint], &outputs_with(0)),
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn random_blocks_have_the_same_effect_as_in_a_simple_model_and_can_be_disconnected(
        choices in prop::collection::vec(
            prop::collection::vec(any::<(u16, u8, u8, u8)>(), 0..6),
            1..8,
        ),
        faults in prop::collection::vec(0_u8..40, 48),
        rewards in prop::collection::vec(0_u64..54, 8),
    ) {
        let (rules, genesis) = chain();
        let mut state = genesis.clone();
        let mut model = Model::of(&state);
        let mut faults = faults.into_iter();
        let mut history = Vec::new();
        for (choices, reward) in choices.into_iter().zip(rewards) {
            let model_before = model.clone();
            model.height += 1;
            let mut payments = Vec::new();
            let mut valid = true;
            let mut spent = Vec::new();
            let mut fees = 0;
            for (pick, outputs, to, fee) in choices {
                let choice = (pick, outputs, to, fee, faults.next().unwrap_or(99));
                let Some(tx) = chosen_payment(&rules, &model, &spent, choice) else { continue };
                match model.apply(&tx, rules.params.maturity) {
                    Some(fee) if valid => fees += fee,
                    _ => valid = false,
                }
                spent.extend(tx.inputs.iter().map(|input| input.coin));
                payments.push(tx);
            }
            valid &= reward <= 50 + fees;
            let block = block(&rules, &state, 5, reward, payments);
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
            model.claimed += reward;
            // The model's `fees` do not include those of rejected blocks, because the model was
            // reset after them.
            prop_assert_eq!(after.coins(), model.coins.clone().into_iter().collect::<Vec<_>>());
            let supply = Amount(4_000 + model.claimed - model.fees);
            prop_assert_eq!(after.supply(), supply);
            prop_assert_eq!(after.audit(), supply);
            prop_assert_eq!(after.coin_count(), model.coins.len());
            let trusted =
                state.connect(&rules, &block, Signatures::Trust).expect("the block is valid");
            prop_assert_eq!(&trusted.0, &after);
            history.push((state, block, undo));
            state = after;
        }
        while let Some((before, block, undo)) = history.pop() {
            state = state.disconnect(&block, &undo);
            prop_assert_eq!(&state, &before);
        }
        prop_assert_eq!(state, genesis);
    }
}
