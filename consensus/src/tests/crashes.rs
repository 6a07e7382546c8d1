//! A replica that crashes between any two effects of a step. The order of the effects has to make
//! that safe.

use std::{format, vec};

use crate::TxStatus;
use crate::testing::test_peer::{P1, TestReplica};
use crate::testing::{Branch, chain, coin, output_coin, pay};

#[test]
fn a_crash_between_any_two_effects_loses_no_accepted_payment() {
    let chain = chain();
    let foreign = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    let parent = pay(&chain, 1, coin(chain.state(), 1, 2), 2, 10);
    let payments = [
        pay(&chain, 1, coin(chain.state(), 1, 1), 2, 10),
        pay(&chain, 1, output_coin(&foreign, 1, chain.state()), 2, 10),
        pay(&chain, 1, output_coin(&parent, 1, chain.state()), 2, 10),
    ];
    let mut main = Branch::new(&chain);
    let mut side = main.fork(1);
    let main_blocks =
        vec![main.append(core::slice::from_ref(&foreign)), main.append(&payments[..1])];
    let side_blocks = vec![
        side.append(&[]),
        side.append(&[parent.clone(), payments[2].clone()]),
        side.append(&[]),
    ];
    for effects_left in 0.. {
        let mut node = TestReplica::with_limits(&chain, |limits| limits.bodies_max = 2);
        node.effects_left = effects_left;
        node.name_all("b", &main_blocks);
        (1..).zip(&payments).for_each(|(number, tx)| node.name(&format!("t{number}"), tx.id().0));
        let mut effects = node.submit(&payments[0]);
        effects.extend(node.gossip_block(P1, &main_blocks[0]));
        effects.extend(node.submit(&payments[1]));
        effects.extend(node.gossip_block(P1, &main_blocks[1]));
        node.gossip_payment(P1, &parent);
        effects.extend(node.submit(&payments[2]));
        node.gossip_blocks(P1, &side_blocks);
        node.answer_loads();
        let has_crashed = node.effects_left == 0;
        let disk = node.disk.clone();
        let check = |node: &TestReplica| {
            for (number, tx) in (1..).zip(&payments) {
                let is_kept = match node.peer.tx_status(&tx.id()) {
                    Some(TxStatus::Confirmed(_)) => true,
                    Some(TxStatus::Open) => node.peer.mempool().is_pinned(&tx.id()),
                    Some(TxStatus::Conflicted(_)) | None => false,
                };
                let is_accepted = effects.contains(&format!("accepted t{number}"));
                assert!(
                    is_kept || !is_accepted,
                    "payment {number} is lost after {effects_left} effects: {effects:?}"
                );
            }
        };
        let mut node = node.restarted();
        node.answer_loads();
        check(&node);
        assert!(has_crashed || node.disk == disk, "the restart must not change the disk");
        node.gossip_blocks(P1, &side_blocks);
        node.answer_loads();
        check(&node);
        assert_eq!(node.peer.tip(), side.state.tip(), "after {effects_left} effects");
        assert!(*node.peer.state() == side.state, "after {effects_left} effects");
        if !has_crashed {
            assert!(effects_left > 40, "the test has only {effects_left} effects");
            return;
        }
    }
}
