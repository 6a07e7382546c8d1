//! Keeps a node from minting with a wallet's key until it has caught up.
//!
//! Another node may have minted with that key before. A block at a height that the other has signed
//! would be evidence against the wallet, and cost its stake.

use std::time::{Duration, Instant};

use synod_ledger::Height;
use synod_peer::ChainNode;

use super::Driver;

/// What a node waits for before it mints.
#[derive(Debug)]
pub struct MintingHold {
    goal: Option<Height>,
    patience: Duration,
    /// The node's height, and since when it could have got a further block.
    stalled: Option<(Height, Instant)>,
}

/// After this many block times without a block, the missing ones count as lost. A wallet that has
/// lost its disk is silent for as long.
const PATIENT_BLOCK_TIMES: u32 = 32;

impl MintingHold {
    /// A hold until the height `goal`. Without one, it lasts until the highest tip of the peers.
    pub const fn new(goal: Option<Height>, block_time: Duration) -> Self {
        Self { goal, patience: block_time.saturating_mul(PATIENT_BLOCK_TIMES), stalled: None }
    }

    /// `claimed` is the highest tip of a peer, and `is_first` tells that there is nobody to dial.
    fn is_over(
        &mut self,
        height: Height,
        claimed: Option<Height>,
        is_first: bool,
        now: Instant,
    ) -> bool {
        let has_caught_up = match self.goal {
            Some(goal) => height >= goal,
            // A peer without blocks may be as new as this node.
            None => is_first || claimed.is_some_and(|tip| Height::GENESIS < tip && tip <= height),
        };
        let is_cut_off = claimed.is_none() && !is_first;
        let stalled = self.stalled.filter(|(at, _)| *at == height).unwrap_or((height, now));
        self.stalled = (!is_cut_off).then_some(stalled);
        has_caught_up || self.stalled.is_some_and(|(_, since)| now - since >= self.patience)
    }
}

impl Driver {
    pub(super) fn mint_if_caught_up(&mut self) {
        let Some(hold) = &mut self.parts.minting_hold else { return };
        let ChainNode::Full(replica) = self.host.protocol().chain_node() else { return };
        let tips = replica.peers().into_iter().filter_map(|peer| replica.claim(peer));
        let claimed = tips.map(|tip| tip.height).max();
        if replica.is_settled()
            && hold.is_over(replica.state().height(), claimed, self.parts.is_first, Instant::now())
        {
            if let Some(goal) = hold.goal.filter(|goal| replica.state().height() < *goal) {
                tracing::warn!(
                    "no peer has sent the blocks up to height {goal}, so minting begins without \
                     them; if they return, a height that was signed twice can cost the stake"
                );
            }
            self.parts.minting_hold = None;
            self.apply_faults(self.parts.info.faults.behaviour);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_blocks_are_given_up_only_after_peers_had_time_to_send_them() {
        let start = Instant::now();
        for goal in [Some(Height(5)), None] {
            let mut hold = MintingHold::new(goal, Duration::from_secs(1));
            let mut is_over = |height, claimed: Option<u64>, secs| {
                let now = start + Duration::from_secs(secs);
                hold.is_over(Height(height), claimed.map(Height), false, now)
            };
            assert!(!is_over(0, None, 0));
            assert!(!is_over(0, Some(0), 100));
            assert!(!is_over(1, Some(5), 131));
            assert!(!is_over(1, Some(5), 162));
            assert!(is_over(1, Some(5), 163));
            assert!(is_over(5, Some(5), 164));
        }
    }
}
