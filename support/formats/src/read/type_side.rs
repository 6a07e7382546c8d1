//! The one deserializer that types see. This code is compiled for each type, so it does little.
//!
//! A visitor that asks for an enum, an identifier, a map, an option, a sequence or a struct gets
//! only that, and its other methods are not compiled. A type with several forms must call
//! `deserialize_any`, as JSON requires anyway.

use std::convert::Infallible;
use std::fmt;

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Expected, MapAccess, SeqAccess, VariantAccess,
    Visitor,
};

use super::{Entries, Hint, Names, Part, Seed, Source, Token, Variant, Visit, out_of_order};
use crate::error::Error;

/// A seed, and then its value.
pub(crate) struct SeedSlot<'de, S: DeserializeSeed<'de>> {
    pub(crate) seed: Option<S>,
    pub(crate) value: Option<S::Value>,
}

impl<'de, S: DeserializeSeed<'de>> Seed for SeedSlot<'de, S> {
    #[inline(never)]
    fn read(&mut self, source: &mut dyn Source) -> Result<(), Error> {
        let Some(seed) = self.seed.take() else { out_of_order() };
        self.value = Some(seed.deserialize(Reader(source))?);
        Ok(())
    }
}

/// A visitor, and then its value.
struct VisitorSlot<'de, V: Visitor<'de>> {
    visitor: Option<V>,
    accept: Accept<V, V::Value>,
    value: Option<V::Value>,
}

/// Calls the visitor's method for a token.
type Accept<V, T> = fn(V, Token<'_>) -> Result<T, Error>;

impl<'de, V: Visitor<'de>> Visit for VisitorSlot<'de, V> {
    fn expected(&self) -> &dyn Expected {
        let Some(visitor) = &self.visitor else { out_of_order() };
        visitor
    }

    fn visit(&mut self, token: Token<'_>) -> Result<(), Error> {
        let Some(visitor) = self.visitor.take() else { out_of_order() };
        self.value = Some((self.accept)(visitor, token)?);
        Ok(())
    }
}

struct Reader<'a>(&'a mut dyn Source);

impl Reader<'_> {
    #[inline(never)]
    fn read<'de, V: Visitor<'de>>(
        self,
        hint: Hint,
        visitor: V,
        accept: Accept<V, V::Value>,
    ) -> Result<V::Value, Error> {
        let mut slot = VisitorSlot { visitor: Some(visitor), accept, value: None };
        self.0.read(hint, &mut slot)?;
        let Some(value) = slot.value else { out_of_order() };
        Ok(value)
    }
}

impl<'de> Deserializer<'de> for Reader<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::Any, visitor, accept_any)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::Bool, visitor, accept_any)
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::ByteBuf, visitor, accept_any)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::Bytes, visitor, accept_any)
    }

    fn deserialize_char<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::Char, visitor, accept_any)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.read(Hint::Enum { name, variants }, visitor, accept_enum)
    }

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::F32, visitor, accept_any)
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::F64, visitor, accept_any)
    }

    fn deserialize_i8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::I8, visitor, accept_any)
    }

    fn deserialize_i16<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::I16, visitor, accept_any)
    }

    fn deserialize_i32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::I32, visitor, accept_any)
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::I64, visitor, accept_any)
    }

    fn deserialize_i128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::I128, visitor, accept_any)
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::Identifier, visitor, accept_name)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::IgnoredAny, visitor, accept_any)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::Map, visitor, accept_map)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.read(Hint::NewtypeStruct { name }, visitor, accept_any)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::Option, visitor, accept_option)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::Seq, visitor, accept_seq)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::Str, visitor, accept_any)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::String, visitor, accept_any)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.read(Hint::Struct { name, fields }, visitor, accept_struct)
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.read(Hint::Tuple { length }, visitor, accept_seq)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.read(Hint::TupleStruct { name, length }, visitor, accept_seq)
    }

    fn deserialize_u8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::U8, visitor, accept_any)
    }

    fn deserialize_u16<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::U16, visitor, accept_any)
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::U32, visitor, accept_any)
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::U64, visitor, accept_any)
    }

    fn deserialize_u128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::U128, visitor, accept_any)
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read(Hint::Unit, visitor, accept_any)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.read(Hint::UnitStruct { name }, visitor, accept_any)
    }
}

struct EntryReader<'a>(&'a mut dyn Entries);

impl EntryReader<'_> {
    #[inline(never)]
    fn next<'de, S: DeserializeSeed<'de>>(
        &mut self,
        part: Part,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let mut slot = SeedSlot { seed: Some(seed), value: None };
        self.0.next(part, &mut slot)?;
        Ok(slot.value)
    }
}

