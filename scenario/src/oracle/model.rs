//! The reference ledger: all valid blocks, and the UTXOs after each. It shares only hashing and
//! encoding with the code under test.
//!
//! Whether a block is valid depends only on its content and its ancestors. Each signature is
//! verified separately, and only once.

mod eras;

use std::collections::BTreeSet;

use sha2::{Digest, Sha256};
use synod_consensus::Chain;
use synod_ledger::{
    Block, BlockId, Header, IdMap, IdSet, LedgerParams, OutPoint, OutputKind, Payment, Seal, Tx,
    TxId,
};
use synod_machine::{Bytes, wire};

use self::eras::{ModelEra, Rule};
use super::coins::{CoinHistory, Draft, ModelCoin};
use super::headers::{HeaderSummary, StakeRule, Wide};
use super::signatures::is_signed;
use super::{Oracle, stakes};

/// A valid block and the state after it.
#[derive(Debug)]
pub(super) struct ModelBlock {
    pub(super) block: Block,
    pub(super) height: u64,
    summary: HeaderSummary,
    /// The total work of the chain that ends with this block.
    pub(super) work: Wide,
    pub(super) supply: u64,
}

/// The reference ledger: all valid blocks. The genesis has the index 0.
pub(super) struct Model {
    ledger: LedgerParams,
    eras: Vec<ModelEra>,
    pub(super) chain: Bytes<8>,
    blocks: Vec<ModelBlock>,
    /// The UTXOs after each block, by the same indices.
    pub(super) coins: CoinHistory,
    /// The owners whose stakes are slashed, each with the block that does it.
    slashed: BTreeSet<(Bytes<20>, usize)>,
    index: IdMap<BlockId, usize>,
    /// By transaction: the blocks that contain it.
    blocks_with: IdMap<TxId, Vec<usize>>,
    /// Transactions with valid signatures, as hashes over the transaction and its signatures.
    signed: IdSet<Bytes<32>>,
}

/// The oracle of the violated rule, and the reason.
pub(super) type Violation = (Oracle, String);

impl Model {
    pub(super) fn new(chain: &Chain) -> Self {
        let genesis = chain.genesis();
        let block = chain.block().clone();
        let created = created_coins(coinbase_id(&block), &block.coinbase().outputs, 0, false);
        let mut coins = CoinHistory::default();
        let mut draft = coins.draft(None);
        draft.create(&coins, created);
        let supply = u64::try_from(draft.sum()).expect("the genesis has been checked");
        coins.add(draft);
        let summary = HeaderSummary::of(block.header());
        let index = IdMap::from_iter([(block.id(), 0)]);
        let genesis_block = ModelBlock { block, height: 0, summary, work: Wide::ZERO, supply };
        Self {
            ledger: genesis.ledger,
            eras: vec![ModelEra::of(chain)],
            chain: genesis.chain_id().0,
            blocks: vec![genesis_block],
            coins,
            slashed: BTreeSet::new(),
            index,
            blocks_with: IdMap::default(),
            signed: IdSet::default(),
        }
    }

    pub(super) fn find(&self, id: &BlockId) -> Option<usize> {
        self.index.get(id).copied()
    }

    pub(super) fn at(&self, index: usize) -> &ModelBlock {
        &self.blocks[index]
    }

    /// Whether the chain that ends with `tip` contains a transaction.
    pub(super) fn has(&self, tip: usize, payment: &TxId) -> bool {
        let blocks_with = self.blocks_with.get(payment).map_or(&[][..], Vec::as_slice);
        blocks_with.iter().any(|at| self.coins.is_in_chain(*at, tip))
    }

