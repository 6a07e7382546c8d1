//! The reference ledger: all valid blocks, and the UTXOs after each. It shares only hashing and
//! encoding with the code under test.
//!
//! Whether a block is valid depends only on its content and its ancestors. Each signature is
//! verified separately, and only once.

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest, Sha256};
use synod_consensus::Chain;
use synod_ledger::{
    Block, BlockId, Engine, Header, IdMap, IdSet, LedgerParams, OutPoint, OutputKind, Payment,
    PowParams, RulesVersion, Seal, SharedHeader, Tx, TxId,
};
use synod_machine::{Bytes, wire};

use super::coins::{CoinHistory, Draft, ModelCoin};
use super::headers::{self, HeaderSummary, StakeRule, Wide};
use super::signatures::is_signed;
use super::votes::CertificateChecker;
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

/// The rule by which headers are checked.
pub(super) enum Rule {
    /// An added engine, of which there is no second implementation. If blocks are final, the first
    /// of each height.
    Added(Box<synod_consensus::Rule>, BTreeMap<u64, BlockId>),
    /// pBFT: votes of a quorum.
    Agreed(CertificateChecker),
    /// Proof of stake.
    Stake(StakeRule),
    /// Proof of work, whose hashes are only declared in a simulation.
    Work(PowParams, RulesVersion),
}

impl Rule {
    /// The number of ancestors on which the validity of a header can depend.
    fn ancestors_max(&self) -> usize {
        match self {
            Self::Added(..) | Self::Agreed(_) => 1,
            Self::Stake(StakeRule { params, .. }) => {
                headers::ancestors_max(params.retarget, params.stake_depth)
            }
            Self::Work(params, _) => headers::ancestors_max(params.retarget, 0),
        }
    }
}

/// The reference ledger: all valid blocks. The genesis has the index 0.
pub(super) struct Model {
    ledger: LedgerParams,
    rule: Rule,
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
        let rule = match &genesis.engine {
            Engine::Other(_) => Rule::Added(Box::new(chain.rule().clone()), BTreeMap::new()),
            Engine::Pbft(params) => {
                Rule::Agreed(CertificateChecker::new(params, genesis.chain_id()))
            }
            Engine::Pos(params) => Rule::Stake(StakeRule {
                params: params.clone(),
                version: genesis.version(),
                lottery: genesis.lottery(),
            }),
            Engine::Pow(params) => Rule::Work(params.clone(), genesis.version()),
        };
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
            rule,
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

    /// The owners of slashed stakes, and the heights at which they were slashed.
    pub(super) fn slashings(&self) -> impl Iterator<Item = (Bytes<20>, u64)> + '_ {
        self.slashed.iter().map(|(owner, at)| (*owner, self.blocks[*at].height))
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
        let ancestors = self.coins.chain_of(parent).take(self.rule.ancestors_max());
        let summaries: Vec<HeaderSummary> = ancestors.map(|at| self.blocks[at].summary).collect();
        let wrong = |reason: String| (Oracle::Header, reason);
        if header.chain.0 != self.chain {
            return Err(wrong("it belongs to another chain".to_string()));
        }
        let height = self.blocks[parent].height + 1;
        if header.height.0 != height {
            return Err(wrong(format!("the height is {}, expected {height}", header.height)));
        }
        match &mut self.rule {
            Rule::Added(..) => check_time(header, &summaries),
            Rule::Agreed(checker) => {
                checker.check(block.shared_header()).and_then(|()| check_time(header, &summaries))
            }
            Rule::Stake(rule) => {
                let depth = rule.params.stake_depth as usize;
                let stake = eligible_stake(&self.coins, parent, depth, header);
                headers::check_stake(rule, header, &summaries, stake)
            }
            Rule::Work(params, version) => {
                headers::check_work(params, *version, header, &summaries)
            }
        }
        .map_err(wrong)?;
        if header.root != root_of(block) {
            return Err((Oracle::Block, "the Merkle root does not match the content".to_string()));
        }
        // Votes are added after the block has been proposed, so they do not count towards the
        // maximum size.
        let bytes = wire::encode(block).len() - votes_len(header);
        if bytes > self.ledger.block_bytes_max as usize {
            return Err((
                Oracle::Block,
                format!(
                    "it has {bytes} bytes, at most {} are allowed",
                    self.ledger.block_bytes_max
                ),
            ));
        }
        let AppliedBlock { coins, supply, slashed_owners } = self.apply(parent, block, height)?;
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

    /// With pBFT, checks the certificate of a header, and that no other block at the same height
    /// has a certificate. The nodes may have different certificates for the same block, so each
    /// node's certificate is checked.
    pub(super) fn check_certificate(&mut self, header: &SharedHeader) -> Result<(), Violation> {
        match &mut self.rule {
            Rule::Agreed(checker) => {
                checker.check(header).map_err(|reason| (Oracle::Header, reason))?;
                checker.check_no_conflict(header).map_err(|reason| (Oracle::Agreement, reason))
            }
            Rule::Added(rule, decided) if rule.about().is_final() => {
                let is_first =
                    *decided.entry(header.height.0).or_insert(header.id()) == header.id();
                is_first.then_some(()).ok_or((
                    Oracle::Agreement,
                    format!("two blocks are final at height {}", header.height),
                ))
            }
            Rule::Added(..) | Rule::Stake(..) | Rule::Work(..) => Ok(()),
        }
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
            let Rule::Stake(StakeRule { params, .. }) = &self.rule else {
                return Err(wrong("this chain has no proof of stake".to_string()));
            };
            let (owner, offence_height) =
                stakes::offender(params, self.chain, evidence, height).map_err(wrong)?;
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

impl Model {
    /// The work that a header adds to its chain.
    pub(super) fn weight(&self, header: &SharedHeader) -> Wide {
        match (&header.seal, &self.rule) {
            (Seal::Other { .. }, Rule::Added(rule, _)) => Wide::from(rule.weight(header)),
            (Seal::Agreed { .. }, _) => Wide::from(1),
            (Seal::Declared { target, .. } | Seal::Work { target, .. }, _) => {
                headers::work(target.0)
            }
            (Seal::Genesis | Seal::Other { .. }, _) => Wide::ZERO,
            (Seal::Stake { difficulty, .. }, _) => Wide::from(*difficulty),
        }
    }
}

/// Checks that a header is later than its parent, the first header of `chain`.
fn check_time(header: &Header, chain: &[HeaderSummary]) -> Result<(), String> {
    if header.time > chain[0].time {
        Ok(())
    } else {
        Err(format!("the time {} is not after the parent's", header.time))
    }
}

/// The number of bytes that the votes of a block take.
fn votes_len(header: &Header) -> usize {
    match &header.seal {
        Seal::Agreed { certificate } => wire::encode(certificate).len(),
        seal @ Seal::Other { .. } => wire::encode(seal).len(),
        Seal::Declared { .. } | Seal::Genesis | Seal::Stake { .. } | Seal::Work { .. } => 0,
    }
}

/// The eligible stake of a header's producer: the smallest of its stakes after the parent and after
/// each of the `depth` blocks before the parent.
fn eligible_stake(coins: &CoinHistory, parent: usize, depth: usize, header: &Header) -> u64 {
    let Seal::Stake { key, .. } = &header.seal else { return 0 };
    let owner = key.address().0;
    coins.chain_of(parent).take(depth + 1).map(|at| coins.stake(at, owner)).min().unwrap_or(0)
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
