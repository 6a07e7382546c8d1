//! A restart on the disk of an earlier era.

use std::collections::BTreeMap;
use std::vec::Vec;

use synod_ledger::{BlockNode, BlockStatus, Height};

use super::{deliver, meet, moved, pbft, stake, summary, with, work};
use crate::engine::Role;
use crate::eras::{ERA_KEY, UnknownEra, is_engine_record, lost_disk_records, stored_era};
use crate::pbft::tests::validators::validator_key;
use crate::testing::test_peer::{TestLight, TestReplica};
use crate::testing::{Branch, coin, key, params, pay};
use crate::{Params, Record, Timer, TxStatus};

#[test]
fn dropped_and_pending_transactions_return_between_any_two_engines() {
    let engines = [work(), stake(), pbft()];
    let pairs = engines.iter().flat_map(|old| engines.iter().map(move |new| (old, new)));
    for ((old, new), has_snapshots) in pairs.flat_map(|pair| [(pair, false), (pair, true)]) {
        let case = (old.about().name, new.about().name, has_snapshots);
        let disk = if has_snapshots { Record::first_snapshot(old) } else { Vec::new() };
        let mut small = params(old, None);
        small.limits.bodies_bytes_max = 400;
        let mut node = TestReplica::restored(small, disk.into_iter().collect());
        let [dropped, pending] = [1, 2].map(|it| pay(old, 4, coin(old.state(), 4, it), 3, 10));
        let mut branch = Branch::new(old);
        deliver(&mut node, &branch.append_empty(3));
        let mut beyond = branch.clone();
        deliver(&mut node, &[beyond.append(core::slice::from_ref(&dropped))]);
        deliver(&mut node, &beyond.append_empty(4));
        node.submit(&pending);
        node.answer_loads();

        let first = branch.switch(new);
        for _ in 0..2 {
            node = moved(&node, &branch.chain);
            assert_eq!(node.peer.tip(), first.id(), "{case:?}");
            assert_eq!(node.peer.last_final().map(BlockNode::id), Some(first.id()), "{case:?}");
            assert_eq!(node.peer.mempool().len(), 2, "{case:?}");
        }
        deliver(&mut node, &[branch.append(&[dropped, pending.clone()])]);
        node = moved(&node, &branch.chain);
        let confirmed = Some(TxStatus::Confirmed(Height(5)));
        assert_eq!(node.peer.tx_status(&pending.id()), confirmed, "{case:?}");
        assert_eq!(node.peer.state().supply(), branch.state.supply(), "{case:?}");
    }
}

#[test]
fn a_switch_reads_no_more_records_than_a_restart() {
    let old = work();
    let disk = Record::first_snapshot(&old).into_iter().collect();
    let mut node = TestReplica::restored(params(&old, None), disk);
    let mut branch = Branch::new(&old);
    deliver(&mut node, &branch.append_empty(260));
    branch.switch(&pbft());
    let reads =
        |chain| TestReplica::restored(params(chain, None), node.disk.clone()).answer_loads();
    assert_eq!((reads(&old), reads(&branch.chain)), (4, 4));
}

#[test]
fn a_marker_of_disk_loss_holds_for_its_own_era_only() {
    let mut branch = Branch::new(&pbft());
    for _ in 0..2 {
        let old = branch.chain.clone();
        branch.switch(&old);
        let start = |disk: BTreeMap<_, _>| {
            let signer = Some(validator_key(1));
            TestReplica::restored(Params { signer, ..params(&branch.chain, None) }, disk)
        };
        let revived = start(lost_disk_records(&old).into_iter().collect());
        assert_ne!(revived.peer.engine_state().role, Role::Recovering);
        assert!(!revived.disk.iter().any(|(key, record)| is_engine_record(key, record)));
        let record = revived.disk.get(&ERA_KEY);
        assert_eq!(stored_era(&branch.chain, record), Ok(branch.chain.genesis().era_number()));
        assert_eq!(stored_era(&old, record), Err(UnknownEra));

        let wiped = start(lost_disk_records(&branch.chain).into_iter().collect());
        assert_eq!(wiped.peer.engine_state().role, Role::Recovering);
        assert_eq!(start(wiped.disk).peer.engine_state().role, Role::Recovering);
    }
}

