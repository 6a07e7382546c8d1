//! Follows the nodes that begin late until they have caught up.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use synod_load::scenario::{Clock, Sightings, lock};
use synod_node::api::client::Client;
use synod_scenario::log::CatchUp;

use crate::description::NodeId;
use crate::scenario::metrics_page;

/// The absent nodes that have started.
#[derive(Clone, Debug, Default)]
pub(crate) struct LateNodes(Arc<Mutex<BTreeMap<NodeId, Option<CatchUp>>>>);

impl LateNodes {
    /// An entry for each of them.
    pub(crate) fn catch_ups(&self) -> Vec<Option<CatchUp>> {
        lock(&self.0).values().copied().collect()
    }

    /// Follows an absent node. Its start is the last time at which its API did not answer.
    pub(super) async fn follow(
        self,
        node: NodeId,
        client: Client,
        seen: Arc<Mutex<Sightings>>,
        clock: Clock,
    ) {
        let mut started = clock.now();
        while client.status().await.is_err() {
            started = clock.now();
            tokio::time::sleep(POLL).await;
        }
        let target = lock(&seen).height();
        if target == 0 {
            return;
        }
        lock(&self.0).insert(node, None);
        while !client.status().await.is_ok_and(|status| status.height.0 >= target) {
            tokio::time::sleep(POLL).await;
        }
        let took = clock.now().since(started);
        if let Ok(page) = client.metrics().await {
            let bytes = metrics_page::node_usage(&page).received.bytes;
            lock(&self.0).insert(node, Some(CatchUp { took, bytes }));
        }
    }
}

/// A node that has no events to offer yet must be asked. This is the precision of its time.
const POLL: Duration = Duration::from_millis(20);
