//! The proof that too many validators are faulty.

use synod_ledger::{BlockNode, BlockTree, Height, SharedHeader};

use crate::chain::Chain;

/// Two final blocks of the same height.
///
/// They prove that more validators are faulty than the engine tolerates, and then it guarantees
/// nothing (Castro and Liskov 1999, section 3). A peer that sees a violation keeps both headers and
/// those that make them final, which are a proof for everybody who knows the genesis, and reports
/// them to its host. From then on it accepts neither
/// blocks nor transactions, and does not vote. It still answers requests, so that its neighbours
/// see the violation too. It stops again after each restart. The remedy is a new era, for which the
/// owner of the network chooses one side.
#[derive(Clone, Debug, PartialEq)]
pub struct SafetyViolation {
    /// The height of both blocks.
    pub height: Height,
    /// The headers of both blocks with their certificates, in the order of their arrival.
    pub headers: [SharedHeader; 2],
}

impl SafetyViolation {
    /// For each of the two blocks, the first header in the peer's `tree` that makes it final. Where
    /// blocks are final at once, that is its own.
    pub fn proofs<'a>(&self, chain: &Chain, tree: &'a BlockTree) -> [Option<&'a SharedHeader>; 2] {
        self.headers.each_ref().map(|block| {
            tree.iter().map(BlockNode::shared_header).find(|header| {
                let last = chain.finalized(tree, header);
                last.is_some_and(|last| tree.is_on_chain(&block.id(), &last))
            })
        })
    }
}
