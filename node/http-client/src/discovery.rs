//! The client's methods for the overlays: finding, fetching and publishing content.

use axum::http::Method;
use synod_machine::Bytes;
use synod_node_api_types::{
    FetchRequest, FindAnswer, FindRequest, ItemInfo, ItemsQuery, LookupAnswer, LookupRequest,
    NewItem, OverlaysInfo, PublishRequest, StoredRecords,
};

use super::{Client, ClientError, Payload, parse};

impl Client {
    /// `GET /v1/overlays`. Fails with the code `no_overlay` if the node takes part in no overlay.
    pub async fn overlays(&self) -> Result<OverlaysInfo, ClientError> {
        self.read("/v1/overlays", &()).await
    }

    /// `GET /v1/overlays/records`: the provider records that the node stores.
    pub async fn stored_records(&self) -> Result<Vec<StoredRecords>, ClientError> {
        self.read("/v1/overlays/records", &()).await
    }

    /// `POST /v1/find`: searches an overlay for items.
    pub async fn find(&self, request: &FindRequest) -> Result<FindAnswer, ClientError> {
        self.write(Method::POST, "/v1/find", request).await
    }

    /// `POST /v1/lookup`: the nodes that are closest to a key in an overlay.
    pub async fn lookup(&self, request: &LookupRequest) -> Result<LookupAnswer, ClientError> {
        self.write(Method::POST, "/v1/lookup", request).await
    }

    /// `POST /v1/fetch`: the content, which the node has checked against its hash, and the ID of
    /// the peer that sent it.
    pub async fn fetch(&self, request: &FetchRequest) -> Result<(Vec<u8>, String), ClientError> {
        let (headers, content) =
            self.call(Method::POST, &self.url("/v1/fetch"), Payload::json(request)).await?;
        let holder = headers.get("synod-holder").and_then(|holder| holder.to_str().ok());
        Ok((content, holder.unwrap_or_default().to_owned()))
    }

    /// `GET /v1/items`: the items that the node shares.
    pub async fn items(&self) -> Result<Vec<ItemInfo>, ClientError> {
        self.read("/v1/items", &()).await
    }

    /// `GET /v1/items?files=true`: the shared items without blocks and transactions.
    pub async fn files(&self) -> Result<Vec<ItemInfo>, ClientError> {
        self.read("/v1/items", &ItemsQuery { files: true }).await
    }

    /// `POST /v1/overlays/publish`, in as many requests as the items need. Returns those that the
    /// node publishes.
    pub async fn publish(&self, items: &[ItemInfo]) -> Result<Vec<ItemInfo>, ClientError> {
        let mut published = Vec::new();
        for items in items.chunks(PublishRequest::ITEMS_MAX) {
            let request = PublishRequest { items: items.to_vec() };
            let answer: Vec<ItemInfo> =
                self.write(Method::POST, "/v1/overlays/publish", &request).await?;
            published.extend(answer);
        }
        Ok(published)
    }

    /// `POST /v1/items`. `Ok` means that the content is on the node's disk.
    pub async fn add_item(&self, new: &NewItem, content: Vec<u8>) -> Result<ItemInfo, ClientError> {
        let url = self.url_with_query("/v1/items", new);
        let (_, answer) = self.call(Method::POST, &url, Payload::Bytes(content)).await?;
        parse(url, &answer)
    }

    /// `GET /v1/items/{hash}`: the content of an item that the node shares.
    pub async fn item(&self, hash: &Bytes<32>) -> Result<Vec<u8>, ClientError> {
        let url = self.url(&format!("/v1/items/{hash}"));
        self.call(Method::GET, &url, Payload::None).await.map(|(_, content)| content)
    }

    /// `DELETE /v1/items/{hash}`.
    pub async fn remove_item(&self, hash: &Bytes<32>) -> Result<(), ClientError> {
        let url = self.url(&format!("/v1/items/{hash}"));
        self.call(Method::DELETE, &url, Payload::None).await.map(drop)
    }
}
