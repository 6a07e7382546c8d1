//! The one seed and the one visitor that formats see. This code is compiled for each format.

use std::fmt;

use serde::de::{
    self, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess as _,
    Visitor,
};

use super::{Entries, Hint, Part, Seed, Source, Token, Variant, Visit, out_of_order};
use crate::error::{Error, Failure};

pub(crate) struct FormatSeed<'a>(pub(crate) &'a mut dyn Seed);

impl<'de> DeserializeSeed<'de> for FormatSeed<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, format: D) -> Result<(), D::Error> {
        with_source(format, &mut |source| self.0.read(source))
    }
}

struct FormatVisitor<'a>(&'a mut dyn Visit);

impl FormatVisitor<'_> {
    #[inline(never)]
    fn scalar<E: de::Error>(self, token: Token<'_>) -> Result<(), E> {
        Failure::NONE.restore(self.0.visit(token))
    }
}

impl<'de> Visitor<'de> for FormatVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expected().fmt(f)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<(), E> {
        self.scalar(Token::Bool(value))
    }

    fn visit_bytes<E: de::Error>(self, value: &[u8]) -> Result<(), E> {
        self.scalar(Token::Bytes(value))
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<(), E> {
        self.scalar(Token::F64(value))
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<(), E> {
        self.scalar(Token::I64(value))
    }

    fn visit_i128<E: de::Error>(self, value: i128) -> Result<(), E> {
        self.scalar(Token::I128(value))
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<(), E> {
        self.scalar(Token::Str(value))
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<(), E> {
        self.scalar(Token::U64(value))
    }

    fn visit_u128<E: de::Error>(self, value: u128) -> Result<(), E> {
        self.scalar(Token::U128(value))
    }

    fn visit_none<E: de::Error>(self) -> Result<(), E> {
        self.scalar(Token::None)
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        self.scalar(Token::Unit)
    }

    fn visit_some<D: Deserializer<'de>>(self, format: D) -> Result<(), D::Error> {
        with_source(format, &mut |source| self.0.visit(Token::Some(source)))
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, format: D) -> Result<(), D::Error> {
        with_source(format, &mut |source| self.0.visit(Token::Newtype(source)))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, access: A) -> Result<(), A::Error> {
        let mut seq = FormatSeq { access, failure: Failure::NONE };
        let result = self.0.visit(Token::Seq(&mut seq));
        seq.failure.restore(result)
    }

    fn visit_map<A: MapAccess<'de>>(self, access: A) -> Result<(), A::Error> {
        let mut map = FormatMap { access, failure: Failure::NONE };
        let result = self.0.visit(Token::Map(&mut map));
        map.failure.restore(result)
    }

    fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<(), A::Error> {
        let mut variant =
            FormatEnum { access: Some(access), content: None, failure: Failure::NONE };
        let result = self.0.visit(Token::Enum(&mut variant));
        variant.failure.restore(result)
    }
}

fn with_source<'de, D: Deserializer<'de>>(
    format: D,
    read: &mut dyn FnMut(&mut dyn Source) -> Result<(), Error>,
) -> Result<(), D::Error> {
    let mut source = FormatSource { format: Some(format), failure: Failure::NONE };
    let result = read(&mut source);
    source.failure.restore(result)
}

struct FormatSource<'de, D: Deserializer<'de>> {
    format: Option<D>,
    failure: Failure<D::Error>,
}

impl<'de, D: Deserializer<'de>> Source for FormatSource<'de, D> {
    fn read(&mut self, hint: Hint, visitor: &mut dyn Visit) -> Result<(), Error> {
        let Some(format) = self.format.take() else { out_of_order() };
        let visitor = FormatVisitor(visitor);
        let result = match hint {
            Hint::Any => format.deserialize_any(visitor),
            Hint::Bool => format.deserialize_bool(visitor),
            Hint::ByteBuf => format.deserialize_byte_buf(visitor),
            Hint::Bytes => format.deserialize_bytes(visitor),
            Hint::Char => format.deserialize_char(visitor),
            Hint::Enum { name, variants } => format.deserialize_enum(name, variants, visitor),
            Hint::F32 => format.deserialize_f32(visitor),
            Hint::F64 => format.deserialize_f64(visitor),
            Hint::I8 => format.deserialize_i8(visitor),
            Hint::I16 => format.deserialize_i16(visitor),
            Hint::I32 => format.deserialize_i32(visitor),
            Hint::I64 => format.deserialize_i64(visitor),
            Hint::I128 => format.deserialize_i128(visitor),
            Hint::Identifier => format.deserialize_identifier(visitor),
            Hint::IgnoredAny => format.deserialize_ignored_any(visitor),
            Hint::Map => format.deserialize_map(visitor),
            Hint::NewtypeStruct { name } => format.deserialize_newtype_struct(name, visitor),
            Hint::Option => format.deserialize_option(visitor),
            Hint::Seq => format.deserialize_seq(visitor),
            Hint::Str => format.deserialize_str(visitor),
            Hint::String => format.deserialize_string(visitor),
            Hint::Struct { name, fields } => format.deserialize_struct(name, fields, visitor),
            Hint::Tuple { length } => format.deserialize_tuple(length, visitor),
            Hint::TupleStruct { name, length } => {
                format.deserialize_tuple_struct(name, length, visitor)
            }
            Hint::U8 => format.deserialize_u8(visitor),
            Hint::U16 => format.deserialize_u16(visitor),
            Hint::U32 => format.deserialize_u32(visitor),
            Hint::U64 => format.deserialize_u64(visitor),
            Hint::U128 => format.deserialize_u128(visitor),
            Hint::Unit => format.deserialize_unit(visitor),
            Hint::UnitStruct { name } => format.deserialize_unit_struct(name, visitor),
        };
        result.map_err(|error| self.failure.keep(error))
    }
}

