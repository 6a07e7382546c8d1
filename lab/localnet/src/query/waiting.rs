//! Explains why a network makes no blocks, from what each of its nodes is waiting for.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use synod_consensus::engine::Makers;
use synod_node::api::types::{Status, WaitingFor, WaitingInfo};
use synod_text::duration::format_duration;

use crate::query::status::NetworkStatus;

/// What a node waits for, with the time that is left.
pub fn describe(waiting: &WaitingInfo) -> String {
    match waiting.until_unix_ms.map(time_left) {
        Some(left) => format!("{} in {}", waiting.message, format_wait(left)),
        None => waiting.message.clone(),
    }
}

/// Whether the node waits for something that does not happen in a healthy network.
pub fn is_halted(waiting: &WaitingInfo) -> bool {
    use WaitingFor::{Clock, Disk, Era, Leader, Quorum};
    matches!(waiting.reason, Clock | Disk | Era | Leader | Quorum)
}

/// The reasons why the network makes no blocks, one sentence each. Empty if it is making blocks, or
/// if no node knows the reason.
pub fn reasons(network: &NetworkStatus) -> Vec<String> {
    let answers: Vec<&Status> = network
        .peers
        .iter()
        .filter_map(|peer| peer.status.as_ref())
        .filter(|status| !status.light)
        .collect();
    let waiting: Vec<(&str, &WaitingInfo)> = answers
        .iter()
        .filter_map(|status| Some((status.name.as_str(), status.waiting.as_ref()?)))
        .collect();
    let mut reasons = by_group(&waiting, WaitingFor::Disk);
    // A node does not know whether it belongs to a devnet, so its own advice names no command.
    if let Some(last) = reasons.last_mut() {
        last.push_str(" (`synod switch` does that at any time; the ledger stays, and all vote)");
    }
    reasons.extend(by_group(&waiting, WaitingFor::Quorum));
    let silent_leader =
        waiting.iter().map(|(_, info)| *info).filter(|info| info.reason == WaitingFor::Leader);
    // The node whose timeout ends first determines when the next leader follows.
    reasons.extend(
        silent_leader.min_by_key(|info| info.until_unix_ms.unwrap_or(u64::MAX)).map(describe),
    );
    if reasons.is_empty() && !answers.is_empty() && waiting.len() == answers.len() {
        reasons.extend(common_reason(network.consensus.makers(), &answers, &waiting));
    }
    reasons
}

/// A sentence for each group of nodes that give this reason in the same words.
fn by_group(waiting: &[(&str, &WaitingInfo)], reason: WaitingFor) -> Vec<String> {
    let mut groups: Vec<(&str, Vec<&str>)> = Vec::new();
    for (name, info) in waiting.iter().filter(|(_, info)| info.reason == reason) {
        match groups.iter_mut().find(|(message, _)| *message == info.message) {
            Some((_, names)) => names.push(name),
            None => groups.push((&info.message, vec![name])),
        }
    }
    let sentence = |(message, names): &(&str, Vec<&str>)| match names.as_slice() {
        names if names.len() == waiting.len() => (*message).to_owned(),
        [first, _, _, _, ..] => format!("{first} and {} others: {message}", names.len() - 1),
        names => format!("{}: {message}", names.join(", ")),
    };
    groups.iter().map(sentence).collect()
}

