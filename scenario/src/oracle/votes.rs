//! A second implementation of the certificate check: each signature is verified separately, and the
//! size of a quorum is computed from its definition. Only the digest that validators sign is shared
//! with the code under test.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use synod_ledger::{
    BlockId, Certificate, ChainId, PbftParams, PublicKey, Seal, SharedHeader, Signature,
    commit_digest,
};
use synod_machine::wire;

use super::signatures::is_signed;

/// Checks the certificates of one chain, and remembers valid votes.
pub(super) struct CertificateChecker {
    keys: Vec<PublicKey>,
    quorum: usize,
    chain: ChainId,
    valid_votes: BTreeSet<Vote>,
    /// By height: the first certified block that was checked, and its certificate.
    first_certified: BTreeMap<u64, (BlockId, Certificate)>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Vote {
    validator: u8,
    view: u64,
    height: u64,
    block: BlockId,
    signature: Signature,
}

impl CertificateChecker {
    pub(super) fn new(params: &PbftParams, chain: ChainId) -> Self {
        let keys: Vec<PublicKey> = params.validators.iter().map(|it| it.key).collect();
        let quorum = quorum(keys.len());
        Self { keys, quorum, chain, valid_votes: BTreeSet::new(), first_certified: BTreeMap::new() }
    }

    /// Checks the certificate of a header.
    pub(super) fn check(&mut self, header: &SharedHeader) -> Result<(), String> {
        let Seal::Agreed { certificate } = &header.seal else {
            return Err(format!("a seal of the wrong kind: {:?}", header.seal));
        };
        let view = certificate.view();
        let height = header.height;
        let id = header.id();
        let message = commit_digest(self.chain, view, height, id);
        let mut voters = BTreeSet::new();
        for (validator, signature) in certificate.votes() {
            let vote = Vote {
                validator: *validator,
                view,
                height: height.0,
                block: id,
                signature: *signature,
            };
            if !self.valid_votes.contains(&vote) {
                let key = self
                    .keys
                    .get(usize::from(*validator))
                    .ok_or_else(|| format!("there is no validator {validator}"))?;
                if !is_signed(key, message.as_slice(), signature) {
                    return Err(format!("the signature of validator {validator} is invalid"));
                }
                self.valid_votes.insert(vote);
            }
            voters.insert(*validator);
        }
        if voters.len() < self.quorum {
            return Err(format!(
                "{} validators voted, expected at least {}",
                voters.len(),
                self.quorum
            ));
        }
        Ok(())
    }

    /// Checks that no other block at the header's height has a certificate. The error contains both
    /// certificates. Call [`Self::check`] first: this method trusts the header's certificate.
    pub(super) fn check_no_conflict(&mut self, header: &SharedHeader) -> Result<(), String> {
        let Seal::Agreed { certificate } = &header.seal else { return Ok(()) };
        let id = header.id();
        let (first_id, first_certificate) = self
            .first_certified
            .entry(header.height.0)
            .or_insert_with(|| (id, certificate.clone()));
        if *first_id == id {
            return Ok(());
        }
        let first = CertifiedBlock(*first_id, first_certificate);
        let second = CertifiedBlock(id, certificate);
        Err(format!("two blocks are agreed on at height {}: {first}; and {second}", header.height))
    }
}

/// Formats a block with the voters of its certificate and its encoded bytes.
struct CertifiedBlock<'a>(BlockId, &'a Certificate);

impl fmt::Display for CertifiedBlock<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(id, certificate) = self;
        let voters: Vec<u8> = certificate.votes().iter().map(|(validator, _)| *validator).collect();
        write!(f, "{id} by {voters:?} in view {}, certificate ", certificate.view())?;
        wire::encode(*certificate).iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// The size of a quorum: the smallest for which any two quorums share more validators than may be
/// faulty (Castro and Liskov, OSDI '99, section 3).
pub(crate) fn quorum(validators: usize) -> usize {
    let faulty_max = faulty_max(validators);
    (1..=validators).find(|quorum| 2 * quorum > validators + faulty_max).unwrap_or(validators)
}

