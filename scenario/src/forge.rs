//! Forgeries: blocks and transactions that violate exactly one consensus rule each. This module
//! also makes valid transactions from UTXOs that the next block may spend, such as mining rewards
//! that have just matured.
//!
//! A simulated chain accepts declared seals instead of proofs of work. A forged block therefore
//! costs nothing, and a replica must refuse it for the violated rule. On chains of other engines,
//! strangers can only send blocks that are not sealed, or that are sealed twice.

mod flood;
mod neighbour;
mod order;

use std::time::Duration;

use synod_consensus::Replica;
use synod_ledger::{
    Address, Amount, Block, Coin, Coinbase, CompactTarget, Header, Height, INPUTS_MAX, OutPoint,
    Output, Payment, PaymentBuilder, Seal, SecretKey, Signature, Tx, TxId, TxInput,
};
use synod_machine::{Bytes, PeerId, Time};

pub(crate) use self::flood::flood;
pub(crate) use self::neighbour::{CheapBranch, repeated_greeting};
pub use self::order::Order;
use crate::config::Forgery;

/// The sender of forgeries. No simulated node has this number.
pub(crate) const STRANGER: PeerId = PeerId(u32::MAX - 1);

/// The forged blocks and transactions, in alphabetical order.
pub(crate) const FORGERIES: [Forgery; 15] = [
    Forgery::Claim,
    Forgery::DoubleSpend,
    Forgery::Early,
    Forgery::Easy,
    Forgery::Future,
    Forgery::Hard,
    Forgery::Overspend,
    Forgery::Oversize,
    Forgery::Past,
    Forgery::Phantom,
    Forgery::Root,
    Forgery::Seal,
    Forgery::Stranger,
    Forgery::Twice,
    Forgery::Unsigned,
];

/// A forged block.
pub(crate) struct Forged {
    pub(crate) block: Block,
    /// The transaction that violates the rule, if the rule is about single transactions. The block
    /// contains this transaction; it is also sent without the block.
    pub(crate) payment: Option<Tx>,
}

/// Forges a block on a replica's tip. Returns `None` if the chain has no proof of work or no
/// suitable UTXO.
pub(crate) fn forge(
    replica: &Replica,
    keys: &[SecretKey],
    now: Time,
    forgery: Forgery,
    draw: u64,
) -> Option<Forged> {
    replica.chain().pow()?; // Seals of other engines cannot be declared.
    let mut draft = BlockDraft::new(replica, keys, now, draw);
    let mut payment = None;
    match forgery {
        Forgery::Claim => draft.reward.0 += 1,
        Forgery::DoubleSpend => {
            let OwnCoin { outpoint, coin, owner } = draft.coin(|_| true)?;
            draft.payments = vec![
                draft.pay(outpoint, coin, owner, FEE)?,
                draft.pay(outpoint, coin, owner, FEE + 1)?,
            ];
            draft.reward.0 += FEE + FEE + 1;
        }
        Forgery::Early => {
            let next = replica.state().height().next();
            let rules = replica.chain().rules();
            let OwnCoin { outpoint, coin, owner } = draft.coin(|coin| {
                coin.coinbase && coin.height.0 + rules.params.maturity == next.0 + 1
            })?;
            payment = draft.pay(outpoint, coin, owner, FEE);
            draft.reward.0 += FEE;
        }
        Forgery::Easy => draft.target = CompactTarget::MAX,
        Forgery::Future => {
            let ahead = FUTURE_MIN.max(replica.chain().block_time() * FUTURE_BLOCKS);
            draft.time = now + ahead + Duration::from_millis(1);
        }
        Forgery::Greeting | Forgery::Headers => return None, // They are messages of neighbours.
        Forgery::Hard => draft.target = CompactTarget(draft.target.0.saturating_sub(0x0200_0000)),
        Forgery::Oversize => {
            let bytes = replica.chain().rules().params.block_bytes_max as usize;
            draft.outputs = bytes / OUTPUT_BYTES_MIN + 1;
            if draft.reward.0 < draft.outputs as u64 {
                return None;
            }
        }
        Forgery::Overspend => {
            let OwnCoin { outpoint, coin, owner } = draft.coin(|_| true)?;
            let output = Output::plain(Amount(coin.output.amount.0 + 1), owner.address());
            payment = Some(draft.sign(vec![(outpoint, owner)], output, owner));
        }
        Forgery::Past => {
            let headers = replica.tree().ancestry(&replica.tip());
            let in_era = headers.take_while(|header| !replica.chain().is_past(header));
            draft.time = median_time(in_era.map(|header| header.time));
        }
        Forgery::Phantom => {
            let outpoint = OutPoint { tx: TxId(Bytes([draw as u8; 32])), index: 0 };
            let output = Output::plain(Amount(1_000), keys[0].address());
            payment = Some(draft.sign(vec![(outpoint, &keys[0])], output, &keys[0]));
        }
        Forgery::Root => draft.root = Some(Bytes([draw as u8; 32])),
        Forgery::Seal => draft.has_proof_of_work = true,
        Forgery::Stranger => {
            let OwnCoin { outpoint, coin, owner } = draft.coin(|_| true)?;
            let thief = keys.iter().find(|key| key.address() != owner.address())?;
            let output = Output::plain(Amount(coin.output.amount.0 - FEE), thief.address());
            payment = Some(draft.sign(vec![(outpoint, thief)], output, thief));
            draft.reward.0 += FEE;
        }
        Forgery::Twice => {
            let OwnCoin { outpoint, coin, owner } = draft.coin(|_| true)?;
            let output = Output::plain(Amount(coin.output.amount.0 + 1), owner.address());
            payment = Some(draft.sign(vec![(outpoint, owner), (outpoint, owner)], output, owner));
        }
        Forgery::Unsigned => {
            let OwnCoin { outpoint, coin, owner } = draft.coin(|_| true)?;
            let signer = keys.iter().find(|key| key.address() != owner.address())?;
            let output = Output::plain(Amount(coin.output.amount.0 - FEE), owner.address());
            payment = Some(draft.sign(vec![(outpoint, owner)], output, signer));
            draft.reward.0 += FEE;
        }
    }
    draft.payments.extend(payment.clone());
    Some(Forged { block: draft.block(), payment })
}

