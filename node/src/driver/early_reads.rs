//! Reads of UTXOs and blocks, which do not wait for the disk thread as other effects do. If they
//! did, a peer that catches up would connect one block for each commit.
//!
//! They find what they would find later. Only a new snapshot changes UTXOs, and while one is being
//! written, the reads of UTXOs wait behind it. A block never changes, and if it is not on disk yet,
//! its read waits, too.

use synod_consensus::{Command as ReplicaCommand, Event as ReplicaEvent, Record as ReplicaRecord};
use synod_ledger::BlockId;
use synod_machine::{Effect, Key};
use synod_peer::{Command, Event, Peer, Record};

use super::{Driver, DriverError};

/// The records to read next.
#[derive(Default)]
pub(super) struct EarlyReads {
    blocks: Vec<Key>,
    coins: Vec<Key>,
    /// The number of snapshots that are not durable yet.
    open_snapshots: usize,
}

impl EarlyReads {
    /// Takes the effect if it is a read that need not wait, and returns it otherwise.
    pub(super) fn take(&mut self, effect: Effect<Peer>) -> Option<Effect<Peer>> {
        match &effect {
            Effect::Emit(Event::Replica(ReplicaEvent::Load(key)))
                if ReplicaRecord::is_coin_key(key) && self.open_snapshots == 0 =>
            {
                self.coins.push(*key);
                return None;
            }
            Effect::Emit(Event::Replica(ReplicaEvent::Load(key)))
                if *key == ReplicaRecord::body_key(BlockId(key.name)) =>
            {
                self.blocks.push(*key);
                return None;
            }
            Effect::Persist { key, .. } if *key == ReplicaRecord::snapshot_key() => {
                self.open_snapshots += 1
            }
            _ => {}
        }
        Some(effect)
    }

    /// Called with each key whose record is durable.
    pub(super) fn on_durable(&mut self, key: &Key) {
        if *key == ReplicaRecord::snapshot_key() {
            self.open_snapshots -= 1;
        }
    }
}

impl Driver {
    /// Reads the UTXOs and blocks that the last steps have asked for.
    pub(super) fn read_early(&mut self) -> Result<(), DriverError> {
        let coins = std::mem::take(&mut self.early_reads.coins);
        self.load(coins)?;
        for key in std::mem::take(&mut self.early_reads.blocks) {
            if let Some(Record::Replica(record)) = self.parts.store.record(&key)? {
                self.follow_up.push_back(Command::Replica(ReplicaCommand::Loaded {
                    key,
                    record: Some(record),
                }));
            } else {
                self.effects.push(Effect::Emit(Event::Replica(ReplicaEvent::Load(key))));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use synod_ledger::{OutPoint, TxId};
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn blocks_are_read_early_and_coins_unless_a_snapshot_is_being_written() {
        let id = Bytes([1; 32]);
        let coin = ReplicaRecord::coin_key(&OutPoint { tx: TxId(id), index: 0 });
        let keys =
            [coin, ReplicaRecord::body_key(BlockId(id)), ReplicaRecord::undo_key(BlockId(id))];
        let are_early = |reads: &mut EarlyReads| {
            keys.map(|key| {
                reads.take(Effect::Emit(Event::Replica(ReplicaEvent::Load(key)))).is_none()
            })
        };
        let mut reads = EarlyReads { open_snapshots: 1, ..EarlyReads::default() };
        assert_eq!(are_early(&mut reads), [false, true, false]);
        reads.on_durable(&ReplicaRecord::snapshot_key());
        assert_eq!(are_early(&mut reads), [true, true, false]);
    }
}
