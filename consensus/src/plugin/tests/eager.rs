//! One replica with an engine that decides alone, as soon as it has a transaction.

use alloc::vec::Vec;

use synod_ledger::{BlockTree, Height, SharedHeader};
use synod_machine::{Key, Time};

use super::*;
use crate::Command;
use crate::chain::Params;
use crate::contract::Context;
use crate::rule::HeaderError;
use crate::table::register;
use crate::testing::test_peer::TestReplica;
use crate::testing::{coin, pay};

#[derive(Debug)]
struct Eager;

impl Engine for Eager {
    const ABOUT: About = About::named("eager");

    type Rule = Config<CounterParams>;
    type Message = Call;
    type Timer = ();
    type Record = ();

    fn check_header(
        _: &Self::Rule,
        _: &BlockTree,
        _: &SharedHeader,
        _: Time,
    ) -> Result<(), HeaderError> {
        Ok(())
    }

    fn restore(_: &Self::Rule, _: &Params, _: &BlockTree, _: Vec<(Key, ())>) -> Self {
        Self
    }

    fn on_event(&mut self, _: EventOf<'_, Self>, cx: &mut Context<'_>) {
        if !cx.mempool().is_empty() {
            let block = cx.signed(&cx.propose(&()));
            cx.add_block(block);
        }
    }
}

#[test]
fn transactions_that_come_together_share_a_block_and_a_single_one_does_not_wait() {
    register::<Eager>();
    let chain = chain_with(|genesis| genesis.engine = engine("eager", 2, EngineFields::new()));
    let mut node = TestReplica::new(Params { signer: Some(key(1)), ..params(&chain, None) });
    let tx = |index| pay(&chain, 1, coin(chain.state(), 1, index), 2, 10);
    let height_and_pending =
        |node: &TestReplica| (node.peer.state().height(), node.peer.mempool().len());

    node.command(Command::MoreFollows(true));
    for index in 0..3 {
        node.submit(&tx(index));
    }
    assert_eq!(height_and_pending(&node), (Height(0), 3));
    node.command(Command::MoreFollows(false));
    assert_eq!(height_and_pending(&node), (Height(1), 0));
    node.submit(&tx(3));
    assert_eq!(height_and_pending(&node), (Height(2), 0));
}
