//! Checks that the fuzz targets have a sample of each variant of all messages and records.
//!
//! The fuzz targets are a separate workspace and are rarely built. This test fails as soon as a new
//! variant has no sample.

#![expect(unreachable_pub, reason = "the fuzz targets share these modules")]

#[path = "../fuzz/src/agreement.rs"]
mod agreement;
#[path = "../fuzz/src/overlays.rs"]
mod overlays;
#[path = "../fuzz/src/peers.rs"]
mod peers;
#[path = "../fuzz/src/samples.rs"]
#[expect(dead_code, reason = "some samples are used only by the fuzz targets")]
mod samples;

use std::any::type_name;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt::Debug;

use serde::de::value::Error;
use serde::de::{Deserialize, DeserializeOwned, Deserializer, Error as _, Visitor};
use serde::forward_to_deserialize_any;
use synod_machine::{Wire, wire};

/// A deserializer that only stores the names of an enum's variants.
struct VariantNames<'a>(&'a Cell<&'static [&'static str]>);

impl<'de> Deserializer<'de> for VariantNames<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("not an enum"))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        _: V,
    ) -> Result<V::Value, Error> {
        self.0.set(variants);
        Err(Error::custom("the names are stored"))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char
        str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

fn variants<T: for<'de> Deserialize<'de>>() -> &'static [&'static str] {
    let names = Cell::new([].as_slice());
    assert!(T::deserialize(VariantNames(&names)).is_err(), "the deserializer must always fail");
    names.get()
}

/// Asserts that each variant has a sample, and that each sample can be encoded and decoded.
fn assert_complete<T: Wire + DeserializeOwned + PartialEq + Debug>(samples: &[T]) {
    let name = type_name::<T>();
    let all = variants::<T>();
    assert!(!all.is_empty() && all.len() < 251, "{name} must be an enum whose tag takes one byte");
    let mut sampled = BTreeSet::new();
    for sample in samples {
        let bytes = wire::encode(sample);
        assert_eq!(wire::decode::<T>(&bytes).as_ref(), Ok(sample), "{name}");
        sampled.insert(usize::from(bytes[0]));
    }
    let missing: Vec<&str> =
        (0..all.len()).filter(|tag| !sampled.contains(tag)).map(|tag| all[tag]).collect();
    assert!(missing.is_empty(), "{name} has variants without a sample in fuzz/src: {missing:?}");
}

#[test]
fn each_message_variant_has_a_sample_for_the_fuzz_targets() {
    assert_complete(&agreement::messages());
    assert_complete(&overlays::chord());
    assert_complete(&overlays::content());
    assert_complete(&overlays::flood());
    assert_complete(&overlays::gossip());
    assert_complete(&overlays::index());
    assert_complete(&overlays::kademlia());
    assert_complete(&overlays::messages());
    assert_complete(&overlays::superpeer());
    assert_complete(&peers::messages());
    assert_complete(&samples::messages());
}

#[test]
fn each_record_variant_has_a_sample_for_the_fuzz_targets() {
    assert_complete(&agreement::records());
    assert_complete(&overlays::contents());
    assert_complete(&overlays::records());
    assert_complete(&peers::records());
    assert_complete(&samples::records());
}
