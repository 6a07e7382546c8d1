//! What the next block waits for, as far as a replica knows. Without it, a halted network looks
//! like an idle one.

use alloc::format;
use alloc::string::String;
use core::time::Duration;

use synod_ledger::{Block, U256};
use synod_machine::Time;

use super::Replica;
use crate::about::{Faults, Makers};
use crate::description::Role;
use crate::interface::{Timer, ValidatorTimer};
use crate::pbft::{self, Agreement};

/// What the next block waits for.
#[derive(Clone, Debug, PartialEq)]
pub struct Waiting {
    /// The reason.
    pub reason: WaitingFor,
    /// The reason, as text for users. If there is a timer, the text ends with what happens then.
    pub message: String,
    /// The timer at which that changes by itself.
    pub timer: Option<Timer>,
    /// With [`WaitingFor::Work`]: the average number of hashes until a block is found.
    pub hashes: Option<f64>,
}

/// The reason why there is no new block, or no final one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitingFor {
    /// This validator has lost its disk, and does not vote.
    Disk,
    /// The leader is silent, or there is none.
    Leader,
    /// This node makes no blocks.
    Others,
    /// Validators make blocks for transactions only, and none is pending.
    Payments,
    /// Too few validators are connected, or vote.
    Quorum,
    /// Blocks are made on demand, on a devnet.
    Request,
    /// It is not this node's turn.
    Turn,
    /// The miner has not found a block yet.
    Work,
}

impl Waiting {
    fn new(reason: WaitingFor, message: impl Into<String>) -> Self {
        Self { reason, message: message.into(), timer: None, hashes: None }
    }
}

/// A decision takes some milliseconds. Only after this time is the leader the reason.
const DECISION_TIME: Duration = Duration::from_secs(1);

impl Replica {
    /// What the next block waits for. `None` if nothing is in its way, or if the replica has halted
    /// or is reading its blocks.
    pub fn waiting(&self, now: Time) -> Option<Waiting> {
        if self.violation().is_some() || !self.is_settled() {
            return None;
        }
        if !self.has_reached_era() {
            let era = self.chain().genesis().era_number();
            let height = self.chain().era_block().height();
            let message = format!(
                "era {era} begins at height {height}; this node waits for the blocks before it \
                 from its peers"
            );
            return Some(Waiting::new(WaitingFor::Others, message));
        }
        let role = self.engine_state().role;
        match (self.chain().makers(), role) {
            (_, Role::Retired) => Some(Waiting::new(
                WaitingFor::Disk,
                "this validator has lost its disk and signs nothing, because it could contradict \
                 its earlier votes; put back the store that it had last, or go on without it. If \
                 too few validators are left, begin a new era",
            )),
            (_, Role::Recovering) => Some(Waiting::new(
                WaitingFor::Disk,
                "this validator has lost its disk, and does not vote until the others have \
                 decided all that it may have voted for; keep them running and send transactions. \
                 If too few validators are left, begin a new era",
            )),
            (Makers::Validators, _) => self.waiting_for_validators(role, now),
            _ if self.chain().genesis().is_on_demand() => Some(Waiting::new(
                WaitingFor::Request,
                "blocks are made on demand; run `synod mine`",
            )),
            (Makers::Stakers, Role::Staker) => Some(Waiting {
                timer: Some(Timer::Mint),
                ..Waiting::new(WaitingFor::Turn, "this node's stake wins its next block")
            }),
            (Makers::Stakers, _) => Some(Waiting::new(
                WaitingFor::Others,
                "this node has no stake, so it waits for blocks from its peers",
            )),
            (Makers::Miners, _) => Some(self.waiting_for_work()),
        }
    }

