//! Finds the transactions and signatures in any value, such as the message of a user's engine.
//!
//! [`Tx`](crate::Tx), [`TxId`](crate::TxId), signatures and their lists tell serde their names,
//! which no encoding keeps. A serializer that writes nothing counts these names.

use alloc::vec::Vec;
use core::fmt;
use core::ops::Add;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde::ser::{
    SerializeMap, SerializeSeq, SerializeStruct, SerializeStructVariant, SerializeTuple,
    SerializeTupleStruct, SerializeTupleVariant, Serializer,
};
use synod_machine::wire;

pub(crate) const PAYMENT_NAME: &str = "synod payment";
pub(crate) const PAYMENT_ID_NAME: &str = "synod payment id";
pub(crate) const SIGNATURE_NAME: &str = "synod signature";
const SIGNATURES_NAME: &str = "synod signatures";
const SEAL_DATA_NAME: &str = "synod seal data";

/// Finds the payload of what a plugin engine has encoded into a header.
pub type SealReader = fn(&[u8]) -> Payload;

/// The parts of a value whose length a simulation can change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Payload {
    /// The number of its transactions.
    pub payments: usize,
    /// The length of their encodings.
    pub bytes: usize,
    /// The number of ids of transactions beside them.
    pub ids: usize,
    /// The number of its lists of signatures that could be aggregated.
    pub certificates: usize,
    /// The length of their encodings.
    pub certificate_bytes: usize,
    /// The number of signatures in these lists.
    pub certificate_signatures: usize,
    /// The number of inputs of its transactions. Each has a key and a signature.
    pub inputs: usize,
    /// The number of its other signatures.
    pub signatures: usize,
}

impl Add for Payload {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            payments: self.payments + other.payments,
            bytes: self.bytes + other.bytes,
            ids: self.ids + other.ids,
            certificates: self.certificates + other.certificates,
            certificate_bytes: self.certificate_bytes + other.certificate_bytes,
            certificate_signatures: self.certificate_signatures + other.certificate_signatures,
            inputs: self.inputs + other.inputs,
            signatures: self.signatures + other.signatures,
        }
    }
}

pub(crate) fn serialize_seal_data<S: Serializer>(
    data: &[u8],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.serialize_newtype_struct(SEAL_DATA_NAME, data)
}

impl Payload {
    /// The payload of a message or record.
    pub fn of(value: &impl Serialize) -> Self {
        Self::with_seals(value, None)
    }

    /// The same for an encoded value. What is no such value has none.
    pub fn of_encoded<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Self {
        wire::decode_value::<T>(bytes).map(|value| Self::of(&value)).unwrap_or_default()
    }

    /// The same, with what a reader finds in the seals of its headers.
    pub(super) fn with_seals(value: &(impl Serialize + ?Sized), seals: Option<SealReader>) -> Self {
        let mut counter = Counter { found: Self::default(), seals };
        value.serialize(&mut counter).expect("every message and record can be serialised");
        counter.found
    }

    /// The signatures and certificates that are not in a part of this payload.
    pub(super) fn signatures_beyond(self, part: Self) -> Self {
        Self {
            certificates: self.certificates - part.certificates,
            certificate_bytes: self.certificate_bytes - part.certificate_bytes,
            certificate_signatures: self.certificate_signatures - part.certificate_signatures,
            signatures: self.signatures - part.signatures,
            ..Self::default()
        }
    }

    /// That of a list of so many ids.
    pub const fn of_ids(ids: usize) -> Self {
        Self {
            payments: 0,
            bytes: 0,
            ids,
            certificates: 0,
            certificate_bytes: 0,
            certificate_signatures: 0,
            inputs: 0,
            signatures: 0,
        }
    }

    /// Serialises signatures of one digest as a plain list, so that [`of`](Self::of) finds them. A
    /// single signature has nothing to be aggregated with.
    pub fn serialize_signatures<T: Serialize, S: Serializer>(
        votes: &[T],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        if votes.len() > 1 {
            serializer.serialize_newtype_struct(SIGNATURES_NAME, votes)
        } else {
            votes.serialize(serializer)
        }
    }
}

struct Counter {
    found: Payload,
    seals: Option<SealReader>,
}

type Counted = Result<(), fmt::Error>;
type Name = &'static str;

