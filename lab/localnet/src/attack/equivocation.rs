//! Equivocation: colluding validators vote for two blocks at the same height. The attack repeats
//! the `twins` double spend against the network itself until the chain forks.

use std::path::Path;
use std::time::Duration;

use serde::Serialize;
use synod_attacks::script::{Attack, Outcome, Params, Share, Strategy};
use synod_consensus::Chain;
use synod_consensus::engine::Faults;
use synod_node::api::types::ViolationInfo;

use crate::attack::attacked_network::AttackedNetwork;
use crate::attack::double_spend::{DoubleSpendOptions, Series};
use crate::attack::host::AttackProgress;
use crate::attack::network_copy::NetworkCopy;
use crate::attack::report::{self, PairStatus, Timeline, TimelineEntry};
use crate::error::LocalnetError;
use crate::network::Network;
use crate::query::status;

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
    /// The number of Byzantine validators that the protocol tolerates, if they are the heaviest.
    pub faulty_max: usize,
    /// The names of the colluding validators.
    pub colluders: Vec<String>,
    /// The mean measured share of the votes held by the validators that ran as twins.
    #[serde(flatten, serialize_with = "report::share_fields")]
    pub measured: Option<Share>,
    /// Whether two blocks of the same height were decided.
    pub forked: bool,
    /// The names of the nodes that detected the fork and stopped.
    pub stopped: Vec<String>,
    /// The two blocks with their certificates, if the chain forked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub violation: Option<ViolationInfo>,
    /// The number of conflicting pairs of transactions that were submitted.
    pub pairs: u64,
    /// The status of the last pair at each node.
    #[serde(rename = "fates")]
    pub pair_statuses: Vec<PairStatus>,
    /// Whether the attack ran to its end; false if it was stopped.
    pub is_complete: bool,
    /// The events of the attack.
    pub timeline: Vec<TimelineEntry>,
}

/// How long the attack persists with one pair of transactions if there are too few colluders.
const PATIENCE: Duration = Duration::from_secs(1);

/// Runs two copies (twins) of each of `colluders` validators, and submits conflicting transactions
/// until the chain forks, `duration` has passed or `stop` completes. With `None`, uses as many
/// colluders as a fork needs.
///
/// Twins need all nodes on one machine, so a network that spans several machines is copied first.
pub async fn equivocate(
    mut network: AttackedNetwork,
    program: &Path,
    colluders: Option<usize>,
    duration: Duration,
    stop: impl Future<Output = ()>,
    on_event: &mut dyn FnMut(&TimelineEntry),
) -> Result<EquivocationReport, LocalnetError> {
    let attack = attack(&network, colluders, duration)?;
    let dir = network.network.dir().display().to_string();
    let mut stop = std::pin::pin!(stop);
    let mut kept_copy = None;
    if network.network.spans_machines() {
        let lock = network.lock()?;
        let copy = tokio::select! {
            copy = NetworkCopy::start(&network) => copy?,
            () = &mut stop => return Err(LocalnetError::Interrupted),
        };
        network = network.with_network(Network::open(copy.attacked.network.dir(), program)?);
        kept_copy = Some((copy, lock));
    }
    let options = DoubleSpendOptions { tries: 1, joules_per_hash: 0.0, is_in_place: true };
    let mut series = Series::new(network, attack, options).await?;
    let mut timeline = Timeline::start();
    let mut tell = |what: &str| {
        timeline.record(what);
        on_event(timeline.entries.last().expect("one was just recorded"));
    };
    if kept_copy.is_some() {
        tell("the attack runs on a copy of the network, on this machine");
    }
    for sentence in series.attack.needs.text.split_inclusive(". ") {
        tell(sentence.trim_end());
    }
    let started_at = std::time::Instant::now();
    let mut violation = status::status(&series.network.network).await.violation();
    let mut is_complete = true;
    let is_forked =
        |series: &Series| series.runs.last().is_some_and(|it| it.outcome == Outcome::Undone);
    while is_complete
        && violation.is_none()
        && !is_forked(&series)
        && started_at.elapsed() < duration
    {
        let mut on_progress = |progress: AttackProgress<'_>| {
            if let AttackProgress::Event(event) = progress {
                tell(&event.what);
            }
        };
        match series.play(program, stop.as_mut(), &mut on_progress).await? {
            Err(LocalnetError::Interrupted) => is_complete = false,
            Err(LocalnetError::Funds { .. }) if !series.runs.is_empty() => {
                tell("the attacker has no UTXO left that no other transaction spends");
                break;
            }
            played => played?,
        }
        violation = status::status(&series.network.network).await.violation();
    }
    let forked = violation.is_some() || is_forked(&series);
    let Series { network, attack, mut runs, .. } = series;
    let pairs = runs.len() as u64;
    let validators = attack.target.validators();
    // Prefer the requested count, because one colluder may have needed no twin.
    let count = colluders.unwrap_or(attack.needs.colluders.len());
    let colluders = attack.target.possible_colluders().into_iter().take(count);
    Ok(EquivocationReport {
        attack: "equivocation",
        dir,
        chain_id: network.network.description().chain.id.clone(),
        validators,
        faulty_max: byzantine_max(&attack.target.chain),
        colluders: colluders.map(|peer| network.name(peer).to_owned()).collect(),
        measured: Share::mean(&Vec::from_iter(runs.iter().filter_map(|run| run.measured))),
        forked,
        stopped: violation.as_ref().map_or_else(Vec::new, |it| it.peers.clone()),
        violation: violation.map(|it| it.proof),
        pairs,
        pair_statuses: runs.pop().map_or_else(Vec::new, |run| run.pair_statuses),
        is_complete,
        timeline: timeline.entries,
    })
}

/// How many of the heaviest validators may be Byzantine.
fn byzantine_max(chain: &Chain) -> usize {
    if chain.about().faults == Faults::Crashes {
        return 0;
    }
    let stakes = chain.stakes();
    let heaviest = stakes.heaviest_first();
    let is_tolerated =
        |count: &usize| stakes.sum(heaviest[..*count].iter().copied()) <= chain.faulty_stake_max();
    (1..=heaviest.len()).take_while(is_tolerated).count()
}

fn attack(
    network: &AttackedNetwork,
    colluders: Option<usize>,
    duration: Duration,
) -> Result<Attack, LocalnetError> {
    let invalid = |message: String| LocalnetError::InvalidRequest { message };
    let target = network.target()?;
    if !target.chain.has_finality() {
        let message = "equivocation needs validators that make blocks final; run `synod switch \
                       pbft` first";
        return Err(invalid(message.to_owned()));
    }
    if colluders == Some(0) {
        return Err(invalid("`--colluders 0`: it takes a validator to equivocate".to_owned()));
    }
    let mut params = Params::of(&target.chain);
    // If all validators but the merchant's node collude, one colluder forms the far side of the
    // partition and needs no twin.
    let validators = target.validators();
    let is_merchant_alone = |count| count + 1 == validators && target.merchant < validators;
    params.colluders = colluders.map(|count| count - usize::from(is_merchant_alone(count)));
    params.patience = Some(PATIENCE);
    // Give a pair that starts within `duration` enough time to finish.
    let to_finality = target.chain.rule().time_to_finality().unwrap_or_default();
    params.limit = duration.max(LIMIT_MIN + 4 * to_finality);
    params.finality_wait_min = params.limit;
    Attack::new(Strategy::TWINS, target, params).map_err(invalid)
}

const LIMIT_MIN: Duration = Duration::from_secs(30);
