//! The report of a double spend: its events, its costs and the success probability that theory
//! predicts.

use std::time::Instant;

use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};
pub(super) use synod_attacks::script::TimelineEntry;
use synod_attacks::script::{Attack, Ended, NodeState, Outcome, PaymentStatus, Share};
use synod_consensus::engine::Makers;
use synod_ledger::{Amount, TxId};
use synod_node::api::types::ViolationInfo;
use synod_scenario::stats;

use crate::attack::balance::AttackBalance;
use crate::attack::double_spend::DoubleSpendOptions;

/// The significance level of the confidence interval.
const SIGNIFICANCE: f64 = 0.05;

/// The status of the two payments at a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PairStatus {
    /// The node's name.
    pub peer: String,
    /// The payment to the merchant.
    pub payment: PaymentStatus,
    /// The conflicting payment, back to the attacker.
    pub rival: PaymentStatus,
}

/// A node's stored evidence of a double spend.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DoubleSpendEvidence {
    /// The node's name.
    pub peer: String,
    /// The payment that the node received first.
    pub kept: TxId,
    /// The conflicting payment, which the node saw later and refused.
    pub seen: TxId,
}

/// Records the events of an attack.
pub(super) struct Timeline {
    started_at: Instant,
    pub(super) entries: Vec<TimelineEntry>,
}

impl Timeline {
    pub(super) fn start() -> Self {
        Self { started_at: Instant::now(), entries: Vec::new() }
    }

    pub(super) fn record(&mut self, what: impl Into<String>) {
        self.entries.push(TimelineEntry::new(self.started_at.elapsed(), what.into()));
    }
}

/// The attacker's costs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct AttackCosts {
    /// The number of hashes that the attacker computed.
    pub hashes: u64,
    /// The energy of these hashes in joules, at the assumed energy per hash.
    pub joules: f64,
    /// The number of private blocks.
    pub blocks: u64,
    /// The stake that the attacker lost.
    pub stake: Amount,
    /// The number of messages that the attacker sent.
    pub messages: u64,
    /// The size of these messages in bytes.
    pub bytes: u64,
}

/// One attack and its result.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct DoubleSpendRun {
    /// The number of the attack, from 1.
    pub number: u64,
    /// The payment to the merchant.
    pub payment: TxId,
    /// The conflicting payment, back to the attacker.
    pub rival: TxId,
    /// The outcome.
    pub outcome: Outcome,
    /// The attacker's measured share; `None` if no node did any work.
    #[serde(flatten, serialize_with = "share_fields")]
    pub measured: Option<Share>,
    /// The success probability with the measured share, if there is a formula.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<f64>,
    /// The amount that the merchant lost.
    pub lost: Amount,
    /// What the attacker has gained and lost.
    pub balance: AttackBalance,
    /// The depth of the reorganisation that reverses the payment, in blocks.
    pub reorganisation: u64,
    /// The attacker's costs.
    pub costs: AttackCosts,
    /// The final status of the payments at each node.
    #[serde(rename = "fates")]
    pub pair_statuses: Vec<PairStatus>,
    /// The evidence that honest nodes have stored.
    pub evidence: Vec<DoubleSpendEvidence>,
    /// The nodes that have halted, because they know two conflicting final blocks.
    pub halted: Vec<String>,
    /// The validators that provably equivocated, by the certificates of the conflicting final
    /// blocks.
    pub culprits: Vec<String>,
    /// The conflicting final blocks with their certificates, as a real node reports them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub violation: Option<ViolationInfo>,
    /// The events of the attack.
    pub timeline: Vec<TimelineEntry>,
}

impl DoubleSpendRun {
    /// Builds the record of a try from its script's result. With real nodes, the caller adds costs,
    /// evidence and certificates.
    pub fn new(number: u64, attack: &Attack, ended: Ended) -> Self {
        let name = |node: usize| attack.target.names[node].clone();
        let status = |state: &NodeState| PairStatus {
            peer: name(state.node),
            payment: state.payment.status,
            rival: state.rival.status,
        };
        let halted = ended.sights.iter().filter(|state| state.conflict.is_some());
        Self {
            number,
            payment: ended.payments.payment,
            rival: ended.payments.rival,
            outcome: ended.outcome,
            measured: ended.share,
            expected: ended.expected,
            lost: ended.loss(),
            balance: AttackBalance {
                stolen: ended.loss(),
                forfeited_blocks: ended.forfeit.blocks,
                forfeited: ended.forfeit.rewards,
                slashed: Amount::ZERO,
            },
            reorganisation: ended.reorganisation,
            costs: AttackCosts { blocks: ended.blocks, ..AttackCosts::default() },
            pair_statuses: ended.sights.iter().map(status).collect(),
            evidence: Vec::new(),
            halted: halted.map(|state| name(state.node)).collect(),
            culprits: ended.culprits.iter().copied().map(name).collect(),
            violation: None,
            timeline: ended.timeline,
        }
    }
}

