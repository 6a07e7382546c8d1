//! Verifies the signatures of received transactions beside the protocol thread.
//!
//! A batch of inputs waits here until its transactions are verified, and later batches wait behind
//! it, so the order of inputs stays. Meanwhile the driver steps the peer with earlier batches. A
//! transaction remembers that its signatures are valid, and the peer verifies any that does not. So
//! no verdict depends on this module.
//!
//! The threads are those that the driver's runtime has for blocking work. They start when there is
//! work, and end when they have been idle for some seconds.

use std::collections::VecDeque;
use std::num::NonZeroUsize;
use std::thread::available_parallelism;

use synod_consensus::{GossipItem, Replica};
use synod_ledger::{Block, IdSet, Tx, TxId};
use synod_peer::{Item, Message};
use tokio::task::{JoinHandle, spawn_blocking};

use super::DriverInput;
use super::network::Gossiped;
use super::peer_table::PeerTable;
use crate::handle::DriverRequest;

/// Below this number, the protocol thread verifies the transactions: waking a thread costs as much.
const CHUNK_MIN: usize = 8;
/// A batch is divided among the threads only into chunks of at least this size. Smaller ones cost
/// more for each signature.
const SHARED_CHUNK_MIN: usize = 128;
/// The maximum number of waiting batches. They keep more threads busy than one protocol thread can
/// follow, and further ones would only delay votes.
const BATCHES_MAX: usize = 4;
/// The number of ids after which the verifier forgets which transactions it has seen.
const SEEN_MAX: usize = 1 << 16;

/// The number of threads: one for each core.
pub(super) fn threads() -> usize {
    available_parallelism().map_or(1, NonZeroUsize::get)
}

pub(super) struct Verifier {
    threads: usize,
    /// The oldest first.
    waiting: VecDeque<Waiting>,
    /// The checks of downloaded blocks.
    downloads: Vec<JoinHandle<()>>,
    /// The latest transactions. Copies need no check, and later ones may spend their outputs.
    seen: IdSet<TxId>,
}

struct Waiting {
    inputs: Vec<DriverInput>,
    chunks: Vec<JoinHandle<()>>,
}

impl Verifier {
    pub(super) fn new() -> Self {
        Self {
            threads: threads(),
            waiting: VecDeque::new(),
            downloads: Vec::new(),
            seen: IdSet::default(),
        }
    }

