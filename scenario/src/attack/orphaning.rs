//! What theory says of the adversaries that an engine brings along.

use crate::ScenarioPlan;
use crate::metrics::Figure;

/// The share of the honest blocks that the Byzantine validators orphan.
pub(crate) fn honest_stale_rate(plan: &ScenarioPlan) -> Figure {
    let mut behaviours = plan.adversaries.values();
    let first = behaviours.next().ok_or("the run has no Byzantine validator")?;
    if behaviours.any(|other| other != first) {
        return Err("the Byzantine validators have several behaviours");
    }
    let rate = plan.chain.honest_stale_rate(first.name(), plan.adversaries.len());
    rate.ok_or("the adversary has no formula for this network")
}
