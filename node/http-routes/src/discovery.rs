//! Overlays: sharing, searching and fetching items, and the routing tables.

pub(crate) mod publish;
pub(crate) mod records;
mod views;

use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderName, StatusCode, header};
use axum::response::IntoResponse;
use synod_dht::OverlayKind;
use synod_dht::content::{AddError, hash_of};
use synod_dht::content_routing::{self, Dht, SearchMode};
use synod_dht::overlay::{Cost, Failure as OverlayFailure, Quorum};
use synod_dht::search::{Item, Name, Question};
use synod_machine::Bytes;
use synod_node::api::Api;
use synod_node::api::client::ErrorCode;
use synod_node::api::error::{BODY_TOO_LARGE, Failure};
use synod_node::api::extract::{Body, PathParam, QueryParams, RawBody};
use synod_node::api::types::{
    CostInfo, ErrorBody, FetchRequest, FindAnswer, FindQuestion, FindRequest, HitInfo, ItemInfo,
    ItemsQuery, LookupAnswer, LookupRequest, NewItem, OverlaysInfo,
};
use synod_node::content_requests::{ContentRequest, FindHit, SearchBackend};
use synod_node::net::PeerId;
use tokio::time::timeout;

/// The timeout of a search. All searches end earlier on their own, libp2p's after ten seconds.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(25);

/// The response header that names the peer which sent a fetched item.
const HOLDER: HeaderName = HeaderName::from_static("synod-holder");

