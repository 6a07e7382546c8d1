//! A replica whose UTXOs are on disk, compared with states in memory.

mod all_engines;

use std::sync::Arc;
use std::vec::Vec;

use synod_ledger::{Amount, Block, Height, PaymentBuilder, Tx};
use synod_machine::wire;

use crate::testing::test_peer::{P1, TestReplica};
use crate::testing::{Branch, address, chain, coin, key, output_coin, params, pay};
use crate::{Chain, Message, Params, Record, TxStatus};

/// Parameters with which about four changes of UTXOs fit into memory, and few blocks.
fn small_params(chain: &Arc<Chain>) -> Params {
    let mut params = params(chain, None);
    params.limits.bodies_max = 3;
    params.limits.bodies_bytes_max = 4 * super::COIN_BYTES;
    params
}

/// A replica with its UTXOs on disk.
fn node(chain: &Arc<Chain>) -> TestReplica {
    TestReplica::restored(small_params(chain), Record::first_snapshot(chain).into_iter().collect())
}

/// The replica after a restart, and the number of blocks that it has read from disk.
fn restarted(node: &TestReplica, chain: &Arc<Chain>) -> (TestReplica, usize) {
    let mut node = TestReplica::restored(small_params(chain), node.disk.clone());
    let mut blocks = 0;
    while let Some(key) = node.pending_loads.first() {
        blocks += usize::from(!Record::is_coin_key(key));
        node.answer_load();
    }
    (node, blocks)
}

/// Delivers blocks as from another process: without the results of connecting them, which are
/// values in memory.
fn deliver(node: &mut TestReplica, blocks: &[Block]) {
    for block in blocks {
        let block = wire::decode(&wire::encode(block)).expect("a block can be decoded");
        node.gossip_block(P1, &block);
        node.answer_loads();
    }
}

/// Compares the tip and all UTXOs, in memory and on disk.
fn assert_at_tip(node: &TestReplica, branch: &Branch) {
    let mut state = node.peer.state().clone();
    for (key, record) in &node.disk {
        if let Record::Coin(stored) = record {
            state.load([(stored.outpoint(key), Some(stored.coin))]);
        }
    }
    assert!(node.peer.is_settled());
    assert!(state == branch.state, "{state:?} must equal {:?}", branch.state);
    node.peer.mempool().check();
}

/// A transaction that spends the genesis UTXO `index` of user 1.
fn payment(chain: &Arc<Chain>, index: usize) -> Tx {
    pay(chain, 1, coin(chain.state(), 1, index), 2, 10)
}

fn snapshot_height(node: &TestReplica) -> Height {
    let Record::Snapshot(snapshot) = &node.disk[&Record::snapshot_key()] else {
        panic!("expected a snapshot")
    };
    snapshot.height()
}

#[test]
fn coins_on_disk_equal_those_in_memory_after_each_block_and_after_each_restart() {
    let chain = chain();
    let mut node = node(&chain);
    let mut branch = Branch::new(&chain);
    for index in 0..30 {
        let first = payment(&chain, index);
        // Spends the change in the same block.
        let second = pay(&chain, 1, output_coin(&first, 1, &branch.state), 3, 10);
        deliver(&mut node, &[branch.append(&[first, second])]);
        assert_at_tip(&node, &branch);
        assert!(node.peer.state().change_count_max() < 20, "the changes in memory must be bounded");
        assert!(
            node.peer.state().loaded_count_max() < 20,
            "the loaded coins in memory must be bounded"
        );
        let (restarted, blocks) = restarted(&node, &chain);
        assert_at_tip(&restarted, &branch);
        assert!(blocks <= 4, "{blocks} blocks were read after a restart at height {}", index + 1);
    }
}

#[test]
fn a_restart_reads_few_blocks_even_if_they_are_empty() {
    let chain = chain();
    let mut params = small_params(&chain);
    params.limits.bodies_bytes_max = 1_000 * super::COIN_BYTES;
    let mut node =
        TestReplica::restored(params, Record::first_snapshot(&chain).into_iter().collect());
    let mut branch = Branch::new(&chain);
    deliver(&mut node, &branch.append_empty(300));
    assert_eq!(snapshot_height(&node), Height(super::SNAPSHOT_BLOCKS));
    let (restarted, blocks) = restarted(&node, &chain);
    assert_at_tip(&restarted, &branch);
    assert!(blocks < 50, "{blocks} blocks were read");
}