    /// Whether it takes another batch. While it does not, the next one grows, which makes each
    /// signature cheaper.
    pub(super) fn has_room(&self) -> bool {
        self.waiting.len() < self.threads.min(BATCHES_MAX)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Adds a batch, and starts to verify its transactions. A light client has no `replica`.
    pub(super) fn push(
        &mut self,
        inputs: Vec<DriverInput>,
        replica: Option<&Replica>,
        peers: &PeerTable,
    ) {
        let unverified = match replica {
            Some(replica) if replica.is_settled() => self.unverified(&inputs, replica, peers),
            Some(_) | None => Vec::new(),
        };
        let mut chunks = Vec::new();
        if unverified.len() >= CHUNK_MIN {
            let count = (unverified.len() / SHARED_CHUNK_MIN).clamp(1, self.threads);
            for chunk in unverified.chunks(unverified.len().div_ceil(count)).map(<[Tx]>::to_vec) {
                chunks.push(spawn_blocking(move || Tx::check_signatures_ahead(&chunk)));
            }
        }
        self.waiting.push_back(Waiting { inputs, chunks });
    }

    /// Takes the oldest batch, if it is verified.
    pub(super) fn pop(&mut self) -> Option<Vec<DriverInput>> {
        let is_verified = self.waiting.front()?.chunks.iter().all(JoinHandle::is_finished);
        if is_verified { self.waiting.pop_front().map(|batch| batch.inputs) } else { None }
    }

    /// Takes all batches, verified or not.
    pub(super) fn take_all(&mut self) -> Vec<Vec<DriverInput>> {
        self.waiting.drain(..).map(|batch| batch.inputs).collect()
    }

    /// Starts to verify a downloaded block, and returns true. It takes only a few at a time,
    /// because batches wait for the same threads.
    pub(super) fn try_download(&mut self, block: &Block) -> bool {
        self.downloads.retain(|check| !check.is_finished());
        if self.downloads.len() >= 2 * self.threads {
            return false;
        }
        let block = block.clone();
        self.downloads.push(spawn_blocking(move || {
            // Anybody can send a known header with another body, which must cost no signature.
            if block.merkle_root() == block.header().root {
                block.check_signatures_ahead();
            }
        }));
        true
    }

    /// Waits until the oldest batch is verified.
    pub(super) async fn verified(&mut self) {
        let Some(Waiting { chunks, .. }) = self.waiting.front_mut() else { return };
        while let Some(chunk) = chunks.last_mut() {
            // After a panic, the protocol thread verifies the chunk itself.
            let _ = chunk.await;
            chunks.pop();
        }
    }

    fn unverified(
        &mut self,
        inputs: &[DriverInput],
        replica: &Replica,
        peers: &PeerTable,
    ) -> Vec<Tx> {
        if self.seen.len() > SEEN_MAX {
            self.seen.clear();
        }
        let mempool = replica.mempool();
        let mut unverified = Vec::new();
        for input in inputs {
            let proposed = proposed_payments(input, replica, peers);
            mempool.mark_verified(proposed);
            for payments in [received_payments(input), proposed] {
                let (state, rules) = (replica.state(), replica.chain().rules());
                unverified.extend(mempool.unverified(state, rules, payments, &mut self.seen));
            }
        }
        unverified
    }
}

/// The transactions that an input brings for the mempool.
pub(super) fn received_payments(input: &DriverInput) -> &[Tx] {
    match input {
        DriverInput::Message { message: Message::Replica(message), .. } => message.payments(),
        DriverInput::Gossip(Gossiped { item: Ok(GossipItem::Payment(tx)), .. })
        | DriverInput::Request(DriverRequest::Submit { tx, .. }) => std::slice::from_ref(tx),
        _ => &[],
    }
}

/// The transactions in a validator's proposal or new block. The replica refuses those of other
/// peers by their sender or their seal, before it verifies a transaction.
fn proposed_payments<'a>(input: &'a DriverInput, replica: &Replica, peers: &PeerTable) -> &'a [Tx] {
    let of_block = |block: &'a Block| {
        if replica.tree().contains(&block.id()) { &[] } else { block.payments() }
    };
    let is_validator =
        |peer| peers.connected_handle(peer).is_some_and(|peer| replica.is_validator(peer));
    match input {
        DriverInput::Message { peer, message } if is_validator(peer) => {
            match (message, message.item()) {
                (Message::Replica(message), _) => message.proposed_payments(),
                (_, Some(Item::Block(block))) => of_block(block),
                _ => &[],
            }
        }
        DriverInput::Gossip(Gossiped { source, item: Ok(GossipItem::Block(block)), .. })
            if is_validator(source) =>
        {
            of_block(block)
        }
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_batch_waits_behind_one_that_is_still_being_verified() {
        let mut verifier = Verifier { threads: 2, ..Verifier::new() };
        let (finish, finished) = oneshot::channel::<()>();
        let check = tokio::spawn(async move { finished.await.expect("the test finishes it") });
        verifier.waiting.extend([
            Waiting { inputs: vec![DriverInput::Timer], chunks: vec![check] },
            Waiting { inputs: vec![DriverInput::Stop], chunks: Vec::new() },
        ]);
        assert!(verifier.pop().is_none() && !verifier.has_room());

        finish.send(()).expect("the check waits");
        verifier.verified().await;
        assert!(matches!(verifier.pop().as_deref(), Some([DriverInput::Timer])));
        assert!(matches!(verifier.pop().as_deref(), Some([DriverInput::Stop])));
        assert!(verifier.is_empty() && verifier.has_room());
    }
}