/// The results of all attacks of one command.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct DoubleSpendReport {
    /// The attack's name.
    pub attack: &'static str,
    /// The strategy.
    pub strategy: &'static str,
    /// A description of what an attacker needs for this strategy.
    pub needs: String,
    /// A description of what this attacker has, what the merchant waits for, and when the attacker
    /// gives up.
    pub setting: String,
    /// Whether each try ran on its own copy of the network.
    pub is_on_copy: bool,
    /// The network's directory; empty in the simulator.
    pub dir: String,
    /// The chain's id.
    pub chain_id: String,
    /// The number of honest full nodes.
    pub peers: usize,
    /// The names of the nodes that the attacker controls; empty if it uses an additional node.
    #[serde(rename = "turned")]
    pub corrupted_peers: Vec<String>,
    /// The share of the hash rate, the stake or the validators that the attacker was given.
    pub share: f64,
    /// What the merchant is paid in each attack.
    pub amount: Amount,
    /// The attacker's mean measured share over the completed attacks.
    #[serde(flatten, serialize_with = "share_fields")]
    pub measured: Option<Share>,
    /// The number of confirmations after which the merchant delivers.
    pub confirmations: u64,
    /// The attacker gives up when its branch is this many blocks behind the honest chain.
    pub give_up: u64,
    /// The number of attacks that were asked for.
    pub tries: u64,
    /// The assumed energy of a hash, in joules.
    pub joules_per_hash: f64,
    /// Whether all requested attacks were completed; false if the command was stopped or an attack
    /// exceeded its time limit.
    pub is_complete: bool,
    /// The number of completed attacks.
    pub tried: u64,
    /// The number of attacks that reversed a payment after delivery.
    pub undone: u64,
    /// The lower end of the 95 per cent confidence interval of the success probability (Clopper and
    /// Pearson 1934).
    pub probability_low: f64,
    /// The upper end of this interval.
    pub probability_high: f64,
    /// The mean of the attacks' success probabilities, if each has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<f64>,
    /// The merchant's total loss.
    pub lost: Amount,
    /// The sum of the attacks' balances.
    pub balance: AttackBalance,
    /// Whether validators make the blocks, so that the attacker forfeits no reward.
    #[serde(skip)]
    pub has_validators: bool,
    /// The role in which the attacker makes blocks, if it makes any. The role determines which
    /// costs apply.
    #[serde(skip)]
    pub makes_blocks_as: Option<Makers>,
    /// Whether a success is a fork of final blocks, instead of a reorganisation.
    #[serde(skip)]
    pub forks_final_blocks: bool,
    /// The completed attacks.
    pub runs: Vec<DoubleSpendRun>,
}

impl DoubleSpendReport {
    /// Summarises completed tries. `attackers` are the nodes whose stake the attacker has.
    pub fn new(
        attack: &Attack,
        options: DoubleSpendOptions,
        attackers: &[usize],
        runs: Vec<DoubleSpendRun>,
    ) -> Self {
        let undone = runs.iter().filter(|run| run.outcome == Outcome::Undone).count() as u64;
        let tried = runs.len() as u64;
        let interval = stats::probability(undone, tried, SIGNIFICANCE);
        let names = &attack.target.names;
        let turned = attackers.iter().chain(&attack.needs.colluders);
        let corrupted_peers: Vec<String> = turned.map(|peer| names[*peer].clone()).collect();
        let shares: Vec<Share> = runs.iter().filter_map(|run| run.measured).collect();
        let successes: Option<f64> = runs.iter().map(|run| run.expected).sum();
        // A halted network cannot be attacked again.
        let is_halted = undone > 0 && attack.forks_final_blocks() && options.is_in_place;
        Self {
            attack: "double-spend",
            strategy: attack.strategy.name,
            needs: attack.needs.text.clone(),
            setting: attack.setting(),
            is_on_copy: options.is_on_copy(attack),
            dir: String::new(),
            chain_id: attack.target.chain.genesis().chain_id().to_string(),
            peers: names.len() - corrupted_peers.len(),
            corrupted_peers,
            share: attack.share(),
            amount: attack.params.amount,
            measured: Share::mean(&shares),
            confirmations: if attack.forks_final_blocks() {
                1
            } else {
                attack.params.confirmations
            },
            give_up: attack.params.give_up,
            tries: options.tries,
            joules_per_hash: options.joules_per_hash,
            is_complete: tried == options.tries || is_halted,
            tried,
            undone,
            probability_low: interval.low,
            probability_high: interval.high,
            expected: successes.filter(|_| tried > 0).map(|sum| sum / tried as f64),
            lost: Amount::checked_sum(runs.iter().map(|run| run.lost)).unwrap_or(Amount::MAX),
            balance: runs
                .iter()
                .map(|run| run.balance)
                .fold(AttackBalance::default(), AttackBalance::plus),
            has_validators: attack.target.validators() > 0,
            makes_blocks_as: attack
                .needs
                .makes_blocks
                .then(|| attack.target.chain.about().makers()),
            forks_final_blocks: attack.forks_final_blocks(),
            runs,
        }
    }
}

/// Writes a measured share as three fields of a report.
pub(super) fn share_fields<S: Serializer>(
    share: &Option<Share>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut fields = serializer.serialize_map(None)?;
    if let Some(share) = share {
        fields.serialize_entry("asked_share", &share.asked)?;
        fields.serialize_entry("measured_share", &share.measured)?;
        fields.serialize_entry("share_differs", &share.differs())?;
    }
    fields.end()
}