/// Transactions of the mining rewards that the replica's next block may spend, each to its owner.
/// At most `max`.
pub(crate) fn spend_rewards(replica: &Replica, keys: &[SecretKey], max: usize) -> Vec<Tx> {
    let draft = BlockDraft::new(replica, keys, Time::ZERO, 0);
    let next = replica.state().height().next();
    let is_spendable =
        |coin: &Coin| coin.coinbase && coin.spendable_from(replica.chain().rules()) <= next;
    let coins = draft.coins(is_spendable).take(max);
    coins
        .filter_map(|OwnCoin { outpoint, coin, owner }| draft.pay(outpoint, coin, owner, FEE))
        .collect()
}

/// A transaction that spends a random UTXO that the replica's next block may spend and that no
/// transaction in its mempool spends.
pub(crate) fn spend_confirmed(replica: &Replica, keys: &[SecretKey], draw: u64) -> Option<Tx> {
    let draft = BlockDraft::new(replica, keys, Time::ZERO, draw);
    let OwnCoin { outpoint, coin, owner } = draft.spendable_coins().next()?;
    draft.pay(outpoint, coin, owner, FEE)
}

/// The two transactions of a double spend, from such UTXOs. The last key is the merchant's. It gets
/// less than the order's amount if the others have too little.
pub(crate) fn spend_twice(
    replica: &Replica,
    keys: &[SecretKey],
    draw: u64,
    order: Order,
) -> Option<[Tx; 2]> {
    let (merchant, buyers) = keys.split_last()?;
    let mut coins = Vec::new();
    let mut sum = Amount::ZERO;
    for own in BlockDraft::new(replica, buyers, Time::ZERO, draw).spendable_coins() {
        sum = sum.checked_add(own.coin.output.amount)?;
        coins.push((own.outpoint, own.coin, own.owner));
        if sum >= order.cost() || coins.len() == INPUTS_MAX {
            break;
        }
    }
    let amount = order.amount.min(sum.checked_sub(order.conflicting_fee)?);
    Order { amount, ..order }.sign(replica.chain().rules().chain, &coins, merchant.address()).ok()
}

/// The parts of a block that is valid unless one of them is changed.
struct BlockDraft<'a> {
    replica: &'a Replica,
    keys: &'a [SecretKey],
    time: Time,
    target: CompactTarget,
    /// The amount that the coinbase claims.
    reward: Amount,
    /// The number of coinbase outputs; ignored if the reward is zero.
    outputs: usize,
    payments: Vec<Tx>,
    /// A Merkle root to use instead of the correct one.
    root: Option<Bytes<32>>,
    /// Whether the seal is a proof of work, which is invalid because its nonce is random.
    /// Otherwise, the seal is declared.
    has_proof_of_work: bool,
    /// A random number that selects the UTXOs and makes the block unique.
    draw: u64,
}

/// A UTXO with the key that can spend it.
struct OwnCoin<'a> {
    outpoint: OutPoint,
    coin: Coin,
    owner: &'a SecretKey,
}

impl<'a> BlockDraft<'a> {
    fn new(replica: &'a Replica, keys: &'a [SecretKey], now: Time, draw: u64) -> Self {
        let chain = replica.chain();
        let tree = replica.tree();
        let tip = replica.tip();
        Self {
            replica,
            keys,
            time: now.max(chain.rule().earliest_time(tree, &tip)),
            target: chain.pow().map_or(CompactTarget::MAX, |pow| pow.target_after(tree, &tip)),
            reward: chain.rules().subsidy(replica.state().height().next()),
            outputs: 1,
            payments: Vec::new(),
            root: None,
            has_proof_of_work: false,
            draw,
        }
    }

