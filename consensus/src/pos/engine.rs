//! The engine of a replica on a proof-of-stake chain: it makes blocks
//! ([`minting`](super::minting)), judges the signers of others by their stakes, and punishes those
//! who sign contradicting blocks ([`slashing`](super::slashing)).

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{
    BlockId, BlockStatus, BlockTree, Genesis, Header, STAKE_HISTORY_BLOCKS, Seal, SharedHeader,
    StakeHistory, StoredStakeHistory, U256, stake_draw, stake_threshold,
};
use synod_machine::{Bytes, Key, Reject, Time};

use super::minting::Minting;
use super::slashing::Slashing;
use super::{PosParameters, PosRule};
use crate::about::{About, Family, Makers, Profile};
use crate::chain::Params;
use crate::contract::{BuiltIn, ChainEvent, Context, Engine};
use crate::interface::{Event, Timer};
use crate::message::Message;
use crate::record::Record;
use crate::rule::HeaderError;
use crate::store::fits;

#[derive(Debug)]
pub(crate) struct PosEngine {
    /// `None` if the replica mints no blocks.
    pub(crate) minting: Option<Minting>,
    pub(crate) slashing: Slashing,
    /// The stakes after the last blocks of the active chain.
    stakes: StakeHistory,
    /// The history up to the snapshot on disk, until the replica starts.
    stored_stakes: Option<Box<StoredStakeHistory>>,
    has_reported_deep_branch: bool,
}

impl Engine for PosEngine {
    const ABOUT: About = About {
        summary: "Proof of stake: a wallet's chance to make the next block grows with its stake",
        ..About::named("pos")
    };
    const PROFILE: Profile = Profile::new(Family::Lottery, "O(n), by gossip");

    type Rule = PosRule;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn check_header(
        rule: &PosRule,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        rule.check(tree, header, now)
    }

    fn earliest_time(_: &PosRule, tree: &BlockTree, parent: &BlockId) -> Time {
        PosRule::earliest_time(tree.get(parent).expect("the parent is in the tree").header())
    }

    fn weight(_: &PosRule, header: &SharedHeader) -> U256 {
        PosRule::weight(header)
    }

    fn seed_after(rule: &PosRule, tree: &BlockTree, parent: &BlockId) -> Bytes<32> {
        rule.seed_after(tree, parent)
    }

    fn restore(_: &PosRule, params: &Params, tree: &BlockTree, disk: Vec<(Key, Record)>) -> Self {
        let mut stored_stakes = None;
        for (_, record) in &disk {
            if let Record::StakeHistory(stored) = record {
                stored_stakes = Some(stored.clone());
            }
        }
        let minting =
            params.signer.clone().map(|signer| Minting::restore(signer, &params.chain, tree, disk));
        let stakes = StakeHistory::new(params.chain.state());
        let slashing = Slashing::restore(&params.chain, tree);
        Self { minting, slashing, stakes, stored_stakes, has_reported_deep_branch: false }
    }

    fn on_event(&mut self, event: ChainEvent<'_>, cx: &mut Context<'_>) {
        match event {
            ChainEvent::Connected(block) => {
                if cx.chain().begins_era(block.shared_header()) {
                    self.stakes = StakeHistory::new(cx.state());
                } else {
                    self.stakes.set_tip(cx.state());
                }
                self.check_stakes_of_children(cx);
            }
            ChainEvent::Disconnected(block) => {
                self.stakes.set_tip(cx.state());
                self.slashing.on_disconnected(block);
            }
            ChainEvent::Message(from, Message::Evidence(evidence)) => {
                self.slashing.on_evidence(from, *evidence, cx);
            }
            ChainEvent::Message(from, message) => cx.refuse(from, &message),
            ChainEvent::PeerUp(peer) => self.slashing.on_peer_up(peer, cx),
            ChainEvent::Snapshot => {
                let stakes = Some(self.stakes.to_stored()).filter(fits).map(Box::new);
                match stakes {
                    Some(stakes) => {
                        cx.out.persist(Record::stake_history_key(), Record::StakeHistory(stakes))
                    }
                    None => cx.out.forget(Record::stake_history_key()),
                }
            }
            ChainEvent::Tip => self.slashing.on_tip(cx),
            event => {
                if matches!(event, ChainEvent::Start) && cx.state().snapshot().is_some() {
                    self.stakes = match self.stored_stakes.take() {
                        Some(stored) => StakeHistory::restore(*stored, cx.state()),
                        None => StakeHistory::new(cx.state()),
                    };
                }
                if let Some(minting) = &mut self.minting {
                    minting.on_event(event, &self.slashing, cx);
                }
            }
        }
    }

