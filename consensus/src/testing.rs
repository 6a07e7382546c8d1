//! Shared by the tests of this crate: keys, a chain, blocks on it, a single peer, and a peer with
//! neighbours.

pub(crate) mod neighbourhood;
pub(crate) mod test_peer;

use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{
    Address, Amount, Balance, Block, Certificate, Coin, Coinbase, CompactTarget, Engine, EraEntry,
    EraStake, Genesis, Header, LedgerParams, OutPoint, Output, PaymentBuilder, PowParams, Retarget,
    RulesVersion, Seal, SecretKey, Signatures, State, Tx, U256,
};
use synod_machine::{Bytes, Time};

use crate::pbft::tests::validators::votes;
use crate::{Chain, ChainTip, Limits, Message, Params};

/// The number of users that own UTXOs in the genesis. Their numbers start at 1.
pub(crate) const USERS: u8 = 4;

pub(crate) fn key(user: u8) -> SecretKey {
    SecretKey::from_bytes([user; 32])
}

pub(crate) fn address(user: u8) -> Address {
    key(user).address()
}

/// The genesis of a proof-of-work chain. Each user owns 40,000 units in forty UTXOs, and the
/// subsidy is 50 units.
pub(crate) fn genesis() -> Genesis {
    let balance = |user: u8| Balance {
        name: user.to_string(),
        address: address(user),
        amount: Amount(40_000),
        coins: 40,
        stake: Amount::ZERO,
    };
    let engine = Engine::Pow(PowParams {
        target: CompactTarget::MAX,
        block_time_ms: 1_000,
        retarget: Retarget::Off,
        declared: true,
    });
    let ledger = LedgerParams {
        subsidy: Amount(50),
        halving_interval: 1_000,
        maturity: 3,
        block_bytes_max: 20_000,
        fee_min: Amount(1),
    };
    let balances = (1..=USERS).map(balance).collect();
    Genesis::new(
        RulesVersion::FIRST,
        "test".to_string(),
        1_700_000_000_000,
        engine,
        ledger,
        balances,
    )
}

pub(crate) fn chain() -> Arc<Chain> {
    Chain::simulated(genesis()).expect("the genesis is valid")
}

/// The chain of a changed [`genesis`].
pub(crate) fn chain_with(change: impl FnOnce(&mut Genesis)) -> Arc<Chain> {
    let mut genesis = genesis();
    change(&mut genesis);
    Chain::simulated(genesis).expect("the genesis is valid")
}

pub(crate) fn params(chain: &Arc<Chain>, miner: Option<u8>) -> Params {
    Params {
        chain: chain.clone(),
        limits: Limits::default(),
        miner: miner.map(address),
        signer: None,
        behaviour: Default::default(),
        extra: 0,
    }
}

/// One of a user's UTXOs.
pub(crate) fn coin(state: &State, user: u8, index: usize) -> (OutPoint, Coin) {
    state.coins_of(&address(user))[index]
}

/// A transaction of `amount` from a UTXO of `user`, with a fee of one. The change returns to
/// `user`.
pub(crate) fn pay(chain: &Chain, user: u8, coin: (OutPoint, Coin), to: u8, amount: u64) -> Tx {
    let owner = key(user);
    let builder = PaymentBuilder::new(chain.rules().chain).spend(coin.0, coin.1, &owner);
    builder
        .pay(address(to), Amount(amount))
        .fee(Amount(1))
        .build(owner.address())
        .expect("the coin covers the payment")
}

/// The UTXO that output `index` of `tx` creates if the next block after `state` contains `tx`.
pub(crate) fn output_coin(tx: &Tx, index: usize, state: &State) -> (OutPoint, Coin) {
    let (outpoint, output) = tx.created_outputs().nth(index).expect("the payment has this output");
    (outpoint, Coin { output, height: state.height().next(), coinbase: false })
}

/// A chain of valid blocks that the test extends.
#[derive(Clone)]
pub(crate) struct Branch {
    pub(crate) chain: Arc<Chain>,
    pub(crate) state: State,
    /// The last block's time.
    pub(crate) time: Time,
    /// Part of every coinbase, so that otherwise equal blocks of two branches differ.
    pub(crate) draw: u64,
}

impl Branch {
    pub(crate) fn new(chain: &Arc<Chain>) -> Self {
        Self { chain: chain.clone(), state: chain.state().clone(), time: Time::ZERO, draw: 0 }
    }

