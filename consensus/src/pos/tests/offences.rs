//! Tests of double signing: wallets that sign on several branches are detected, and honest wallets
//! are never accused.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use synod_ledger::{BlockNode, Evidence};
use synod_machine::{Bytes, Rng};

use super::*;

/// A header on `parent` with the time `second`, signed by a wallet. `content` tells apart headers
/// that are otherwise equal.
fn header(pos: &PosRule, parent: &Header, wallet: u8, second: u64, content: u8) -> Header {
    let seal = pos.unsigned_seal(&key(wallet), 1);
    let height = parent.height.next();
    let root = Bytes([content; 32]);
    let header = Header {
        parent: parent.id(),
        height,
        time: Time::from_secs(second),
        root,
        seal,
        ..parent.clone()
    };
    header.signed(&key(wallet))
}

/// A block tree that grows at random, with many branches.
struct RandomTree {
    pos: PosRule,
    tree: BlockTree,
    rng: Rng,
    /// The greatest height and latest second that each wallet has signed.
    signed: BTreeMap<u8, LastSigned>,
}

impl RandomTree {
    fn new(seed: u64) -> Self {
        let pos = PosRule::new(
            PosParams { difficulty: 1, ..params(Retarget::Off) },
            synod_ledger::RulesVersion::FIRST,
        );
        let tree = BlockTree::new(genesis().block().header().clone(), U256::ZERO);
        Self { pos, tree, rng: Rng::new(seed, 0, "offences"), signed: BTreeMap::new() }
    }

    /// A random wallet, and a header that it could make on one of the last six blocks.
    fn draw(&mut self) -> (u8, Header) {
        let wallet = 1 + self.rng.below(6) as u8;
        let ids: Vec<BlockId> = self.tree.iter().map(BlockNode::id).collect();
        let ago = self.rng.below(6).min(ids.len() as u64 - 1) as usize;
        let parent = self
            .tree
            .get(&ids[ids.len() - 1 - ago])
            .expect("the block is in the tree")
            .header()
            .clone();
        let second = parent.time.as_secs() + 1 + self.rng.below(5);
        let content = self.rng.below(256) as u8;
        (wallet, header(&self.pos, &parent, wallet, second, content))
    }

    /// Adds a header. Returns evidence if the header conflicts with an earlier one.
    fn insert(&mut self, header: Header) -> Option<Evidence> {
        let evidence = self.pos.find_offence(&self.tree, &header);
        let weight = PosRule::weight(&header);
        let _ = self.tree.insert(header, weight);
        evidence
    }
}

#[test]
fn only_the_wallet_that_signs_on_every_branch_is_accused() {
    let mut seeds_with_evidence = 0;
    for seed in 0..30 {
        let mut random = RandomTree::new(seed);
        let mut found = Vec::new();
        for _ in 0..100 {
            let (wallet, header) = random.draw();
            let signed = random.signed.entry(wallet).or_default();
            // Wallet 6 signs everything.
            if wallet != 6 && !signed.allows(header.height, header.time.as_secs()) {
                continue;
            }
            *signed = LastSigned { height: header.height, second: header.time.as_secs() };
            let others: Vec<Header> =
                random.tree.iter().skip(1).map(|node| node.header().clone()).collect();
            let is_evidence = |other: &Header| {
                Evidence::new(other.clone(), header.clone()).check(header.chain).is_ok()
            };
            let expected = others.iter().any(is_evidence);
            let evidence = random.insert(header);
            assert_eq!(evidence.is_some(), expected, "seed {seed}");
            found.extend(evidence);
        }
        seeds_with_evidence += usize::from(!found.is_empty());
        for evidence in found {
            assert_eq!(
                evidence.check(random.tree.genesis().header().chain),
                Ok(key(6).public()),
                "seed {seed}"
            );
        }
    }
    assert!(seeds_with_evidence > 25, "only {seeds_with_evidence} of 30 seeds had evidence");
}
