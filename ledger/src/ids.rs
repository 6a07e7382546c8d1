//! Identifiers of chains, blocks and transactions, and block heights.
//!
//! Every identifier is a hash, so equal identifiers mean equal content. The hash covers everything
//! except signatures of the identifier itself.

use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize, Serializer};
use synod_machine::{Bytes, ParseBytesError};

use crate::bundling::PAYMENT_ID_NAME;

/// The identifier of a chain: the first eight bytes of its genesis's digest.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct ChainId(pub Bytes<8>);

/// The identifier of a block: the SHA-256 hash of its header's preimage
/// ([`Header::preimage`](crate::Header::preimage)).
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct BlockId(pub Bytes<32>);

/// The identifier of a transaction or coinbase: the digest of all its fields except the signatures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(transparent)]
pub struct TxId(pub Bytes<32>);

/// A block's height: the number of blocks before it in its chain. The genesis block has height
/// zero.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Height(pub u64);

impl Height {
    /// The height of the genesis block.
    pub const GENESIS: Self = Self(0);

    /// Returns the next height. Saturates at `u64::MAX`.
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl Serialize for TxId {
    #[inline]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(PAYMENT_ID_NAME, &self.0)
    }
}

impl fmt::Display for ChainId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for BlockId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for TxId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for Height {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for ChainId {
    type Err = ParseBytesError;

    fn from_str(text: &str) -> Result<Self, ParseBytesError> {
        text.parse().map(Self)
    }
}

impl FromStr for BlockId {
    type Err = ParseBytesError;

    fn from_str(text: &str) -> Result<Self, ParseBytesError> {
        text.parse().map(Self)
    }
}

impl FromStr for TxId {
    type Err = ParseBytesError;

    fn from_str(text: &str) -> Result<Self, ParseBytesError> {
        text.parse().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn ids_are_written_and_read_as_hexadecimal() {
        let chain = ChainId(Bytes([0xab; 8]));
        assert_eq!(chain.to_string(), "abababababababab");
        assert_eq!("abababababababab".parse(), Ok(chain));
        let id = TxId(Bytes([0x01; 32]));
        assert_eq!(id.to_string().parse(), Ok(id));
        let id = BlockId(Bytes([0x02; 32]));
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!("01".parse::<BlockId>(), Err(ParseBytesError { expected: 64 }));
    }

    #[test]
    fn the_next_height_saturates_at_the_maximum() {
        assert_eq!(Height(7).next(), Height(8));
        assert_eq!(Height(u64::MAX).next(), Height(u64::MAX));
    }
}
