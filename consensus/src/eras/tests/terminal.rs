//! Choosing the terminal block, and copying its chain.

use std::sync::Arc;
use std::vec;

use synod_ledger::{Block, Height};

use super::{deliver, moved, pbft, summary, with, work};
use crate::eras::{StoreSummary, TerminalError, choose_terminal};
use crate::testing::Branch;
use crate::testing::test_peer::TestReplica;
use crate::{Chain, Light, Record, Replica};

fn store(chain: &Arc<Chain>, blocks: &[Block]) -> StoreSummary {
    summary(&with::<Replica>(chain, blocks), chain)
}

#[test]
fn the_heaviest_tip_ends_an_era_of_work_whatever_the_order_of_the_stores() {
    let chain = work();
    let [long, short] = [0, 1].map(|draw| Branch::new(&chain).fork(draw).append_empty(3));
    let stores = [&short[..2], &long[..], &long[..1]].map(|blocks| store(&chain, blocks));
    let terminal = choose_terminal(&chain, &stores, None).expect("no conflict");
    assert_eq!((terminal.id, terminal.height), (long[2].id(), Height(3)));
    assert_eq!(terminal.holders, [1]);
    assert_eq!((terminal.dropped.len(), terminal.dropped_final), (2, 0));
    assert_eq!(stores.each_ref().map(|it| it.missing(&terminal).len()), [3, 0, 2]);
    assert_eq!(stores.map(|it| it.lowest_undone(&terminal)), [Some(short[0].id()), None, None]);

    for tied in [[&long, &short], [&short, &long]] {
        let terminal = choose_terminal(&chain, &tied.map(|blocks| store(&chain, blocks)), None);
        assert_eq!(terminal.map(|it| it.id), Ok(long[2].id().min(short[2].id())));
    }
}

#[test]
fn only_the_owner_drops_final_blocks() {
    let chain = pbft();
    let [one, other] = [0, 1].map(|draw| Branch::new(&chain).fork(draw).append_empty(3));
    let stores = [store(&chain, &one[..1]), store(&chain, &other)];
    let tips = vec![(0, one[0].id(), Height(1)), (1, other[2].id(), Height(3))];
    let conflict = TerminalError::Conflict { height: Height(1), tips };
    assert_eq!(choose_terminal(&chain, &stores, None), Err(conflict));
    let at = |block: &Block| choose_terminal(&chain, &stores, Some(block.id()));
    assert_eq!(at(&one[0]).map(|it| it.dropped_final), Ok(3));
    assert_eq!(at(&one[1]), Err(TerminalError::Unknown { id: one[1].id() }));

    let halted = [store(&chain, &[one[0].clone(), other[0].clone()])];
    assert!(matches!(choose_terminal(&chain, &halted, None), Err(TerminalError::Conflict { .. })));

    let stores = [store(&chain, &one[..1]), summary(&with::<Light>(&chain, &one), &chain)];
    let lost = TerminalError::FinalBlockLost {
        store: 1,
        id: one[2].id(),
        height: Height(3),
        best: one[0].id(),
    };
    assert_eq!(choose_terminal(&chain, &stores, None), Err(lost));
}

#[test]
fn a_network_switches_again_without_having_run() {
    let old = work();
    let mut empty = Branch::new(&old);
    for _ in 0..3 {
        assert_eq!(choose_terminal(&empty.chain, &[], None).map(|it| it.id), Ok(empty.state.tip()));
        empty.switch(&old);
    }
    let mut branch = Branch::new(&old);
    let blocks = branch.append_empty(2);
    let node: TestReplica = with(&old, &blocks);
    for _ in 0..2 {
        let first = branch.switch(&pbft());
        let chain = &branch.chain;
        let stores = [summary(&node, chain), store(chain, &[])];
        let terminal = choose_terminal(chain, &stores, None).expect("no conflict");
        assert_eq!(terminal.id, first.id());
        assert_eq!(stores.each_ref().map(|it| it.missing(&terminal).len()), [0, 2]);
        let past = TerminalError::PastEra { id: blocks[1].id(), first: first.height() };
        assert_eq!(choose_terminal(chain, &stores, Some(blocks[1].id())), Err(past));
        let lost = TerminalError::EraLost { height: first.height() };
        assert_eq!(choose_terminal(chain, &stores[1..], None), Err(lost));
    }
    assert_eq!(moved(&node, &branch.chain).peer.tip(), branch.state.tip());
}

#[test]
fn copied_blocks_bring_a_node_over_two_eras_without_any_peer() {
    let first = work();
    let mut branch = Branch::new(&first);
    let conflicting = branch.fork(1).append_empty(9);
    let blocks = branch.append_empty(2);
    branch.switch(&pbft());
    let second = branch.chain.clone();
    let mut holder: TestReplica = moved(&with(&first, &blocks), &second);
    deliver(&mut holder, &branch.append_empty(2));
    let era_block = branch.switch(&first);
    for own in [&[], &blocks[..], &conflicting[..]] {
        let mut node: TestReplica = with(&first, own);
        let mut stores = [summary(&node, &second), summary(&holder, &second)];
        let terminal = choose_terminal(&second, &stores, None).expect("no conflict");
        for id in stores[0].missing(&terminal) {
            let Record::Body(block) = &holder.disk[&Record::body_key(id)] else { unreachable!() };
            node.disk.extend(stores[0].copy(block.clone()));
        }
        assert_eq!(summary(&node, &second).missing(&terminal), []);
        assert_eq!(moved(&node, &second).peer.tip(), terminal.id);
        assert_eq!(moved(&node, &branch.chain).peer.tip(), era_block.id());
    }
}