/// The maximum number of validators that may be faulty: the largest f for which there are more than
/// 3f validators.
pub(crate) fn faulty_max(validators: usize) -> usize {
    (0..validators).take_while(|faulty_max| 3 * faulty_max < validators).last().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use synod_ledger::{Engine, Header, Height, Validator};
    use synod_machine::{Bytes, PeerId, Time};

    use super::*;
    use crate::keys::signer;

    const CHAIN: ChainId = ChainId(Bytes([3; 8]));

    fn checker(validators: u32) -> CertificateChecker {
        let validator =
            |peer| Validator { name: format!("peer{peer}"), key: signer(PeerId(peer)).public() };
        let engine: Engine = toml::from_str("name = 'pbft'\nvalidators = []")
            .expect("the other parameters have defaults");
        let Engine::Pbft(params) = engine else { panic!("the configuration names pBFT") };
        let validators = (0..validators).map(validator).collect();
        CertificateChecker::new(&PbftParams { validators, ..params }, CHAIN)
    }

    /// A header whose certificate names `view`, while its voters signed for `signed_view`.
    fn header(root: u8, voters: &[u8], view: u64, signed_view: u64) -> SharedHeader {
        let seal = Seal::Agreed { certificate: Certificate::none() };
        let parent = BlockId(Bytes([1; 32]));
        let root = Bytes([root; 32]);
        let header = Header { chain: CHAIN, parent, height: Height(5), time: Time(9), root, seal };
        let message = commit_digest(CHAIN, signed_view, header.height, header.id());
        let vote = |validator: &u8| {
            (*validator, signer(PeerId(u32::from(*validator))).sign(message.as_slice()))
        };
        let certificate = Certificate::new(view, voters.iter().map(vote).collect());
        Header { seal: Seal::Agreed { certificate }, ..header }.into()
    }

    #[test]
    fn a_certificate_needs_a_quorum_of_different_validators_in_one_view() {
        let mut checker = checker(4);
        assert_eq!(checker.check(&header(1, &[0, 2, 3], 1, 1)), Ok(()));
        let too_few = Err("2 validators voted, expected at least 3".to_string());
        assert_eq!(checker.check(&header(1, &[0, 2], 1, 1)), too_few);
        assert_eq!(checker.check(&header(1, &[0, 2, 2], 1, 1)), too_few);
        let other_view = checker.check(&header(1, &[0, 1, 2], 1, 2));
        assert_eq!(other_view, Err("the signature of validator 0 is invalid".to_string()));
        assert_eq!(
            checker.check(&header(1, &[0, 1, 4], 1, 1)),
            Err("there is no validator 4".to_string())
        );
    }

    #[test]
    fn certificates_conflict_if_they_are_for_different_blocks_at_one_height() {
        let mut checker = checker(4);
        assert_eq!(checker.check_no_conflict(&header(1, &[0, 2, 3], 0, 0)), Ok(()));
        let same_block = checker.check_no_conflict(&header(1, &[0, 1, 2], 1, 1));
        assert_eq!(same_block, Ok(()), "a block may have two certificates");
        let error = checker
            .check_no_conflict(&header(2, &[0, 1, 2], 0, 0))
            .expect_err("another block is certified");
        assert!(error.starts_with("two blocks are agreed on at height 5: "), "{error}");
        assert!(error.contains(" by [0, 2, 3] in view 0, certificate 0003"), "{error}");
        assert!(error.contains(" by [0, 1, 2] in view 0, certificate 0003"), "{error}");
    }

    #[test]
    fn quorums_have_the_sizes_of_the_paper() {
        let sizes = |validators: usize| (faulty_max(validators), quorum(validators));
        assert_eq!(
            [4, 5, 6, 7, 8, 10, 31, 64].map(sizes),
            [(1, 3), (1, 4), (1, 4), (2, 5), (2, 6), (3, 7), (10, 21), (21, 43)]
        );
    }
}