impl Serializer for &mut Counter {
    type Ok = ();
    type Error = fmt::Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: Name, value: &T) -> Counted {
        let found = &mut self.found;
        match name {
            PAYMENT_NAME => {
                found.payments += 1;
                found.bytes += wire::encoded_len(&value);
                found.inputs += Payload::with_seals(value, None).signatures;
            }
            PAYMENT_ID_NAME => found.ids += 1,
            SIGNATURE_NAME => found.signatures += 1,
            SIGNATURES_NAME => {
                found.certificates += 1;
                found.certificate_bytes += wire::encoded_len(&value);
                found.certificate_signatures += Payload::with_seals(value, None).signatures;
            }
            SEAL_DATA_NAME => {
                if let Some(read) = self.seals {
                    let data: Vec<u8> =
                        wire::decode_value(&wire::encode(&value)).map_err(|_| fmt::Error)?;
                    *found = *found + read(&data);
                }
            }
            _ => return value.serialize(self),
        }
        Ok(())
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    // The rest only walks through the value.

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Counted {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        _: u32,
        _: Name,
        value: &T,
    ) -> Counted {
        value.serialize(self)
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, fmt::Error> {
        Ok(self)
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, fmt::Error> {
        Ok(self)
    }

    fn serialize_tuple_struct(self, _: Name, _: usize) -> Result<Self, fmt::Error> {
        Ok(self)
    }

    fn serialize_tuple_variant(
        self,
        _: Name,
        _: u32,
        _: Name,
        _: usize,
    ) -> Result<Self, fmt::Error> {
        Ok(self)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self, fmt::Error> {
        Ok(self)
    }

    fn serialize_struct(self, _: Name, _: usize) -> Result<Self, fmt::Error> {
        Ok(self)
    }

    fn serialize_struct_variant(
        self,
        _: Name,
        _: u32,
        _: Name,
        _: usize,
    ) -> Result<Self, fmt::Error> {
        Ok(self)
    }

    fn serialize_bool(self, _: bool) -> Counted {
        Ok(())
    }

    fn serialize_i8(self, _: i8) -> Counted {
        Ok(())
    }

    fn serialize_i16(self, _: i16) -> Counted {
        Ok(())
    }

    fn serialize_i32(self, _: i32) -> Counted {
        Ok(())
    }

    fn serialize_i64(self, _: i64) -> Counted {
        Ok(())
    }

    fn serialize_i128(self, _: i128) -> Counted {
        Ok(())
    }

    fn serialize_u8(self, _: u8) -> Counted {
        Ok(())
    }

    fn serialize_u16(self, _: u16) -> Counted {
        Ok(())
    }

    fn serialize_u32(self, _: u32) -> Counted {
        Ok(())
    }

    fn serialize_u64(self, _: u64) -> Counted {
        Ok(())
    }

    fn serialize_u128(self, _: u128) -> Counted {
        Ok(())
    }

    fn serialize_f32(self, _: f32) -> Counted {
        Ok(())
    }

    fn serialize_f64(self, _: f64) -> Counted {
        Ok(())
    }

    fn serialize_char(self, _: char) -> Counted {
        Ok(())
    }

    fn serialize_str(self, _: &str) -> Counted {
        Ok(())
    }

    fn serialize_bytes(self, _: &[u8]) -> Counted {
        Ok(())
    }

    fn serialize_none(self) -> Counted {
        Ok(())
    }

    fn serialize_unit(self) -> Counted {
        Ok(())
    }

    fn serialize_unit_struct(self, _: Name) -> Counted {
        Ok(())
    }

    fn serialize_unit_variant(self, _: Name, _: u32, _: Name) -> Counted {
        Ok(())
    }
}

impl SerializeSeq for &mut Counter {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Counted {
        value.serialize(&mut **self)
    }

    fn end(self) -> Counted {
        Ok(())
    }
}

impl SerializeTuple for &mut Counter {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Counted {
        value.serialize(&mut **self)
    }

    fn end(self) -> Counted {
        Ok(())
    }
}

impl SerializeTupleStruct for &mut Counter {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, value: &T) -> Counted {
        value.serialize(&mut **self)
    }

    fn end(self) -> Counted {
        Ok(())
    }
}

impl SerializeTupleVariant for &mut Counter {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, value: &T) -> Counted {
        value.serialize(&mut **self)
    }

    fn end(self) -> Counted {
        Ok(())
    }
}

impl SerializeMap for &mut Counter {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, value: &T) -> Counted {
        value.serialize(&mut **self)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Counted {
        value.serialize(&mut **self)
    }

    fn end(self) -> Counted {
        Ok(())
    }
}

impl SerializeStruct for &mut Counter {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, _: Name, value: &T) -> Counted {
        value.serialize(&mut **self)
    }

    fn end(self) -> Counted {
        Ok(())
    }
}

impl SerializeStructVariant for &mut Counter {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, _: Name, value: &T) -> Counted {
        value.serialize(&mut **self)
    }

    fn end(self) -> Counted {
        Ok(())
    }
}