    /// The owners of stakes that were slashed in the current era, and the heights of that.
    pub(super) fn slashings(&self) -> impl Iterator<Item = (Bytes<20>, u64)> + '_ {
        let all = self.slashed.iter().map(|(owner, at)| (*owner, self.blocks[*at].block.header()));
        all.filter(|(_, it)| self.is_sealed_now(it)).map(|(owner, header)| (owner, header.height.0))
    }

    /// The number of different transactions in all blocks.
    pub(super) fn payment_count(&self) -> usize {
        self.blocks_with.len()
    }

    /// Validates a block and adds it. Returns its index, or an error if the block or its parent is
    /// not valid. A known block is not validated again.
    pub(super) fn add_block(&mut self, block: &Block) -> Result<usize, Violation> {
        let id = block.id();
        if let Some(index) = self.find(&id) {
            return Ok(index);
        }
        let header = block.header();
        let parent = self.find(&header.parent);
        let parent =
            parent.ok_or_else(|| (Oracle::Header, "its parent is not valid".to_string()))?;
        let wrong = |reason: String| (Oracle::Header, reason);
        let era = self.era_of(header).ok_or_else(|| wrong("it belongs to another chain".into()))?;
        let height = self.blocks[parent].height + 1;
        if header.height.0 != height {
            return Err(wrong(format!("the height is {}, expected {height}", header.height)));
        }
        let begins_era = header.chain != self.blocks[parent].block.header().chain;
        if !begins_era {
            self.check_header(era, parent, block.shared_header()).map_err(wrong)?;
        }
        if header.root != root_of(block) {
            return Err((Oracle::Block, "the Merkle root does not match the content".to_string()));
        }
        // Votes are added after the block has been proposed, so they do not count towards the
        // maximum size.
        let bytes = wire::encode(block).len() - votes_len(header);
        if bytes > self.ledger.block_bytes_max as usize && !begins_era {
            return Err((
                Oracle::Block,
                format!(
                    "it has {bytes} bytes, at most {} are allowed",
                    self.ledger.block_bytes_max
                ),
            ));
        }
        let AppliedBlock { coins, supply, slashed_owners } = match begins_era {
            true => self.apply_era_block(era, parent, block)?,
            false => self.apply(parent, block, height)?,
        };
        let work = self.blocks[parent].work + self.weight(block.shared_header());
        let summary = HeaderSummary::of(header);
        self.blocks.push(ModelBlock { block: block.clone(), height, summary, work, supply });
        let index = self.coins.add(coins);
        self.slashed.extend(slashed_owners.into_iter().map(|owner| (owner, index)));
        self.index.insert(id, index);
        for tx in block.payments() {
            self.blocks_with.entry(tx.digest()).or_default().push(index);
        }
        Ok(index)
    }

    /// Validates the content of a block, and computes the state after it.
    fn apply(
        &mut self,
        parent: usize,
        block: &Block,
        height: u64,
    ) -> Result<AppliedBlock, Violation> {
        let mut coins = self.coins.draft(Some(parent));
        let mut fees = 0;
        for (index, tx) in block.payments().iter().enumerate() {
            let wrong = |reason: String| (Oracle::Block, format!("transaction {index}: {reason}"));
            let fee = self.spend(&mut coins, tx, height).map_err(wrong)?;
            if !self.is_signed(tx) {
                return Err(wrong("a signature is invalid".to_string()));
            }
            coins.create(&self.coins, created_coins(tx.digest(), &tx.outputs, height, false));
            fees += fee;
        }
        let coinbase = block.coinbase();
        if coinbase.chain.0 != self.chain || coinbase.height.0 != height {
            return Err((Oracle::Block, "the coinbase belongs to another block".to_string()));
        }
        if coinbase.outputs.iter().any(|output| output.amount.0 == 0) {
            return Err((Oracle::Block, "the coinbase has an output of 0".to_string()));
        }
        let claimed =
            coinbase.outputs.iter().map(|output| u128::from(output.amount.0)).sum::<u128>();
        let subsidy = subsidy(&self.ledger, height);
        coins.create(
            &self.coins,
            created_coins(coinbase_id(block), &coinbase.outputs, height, true),
        );
        let Slashing { slashed_owners, lost, reward } =
            self.slash(parent, block, height, &mut coins)?;
        // Simulated producers always claim the full reward, so a smaller claim is wrong as well.
        if claimed != u128::from(subsidy) + u128::from(fees) + u128::from(reward) {
            let reason = format!(
                "it claims {claimed}; the subsidy is {subsidy}, the fees {fees}, the finder's \
                 share {reward}"
            );
            return Err((Oracle::Emission, reason));
        }
        let supply = self.blocks[parent].supply + subsidy + reward - lost;
        let sum = coins.sum();
        if sum != u128::from(supply) {
            return Err((
                Oracle::Emission,
                format!("the sum of all UTXOs is {sum}, expected {supply}"),
            ));
        }
        Ok(AppliedBlock { coins, supply, slashed_owners })
    }

    /// Removes the UTXOs that a transaction spends, and returns the transaction's fee.
    fn spend(&self, coins: &mut Draft, tx: &Payment, height: u64) -> Result<u64, String> {
        if tx.chain.0 != self.chain {
            return Err("it belongs to another chain".to_string());
        }
        if tx.inputs.is_empty() || tx.outputs.is_empty() {
            return Err("it has no inputs or no outputs".to_string());
        }
        let mut available: u128 = 0;
        for input in &tx.inputs {
            let coin = coins.remove(&self.coins, input.coin).ok_or_else(|| {
                format!("the UTXO {} does not exist or has been spent", input.coin)
            })?;
            if coin.is_reward && height < coin.height + self.ledger.maturity {
                return Err(format!(
                    "the UTXO {} of height {} is not mature at {height}",
                    input.coin, coin.height
                ));
            }
            if input.key.address().0 != coin.owner {
                return Err(format!("the UTXO {} has another owner", input.coin));
            }
            if coin.kind != OutputKind::Plain {
                return Err(format!("the UTXO {} is locked", input.coin));
            }
            available += u128::from(coin.amount);
        }
        if tx.outputs.iter().any(|output| output.amount.0 == 0) {
            return Err("an output is 0".to_string());
        }
        let paid: u128 = tx.outputs.iter().map(|output| u128::from(output.amount.0)).sum();
        let fee = available
            .checked_sub(paid)
            .ok_or_else(|| format!("the outputs are {paid}, but the inputs only {available}"))?;
        u64::try_from(fee).map_err(|_| "the fee is too large".to_string())
    }

    /// Slashes the stakes of the owners against whom a block has evidence.
    fn slash(
        &self,
        parent: usize,
        block: &Block,
        height: u64,
        coins: &mut Draft,
    ) -> Result<Slashing, Violation> {
        let mut slashed_owners = Vec::new();
        let mut lost_sum = 0;
        let mut reward = 0;
        for (index, evidence) in block.evidence().iter().enumerate() {
            let wrong = |reason: String| (Oracle::Block, format!("evidence {index}: {reason}"));
            let era = &self.eras[self.era_of(block.header()).expect("the header was checked")];
            let Rule::Stake(StakeRule { params, .. }) = &era.rule else {
                return Err(wrong("this chain has no proof of stake".to_string()));
            };
            let (owner, offence_height) =
                stakes::offender(params, era.id.0, evidence, height).map_err(wrong)?;
            let is_punished = self.slashed.range((owner, 0)..=(owner, parent)).any(|(_, at)| {
                self.blocks[*at].height >= offence_height && self.coins.is_in_chain(*at, parent)
            });
            if slashed_owners.contains(&owner) || is_punished {
                return Err(wrong("the owner has already been slashed for this".to_string()));
            }
            let lost = stakes::slash(&self.coins, coins, params, owner, height);
            if lost == 0 {
                return Err(wrong("the owner has no stake".to_string()));
            }
            slashed_owners.push(owner);
            lost_sum += lost;
            // The share is in 256ths.
            reward += (u128::from(lost) * u128::from(params.finder_share) / 256) as u64;
        }
        Ok(Slashing { slashed_owners, lost: lost_sum, reward })
    }

    /// Whether all signatures of a transaction are valid.
    fn is_signed(&mut self, tx: &Tx) -> bool {
        let content = Bytes(Sha256::digest(wire::encode(tx)).into());
        if self.signed.contains(&content) {
            return true;
        }
        let id = tx.digest();
        let is_valid =
            tx.inputs.iter().all(|it| is_signed(&it.key, id.0.as_slice(), &it.signature));
        if is_valid {
            self.signed.insert(content);
        }
        is_valid
    }
}

