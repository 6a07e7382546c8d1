//! Peers that are restarted in a later era, or join in one.

mod joining;
mod restarts;
mod rules;
mod terminal;

use std::sync::Arc;

use synod_ledger::Block;
use synod_machine::wire;

use super::StoreSummary;
use crate::Chain;
use crate::pbft::tests::validators::chain as pbft;
use crate::testing::chain as work;
use crate::testing::test_peer::{P1, P2, TestPeer, TestReplica, Tested};

fn stake() -> Arc<Chain> {
    crate::pos::tests::staking::chain(true)
}

/// A peer that has received these blocks.
fn with<P: Tested>(chain: &Arc<Chain>, blocks: &[Block]) -> TestPeer<P> {
    let mut node = TestPeer::on(chain);
    deliver(&mut node, blocks);
    node
}

/// Gossips blocks as from another process, without the results of connecting them.
fn deliver<P: Tested>(node: &mut TestPeer<P>, blocks: &[Block]) {
    for block in blocks {
        node.gossip_block(P1, &wire::decode(&wire::encode(block)).expect("it can be decoded"));
        node.answer_loads();
    }
}

/// The peer after a restart with this chain.
fn moved<P: Tested>(node: &TestPeer<P>, chain: &Arc<Chain>) -> TestPeer<P> {
    let mut node = TestPeer::restored(P::params(chain), node.disk.clone());
    node.answer_loads();
    node
}

fn summary<P: Tested>(node: &TestPeer<P>, chain: &Arc<Chain>) -> StoreSummary {
    StoreSummary::read(chain, !P::HAS_BLOCKS, node.disk.clone().into_iter()).expect("a known era")
}

/// Lets two peers talk until they are silent. Neither may reject the other.
fn meet<P: Tested>(node: &mut TestPeer<P>, server: &mut TestReplica) {
    server.disconnect(P2);
    node.connect(P2);
    server.connect(P2);
    while !node.sent.is_empty() || !server.sent.is_empty() {
        pass(node, server);
        pass(server, node);
    }
}

fn pass<P: Tested, Q: Tested>(from: &mut TestPeer<P>, to: &mut TestPeer<Q>) {
    for (_, message) in core::mem::take(&mut from.sent) {
        let message = wire::decode(&wire::encode(&message)).expect("it can be decoded");
        let effects = to.receive(P2, message);
        assert!(!effects.iter().any(|effect| effect.starts_with("reject")), "{effects:?}");
        to.answer_loads();
    }
}
