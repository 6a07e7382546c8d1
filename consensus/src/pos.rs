//! The header rule of proof of stake: who may make the next block and when, and which branch wins.
//!
//! **Winning a block.** In each second, each wallet may try once to make a child of a block. It
//! succeeds if `sha256(seed ‖ address ‖ second) <= 2^256 · stake
//! / difficulty` ([`stake_threshold`]). The wallet cannot choose any of the inputs: its stake must
//! have been locked for `stake_depth` blocks, and that was before anybody knew the seed.
//!
//! **The seed.** With [`Lottery::Parent`] it is the parent's id. The maker of the parent can try
//! many contents until it wins the next block as well. With [`Lottery::Epoch`], all blocks of an
//! epoch have the same seed. It consists of one bit of each block of the epoch before the last one,
//! and of the id of the block before that epoch. The maker of a block can choose one bit, and every
//! honest block adds a bit that nobody else knows (Bentov, Gabizon and Mizrahi 2016,
//! "Cryptocurrencies Without Proof of Work"). Stakes count from before that epoch, and the epoch in
//! between lets all peers agree on the seed before it is used. This order is that of Snow White
//! (Daian, Pass and Shi 2019).
//!
//! **Fork choice.** The branch with the greatest sum of difficulties wins, and of equal ones the
//! first seen. The difficulty adapts to the block interval, so it measures the stake that works on
//! a branch. Two other rules would be worse:
//!
//! - The longest branch: a small stake could win with many blocks of low difficulty.
//! - The greatest sum of the makers' stakes: a large wallet could replace the block of a small one
//!   at any time.
//!
//! Breaking ties by a hash instead of by arrival would reward those who withhold blocks.
//!
//! **What a header proves.** A header proves its difficulty, its time and its signature. Whether
//! the signer has the stake is only known when the block connects
//! ([`BlockError::Stake`](synod_ledger::BlockError)). Anybody can therefore make headers of any
//! weight for free, and headers alone must never make a replica leave its branch.
//!
//! **Double signing.** Evidence consists of two different headers that one wallet signed for the
//! same height or the same second. An honest wallet signs a header only if it is both higher and
//! later than all headers that the wallet has signed before ([`LastSigned`]), and writes it to disk
//! before sending it. So there is never evidence against an honest wallet, whatever branches it
//! follows and whenever it restarts.

mod engine;
mod minting;
mod offences;
mod parameters;
mod slashing;

use alloc::vec::Vec;
use core::ops::Range;
use core::time::Duration;

use synod_ledger::{
    Address, Amount, BlockId, BlockTree, ChainId, Header, Height, Lottery, PosParams, Retarget,
    RulesVersion, Seal, SecretKey, SharedHeader, Signature, U256, digest, stake_draw,
    stake_threshold,
};
use synod_machine::{Bytes, Time};

pub(crate) use self::engine::PosEngine;
pub use self::offences::{PENDING_EVIDENCE_MAX, PendingEvidence, SEARCHED_BRANCHES_MAX};
pub(crate) use self::parameters::PosParameters;
use crate::chain::Chain;
use crate::retarget::Intervals;
use crate::rule::{HeaderError, check_successor, era_ancestry};

/// The proof-of-stake rule, with the parameters of a chain.
#[derive(Clone, Debug)]
pub struct PosRule {
    params: PosParams,
    version: RulesVersion,
    lottery: Lottery,
    /// `None` in the first era.
    era: Option<EraStart>,
}

/// The first block of a later era.
#[derive(Clone, Copy, Debug)]
struct EraStart {
    chain: ChainId,
    id: BlockId,
    height: Height,
}

impl PosRule {
    /// The rule for a valid genesis.
    pub const fn new(params: PosParams, version: RulesVersion) -> Self {
        Self { params, version, lottery: version.lottery(), era: None }
    }

    /// The same rule with another lottery.
    pub const fn with_lottery(self, lottery: Lottery) -> Self {
        Self { lottery, ..self }
    }

    /// The same rule for the era that begins with this header.
    pub(crate) fn beginning_at(self, first: &SharedHeader) -> Self {
        let era = EraStart { chain: first.chain, id: first.id(), height: first.height };
        Self { era: Some(era), ..self }
    }