    /// The unspent UTXOs that belong to one of the keys and that no transaction in the mempool
    /// spends, starting at a random one.
    fn coins(&self, is_suitable: impl Fn(&Coin) -> bool) -> impl Iterator<Item = OwnCoin<'a>> {
        let pool = self.replica.mempool();
        let owners: Vec<(Address, &SecretKey)> =
            self.keys.iter().map(|key| (key.address(), key)).collect();
        let owner = move |coin: &Coin| {
            owners.iter().find(|(address, _)| *address == coin.output.to).map(|(_, key)| *key)
        };
        let mut coins: Vec<OwnCoin<'a>> = self
            .replica
            .state()
            .coins()
            .into_iter()
            .filter(|(outpoint, coin)| is_suitable(coin) && pool.spender(outpoint).is_none())
            .filter_map(|(outpoint, coin)| Some(OwnCoin { outpoint, coin, owner: owner(&coin)? }))
            .collect();
        let first = self.draw.checked_rem(coins.len() as u64).unwrap_or_default() as usize;
        coins.rotate_left(first);
        coins.into_iter()
    }

    /// Those of [`coins`](Self::coins) that the next block may spend, and that can pay a fee.
    fn spendable_coins(&self) -> impl Iterator<Item = OwnCoin<'a>> {
        let rules = self.replica.chain().rules();
        let next = self.replica.state().height().next();
        self.coins(move |coin| {
            coin.spendable_from(rules) <= next && coin.output.amount > Amount(FEES_MAX)
        })
    }

    /// A suitable UTXO that the next block may spend. If there is none, a suitable UTXO that it may
    /// not spend yet.
    fn coin(&self, is_suitable: impl Fn(&Coin) -> bool) -> Option<OwnCoin<'a>> {
        let next = self.replica.state().height().next();
        let rules = self.replica.chain().rules();
        let mut all = self.coins(|coin| is_suitable(coin) && coin.output.amount > Amount(FEES_MAX));
        let first = all.next()?;
        // Spending an immature UTXO violates a rule of its own, so use one only if all suitable
        // UTXOs are immature.
        Some(all.find(|own| own.coin.spendable_from(rules) <= next).unwrap_or(first))
    }

    /// A valid transaction that sends a UTXO back to its owner.
    fn pay(&self, outpoint: OutPoint, coin: Coin, owner: &SecretKey, fee: u64) -> Option<Tx> {
        let builder =
            PaymentBuilder::new(self.replica.chain().rules().chain).spend(outpoint, coin, owner);
        builder.fee(Amount(fee)).build(owner.address()).ok()
    }

    /// A transaction of `coins`, signed by `signer`. Each UTXO comes with the key whose public part
    /// the input contains.
    fn sign(&self, coins: Vec<(OutPoint, &SecretKey)>, output: Output, signer: &SecretKey) -> Tx {
        let chain = self.replica.chain().rules().chain;
        let unsigned = |(coin, key): (OutPoint, &SecretKey)| TxInput {
            coin,
            key: key.public(),
            signature: Signature::NONE,
        };
        let mut payment = Payment {
            chain,
            inputs: coins.into_iter().map(unsigned).collect(),
            outputs: vec![output],
        };
        let signature = signer.sign(payment.digest().0.as_slice());
        payment.inputs.iter_mut().for_each(|input| input.signature = signature);
        Tx::from(payment)
    }

    fn block(self) -> Block {
        let rules = self.replica.chain().rules();
        let height: Height = self.replica.state().height().next();
        let chain = rules.chain;
        let parent = self.replica.tip();
        let to = self.keys[0].address();
        let each = Amount(self.reward.0 / self.outputs as u64);
        let outputs = if each == Amount::ZERO {
            Vec::new()
        } else {
            vec![Output::plain(each, to); self.outputs]
        };
        let coinbase = Coinbase { chain, height, extra: self.draw, outputs };
        let root = self.root.unwrap_or_else(|| Block::root_of(&coinbase, &self.payments));
        let seal = match self.has_proof_of_work {
            true => Seal::Work { target: self.target, nonce: self.draw },
            false => Seal::Declared { target: self.target, draw: self.draw },
        };
        Block::new(
            Header {
                chain: self.replica.chain().era_id(),
                parent,
                height,
                time: self.time,
                root,
                seal,
            },
            coinbase,
            self.payments,
        )
    }
}

/// The fee of a forged transaction, high enough for the mempools of all scenarios.
const FEE: u64 = 1_000;
/// Only UTXOs of more than this amount are spent, so that they cover the fees.
const FEES_MAX: u64 = 4 * FEE;
/// A header's time may be ahead of the clock by this many block times, or by [`FUTURE_MIN`] if that
/// is longer. See `PowRule::future_max`.
const FUTURE_BLOCKS: u32 = 10;
const FUTURE_MIN: Duration = Duration::from_secs(10);
/// The minimum encoded size of an output in bytes: the amount, the length of the address, and its
/// 20 bytes.
const OUTPUT_BYTES_MIN: usize = 22;

/// The median of the latest of these times, which begin with the newest.
fn median_time(times: impl Iterator<Item = Time>) -> Time {
    let mut times = Vec::from_iter(times.take(MEDIAN_OF));
    times.sort();
    times[times.len() / 2]
}

/// A block must be later than the median time of this many blocks before it (Bitcoin's rule).
const MEDIAN_OF: usize = 11;
