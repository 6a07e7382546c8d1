//! The one serializer that types see. It records a value as a [`Tree`], which a format then writes.

use serde::ser::{
    self, SerializeStruct as _, SerializeStructVariant as _, SerializeTupleVariant as _,
};
use serde::{Serialize, Serializer};

use crate::error::Error;

/// A value in serde's data model, without the distinctions that neither TOML nor JSON makes.
pub(crate) enum Tree {
    Bool(bool),
    Bytes(Box<[u8]>),
    F32(f32),
    F64(f64),
    I64(i64),
    I128(Box<i128>),
    /// Keys and values in turn.
    Map(Vec<Tree>),
    NewtypeVariant(Box<(Tag, Tree)>),
    None,
    Seq(Vec<Tree>),
    Str(Box<str>),
    Struct(Box<(Name, Vec<Field>)>),
    StructVariant(Box<(Tag, Vec<Field>)>),
    TupleVariant(Box<(Tag, Vec<Tree>)>),
    U64(u64),
    U128(Box<u128>),
    Unit,
}

/// Identifies a variant of an enum.
pub(crate) struct Tag {
    name: Name,
    index: u32,
    variant: Name,
}

type Name = &'static str;
type Field = (Name, Tree);

impl Tree {
    pub(crate) fn of<T: Serialize + ?Sized>(value: &T) -> Result<Self, Error> {
        let mut tree = Self::None;
        record(value, &mut tree)?;
        Ok(tree)
    }
}

impl Serialize for Tree {
    fn serialize<S: Serializer>(&self, format: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Bool(value) => format.serialize_bool(*value),
            Self::Bytes(value) => format.serialize_bytes(value),
            Self::F32(value) => format.serialize_f32(*value),
            Self::F64(value) => format.serialize_f64(*value),
            Self::I64(value) => format.serialize_i64(*value),
            Self::I128(value) => format.serialize_i128(**value),
            Self::Map(items) => format.collect_map(items.as_chunks().0.iter().map(entry)),
            Self::NewtypeVariant(content) => {
                let (tag, value) = &**content;
                format.serialize_newtype_variant(tag.name, tag.index, tag.variant, value)
            }
            Self::None => format.serialize_none(),
            Self::Seq(items) => format.collect_seq(items),
            Self::Str(value) => format.serialize_str(value),
            Self::Struct(content) => {
                let (name, fields) = &**content;
                let mut table = format.serialize_struct(name, fields.len())?;
                for (name, value) in fields {
                    table.serialize_field(name, value)?;
                }
                table.end()
            }
            Self::StructVariant(content) => {
                let (Tag { name, index, variant }, fields) = &**content;
                let mut table =
                    format.serialize_struct_variant(name, *index, variant, fields.len())?;
                for (name, value) in fields {
                    table.serialize_field(name, value)?;
                }
                table.end()
            }
            Self::TupleVariant(content) => {
                let (Tag { name, index, variant }, items) = &**content;
                let mut list =
                    format.serialize_tuple_variant(name, *index, variant, items.len())?;
                for item in items {
                    list.serialize_field(item)?;
                }
                list.end()
            }
            Self::U64(value) => format.serialize_u64(*value),
            Self::U128(value) => format.serialize_u128(**value),
            Self::Unit => format.serialize_unit(),
        }
    }
}

const fn entry([key, value]: &[Tree; 2]) -> (&Tree, &Tree) {
    (key, value)
}

#[inline(never)]
fn record<T: Serialize + ?Sized>(value: &T, tree: &mut Tree) -> Result<(), Error> {
    value.serialize(Recorder(tree))
}

/// Fills a tree in place, so that derived code has nothing to move or drop.
struct Recorder<'a>(&'a mut Tree);

impl<'a> Recorder<'a> {
    fn set(self, tree: Tree) -> Result<(), Error> {
        *self.0 = tree;
        Ok(())
    }

    fn items(self, tree: Tree) -> Result<Items<'a>, Error> {
        *self.0 = tree;
        match self.0 {
            Tree::Map(items) | Tree::Seq(items) => Ok(Items(items)),
            Tree::TupleVariant(content) => Ok(Items(&mut content.1)),
            _ => unreachable!("the caller passes a tree with items"),
        }
    }

    fn fields(self, tree: Tree) -> Result<Fields<'a>, Error> {
        *self.0 = tree;
        match self.0 {
            Tree::Struct(content) => Ok(Fields(&mut content.1)),
            Tree::StructVariant(content) => Ok(Fields(&mut content.1)),
            _ => unreachable!("the caller passes a tree with fields"),
        }
    }
}

impl<'a> Serializer for Recorder<'a> {
    type Ok = ();
    type Error = Error;
    type SerializeMap = Items<'a>;
    type SerializeSeq = Items<'a>;
    type SerializeStruct = Fields<'a>;
    type SerializeStructVariant = Fields<'a>;
    type SerializeTuple = Items<'a>;
    type SerializeTupleStruct = Items<'a>;
    type SerializeTupleVariant = Items<'a>;

    fn serialize_bool(self, value: bool) -> Result<(), Error> {
        self.set(Tree::Bool(value))
    }

    fn serialize_bytes(self, value: &[u8]) -> Result<(), Error> {
        self.set(Tree::Bytes(value.into()))
    }

    fn serialize_char(self, value: char) -> Result<(), Error> {
        self.set(Tree::Str(value.to_string().into()))
    }

    fn serialize_f32(self, value: f32) -> Result<(), Error> {
        self.set(Tree::F32(value))
    }

