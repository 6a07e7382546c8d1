//! Evidence, and the stake that it slashes.

use super::*;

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
