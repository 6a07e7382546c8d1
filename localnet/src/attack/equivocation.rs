//! Equivocation: colluding validators vote for two blocks at the same height. PBFT tolerates f
//! faulty validators out of 3f + 1 (Castro and Liskov 1999, section 3). With f colluders the chain
//! cannot fork. With f + 1 it can, and then the certificates of the two blocks prove it.

use std::pin::Pin;
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_consensus::adversary::Behaviour;
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::ViolationInfo;

use super::attacked_network::{AttackedNetwork, POLL};
use super::report::{PairStatus, Timeline, TimelineEntry};
use crate::error::LocalnetError;
use crate::settings::peer_name;
use crate::status::SafetyViolation;

/// The result of an equivocation attack.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct EquivocationReport {
    /// The attack's name.
    pub attack: &'static str,
    /// The network's directory.
    pub dir: String,
    /// The chain's id.
    pub chain_id: String,
    /// The number of validators.
    pub validators: usize,
    /// The number of faulty validators that the protocol tolerates: f.
    pub faulty_max: usize,
    /// The names of the colluding validators.
    pub colluders: Vec<String>,
    /// Whether two blocks of the same height were decided.
    pub forked: bool,
    /// The names of the peers that detected the fork and stopped.
    pub stopped: Vec<String>,
    /// The two blocks with their certificates, if the chain forked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub violation: Option<ViolationInfo>,
    /// The number of conflicting pairs of payments that were submitted.
    pub pairs: u64,
    /// The status of the last pair at each peer.
    #[serde(rename = "fates")]
    pub pair_statuses: Vec<PairStatus>,
    /// Whether the attack ran to its end; false if it was stopped.
    pub is_complete: bool,
    /// The events of the attack.
    pub timeline: Vec<TimelineEntry>,
}

/// Makes the first `colluders` validators collude, and submits conflicting payments until the chain
/// forks, `duration` has passed or `stop` completes. Then makes the validators honest again. With
/// `None`, f + 1 validators collude, one more than the protocol tolerates.
pub async fn equivocate(
    mut target: AttackedNetwork,
    colluders: Option<usize>,
    duration: Duration,
    stop: impl Future<Output = ()>,
) -> Result<EquivocationReport, LocalnetError> {
    let settings = target.network.manifest().settings.clone();
    let validators = settings.validator_count();
    if !settings.consensus.about().adversaries().contains(&Behaviour::Colluder.name()) {
        let message = "equivocation needs validators that can collude; create them with `synod up \
                       --consensus pbft`"
            .to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    let faulty_max = (validators - 1) / 3;
    let count = colluders.unwrap_or(faulty_max + 1);
    if count == 0 || count >= validators {
        let message = format!(
            "--colluders: expected 1 to {} of {validators} validators, because at least one must \
             stay honest",
            validators - 1
        );
        return Err(LocalnetError::InvalidRequest { message });
    }
    let corrupted_peers: Vec<usize> = (0..count).collect();
    if corrupted_peers.contains(&target.merchant_peer) {
        let message = format!(
            "{} is one of the colluders; choose another --peer for the merchant",
            target.name(target.merchant_peer)
        );
        return Err(LocalnetError::InvalidRequest { message });
    }
    let _lock = target.lock()?;
    let mut timeline = Timeline::start();
    let mut attempt = ForkAttempt::default();
    let attack = async |target: &mut AttackedNetwork, stop: Pin<&mut _>| {
        timeline.record(format!(
            "{count} of {validators} validators collude; the protocol tolerates {faulty_max}"
        ));
        let forking = fork_chain(target, &mut attempt, &mut timeline, duration);
        tokio::select! {
            ended = forking => ended.map(|()| true),
            () = stop => Ok(false),
        }
    };
    let is_complete =
        target.with_adversaries(&corrupted_peers, Behaviour::Colluder.name(), attack, stop).await?;
    let ForkAttempt { pairs, pair_statuses, violation } = attempt;
    if let Some(violation) = &violation {
        timeline.record(format!("two blocks of height {} were decided", violation.proof.height));
    }
    Ok(EquivocationReport {
        attack: "equivocation",
        dir: target.network.dir().display().to_string(),
        chain_id: target.network.manifest().chain_id.clone(),
        validators,
        faulty_max,
        colluders: corrupted_peers.into_iter().map(peer_name).collect(),
        forked: violation.is_some(),
        stopped: violation.as_ref().map_or_else(Vec::new, |violation| violation.peers.clone()),
        violation: violation.map(|violation| violation.proof),
        pairs,
        pair_statuses,
        is_complete,
        timeline: timeline.entries,
    })
}

/// The result of submitting conflicting payments.
#[derive(Default)]
struct ForkAttempt {
    /// The number of submitted pairs.
    pairs: u64,
    /// The status of the last pair at each peer.
    pair_statuses: Vec<PairStatus>,
    violation: Option<SafetyViolation>,
}

/// Submits pairs of conflicting payments until the chain forks or `duration` has passed. One pair
/// may not be enough: which validators receive which of the two blocks varies, and not every
/// division lets both blocks be decided.
async fn fork_chain(
    target: &mut AttackedNetwork,
    attempt: &mut ForkAttempt,
    timeline: &mut Timeline,
    duration: Duration,
) -> Result<(), LocalnetError> {
    let started_at = Instant::now();
    let ForkAttempt { pairs, pair_statuses, violation } = attempt;
    loop {
        let pair = match target
            .conflicting_payments(duration.saturating_sub(started_at.elapsed()))
            .await
        {
            Ok(pair) => pair,
            Err(LocalnetError::Funds { .. }) if *pairs > 0 => {
                timeline.record("the attacker has no coin left that no other payment spends");
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        let others: Vec<usize> = target
            .full_peers
            .iter()
            .copied()
            .filter(|index| *index != target.merchant_peer)
            .collect();
        let merchant_peer = [target.merchant_peer];
        let to_merchant = target.submit_everywhere(&merchant_peer, &pair.payment);
        let (merchant_result, _) =
            tokio::join!(to_merchant, target.submit_everywhere(&others, &pair.rival));
        match merchant_result {
            // The last pair has forked the chain meanwhile.
            Err(LocalnetError::Api { source: ClientError::Api(error), .. })
                if error.is(ErrorCode::Halted) => {}
            result => _ = result?,
        }
        *pairs += 1;
        let submitted_at = Instant::now();
        loop {
            *violation = target.network.status().await.violation();
            *pair_statuses = target.pair_statuses(&pair).await?;
            if let Some(violation) = violation {
                timeline.record(format!(
                    "{} stopped after {pairs} pairs of payments",
                    violation.peers.join(", ")
                ));
                return Ok(());
            }
            if started_at.elapsed() > duration {
                timeline.record(format!("the chain did not fork after {pairs} pairs of payments"));
                return Ok(());
            }
            let is_decided = pair_statuses.iter().any(|status| {
                use super::report::PaymentStatus::Confirmed;
                status.payment == Confirmed || status.rival == Confirmed
            });
            if is_decided || submitted_at.elapsed() > PAIR_TIMEOUT {
                break;
            }
            tokio::time::sleep(POLL).await;
        }
    }
}

/// The maximum time to wait until one payment of a pair is confirmed, before the next pair is
/// submitted.
const PAIR_TIMEOUT: Duration = Duration::from_secs(5);