#[test]
fn a_disk_of_an_earlier_release_gets_its_snapshot_while_the_blocks_are_connected_again() {
    let chain = chain();
    let mut old = TestReplica::on(&chain);
    let mut branch = Branch::new(&chain);
    let blocks: Vec<Block> =
        (0..20).map(|index| branch.append(&[payment(&chain, index)])).collect();
    deliver(&mut old, &blocks);
    old.disk.extend(Record::first_snapshot(&chain));
    // The first start may be interrupted at any moment.
    for loads in 0..40 {
        let mut first = TestReplica::restored(small_params(&chain), old.disk.clone());
        for _ in 0..loads {
            if !first.pending_loads.is_empty() {
                first.answer_load();
            }
        }
        let (second, _) = restarted(&first, &chain);
        assert_at_tip(&second, &branch);
        let (third, blocks) = restarted(&second, &chain);
        assert_at_tip(&third, &branch);
        assert!(blocks <= 4, "{blocks} blocks were read");
    }
}

#[test]
fn only_the_last_two_states_stay_in_memory_and_undo_data_replaces_the_others() {
    let chain = chain();
    let mut node = TestReplica::restored(
        params(&chain, None),
        Record::first_snapshot(&chain).into_iter().collect(),
    );
    let mut first = Branch::new(&chain);
    let mut second = first.fork(1);
    let blocks: Vec<Block> = (0..5).map(|index| first.append(&[payment(&chain, index)])).collect();
    deliver(&mut node, &blocks);
    let has_state =
        |block: &Block| node.peer.block(&block.id()).expect("a cached block").connected().is_some();
    assert_eq!(blocks.iter().map(has_state).collect::<Vec<_>>(), [false, false, false, true, true]);
    deliver(&mut node, &second.append_empty(6));
    assert_at_tip(&node, &second);
}

#[test]
fn a_reorganisation_may_begin_below_the_snapshot() {
    let chain = chain();
    let mut node = node(&chain);
    let mut first = Branch::new(&chain);
    let mut second = first.fork(1);
    let payments: Vec<Tx> = (0..12).map(|index| payment(&chain, index)).collect();
    for tx in &payments {
        deliver(&mut node, &[first.append(core::slice::from_ref(tx))]);
    }
    assert!(snapshot_height(&node) > Height(6));
    deliver(&mut node, &second.append_empty(13));
    assert_at_tip(&node, &second);
    assert!(
        payments.iter().all(|tx| node.peer.mempool().contains(&tx.id())),
        "all payments must return"
    );
    assert_at_tip(&restarted(&node, &chain).0, &second);
    for txs in payments.chunks(4) {
        deliver(&mut node, &[second.append(txs)]);
        assert_at_tip(&node, &second);
        assert_at_tip(&restarted(&node, &chain).0, &second);
    }
    assert!(node.peer.mempool().is_empty());
}

#[test]
fn payments_wait_for_their_coins_in_order() {
    let chain = chain();
    let mut node = node(&chain);
    let first = payment(&chain, 0);
    let second = pay(&chain, 1, output_coin(&first, 1, chain.state()), 2, 10);
    node.name("first", first.id().0);
    node.name("second", second.id().0);
    for tx in [&first, &second] {
        let effects = node.submit(tx);
        assert!(matches!(&effects[..], [load] if load.starts_with("load 82")), "{effects:?}");
    }
    assert!(node.answer_load().is_empty(), "the coins of a round must be used at once");
    let effects = node.answer_load();
    let accepted: Vec<_> = effects.iter().filter(|text| text.starts_with("accepted")).collect();
    assert_eq!(accepted, ["accepted first", "accepted second"]);
    node.answer_loads();
    // A UTXO that does not exist is an error, not a bug.
    let mut missing = coin(chain.state(), 1, 1);
    let amount = Amount(10);
    missing.0.index += 1_000;
    node.submit(&pay(&chain, 1, missing, 2, amount.0));
    assert!(node.answer_load().iter().any(|text| text.starts_with("refused")));
}