    fn serialize_f64(self, value: f64) -> Result<(), Error> {
        self.set(Tree::F64(value))
    }

    fn serialize_i8(self, value: i8) -> Result<(), Error> {
        self.set(Tree::I64(value.into()))
    }

    fn serialize_i16(self, value: i16) -> Result<(), Error> {
        self.set(Tree::I64(value.into()))
    }

    fn serialize_i32(self, value: i32) -> Result<(), Error> {
        self.set(Tree::I64(value.into()))
    }

    fn serialize_i64(self, value: i64) -> Result<(), Error> {
        self.set(Tree::I64(value))
    }

    fn serialize_i128(self, value: i128) -> Result<(), Error> {
        self.set(Tree::I128(Box::new(value)))
    }

    fn serialize_u8(self, value: u8) -> Result<(), Error> {
        self.set(Tree::U64(value.into()))
    }

    fn serialize_u16(self, value: u16) -> Result<(), Error> {
        self.set(Tree::U64(value.into()))
    }

    fn serialize_u32(self, value: u32) -> Result<(), Error> {
        self.set(Tree::U64(value.into()))
    }

    fn serialize_u64(self, value: u64) -> Result<(), Error> {
        self.set(Tree::U64(value))
    }

    fn serialize_u128(self, value: u128) -> Result<(), Error> {
        self.set(Tree::U128(Box::new(value)))
    }

    fn serialize_str(self, value: &str) -> Result<(), Error> {
        self.set(Tree::Str(value.into()))
    }

    fn serialize_none(self) -> Result<(), Error> {
        self.set(Tree::None)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), Error> {
        record(value, self.0)
    }

    fn serialize_unit(self) -> Result<(), Error> {
        self.set(Tree::Unit)
    }

    fn serialize_unit_struct(self, _: Name) -> Result<(), Error> {
        self.set(Tree::Unit)
    }

    fn serialize_unit_variant(self, _: Name, _: u32, variant: Name) -> Result<(), Error> {
        self.serialize_str(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: Name,
        value: &T,
    ) -> Result<(), Error> {
        record(value, self.0)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: Name,
        index: u32,
        variant: Name,
        value: &T,
    ) -> Result<(), Error> {
        self.set(Tree::NewtypeVariant(Box::new((Tag { name, index, variant }, Tree::of(value)?))))
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<Items<'a>, Error> {
        self.items(Tree::Seq(Vec::with_capacity(length.unwrap_or(0))))
    }

    fn serialize_tuple(self, length: usize) -> Result<Items<'a>, Error> {
        self.serialize_seq(Some(length))
    }

    fn serialize_tuple_struct(self, _: Name, length: usize) -> Result<Items<'a>, Error> {
        self.serialize_seq(Some(length))
    }

    fn serialize_tuple_variant(
        self,
        name: Name,
        index: u32,
        variant: Name,
        length: usize,
    ) -> Result<Items<'a>, Error> {
        let tag = Tag { name, index, variant };
        self.items(Tree::TupleVariant(Box::new((tag, Vec::with_capacity(length)))))
    }

    fn serialize_map(self, length: Option<usize>) -> Result<Items<'a>, Error> {
        self.items(Tree::Map(Vec::with_capacity(2 * length.unwrap_or(0))))
    }

    fn serialize_struct(self, name: Name, length: usize) -> Result<Fields<'a>, Error> {
        self.fields(Tree::Struct(Box::new((name, Vec::with_capacity(length)))))
    }

    fn serialize_struct_variant(
        self,
        name: Name,
        index: u32,
        variant: Name,
        length: usize,
    ) -> Result<Fields<'a>, Error> {
        let tag = Tag { name, index, variant };
        self.fields(Tree::StructVariant(Box::new((tag, Vec::with_capacity(length)))))
    }
}

struct Items<'a>(&'a mut Vec<Tree>);

impl Items<'_> {
    fn push(&mut self) -> &mut Tree {
        self.0.push(Tree::None);
        self.0.last_mut().expect("an item was just added")
    }
}

impl ser::SerializeMap for Items<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        record(value, self.push())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        record(value, self.push())
    }

    fn end(self) -> Result<(), Error> {
        Ok(())
    }
}

impl ser::SerializeSeq for Items<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        record(value, self.push())
    }

    fn end(self) -> Result<(), Error> {
        Ok(())
    }
}

impl ser::SerializeTuple for Items<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        record(value, self.push())
    }

    fn end(self) -> Result<(), Error> {
        Ok(())
    }
}

impl ser::SerializeTupleStruct for Items<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        record(value, self.push())
    }

    fn end(self) -> Result<(), Error> {
        Ok(())
    }
}

impl ser::SerializeTupleVariant for Items<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        record(value, self.push())
    }

    fn end(self) -> Result<(), Error> {
        Ok(())
    }
}

struct Fields<'a>(&'a mut Vec<Field>);

impl Fields<'_> {
    fn push(&mut self, name: Name) -> &mut Tree {
        self.0.push((name, Tree::None));
        &mut self.0.last_mut().expect("a field was just added").1
    }
}

impl ser::SerializeStruct for Fields<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        name: Name,
        value: &T,
    ) -> Result<(), Error> {
        record(value, self.push(name))
    }

    fn end(self) -> Result<(), Error> {
        Ok(())
    }
}

impl ser::SerializeStructVariant for Fields<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        name: Name,
        value: &T,
    ) -> Result<(), Error> {
        record(value, self.push(name))
    }

    fn end(self) -> Result<(), Error> {
        Ok(())
    }
}
