//! Addresses: the owners of outputs. Their text form is bech32m, whose checksum detects up to four
//! wrong characters.

use alloc::string::String;
use core::fmt;
use core::str::FromStr;

use bech32::primitives::decode::CheckedHrpstring;
use bech32::{Bech32m, Hrp};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use synod_machine::Bytes;

/// The owner of an output: the first twenty bytes of a public key's digest.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address(pub Bytes<20>);

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        bech32::encode_lower_to_fmt::<Bech32m, _>(f, HRP, self.0.as_slice()).map_err(|_| fmt::Error)
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Why a text could not be parsed as an [`Address`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseAddressError {
    /// The text is not bech32m, or its checksum is wrong, for example because of a typing error.
    #[error("not a bech32m text, or its checksum is wrong; check for typing errors")]
    Checksum,
    /// The text encodes the wrong number of bytes.
    #[error("{got} bytes, but an address has {expected}")]
    Length {
        /// The number of bytes in an address.
        expected: usize,
        /// The number of bytes that the text encodes.
        got: usize,
    },
    /// The text is bech32m but does not begin with the prefix of addresses.
    #[error("not an address of this kind of chain; addresses begin with \"{HRP}1\"")]
    Prefix,
}

impl FromStr for Address {
    type Err = ParseAddressError;

    fn from_str(text: &str) -> Result<Self, ParseAddressError> {
        let checked =
            CheckedHrpstring::new::<Bech32m>(text).map_err(|_| ParseAddressError::Checksum)?;
        if checked.hrp() != HRP {
            return Err(ParseAddressError::Prefix);
        }
        let mut bytes = [0; 20];
        let mut got = 0;
        for byte in checked.byte_iter() {
            if let Some(slot) = bytes.get_mut(got) {
                *slot = byte;
            }
            got += 1;
        }
        if got != bytes.len() {
            return Err(ParseAddressError::Length { expected: bytes.len(), got });
        }
        Ok(Self(Bytes(bytes)))
    }
}

impl Serialize for Address {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            self.0.serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for Address {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            return Bytes::deserialize(deserializer).map(Self);
        }
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

/// The human-readable part with which every address begins, before the separator `1`.
const HRP: Hrp = Hrp::parse_unchecked("syn");

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn an_address_is_bech32m_text_in_json_and_bytes_on_the_wire() {
        let address = Address(Bytes([7; 20]));
        let text = address.to_string();
        assert!(text.starts_with("syn1"), "{text}");
        assert_eq!(text.parse(), Ok(address));
        assert_eq!(
            serde_json::to_string(&address).expect("an address serialises"),
            alloc::format!("\"{text}\"")
        );
        assert_eq!(
            serde_json::from_str::<Address>(&alloc::format!("\"{text}\""))
                .expect("an address deserialises"),
            address
        );
        // The length takes one byte, the address 20.
        assert_eq!(synod_machine::wire::encode(&address).len(), 21);
    }

    #[test]
    fn mistyped_addresses_and_other_bech32m_texts_are_rejected() {
        let text = Address(Bytes([7; 20])).to_string();
        for position in 0..text.len() {
            let mut wrong = text.clone();
            let other = if &text[position..=position] == "q" { "p" } else { "q" };
            wrong.replace_range(position..=position, other);
            assert!(wrong.parse::<Address>().is_err(), "{wrong}");
        }
        let encode = |hrp: &str, bytes: &[u8]| {
            bech32::encode::<Bech32m>(Hrp::parse(hrp).expect("the prefix is valid"), bytes)
                .expect("the text is not too long")
        };
        assert_eq!(encode("bc", &[7; 20]).parse::<Address>(), Err(ParseAddressError::Prefix));
        let short = ParseAddressError::Length { expected: 20, got: 19 };
        assert_eq!(encode("syn", &[7; 19]).parse::<Address>(), Err(short));
        let long = ParseAddressError::Length { expected: 20, got: 21 };
        assert_eq!(encode("syn", &[7; 21]).parse::<Address>(), Err(long));
    }

    #[test]
    fn an_address_has_no_padding_bits_and_may_be_upper_case() {
        // 20 bytes are exactly 32 characters of five bits.
        assert_eq!(20 * 8 % 5, 0);
        let upper = Address(Bytes([7; 20])).to_string().to_uppercase();
        assert_eq!(upper.parse(), Ok(Address(Bytes([7; 20]))));
    }
}
