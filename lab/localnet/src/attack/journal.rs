//! The journal of double spends: a file in the network's directory with one line of JSON per step.
//! The live page reads the file to show an attack while it runs.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use synod_attacks::script::{Attack, Ended, Outcome, Payments, Share, Split};
use synod_ledger::Amount;
use synod_peer::observation::{ShortId, short_id};

use crate::attack::attacked_network::AttackedNetwork;
use crate::description::NodeId;
use crate::folder::names::attack_log_path;

/// A step of a double spend.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AttackStep {
    /// The strategy.
    pub strategy: String,
    /// The attacker's share of the hash rate or stake; at the end of a try, the measured share.
    pub share: f64,
    /// The number of confirmations after which the merchant delivers.
    pub confirmations: u64,
    /// The index of the merchant's node.
    pub merchant: usize,
    /// The indices of the nodes that the attacker controls; empty if it uses an additional node.
    pub attackers: Vec<usize>,
    /// The payment to the merchant.
    pub payment: ShortId,
    /// The conflicting payment, back to the attacker.
    pub rival: ShortId,
    /// The amount paid to the merchant.
    #[serde(default)]
    pub price: Amount,
    /// A description of the step.
    pub text: String,
    /// At the last step: whether the merchant has lost both the goods and the payment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_undone: Option<bool>,
    /// Whether the step happens in a copy of the network, whose blocks the page does not show.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_on_copy: bool,
    /// With twins: both sides of the partition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<Split>,
    /// The tips of the merchant and the attacker, once a step has compared their branches. Real
    /// nodes go on making blocks, so the step's time does not tell them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tips: Option<[ShortId; 2]>,
}

impl AttackStep {
    /// The template for all steps of an attack. `attackers` are the nodes that make the attacker's
    /// blocks.
    pub fn of(attack: &Attack, attackers: &[usize], is_on_copy: bool) -> Self {
        Self {
            strategy: attack.strategy.name.to_owned(),
            share: attack.share(),
            confirmations: attack.params.confirmations,
            merchant: attack.target.merchant,
            attackers: [attackers, &attack.needs.colluders].concat(),
            payment: ShortId::ZERO,
            rival: ShortId::ZERO,
            price: Amount::ZERO,
            text: String::new(),
            is_undone: None,
            is_on_copy,
            split: None,
            tips: None,
        }
    }

    /// Sets the payments that the following steps refer to.
    pub fn set_payments(&mut self, payments: Payments) {
        self.payment = short_id(payments.payment.0);
        self.rival = short_id(payments.rival.0);
        self.price = payments.price;
        self.tips = None;
    }

    /// A copy of this step with the description `text`.
    pub fn telling(&self, text: String) -> Self {
        Self { text, ..self.clone() }
    }

    /// The last steps of a try that ended within its time limit. They carry the attacker's measured
    /// share.
    pub fn closing(&self, ended: &Ended) -> Vec<Self> {
        let step = Self { share: ended.share.map_or(self.share, |it| it.measured), ..self.clone() };
        let other_share = ended.share.filter(Share::differs);
        let remark = other_share.map(|it| step.telling(format!("the attacker had {}", it.text())));
        remark.into_iter().chain([step.ending(ended.outcome)]).collect()
    }

    /// The last step of a try.
    pub fn ending(&self, outcome: Outcome) -> Self {
        Self {
            is_undone: Some(outcome == Outcome::Undone),
            ..self.telling(outcome.text().to_owned())
        }
    }
}

/// Writes the journal. An attack does not depend on the journal, so write errors are ignored.
pub(super) struct Journal {
    path: PathBuf,
    /// The network index of each node, in the order of the script's node numbers.
    indices: Vec<NodeId>,
    pub(super) step: AttackStep,
}

impl Journal {
    pub(super) fn begin(
        network: &AttackedNetwork,
        attack: &Attack,
        attackers: &[usize],
        is_on_copy: bool,
    ) -> Self {
        let path = attack_log_path(network.network.dir());
        let _ = std::fs::write(&path, "");
        Self {
            path,
            indices: network.members().to_vec(),
            step: AttackStep::of(attack, attackers, is_on_copy),
        }
    }

    pub(super) fn tell(&self, text: String) {
        self.write(&self.step.telling(text));
    }

    pub(super) fn end(&self, ended: &Ended) {
        for step in self.step.closing(ended) {
            self.write(&step);
        }
    }

    /// Replaces the script's node numbers in `step` with the network indices that readers use.
    fn with_indices(&self, mut step: AttackStep) -> AttackStep {
        let mut lists = vec![&mut step.attackers];
        if let Some(split) = &mut step.split {
            lists.extend([&mut split.twins, &mut split.culprits]);
            lists.extend(split.sides.iter_mut().map(|side| &mut side.honest));
        }
        for node in lists.into_iter().flatten().chain([&mut step.merchant]) {
            *node = self.indices[*node].0;
        }
        step
    }

    fn write(&self, step: &AttackStep) {
        let step = &self.with_indices(step.clone());
        let line = serde_json::to_string(step).expect("a step can be written as JSON") + "\n";
        let file = OpenOptions::new().create(true).append(true).open(&self.path);
        let _ = file.and_then(|mut file| file.write_all(line.as_bytes()));
    }
}