/// The key of a UTXO leaves out the last bytes of its transaction's id.
#[test]
fn coins_with_the_same_key_are_read_at_once() {
    let chain = chain();
    let mut node = node(&chain);
    let real = coin(chain.state(), 1, 0);
    let owner = key(1);
    let mut builder = PaymentBuilder::new(chain.rules().chain).spend(real.0, real.1, &owner);
    for end in 0..20 {
        let mut invented = real.0;
        invented.tx.0.0[31] = invented.tx.0.0[31].wrapping_add(1 + end);
        builder = builder.spend(invented, real.1, &owner);
    }
    node.submit(
        &builder
            .pay(address(2), Amount(10))
            .fee(Amount(1))
            .build(address(1))
            .expect("the coins suffice"),
    );
    assert_eq!(node.pending_loads.len(), 1);
    assert!(node.answer_load().iter().any(|text| text.starts_with("refused")));
    node.submit(&payment(&chain, 0));
    let effects = node.answer_load();
    assert!(effects.iter().any(|text| text.starts_with("accepted")), "{effects:?}");
}

#[test]
fn payments_with_invented_coins_take_bounded_memory() {
    let chain = chain();
    let mut node = node(&chain);
    let (mut missing, funds) = coin(chain.state(), 1, 1);
    for index in 0..200 {
        missing.index = 1_000 + index;
        node.submit(&pay(&chain, 1, (missing, funds), 2, 10));
        node.answer_loads();
        assert!(
            node.peer.state().loaded_count_max() < 20,
            "the loaded coins in memory must be bounded"
        );
    }
}

#[test]
fn a_block_may_name_coins_that_do_not_exist() {
    let chain = chain();
    let mut node = node(&chain);
    let branch = Branch::new(&chain);
    let first = payment(&chain, 0);
    let mut missing = output_coin(&first, 1, chain.state());
    missing.0.index = 7;
    let second = pay(&chain, 1, missing, 2, 10);
    let child = pay(&chain, 1, output_coin(&first, 1, chain.state()), 2, 10);
    for payments in [[first.clone(), second], [child, first]] {
        let invalid = branch.changed_block(&payments, |_, _| {});
        deliver(&mut node, core::slice::from_ref(&invalid));
        assert_at_tip(&node, &branch);
        let node = node.peer.tree().get(&invalid.id()).expect("the header is known");
        assert_eq!(node.status(), synod_ledger::BlockStatus::Invalid);
    }
}

#[test]
fn a_payment_of_the_user_is_still_confirmed_after_a_restart() {
    let chain = chain();
    let mut node = node(&chain);
    let mut branch = Branch::new(&chain);
    let tx = payment(&chain, 0);
    node.submit(&tx);
    node.answer_loads();
    deliver(&mut node, &[branch.append(core::slice::from_ref(&tx))]);
    for index in 1..39 {
        deliver(&mut node, &[branch.append(&[payment(&chain, index)])]);
        let (restarted, _) = restarted(&node, &chain);
        assert_eq!(restarted.peer.tx_status(&tx.id()), Some(TxStatus::Confirmed(Height(1))));
    }
    assert!(snapshot_height(&node) > Height(30), "the snapshot must not wait for the payment");
    deliver(&mut node, &branch.append_empty(100));
    let (restarted, _) = restarted(&node, &chain);
    assert_eq!(restarted.peer.tx_status(&tx.id()), None, "the payment is final");
    assert_at_tip(&restarted, &branch);
}

