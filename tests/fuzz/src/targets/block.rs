//! Decodes blocks and connects them to the genesis. The supply must be right after each block that
//! is not rejected.

use std::sync::LazyLock;

use synod_ledger::{Block, Rules, Signatures, State};

use crate::{check_wire, samples};

static BLOCKS: LazyLock<[Block; 1]> = LazyLock::new(|| {
    let block = samples::block();
    STATE.connect(&RULES, &block, Signatures::Check).expect("the sample is valid");
    [block]
});
static STATE: LazyLock<State> = LazyLock::new(samples::state);
static RULES: LazyLock<Rules> = LazyLock::new(samples::rules);

pub(super) fn run(data: &[u8]) {
    check_wire(data, &*BLOCKS, inspect);
}

fn inspect(block: &Block) {
    if block.header().parent != STATE.tip() {
        return;
    }
    // If signatures were verified, nearly every edited block would be rejected.
    let Ok((after, undo)) = STATE.connect(&RULES, block, Signatures::Trust) else { return };
    assert_eq!(after.supply(), after.audit(), "the supply must be the sum of all coins");
    let restored = after.disconnect(block, &undo);
    assert_eq!(restored.coins(), STATE.coins(), "disconnecting the block must restore the coins");
}
