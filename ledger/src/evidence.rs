//! Evidence of double signing: two conflicting headers signed with the same key of a proof-of-stake
//! producer.
//!
//! An honest producer signs at most one header for each height and for each second, on any branch,
//! and stores the header before sending it. Two headers with valid signatures of one key, different
//! content, and the same height or the same second are therefore proof of double signing. The proof
//! needs neither a state nor a branch.
//!
//! The reward goes to the producer of the block that includes the evidence, and not to the node
//! that found the evidence. An address in the evidence would not help that node: the two headers
//! are public, and a producer could replace the address with its own. Ethereum pays the proposer
//! for the same reason (consensus specification, `slash_validator`). A producer that includes
//! evidence against itself gets the reward back and loses the rest of its stake.

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Reject};

use crate::{ChainId, Header, Height, PublicKey, Seal, digest};

/// The maximum number of pieces of evidence in one block. Verifying each takes two signature
/// checks.
pub const EVIDENCE_MAX: usize = 4;

/// Evidence of double signing: two conflicting headers signed with the same key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The header with the smaller signed digest ([`Header::stake_digest`]).
    pub first: Header,
    /// The other header.
    pub second: Header,
}

/// Why evidence is not valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EvidenceError {
    /// A header belongs to another chain.
    #[error("evidence for chain {got}, but this is chain {expected}")]
    Chain {
        /// The id of this chain.
        expected: ChainId,
        /// The chain in the header.
        got: ChainId,
    },
    /// A header is above the block with the evidence. The evidence is valid in a later block.
    #[error(
        "the double signing is at height {got}, above the block with the evidence at {expected}"
    )]
    Early {
        /// The height of the block with the evidence.
        expected: Height,
        /// The height of the double signing.
        got: Height,
    },
    /// The headers are so old that the stake behind them may be spendable already.
    #[error("evidence of double signing at height {got} expired after height {expected}")]
    Expired {
        /// The last height at which a block could include the evidence.
        expected: Height,
        /// The height of the double signing.
        got: Height,
    },
    /// The headers are equal, do not conflict, have different keys, or are in the wrong order.
    #[error(
        "the headers are no evidence of double signing: they do not conflict or are in the wrong \
         order"
    )]
    Form,
    /// The key has no stake that could be slashed.
    #[error("the key has no stake to slash")]
    NoStake,
    /// The chain does not slash stakes.
    #[error("slashing is off on this chain")]
    Off,
    /// A header has an invalid signature.
    #[error("a header has an invalid signature")]
    Signature,
    /// The key was slashed at or after the height of this double signing.
    #[error("the key was already slashed for this or a later double signing, at height {got}")]
    Used {
        /// The height at which the key was slashed.
        got: Height,
    },
}

impl EvidenceError {
    /// Returns the reason with which a node that sent the evidence is rejected.
    pub const fn reason(&self) -> Reject {
        match self {
            Self::Off => Reject::BlockEvidenceOff,
            Self::Chain { .. }
            | Self::Early { .. }
            | Self::Expired { .. }
            | Self::Form
            | Self::NoStake
            | Self::Signature
            | Self::Used { .. } => Reject::BlockEvidence,
        }
    }
}

impl Evidence {
    /// Creates evidence from two headers in any order. Checks nothing.
    pub fn new(one: Header, other: Header) -> Self {
        if one.stake_digest() <= other.stake_digest() {
            Self { first: one, second: other }
        } else {
            Self { first: other, second: one }
        }
    }

    /// Returns the key that signed the first header, if that is a proof-of-stake header.
    pub const fn key(&self) -> Option<PublicKey> {
        self.first.seal.staker()
    }

    /// Returns the height of the double signing: the greater height of the two headers.
    pub fn height(&self) -> Height {
        self.first.height.max(self.second.height)
    }

    /// Returns the Merkle leaf.
    pub fn leaf(&self) -> Bytes<32> {
        digest("evidence leaf", self)
    }

