//! Says what a header's seal shows under the rules of its era. It checks nothing, because the
//! replica has done that.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use synod_consensus::engine::{Stakes, ValidatorId};
use synod_consensus::{Chain, PowRule, Rule};
use synod_ledger::{
    Address, Amount, BlockTree, Certificate, ChainId, Header, Seal, U256, stake_draw,
    stake_threshold,
};

use super::types::{SealProof, StakeDraw, Validity, Voter};

/// The rules of eras by their numbers. Deriving those of an earlier era takes as long as reading
/// the genesis, so it is done once, and not on the protocol thread.
#[derive(Default)]
pub(super) struct EraCache(Mutex<BTreeMap<u32, Arc<EraRules>>>);

impl EraCache {
    pub(super) fn get(&self, chain: &Chain, era: ChainId) -> Arc<EraRules> {
        let mut eras = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let entry = eras.entry(chain.genesis().era_number_of(era));
        entry.or_insert_with(|| Arc::new(EraRules::new(chain, era))).clone()
    }
}

/// What it takes to read the seals of one era.
pub(super) struct EraRules {
    number: u32,
    engine: String,
    validators: Vec<String>,
    /// `None` if this program lacks the engine, which it needs only for the current era.
    derived: Option<EngineRules>,
}

struct EngineRules {
    rule: Rule,
    stakes: Stakes,
    quorum: u64,
}

impl EraRules {
    fn new(chain: &Chain, era: ChainId) -> Self {
        let genesis = chain.genesis();
        let number = genesis.era_number_of(era);
        let engine = genesis.engine_of(era);
        let derive = |chain: &Chain| EngineRules {
            rule: chain.rule().clone(),
            stakes: chain.stakes(),
            quorum: if engine.validators().is_empty() { 0 } else { chain.quorum_stake() },
        };
        let derived = if era == chain.era_id() {
            Some(derive(chain))
        } else {
            Chain::real(genesis.until_era(number)).ok().as_deref().map(derive)
        };
        let validators = engine.validators().iter().map(|validator| validator.name.clone());
        Self {
            number,
            engine: engine.as_str().to_owned(),
            validators: validators.collect(),
            derived,
        }
    }

    /// Describes the seal of a header of this era, which must be in the tree.
    pub(super) fn validity(&self, tree: &BlockTree, header: &Header) -> Validity {
        let proof = match &header.seal {
            Seal::Agreed { certificate } => self.votes(certificate, Some(certificate.view())),
            Seal::Declared { target, .. } | Seal::Work { target, .. } => SealProof::Work {
                target: format!("{:064x}", target.to_target().unwrap_or_default()),
                nonce: header.seal.nonce().to_string(),
                expected_hashes: PowRule::weight(header).to_string(),
            },
            Seal::Genesis => SealProof::Genesis,
            Seal::Other { certificate, .. } => {
                self.votes(certificate, Some(certificate.view()).filter(|view| *view > 0))
            }
            Seal::Stake { key, difficulty, .. } => SealProof::Stake {
                staker: key.address(),
                second: header.time.as_secs(),
                difficulty: difficulty.to_string(),
                draw: self.draw(tree, header, key.address(), *difficulty),
            },
        };
        Validity { engine: self.engine.clone(), era: self.number, proof }
    }

    fn draw(
        &self,
        tree: &BlockTree,
        header: &Header,
        staker: Address,
        difficulty: u64,
    ) -> Option<StakeDraw> {
        let seed = self.derived.as_ref()?.rule.seed_after(tree, &header.parent);
        let kernel = stake_draw(&seed, &staker, header.time.as_secs());
        let stake_min = winning_stake_min(kernel, difficulty).to_string();
        Some(StakeDraw { seed, kernel: format!("{kernel:064x}"), stake_min })
    }

    fn votes(&self, certificate: &Certificate, view: Option<u64>) -> SealProof {
        let rules = self.derived.as_ref();
        let has_voted = |id: &ValidatorId| certificate.votes().iter().any(|(by, _)| *by == id.0);
        let ids = (0..=u8::MAX).map(ValidatorId);
        let stakes = rules.map(|rules| &rules.stakes).filter(|stakes| !stakes.are_equal());
        let voters = ids.clone().zip(&self.validators).map(|(id, name)| Voter {
            name: name.clone(),
            voted: has_voted(&id),
            stake: stakes.map(|stakes| stakes.of(id).to_string()),
        });
        let is_quorum = match rules {
            Some(rules) => rules.stakes.sum(ids.filter(has_voted)) >= rules.quorum.max(1),
            None => certificate.votes().len() > 1,
        };
        if !is_quorum {
            let signers = voters.filter(|voter| voter.voted).map(|voter| voter.name);
            return SealProof::Signed { signers: signers.collect() };
        }
        let quorum = rules.map(|rules| rules.quorum.to_string());
        SealProof::Votes { view, validators: voters.collect(), quorum }
    }
}

/// The least stake that wins with this kernel, found by bisection over the ledger's own rule.
fn winning_stake_min(kernel: U256, difficulty: u64) -> u64 {
    let mut losing = 0;
    let mut winning = difficulty;
    while winning - losing > 1 {
        let stake = u64::midpoint(losing, winning);
        if stake_threshold(Amount(stake), difficulty).is_some_and(|threshold| kernel <= threshold) {
            winning = stake;
        } else {
            losing = stake;
        }
    }
    winning
}

#[cfg(test)]
mod tests {
    use synod_ledger::Signature;

    use super::*;
    use crate::testing::chain;

    #[test]
    fn the_least_winning_stake_is_exact() {
        let half = U256::from(1) << 255;
        for (kernel, stake) in
            [(U256::ZERO, 1), (half, 50), (half + U256::from(1), 51), (U256::MAX, 100)]
        {
            assert_eq!(winning_stake_min(kernel, 100), stake, "{kernel:x}");
        }
    }

    #[test]
    fn signatures_are_votes_if_their_stakes_are_a_quorum() {
        let stakes = Stakes::new(&[1, 1, 4]).expect("valid stakes");
        let rules = EraRules {
            number: 1,
            engine: "test".to_owned(),
            validators: ["a", "b", "c"].map(String::from).into(),
            derived: Some(EngineRules { rule: chain().rule().clone(), stakes, quorum: 5 }),
        };
        let proof = |signers: [u8; 2]| {
            let certificate = Certificate::new(0, signers.map(|by| (by, Signature::NONE)).into());
            serde_json::to_value(rules.votes(&certificate, None)).expect("JSON")
        };
        assert_eq!(proof([0, 1]), serde_json::json!({ "kind": "signed", "signers": ["a", "b"] }));
        let votes = serde_json::json!({ "kind": "votes", "quorum": "5", "validators": [
            { "name": "a", "voted": true, "stake": "1" },
            { "name": "b", "voted": false, "stake": "1" },
            { "name": "c", "voted": true, "stake": "4" },
        ]});
        assert_eq!(proof([0, 2]), votes);
    }
}
