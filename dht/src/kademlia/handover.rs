//! Sends a node that joins the entries that it must store, because it is one of the closest nodes
//! to their keys (section 2.5). Of the nodes that store an entry, only the closest to the key sends
//! it.

use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Out, Time};

use super::{Bucket, Kademlia, NODES_MAX};
use crate::overlay::{Id, Node};

/// The number of entries after which a handover pauses, once it has sent all entries of the current
/// key.
pub const HANDOVER_ENTRIES_MAX: usize = 64;
/// The number of keys after which it pauses in any case, so that no request causes a pass over the
/// whole store.
const VISITED_KEYS_MAX: usize = 1_024;
/// The length of a pause.
const PAUSE: Duration = Duration::from_millis(100);
/// The maximum number of nodes that wait for their entries. Further ones receive them when they are
/// republished.
const HANDOVERS_MAX: usize = 32;

/// The receiver of a handover, and the last key that it was sent.
pub(super) type Handover = (Node, Option<Id>);

impl Kademlia {
    pub(super) fn hand_over(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        let is_known = self.handovers.iter().any(|(other, _)| *other == node);
        if self.store.is_empty() || is_known || self.handovers.len() >= HANDOVERS_MAX {
            return;
        }
        self.handovers.push((node, None));
        if self.handovers.len() == 1 {
            self.continue_handover(now, out);
        }
    }

    /// Sends the next entries of the first handover.
    pub(super) fn continue_handover(&mut self, now: Time, out: &mut Out<Self>) {
        let Some(&(node, mut cursor)) = self.handovers.first() else { return };
        let has_failed =
            self.buckets().flat_map(Bucket::contacts).any(|contact| contact.failures > 0);
        let mut entries = Vec::new();
        let mut visited = 0;
        for key in self.store.keys_after(cursor).take(VISITED_KEYS_MAX) {
            if let Some(rank) = self.rank_if_closest(key, node, has_failed) {
                let wanted = self
                    .stored_entries(now, key, None)
                    .filter(|stored| rank < usize::from(stored.replicas));
                entries.extend(wanted.map(|stored| (key, stored)));
            }
            cursor = Some(key);
            visited += 1;
            if entries.len() >= HANDOVER_ENTRIES_MAX {
                break;
            }
        }
        entries.iter().for_each(|(key, stored)| self.replicate(now, node, *key, stored, out));
        self.handovers[0].1 = cursor;
        // A handover that has sent something stays in the list for one more pause, which limits the
        // rate of requests.
        if entries.is_empty() && visited < VISITED_KEYS_MAX {
            self.handovers.remove(0);
        }
        if !self.handovers.is_empty() {
            self.set_keep_timer(now + PAUSE, out);
        }
    }

    /// Returns how many nodes are closer to the key than `node`, provided that no other live
    /// contact is closer than this node. `has_failed` tells whether any contact has failed.
    fn rank_if_closest(&self, key: Id, node: Node, has_failed: bool) -> Option<usize> {
        let is_closer = |id: Id| id.is_closer(self.node.id, key);
        if !has_failed && self.table.count_closer(key) != usize::from(is_closer(node.id)) {
            return None;
        }
        let closest = self.table.closest(key, NODES_MAX, |contact| contact.failures == 0);
        if closest.iter().any(|contact| contact.id != node.id && is_closer(contact.id)) {
            return None;
        }
        // `closest` does not contain this node, which comes first, or second if `node` is closer.
        Some(
            closest.iter().position(|contact| contact.id == node.id)?
                + usize::from(!is_closer(node.id)),
        )
    }
}
