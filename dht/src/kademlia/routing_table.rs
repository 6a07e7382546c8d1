//! The routing table: k-buckets, one for each length of the prefix that an identifier may share
//! with the node's own (section 2.2).
//!
//! The contacts of a bucket are sorted by the time when they were last seen, the least recent
//! first. A node that is seen while its bucket is full becomes a *spare* in the bucket's
//! replacement cache (section 4.1), and replaces a contact that fails. A failed contact stays in
//! the bucket while there is no spare, so that a node that was offline for a while still has
//! contacts.

use alloc::vec::Vec;
use core::ops::Range;
use core::slice;
use core::time::Duration;

use synod_machine::{Bytes, PeerId, PrefetchHint, Rng, Time, cache_lines};

use crate::overlay::{Id, Node, Quorum};

/// A contact in a k-bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BucketContact {
    /// The node's identifier.
    pub id: Id,
    /// The host's handle for the peer.
    pub peer: PeerId,
    /// The number of consecutive requests that the node has not answered.
    pub failures: u8,
}

impl BucketContact {
    /// Returns the node.
    pub const fn node(&self) -> Node {
        Node { id: self.id, peer: self.peer }
    }

    const fn new(node: Node) -> Self {
        Self { id: node.id, peer: node.peer, failures: 0 }
    }
}

/// A k-bucket: the contacts whose identifiers share a prefix of the same length with the node's
/// own.
#[derive(Clone, Copy, Debug)]
pub struct Bucket<'a> {
    contacts: &'a [BucketContact],
    spares: &'a [BucketContact],
}

impl<'a> Bucket<'a> {
    /// Returns the contacts, the least recently seen first.
    pub const fn contacts(self) -> &'a [BucketContact] {
        self.contacts
    }

    /// Returns the spares, the least recently seen first.
    pub const fn spares(self) -> &'a [BucketContact] {
        self.spares
    }
}

/// The state of a bucket, without its nodes: they are stored in [`RoutingTable::nodes`], first the
/// contacts and then the spares.
#[derive(Clone, Debug)]
struct BucketState {
    /// The index of the first contact.
    start: u32,
    /// The number of contacts.
    contacts: u8,
    /// The number of spares.
    spares: u8,
    /// When the bucket must be refreshed. Each lookup in its range postpones the refresh.
    refresh_at: Time,
    /// When the least recently seen contact was last pinged because of a new node, or
    /// [`Time::ZERO`].
    probed_at: Time,
}

impl BucketState {
    fn contacts(&self) -> Range<usize> {
        self.start as usize..self.start as usize + usize::from(self.contacts)
    }

    fn spares(&self) -> Range<usize> {
        let start = self.contacts().end;
        start..start + usize::from(self.spares)
    }
}

/// The parameters of buckets, from [`Params`](super::Params).
#[derive(Clone, Copy, Debug)]
pub(super) struct BucketParams {
    pub(super) k: u8,
    pub(super) spares_max: u8,
    pub(super) failures_max: u8,
    pub(super) probe: Duration,
    pub(super) refresh: Duration,
}

/// What has become of a node that was seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Seen {
    /// It was added as a contact.
    Added,
    /// It is a contact already.
    Known,
    /// It is a spare. If a contact is named, that contact must be pinged.
    Spare(Option<Node>),
}

/// All buckets, down to that of the closest contact.
#[derive(Clone, Debug)]
pub(super) struct RoutingTable {
    own: Id,
    /// The contacts and spares of all buckets. A separate list for each bucket would take a
    /// kilobyte more in total, and each list would cost a cache miss.
    nodes: Vec<BucketContact>,
    /// Indexed by the length of the shared prefix.
    buckets: Vec<BucketState>,
    /// The index of the bucket that was changed last. [`check`](Self::check) checks only this
    /// bucket.
    changed: u8,
}

impl RoutingTable {
    pub(super) const fn new(own: Id) -> Self {
        Self { own, nodes: Vec::new(), buckets: Vec::new(), changed: 0 }
    }

