//! The binary encoding of messages and records: serde and bincode 2, with stricter decoding.
//!
//! [`decode`] limits the number of bytes, requires that all of them are used, and accepts only the
//! canonical encoding, so that each value has exactly one valid encoding. Types must not contain
//! lists of zero-sized elements, which would let a short message keep the decoder busy for ever,
//! nor recursion, which could overflow the stack.

use alloc::vec::Vec;
use core::fmt::{Debug, Display};

use bincode::config::{Configuration, Limit, LittleEndian, Varint};
use bincode::enc::write::{SizeWriter, Writer};
use bincode::error::EncodeError;
use serde::Serialize;
use serde::de::{self, DeserializeOwned, Deserializer, Visitor};

/// The decoder's limit for all types: 32 MiB. The limit of a single type, [`Wire::BYTES_MAX`], is
/// usually far lower.
pub const BYTES_MAX: usize = 1 << 25;

const CONFIG: Configuration<LittleEndian, Varint, Limit<BYTES_MAX>> =
    bincode::config::standard().with_limit::<BYTES_MAX>();

/// A message or record: a value that is sent to other peers or stored on disk.
pub trait Wire: Serialize + DeserializeOwned + Clone + Debug {
    /// The longest encoding that [`decode`] accepts, in bytes.
    const BYTES_MAX: usize;

    /// The kind of message or record, for metrics and traces: a short name without spaces.
    fn kind(&self) -> &'static str;

    /// The length of the encoding, in bytes. Override this method if the value knows its length.
    fn encoded_len(&self) -> usize {
        encoded_len(self)
    }
}

/// For a protocol without records, or whose message says nothing but that it has arrived.
impl Wire for () {
    const BYTES_MAX: usize = 0;

    fn kind(&self) -> &'static str {
        "unit"
    }
}

/// The reason why bytes cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The bytes are not a canonical encoding of the type, or some bytes are left over.
    #[error("malformed bytes")]
    Malformed,
    /// There are more bytes than the type allows.
    #[error("{got} bytes, at most {expected} allowed")]
    Oversized {
        /// The type's limit, in bytes.
        expected: usize,
        /// The number of bytes received.
        got: usize,
    },
}

/// Encodes a value.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    // A vote fits, and so needs one allocation.
    let mut bytes = Vec::with_capacity(128);
    encode_into(value, &mut bytes);
    bytes
}

/// Encodes a value and appends the encoding to `bytes`.
pub fn encode_into<T: Serialize>(value: &T, bytes: &mut Vec<u8>) {
    bincode::serde::encode_into_writer(value, Append(bytes), CONFIG)
        .expect("serde and bincode can encode every message and record");
}

/// The length of the value's encoding, in bytes, computed without building the encoding.
pub fn encoded_len<T: Serialize>(value: &T) -> usize {
    let mut size = SizeWriter::default();
    bincode::serde::encode_into_writer(value, &mut size, CONFIG)
        .expect("serde and bincode can encode every message and record");
    size.bytes_written
}

/// Decodes a value. Fails unless `bytes` is exactly its canonical encoding.
pub fn decode<T: Wire>(bytes: &[u8]) -> Result<T, WireError> {
    if bytes.len() > T::BYTES_MAX {
        return Err(WireError::Oversized { expected: T::BYTES_MAX, got: bytes.len() });
    }
    decode_value(bytes)
}

/// Like [`decode`], for a type without a limit of its own. The caller limits the bytes.
pub fn decode_value<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<T, WireError> {
    let (value, read) = bincode::serde::borrow_decode_from_slice::<T, _>(bytes, CONFIG)
        .map_err(|_| WireError::Malformed)?;
    if read != bytes.len() {
        return Err(WireError::Malformed);
    }
    bincode::serde::encode_into_writer(&value, Compare(bytes), CONFIG)
        .map_err(|_| WireError::Malformed)?;
    Ok(value)
}

/// The names of an enum's variants, in the order of their tags. Empty for other types.
pub fn variant_names<T: DeserializeOwned>() -> &'static [&'static str] {
    let mut names: &[&str] = &[];
    // The probe fails in any case.
    let _ = T::deserialize(VariantProbe(&mut names));
    names
}

/// Notes the names that a derived `Deserialize` of an enum passes to it.
struct VariantProbe<'a>(&'a mut &'static [&'static str]);

/// The error of the probe. Unlike serde's own, it allocates nothing.
#[derive(Debug, thiserror::Error)]
#[error("there is no value")]
struct NoValue;

impl de::Error for NoValue {
    fn custom<T: Display>(_: T) -> Self {
        Self
    }
}

impl<'de> Deserializer<'de> for VariantProbe<'_> {
    type Error = NoValue;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Self::Error> {
        Err(NoValue)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        *self.0 = variants;
        self.deserialize_any(visitor)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char
        str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

struct Append<'a>(&'a mut Vec<u8>);

impl Writer for Append<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }
}

/// A writer that fails if the written bytes differ from the expected ones. It lets [`decode`] check
/// for the canonical encoding without an allocation.
struct Compare<'a>(&'a [u8]);

impl Writer for Compare<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        let rest = self.0.strip_prefix(bytes).ok_or(EncodeError::UnexpectedEnd)?;
        self.0 = rest;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;
    use alloc::vec;

    use serde::Deserialize;

    use super::*;
    use crate::Bytes;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    enum Sample {
        Empty,
        Full { id: Bytes<4>, numbers: Vec<u64>, flag: bool, text: Option<String> },
    }

    impl Wire for Sample {
        const BYTES_MAX: usize = 64;

        fn kind(&self) -> &'static str {
            "sample"
        }
    }

    fn sample() -> Sample {
        Sample::Full { id: Bytes([1, 2, 3, 4]), numbers: vec![7, 300], flag: true, text: None }
    }

    #[test]
    fn encodings_do_not_change() {
        assert_eq!(encode(&Sample::Empty), [0]);
        assert_eq!(encode(&sample()), [1, 4, 1, 2, 3, 4, 2, 7, 251, 44, 1, 1, 0]);
        assert_eq!(encoded_len(&sample()), 13);
        assert_eq!(decode(&encode(&sample())), Ok(sample()));
    }

    #[test]
    fn a_number_in_a_longer_form_is_malformed() {
        // The number 7 in three bytes instead of one byte.
        let bytes = [1, 4, 1, 2, 3, 4, 1, 251, 7, 0, 1, 0];
        assert_eq!(decode::<Sample>(&bytes), Err(WireError::Malformed));
    }

    #[test]
    fn truncated_extended_and_oversized_bytes_are_rejected() {
        let bytes = encode(&sample());
        for end in 0..bytes.len() {
            assert_eq!(decode::<Sample>(&bytes[..end]), Err(WireError::Malformed), "cut at {end}");
        }
        let mut longer = bytes.clone();
        longer.push(0);
        assert_eq!(decode::<Sample>(&longer), Err(WireError::Malformed));
        // A vector that claims 2^64 - 1 elements.
        let endless = [1, 4, 1, 2, 3, 4, 253, 255, 255, 255, 255, 255, 255, 255, 255];
        assert_eq!(decode::<Sample>(&endless), Err(WireError::Malformed));
        assert_eq!(decode::<Sample>(&[0; 65]), Err(WireError::Oversized { expected: 64, got: 65 }));
    }
}