    /// A height as epochs count it: from the first block of the era.
    pub(crate) fn height_in_era(&self, height: Height) -> u64 {
        height.0.saturating_sub(self.era.map_or(0, |era| era.height.0))
    }

    /// The chain's parameters.
    pub const fn params(&self) -> &PosParams {
        &self.params
    }

    /// From which seeds the stakes draw.
    pub const fn lottery(&self) -> Lottery {
        self.lottery
    }

    /// The intended time from one block to the next.
    pub const fn block_time(&self) -> Duration {
        Duration::from_millis(self.params.block_time_ms)
    }

    /// How far a header's time may be ahead of the local clock.
    pub const fn future_max(&self) -> Duration {
        Duration::from_millis(self.params.future_max_ms)
    }

    /// Checks everything in a header that can be checked without the ledger's state. Its parent
    /// must be in the tree.
    pub fn check(
        &self,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        let parent = tree.get(&header.parent).expect("the parent is in the tree").header();
        check_successor(parent, header)?;
        let Seal::Stake { difficulty, .. } = header.seal else { return Err(HeaderError::Seal) };
        let expected = self.difficulty_after(tree, &header.parent);
        if difficulty != expected {
            return Err(HeaderError::Difficulty { expected, got: difficulty });
        }
        if header.time != Time::from_secs(header.time.as_secs()) {
            return Err(HeaderError::Second { got: header.time });
        }
        if header.time <= parent.time {
            return Err(HeaderError::Past { expected: parent.time, got: header.time });
        }
        if !header.has_valid_seal(|| header.is_signed()) {
            return Err(HeaderError::Seal);
        }
        // This check comes last, because a header that fails only this one may become valid later.
        let latest = now + self.future_max();
        if header.time > latest {
            return Err(HeaderError::Future { expected: latest, got: header.time });
        }
        Ok(())
    }

    /// The weight that a header adds to its branch: its difficulty. The genesis has no weight.
    pub fn weight(header: &Header) -> U256 {
        difficulty_of(header).map_or(U256::ZERO, U256::from)
    }

    /// The difficulty of a child of `parent`, which must be in the tree. It is computed once for
    /// all replicas that share the parent's header.
    pub fn difficulty_after(&self, tree: &BlockTree, parent: &BlockId) -> u64 {
        let header = tree.get(parent).expect("the parent is in the tree").shared_header();
        header.next_difficulty(|| match self.params.retarget {
            Retarget::Lwma { window } => self.lwma(tree, parent, window),
            Retarget::Off => self.params.difficulty,
        })
    }

    /// The mean difficulty of the last `window` blocks, divided by the factor by which they were
    /// too slow.
    fn lwma(&self, tree: &BlockTree, parent: &BlockId, window: u32) -> u64 {
        let headers = era_ancestry(tree, parent).take(window as usize + 1);
        let (times, difficulties): (Vec<Time>, Vec<u64>) = headers
            .map(|header| (header.time, difficulty_of(header).unwrap_or(self.params.difficulty)))
            .unzip();
        let sum: u128 = (0..window as usize)
            .map(|age| u128::from(difficulties.get(age).copied().unwrap_or(self.params.difficulty)))
            .sum();
        let intervals = Intervals::of(
            self.version,
            times,
            u64::from(window),
            self.block_time(),
            self.future_max(),
        );
        let weighted = U256::from(intervals.weighted);
        let on_time = U256::from(intervals.on_time);
        let next = U256::from(sum) * on_time / (weighted * U256::from(window));
        u64::try_from(next).unwrap_or(u64::MAX).max(1)
    }

    /// The earliest time that a child of `parent` may have.
    pub fn earliest_time(parent: &Header) -> Time {
        Time::from_secs(parent.time.as_secs() + 1)
    }

    /// The number of blocks in an epoch. At the end of an epoch, `stake_depth` blocks reach back to
    /// before the epoch that determined its seed.
    pub fn epoch_blocks(&self) -> u64 {
        ((u64::from(self.params.stake_depth) + 1) / 3).max(1)
    }