    pub(super) fn buckets(&self) -> impl ExactSizeIterator<Item = Bucket<'_>> {
        let nodes = |range: Range<usize>| &self.nodes[range];
        self.buckets.iter().map(move |bucket| Bucket {
            contacts: nodes(bucket.contacts()),
            spares: nodes(bucket.spares()),
        })
    }

    /// Adds or updates a node that has sent a message.
    pub(super) fn on_seen(&mut self, now: Time, node: Node, params: &BucketParams) -> Seen {
        let index = self.bucket_index(node.id).expect("no other node has this node's identifier");
        while self.buckets.len() <= index {
            self.add_bucket(now + params.refresh);
        }
        self.changed = index as u8;
        let contacts = self.contacts(index);
        if let Some(position) = contacts.iter().position(|contact| contact.id == node.id) {
            self.update_contact(index, position, node);
            return Seen::Known;
        }
        if contacts.len() < usize::from(params.k) {
            self.add_contact(index, node);
            return Seen::Added;
        }
        if let Some(failed) =
            contacts.iter().position(|contact| contact.failures >= params.failures_max)
        {
            self.buckets[index].contacts -= 1;
            self.remove(index, self.buckets[index].start as usize + failed);
            self.add_contact(index, node);
            return Seen::Added;
        }
        let first = contacts[0];
        self.add_spare(index, node, params.spares_max);
        let bucket = &mut self.buckets[index];
        if now.since(bucket.probed_at) < params.probe && bucket.probed_at != Time::ZERO {
            return Seen::Spare(None);
        }
        bucket.probed_at = now;
        Seen::Spare(Some(first.node()))
    }

    /// Counts a failed request to a node. After `failures_max` consecutive failures, a spare
    /// replaces the contact. Before that, this method returns the contact if there is a spare. The
    /// caller must then ping the contact, because perhaps only a message was lost.
    pub(super) fn on_failed(&mut self, node: Node, params: &BucketParams) -> Option<Node> {
        let index = self.bucket_index(node.id)?;
        let bucket = self.buckets.get_mut(index)?;
        let contacts = bucket.contacts();
        let spares = bucket.spares();
        let Some(position) =
            self.nodes[contacts.clone()].iter().position(|contact| contact.node() == node)
        else {
            // A spare is removed after its first failure.
            if let Some(position) = self.nodes[spares].iter().position(|spare| spare.node() == node)
            {
                bucket.spares -= 1;
                self.remove(index, contacts.end + position);
            }
            return None;
        };
        self.changed = index as u8;
        let contact = &mut self.nodes[contacts.start + position];
        contact.failures = contact.failures.saturating_add(1);
        if spares.is_empty() {
            return None;
        }
        if contact.failures < params.failures_max {
            return Some(node);
        }
        // The most recently seen spare replaces the contact (section 4.1).
        let spare = self.nodes[spares.end - 1];
        let contacts = &mut self.nodes[contacts];
        contacts[position..].rotate_left(1);
        contacts[contacts.len() - 1] = spare;
        bucket.spares -= 1;
        self.remove(index, spares.end - 1);
        None
    }

    /// Removes a contact or a spare. The first spare takes the place of a contact.
    pub(super) fn forget(&mut self, id: Id) {
        let Some(position) = self.nodes.iter().position(|node| node.id == id) else { return };
        let index = self.bucket_index(id).expect("no other node has this node's identifier");
        let bucket = &mut self.buckets[index];
        if bucket.spares > 0 {
            bucket.spares -= 1;
        } else {
            bucket.contacts -= 1;
        }
        self.changed = index as u8;
        self.remove(index, position);
    }

    /// Returns the `count` contacts closest to the target, the closest first, among those that
    /// `is_wanted` accepts.
    ///
    /// Only the buckets that are needed are sorted. Bucket i holds the contacts whose first
    /// difference from the node's own identifier is at bit i. If the target also differs from the
    /// node's own identifier at that bit, all contacts in the bucket are closer to the target than
    /// those in deeper buckets, and otherwise they are farther.
    pub(super) fn closest(
        &self,
        target: Id,
        count: usize,
        is_wanted: impl Fn(&BucketContact) -> bool,
    ) -> Vec<Node> {
        let mut found = Vec::with_capacity(count);
        let distance = self.own.xor(target);
        let first = self.bucket_index(target).unwrap_or(self.buckets.len()).min(self.buckets.len());
        let near = (first..self.buckets.len()).filter(|&index| distance.bit(index as u32));
        let far = (0..self.buckets.len()).rev().filter(|&index| !distance.bit(index as u32));
        for index in near.chain(far) {
            if found.len() >= count {
                break;
            }
            append_closest(
                self.contacts(index),
                index,
                target,
                count - found.len(),
                &is_wanted,
                &mut found,
            );
        }
        found
    }

    /// Passes to `fetch` the cache lines that [`on_seen`](Self::on_seen) and
    /// [`closest`](Self::closest) read for a request from `sender`.
    pub(super) fn prefetch(
        &self,
        sender: Id,
        target: Id,
        hint: PrefetchHint,
        mut fetch: impl FnMut(*const u8),
    ) {
        let first = self
            .bucket_index(target)
            .unwrap_or(usize::MAX)
            .min(self.buckets.len().saturating_sub(1));
        match hint {
            PrefetchHint::First => {
                if let Some(bucket) =
                    self.bucket_index(sender).and_then(|index| self.buckets.get(index))
                {
                    cache_lines(slice::from_ref(bucket)).for_each(&mut fetch);
                }
                cache_lines(&self.buckets[first.saturating_sub(1)..]).for_each(fetch);
            }
            PrefetchHint::Second => {
                self.prefetch_bucket(sender, &mut fetch);
                let mut count = 0;
                for bucket in self.buckets[first..].iter().chain(self.buckets[..first].iter().rev())
                {
                    if count >= K_MAX {
                        break;
                    }
                    count += usize::from(bucket.contacts);
                    cache_lines(&self.nodes[bucket.contacts()]).for_each(&mut fetch);
                }
            }
        }
    }

    /// Passes to `fetch` the cache lines of the contacts in the bucket of `id`.
    pub(super) fn prefetch_bucket(&self, id: Id, fetch: impl FnMut(*const u8)) {
        if let Some(bucket) = self.bucket_index(id).and_then(|index| self.buckets.get(index)) {
            cache_lines(&self.nodes[bucket.contacts()]).for_each(fetch);
        }
    }

    /// Returns the number of contacts that are closer to the target than this node.
    pub(super) fn count_closer(&self, target: Id) -> usize {
        let Some(first) = self.bucket_index(target) else { return 0 };
        let is_closer = |index: &usize| self.own.bit(*index as u32) != target.bit(*index as u32);
        let closer = (first..self.buckets.len()).filter(is_closer);
        closer.map(|index| usize::from(self.buckets[index].contacts)).sum()
    }

    /// Postpones the refresh of the target's bucket until `refresh_at`, because a lookup in its
    /// range has started.
    pub(super) fn postpone_refresh(&mut self, target: Id, refresh_at: Time) {
        // Targets that are closer than the closest contact belong to the last bucket.
        let index = self
            .bucket_index(target)
            .unwrap_or(usize::MAX)
            .min(self.buckets.len().saturating_sub(1));
        if let Some(bucket) = self.buckets.get_mut(index) {
            bucket.refresh_at = refresh_at;
        }
    }

    /// Makes the refresh due for all buckets except that of the closest contact (section 2.3, last
    /// paragraph).
    pub(super) fn refresh_all(&mut self) {
        if let Some((_, farther)) = self.buckets.split_last_mut() {
            farther.iter_mut().for_each(|bucket| bucket.refresh_at = Time::ZERO);
        }
    }

    /// Returns the index of the bucket that must be refreshed next, and when.
    pub(super) fn next_refresh(&self) -> Option<(usize, Time)> {
        let all = self.buckets.iter().enumerate().map(|(index, bucket)| (index, bucket.refresh_at));
        all.min_by_key(|&(_, at)| at)
    }

    /// Returns the identifier next to the node's own. A lookup of its own would tell its neighbours
    /// that it joins.
    pub(super) fn neighbourhood(&self) -> Id {
        self.own.with_flipped_bit(Id::BITS - 1)
    }

    /// Returns the target of a lookup that refreshes a bucket: a random identifier in its range or,
    /// for the last bucket, the node's neighbourhood, because its closest neighbours matter most.
    pub(super) fn refresh_target(&self, index: usize, rng: &mut Rng) -> Id {
        if index + 1 >= self.buckets.len() {
            return self.neighbourhood();
        }
        let prefix = Bytes::from(self.own.with_flipped_bit(index as u32));
        let mut target = Bytes::from(Id::random(rng));
        let whole_bytes = (index + 1) / 8;
        let bits = (index + 1) % 8;
        target.0[..whole_bytes].copy_from_slice(&prefix.0[..whole_bytes]);
        let mask = !(0xff_u8 >> bits);
        if let Some(byte) = target.0.get_mut(whole_bytes) {
            *byte = prefix.0[whole_bytes] & mask | *byte & !mask;
        }
        Id::from(target)
    }

    /// Returns the index of an identifier's bucket: the length of the prefix that it shares with
    /// the node's own identifier, which itself has no bucket.
    fn bucket_index(&self, id: Id) -> Option<usize> {
        let log2 = self.own.xor(id).log2()?;
        Some((Id::BITS - 1 - log2) as usize)
    }

    fn contacts(&self, index: usize) -> &[BucketContact] {
        &self.nodes[self.buckets[index].contacts()]
    }

    /// Moves the contact at `position` to the end of its bucket, because it was seen. If `node` has
    /// a different `peer`, a contact that has failed adopts the new peer, and a contact without
    /// failures is left unchanged.
    fn update_contact(&mut self, index: usize, position: usize, node: Node) {
        let contacts = &mut self.nodes[self.buckets[index].contacts()][position..];
        if contacts[0].peer != node.peer {
            if contacts[0].failures == 0 {
                return;
            }
            contacts[0].peer = node.peer;
        }
        contacts[0].failures = 0;
        contacts.rotate_left(1);
    }

    /// Adds a contact to a bucket that has room, and therefore no spares.
    fn add_contact(&mut self, index: usize, node: Node) {
        let bucket = &mut self.buckets[index];
        assert!(bucket.spares == 0, "only a full bucket may have spares");
        let end = bucket.contacts().end;
        bucket.contacts += 1;
        self.insert(index, end, node);
    }

    /// Adds a spare, or moves it to the end. If there is no room, it replaces the least recently
    /// seen spare.
    fn add_spare(&mut self, index: usize, node: Node, spares_max: u8) {
        let bucket = &mut self.buckets[index];
        let spares = bucket.spares();
        if let Some(position) =
            self.nodes[spares.clone()].iter().position(|spare| spare.id == node.id)
        {
            return self.nodes[spares][position..].rotate_left(1);
        }
        if spares_max == 0 {
            return;
        }
        if bucket.spares == spares_max {
            let spares = &mut self.nodes[spares];
            spares.rotate_left(1);
            spares[usize::from(spares_max) - 1] = BucketContact::new(node);
            return;
        }
        bucket.spares += 1;
        self.insert(index, spares.end, node);
    }

    fn add_bucket(&mut self, refresh_at: Time) {
        if self.buckets.len() == self.buckets.capacity() {
            self.buckets.reserve_exact(1);
        }
        let start = self.nodes.len() as u32;
        self.buckets.push(BucketState {
            start,
            contacts: 0,
            spares: 0,
            refresh_at,
            probed_at: Time::ZERO,
        });
    }

    /// Inserts a node of the bucket at `index` into the list of all nodes. The caller has increased
    /// the bucket's count.
    fn insert(&mut self, index: usize, position: usize, node: Node) {
        if self.nodes.len() == self.nodes.capacity() {
            self.nodes.reserve_exact(CAPACITY_STEP);
        }
        self.nodes.insert(position, BucketContact::new(node));
        self.buckets[index + 1..].iter_mut().for_each(|deeper| deeper.start += 1);
    }

    /// Removes a node of the bucket at `index` from the list of all nodes. The caller has decreased
    /// the bucket's count.
    fn remove(&mut self, index: usize, position: usize) {
        self.nodes.remove(position);
        self.buckets[index + 1..].iter_mut().for_each(|deeper| deeper.start -= 1);
    }

    /// Asserts for the bucket that was changed last that its size is within the bounds, and that
    /// its most recently seen contact belongs to it.
    pub(super) fn check(&self, params: &BucketParams) {
        if let Some(bucket) = self.buckets.get(usize::from(self.changed)) {
            check_size(bucket, params);
            let latest = self.nodes[bucket.contacts()].last();
            let is_in_range = |contact: &BucketContact| {
                self.bucket_index(contact.id) == Some(usize::from(self.changed))
            };
            assert!(
                latest.is_none_or(is_in_range),
                "a contact must be in the bucket of its prefix"
            );
        }
    }

    /// Asserts the same for all buckets and nodes, and that the list of nodes has neither gaps nor
    /// duplicates.
    pub(super) fn check_all(&self, params: &BucketParams) {
        let mut start = 0;
        for (index, bucket) in self.buckets.iter().enumerate() {
            check_size(bucket, params);
            assert_eq!(
                bucket.start as usize, start,
                "a bucket must start where the previous one ends"
            );
            start = bucket.spares().end;
            let nodes = &self.nodes[bucket.contacts().start..start];
            for (position, contact) in nodes.iter().enumerate() {
                assert!(
                    self.bucket_index(contact.id) == Some(index),
                    "a contact must be in the bucket of its prefix"
                );
                assert!(
                    !nodes[..position].iter().any(|other| other.id == contact.id),
                    "a bucket has duplicates"
                );
            }
        }
        assert_eq!(start, self.nodes.len(), "every node must be in a bucket");
    }
}

