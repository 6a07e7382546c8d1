//! Publishing on request, after nodes have joined or left.

use axum::Json;
use axum::extract::State;
use synod_dht::content::Source;
use synod_dht::search::Item;
use synod_node::api::Api;
use synod_node::api::error::Failure;
use synod_node::api::extract::Body;
use synod_node::api::types::{ErrorBody, ItemInfo, PublishRequest};
use synod_node::content_requests::ContentRequest;

use super::{invalid, item_of, require_overlay, views};

/// Publishes the provider records of shared items now. The node also begins to share those of the
/// items that are blocks or transactions of its ledger.
#[utoipa::path(
    post,
    path = "/v1/overlays/publish",
    tag = "overlays",
    request_body = PublishRequest,
    responses(
        (status = 200, description = "The items that will be published", body = Vec<ItemInfo>),
        (status = 409, description = "The node is in no overlay: `no_overlay`", body = ErrorBody),
        (status = 422, description = "An invalid item, or too many", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn publish(
    State(api): State<Api>,
    Body(request): Body<PublishRequest>,
) -> Result<Json<Vec<ItemInfo>>, Failure> {
    require_overlay(&api).await?;
    if request.items.len() > PublishRequest::ITEMS_MAX {
        let got = request.items.len();
        let expected = PublishRequest::ITEMS_MAX;
        return Err(invalid(format!("expected up to {expected} items, got {got}")));
    }
    let mut items: Vec<Item> = request.items.iter().map(item_of).collect::<Result<_, _>>()?;
    let hashes = items.iter().map(|item| item.hash).collect();
    let shared =
        api.handle.request_content(|reply| ContentRequest::Republish { hashes, reply }).await?;
    items.retain(|item| shared.iter().all(|shared| shared.hash != item.hash));
    let items = in_ledger(&api, items).await?;
    let offered =
        api.handle.request_content(|reply| ContentRequest::Offer { items, reply }).await?;
    Ok(Json(shared.iter().chain(&offered).map(views::item).collect()))
}

/// The items whose content is in this node's ledger.
async fn in_ledger(api: &Api, items: Vec<Item>) -> Result<Vec<Item>, Failure> {
    api.handle.flush().await?;
    let archive = api.handle.archive();
    api.read(move || {
        let mut found = Vec::new();
        for item in items {
            let content = archive.content(&Source::Owner(item.clone()))?;
            if content.is_some_and(|content| content.len() as u64 == item.bytes) {
                found.push(item);
            }
        }
        Ok(found)
    })
    .await
}
