//! Sends requested blocks no faster than their connection takes them.
//!
//! A peer does not know how large the blocks are that it requests. After small blocks it requests
//! many, and large ones would overflow the connection's queue. The peer would then wait for the
//! dropped blocks until its request expires. So only their ids wait here, and each block is read
//! again when the queue has room.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use synod_consensus::{Message as ReplicaMessage, Record as ReplicaRecord};
use synod_ledger::{Block, BlockId};
use synod_machine::PeerId as Handle;
use synod_peer::{Message, Record, codec};

use super::{Driver, DriverError};
use crate::net::{NetCommand, PeerId};

/// From this many queued bytes on, blocks wait. With the largest block on top, the queue still has
/// room for other messages.
const QUEUED_BYTES_MAX: usize = 3 << 20;
/// The maximum number of blocks that wait for one peer: twice the downloader's `IN_FLIGHT_MAX`.
const WAITING_MAX: usize = 128;
/// After this time the peer has given its request up (`ANSWER_TIME_MAX`).
const WAIT_MAX: Duration = Duration::from_secs(10);
/// How often the queues are checked while blocks wait.
const CHECK_INTERVAL: Duration = Duration::from_millis(5);
/// The same while none wait. A released frame takes memory until it is checked.
const CLEAN_UP_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Uploads(BTreeMap<PeerId, Upload>);

#[derive(Default)]
struct Upload {
    /// The frames that were sent. The network releases a frame when it leaves the queue.
    frames: Vec<Weak<[u8]>>,
    /// The oldest first.
    waiting: VecDeque<(BlockId, Instant)>,
}

impl Upload {
    fn has_room(&self) -> bool {
        let queued = self.frames.iter().filter_map(Weak::upgrade);
        queued.map(|frame| frame.len()).sum::<usize>() < QUEUED_BYTES_MAX
    }
}

impl Uploads {
    /// How long the driver may sleep.
    pub(super) fn sleep_max(&self) -> Duration {
        let interval = |upload: &Upload| {
            if upload.waiting.is_empty() { CLEAN_UP_INTERVAL } else { CHECK_INTERVAL }
        };
        self.0.values().map(interval).min().unwrap_or(Duration::MAX)
    }

    pub(super) fn remove_peer(&mut self, peer: &PeerId) {
        self.0.remove(peer);
    }

    /// Returns true if a block may be sent now. Otherwise it waits, or is dropped if too many do.
    fn admit(&mut self, peer: PeerId, id: BlockId, now: Instant) -> bool {
        let upload = self.0.entry(peer).or_default();
        if upload.waiting.is_empty() && upload.has_room() {
            return true;
        }
        if upload.waiting.len() < WAITING_MAX {
            upload.waiting.push_back((id, now));
        }
        false
    }

    fn note_sent(&mut self, peer: PeerId, frame: &Arc<[u8]>) {
        self.0.entry(peer).or_default().frames.push(Arc::downgrade(frame));
    }

    /// Takes a waiting block for which there is room.
    fn next_due(&mut self, now: Instant) -> Option<(PeerId, BlockId)> {
        self.0.retain(|_, upload| {
            upload.frames.retain(|frame| frame.strong_count() > 0);
            upload.waiting.retain(|(_, since)| now - *since < WAIT_MAX);
            !upload.frames.is_empty() || !upload.waiting.is_empty()
        });
        let mut ready = self.0.iter_mut().filter(|(_, upload)| upload.has_room());
        ready.find_map(|(peer, upload)| Some((*peer, upload.waiting.pop_front()?.0)))
    }
}

impl Driver {
    /// Sends a block to one peer, now or when its connection has room.
    pub(super) async fn upload(&mut self, to: Handle, block: Block) -> Result<(), DriverError> {
        match self.peer_table.connected_peer(to) {
            Some(peer) if self.uploads.admit(peer, block.id(), Instant::now()) => {
                self.send_answer(peer, ReplicaMessage::Block(block)).await
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Sends the next waiting blocks for which there is room.
    pub(super) async fn resume_uploads(&mut self) -> Result<(), DriverError> {
        // Other work must not wait for all of them.
        for _ in 0..WAITING_MAX {
            let Some((peer, id)) = self.uploads.next_due(Instant::now()) else { break };
            let answer = match self.parts.store.record_of_peer(&ReplicaRecord::body_key(id))? {
                Some(Record::Replica(ReplicaRecord::Body(block))) => ReplicaMessage::Block(block),
                // The block was pruned meanwhile.
                _ => ReplicaMessage::Missing(vec![id]),
            };
            self.send_answer(peer, answer).await?;
        }
        Ok(())
    }

    async fn send_answer(
        &mut self,
        peer: PeerId,
        answer: ReplicaMessage,
    ) -> Result<(), DriverError> {
        let frame = codec::encode_message(&Message::Replica(answer)).into();
        self.uploads.note_sent(peer, &frame);
        self.send(NetCommand::Send { to: vec![peer], frame }).await
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    fn id(number: usize) -> BlockId {
        BlockId(Bytes([number as u8; 32]))
    }

    /// Uploads in which a peer's queue is full until the returned frame is dropped.
    fn full() -> (Uploads, PeerId, Arc<[u8]>) {
        let mut uploads = Uploads::default();
        let peer = PeerId::random();
        let frame = vec![0; QUEUED_BYTES_MAX].into();
        uploads.note_sent(peer, &frame);
        (uploads, peer, frame)
    }

    #[test]
    fn blocks_wait_in_order_while_their_own_queue_is_full() {
        let (mut uploads, peer, frame) = full();
        let now = Instant::now();
        assert!(!uploads.admit(peer, id(1), now));
        assert!(uploads.admit(PeerId::random(), id(1), now));
        assert_eq!(uploads.next_due(now), None);
        assert_eq!(uploads.sleep_max(), CHECK_INTERVAL);

        drop(frame);
        assert!(!uploads.admit(peer, id(2), now));
        assert_eq!(uploads.next_due(now), Some((peer, id(1))));
        assert_eq!(uploads.next_due(now), Some((peer, id(2))));
        assert_eq!(uploads.next_due(now), None);
        assert!(uploads.0.is_empty());
    }

    #[test]
    fn a_peer_that_reads_nothing_holds_few_ids_for_a_limited_time() {
        let (mut uploads, peer, _frame) = full();
        let now = Instant::now();
        for number in 0..=WAITING_MAX {
            assert!(!uploads.admit(peer, id(number), now));
        }
        assert_eq!(uploads.0[&peer].waiting.len(), WAITING_MAX);
        assert_eq!(uploads.next_due(now + WAIT_MAX), None);
        assert!(uploads.0[&peer].waiting.is_empty());
    }
}
