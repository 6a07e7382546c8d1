//! Fixed-size byte strings: hashes, keys and signatures.

use alloc::string::String;
use core::cmp::Ordering;
use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// `N` bytes.
///
/// Text formats such as JSON and TOML show them as lower-case hexadecimal. Binary formats store
/// them as a byte string, which decodes several times faster than an array, because serde reads
/// arrays element by element.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Bytes<const N: usize>(pub [u8; N]);

impl<const N: usize> Bytes<N> {
    /// All bytes are zero.
    pub const ZERO: Self = Self([0; N]);

    /// The bytes as a slice.
    pub const fn as_slice(&self) -> &[u8] {
        &self.0
    }
}

impl<const N: usize> Ord for Bytes<N> {
    /// Compares the first eight bytes as one number, because those of two hashes are almost never
    /// equal.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        match (self.0.first_chunk::<8>(), other.0.first_chunk::<8>()) {
            (Some(first), Some(second)) if first != second => {
                u64::from_be_bytes(*first).cmp(&u64::from_be_bytes(*second))
            }
            _ => self.0.cmp(&other.0),
        }
    }
}

impl<const N: usize> PartialOrd for Bytes<N> {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<const N: usize> Default for Bytes<N> {
    fn default() -> Self {
        Self::ZERO
    }
}

impl<const N: usize> AsRef<[u8]> for Bytes<N> {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl<const N: usize> From<[u8; N]> for Bytes<N> {
    fn from(bytes: [u8; N]) -> Self {
        Self(bytes)
    }
}

impl<const N: usize> fmt::Display for Bytes<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(const_hex::Buffer::<N>::new().format(&self.0))
    }
}

impl<const N: usize> fmt::Debug for Bytes<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for byte in self.0.iter().take(4) {
            write!(f, "{byte:02x}")?;
        }
        if N > 4 { f.write_str("…") } else { Ok(()) }
    }
}

/// The error for a text that does not consist of `expected` hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected} hexadecimal digits")]
pub struct ParseBytesError {
    /// The required number of digits.
    pub expected: usize,
}

impl<const N: usize> FromStr for Bytes<N> {
    type Err = ParseBytesError;

    fn from_str(text: &str) -> Result<Self, ParseBytesError> {
        let error = ParseBytesError { expected: 2 * N };
        if text.len() != 2 * N {
            return Err(error);
        }
        const_hex::decode_to_array(text).map(Self).map_err(|_| error)
    }
}

impl<const N: usize> Serialize for Bytes<N> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            serializer.serialize_bytes(&self.0)
        }
    }
}

impl<'de, const N: usize> Deserialize<'de> for Bytes<N> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            let text = String::deserialize(deserializer)?;
            text.parse().map_err(de::Error::custom)
        } else {
            deserializer.deserialize_bytes(BytesVisitor)
        }
    }
}

struct BytesVisitor<const N: usize>;

impl<const N: usize> de::Visitor<'_> for BytesVisitor<N> {
    type Value = Bytes<N>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{N} bytes")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Bytes<N>, E> {
        bytes.try_into().map(Bytes).map_err(|_| E::invalid_length(bytes.len(), &self))
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn bytes_are_shown_and_parsed_as_hexadecimal() {
        let bytes = Bytes([0x00, 0xab, 0x7f]);
        assert_eq!(bytes.to_string(), "00ab7f");
        assert_eq!("00AB7f".parse(), Ok(bytes));
    }

    #[test]
    fn bytes_sort_like_their_slices() {
        let mut bytes = [Bytes([0; 9]); 19];
        for (index, value) in bytes.iter_mut().skip(1).enumerate() {
            value.0[index % 9] = if index < 9 { 1 } else { 0xff };
        }
        for first in bytes {
            for second in bytes {
                assert_eq!(
                    first.cmp(&second),
                    first.as_slice().cmp(second.as_slice()),
                    "{first} and {second}"
                );
            }
        }
    }

    #[test]
    fn parsing_rejects_wrong_lengths_and_characters() {
        for text in ["", "00ab7", "00ab7f0", "00ab7g", "+0ab7f", "0xab7f", "0x00ab7f", "äab7f"] {
            assert_eq!(text.parse::<Bytes<3>>(), Err(ParseBytesError { expected: 6 }), "{text:?}");
        }
    }
}