#[test]
fn a_node_that_is_behind_rests_on_its_tip_and_makes_no_block_until_it_has_the_era_block() {
    for old in [work(), stake()] {
        let mut branch = Branch::new(&old);
        // The wallet has signed heights above the era block.
        let own = branch.fork(1).append_empty(5);
        let node: TestReplica = with(&old, &own);
        let server: TestReplica = with(&old, &branch.append_empty(2));
        let first = branch.switch(&old);
        let maker = Params { signer: Some(key(2)), ..params(&branch.chain, Some(2)) };
        let mut node = TestReplica::restored(maker, node.disk);
        node.answer_loads();
        let is_making =
            |it: &TestReplica| it.peer.job().is_some() || it.timers.contains_key(&Timer::Mint);
        assert_eq!((node.peer.tip(), is_making(&node)), (own[4].id(), false));
        let waiting = node.peer.waiting(node.now).expect("it waits").message;
        assert!(waiting.starts_with("era 2 begins at height 3;"), "{waiting}");
        meet(&mut node, &mut moved(&server, &branch.chain));
        assert_eq!((node.peer.tip(), is_making(&node)), (first.id(), true));
    }
}

#[test]
fn peers_that_have_halted_follow_the_side_that_the_owner_has_chosen() {
    let old = pbft();
    let mut branch = Branch::new(&old);
    let conflicting = [branch.fork(1).append(&[]), branch.append(&[])];
    let node: TestReplica = with(&old, &conflicting);
    let light: TestLight = with(&old, &conflicting);
    assert!(node.peer.violation().is_some() && light.peer.violation().is_some());
    let first = branch.switch(&old);
    let mut node = moved(&node, &branch.chain);
    meet(&mut node, &mut moved(&with(&old, &conflicting[1..]), &branch.chain));
    assert_eq!((node.peer.tip(), node.peer.violation()), (first.id(), None));
    let light = moved(&light, &branch.chain).peer;
    assert_eq!((light.best_header().id(), light.violation()), (first.id(), None));
}

#[test]
fn an_era_may_follow_a_branch_that_a_node_has_given_up() {
    let old = work();
    let mut branch = Branch::new(&old);
    let mut node: TestReplica = with(&old, &branch.append_empty(2));
    for record in node.disk.values_mut() {
        if let Record::Header(stored) = record {
            stored.status = BlockStatus::Invalid;
        }
    }
    let first = branch.switch(&old);
    assert_eq!(moved(&node, &branch.chain).peer.tip(), first.id());
}

#[test]
fn a_guest_keeps_its_final_block() {
    let old = pbft();
    let mut branch = Branch::new(&old);
    let conflicting = branch.fork(1).append_empty(3);
    let blocks = branch.append_empty(2);
    let first = branch.switch(&work());
    let new = &branch.chain;
    let mut server = moved(&with(&old, &blocks), new);
    let dropped = |own| {
        let guest: TestReplica = with(&old, own);
        summary(&guest, &old).final_block_dropped_by(new).map(|(_, height)| height.0)
    };
    let cases = [&blocks[..], &conflicting[..1], &conflicting[..2], &conflicting[..]];
    assert_eq!(cases.map(dropped), [None, None, Some(2), Some(3)]);

    for (own, tip, halts_at) in
        [(&blocks, &first, None), (&conflicting, &conflicting[0], Some(Height(1)))]
    {
        let mut guest: TestReplica = with(&old, &own[..1]);
        guest.disk.extend([summary(&guest, &old).keep_final_record()]);
        assert_eq!(summary(&guest, new).last_final().0, own[0].id());
        for _ in 0..2 {
            guest = moved(&guest, new);
            meet(&mut guest, &mut server);
            assert_eq!(guest.peer.violation().map(|it| it.height), halts_at);
            assert_eq!(guest.peer.tip(), tip.id());
        }
    }
}
