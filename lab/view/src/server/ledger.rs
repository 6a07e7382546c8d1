//! The explorer's routes, below `/v1/ledger`. `page/ledger.d.ts` describes them.

use std::str::FromStr;
use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{self, Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use synod_ledger::Height;
use synod_localnet::LocalnetError;
use synod_localnet::explorer::{self, Query};

use super::{Shared, Source, refusal};

/// The parameters of all routes.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Parameters {
    before: Option<String>,
    conflicts: u32,
    inputs: u32,
    node: Option<String>,
    outputs: u32,
    skip: u32,
    text: String,
}

pub(super) async fn answer(
    State(shared): State<Arc<Shared>>,
    path: Result<Option<Path<String>>, PathRejection>,
    parameters: Result<extract::Query<Parameters>, QueryRejection>,
) -> Response {
    let Source::Network(network) = &shared.source else {
        let message = "recordings and simulations hold no ledger; start a devnet with `synod up`";
        return refusal(StatusCode::NOT_FOUND, "no_ledger", message);
    };
    let query = match (path, parameters) {
        (Ok(path), Ok(parameters)) => query(path.as_ref().map_or("", |it| &it.0), parameters.0),
        (Err(rejection), _) => Err(rejection.body_text()),
        (_, Err(rejection)) => Err(rejection.body_text()),
    };
    let query = match query {
        Ok(query) => query,
        Err(message) => return refusal(StatusCode::BAD_REQUEST, "bad_request", &message),
    };
    match explorer::answer(&network.network(), query).await {
        Ok(answer) => Json(answer).into_response(),
        Err(error @ (LocalnetError::UnknownPeer { .. } | LocalnetError::UnknownWallet { .. })) => {
            refusal(StatusCode::NOT_FOUND, "not_found", &error.to_string())
        }
        Err(error) => refusal(StatusCode::CONFLICT, "refused", &error.to_string()),
    }
}

fn query(path: &str, parameters: Parameters) -> Result<Query, String> {
    let Parameters { before, conflicts, inputs, node, outputs, skip, text } = parameters;
    let before = before.filter(|before| !before.is_empty());
    let node = node.filter(|node| !node.is_empty());
    Ok(match path.split_once('/').unwrap_or((path, "")) {
        ("", "") => {
            let before = before.map(|before| parse(&before, "a height")).transpose()?;
            Query::Overview { before: before.map(Height) }
        }
        ("addresses", owner) => Query::Address { owner: owner.to_owned(), skip, before },
        ("blocks", id) => Query::Block { id: parse(id, WHOLE_ID)?, skip },
        ("mempool", "") => Query::Mempool { node, skip, skip_conflicts: conflicts },
        ("search", "") => Query::Search(text),
        ("transactions", id) => {
            let id = parse(id, WHOLE_ID)?;
            Query::Transaction { id, skip_inputs: inputs, skip_outputs: outputs }
        }
        _ => return Err(format!("the explorer has no view `{path}`")),
    })
}

const WHOLE_ID: &str = "an id of 64 hexadecimal digits; the search also takes the beginning of one";

fn parse<T: FromStr>(text: &str, expected: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("`{text}` is not {expected}"))
}
