//! The rule of each era, by which the reference ledger checks and weighs headers. Nodes trust the
//! headers of past eras; here they still have to meet their own era's rule.

use std::collections::BTreeMap;

use synod_consensus::Chain;
use synod_ledger::{
    Block, BlockId, ChainId, Engine, EraEntry, Header, Output, PowParams, RulesVersion, Seal,
    SharedHeader,
};

use super::{AppliedBlock, Model, Violation, coinbase_id, created_coins};
use crate::oracle::Oracle;
use crate::oracle::headers::{self, HeaderSummary, StakeRule, Wide};
use crate::oracle::votes::CertificateChecker;

/// An era of the reference ledger.
pub(super) struct ModelEra {
    /// What its headers have as their chain.
    pub(super) id: ChainId,
    pub(super) rule: Rule,
    /// What the genesis says of it, unless it is the first.
    entry: Option<EraEntry>,
    has_finality: bool,
    is_final_at_once: bool,
}

impl ModelEra {
    /// The current era of a chain.
    pub(super) fn of(chain: &Chain) -> Self {
        let genesis = chain.genesis();
        let id = genesis.era_id();
        let rule = match &genesis.engine {
            Engine::Other(_) => Rule::Added(Box::new(chain.rule().clone()), BTreeMap::new()),
            Engine::Pbft(params) => Rule::Agreed(CertificateChecker::new(params, id)),
            Engine::Pos(params) => Rule::Stake(StakeRule {
                params: params.clone(),
                version: genesis.version(),
                lottery: genesis.lottery(),
            }),
            Engine::Pow(params) => Rule::Work(params.clone(), genesis.version()),
        };
        Self {
            id,
            rule,
            entry: genesis.era().map(|era| EraEntry::clone(era)),
            has_finality: chain.has_finality(),
            is_final_at_once: chain.about().is_final(),
        }
    }

    /// The height of its first block.
    fn height(&self) -> u64 {
        self.entry.as_ref().map_or(0, |entry| entry.terminal_height.0 + 1)
    }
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

impl Model {
    pub(crate) fn begin_era(&mut self, chain: &Chain) {
        self.eras.push(ModelEra::of(chain));
    }

    pub(crate) const fn switch_count(&self) -> usize {
        self.eras.len() - 1
    }

    /// Whether the current engine makes blocks final.
    pub(crate) fn has_finality(&self) -> bool {
        self.current().has_finality
    }

    /// Whether the engine of a header's era decides each block.
    pub(crate) fn is_final_at_once(&self, header: &Header) -> bool {
        self.era_of(header).is_some_and(|era| self.eras[era].is_final_at_once)
    }

    /// Whether a header is of the current era, and not its first.
    pub(crate) fn is_sealed_now(&self, header: &Header) -> bool {
        header.chain == self.current().id && header.height.0 != self.current().height()
    }

    /// The work that a header adds to its chain. An era's first block outweighs all before it.
    pub(crate) fn weight(&self, header: &SharedHeader) -> Wide {
        match (&header.seal, &self.current().rule) {
            (Seal::Other { .. }, Rule::Added(rule, _)) if self.is_sealed_now(header) => {
                Wide::from(rule.weight(header))
            }
            (Seal::Agreed { .. }, _) => Wide::from(1),
            (Seal::Declared { target, .. } | Seal::Work { target, .. }, _) => {
                headers::work(target.0)
            }
            (Seal::Genesis, _) => Wide::from(1) << 192,
            (Seal::Other { .. }, _) => Wide::ZERO,
            (Seal::Stake { difficulty, .. }, _) => Wide::from(*difficulty),
        }
    }

    /// With pBFT, checks the certificate of a header, and that no other block at the same height
    /// has a certificate. The nodes may have different certificates for the same block, so each
    /// node's certificate is checked.
    pub(crate) fn check_certificate(&mut self, header: &SharedHeader) -> Result<(), Violation> {
        if self.era_of(header).is_some() && !self.is_sealed_now(header) {
            return Ok(());
        }
        let current = self.switch_count();
        match &mut self.eras[current].rule {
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

    /// The index of a header's era.
    pub(super) fn era_of(&self, header: &Header) -> Option<usize> {
        self.eras.iter().rposition(|era| era.id == header.chain)
    }

    /// Checks a header of the same era as its parent.
    pub(super) fn check_header(
        &mut self,
        era: usize,
        parent: usize,
        header: &SharedHeader,
    ) -> Result<(), String> {
        let is_past = era < self.switch_count();
        let first = self.eras[era].height();
        let in_era = (header.height.0 - first) as usize;
        let rule = &mut self.eras[era].rule;
        let ancestors = || self.coins.chain_of(parent).take(in_era);
        let summaries = ancestors().take(rule.ancestors_max()).map(|at| self.blocks[at].summary);
        let summaries: Vec<HeaderSummary> = summaries.collect();
        match rule {
            Rule::Agreed(checker) if !is_past => {
                checker.check(header).and_then(|()| check_time(header, &summaries))
            }
            // Nodes drop the certificates of past eras.
            Rule::Added(..) | Rule::Agreed(_) => check_time(header, &summaries),
            Rule::Stake(rule) => {
                // The eligible stake is the smallest after the parent and the blocks before it.
                let owner = header.seal.staker().map(|key| key.address().0);
                let recent = ancestors().take(rule.params.stake_depth as usize + 1);
                let stake = recent.filter_map(|at| Some(self.coins.stake(at, owner?))).min();
                headers::check_stake(rule, header, &summaries, first, stake.unwrap_or(0))
            }
            Rule::Work(params, version) => {
                headers::check_work(params, *version, header, &summaries)
            }
        }
    }

    /// Checks the first block of an era, which creates the era's stakes and changes nothing else.
    pub(super) fn apply_era_block(
        &self,
        era: usize,
        parent: usize,
        block: &Block,
    ) -> Result<AppliedBlock, Violation> {
        let header = block.header();
        let entry = self.eras[era].entry.as_ref().filter(|entry| entry.terminal == header.parent);
        let Some(entry) = entry.filter(|_| header.seal == Seal::Genesis) else {
            return Err((Oracle::Header, "its parent belongs to another era".to_string()));
        };
        let stakes = entry.stakes.iter().map(|stake| Output::stake(stake.amount, stake.address));
        let stakes = Vec::from_iter(stakes);
        let has_content = !block.payments().is_empty() || !block.evidence().is_empty();
        if has_content || block.coinbase().outputs != stakes {
            return Err((Oracle::Emission, "it has other content than its era's stakes".into()));
        }
        let mut coins = self.coins.draft(Some(parent));
        let created = created_coins(coinbase_id(block), &stakes, header.height.0, false);
        coins.create(&self.coins, created);
        let staked: u64 = stakes.iter().map(|stake| stake.amount.0).sum();
        let supply = self.blocks[parent].supply + staked;
        Ok(AppliedBlock { coins, supply, slashed_owners: Vec::new() })
    }

    fn current(&self) -> &ModelEra {
        &self.eras[self.switch_count()]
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