/// The UTXOs and the supply after a block, and the owners whose stakes it slashes.
struct AppliedBlock {
    coins: Draft,
    supply: u64,
    slashed_owners: Vec<Bytes<20>>,
}

/// What the evidence in a block does.
struct Slashing {
    slashed_owners: Vec<Bytes<20>>,
    /// The sum of the slashed stakes.
    lost: u64,
    /// The part of this sum that the block's producer may claim.
    reward: u64,
}

/// The number of bytes that the votes of a block take.
fn votes_len(header: &Header) -> usize {
    match &header.seal {
        Seal::Agreed { certificate } => wire::encode(certificate).len(),
        seal @ Seal::Other { .. } => wire::encode(seal).len(),
        Seal::Declared { .. } | Seal::Genesis | Seal::Stake { .. } | Seal::Work { .. } => 0,
    }
}

fn created_coins(
    tx: TxId,
    outputs: &[synod_ledger::Output],
    height: u64,
    is_reward: bool,
) -> impl Iterator<Item = (OutPoint, ModelCoin)> + '_ {
    (0..).zip(outputs).map(move |(index, output)| {
        let coin = ModelCoin {
            amount: output.amount.0,
            owner: output.to.0,
            kind: output.kind,
            height,
            is_reward,
        };
        (OutPoint { tx, index }, coin)
    })
}

