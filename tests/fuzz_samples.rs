//! Compiles and runs the fuzz targets without the fuzzer, which is a separate workspace and is
//! rarely built. Also fails as soon as a new variant of a message or record has no sample.

#![expect(unreachable_pub, reason = "the module is the root of a library")]

#[path = "fuzz/src/lib.rs"]
mod fuzz;

use std::any::type_name;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::fs;
use std::path::Path;

use serde::de::value::Error;
use serde::de::{Deserialize, DeserializeOwned, Deserializer, Error as _, Visitor};
use serde::forward_to_deserialize_any;
use synod_consensus::Message;
use synod_ledger::{Block, Header};
use synod_machine::{Input, PeerId, Rng, Wire, wire};

// The modules of the library look for each other at the root of the crate.
use self::fuzz::*;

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
    assert!(
        missing.is_empty(),
        "{name} has variants without a sample in tests/fuzz/src: {missing:?}"
    );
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

#[test]
fn each_target_takes_its_samples_its_seeds_and_some_random_bytes() {
    assert_eq!(targets::ALL.len(), files_in("src/targets").len(), "each file must be listed");
    for (name, run) in targets::ALL {
        println!("{name}");
        run(&[]);
        for text in files_in(&format!("seeds/{name}")) {
            run(text.as_bytes());
        }
        // The first byte chooses each of the engines once.
        for seed in 0..validators::CHAINS.len() as u8 {
            println!("{name}, seed {seed}");
            let mut rng = Rng::new(seed.into(), 0, "fuzz");
            let mut data = [0; 120].map(|_| rng.next_u64() as u8);
            data[0] = seed;
            run(&data);
        }
    }
}

#[test]
fn the_seeds_of_scenarios_and_of_a_subprocess_are_valid() {
    synod_engines::register_all();
    for text in files_in("seeds/scenario") {
        synod_scenario::Scenario::parse(&text).expect(&text);
    }
    for line in files_in("seeds/subprocess_line") {
        synod_subprocess::fuzzing::read_answer(&line).expect(&line);
    }
}

#[test]
fn the_fuzzed_validators_of_each_plugin_engine_confirm_a_transaction() {
    assert_eq!(validators::CHAINS.len(), 10);
    for sample in &*validators::CHAINS {
        let mut network = validators::Validators::start(sample);
        let has_confirmed = (0..5_000).any(|_| {
            network.advance();
            network.tip(PeerId(0)).is_some_and(|tip| !tip.payments().is_empty())
        });
        assert!(has_confirmed, "{}", sample.chain.about().name);
    }
}

#[test]
fn rafts_followers_refuse_an_entry_with_another_engines_seal() {
    let raft = validators::CHAINS.iter().find(|sample| sample.chain.about().name == "raft");
    let mut network = validators::Validators::start(raft.expect("it is a plugin"));
    let mut forgeries = 0;
    for _ in 0..1_000 {
        let Some((to, mut input)) = network.next_input() else { continue };
        if let Input::Message { message, .. } = &mut input
            && let Some(forged) = with_seal_of_work(message)
        {
            *message = forged;
            forgeries += 1;
        }
        network.step(to, input);
    }
    assert!(forgeries > 0);
    for validator in (0..validators::COUNT).map(PeerId) {
        assert!(network.tip(validator).is_none_or(|tip| tip.height().0 == 0), "{validator:?}");
    }
}

/// Replaces the seal of the entry, if the message is Raft's `AppendEntries`.
fn with_seal_of_work(message: &Message) -> Option<Message> {
    let Message::Other(other) = message else { return None };
    let (tag, bytes): ([u8; 2], Vec<u8>) = samples::recast(other);
    // The variant, the term, and the previous entry's term and index come first.
    let (head, entry, commit): ([u64; 4], Option<Block>, u64) = wire::decode_value(&bytes).ok()?;
    let entry = entry?;
    let header = Header { seal: samples::header().seal, ..entry.header().clone() };
    let entry = Block::new(header, entry.coinbase().clone(), entry.payments().to_vec());
    Some(Message::Other(samples::recast(&(tag, wire::encode(&(head, Some(entry), commit))))))
}

/// The texts of the files in a folder of `fuzz`, if it exists.
fn files_in(folder: &str) -> Vec<String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz").join(folder);
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| fs::read_to_string(entry.path()).expect("a readable text")).collect()
}
