//! serde's traits for reading, as trait objects between a type and a format.
//!
//! Every call passes through in its original order and nesting. The format therefore still streams
//! its input, and adds its positions to errors.

mod format_side;
mod type_side;

use serde::de::Expected;

use crate::error::Error;

pub(crate) use format_side::FormatSeed;
pub(crate) use type_side::SeedSlot;

/// A `DeserializeSeed` that keeps its result.
pub(crate) trait Seed {
    fn read(&mut self, source: &mut dyn Source) -> Result<(), Error>;
}

/// A `Visitor` that keeps its result.
pub(crate) trait Visit {
    fn expected(&self) -> &dyn Expected;
    fn visit(&mut self, token: Token<'_>) -> Result<(), Error>;
}

/// A `Deserializer`, which is read once.
pub(crate) trait Source {
    fn read(&mut self, hint: Hint, visitor: &mut dyn Visit) -> Result<(), Error>;
}

/// A `MapAccess`, or a `SeqAccess`, which has values only.
pub(crate) trait Entries {
    /// Passes the next key or value to `seed`, unless there is none.
    fn next(&mut self, part: Part, seed: &mut dyn Seed) -> Result<(), Error>;
    fn size_hint(&self) -> Option<usize>;
}

/// An `EnumAccess`. Its key is the variant's name, and its value that of a newtype variant. The
/// fields of a tuple or struct variant are read as a [`Source`].
pub(crate) trait Variant: Entries + Source {
    fn unit(&mut self) -> Result<(), Error>;
}

#[derive(Clone, Copy)]
pub(crate) enum Part {
    Key,
    Value,
}

/// What a type asks for: a method of `Deserializer`.
#[derive(Clone, Copy)]
pub(crate) enum Hint {
    Any,
    Bool,
    ByteBuf,
    Bytes,
    Char,
    Enum { name: &'static str, variants: Names },
    F32,
    F64,
    I8,
    I16,
    I32,
    I64,
    I128,
    Identifier,
    IgnoredAny,
    Map,
    NewtypeStruct { name: &'static str },
    Option,
    Seq,
    Str,
    String,
    Struct { name: &'static str, fields: Names },
    Tuple { length: usize },
    TupleStruct { name: &'static str, length: usize },
    U8,
    U16,
    U32,
    U64,
    U128,
    Unit,
    UnitStruct { name: &'static str },
}

/// What a format has found: a method of `Visitor`.
pub(crate) enum Token<'a> {
    Bool(bool),
    Bytes(&'a [u8]),
    Enum(&'a mut dyn Variant),
    F64(f64),
    I64(i64),
    I128(i128),
    Map(&'a mut dyn Entries),
    Newtype(&'a mut dyn Source),
    None,
    Seq(&'a mut dyn Entries),
    Some(&'a mut dyn Source),
    Str(&'a str),
    U64(u64),
    U128(u128),
    Unit,
}

type Names = &'static [&'static str];

/// serde's signatures rule this out, because they take by value what is used once.
#[cold]
fn out_of_order() -> ! {
    unreachable!("a seed, visitor or deserializer is used exactly once")
}