/// Why there is no block when all nodes are healthy and all are waiting.
fn common_reason(
    makers: Makers,
    answers: &[&Status],
    waiting: &[(&str, &WaitingInfo)],
) -> Option<String> {
    let all = |reason| waiting.iter().all(|(_, info)| info.reason == reason);
    if all(WaitingFor::Clock) {
        // The node whose wait ends first makes the next block.
        return waiting
            .iter()
            .map(|(_, info)| *info)
            .min_by_key(|info| info.until_unix_ms)
            .map(describe);
    }
    let is_engines_own = makers == Makers::Validators && all(WaitingFor::Stake);
    if all(WaitingFor::Payments) || all(WaitingFor::Request) || is_engines_own {
        return waiting.first().map(|(_, info)| info.message.clone());
    }
    if all(WaitingFor::Others) {
        let reason = if makers == Makers::Miners {
            "no node mines; try `synod fault heal`, or `synod node set all --hash-rate 2k`"
        } else {
            "no node makes blocks: either none of them has a stake, or they are suspended; try \
             `synod fault heal`, or `synod switch pow`"
        };
        return Some(reason.to_owned());
    }
    let block_time = Duration::from_millis(answers.first()?.block_time_ms);
    let is_long = |wait: Duration| wait > LONG_WAIT_MIN.max(block_time * LONG_WAIT_BLOCKS);
    let next_win = waiting.iter().filter_map(|(_, info)| info.until_unix_ms).min().map(time_left);
    if let Some(left) = next_win.filter(|left| is_long(*left)) {
        return Some(format!(
            "no stake wins a block soon: the next block is due in {}",
            format_wait(left)
        ));
    }
    let hashes = waiting.iter().filter_map(|(_, info)| info.hashes).reduce(f64::max)?;
    // A node needs some seconds of uptime to measure its hash rate.
    let is_measured =
        answers.iter().all(|status| Duration::from_millis(status.uptime_ms) > LONG_WAIT_MIN);
    let hash_rate: f64 = answers.iter().map(|status| status.hash_rate).sum();
    let expected = Duration::try_from_secs_f64(hashes / hash_rate)
        .ok()
        .filter(|wait| is_measured && is_long(*wait))?;
    Some(format!("the hash rate has fallen: a block takes {} on average", format_wait(expected)))
}

fn time_left(until_unix_ms: u64) -> Duration {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Duration::from_millis(until_unix_ms).saturating_sub(now)
}

/// Formats a wait in whole seconds.
fn format_wait(wait: Duration) -> String {
    // Show at least 1 s, because "0 s" would read as no wait.
    format_duration(Duration::from_secs(wait.as_secs().max(1)))
}

/// A wait longer than this many block times gets an explanation. By chance alone, such a wait
/// happens once in 150 blocks.
const LONG_WAIT_BLOCKS: u32 = 5;
/// A wait must be longer than this to get an explanation.
const LONG_WAIT_MIN: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use super::*;

    fn info(reason: WaitingFor, message: &str) -> WaitingInfo {
        WaitingInfo::new(reason, message.to_owned())
    }

    #[test]
    fn each_side_of_a_partition_without_a_quorum_is_named() {
        let four = "no quorum: 4 of 10 validators connected, 7 needed";
        let six = "no quorum: 6 of 10 validators connected, 7 needed";
        let four = info(WaitingFor::Quorum, four);
        let six = info(WaitingFor::Quorum, six);
        let waiting =
            [("a", &four), ("b", &four), ("c", &four), ("d", &four), ("e", &six), ("f", &six)];
        assert_eq!(
            by_group(&waiting, WaitingFor::Quorum),
            [
                "a and 3 others: no quorum: 4 of 10 validators connected, 7 needed",
                "e, f: no quorum: 6 of 10 validators connected, 7 needed"
            ]
        );
        assert_eq!(
            by_group(&waiting[4..], WaitingFor::Quorum),
            ["no quorum: 6 of 10 validators connected, 7 needed"]
        );
    }

    #[test]
    fn a_deadline_is_shown_as_the_time_that_is_left() {
        let soon = time_left(0);
        assert_eq!((soon, format_wait(soon)), (Duration::ZERO, "1 s".to_owned()));
        let leader =
            info(WaitingFor::Leader, "view 2: no block from its leader peer3 yet; next leader");
        let leader = WaitingInfo { until_unix_ms: Some(1), ..leader };
        assert_eq!(
            describe(&leader),
            "view 2: no block from its leader peer3 yet; next leader in 1 s"
        );
        assert!(is_halted(&leader) && !is_halted(&info(WaitingFor::Payments, "")));
    }
}
