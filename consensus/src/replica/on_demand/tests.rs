//! A devnet: drafted blocks, its time, other branches, and transactions that wait.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use synod_ledger::{BlockStatus, Engine};
use synod_machine::Input;

use super::*;
use crate::interface::OnDemandCommand;
use crate::pbft::tests::validators::{self, validator_key};
use crate::pos::tests::staking;
use crate::testing::test_peer::{P1, TestReplica};
use crate::testing::{address, chain_with, coin, key, params, pay};
use crate::{Chain, Command, Params, Timer, TxStatus};

/// The same chain, as a devnet.
fn on_demand(chain: &Chain) -> Arc<Chain> {
    Chain::real(chain.genesis().clone().on_demand()).expect("a valid genesis")
}

/// A proof-of-work chain with real nonces.
fn work_chain() -> Arc<Chain> {
    on_demand(&chain_with(|genesis| {
        if let Engine::Pow(params) = &mut genesis.engine {
            params.declared = false;
        }
    }))
}

fn command(node: &mut TestReplica, command: OnDemandCommand) -> Vec<String> {
    node.step(Input::Command(Command::OnDemand(command)))
}

/// Makes a block for user 9, and returns it.
fn mine(node: &mut TestReplica, parent: BlockId, payments: &[Tx]) -> Result<Block, DraftError> {
    let block = node.peer.draft(&Draft { parent, payments: payments.to_vec(), to: address(9) })?;
    command(node, OnDemandCommand::AddBlock(block.clone()));
    Ok(block)
}

#[test]
fn blocks_are_the_same_every_time_and_one_second_apart() {
    let chain = work_chain();
    let blocks = [(), ()].map(|()| {
        let mut node = TestReplica::on(&chain);
        let first = mine(&mut node, chain.id(), &[]).expect("a block");
        let tx = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
        node.submit(&tx);
        let second = mine(&mut node, first.id(), &[tx]).expect("a block");
        assert_eq!(node.peer.tip(), second.id());
        assert_eq!(second.coinbase().outputs[0].amount, Amount(51), "the reward has the fee");
        [first, second].map(|block| (block.id(), block.header().time))
    });
    assert_eq!(blocks[0], blocks[1]);
    assert_eq!(blocks[0].map(|(_, time)| time), [Time::from_secs(1), Time::from_secs(2)]);
}

#[test]
fn the_time_moves_by_commands_and_survives_a_restart() {
    let chain = work_chain();
    let mut node = TestReplica::on(&chain);
    command(&mut node, OnDemandCommand::SetTime(Time::from_millis(3_600_500)));
    let mut node = node.restarted();
    assert_eq!(node.peer.on_demand_time(), Time::from_secs(3_601), "the next whole second");
    let block = mine(&mut node, chain.id(), &[]).expect("a block");
    assert_eq!(block.header().time, Time::from_secs(3_601));
    assert_eq!(node.peer.on_demand_time(), Time::from_secs(3_602));
}

#[test]
fn a_longer_branch_returns_the_payments_of_the_old_one() {
    let chain = work_chain();
    let mut node = TestReplica::on(&chain);
    let tx = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    node.submit(&tx);
    let old = mine(&mut node, chain.id(), core::slice::from_ref(&tx)).expect("a block");
    assert_eq!(node.peer.tx_status(&tx.id()), Some(TxStatus::Confirmed(Height(1))));
    let first = mine(&mut node, chain.id(), &[]).expect("a block");
    assert_eq!(node.peer.tip(), old.id(), "branches of equal length do not replace each other");
    let second = mine(&mut node, first.id(), &[]).expect("a block");
    assert_eq!(node.peer.tip(), second.id());
    assert_eq!(
        (node.peer.tx_status(&tx.id()), node.peer.mempool().len()),
        (Some(TxStatus::Open), 1)
    );
    let third = mine(&mut node, chain.id(), &[]).expect("a block");
    assert_ne!(third.id(), first.id(), "two empty blocks on one parent must differ");
}

#[test]
fn a_wallet_signs_no_two_blocks_of_one_height() {
    let chain = on_demand(&staking::chain(true));
    let node = |user| TestReplica::new(Params { signer: Some(key(user)), ..params(&chain, None) });
    let mut first = node(1);
    let mut second = node(2);
    assert!(first.timers.is_empty(), "no stake waits for its second: {:?}", first.timers);
    let block = mine(&mut first, chain.id(), &[]).expect("a block");
    assert_eq!(first.peer.tip(), block.id());
    assert_eq!(
        mine(&mut first, chain.id(), &[]).expect_err("a second one"),
        DraftError::Signed { height: Height(1) }
    );
    second.connect(P1);
    second.gossip_block(P1, &block);
    let other = mine(&mut second, chain.id(), &[]).expect("another wallet may sign this height");
    assert_eq!(
        second.peer.tree().get(&other.id()).map(|node| node.status()),
        Some(BlockStatus::Body)
    );
}

#[test]
fn payments_wait_until_they_are_released_to_the_validators() {
    let chain = on_demand(&validators::chain());
    let mut node = TestReplica::on(&chain);
    node.connect(P1);
    node.authenticate(P1, validator_key(0).public());
    command(&mut node, OnDemandCommand::HoldPayments(true));
    let tx = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    let count = |node: &TestReplica| {
        node.sent
            .iter()
            .filter(|(_, message)| matches!(message, crate::Message::Request(_)))
            .count()
    };
    node.submit(&tx);
    node.fire(Timer::Offer);
    assert_eq!((node.peer.tx_status(&tx.id()), count(&node)), (Some(TxStatus::Open), 0));
    command(&mut node, OnDemandCommand::HoldPayments(false));
    assert_eq!(count(&node), 1);
}

#[test]
fn other_chains_make_no_blocks_on_demand() {
    let chain = crate::testing::chain();
    let mut node = TestReplica::on(&chain);
    assert_eq!(
        mine(&mut node, chain.id(), &[]).expect_err("not on demand"),
        DraftError::NotOnDemand
    );
    assert_eq!(command(&mut node, OnDemandCommand::SetTime(Time::from_secs(9))), vec![""; 0]);
}
