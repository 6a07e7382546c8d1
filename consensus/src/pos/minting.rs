//! Minting on a proof-of-stake chain.
//!
//! For each second, a wallet has one try to win the right to make a block. All tries on a parent
//! can be computed in advance, so the replica sets a timer for the next second that its stake wins.
//!
//! A signed block is written to disk before it is sent ([`Record::Signed`]), and no other block of
//! the same or a lower height is signed. The record contains the whole block. If it contained only
//! the height, a crash before the block itself was stored would lose the block, and the wallet
//! could not sign another one. A chain with a single active wallet would stop for ever. After a
//! restart, the replica stores and publishes the block that it signed last, unless that block was
//! stored before.
//!
//! A wallet that lost its disk does not know what it has signed. It is silent for
//! [`SILENT_BLOCK_TIMES`]. After that time each second is later than those that it signed, and the
//! chain has usually passed the heights that it signed. The silence always ends, so that a network
//! whose wallets have all lost their disks goes on.

use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{Block, BlockId, BlockStatus, BlockTree, Header, Seal, SecretKey};
use synod_machine::{Key, Reject, Time};

use super::slashing::Slashing;
use super::{LastSigned, PosRule};
use crate::chain::Chain;
use crate::contract::{ChainEvent, Context};
use crate::interface::{Event, GossipItem, Timer};
use crate::record::Record;

/// How many seconds are tried in advance. The tries for an hour take about a millisecond. If none
/// of them wins, the search continues an hour later.
const SEARCH_SECS: u64 = 3_600;

/// How long a wallet that lost its disk signs nothing, in block times. Forks of an undisturbed
/// network are shorter: an attacker with 30 % of the stake replaces 32 blocks with a probability
/// below 0.1 % (Rosenfeld 2014).
const SILENT_BLOCK_TIMES: u32 = 32;

/// How long a win waits while the UTXOs of another block are read from disk. If that block turns
/// out to be invalid, the wallet makes its own.
const COIN_READ_TIME: Duration = Duration::from_millis(10);

/// The wallet's key, its last signature and the next second that its stake wins.
#[derive(Debug)]
pub(crate) struct Minting {
    pub(crate) signer: SecretKey,
    pub(crate) last_signed: LastSigned,
    /// The block that was signed last before a restart. It may never have been sent.
    unsent: Option<Block>,
    /// The id of that block, once the replica adds it again.
    resent: Option<BlockId>,
    /// The next second that the stake wins, and the parent for which it does.
    next_win: Option<NextWin>,
    /// Whether the disk has the marker of a disk loss ([`Record::disk_loss_marker`]).
    has_lost_disk: bool,
    is_suspended: bool,
}

#[derive(Debug)]
struct NextWin {
    parent: BlockId,
    second: u64,
}

impl Minting {
    /// Restores the last signature from the block that was signed last and from all known headers.
    /// If the disk was lost at some time, the wallet's earlier headers may since have come back
    /// from other peers; the wallet must not contradict them.
    pub(super) fn restore(
        signer: SecretKey,
        chain: &Chain,
        tree: &BlockTree,
        disk: Vec<(Key, Record)>,
    ) -> Self {
        let last_signed = LastSigned::default();
        let next_win = None;
        let mut minting = Self {
            signer,
            last_signed,
            unsent: None,
            resent: None,
            next_win,
            has_lost_disk: false,
            is_suspended: chain.genesis().is_on_demand(),
        };
        let in_era = tree.iter().filter(|node| !chain.is_past(node.header()));
        in_era.for_each(|node| minting.note_if_own(node.header()));
        for (key, record) in disk {
            if let Record::Signed(block) = record {
                minting.note_if_own(block.header());
                let status = tree.get(&block.id()).map(|node| node.status());
                minting.unsent =
                    Some(block).filter(|_| matches!(status, None | Some(BlockStatus::Header)));
            } else if key == Record::disk_loss_marker().0 {
                minting.has_lost_disk = true;
            }
        }
        minting
    }

    /// Updates the last signature if this wallet signed the header.
    pub(super) fn note_if_own(&mut self, header: &Header) {
        if matches!(header.seal, Seal::Stake { key, .. } if key == self.signer.public()) {
            self.last_signed.height = self.last_signed.height.max(header.height);
            self.last_signed.second = self.last_signed.second.max(header.time.as_secs());
        }
    }