/// Returns this node's routing tables.
#[utoipa::path(
    get,
    path = "/v1/overlays",
    tag = "overlays",
    responses(
        (
            status = 200,
            description = "The overlays that the node takes part in",
            body = OverlaysInfo
        ),
        (status = 409, description = "The node is in no overlay: `no_overlay`", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn overlays(State(api): State<Api>) -> Result<Json<OverlaysInfo>, Failure> {
    api.handle.query(views::overlays).await?.map(Json).ok_or_else(no_overlay)
}

/// Searches for items with the given search mode.
#[utoipa::path(
    post,
    path = "/v1/find",
    tag = "overlays",
    request_body = FindRequest,
    responses(
        (status = 200, description = "The hits, or why there are none", body = FindAnswer),
        (status = 409, description = "The node is in no overlay: `no_overlay`", body = ErrorBody),
        (status = 422, description = "Invalid question", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody),
        (
            status = 504,
            description = "The search has not ended in time: `silence`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn find(
    State(api): State<Api>,
    Body(request): Body<FindRequest>,
) -> Result<Json<FindAnswer>, Failure> {
    let stored = api.handle.query(|view| Some(view.overlays.as_ref()?.machine.replicas())).await?;
    let backend = search_backend(&request, stored.ok_or_else(no_overlay)?)?;
    let question = question(&request.question)?;
    let wanted = request.wanted.unwrap_or(1);
    let started_at = Instant::now();
    let found = api.handle.request_content(|reply| ContentRequest::Find {
        backend,
        question,
        wanted,
        reply,
    });
    let found = timeout(SEARCH_TIMEOUT, found).await.map_err(|_| timed_out())??;
    let latency_us = micros(started_at.elapsed());
    let cost = cost(found.cost);
    let (hits, failure) = match found.result {
        Ok(hits) => (hits.into_iter().map(hit).collect(), None),
        Err(failure) => (Vec::new(), Some(failure.to_string())),
    };
    Ok(Json(FindAnswer { hits, failure, alarm: found.alarm, cost, latency_us }))
}

/// Looks up the closest nodes to a key.
#[utoipa::path(
    post,
    path = "/v1/lookup",
    tag = "overlays",
    request_body = LookupRequest,
    responses(
        (status = 200, description = "The nodes, or why there are none", body = LookupAnswer),
        (status = 409, description = "The node is in no overlay: `no_overlay`", body = ErrorBody),
        (status = 422, description = "The mode has no routing table", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody),
        (
            status = 504,
            description = "The lookup has not ended in time: `silence`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn lookup(
    State(api): State<Api>,
    Body(request): Body<LookupRequest>,
) -> Result<Json<LookupAnswer>, Failure> {
    require_overlay(&api).await?;
    let table = match request.table {
        OverlayKind::Chord => Some(Dht::Chord),
        OverlayKind::KademliaLibp2p => None,
        OverlayKind::KademliaLab => Some(Dht::Kademlia),
        OverlayKind::Flood
        | OverlayKind::Index
        | OverlayKind::Other(_)
        | OverlayKind::Superpeer => {
            return Err(invalid(format!("{} has no routing table", request.table.node_name())));
        }
    };
    let started_at = Instant::now();
    let found = api.handle.request_content(|reply| ContentRequest::Lookup {
        table,
        key: request.key.into(),
        reply,
    });
    let found = timeout(SEARCH_TIMEOUT, found).await.map_err(|_| timed_out())??;
    let latency_us = micros(started_at.elapsed());
    let (peers, failure) = match found.result {
        Ok(peers) => (peers.iter().map(PeerId::to_string).collect(), None),
        Err(failure) => (Vec::new(), Some(failure.to_string())),
    };
    Ok(Json(LookupAnswer { peers, failure, cost: cost(found.cost), latency_us }))
}

/// Fetches an item and checks it against its hash. The header `synod-holder` names the peer that
/// sent it.
#[utoipa::path(
    post,
    path = "/v1/fetch",
    tag = "overlays",
    request_body = FetchRequest,
    responses(
        (
            status = 200,
            description = "The content",
            body = Vec<u8>,
            content_type = "application/octet-stream"
        ),
        (
            status = 404,
            description = "None of the holders has sent it: `unfetched`",
            body = ErrorBody
        ),
        (status = 409, description = "The node is in no overlay: `no_overlay`", body = ErrorBody),
        (status = 422, description = "Invalid item or peer id", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn fetch(
    State(api): State<Api>,
    Body(request): Body<FetchRequest>,
) -> Result<impl IntoResponse, Failure> {
    require_overlay(&api).await?;
    let item = item_of(&request.item)?;
    if let Some(content) = read_own_item(&api, item.hash).await? {
        let own_id = api.handle.query(|view| view.node.peer_id.clone()).await?;
        return Ok(([(header::CONTENT_TYPE, OCTET_STREAM.to_owned()), (HOLDER, own_id)], content));
    }
    let holders = request.holders.iter().map(|text| text.parse::<PeerId>());
    let holders = holders
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| invalid(format!("not a peer id: {error}")))?;
    let fetched =
        api.handle.request_content(|reply| ContentRequest::Fetch { item, holders, reply }).await?;
    let (content, holder) = fetched.result.map_err(|failure| {
        Failure::new(
            StatusCode::NOT_FOUND,
            "unfetched",
            format!("no holder has sent the item: {failure}"),
        )
        .hint("search again, because other nodes may have it")
    })?;
    Ok(([(header::CONTENT_TYPE, OCTET_STREAM.to_owned()), (HOLDER, holder.to_string())], content))
}

/// Lists the items that this node shares.
#[utoipa::path(
    get,
    path = "/v1/items",
    tag = "overlays",
    params(ItemsQuery),
    responses(
        (status = 200, description = "Sorted by hash", body = Vec<ItemInfo>),
        (status = 409, description = "The node is in no overlay: `no_overlay`", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn items(
    State(api): State<Api>,
    QueryParams(query): QueryParams<ItemsQuery>,
) -> Result<Json<Vec<ItemInfo>>, Failure> {
    let items = move |view: &synod_node::handle::View<'_>| {
        let content = view.overlays.as_ref()?.machine.content();
        Some(match query.files {
            true => content.stored().map(views::item).collect(),
            false => content.items().map(views::item).collect(),
        })
    };
    api.handle.query(items).await?.map(Json).ok_or_else(no_overlay)
}

/// Stores an item on this node's disk and shares it.
#[utoipa::path(
    post,
    path = "/v1/items",
    tag = "overlays",
    params(NewItem),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses(
        (status = 201, description = "The item is on disk and will be published", body = ItemInfo),
        (
            status = 409,
            description = "The node is in no overlay: `no_overlay`; or it shares the maximum \
                number of items: `full`",
            body = ErrorBody
        ),
        (status = 413, description = "The content is too long", body = ErrorBody),
        (status = 422, description = "Invalid name, or empty content", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn add_item(
    State(api): State<Api>,
    QueryParams(new): QueryParams<NewItem>,
    content: Result<RawBody, Failure>,
) -> Result<(StatusCode, Json<ItemInfo>), Failure> {
    require_overlay(&api).await?;
    let RawBody(content) = content.map_err(|failure| match failure.code() {
        BODY_TOO_LARGE => too_long(AddError::TooLong),
        _ => failure,
    })?;
    let bytes = content.to_vec();
    let item = Item::new(hash_of(&bytes), &new.name, &new.keywords, bytes.len() as u64)?;
    let info = views::item(&item);
    let _admission = api.admit()?;
    match api.handle.request_content(|reply| ContentRequest::Add { item, bytes, reply }).await? {
        Ok(()) => Ok((StatusCode::CREATED, Json(info))),
        Err(error) => Err(match error {
            AddError::Empty => invalid(error.to_string()),
            AddError::Full => Failure::new(StatusCode::CONFLICT, "full", error.to_string()),
            AddError::TooLong => too_long(error),
        }),
    }
}

/// Returns the content of a shared item.
#[utoipa::path(
    get,
    path = "/v1/items/{hash}",
    tag = "overlays",
    params(("hash" = String, Path, description = "The SHA-256 of the content")),
    responses(
        (
            status = 200,
            description = "The content",
            body = Vec<u8>,
            content_type = "application/octet-stream"
        ),
        (status = 400, description = "Not a hash", body = ErrorBody),
        (
            status = 404,
            description = "The node does not share it: `unknown_item`",
            body = ErrorBody
        ),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn item(
    State(api): State<Api>,
    PathParam(hash): PathParam<Bytes<32>>,
) -> Result<impl IntoResponse, Failure> {
    let content = read_own_item(&api, hash).await?.ok_or_else(|| unknown_item(&hash))?;
    Ok(([(header::CONTENT_TYPE, OCTET_STREAM)], content))
}

/// Stops sharing an item.
#[utoipa::path(
    delete,
    path = "/v1/items/{hash}",
    tag = "overlays",
    params(("hash" = String, Path, description = "The SHA-256 of the content")),
    responses(
        (status = 204, description = "The item is no longer shared"),
        (status = 400, description = "Not a hash", body = ErrorBody),
        (
            status = 404,
            description = "The node does not share it: `unknown_item`",
            body = ErrorBody
        ),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn remove_item(
    State(api): State<Api>,
    PathParam(hash): PathParam<Bytes<32>>,
) -> Result<StatusCode, Failure> {
    let was_shared =
        api.handle.request_content(|reply| ContentRequest::Remove { hash, reply }).await?;
    if was_shared { Ok(StatusCode::NO_CONTENT) } else { Err(unknown_item(&hash)) }
}

const OCTET_STREAM: &str = "application/octet-stream";

/// Reads the content of an item that this node shares.
async fn read_own_item(api: &Api, hash: Bytes<32>) -> Result<Option<Vec<u8>>, Failure> {
    let sources = api
        .handle
        .query(move |view| view.overlays.as_ref()?.machine.content().sources(&hash))
        .await?;
    let Some(sources) = sources else { return Ok(None) };
    let archive = api.handle.archive();
    api.read(move || {
        let mut content = Vec::new();
        for source in &sources {
            let Some(piece) = archive.content(source)? else { return Ok(None) };
            content.extend(piece);
        }
        Ok(Some(content))
    })
    .await
}

async fn require_overlay(api: &Api) -> Result<(), Failure> {
    let takes_part = api.handle.query(|view| view.overlays.is_some()).await?;
    if takes_part { Ok(()) } else { Err(no_overlay()) }
}

/// `stored` is the number of replicas that a record has in this network.
fn search_backend(request: &FindRequest, stored: u8) -> Result<SearchBackend, Failure> {
    let useful = stored.max(request.read.unwrap_or(1));
    let replicas = request.replicas.unwrap_or(content_routing::QUORUM.replicas().min(useful));
    // If one replica's answer is enough, Kademlia's search ends at the first records that it finds,
    // as libp2p's does, instead of continuing to the closest nodes. A ring with few replicas may
    // have lists of one successor, and then a lookup finds only the owner.
    let has_few = stored < content_routing::QUORUM.replicas();
    let default_read = if request.mode == OverlayKind::KademliaLab || has_few {
        1
    } else {
        content_routing::QUORUM.needed().min(replicas)
    };
    let read = request.read.unwrap_or(default_read);
    let quorum = Quorum::new(read, replicas).map_err(|error| invalid(error.to_string()))?;
    let ttl = request.ttl;
    Ok(SearchBackend::Ours(match request.mode {
        OverlayKind::Chord => SearchMode::Table(Dht::Chord, quorum),
        OverlayKind::Flood => SearchMode::Flood { ttl },
        OverlayKind::Index => SearchMode::Index,
        OverlayKind::KademliaLibp2p => return Ok(SearchBackend::Libp2p),
        OverlayKind::KademliaLab => SearchMode::Table(Dht::Kademlia, quorum),
        OverlayKind::Other(name) => SearchMode::Other(name),
        OverlayKind::Superpeer => SearchMode::Superpeer { ttl },
    }))
}

fn question(question: &FindQuestion) -> Result<Question, Failure> {
    Ok(match question {
        FindQuestion::Hash(hash) => Question::Hash(*hash),
        FindQuestion::Name(name) => Question::Name(Name::new(name)?),
        FindQuestion::Words(words) => Question::words(words)?,
    })
}

fn item_of(info: &ItemInfo) -> Result<Item, Failure> {
    Ok(Item::new(info.hash, &info.name, &info.keywords, info.bytes)?)
}

fn hit(hit: FindHit) -> HitInfo {
    HitInfo { item: views::item(&hit.item), holder: hit.peer.to_string() }
}

const fn cost(cost: Cost) -> CostInfo {
    CostInfo {
        hops: cost.hops,
        messages: cost.messages,
        asked: cost.asked,
        timeouts: cost.timeouts,
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

fn no_overlay() -> Failure {
    let code = ErrorCode::NoOverlay.name();
    Failure::new(StatusCode::CONFLICT, code, "this node takes part in no overlay")
        .hint("start the network with `synod up --dht chord --search all`")
}

fn too_long(error: AddError) -> Failure {
    Failure::new(StatusCode::PAYLOAD_TOO_LARGE, BODY_TOO_LARGE, error.to_string())
}

fn timed_out() -> Failure {
    Failure::new(StatusCode::GATEWAY_TIMEOUT, "silence", OverlayFailure::Silence.to_string())
}

fn invalid(message: String) -> Failure {
    Failure::new(StatusCode::UNPROCESSABLE_ENTITY, "invalid_body", message)
}

fn unknown_item(hash: &Bytes<32>) -> Failure {
    Failure::new(StatusCode::NOT_FOUND, "unknown_item", format!("this node does not share {hash}"))
        .hint("POST /v1/find finds nodes that do")
}
