//! What the next block waits for, as far as this peer knows. Without it, a halted network looks
//! like an idle one.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use synod_consensus::{Replica, Rule, Timer, ValidatorTimer, pbft};
use synod_ledger::U256;
use synod_machine::Time;

use super::clock;
use crate::api::types::{ClockWait, WaitingFor, WaitingInfo};

/// What a replica's host knows of its timers, its clock and its miner.
pub(super) struct HostState<'a> {
    pub(super) now: Time,
    pub(super) deadline: &'a dyn Fn(Timer) -> Option<Time>,
    pub(super) mining_paused: bool,
    pub(super) clock_wait: Option<ClockWait>,
}

const NO_PAYMENT: &str = "no payment is pending; validators make a block when one arrives";
const MINING_PAUSED: &str =
    "mining is paused at this peer, so it waits for blocks from other peers";

/// What the replica's next block waits for.
pub(super) fn waiting(replica: &Replica, host: &HostState<'_>) -> Option<WaitingInfo> {
    if replica.violation().is_some() || !replica.is_settled() {
        return None;
    }
    if let Some(ClockWait { ahead_ms, until_unix_ms }) = host.clock_wait {
        let ahead = clock::format_span(Duration::from_millis(ahead_ms));
        let message = format!(
            "the newest block is {ahead} ahead of this machine's clock; the next one is possible"
        );
        return Some(WaitingInfo {
            until_unix_ms: Some(until_unix_ms),
            ..WaitingInfo::new(WaitingFor::Clock, message)
        });
    }
    match replica.chain().rule() {
        Rule::Other(_) => waiting_added(replica),
        Rule::Pbft(_) => waiting_votes(replica, host),
        Rule::Pos(_) | Rule::Pow(_) if replica.chain().genesis().is_play() => {
            let message = "blocks are made on demand; run `synod mine`";
            Some(WaitingInfo::new(WaitingFor::Request, message.to_owned()))
        }
        Rule::Pos(_) => Some(waiting_stake(replica, host)),
        Rule::Pow(_) => Some(waiting_work(replica, host)),
    }
}

fn waiting_added(replica: &Replica) -> Option<WaitingInfo> {
    match (replica.engine_status(), replica.chain().about().is_final()) {
        (Some(status), true) => Some(WaitingInfo::new(WaitingFor::Leader, status)),
        (None, true) => replica
            .mempool()
            .is_empty()
            .then(|| WaitingInfo::new(WaitingFor::Payments, NO_PAYMENT.to_owned())),
        (status, false) => status.map(|status| WaitingInfo::new(WaitingFor::Stake, status)),
    }
}

fn waiting_votes(replica: &Replica, host: &HostState<'_>) -> Option<WaitingInfo> {
    let agreement = replica.agreement()?;
    let params = replica.chain().pbft()?.params();
    let validators = &agreement.rules().validators;
    let is_validator = agreement.my_id().is_some();
    let connected = replica.connected_validators().len() + usize::from(is_validator);
    // Other peers need no connection to a validator, because blocks are gossiped.
    if is_validator && connected < validators.quorum() {
        let all = params.validators.len();
        let quorum = validators.quorum();
        let message =
            format!("no quorum: {connected} of {all} validators connected, {quorum} needed");
        return Some(WaitingInfo::new(WaitingFor::Quorum, message));
    }
    if replica.mempool().is_empty() {
        return Some(WaitingInfo::new(WaitingFor::Payments, NO_PAYMENT.to_owned()));
    }
    // A decision takes some milliseconds. Only after a longer time is the leader the reason.
    let last_block = replica.state().tip();
    let last_block_at = replica.tree().get(&last_block)?.header().time;
    if !is_validator || host.now.since(last_block_at).as_secs() < 1 {
        return None;
    }
    let view = agreement.view();
    let timer = Timer::Agreement(ValidatorTimer::Agreement(pbft::Timer::View));
    Some(match (host.deadline)(timer) {
        Some(at) => {
            let leader = params.validators.get(usize::from(validators.primary(view).0));
            let leader = leader.map_or("unknown", |validator| validator.name.as_str());
            let message =
                format!("view {view}: no block from its leader {leader} yet; next leader");
            WaitingInfo {
                until_unix_ms: unix_ms(host.now, at),
                ..WaitingInfo::new(WaitingFor::Leader, message)
            }
        }
        // The validator does not wait for these payments, because their coins do not exist.
        None if agreement.is_active() => return None,
        None => {
            let message =
                format!("view {view}: waiting for more validators to join the view change");
            WaitingInfo::new(WaitingFor::Leader, message)
        }
    })
}

fn waiting_stake(replica: &Replica, host: &HostState<'_>) -> WaitingInfo {
    let stake = replica.signer().map(|signer| replica.state().eligible_stake(&signer.address()));
    if stake.is_none_or(|stake| stake.0 == 0) {
        let message = "this peer has no stake, so it waits for blocks from other peers".to_owned();
        return WaitingInfo::new(WaitingFor::Others, message);
    }
    if host.mining_paused {
        return WaitingInfo::new(WaitingFor::Others, MINING_PAUSED.to_owned());
    }
    let message = "this peer's stake wins its next block".to_owned();
    let until_unix_ms = (host.deadline)(Timer::Mint).and_then(|at| unix_ms(host.now, at));
    WaitingInfo { until_unix_ms, ..WaitingInfo::new(WaitingFor::Stake, message) }
}

fn waiting_work(replica: &Replica, host: &HostState<'_>) -> WaitingInfo {
    let target =
        replica.job().and_then(|job| job.target.to_target()).filter(|_| !host.mining_paused);
    let Some(target) = target else {
        let message = if host.mining_paused {
            MINING_PAUSED
        } else {
            "this peer does not mine, so it waits for blocks from other peers"
        };
        return WaitingInfo::new(WaitingFor::Others, message.to_owned());
    };
    let hashes = 2_f64.powi(256) / (to_f64(target) + 1.0);
    let message = format!("a block takes {hashes:.0} hashes on average");
    WaitingInfo { hashes: Some(hashes.round()), ..WaitingInfo::new(WaitingFor::Work, message) }
}

fn to_f64(number: U256) -> f64 {
    number.as_limbs().iter().rev().fold(0.0, |sum, limb| sum * 2_f64.powi(64) + *limb as f64)
}

/// The wall-clock time at which the protocol's clock shows `at`. `None` if that is in the past.
fn unix_ms(now: Time, at: Time) -> Option<u64> {
    let left = Some(at.since(now)).filter(|left| !left.is_zero())?;
    let at = SystemTime::now().duration_since(UNIX_EPOCH).ok()? + left;
    u64::try_from(at.as_millis()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_are_converted_to_the_nearest_number() {
        assert_eq!(to_f64(U256::from(5)), 5.0);
        assert_eq!(to_f64(U256::MAX), 2_f64.powi(256));
        assert_eq!(to_f64(U256::from(3) << 70), 3.0 * 2_f64.powi(70));
    }

    #[test]
    fn a_deadline_in_the_past_is_left_out() {
        assert_eq!(unix_ms(Time::from_secs(5), Time::from_secs(4)), None);
        assert!(unix_ms(Time::from_secs(5), Time::from_secs(6)).is_some());
    }
}
