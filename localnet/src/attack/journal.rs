//! The journal of double spends: a file in the network's directory with a line of JSON for each
//! step, from which the live page tells an attack while it runs.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_peer::observation::ShortId;

/// The journal's path in a network's directory. Each command that attacks begins it anew.
pub fn journal_path(dir: &Path) -> PathBuf {
    dir.join("attack.log")
}

/// A step of a double spend.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AttackStep {
    /// The strategy.
    pub strategy: String,
    /// The attacker's share of the hash rate or stake.
    pub share: f64,
    /// The number of confirmations after which the merchant delivers.
    pub confirmations: u64,
    /// The index of the merchant's peer.
    pub merchant: usize,
    /// The indices of the attacker's peers; empty if it has a node of its own.
    pub attackers: Vec<usize>,
    /// The payment to the merchant.
    pub payment: ShortId,
    /// The conflicting payment, back to the attacker.
    pub rival: ShortId,
    /// What has happened.
    pub text: String,
    /// At the last step: whether the merchant has lost both the goods and the payment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_undone: Option<bool>,
}

impl AttackStep {
    /// Adds the step to the journal of the network in `dir`. An attack goes on without its journal,
    /// so errors are ignored.
    pub(super) fn write(&self, dir: &Path) {
        let line = serde_json::to_string(self).expect("a step can be written as JSON") + "\n";
        let file = OpenOptions::new().create(true).append(true).open(journal_path(dir));
        let _ = file.and_then(|mut file| file.write_all(line.as_bytes()));
    }
}
