//! Builds a valid chain without running any nodes. Its proof of work is easy, and each transaction
//! has one input and two outputs.

use std::sync::Arc;
use std::time::Duration;

use synod_consensus::{Chain, PowRule};
use synod_ledger::{
    Address, Amount, Balance, Block, BlockTree, Coin, Coinbase, CompactTarget, Engine, Genesis,
    Header, LedgerParams, OutPoint, Output, PaymentBuilder, PowParams, Retarget, RulesVersion,
    Seal, SecretKey, State, Tx, U256,
};

/// The time between two blocks' timestamps.
const BLOCK_TIME: Duration = Duration::from_millis(100);
const FEE: Amount = Amount(1_000);

/// Builds one block after the other.
pub(super) struct ChainBuilder {
    pub(super) chain: Arc<Chain>,
    owner: SecretKey,
    tree: BlockTree,
    tip: Block,
    /// The UTXOs for the next transactions, the oldest first.
    coins: std::collections::VecDeque<(OutPoint, Coin)>,
}

impl ChainBuilder {
    /// Starts a chain whose genesis block was created `age` ago and gives `coins` UTXOs to one
    /// owner.
    pub(super) fn new(coins: u32, age: Duration) -> Self {
        let owner = SecretKey::from_bytes([7; 32]);
        let chain =
            Chain::real(genesis(owner.address(), coins, age)).expect("the genesis is valid");
        let state = chain.state().clone();
        let coins = state.coins_of(&owner.address()).into();
        let tree = BlockTree::new(chain.block().header().clone(), U256::ZERO);
        let tip = chain.block().clone();
        Self { chain, owner, tree, tip, coins }
    }

    /// Builds the next block, with `payment_count` transactions.
    pub(super) fn next(&mut self, payment_count: usize) -> Block {
        let rules = *self.chain.rules();
        let height = self.tip.height().next();
        let payments: Vec<Tx> = (0..payment_count).map(|_| self.pay(height)).collect();
        let fees = Amount(FEE.0 * payments.len() as u64);
        let reward = rules.subsidy(height).checked_add(fees).expect("a small sum");
        let outputs = vec![Output::plain(reward, self.owner.address())];
        let coinbase = Coinbase { chain: rules.chain, height, extra: 0, outputs };
        let root = Block::root_of(&coinbase, &payments);
        let parent = self.tip.id();
        let time = self.tip.header().time + BLOCK_TIME;
        let target =
            self.chain.pow().expect("a chain of proof of work").target_after(&self.tree, &parent);
        let target_value = target.to_target().expect("the rule gives targets");
        let header = |nonce| Header {
            chain: rules.chain,
            parent,
            height,
            time,
            root,
            seal: Seal::Work { target, nonce },
        };
        let sealed =
            (0..).map(header).find(|header| U256::from_be_bytes(header.id().0.0) <= target_value);
        let header = sealed.expect("an easy target is met after few attempts");
        self.tree
            .insert(header.clone(), PowRule::weight(&header))
            .expect("the block extends the tip");
        let block = Block::new(header, coinbase, payments);
        self.tip = block.clone();
        block
    }

    /// Spends the oldest UTXO: pays half of it to the owner, who also gets the change. `height` is
    /// the height of the block that will contain the transaction.
    fn pay(&mut self, height: synod_ledger::Height) -> Tx {
        let (outpoint, coin) =
            self.coins.pop_front().expect("each payment leaves at least one coin");
        let half = Amount(coin.output.amount.0 / 2);
        let to = self.owner.address();
        let builder = PaymentBuilder::new(self.chain.rules().chain)
            .spend(outpoint, coin, &self.owner)
            .pay(to, half);
        let tx = builder.fee(FEE).build(to).expect("half of the coin covers the fee");
        for (index, output) in (0..).zip(&tx.outputs) {
            let coin = Coin { output: *output, height, coinbase: false };
            // If there are too many UTXOs, keep only the first output. It is the larger one,
            // because the change is reduced by the fee, so the amounts suffice for a long chain.
            if index == 0 || self.coins.len() < COINS_MAX {
                self.coins.push_back((OutPoint { tx: tx.id(), index }, coin));
            }
        }
        tx
    }
}

/// The maximum number of UTXOs that are kept for further transactions. Additional outputs stay
/// unspent.
const COINS_MAX: usize = 200_000;

/// The state after `blocks`, without checking signatures.
pub(super) fn state_after(chain: &Chain, blocks: &[Block]) -> State {
    let mut state = chain.state().clone();
    for block in blocks {
        let (next, _) = state
            .connect(chain.rules(), block, synod_ledger::Signatures::Trust)
            .expect("the builder's blocks are valid");
        state = next;
    }
    state
}

fn genesis(owner: Address, coins: u32, age: Duration) -> Genesis {
    let now =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    let started_at = now.saturating_sub(age);
    let engine = Engine::Pow(PowParams {
        target: CompactTarget::MAX,
        block_time_ms: u64::try_from(BLOCK_TIME.as_millis()).unwrap_or(u64::MAX),
        retarget: Retarget::Off,
        declared: false,
    });
    let ledger = LedgerParams {
        subsidy: Amount(100_000_000),
        halving_interval: 200_000,
        maturity: 10,
        block_bytes_max: 1 << 20,
        fee_min: FEE,
    };
    let balances = vec![Balance {
        name: "owner".into(),
        address: owner,
        amount: Amount(1_000_000 * 100_000_000),
        coins,
        stake: Amount::ZERO,
    }];
    Genesis::new(
        RulesVersion::NEWEST,
        "bench".into(),
        u64::try_from(started_at.as_millis()).unwrap_or(u64::MAX),
        engine,
        ledger,
        balances,
    )
}
