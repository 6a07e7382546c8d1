//! Completes ids that are abbreviated to their first digits.

use axum::Json;
use axum::extract::State;
use synod_node::api::Api;
use synod_node::api::error::Failure;
use synod_node::api::extract::PathParam;
use synod_node::api::ids::matching_ids;
use synod_node::api::types::{ErrorBody, IdBeginning, MatchingIds};

/// Lists the ids of blocks, transactions and shared items that begin with these digits.
#[utoipa::path(
    get,
    path = "/v1/ids/{beginning}",
    tag = "chain",
    params(("beginning" = String, Path, description = "1 to 64 hexadecimal digits")),
    responses(
        (status = 200, description = "At most ten ids of each kind", body = MatchingIds),
        (status = 400, description = "Not hexadecimal digits", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn ids(
    State(api): State<Api>,
    PathParam(beginning): PathParam<IdBeginning>,
) -> Result<Json<MatchingIds>, Failure> {
    Ok(Json(matching_ids(&api, beginning).await?))
}
