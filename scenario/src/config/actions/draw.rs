//! Checks an action, and draws the peers that it names.

use std::collections::BTreeSet;

use synod_sim::model::Span;

use super::Action;
use crate::config::{PeerSelection, ScenarioError};

/// The largest error of a clock's speed: 50 per cent too fast or too slow. Quartz clocks are within
/// 100 ppm.
const DRIFT_PPM_MAX: i64 = 500_000;
/// The longest injected delay: an hour.
const DELAY_MAX: Span = Span::from_millis(3_600_000);

impl Action {
    /// Checks the action for a network of this many peers, and returns it with all its peers
    /// listed. Roles stay, because it is known only when the action is due who has them.
    pub fn draw(&self, peers: u32, seed: u64) -> Result<Self, ScenarioError> {
        self.check_values()?;
        let field = if matches!(self, Self::Partition { .. }) { "sides" } else { "peers" };
        let mut drawn = self.clone();
        for selection in drawn.selections_mut() {
            *selection = PeerSelection::of(selection.draw_with_roles(peers, seed, field)?);
        }
        let named = drawn.peers();
        if matches!(self, Self::Link { .. }) && named.len() != 2 {
            return Err(ScenarioError::field(field, "the two peers of a link", named.len()));
        }
        if field == "sides" && BTreeSet::from_iter(&named).len() < named.len() {
            return Err(ScenarioError::field(field, "each peer on one side", "a peer on two"));
        }
        Ok(drawn)
    }

    fn check_values(&self) -> Result<(), ScenarioError> {
        match *self {
            Self::Clock { drift_ppm, .. } if drift_ppm.unsigned_abs() > DRIFT_PPM_MAX as u64 => {
                let expected =
                    format!("from -{DRIFT_PPM_MAX} to {DRIFT_PPM_MAX} parts per million");
                Err(ScenarioError::field("drift-ppm", expected, drift_ppm))
            }
            Self::Delay { delay, jitter, .. } => {
                check_delay("delay", delay).and(check_delay("jitter", jitter))
            }
            Self::Link { delay, loss, .. } => {
                check_delay("delay", delay).and(check_share("loss", loss))
            }
            Self::Loss { share, .. } => check_share("share", share),
            Self::Omit { sent, received, .. } => {
                check_share("sent", sent).and(check_share("received", received))
            }
            _ => Ok(()),
        }
    }
}

fn check_delay(field: &str, delay: Span) -> Result<(), ScenarioError> {
    match delay <= DELAY_MAX {
        true => Ok(()),
        false => Err(ScenarioError::field(field, format!("at most {DELAY_MAX}"), delay)),
    }
}

fn check_share(field: &str, share: f64) -> Result<(), ScenarioError> {
    match (0.0..=1.0).contains(&share) {
        true => Ok(()),
        false => Err(ScenarioError::field(field, "a share from 0 to 1", share)),
    }
}
