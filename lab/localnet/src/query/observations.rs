//! Reads what several nodes observe. A node observes only while somebody reads.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::{self, BoxStream, SelectAll};
use synod_node::api::client::ClientError;
use synod_peer::detail::Detailed;
use tokio::time::{Instant, sleep_until};

use crate::error::LocalnetError;
use crate::query::reach::ReachablePeer;

/// The observations of several nodes.
pub(crate) struct Watch {
    streams: SelectAll<Observations>,
    peer_ids: BTreeSet<String>,
}

/// A node's observations. If the stream breaks off, its last item is an error with the node's peer
/// id.
type Observations = BoxStream<'static, Result<Detailed<String>, String>>;

impl Watch {
    /// Subscribes to these kinds of observations at `first` and at `all` nodes. Fails only if
    /// `first` cannot be observed.
    pub(crate) async fn begin(
        kinds: &str,
        first: &ReachablePeer,
        all: &[ReachablePeer],
    ) -> Result<Self, LocalnetError> {
        let own = observe(kinds, first).await.map_err(|error| first.error(error))?;
        let peer_ids = BTreeSet::from([first.status.peer_id.clone()]);
        let others = Vec::from_iter(all.iter().filter(|it| !peer_ids.contains(&it.status.peer_id)));
        let mut watch = Self { streams: stream::select_all([own]), peer_ids };
        let streams = join_all(others.iter().map(|peer| observe(kinds, peer))).await;
        for (peer, stream) in others.iter().zip(streams) {
            if let Ok(stream) = stream {
                watch.streams.push(stream);
                watch.peer_ids.insert(peer.status.peer_id.clone());
            }
        }
        Ok(watch)
    }

    /// The peer ids of the nodes whose observations are complete so far.
    pub(crate) const fn peer_ids(&self) -> &BTreeSet<String> {
        &self.peer_ids
    }

    /// Collects the observations that arrive within a short time.
    pub(crate) async fn read(&mut self) -> Vec<Detailed<String>> {
        let end = Instant::now() + READ_TIME;
        let mut observations = Vec::new();
        let mut streams = Box::pin(self.streams.by_ref().take_until(sleep_until(end)));
        while let Some(item) = streams.next().await {
            match item {
                Ok(observed) => observations.push(observed),
                Err(peer_id) => _ = self.peer_ids.remove(&peer_id),
            }
        }
        sleep_until(end).await;
        observations
    }
}

/// Nodes batch their observations for 50 ms, so a reader waits longer than that.
const READ_TIME: Duration = Duration::from_millis(80);

async fn observe(kinds: &str, peer: &ReachablePeer) -> Result<Observations, ClientError> {
    let events = peer.client.observations_of(kinds).await?;
    let observations = stream::unfold(events, |mut events| async move {
        let observed = events.next().await.ok()??;
        Some((Ok(observed), events))
    });
    Ok(observations.chain(stream::iter([Err(peer.status.peer_id.clone())])).boxed())
}
