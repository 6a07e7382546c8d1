//! Draws the nodes that an action names.

use std::collections::BTreeSet;

use super::Action;
use crate::config::{PeerSelection, ScenarioError};

impl Action {
    /// Checks the action for a network of this many nodes, and returns it with all its nodes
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
            return Err(ScenarioError::field(field, "the two nodes of a link", named.len()));
        }
        if field == "sides" && named.iter().collect::<BTreeSet<_>>().len() < named.len() {
            return Err(ScenarioError::field(
                field,
                "each node on one side",
                "a node on two sides",
            ));
        }
        Ok(drawn)
    }
}
