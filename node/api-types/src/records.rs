//! The provider records that a node stores for a DHT.

use serde::{Deserialize, Serialize};
use synod_dht::OverlayKind;
use synod_machine::Bytes;
use utoipa::ToSchema;

use crate::discovery::FindMode;

/// An element of the answer of `GET /v1/overlays/records`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoredRecords {
    /// The DHT: `chord` or `kademlia-lab`.
    #[schema(value_type = FindMode)]
    pub overlay: OverlayKind,
    /// This node's id in it.
    #[schema(value_type = String)]
    pub id: Bytes<32>,
    /// The records, sorted by key and publisher.
    pub records: Vec<RecordRef>,
}

/// A provider record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct RecordRef {
    /// The key of an item's hash, name or keyword.
    #[schema(value_type = String)]
    pub key: Bytes<32>,
    /// The overlay id of the node that has the item.
    #[schema(value_type = String)]
    pub publisher: Bytes<32>,
}