fn check_size(bucket: &BucketState, params: &BucketParams) {
    assert!(bucket.contacts <= params.k, "a bucket must have at most k contacts");
    assert!(bucket.spares <= params.spares_max, "a bucket must have at most `spares_max` spares");
    let is_full = bucket.contacts == params.k;
    assert!(is_full || bucket.spares == 0, "only a full bucket may have spares");
}

/// The number of nodes by which the capacity of the list grows. A greater step leaves more memory
/// unused, and with a smaller step the list is copied more often.
const CAPACITY_STEP: usize = 16;

/// Appends the `count` contacts of a bucket that are closest to the target, the closest first. The
/// contacts share their first `prefix` + 1 bits.
fn append_closest(
    contacts: &[BucketContact],
    prefix: usize,
    target: Id,
    count: usize,
    is_wanted: &impl Fn(&BucketContact) -> bool,
    found: &mut Vec<Node>,
) {
    // The contacts are sorted by 32-bit keys: the first 27 bits of the distance after the shared
    // prefix, and the contact's index. The keys are signed, because most processors can compare
    // several signed numbers at once. Unused keys are the greatest number, and sort last.
    let mut keys = [i32::MAX; K_MAX];
    let mut len = 0;
    for (index, contact) in contacts.iter().enumerate() {
        if is_wanted(contact) {
            let distance = contact.id.leading_64_bits() ^ target.leading_64_bits();
            let bits = distance.checked_shl(prefix as u32 + 1).unwrap_or(0) >> u32::BITS;
            keys[len] = (bits as u32 & !INDEX_BITS | index as u32).cast_signed() ^ i32::MIN;
            len += 1;
        }
    }
    if len < RANK_SORT_MIN {
        keys[..len].sort_unstable();
    } else {
        rank_sort(&mut keys);
    }
    let contact = |key: &i32| &contacts[(key.cast_unsigned() & INDEX_BITS) as usize];
    // Random identifiers rarely have the same 27 bits. If some do, the full distances decide.
    if keys[..len].windows(2).any(|pair| (pair[0] ^ pair[1]).cast_unsigned() <= INDEX_BITS) {
        keys[..len].sort_unstable_by_key(|key| contact(key).id.xor(target));
    }
    found.extend(keys[..len].iter().take(count).map(|key| contact(key).node()));
}