    fn check_new_header(&mut self, header: &Header, cx: &mut Context<'_>) -> Result<(), Reject> {
        self.check_branch_depth(header, cx)?;
        self.check_stake(header, cx)?;
        self.detect_offence(header, cx);
        Ok(())
    }

    /// A block is not taken as long as the stake of its signer is unknown: it may have cost
    /// nothing. If its branch is the best, the replica requests it. Of the many blocks that a
    /// signer can make for one second that it won, on any branch, only the first is taken. The
    /// second is evidence.
    fn is_worth_taking(&mut self, header: &SharedHeader, cx: &mut Context<'_>) -> bool {
        if cx.tree().contains(&header.id()) {
            return true;
        }
        if matches!(self.check_stake(header, cx), Ok(false)) {
            return false;
        }
        let Some(pos) = cx.chain().pos().filter(|pos| pos.has_used_win(cx.tree(), header)) else {
            return true;
        };
        if pos.check(cx.tree(), header, cx.chain().block_clock(cx.now)).is_ok() {
            self.detect_offence(header, cx);
        }
        false
    }
}

impl BuiltIn for PosEngine {
    const MAKERS: Makers = Makers::Stakers;

    type Params = PosParameters;

    fn rule(genesis: &Genesis) -> Option<PosRule> {
        let synod_ledger::Engine::Pos(params) = &genesis.engine else { return None };
        let rule = PosRule::new(params.clone(), genesis.version()).with_lottery(genesis.lottery());
        Some(match genesis.era() {
            Some(era) => rule.beginning_at(era.block().shared_header()),
            None => rule,
        })
    }

    fn block_time(rule: &PosRule) -> Duration {
        rule.block_time()
    }

    fn early_max(rule: &PosRule) -> Option<Duration> {
        Some(rule.future_max())
    }
}

impl PosEngine {
    /// Refuses a header whose branch begins so far below the tip that nobody can tell who had a
    /// stake there. The user is told once, because the header may also come from the other side of
    /// a very long partition.
    fn check_branch_depth(&mut self, header: &Header, cx: &mut Context<'_>) -> Result<(), Reject> {
        // After a restart, the tip is lower than this block until all blocks are connected again.
        let best = cx.tree().best();
        let height = cx.tree().common_ancestor(&best.id(), &header.parent).height();
        let is_recent = best.height().0 - height.0 < STAKE_HISTORY_BLOCKS as u64;
        if is_recent || cx.chain().is_past(best.header()) {
            return Ok(());
        }
        if !core::mem::replace(&mut self.has_reported_deep_branch, true) {
            cx.out.emit(Event::Stuck { height: height.next(), reason: Reject::BlockParent });
        }
        Err(Reject::BlockParent)
    }

    /// Refuses a header if its signer cannot have had enough stake. Returns whether the stake is
    /// known.
    ///
    /// The stakes below a fork apply to the other branch too. So a signer without a stake cannot
    /// start a branch on any connected block. If the branch is longer than `stake_depth`, its
    /// further headers can be checked only when its blocks are connected.
    fn check_stake(&self, header: &Header, cx: &Context<'_>) -> Result<bool, Reject> {
        let Seal::Stake { key, difficulty, .. } = header.seal else { return Ok(true) };
        if !cx.store.has_reached_era() {
            return Ok(false);
        }
        let owner = key.address();
        let fork_height = cx.tree().common_ancestor(&cx.tip().id(), &header.parent).height();
        let parent =
            cx.tree().get(&header.parent).expect("the caller checked that the parent is known");
        let stake_max = self.stakes.eligible_stake_max(&owner, fork_height, parent.height());
        let Some(stake_max) = stake_max else { return Ok(false) };
        let draw = stake_draw(
            &cx.chain().rule().seed_after(cx.tree(), &header.parent),
            &owner,
            header.time.as_secs(),
        );
        let can_win =
            stake_threshold(stake_max, difficulty).is_some_and(|threshold| draw <= threshold);
        if can_win { Ok(true) } else { Err(Reject::BlockStake) }
    }

    /// Checks the headers that build on the block that was just connected and whose own blocks are
    /// missing. The UTXOs now show their signers' stakes.
    fn check_stakes_of_children(&self, cx: &mut Context<'_>) {
        for child in cx.tree().children(&cx.tip().id()) {
            if child.status() == BlockStatus::Header
                && self.check_stake(child.header(), cx).is_err()
            {
                cx.invalidate(child.id());
            }
        }
    }

    /// Detects whether a valid new header contradicts another header of the same signer.
    fn detect_offence(&mut self, header: &Header, cx: &mut Context<'_>) {
        if let Some(minting) = &mut self.minting {
            minting.note_if_own(header);
        }
        self.slashing.detect_offence(header, cx);
    }
}
