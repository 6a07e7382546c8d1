//! Messages that only a neighbour can send, because they depend on the connection.

use synod_consensus::engine::Makers;
use synod_consensus::pbft::{self, Checkpoint, Signed, ValidatorId, ValidatorIdentity};
use synod_consensus::{ChainTip, Message, Replica};
use synod_ledger::{BlockId, BlockNode, Header, Height, Seal, SharedHeader, U256};
use synod_machine::{Bytes, PeerId};

use crate::keys::signer;
use crate::terms::ValidatorNodes;

/// A harmless message that a validator other than `sender` has signed: its checkpoint of the era's
/// first block. `None` if the chain has no validators.
pub(crate) fn repeated_greeting(
    replica: &Replica,
    nodes: &ValidatorNodes,
    sender: PeerId,
    draw: u64,
) -> Option<Message> {
    let rules = replica.agreement()?.rules();
    let validators = (0..rules.validators.count() as u8).map(ValidatorId);
    let others: Vec<ValidatorId> = validators.filter(|id| nodes.node_of(*id) != sender).collect();
    let id = others[(draw % others.len() as u64) as usize];
    let identity = ValidatorIdentity { id, secret: signer(nodes.node_of(id)) };
    let first = Checkpoint { height: rules.first_height, id: rules.genesis };
    Some(Message::Agreement(pbft::Message::Checkpoint(Signed::new(rules, &identity, first))))
}

/// A branch that is not worth its memory: copies of the first headers of a replica's era, with
/// other contents.
///
/// A header's target follows from the times and targets of its ancestors, so the copies have valid
/// targets. On a real chain, a branch from the time when blocks were easy costs just as little.
#[derive(Clone, Debug)]
pub struct CheapBranch {
    /// The node that it was made for.
    pub peer: PeerId,
    headers: Vec<SharedHeader>,
    /// The total work of the branch, and that of the replica's chain when the branch was made.
    weight: U256,
    chain_weight: U256,
}

impl CheapBranch {
    /// Returns `None` if the node's chain is too short: a replica takes branches that are at most
    /// [`BLOCKS_BEHIND_MAX`] blocks behind.
    pub(crate) fn new(peer: PeerId, replica: &Replica, draw: u64) -> Option<Self> {
        let tree = replica.tree();
        let rule = replica.chain().rule();
        if replica.chain().makers() != Makers::Miners {
            return None;
        }
        let tip = tree.get(&replica.tip())?;
        let weight_min = weight_min(replica, tip);
        let mut originals: Vec<&SharedHeader> = tree.ancestry(&tip.id()).collect();
        originals.reverse();
        let first = tree.get(&replica.chain().era_block().id())?;
        let mut parent = first.id();
        let mut headers = Vec::new();
        let mut weight = first.weight();
        for original in originals.into_iter().skip(first.height().0 as usize + 1).take(HEADERS_MAX)
        {
            let total = weight + rule.weight(original);
            if total >= weight_min {
                break;
            }
            let Seal::Declared { target, .. } = original.seal else { return None };
            let seal = Seal::Declared { target, draw };
            let header = SharedHeader::from(Header { parent, seal, ..Header::clone(original) });
            parent = header.id();
            headers.push(header);
            weight = total;
        }
        (!headers.is_empty()).then(|| Self { peer, headers, weight, chain_weight: tip.weight() })
    }

    /// The claim that makes the replica ask for the headers, and the answer.
    pub(crate) fn messages(&self) -> [Message; 2] {
        let tip = BlockId(Bytes([1; 32]));
        let work = Bytes([u8::MAX; 32]);
        [
            Message::Tip(ChainTip { tip, height: Height(u64::MAX), work }),
            Message::Headers(self.headers.clone()),
        ]
    }

    /// A header that the node's replica has stored although the branch had too little work for it.
    /// That depends on the best header at the time, which can be any with more work than the tip
    /// had when the branch was made.
    pub(crate) fn stored_header(&self, replica: &Replica) -> Option<BlockId> {
        let tree = replica.tree();
        let stored = self.headers.iter().map(|header| header.id()).find(|id| tree.contains(id))?;
        let best_headers = || tree.iter().filter(|node| node.weight() >= self.chain_weight);
        // Without any, the node has lost its disk since.
        let is_cheap = best_headers().next().is_some()
            && best_headers().all(|best| self.weight < weight_min(replica, best));
        is_cheap.then_some(stored)
    }
}

/// The least work of a branch that a replica stores, if `best` is its best header.
fn weight_min(replica: &Replica, best: &BlockNode) -> U256 {
    let behind_max =
        replica.chain().weight(best.shared_header()).saturating_mul(U256::from(BLOCKS_BEHIND_MAX));
    best.weight().saturating_sub(behind_max)
}

/// See `BLOCKS_BEHIND_MAX` in `consensus/src/sync/presync.rs`.
const BLOCKS_BEHIND_MAX: u64 = 144;
/// The maximum length of the branch. More headers would show nothing more.
const HEADERS_MAX: usize = 16;
