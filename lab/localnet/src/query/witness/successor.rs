//! Finds the node to which a command fails over when its node falls behind or is removed.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use synod_load::ChainRank;
use synod_node::api::types::Status;

use super::{Candidate, catches_up, choose};
use crate::error::LocalnetError;
use crate::network::Network;
use crate::poll::Poll;
use crate::query::reach::ReachablePeer;

impl ReachablePeer {
    /// Returns a replacement once this node is removed, or stays behind a better chain for longer
    /// than `grace`. A node that the user chose is replaced only if it is removed. Fails if the
    /// network is reset.
    pub async fn successor(&self, grace: Duration) -> Result<Self, LocalnetError> {
        let Some(mut changes) = self.changes.clone() else {
            self.clone().until_reset().await;
            return Err(LocalnetError::WasReset);
        };
        let mut own = self.clone();
        loop {
            let network = tokio::select! {
                biased;
                changed = changes.next() => changed?,
                better = own.overtaker(grace) => return Ok(better),
            };
            if network.nodes().find(&own.name).is_none() {
                return next_witness(network).await;
            }
            own.changes = Some(changes.clone());
            if let Some(choice) = &mut own.choice {
                let candidates = super::candidates(&network).await;
                // During a change it can happen that no node answers. Then keep all as candidates.
                let all = || network.indices().into_iter().map(|it| super::candidate(&network, it));
                Arc::make_mut(choice).candidates = candidates.unwrap_or_else(|_| all().collect());
            }
        }
    }

    /// Whether this node was removed since it was reached.
    pub fn was_removed(&self) -> bool {
        let changed = self.changes.clone().and_then(|mut changes| changes.poll().ok()?);
        changed.is_some_and(|network| network.nodes().find(&self.name).is_none())
    }

    async fn overtaker(&self, grace: Duration) -> Self {
        let others = self.choice.iter().flat_map(|choice| &choice.candidates);
        let others: Vec<&Candidate> = others.filter(|other| other.name != self.name).collect();
        let poll = Poll::endless().every(REVIEW_INTERVAL).for_nodes(others.len());
        let mut asked = FuturesUnordered::new();
        for other in others {
            asked.push(status_after(poll, other));
        }
        let mut own = self.clone();
        while let Some((other, status)) = asked.next().await {
            asked.push(status_after(poll, other));
            let Some(status) = status else { continue };
            if catches_up(&mut own, &ChainRank::of(&status), grace).await {
                continue;
            }
            let Some(choice) = self.choice.as_ref().filter(|_| own.chooses_head()) else {
                let Candidate { name, client, .. } = other.clone();
                return Self { name, client, status, ..own };
            };
            // With this engine a longer branch can still lose on votes, so choose the witness
            // again.
            if let Ok(witness) = choose(choice.candidates.clone()).await
                && witness.name != self.name
            {
                return Self { changes: own.changes, ..witness };
            }
        }
        std::future::pending().await
    }

    /// Waits until the node's network is reset to a new chain.
    pub(crate) async fn until_reset(self) {
        if let Some(changes) = self.changes {
            return changes.until_reset().await;
        }
        // Without the network's directory, only the node's chain id reveals a reset.
        let poll = Poll::endless().every(REVIEW_INTERVAL);
        loop {
            poll.again().await;
            if self.client.status().await.is_ok_and(|now| now.chain.id != self.status.chain.id) {
                return;
            }
        }
    }
}

/// Waits until a node answers, and returns the witness.
async fn next_witness(mut network: Network) -> Result<ReachablePeer, LocalnetError> {
    let poll = Poll::endless().every(REVIEW_INTERVAL);
    loop {
        if let Ok(witness) = super::witness(&network).await {
            return Ok(witness);
        }
        poll.again().await;
        network = network.watch().poll()?.unwrap_or(network);
    }
}

async fn status_after(poll: Poll, candidate: &Candidate) -> (&Candidate, Option<Status>) {
    poll.again().await;
    (candidate, candidate.client.status().await.ok())
}

/// The interval at which a witness is compared with each other node.
const REVIEW_INTERVAL: Duration = Duration::from_millis(250);