    /// A copy whose further blocks differ from those of `self`.
    pub(crate) fn fork(&self, draw: u64) -> Self {
        Self { draw, ..self.clone() }
    }

    /// The next block, one second after the last one, after a `change` that usually makes it
    /// invalid. User 9 is the miner. The Merkle root is correct unless `change` sets another root,
    /// and so are the votes of validators. The branch is not extended.
    pub(crate) fn changed_block(
        &self,
        payments: &[Tx],
        change: impl FnOnce(&mut Header, &mut Coinbase),
    ) -> Block {
        let rules = self.chain.rules();
        let height = self.state.height().next();
        let amount = Amount(rules.subsidy(height).0 + payments.len() as u64);
        let outputs = alloc::vec![Output::plain(amount, address(9))];
        let mut coinbase = Coinbase { chain: rules.chain, height, extra: self.draw, outputs };
        let root = Block::root_of(&coinbase, payments);
        let parent = self.state.tip();
        let time = self.time + Duration::from_secs(1);
        // On a chain of stake, different branches have different minters, so that nobody signs two
        // blocks of one height.
        let minter = key(1 + self.draw as u8);
        let seal = if let Some(pow) = self.chain.pow() {
            Seal::Declared { target: pow.params().target, draw: self.draw }
        } else if let Some(pos) = self.chain.pos() {
            pos.unsigned_seal(&minter, pos.params().difficulty)
        } else if self.chain.pbft().is_some() {
            Seal::Agreed { certificate: Certificate::none() }
        } else {
            Seal::Other { data: Vec::new(), certificate: Certificate::none() }
        };
        let mut header = Header { chain: self.chain.era_id(), parent, height, time, root, seal };
        change(&mut header, &mut coinbase);
        if header.root == root {
            header.root = Block::root_of(&coinbase, payments);
        }
        if self.chain.pos().is_some() {
            header = header.signed(&minter);
        }
        let block = Block::new(header, coinbase, payments.to_vec());
        if self.chain.pbft().is_some() {
            block.with_certificate(votes(&block, &[0, 1, 2]))
        } else {
            block
        }
    }

    /// Extends the branch by a block with these transactions, each of which has a fee of one.
    pub(crate) fn append(&mut self, payments: &[Tx]) -> Block {
        let block = self.changed_block(payments, |_, _| {});
        let connected = self.state.connect(self.chain.rules(), &block, Signatures::Check);
        self.state = connected.expect("the block is valid").0;
        self.time = block.header().time;
        block
    }

    /// Ends the era with the last block, and extends the branch by the era block, which it returns.
    /// The new era has the engine of `like`. With proof of stake, the first three users get stakes.
    pub(crate) fn switch(&mut self, like: &Chain) -> Block {
        let engine = like.genesis().engine.clone();
        let time_ms = self.time.as_secs() * 1_000;
        let mut entry = EraEntry::new(self.state.tip(), self.state.height(), time_ms, engine);
        if like.pos().is_some() {
            let stake = |user: u8| EraStake::new(user.to_string(), address(user), Amount(1_000));
            entry.stakes = (1..=3).map(stake).collect();
        }
        let genesis = self.chain.genesis().clone().with_era(entry).expect("the era is valid");
        self.chain = Chain::simulated(genesis.clone()).expect("the genesis is valid");
        let block = self.chain.era_block().clone();
        let rules = self.chain.rules();
        let connected =
            self.state.connect_in(&genesis, rules, &block, Signatures::Check, &Bytes::ZERO);
        self.state = connected.expect("the era block is valid").0;
        block
    }

    pub(crate) fn append_empty(&mut self, count: usize) -> Vec<Block> {
        (0..count).map(|_| self.append(&[])).collect()
    }
}

/// A peer's claim that `block` is its tip, on the chain of [`genesis`], where the work of each
/// block is 2.
pub(crate) fn claim(block: &Block) -> Message {
    claim_with_work(block, U256::from(2 * block.height().0))
}

/// A peer's claim that `block` is its tip, and that the chain up to this block has `work` in total.
pub(crate) fn claim_with_work(block: &Block, work: U256) -> Message {
    Message::Tip(ChainTip {
        tip: block.id(),
        height: block.height(),
        work: Bytes(work.to_be_bytes()),
    })
}

pub(crate) fn headers(blocks: &[Block]) -> Message {
    Message::Headers(blocks.iter().map(|block| block.shared_header().clone()).collect())
}

/// An id or hash whose value does not matter.
pub(crate) const fn hash(byte: u8) -> Bytes<32> {
    Bytes([byte; 32])
}
