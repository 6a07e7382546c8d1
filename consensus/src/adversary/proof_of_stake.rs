//! Adversaries on proof-of-stake chains: a wallet that makes blocks on every branch, and a peer
//! that forges evidence.
//!
//! For both, it is not enough to change the messages of an honest replica. They read the state of a
//! replica, and return what to send besides the replica's own messages.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use synod_ledger::{
    Amount, Block, BlockId, BlockStatus, Coinbase, Evidence, Header, Height, Output, PublicKey,
    Seal, SecretKey, Signature, Signatures, State,
};
use synod_machine::Time;

use crate::replica::Replica;
use crate::rule::era_ancestry;
use crate::store::unloaded_coins_of;

/// A wallet that exploits that nothing is at stake: it makes a block on each recent block as soon
/// as it can, so that it is paid whichever branch wins.
///
/// This costs nothing, and is therefore the best strategy where double signing is not punished
/// (Buterin, "Slasher: A Punitive Proof-of-Stake Algorithm", 2014; Houy, "It Will Cost You Nothing
/// to 'Kill' a Proof-of-Stake Crypto-Currency", 2014). The blocks are empty.
#[derive(Clone, Debug, Default)]
pub struct NothingAtStakeMinter {
    /// The last second that was tried for each parent.
    tried_until: BTreeMap<BlockId, u64>,
}

/// The greatest distance of a parent below the best block. A branch that starts lower would lose.
const MINTING_DEPTH: u64 = 2;
/// The maximum number of blocks to connect for computing a branch's state. Also the maximum number
/// of headers to search for an earlier header of the same signer.
const BRANCH_BLOCKS_MAX: usize = 16;

impl NothingAtStakeMinter {
    /// Makes a child of each recent block on which the wallet has won since the last call, unless
    /// it has one already. A second child would never win against the first.
    pub fn blocks(&mut self, now: Time, replica: &Replica, secret: &SecretKey) -> Vec<Block> {
        let Some(pos) = replica.chain().pos() else { return Vec::new() };
        let tree = replica.tree();
        let address = secret.address();
        let lowest = Height(tree.best().height().0.saturating_sub(MINTING_DEPTH));
        let is_recent = |id: &BlockId| tree.get(id).is_some_and(|node| node.height() >= lowest);
        self.tried_until.retain(|id, _| is_recent(id));
        let parents =
            tree.iter().filter(|node| node.height() >= lowest && node.completed().is_some());
        let mut blocks = Vec::new();
        for parent in parents.filter(|node| node.status() != BlockStatus::Invalid) {
            let id = parent.id();
            if replica.chain().is_past(parent.header())
                || tree.children(&id).any(|child| is_by(child.header(), secret.public()))
            {
                continue;
            }
            let from =
                self.tried_until.get(&id).map_or(parent.header().time.as_secs(), |second| *second)
                    + 1;
            let until = now.as_secs() + 1;
            if from >= until {
                continue;
            }
            let Some(state) = state_after(replica, id, BRANCH_BLOCKS_MAX) else { continue };
            self.tried_until.insert(id, until - 1);
            let difficulty = pos.difficulty_after(tree, &id);
            let stake = state.eligible_stake(&address);
            let seed = pos.seed_after(tree, &id);
            let win = pos.next_win(&seed, &address, stake, difficulty, from..until);
            blocks.extend(win.map(|second| {
                empty_block(replica, parent.header(), secret, Win { difficulty, second }, second)
            }));
        }
        blocks
    }
}

/// Whether a header is sealed by the stake of this key.
fn is_by(header: &Header, owner: PublicKey) -> bool {
    match &header.seal {
        Seal::Stake { key, .. } => *key == owner,
        Seal::Agreed { .. }
        | Seal::Declared { .. }
        | Seal::Genesis
        | Seal::Other { .. }
        | Seal::Work { .. } => false,
    }
}

/// A second that a stake has won, and the difficulty at which it did.
pub(super) struct Win {
    pub(super) difficulty: u64,
    pub(super) second: u64,
}

/// A block without transactions for the second that the stake has won. Different values of `extra`
/// give different blocks.
pub(super) fn empty_block(
    replica: &Replica,
    parent: &Header,
    secret: &SecretKey,
    Win { difficulty, second }: Win,
    extra: u64,
) -> Block {
    let rules = replica.chain().rules();
    let height = parent.height.next();
    // After the last halving the subsidy is 0, and outputs of 0 are invalid.
    let subsidy = Some(rules.subsidy(height)).filter(|subsidy| *subsidy > Amount(0));
    let outputs =
        subsidy.map(|subsidy| Output::plain(subsidy, secret.address())).into_iter().collect();
    let coinbase = Coinbase { chain: rules.chain, height, extra, outputs };
    let header = Header {
        chain: parent.chain,
        parent: parent.id(),
        height,
        time: Time::from_secs(second),
        root: Block::root_of(&coinbase, &[]),
        seal: Seal::Stake { key: secret.public(), difficulty, signature: Signature::NONE },
    };
    Block::new(header.signed(secret), coinbase, Vec::new())
}

/// The state after a block on any branch. `None` if the block is invalid, its body or a UTXO that
/// it spends is not in memory, or more than `blocks_max` blocks would have to be connected.
fn state_after(replica: &Replica, id: BlockId, blocks_max: usize) -> Option<State> {
    if id == replica.tip() {
        return Some(replica.state().clone());
    }
    if id == replica.chain().id() {
        return Some(replica.chain().state().clone());
    }
    let block = replica.block(&id)?;
    if let Some(outcome) = block.connected() {
        return Some(outcome.state.clone());
    }
    if replica.chain().is_inherited(block.shared_header()) {
        return None;
    }
    let parent_state = state_after(replica, block.header().parent, blocks_max.checked_sub(1)?)?;
    if !unloaded_coins_of(&parent_state, &block).is_empty() {
        return None; // They are on disk. The wallet gives up this branch.
    }
    let chain = replica.chain();
    let seed = chain.rule().seed_after(replica.tree(), &block.header().parent);
    let outcome =
        block.connect_with_seed(&parent_state, chain.rules(), Signatures::Check, &seed).ok()?;
    Some(outcome.state.clone())
}

/// Forges evidence against the signer of the last block.
///
/// Each piece of evidence combines the last header with another header: with itself, with the
/// signer's previous header, or with a copy that has other content or another height but the same
/// signature. No piece is valid, because slashing must not punish anybody who follows the protocol
/// (Buterin, "Minimal Slashing Conditions", 2017).
pub fn forge_evidence(replica: &Replica) -> Vec<Evidence> {
    let mut headers = era_ancestry(replica.tree(), &replica.tip()).map(|header| &**header);
    let Some(last) = headers.next() else { return Vec::new() };
    let Seal::Stake { key, .. } = last.seal else { return Vec::new() };
    let earlier = headers.take(BRANCH_BLOCKS_MAX).find(|header| is_by(header, key));
    let mut other_content = last.clone();
    other_content.root.0[0] ^= 1;
    let other_height = Header { height: last.height.next(), ..last.clone() };
    let others = [last.clone(), other_content, other_height].into_iter().chain(earlier.cloned());
    others.map(|other| Evidence::new(last.clone(), other)).collect()
}