    /// The seed from which the stakes draw for a child of `parent`, which must be in the tree.
    pub fn seed_after(&self, tree: &BlockTree, parent: &BlockId) -> Bytes<32> {
        if self.lottery == Lottery::Parent {
            return parent.0;
        }
        let blocks = self.epoch_blocks();
        let height =
            self.height_in_era(tree.get(parent).expect("the parent is in the tree").height());
        // The first epoch has the heights 1 to `blocks`. The first two epochs have no epoch before
        // their last one.
        let Some(last) =
            (height / blocks).checked_sub(1).map(|epochs| epochs * blocks).filter(|last| *last > 0)
        else {
            return digest("first epochs", &self.era.map_or(tree.genesis().id(), |era| era.id));
        };
        let last = tree
            .ancestry(parent)
            .nth((height - last) as usize)
            .expect("a branch has a block at each height");
        self.seed_of_epoch(tree, last)
    }

    /// The seed that the blocks of an epoch determine. `last` is the last of them, and its parent
    /// must be in the tree.
    pub fn seed_of_epoch(&self, tree: &BlockTree, last: &SharedHeader) -> Bytes<32> {
        last.epoch_seed(|| {
            let mut ids = core::iter::once(last.id())
                .chain(tree.ancestry(&last.parent).map(SharedHeader::id));
            let bits: Vec<bool> = ids
                .by_ref()
                .take(self.epoch_blocks() as usize)
                .map(|id| id.0.0[0] & 1 == 1)
                .collect();
            // This block commits to the stakes that count. Without it, somebody could first find
            // out which addresses win with certain bits, and then make a branch of their own that
            // has these stakes and these bits.
            let before = ids.next().expect("the genesis is before every epoch");
            digest("epoch", &(before, bits))
        })
    }

    /// The first second in `from..until` in which a wallet may make a block that draws from `seed`
    /// ([`seed_after`](Self::seed_after)).
    ///
    /// `stake` is the wallet's [`eligible_stake`](synod_ledger::State::eligible_stake) in the state
    /// after the parent, and `difficulty` that of the new block.
    pub fn next_win(
        &self,
        seed: &Bytes<32>,
        address: &Address,
        stake: Amount,
        difficulty: u64,
        seconds: Range<u64>,
    ) -> Option<u64> {
        let threshold = stake_threshold(stake, difficulty)?;
        { seconds }.find(|&second| stake_draw(seed, address, second) <= threshold)
    }

    /// The seal of a wallet's new block, without its signature.
    pub fn unsigned_seal(&self, signer: &SecretKey, difficulty: u64) -> Seal {
        Seal::Stake { key: signer.public(), difficulty, signature: Signature::NONE }
    }

    /// Signs a header, and returns it with the signature.
    pub fn sign_header(&self, header: Header, secret: &SecretKey) -> Header {
        header.signed(secret)
    }
}

fn difficulty_of(header: &Header) -> Option<u64> {
    match header.seal {
        Seal::Stake { difficulty, .. } => Some(difficulty),
        Seal::Agreed { .. }
        | Seal::Declared { .. }
        | Seal::Genesis
        | Seal::Other { .. }
        | Seal::Work { .. } => None,
    }
}

/// The greatest height and the latest second of all headers that a wallet has signed.
///
/// A signed block is on disk before it is sent, so that the wallet still knows these limits after a
/// restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LastSigned {
    /// The greatest height that the wallet has signed.
    pub height: Height,
    /// The latest second that it has signed.
    pub second: u64,
}

impl LastSigned {
    /// Whether the wallet may sign a header of this height and second, without giving evidence
    /// against itself.
    ///
    /// Both must be greater than in all headers that the wallet has signed before. After a
    /// reorganisation to a shorter branch, the wallet waits until that branch has caught up.
    pub fn allows(&self, height: Height, second: u64) -> bool {
        height > self.height && second > self.second
    }
}

#[cfg(test)]
pub(crate) mod tests;

impl Chain {
    /// The proof-of-stake rule, if the chain uses it.
    pub fn pos(&self) -> Option<&PosRule> {
        self.rule().downcast()
    }
}
