//! What the next block waits for: the replica's reason, and those that only its host knows.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use synod_consensus::{Chain, Replica, Timer, WaitingFor as Reason};
use synod_machine::Time;

use super::clock;
use crate::api::types::{ClockWait, WaitingFor, WaitingInfo};
use crate::config::MineWhen;
use crate::handle::NodeInfo;

/// What a replica's host knows of its timers, its clock and its miner.
pub(super) struct HostState<'a> {
    pub(super) now: Time,
    pub(super) deadline: &'a dyn Fn(Timer) -> Option<Time>,
    pub(super) mining_paused: bool,
    pub(super) mine: Option<MineWhen>,
    pub(super) clock_wait: Option<ClockWait>,
}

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
    let waiting = replica.waiting(host.now);
    // Validators hold transactions back until a block is asked for.
    let is_idle = waiting.as_ref().is_none_or(|waiting| waiting.reason == Reason::Payments);
    if is_idle && host.mine == Some(MineWhen::OnDemand) {
        let message = "blocks are made on demand; run `synod mine`";
        return Some(WaitingInfo::new(WaitingFor::Request, message.to_owned()));
    }
    let waiting = waiting?;
    let is_drawing = waiting.reason == Reason::Work || waiting.timer == Some(Timer::Mint);
    if is_drawing && host.mining_paused {
        let message = "mining is paused at this node, so it waits for blocks from its peers";
        return Some(WaitingInfo::new(WaitingFor::Others, message.to_owned()));
    }
    if waiting.reason == Reason::Request && host.mine == Some(MineWhen::Payments) {
        let message = "a block is made for each transaction, and on demand; run `synod mine`";
        return Some(WaitingInfo::new(WaitingFor::Request, message.to_owned()));
    }
    let reason = match waiting.reason {
        Reason::Disk => WaitingFor::Disk,
        Reason::Leader => WaitingFor::Leader,
        Reason::Others => WaitingFor::Others,
        Reason::Payments => WaitingFor::Payments,
        Reason::Quorum => WaitingFor::Quorum,
        Reason::Request => WaitingFor::Request,
        Reason::Turn => WaitingFor::Stake,
        Reason::Work => WaitingFor::Work,
    };
    Some(WaitingInfo {
        until_unix_ms: waiting.timer.and_then(host.deadline).and_then(|at| unix_ms(host.now, at)),
        hashes: waiting.hashes.map(f64::round),
        ..WaitingInfo::new(reason, waiting.message)
    })
}

/// The reason of a node that has no peers, because they have switched to a later era. Anybody can
/// announce an era, so that says nothing while the node has peers.
pub(super) fn left_behind(chain: &Chain, node: &NodeInfo) -> Option<WaitingInfo> {
    let ours = chain.genesis().era_number();
    let theirs = node.refused.iter().filter_map(|peer| peer.era).max()?;
    if theirs <= ours || !node.peers.is_empty() {
        return None;
    }
    let message = format!(
        "the network has switched to era {theirs}, but this node is in era {ours} and needs a new \
         invitation"
    );
    Some(WaitingInfo::new(WaitingFor::Era, message))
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
    fn a_deadline_in_the_past_is_left_out() {
        assert_eq!(unix_ms(Time::from_secs(5), Time::from_secs(4)), None);
        assert!(unix_ms(Time::from_secs(5), Time::from_secs(6)).is_some());
    }
}
