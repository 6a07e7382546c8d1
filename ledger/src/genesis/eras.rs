//! The eras of a genesis: adding one, and finding that of a block.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;

use synod_machine::{Bytes, Time};

use super::Genesis;
use crate::{
    Address, Amount, Block, BlockId, ChainId, Engine, Era, EraEntry, EraError, Height,
    SharedHeader, StakeRules, U256,
};

impl Genesis {
    /// Returns the same chain with a further era, which becomes the current one.
    ///
    /// The caller must know that the terminal block exists, and belongs to the era that ends.
    pub fn with_era(self, entry: EraEntry) -> Result<Self, EraError> {
        if self.eras.is_empty() {
            self.check()?;
        }
        let era = Era::after(&self, entry)?;
        Ok(self.enter(era))
    }

    /// Returns the genesis as it was in the era with this number, without later eras.
    pub fn until_era(&self, number: u32) -> Self {
        let eras = self.eras.iter().take_while(|era| era.number() <= number);
        let genesis = eras.cloned().fold(self.first_era().clone(), Self::enter);
        Self { instance: self.instance, ..genesis }
    }

    /// Returns the eras after the first, in order.
    pub fn eras(&self) -> &[Era] {
        &self.eras
    }

    /// Returns the current era, unless it is the first.
    pub fn era(&self) -> Option<&Era> {
        self.eras.last()
    }

    /// Returns the number of the current era. The genesis begins era 1.
    pub fn era_number(&self) -> u32 {
        self.era().map_or(1, Era::number)
    }

    /// Returns the id that the headers of the current era carry. That of the first era is the
    /// chain's id.
    pub fn era_id(&self) -> ChainId {
        self.era().map_or_else(|| self.chain_id(), Era::id)
    }

    /// Returns the digest of the genesis with all its eras.
    pub fn era_digest(&self) -> Bytes<32> {
        self.era().map_or_else(|| self.digest(), Era::digest)
    }

    /// Returns the first block of the current era.
    pub fn era_block(&self) -> Block {
        self.era().map_or_else(|| self.block(), |era| era.block().clone())
    }

    /// Returns the height of the first block of the current era.
    pub fn era_height(&self) -> Height {
        self.era().map_or(Height::GENESIS, Era::height)
    }

    /// Returns how far the chain's time is ahead of the real time in the current era, in
    /// milliseconds.
    pub fn clock_ahead_ms(&self) -> u64 {
        self.era().map_or(0, |era| era.clock_ahead_ms)
    }

    /// Returns the chain's time at the real time `unix_ms`, in milliseconds since 1970.
    pub fn time_at(&self, unix_ms: u64) -> Time {
        let clock_ms = unix_ms.saturating_add(self.clock_ahead_ms());
        Time::from_millis(clock_ms.saturating_sub(self.time_unix_ms))
    }

    /// Returns the era whose headers carry this id, unless it is the first.
    ///
    /// A height does not tell the era, because abandoned branches reach past the terminal block.
    pub fn find_era(&self, id: ChainId) -> Option<&Era> {
        self.eras.iter().rev().find(|era| era.id() == id)
    }

    /// Returns the number of the era with this id, which must be from a header of this chain.
    pub fn era_number_of(&self, id: ChainId) -> u32 {
        self.find_era(id).map_or(1, Era::number)
    }

    /// Returns the engine of the era with this id, which must be from a header of this chain.
    pub fn engine_of(&self, id: ChainId) -> &Engine {
        self.find_era(id).map_or(&self.first_era().engine, |era| &era.engine)
    }

    /// Returns whether this is the id of an era before the current one.
    pub fn is_past(&self, id: ChainId) -> bool {
        self.era().is_some_and(|current| {
            id != current.id() && (id == current.chain_id() || self.find_era(id).is_some())
        })
    }

    /// Returns the era whose era block has this id.
    pub fn era_begun_by(&self, block: &BlockId) -> Option<&Era> {
        self.eras.iter().rev().find(|era| era.block().id() == *block)
    }

    /// Returns the weight of a header that the current engine cannot weigh: [`Era::WEIGHT`] for an
    /// era block, and 1 for any other header of a past era.
    pub fn fixed_weight(&self, header: &SharedHeader) -> Option<U256> {
        if self.find_era(header.chain).is_some_and(|era| era.block().id() == header.id()) {
            return Some(Era::WEIGHT);
        }
        self.is_past(header.chain).then(|| U256::from(1))
    }

    /// Returns the rules of stake, if any era uses proof of stake. They stay under later engines,
    /// because otherwise slashed UTXOs would return.
    pub fn stake_rules(&self) -> Option<StakeRules> {
        self.era().map_or(self.engine.stake_rules(), Era::stake_rules)
    }

    /// Returns the stakes that the genesis block and all era blocks have created, by owner.
    /// Transactions and slashing may have changed them since.
    pub fn created_stakes(&self) -> BTreeMap<Address, Amount> {
        let first = self.balances.iter().map(|balance| (balance.address, balance.stake));
        let later = self.eras.iter().flat_map(|era| &era.stakes);
        let all = first.chain(later.map(|stake| (stake.address, stake.amount)));
        let mut stakes = BTreeMap::new();
        for (owner, amount) in all.filter(|(_, amount)| *amount > Amount::ZERO) {
            let sum = stakes.entry(owner).or_insert(Amount::ZERO);
            sum.0 = sum.0.saturating_add(amount.0);
        }
        stakes
    }

    /// Returns the genesis without its later eras.
    pub(crate) fn first_era(&self) -> &Self {
        self.first.as_deref().unwrap_or(self)
    }

    fn enter(mut self, era: Era) -> Self {
        if self.first.is_none() {
            self.first = Some(Arc::new(self.clone().with_instance(None)));
        }
        self.engine = era.engine.clone();
        self.lottery = era.lottery.unwrap_or(self.version.lottery());
        self.is_on_demand = era.is_on_demand();
        self.eras.push(era);
        self
    }
}