    /// Returns the key that signed twice, if the evidence is valid on this chain. Does not check
    /// whether the key has stake.
    pub fn check(&self, chain: ChainId) -> Result<PublicKey, EvidenceError> {
        for header in [&self.first, &self.second] {
            if header.chain != chain {
                return Err(EvidenceError::Chain { expected: chain, got: header.chain });
            }
        }
        let Seal::Stake { key, .. } = self.first.seal else { return Err(EvidenceError::Form) };
        let Seal::Stake { key: other, .. } = self.second.seal else {
            return Err(EvidenceError::Form);
        };
        let agree = self.first.height == self.second.height || self.first.time == self.second.time;
        // Digests are compared instead of ids, because they are what was signed.
        if key != other || !agree || self.first.stake_digest() >= self.second.stake_digest() {
            return Err(EvidenceError::Form);
        }
        if self.first.is_signed() && self.second.is_signed() {
            Ok(key)
        } else {
            Err(EvidenceError::Signature)
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Time;

    use super::*;
    use crate::Signature;
    use crate::testing::{chain, header, key};

    fn chain_id() -> ChainId {
        chain().0.chain
    }

    /// Returns a header signed by `user`. `content` tells apart headers with the same height and
    /// time.
    fn signed(user: u8, height: u64, second: u64, content: u8) -> Header {
        let (rules, state) = chain();
        let seal =
            Seal::Stake { key: key(user).public(), difficulty: 1, signature: Signature::NONE };
        let time = Time::from_secs(second);
        let root = Bytes([content; 32]);
        Header { height: Height(height), time, root, seal, ..header(&rules, &state) }
            .signed(&key(user))
    }

    fn check(one: Header, other: Header) -> Result<PublicKey, EvidenceError> {
        Evidence::new(one, other).check(chain_id())
    }

    #[test]
    fn two_headers_with_the_same_key_and_the_same_height_or_second_are_double_signing() {
        let one = signed(1, 5, 50, 1);
        for other in
            [signed(1, 5, 50, 2), signed(1, 5, 51, 1), signed(1, 6, 50, 1), signed(1, 5, 3, 9)]
        {
            assert_eq!(check(one.clone(), other.clone()), Ok(key(1).public()));
            assert_eq!(
                Evidence::new(one.clone(), other.clone()),
                Evidence::new(other, one.clone())
            );
        }
        assert_eq!(Evidence::new(one, signed(1, 6, 50, 1)).height(), Height(6));
    }

    #[test]
    fn headers_that_do_not_conflict_or_are_in_the_wrong_order_are_no_evidence() {
        let one = signed(1, 5, 50, 1);
        for other in [one.clone(), signed(1, 6, 51, 2), signed(1, 4, 51, 2), signed(2, 5, 50, 2)] {
            assert_eq!(check(one.clone(), other), Err(EvidenceError::Form));
        }
        let genesis = Header { seal: Seal::Genesis, ..signed(1, 5, 50, 2) };
        assert_eq!(check(one.clone(), genesis.clone()), Err(EvidenceError::Form));
        assert_eq!(check(genesis.clone(), genesis), Err(EvidenceError::Form));
        let ordered = Evidence::new(one, signed(1, 5, 50, 2));
        let swapped = Evidence { first: ordered.second, second: ordered.first };
        assert_eq!(
            swapped.check(chain_id()),
            Err(EvidenceError::Form),
            "headers in the wrong order must be rejected"
        );
    }

    #[test]
    fn evidence_against_a_key_requires_two_valid_signatures_of_that_key() {
        let one = signed(1, 5, 50, 1);
        let forged = Header { root: Bytes([2; 32]), ..one.clone() };
        assert_eq!(check(one.clone(), forged), Err(EvidenceError::Signature));
        let Seal::Stake { key, difficulty, mut signature } = one.seal.clone() else {
            panic!("the header must have a proof-of-stake seal")
        };
        signature.0.0[5] ^= 1;
        let tampered = Header { seal: Seal::Stake { key, difficulty, signature }, ..one.clone() };
        assert_ne!(tampered.id(), one.id());
        assert_eq!(
            check(one.clone(), tampered),
            Err(EvidenceError::Form),
            "the signed contents must differ"
        );
        let got = ChainId(Bytes([9; 8]));
        let elsewhere = Header { chain: got, ..signed(1, 5, 50, 2) };
        assert_eq!(check(one, elsewhere), Err(EvidenceError::Chain { expected: chain_id(), got }));
    }
}
