//! Tests of the routing table.

use alloc::vec;

use super::*;

const PARAMS: BucketParams =
    BucketParams { k: 20, spares_max: 4, failures_max: 2, probe: MINUTE, refresh: MINUTE };
const MINUTE: Duration = Duration::from_secs(60);

fn table(seed: u64, node_count: u32) -> (RoutingTable, Vec<Node>) {
    let mut rng = Rng::new(seed, 0, "table");
    let mut table = RoutingTable::new(Id::random(&mut rng));
    let nodes: Vec<Node> = (1..=node_count)
        .map(|peer| Node { id: Id::random(&mut rng), peer: PeerId(peer) })
        .collect();
    for &node in &nodes {
        table.on_seen(Time::ZERO, node, &PARAMS);
    }
    (table, nodes)
}

/// Returns the peer numbers of each bucket's contacts and spares.
fn peers(table: &RoutingTable) -> Vec<(Vec<u32>, Vec<u32>)> {
    let numbers = |list: &[BucketContact]| list.iter().map(|contact| contact.peer.0).collect();
    table.buckets().map(|bucket| (numbers(bucket.contacts()), numbers(bucket.spares()))).collect()
}

#[test]
fn a_change_in_one_bucket_leaves_the_others_unchanged() {
    let own = Id::ZERO;
    let node = |bucket: u32, peer: u32| Node {
        id: own.with_flipped_bit(bucket).with_flipped_bit(100 + peer),
        peer: PeerId(peer),
    };
    let params = BucketParams { k: 3, spares_max: 2, ..PARAMS };
    let mut table = RoutingTable::new(own);
    // Five nodes belong to the first bucket, which holds three contacts, and the others to deeper
    // buckets.
    for (bucket, peer) in [(3, 31), (0, 1), (1, 11), (0, 2), (0, 3), (3, 32), (0, 4), (0, 5)] {
        table.on_seen(Time::ZERO, node(bucket, peer), &params);
        table.check_all(&params);
    }
    let deeper = [(vec![11], vec![]), (vec![], vec![]), (vec![31, 32], vec![])];
    let expected = |contacts: &[u32], spares: &[u32]| {
        [&[(contacts.to_vec(), spares.to_vec())][..], &deeper].concat()
    };
    assert_eq!(peers(&table), expected(&[1, 2, 3], &[4, 5]));
    // A third spare replaces the first.
    table.on_seen(Time::ZERO, node(0, 6), &params);
    assert_eq!(peers(&table), expected(&[1, 2, 3], &[5, 6]));
    // A spare is removed after its first failure.
    assert_eq!(table.on_failed(node(0, 5), &params), None);
    table.check_all(&params);
    assert_eq!(peers(&table), expected(&[1, 2, 3], &[6]));
    // A spare replaces a contact after its second failure.
    assert_eq!(table.on_failed(node(0, 2), &params), Some(node(0, 2)));
    assert_eq!(table.on_failed(node(0, 2), &params), None);
    table.check_all(&params);
    assert_eq!(peers(&table), expected(&[1, 3, 6], &[]));
    // Without a spare, the failed contact stays until another node is seen.
    assert_eq!(table.on_failed(node(0, 1), &params), None);
    assert_eq!(table.on_failed(node(0, 1), &params), None);
    assert_eq!(peers(&table), expected(&[1, 3, 6], &[]));
    assert_eq!(table.on_seen(Time::ZERO, node(0, 7), &params), Seen::Added);
    table.check_all(&params);
    assert_eq!(peers(&table), expected(&[3, 6, 7], &[]));
}

fn contacts(table: &RoutingTable) -> Vec<Node> {
    table.buckets().flat_map(Bucket::contacts).map(BucketContact::node).collect()
}