    pub(super) fn on_event(
        &mut self,
        event: ChainEvent<'_>,
        slashing: &Slashing,
        cx: &mut Context<'_>,
    ) {
        let Some(pos) = cx.chain().pos() else { return };
        match event {
            ChainEvent::Added(block, Ok(true)) => {
                cx.out.emit(Event::Publish(GossipItem::Block(block)))
            }
            // This node's clock was set back behind the chain's time.
            ChainEvent::Added(_, Ok(false) | Err(Reject::BlockTimeFuture)) => {}
            // A block from before a restart is lost if its parent is missing on disk. The wallet
            // mints on the next tip.
            ChainEvent::Added(block, Err(reason)) => {
                assert!(
                    self.resent == Some(block.id()),
                    "this replica minted an invalid block: {reason}"
                );
            }
            ChainEvent::Build => self.schedule(pos, cx),
            ChainEvent::Start if self.has_lost_disk => {
                let silent_until = cx.now + pos.block_time() * SILENT_BLOCK_TIMES;
                self.last_signed.second = self.last_signed.second.max(silent_until.as_secs());
            }
            ChainEvent::StepDone => {
                if let Some(block) = self.unsent.take() {
                    self.resent = Some(block.id());
                    cx.add_block(block);
                }
            }
            ChainEvent::SuspendMinting(is_suspended) => {
                self.is_suspended = is_suspended || cx.chain().genesis().is_on_demand();
                self.next_win = None;
                // Otherwise the search starts when the reorganisation is finished.
                if cx.is_settled() {
                    self.schedule(pos, cx);
                }
            }
            ChainEvent::Timer(Timer::Mint) if cx.is_waiting_for_coins() => {
                cx.out.set(Timer::Mint, cx.now + COIN_READ_TIME)
            }
            // Otherwise the search starts again when the reorganisation is finished.
            ChainEvent::Timer(Timer::Mint) if cx.is_settled() => match self.next_win.take() {
                Some(NextWin { parent, second })
                    if parent == cx.tip().id() && second <= cx.now.as_secs() =>
                {
                    self.mint(pos, second, slashing, cx);
                }
                Some(_) | None => self.schedule(pos, cx),
            },
            _ => {}
        }
    }

    /// Sets the timer for the next second in which this node's stake wins a block on the current
    /// tip.
    fn schedule(&mut self, pos: &PosRule, cx: &mut Context<'_>) {
        let parent = cx.tip();
        let address = self.signer.address();
        let stake = cx.state().eligible_stake(&address);
        if self.is_suspended || stake.0 == 0 || parent.height().next() <= self.last_signed.height {
            return; // The next tip starts a new search.
        }
        let difficulty = pos.difficulty_after(cx.tree(), &parent.id());
        let first =
            parent.header().time.as_secs().max(cx.now.as_secs()).max(self.last_signed.second) + 1;
        let seed = pos.seed_after(cx.tree(), &parent.id());
        let win = pos.next_win(&seed, &address, stake, difficulty, first..first + SEARCH_SECS);
        self.next_win = win.map(|second| NextWin { parent: parent.id(), second });
        cx.out.set(Timer::Mint, Time::from_secs(win.unwrap_or(first + SEARCH_SECS - 1)));
    }

    fn mint(&mut self, pos: &PosRule, second: u64, slashing: &Slashing, cx: &mut Context<'_>) {
        let height = cx.tip().height().next();
        // A header that this wallet signed before it lost its disk may have arrived since the
        // search.
        if !self.last_signed.allows(height, second) {
            return self.schedule(pos, cx);
        }
        let seal = pos.unsigned_seal(&self.signer, pos.difficulty_after(cx.tree(), &cx.tip().id()));
        let time = Time::from_secs(second);
        let address = self.signer.address();
        let mut template = cx.template_with_evidence(time, address, seal, slashing.usable(cx));
        template.header = pos.sign_header(template.header, &self.signer);
        self.last_signed = LastSigned { height, second };
        let block = template.into_block();
        cx.out.persist(Record::signed_key(), Record::Signed(block.clone()));
        if core::mem::take(&mut self.has_lost_disk) {
            cx.out.forget(Record::disk_loss_marker().0);
        }
        cx.add_block(block);
    }
}
