//! Drains a node before it leaves its network.

use axum::http::Method;
use synod_node_api_types::{DrainInfo, DrainQuery};
use tokio::time::Instant;

use super::http::Response;
use super::{Client, ClientError, Payload};

/// Keeps a node drained until it is dropped, or this process ends.
#[derive(Debug)]
#[must_use]
pub struct Drain {
    _response: Response,
}

impl Client {
    /// `POST /v1/drain`: the node takes no more transactions or files, and makes no blocks.
    pub async fn drain(&self) -> Result<Drain, ClientError> {
        let url = self.url("/v1/drain");
        let deadline = Instant::now() + self.timeout;
        Ok(Drain { _response: self.send(Method::POST, &url, Payload::None, deadline).await? })
    }

    /// `GET /v1/drain`: what other nodes must have before this one can leave.
    pub async fn drain_info(&self, query: DrainQuery) -> Result<DrainInfo, ClientError> {
        self.read("/v1/drain", &query).await
    }
}