fn coinbase_id(block: &Block) -> TxId {
    TxId(synod_ledger::digest("coinbase", block.coinbase()))
}

/// The subsidy of the block at a height. It is halved every [`LedgerParams::halving_interval`]
/// blocks.
fn subsidy(ledger: &LedgerParams, height: u64) -> u64 {
    let mut subsidy = ledger.subsidy.0;
    let mut earlier_blocks = height - 1;
    while earlier_blocks >= ledger.halving_interval && subsidy > 0 {
        earlier_blocks -= ledger.halving_interval;
        subsidy /= 2;
    }
    subsidy
}

/// The Merkle root: pairs are hashed from the leaves up, an odd node moves up unchanged, and the
/// root includes the number of leaves.
fn root_of(block: &Block) -> Bytes<32> {
    let hash = |parts: &[&[u8]]| -> Bytes<32> { Bytes(Sha256::digest(parts.concat()).into()) };
    let payment = |tx: &Tx| synod_ledger::digest("payment leaf", &**tx);
    let coinbase = synod_ledger::digest("coinbase leaf", block.coinbase());
    let evidence =
        block.evidence().iter().map(|evidence| synod_ledger::digest("evidence leaf", evidence));
    let payments = block.payments().iter().map(payment);
    let mut row: Vec<Bytes<32>> =
        std::iter::once(coinbase).chain(payments).chain(evidence).collect();
    let leaf_count = (row.len() as u64).to_le_bytes();
    while row.len() > 1 {
        let mut above = Vec::new();
        for pair in row.chunks(2) {
            match pair {
                // The domain tag is encoded as a string, which begins with its length.
                [left, right] => {
                    above.push(hash(&[b"\x0bmerkle node", left.as_slice(), right.as_slice()]))
                }
                _ => above.extend_from_slice(pair),
            }
        }
        row = above;
    }
    hash(&[b"\x0bmerkle root", &leaf_count, row[0].as_slice()])
}
