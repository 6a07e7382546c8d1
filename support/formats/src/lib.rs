//! Reads and writes TOML and JSON, with the results and errors of `toml` and `serde_json`.
//!
//! Those libraries compile a type's derived code again for each format, and for each kind of table
//! within a format. Here a type meets one deserializer and one serializer, and the libraries' side
//! is compiled once, in this crate. The generic functions that reach derived code are
//! `#[inline(never)]`, which lets a crate use the copy that a dependency has, at any level of
//! optimisation.
//!
//! Reading adds a few indirect calls to each value, and writing copies the data first. So code
//! whose speed depends on JSON, such as that of event streams, calls `serde_json` itself.

mod error;
mod read;
mod write;

use std::marker::PhantomData;

use serde::de::{DeserializeOwned, DeserializeSeed as _};
use serde::{Serialize, ser};

use read::{FormatSeed, Seed, SeedSlot};
use write::Tree;

/// Like [`toml::from_str`].
pub fn from_toml<T: DeserializeOwned>(text: &str) -> Result<T, toml::de::Error> {
    fn parse(text: &str, seed: &mut dyn Seed) -> Result<(), toml::de::Error> {
        FormatSeed(seed).deserialize(toml::Deserializer::parse(text)?)
    }
    read_with(text, parse)
}

/// Like [`toml::Value::try_into`].
pub fn from_toml_value<T: DeserializeOwned>(value: toml::Value) -> Result<T, toml::de::Error> {
    fn parse(value: toml::Value, seed: &mut dyn Seed) -> Result<(), toml::de::Error> {
        FormatSeed(seed).deserialize(value)
    }
    read_with(value, parse)
}

/// Like [`serde_json::from_str`].
pub fn from_json<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    from_json_bytes(text.as_bytes())
}

/// Like [`serde_json::from_slice`].
pub fn from_json_bytes<T: DeserializeOwned>(bytes: &[u8]) -> serde_json::Result<T> {
    fn parse(bytes: &[u8], seed: &mut dyn Seed) -> serde_json::Result<()> {
        let mut json = serde_json::Deserializer::from_slice(bytes);
        FormatSeed(seed).deserialize(&mut json)?;
        json.end()
    }
    read_with(bytes, parse)
}

/// Like [`serde_json::from_value`].
pub fn from_json_value<T: DeserializeOwned>(value: &serde_json::Value) -> serde_json::Result<T> {
    fn parse(value: &serde_json::Value, seed: &mut dyn Seed) -> serde_json::Result<()> {
        FormatSeed(seed).deserialize(value)
    }
    read_with(value, parse)
}

/// Like [`toml::to_string`].
pub fn to_toml<T: Serialize + ?Sized>(value: &T) -> Result<String, toml::ser::Error> {
    fn render(tree: &Tree) -> Result<String, toml::ser::Error> {
        toml::to_string(tree)
    }
    write_with(Tree::of(value), render)
}

/// Like [`toml::Table::try_from`].
pub fn to_toml_table<T: Serialize + ?Sized>(value: &T) -> Result<toml::Table, toml::ser::Error> {
    fn render(tree: &Tree) -> Result<toml::Table, toml::ser::Error> {
        toml::Table::try_from(tree)
    }
    write_with(Tree::of(value), render)
}

/// Like [`serde_json::to_string`].
pub fn to_json<T: Serialize + ?Sized>(value: &T) -> serde_json::Result<String> {
    fn render(tree: &Tree) -> serde_json::Result<String> {
        serde_json::to_string(tree)
    }
    write_with(Tree::of(value), render)
}

/// Like [`serde_json::to_string_pretty`].
pub fn to_json_pretty<T: Serialize + ?Sized>(value: &T) -> serde_json::Result<String> {
    fn render(tree: &Tree) -> serde_json::Result<String> {
        serde_json::to_string_pretty(tree)
    }
    write_with(Tree::of(value), render)
}

/// Like [`serde_json::to_value`].
pub fn to_json_value<T: Serialize + ?Sized>(value: &T) -> serde_json::Result<serde_json::Value> {
    fn render(tree: &Tree) -> serde_json::Result<serde_json::Value> {
        serde_json::to_value(tree)
    }
    write_with(Tree::of(value), render)
}

/// `parse` must be no closure, because that would be compiled in the caller's crate.
fn read_with<T: DeserializeOwned, I, E>(
    input: I,
    parse: fn(I, &mut dyn Seed) -> Result<(), E>,
) -> Result<T, E> {
    let mut slot = SeedSlot { seed: Some(PhantomData::<T>), value: None };
    parse(input, &mut slot)?;
    Ok(slot.value.expect("a seed that succeeds has a value"))
}

/// `render` must be no closure either.
fn write_with<O, E: ser::Error>(
    tree: Result<Tree, error::Error>,
    render: fn(&Tree) -> Result<O, E>,
) -> Result<O, E> {
    render(&tree.map_err(E::custom)?)
}

#[cfg(test)]
mod tests;