impl<'de> SeqAccess<'de> for EntryReader<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        self.next(Part::Value, seed)
    }

    fn size_hint(&self) -> Option<usize> {
        self.0.size_hint()
    }
}

impl<'de> MapAccess<'de> for EntryReader<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        self.next(Part::Key, seed)
    }

    #[inline(never)]
    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        let Some(value) = self.next(Part::Value, seed)? else { out_of_order() };
        Ok(value)
    }

    fn size_hint(&self) -> Option<usize> {
        self.0.size_hint()
    }
}

struct VariantReader<'a>(&'a mut dyn Variant);

impl<'de> EnumAccess<'de> for VariantReader<'_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        let Some(name) = EntryReader(self.0).next(Part::Key, seed)? else { out_of_order() };
        Ok((name, self))
    }
}

impl<'de> VariantAccess<'de> for VariantReader<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        self.0.unit()
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        EntryReader(self.0).next_value_seed(seed)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        Reader(self.0).deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value, Error> {
        Reader(self.0).deserialize_struct("", fields, visitor)
    }
}

#[inline(never)]
fn accept_any<'de, V: Visitor<'de>>(visitor: V, token: Token<'_>) -> Result<V::Value, Error> {
    match token {
        Token::Bool(value) => visitor.visit_bool(value),
        Token::Bytes(value) => visitor.visit_bytes(value),
        Token::Enum(variant) => visitor.visit_enum(VariantReader(variant)),
        Token::F64(value) => visitor.visit_f64(value),
        Token::I128(value) => visitor.visit_i128(value),
        Token::I64(value) => visitor.visit_i64(value),
        Token::Map(entries) => visitor.visit_map(EntryReader(entries)),
        Token::Newtype(source) => visitor.visit_newtype_struct(Reader(source)),
        Token::None => visitor.visit_none(),
        Token::Seq(entries) => visitor.visit_seq(EntryReader(entries)),
        Token::Some(source) => visitor.visit_some(Reader(source)),
        Token::Str(value) => visitor.visit_str(value),
        Token::U128(value) => visitor.visit_u128(value),
        Token::U64(value) => visitor.visit_u64(value),
        Token::Unit => visitor.visit_unit(),
    }
}

#[inline(never)]
fn accept_enum<'de, V: Visitor<'de>>(visitor: V, token: Token<'_>) -> Result<V::Value, Error> {
    match token {
        Token::Enum(variant) => visitor.visit_enum(VariantReader(variant)),
        other => Err(refuse(other, &visitor)),
    }
}

#[inline(never)]
fn accept_map<'de, V: Visitor<'de>>(visitor: V, token: Token<'_>) -> Result<V::Value, Error> {
    match token {
        Token::Map(entries) => visitor.visit_map(EntryReader(entries)),
        other => Err(refuse(other, &visitor)),
    }
}

#[inline(never)]
fn accept_name<'de, V: Visitor<'de>>(visitor: V, token: Token<'_>) -> Result<V::Value, Error> {
    match token {
        Token::Str(value) => visitor.visit_str(value),
        Token::U64(value) => visitor.visit_u64(value),
        other => Err(refuse(other, &visitor)),
    }
}

#[inline(never)]
fn accept_option<'de, V: Visitor<'de>>(visitor: V, token: Token<'_>) -> Result<V::Value, Error> {
    match token {
        Token::None => visitor.visit_none(),
        Token::Some(source) => visitor.visit_some(Reader(source)),
        other => Err(refuse(other, &visitor)),
    }
}

#[inline(never)]
fn accept_seq<'de, V: Visitor<'de>>(visitor: V, token: Token<'_>) -> Result<V::Value, Error> {
    match token {
        Token::Seq(entries) => visitor.visit_seq(EntryReader(entries)),
        other => Err(refuse(other, &visitor)),
    }
}

#[inline(never)]
fn accept_struct<'de, V: Visitor<'de>>(visitor: V, token: Token<'_>) -> Result<V::Value, Error> {
    match token {
        Token::Map(entries) => visitor.visit_map(EntryReader(entries)),
        Token::Seq(entries) => visitor.visit_seq(EntryReader(entries)),
        other => Err(refuse(other, &visitor)),
    }
}

/// The error of a visitor that has no method for this token.
#[cold]
fn refuse(token: Token<'_>, expected: &dyn Expected) -> Error {
    struct Refusal<'a>(&'a dyn Expected);

    impl Visitor<'_> for Refusal<'_> {
        type Value = Infallible;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            self.0.fmt(f)
        }
    }

    let Err(error) = accept_any(Refusal(expected), token);
    error
}
