//! The report of a censorship attack: its cost and the results of the searches.

use serde::Serialize;
use synod_attacks::script::TimelineEntry;
use synod_dht::OverlayKind;
use synod_machine::Bytes;
use synod_node::api::types::{FindAnswer, FindQuestion};
use synod_node::config::Defence;

/// The report of the attack.
#[derive(Clone, Debug, Serialize)]
pub struct CensorReport {
    /// The attack's name: `censor`.
    pub attack: &'static str,
    /// The network's directory.
    pub dir: String,
    /// The chain's id.
    pub chain_id: String,
    /// The search that is censored.
    pub query: FindQuestion,
    /// The DHT key that the search looks up.
    pub key: Bytes<32>,
    /// Whether the network shared the item before the Sybils joined.
    pub was_shared: bool,
    /// The number of the network's own nodes.
    pub nodes: usize,
    /// The number of Sybils.
    pub sybils: u32,
    /// The number of nodes that store a provider record.
    pub replicas: u8,
    /// The defences of Kademlia.
    pub defences: Vec<Defence>,
    /// How many random keys were tried to find Sybil ids close to `key`; 0 until that search ends.
    pub tries: u64,
    /// The time that grinding took on one core, in milliseconds.
    pub grinding_ms: f64,
    /// The latest searches in each overlay.
    pub overlays: Vec<CensoredOverlay>,
    /// Whether the attack ran to its end.
    pub is_complete: bool,
    /// The events of the attack.
    pub timeline: Vec<TimelineEntry>,
}

/// The searches in one overlay.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct CensoredOverlay {
    /// The overlay.
    pub overlay: OverlayKind,
    /// The number of searches for the item. The control item has equally many.
    pub searches: u64,
    /// The number of searches that found the item.
    pub found: u64,
    /// The number of searches that found the control item.
    pub control_found: u64,
    /// The number of searches for the item that tested its key for Sybils.
    pub inspected: u64,
    /// The number of searches for the item that raised a Sybil alarm.
    pub alarms: u64,
    /// The number of searches for the control item that raised a Sybil alarm.
    pub control_alarms: u64,
}

impl CensoredOverlay {
    pub(super) fn new(overlay: OverlayKind, item: &[FindAnswer], control: &[FindAnswer]) -> Self {
        let count = |answers: &[FindAnswer], holds: fn(&FindAnswer) -> bool| {
            answers.iter().filter(|answer| holds(answer)).count() as u64
        };
        let is_found = |answer: &FindAnswer| answer.failure.is_none();
        let is_alarm = |answer: &FindAnswer| answer.alarm == Some(true);
        Self {
            overlay,
            searches: item.len() as u64,
            found: count(item, is_found),
            control_found: count(control, is_found),
            inspected: count(item, |answer| answer.alarm.is_some()),
            alarms: count(item, is_alarm),
            control_alarms: count(control, is_alarm),
        }
    }
}