#[test]
fn closest_returns_the_same_contacts_as_sorting_all_of_them() {
    for (seed, node_count) in [(1, 0), (2, 1), (3, 15), (4, 100), (5, 2_000)] {
        let (table, _) = table(seed, node_count);
        table.check_all(&PARAMS);
        let mut rng = Rng::new(seed, 1, "targets");
        let flipped = (0..12).map(|bit| table.own.with_flipped_bit(bit));
        let targets = flipped.chain([table.own]).chain((0..50).map(|_| Id::random(&mut rng)));
        for target in targets.collect::<Vec<Id>>() {
            let mut sorted = contacts(&table);
            sorted.sort_by_key(|node| node.id.xor(target));
            let closer =
                sorted.iter().filter(|node| node.id.xor(target) < table.own.xor(target)).count();
            assert_eq!(table.count_closer(target), closer, "{target:?} among {node_count} nodes");
            for count in [1, 3, 20] {
                let closest = table.closest(target, count, |_| true);
                assert_eq!(
                    closest,
                    sorted[..count.min(sorted.len())],
                    "{count} of {node_count} nodes"
                );
            }
            let odd_peers = table.closest(target, 20, |contact| contact.peer.0 % 2 == 1);
            sorted.retain(|node| node.peer.0 % 2 == 1);
            assert_eq!(odd_peers, sorted[..20.min(sorted.len())]);
        }
    }
}

#[test]
fn refresh_targets_lie_in_their_buckets_and_the_last_one_is_next_to_the_own_identifier() {
    let (table, _) = table(1, 5_000);
    let mut rng = Rng::new(1, 2, "targets");
    let last = table.buckets.len() - 1;
    assert!(last > 9, "the test needs buckets beyond the first byte");
    for bucket in (0..last).flat_map(|bucket| [bucket; 20]) {
        assert_eq!(table.bucket_index(table.refresh_target(bucket, &mut rng)), Some(bucket));
    }
    assert_eq!(table.refresh_target(last, &mut rng), table.own.with_flipped_bit(255));
}

/// Returns the first `bits` bits of `head`, followed by the remaining bits of `tail`.
fn concat(head: Id, bits: u32, tail: Id) -> Id {
    (0..bits).filter(|&bit| head.bit(bit) != tail.bit(bit)).fold(tail, Id::with_flipped_bit)
}

#[test]
fn deep_buckets_and_contacts_with_equal_sort_keys_are_sorted_correctly() {
    // A sort key has the first 27 bits after the shared prefix, but only the first 64 bits of the
    // distance are used. With a prefix of 37 bits or more, the missing bits are zeros. With 63 bits
    // or more, all are.
    for prefix in [0, 26, 27, 30, 31, 32, 36, 37, 40, 62, 63, 64, 70, 200] {
        for (seed, count) in [(1, 2), (2, 7), (3, 8), (4, 13), (5, 20)] {
            let mut rng = Rng::new(seed, u64::from(prefix), "deep");
            let mut table = RoutingTable::new(Id::random(&mut rng));
            let flipped = table.own.with_flipped_bit(prefix);
            // Of each four contacts, one shares 26 or more further bits with `head`, one shares 40,
            // and two share none.
            let head = concat(flipped, prefix + 1, Id::random(&mut rng));
            for peer in 0..count {
                let shared = [0, 0, 26 + peer / 4, 40][peer as usize % 4];
                let id = concat(head, prefix + 1 + shared, Id::random(&mut rng));
                table.on_seen(Time::ZERO, Node { id, peer: PeerId(peer) }, &PARAMS);
            }
            let all = contacts(&table);
            assert_eq!(
                table.contacts(prefix as usize).len(),
                all.len(),
                "all contacts must be in one bucket"
            );
            assert_eq!(all.len(), count as usize);
            let targets = [table.own, flipped, head, Id::random(&mut rng), Id::MAX, Id::ZERO];
            for target in targets.into_iter().chain(all.iter().map(|node| node.id)) {
                let mut sorted = all.clone();
                sorted.sort_by_key(|node| node.id.xor(target));
                assert_eq!(
                    table.closest(target, 20, |_| true),
                    sorted,
                    "bucket {prefix}, {count} contacts, {target:?}"
                );
                assert_eq!(table.closest(target, 3, |_| true), sorted[..sorted.len().min(3)]);
            }
        }
    }
}

#[test]
fn identifiers_that_share_their_first_64_bits_are_sorted_correctly() {
    let own = Id::ZERO;
    let mut table = RoutingTable::new(own);
    let node = |bit: u32| Node { id: Id::MAX.with_flipped_bit(bit), peer: PeerId(bit) };
    for bit in 200..220 {
        table.on_seen(Time::ZERO, node(bit), &PARAMS);
    }
    let closest = table.closest(Id::MAX, 20, |_| true);
    assert_eq!(
        closest.iter().map(|node| node.peer.0).collect::<Vec<_>>(),
        (200..220).rev().collect::<Vec<_>>()
    );
}