struct FormatSeq<'de, A: SeqAccess<'de>> {
    access: A,
    failure: Failure<A::Error>,
}

impl<'de, A: SeqAccess<'de>> Entries for FormatSeq<'de, A> {
    fn next(&mut self, _: Part, seed: &mut dyn Seed) -> Result<(), Error> {
        let result = self.access.next_element_seed(FormatSeed(seed));
        result.map(drop).map_err(|error| self.failure.keep(error))
    }

    fn size_hint(&self) -> Option<usize> {
        self.access.size_hint()
    }
}

struct FormatMap<'de, A: MapAccess<'de>> {
    access: A,
    failure: Failure<A::Error>,
}

impl<'de, A: MapAccess<'de>> Entries for FormatMap<'de, A> {
    fn next(&mut self, part: Part, seed: &mut dyn Seed) -> Result<(), Error> {
        let result = match part {
            Part::Key => self.access.next_key_seed(FormatSeed(seed)).map(drop),
            Part::Value => self.access.next_value_seed(FormatSeed(seed)),
        };
        result.map_err(|error| self.failure.keep(error))
    }

    fn size_hint(&self) -> Option<usize> {
        self.access.size_hint()
    }
}

/// Reading the variant's name turns `access` into `content`.
struct FormatEnum<'de, A: EnumAccess<'de>> {
    access: Option<A>,
    content: Option<A::Variant>,
    failure: Failure<A::Error>,
}

impl<'de, A: EnumAccess<'de>> Entries for FormatEnum<'de, A> {
    fn next(&mut self, part: Part, seed: &mut dyn Seed) -> Result<(), Error> {
        let seed = FormatSeed(seed);
        let result = match part {
            Part::Key => {
                let Some(access) = self.access.take() else { out_of_order() };
                access.variant_seed(seed).map(|((), content)| self.content = Some(content))
            }
            Part::Value => {
                let Some(content) = self.content.take() else { out_of_order() };
                content.newtype_variant_seed(seed)
            }
        };
        result.map_err(|error| self.failure.keep(error))
    }

    fn size_hint(&self) -> Option<usize> {
        None
    }
}

impl<'de, A: EnumAccess<'de>> Source for FormatEnum<'de, A> {
    fn read(&mut self, hint: Hint, visitor: &mut dyn Visit) -> Result<(), Error> {
        let visitor = FormatVisitor(visitor);
        let result = match (self.content.take(), hint) {
            (Some(content), Hint::Struct { fields, .. }) => content.struct_variant(fields, visitor),
            (Some(content), Hint::Tuple { length }) => content.tuple_variant(length, visitor),
            _ => out_of_order(),
        };
        result.map_err(|error| self.failure.keep(error))
    }
}

impl<'de, A: EnumAccess<'de>> Variant for FormatEnum<'de, A> {
    fn unit(&mut self) -> Result<(), Error> {
        let Some(content) = self.content.take() else { out_of_order() };
        content.unit_variant().map_err(|error| self.failure.keep(error))
    }
}
