//! What the action `forge` can send.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The rule that a forgery violates.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Forgery {
    /// The coinbase claims one unit more than the subsidy and the fees.
    Claim,
    /// Two transactions of the block spend the same UTXO.
    DoubleSpend,
    /// A transaction spends a mining reward one block before it matures.
    Early,
    /// The block has the easiest possible target.
    Easy,
    /// The block's time is one millisecond too far in the future.
    Future,
    /// A neighbour repeats a message that a validator of pBFT has signed, to pass as that
    /// validator.
    Greeting,
    /// The block's target claims 65,536 times the required work.
    Hard,
    /// A neighbour claims the heaviest chain, and sends headers of a branch that starts at the
    /// genesis and has little work. Only on long chains of work.
    Headers,
    /// A transaction's outputs exceed its inputs by one unit.
    Overspend,
    /// The block exceeds the maximum size.
    Oversize,
    /// The block's time equals the median time of the last blocks, but must be later.
    Past,
    /// A transaction spends a UTXO that does not exist.
    Phantom,
    /// The Merkle root does not match the block's contents.
    Root,
    /// The proof of work is invalid. On a chain of stake, a flood of blocks by signers without
    /// stake; on a chain of validators, a flood of blocks without a quorum.
    Seal,
    /// A transaction spends another owner's UTXO, with the key and the signature of the thief.
    Stranger,
    /// A transaction has two inputs that spend the same UTXO. On a chain of stake, a flood of
    /// blocks by the signer of the tip for the same win.
    Twice,
    /// A transaction has the key of the UTXO's owner, but the signature of another key.
    Unsigned,
}