/// Sorts by counting for each key how many others are smaller. This takes hundreds of comparisons,
/// but the processor does several at once, and mispredicts no branch. All keys must differ, except
/// those that are the greatest number.
fn rank_sort(keys: &mut [i32; K_MAX]) {
    let unsorted = *keys;
    let mut ranks = [0; K_MAX];
    for other in &unsorted {
        for (rank, key) in ranks.iter_mut().zip(&unsorted) {
            *rank += i32::from(other < key);
        }
    }
    keys.fill(i32::MAX);
    for (rank, key) in ranks.into_iter().zip(unsorted) {
        keys[rank as usize] = key;
    }
}

/// The greatest k.
const K_MAX: usize = Quorum::REPLICAS_MAX as usize;
/// The bits of a sort key that contain the contact's index in its bucket.
const INDEX_BITS: u32 = 31;
/// With at least this many keys, [`rank_sort`] is faster than the standard library's sort.
const RANK_SORT_MIN: usize = 8;

const _: () =
    assert!(K_MAX <= INDEX_BITS as usize, "the index of a contact must fit into its bits");
const _: () = assert!(size_of::<BucketContact>() == 40, "a contact must take 40 bytes");
const _: () = assert!(
    size_of::<BucketState>() == BUCKET_STATE_BYTES,
    "a bucket must take 24 bytes besides its nodes"
);
pub(super) const BUCKET_STATE_BYTES: usize = 24;

#[cfg(test)]
mod tests;
