//! The provider records that a node stores.

use axum::Json;
use axum::extract::State;
use synod_dht::OverlayKind;
use synod_dht::content_routing::Dht;
use synod_node::api::Api;
use synod_node::api::error::Failure;
use synod_node::api::types::{ErrorBody, RecordRef, StoredRecords};
use synod_node::handle::View;

use super::no_overlay;

/// Lists the provider records that this node stores in `chord` and `kademlia-lab`.
#[utoipa::path(
    get,
    path = "/v1/overlays/records",
    tag = "overlays",
    responses(
        (status = 200, description = "The records of each DHT", body = Vec<StoredRecords>),
        (status = 409, description = "The node is in no overlay: `no_overlay`", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn records(State(api): State<Api>) -> Result<Json<Vec<StoredRecords>>, Failure> {
    api.handle.query(stored).await?.map(Json).ok_or_else(no_overlay)
}

fn stored(view: &View<'_>) -> Option<Vec<StoredRecords>> {
    let machine = view.overlays.as_ref()?.machine;
    let mut all = Vec::new();
    for (table, overlay) in
        [(Dht::Chord, OverlayKind::Chord), (Dht::Kademlia, OverlayKind::KademliaLab)]
    {
        let Some(records) = machine.stored_records(table) else { continue };
        let records = records
            .map(|(key, publisher)| RecordRef { key: key.into(), publisher: publisher.into() })
            .collect();
        all.push(StoredRecords { overlay, id: machine.node().id.into(), records });
    }
    Some(all)
}
