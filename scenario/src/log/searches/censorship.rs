//! What the ids of a run's Sybils have cost, and what the honest nodes have noticed.

use serde::Serialize;

use super::Search;
use crate::plan::OverlayPlan;

/// The figures of a censorship in one overlay. Those of alarms are 0 without Kademlia's detection.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct CensorshipResults {
    /// The number of Sybils.
    pub sybils: u32,
    /// Those whose ids are closer to the item's key than all honest ones.
    pub closest: u32,
    /// The identities that the attacker has tried. Without a DHT, it tries none.
    pub tries: u64,
    /// The searches for the item that have inspected the nodes closest to its key.
    pub inspected: u64,
    /// Those that have raised an alarm.
    pub detected: u64,
    /// The inspections of other keys, with no Sybil among their k closest nodes, that honest nodes
    /// remember at the end.
    pub clean: u64,
    /// Those that have raised an alarm.
    pub false_alarms: u64,
    /// The honest nodes' mean estimate of the number of nodes, if they have defences.
    pub network_size: Option<f64>,
}

impl CensorshipResults {
    /// What these searches tell, if the plan has a censorship.
    pub(super) fn of(plan: &OverlayPlan, searches: &[&Search]) -> Option<Self> {
        let alarms = || searches.iter().filter_map(|search| search.end.as_ref()?.is_alarm);
        Some(Self {
            sybils: plan.censorship()?.sybils.len() as u32,
            closest: 0,
            tries: 0,
            inspected: alarms().count() as u64,
            detected: alarms().filter(|is_alarm| *is_alarm).count() as u64,
            clean: 0,
            false_alarms: 0,
            network_size: None,
        })
    }
}