    fn waiting_for_validators(&self, role: Role, now: Time) -> Option<Waiting> {
        if let Some(agreement) = self.agreement() {
            return self
                .waiting_for_quorum(role, true)
                .or_else(|| self.waiting_for_payments())
                .or_else(|| self.waiting_for_primary(agreement, role, now));
        }
        let status = self.engine_status();
        if !self.chain().about().is_final() {
            // Blocks come anyway, so what can fail is that they become final.
            let has_finality = self.chain().has_finality();
            let reason = if has_finality { WaitingFor::Quorum } else { WaitingFor::Turn };
            return status.map(|status| Waiting::new(reason, status));
        }
        self.waiting_for_quorum(role, status.is_some())
            .or_else(|| status.map(|status| Waiting::new(WaitingFor::Leader, status)))
            .or_else(|| self.waiting_for_payments())
    }

    /// An engine that tolerates only crashes may change its members, and then needs fewer of the
    /// validators. So their number is the reason only if it `has_trouble`.
    fn waiting_for_quorum(&self, role: Role, has_trouble: bool) -> Option<Waiting> {
        let chain = self.chain();
        let is_fixed = chain.about().faults == Faults::Byzantine;
        let needed = if is_fixed || has_trouble { chain.quorum_stake() } else { 0 };
        let me = self.committee.as_ref().and_then(|committee| committee.links.me);
        let mut connected = self.connected_validators();
        connected.extend(me);
        let stakes = chain.stakes();
        let stake = stakes.sum(connected.iter().copied());
        if stake >= needed || role.is_passive() {
            return None;
        }
        let all = chain.genesis().engine.validators().len();
        let lack = if stakes.are_equal() {
            format!("{needed} needed")
        } else {
            let total = u128::from(stakes.total());
            let has = 100 * u128::from(stake) / total;
            let needed = (100 * u128::from(needed)).div_ceil(total);
            format!("with {has} % of the stake, {needed} % needed")
        };
        let count = connected.len();
        let message = format!("no quorum: {count} of {all} validators connected, {lack}");
        Some(Waiting::new(WaitingFor::Quorum, message))
    }

    fn waiting_for_payments(&self) -> Option<Waiting> {
        if self.chain().empty_blocks_param().is_some() {
            return None;
        }
        let message = "no transaction is pending; validators make a block when one arrives";
        self.mempool().is_empty().then(|| Waiting::new(WaitingFor::Payments, message))
    }

    fn waiting_for_primary(
        &self,
        agreement: &Agreement<Block>,
        role: Role,
        now: Time,
    ) -> Option<Waiting> {
        if role.is_passive() || now.since(self.store.tip().header().time) < DECISION_TIME {
            return None;
        }
        let view = agreement.view();
        if agreement.is_view_timer_set() {
            let primary = agreement.rules().validators.primary(view);
            let name = &self.chain().genesis().engine.validators()[usize::from(primary.0)].name;
            let message = format!("view {view}: no block from its leader {name} yet; next leader");
            let timer = Timer::Agreement(ValidatorTimer::Agreement(pbft::Timer::View));
            return Some(Waiting {
                timer: Some(timer),
                ..Waiting::new(WaitingFor::Leader, message)
            });
        }
        // In an active view, the validator does not wait for transactions that are held back.
        let message = format!("view {view}: waiting for more validators to join the view change");
        (!agreement.is_active()).then(|| Waiting::new(WaitingFor::Leader, message))
    }

    fn waiting_for_work(&self) -> Waiting {
        let Some(target) = self.job().and_then(|job| job.target.to_target()) else {
            let message = "this node does not mine, so it waits for blocks from its peers";
            return Waiting::new(WaitingFor::Others, message);
        };
        let hashes = to_f64(U256::MAX / target.saturating_add(U256::from(1)));
        let message = format!("a block takes {hashes:.0} hashes on average");
        Waiting { hashes: Some(hashes), ..Waiting::new(WaitingFor::Work, message) }
    }
}

fn to_f64(number: U256) -> f64 {
    let limb_size = u64::MAX as f64;
    number.as_limbs().iter().rev().fold(0.0, |sum, limb| sum * limb_size + *limb as f64)
}