/// The first transaction evicts the one whose output the second spends.
#[test]
fn a_payment_may_lose_its_parent_just_before_it_is_checked() {
    let chain = chain();
    let mut params = small_params(&chain);
    params.limits.mempool.payments_max = 1;
    let mut node =
        TestReplica::restored(params, Record::first_snapshot(&chain).into_iter().collect());
    let parent = payment(&chain, 0);
    let child = pay(&chain, 1, output_coin(&parent, 1, chain.state()), 2, 10);
    let (outpoint, funds) = coin(chain.state(), 1, 1);
    let owner = crate::testing::key(1);
    let builder =
        synod_ledger::PaymentBuilder::new(chain.rules().chain).spend(outpoint, funds, &owner);
    let builder = builder.pay(crate::testing::address(2), Amount(10)).fee(Amount(500));
    let better = builder.build(owner.address()).expect("the coin covers the payment");
    node.connect(P1);
    node.gossip_payment(P1, &parent);
    node.answer_loads();
    node.receive(P1, Message::Pool([better.id(), child.id()].to_vec()));
    node.receive(P1, Message::Payments([better.clone(), child].to_vec()));
    node.answer_loads();
    assert!(node.peer.mempool().contains(&better.id()));
    assert_eq!(node.peer.mempool().len(), 1);
}

#[test]
fn a_replica_whose_old_blocks_were_pruned_says_so_and_stays_on_its_branch() {
    let chain = chain();
    let mut node = node(&chain);
    let mut branch = Branch::new(&chain);
    let other = branch.fork(1).append_empty(13);
    let blocks: Vec<Block> =
        (0..12).map(|index| branch.append(&[payment(&chain, index)])).collect();
    deliver(&mut node, &blocks);
    for block in &blocks[..4] {
        node.disk.remove(&Record::body_key(block.id()));
        node.disk.remove(&Record::undo_key(block.id()));
    }
    node.name_all("b", &blocks);
    node.connect(P1);
    node.receive(P1, Message::GetBlocks([blocks[0].id()].to_vec()));
    assert_eq!(node.answer_load(), ["to p1: missing b1"]);
    // The other branch is heavier, but it begins below the pruned blocks.
    deliver(&mut node, &other);
    assert_at_tip(&node, &branch);
    deliver(&mut node, &[branch.append(&[payment(&chain, 12)])]);
    assert_at_tip(&node, &branch);
    assert_at_tip(&restarted(&node, &chain).0, &branch);
}

#[test]
fn a_late_answer_about_a_pruned_block_does_not_invalidate_the_own_branch() {
    let chain = chain();
    let mut node = node(&chain);
    let mut branch = Branch::new(&chain);
    let other = branch.fork(1).append_empty(13);
    let blocks: Vec<Block> =
        (0..12).map(|index| branch.append(&[payment(&chain, index)])).collect();
    deliver(&mut node, &blocks);
    for block in &blocks[..4] {
        node.disk.remove(&Record::body_key(block.id()));
        node.disk.remove(&Record::undo_key(block.id()));
    }
    other.iter().for_each(|block| drop(node.gossip_block(P1, block)));
    let is_pruned = |node: &TestReplica| {
        let key = node.pending_loads.first().expect("the replica needs a pruned block");
        !Record::is_coin_key(key) && !node.disk.contains_key(key)
    };
    while !is_pruned(&node) {
        node.answer_load();
    }
    // The own branch becomes the heavier one again before the disk answers.
    branch.append_empty(2).iter().for_each(|block| drop(node.gossip_block(P1, block)));
    node.answer_loads();
    assert_at_tip(&node, &branch);
}

#[test]
fn a_payment_that_returned_from_below_the_snapshot_is_offered_again_after_a_restart() {
    let chain = chain();
    let mut node = node(&chain);
    let mut first = Branch::new(&chain);
    let mut second = first.fork(1);
    let tx = payment(&chain, 0);
    node.submit(&tx);
    node.answer_loads();
    deliver(&mut node, &[first.append(core::slice::from_ref(&tx))]);
    (1..12).for_each(|index| deliver(&mut node, &[first.append(&[payment(&chain, index)])]));
    assert!(snapshot_height(&node) > Height(6));
    deliver(&mut node, &second.append_empty(13));
    let (restarted, _) = restarted(&node, &chain);
    assert_at_tip(&restarted, &second);
    assert_eq!(restarted.peer.tx_status(&tx.id()), node.peer.tx_status(&tx.id()));
    assert!(restarted.peer.mempool().contains(&tx.id()), "the payment must wait for a block again");
}
