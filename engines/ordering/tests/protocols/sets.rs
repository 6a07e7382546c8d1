//! The set of validators that the DAGs, the relay and Raft share.

use std::collections::BTreeSet;

use synod_consensus::engine::{Rng, ValidatorId, ValidatorSet, wire};

fn set_of(ids: &[u8]) -> ValidatorSet {
    ids.iter().copied().map(ValidatorId).collect()
}

#[test]
fn the_encoding_of_a_set_does_not_change() {
    let table: [(&[u8], &str); 9] = [
        (&[], "00"),
        (&[1, 3, 4, 5, 6, 7], "fa"),
        (&[0, 1, 3, 4, 5, 6, 7], "fbfb00"),
        (&[0, 1, 2, 3, 4, 5, 6, 7], "fbff00"),
        (&[16], "fc00000100"),
        (&[0, 63], "fd0100000000000080"),
        (&[64, 127], "fe00000000000000000100000000000080"),
        (&[128], "ff0000000000000000000000000000000001000000000000000000000000000000"),
        (&[0, 254], "ff0100000000000000000000000000000000000000000000000000000000000040"),
    ];
    for (ids, expected) in table {
        let set = set_of(ids);
        let bytes = wire::encode(&set);
        assert_eq!(const_hex::encode(&bytes), expected);
        assert_eq!(wire::decode_value(&wire::encode(&(set, set, 7_u8))), Ok((set, set, 7_u8)));
        assert!(wire::decode_value::<ValidatorSet>(&bytes[..bytes.len() - 1]).is_err());
    }
}

#[test]
fn a_small_set_is_encoded_as_its_number_and_in_no_other_way() {
    for id in 0..128 {
        assert_eq!(wire::decode_value(&wire::encode(&(1_u128 << id))), Ok(set_of(&[id])));
    }
    for (first, len) in [(251, 2), (252, 4), (253, 8), (254, 16), (255, 32)] {
        let mut padded = vec![first, 1];
        padded.resize(1 + len, 0);
        assert!(wire::decode_value::<ValidatorSet>(&padded).is_err(), "{first}");
    }
}

#[test]
fn a_set_behaves_like_an_ordered_set_of_ids() {
    for seed in 0..100 {
        let mut rng = Rng::new(seed, 0, "sets");
        let [(one, ones), (other, others)] = [(); 2].map(|()| {
            let mut set = ValidatorSet::default();
            let mut ids = BTreeSet::new();
            for _ in 0..2 * seed {
                let id = ValidatorId(rng.below(256) as u8);
                assert_eq!(set.insert(id), ids.insert(id), "seed {seed}");
            }
            (set, ids)
        });
        assert_eq!((one.len(), one.is_empty()), (ones.len(), ones.is_empty()), "seed {seed}");
        assert!(one.common(other).iter().eq(&ones & &others), "seed {seed}");
        assert!(one.union(other).iter().eq(&ones | &others), "seed {seed}");
        assert!(one.without(other).iter().eq(&ones - &others), "seed {seed}");
        for id in (0..=u8::MAX).map(ValidatorId) {
            assert_eq!(one.contains(id), ones.contains(&id), "seed {seed}");
            assert_eq!(one.count_before(id), ones.range(..id).count(), "seed {seed}");
        }
    }
}
