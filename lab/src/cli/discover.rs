//! `synod put` shares a file. `synod find` searches for files with each overlay and search
//! protocol, fetches them and measures the cost.

mod hits;
mod trace;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use serde_json::json;
use synod_dht::OverlayKind;
use synod_dht::content::CONTENT_BYTES_MAX;
use synod_localnet::LocalnetError;
use synod_localnet::folder::files;
use synod_localnet::query::ids::{question_about, shared_item};
use synod_localnet::query::reach::ReachablePeer;
use synod_localnet::search::content::{
    SearchResult, fetch, peer_without, search, search_modes, share, unshare,
};
use synod_localnet::search::overlays;
use synod_localnet::search::trace::Trace;
use synod_node::api::types::{FindQuestion, FindRequest, HitInfo, IdBeginning, ItemInfo, NewItem};
use synod_scenario::input;

use super::absent;
use super::context::{Context, PeerArg};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{SHORT_DIGITS, render, short};

/// `synod put`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod put report.pdf --keywords \"annual figures\"
  synod put notes.txt --name notes --copies 3
  synod put --remove 5b1f...                      # stop sharing the file with this hash

This needs a network with overlays: synod up --dht chord --search all")]
pub(super) struct PutArgs {
    /// The file to share, up to 16 MiB
    #[arg(required_unless_present = "remove", conflicts_with = "remove")]
    file: Option<PathBuf>,
    /// The name under which nodes find the file [default: the file's name]
    #[arg(long, conflicts_with = "remove")]
    name: Option<String>,
    /// Keywords for searches, in addition to the words of the name
    #[arg(long, default_value = "", value_name = "WORDS", conflicts_with = "remove")]
    keywords: String,
    /// The number of nodes that store a copy; the file is available while one of them runs
    #[arg(
        long,
        default_value_t = 1,
        value_name = "N",
        value_parser = clap::value_parser!(u16).range(1..),
        conflicts_with = "remove"
    )]
    copies: u16,
    /// Stop sharing the file with this hash, or the beginning of it, on all nodes
    #[arg(long, value_name = "HASH")]
    remove: Option<IdBeginning>,
    #[command(flatten)]
    peer: PeerArg,
}

/// `synod find`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod find annual figures                  # with every protocol that the network runs
  synod find --name notes --mode chord
  synod find notes --trace                   # each hop of each search
  synod find 5b1f... --mode flood --ttl 3 --out notes.txt
  synod find block 12 --mode chord           # the block at height 12

A query of 12 to 64 hexadecimal digits is the hash of an item, the id of a block or transaction, or
the beginning of one. Any other query is a list of keywords. Without --peer, a node that lacks the
item searches. All results are listed, and the first is fetched and checked against its hash. To
fetch another one, search for its hash. With --wanted, a search waits for more results.

Messages and bytes are the requests and answers of all nodes, without maintenance traffic. Hops and
queried peers are counted by the node that searches. libp2p tells neither hops nor bytes, and its
messages are estimated as its requests and one answer for each that has not failed. Without the
network's directory, all modes have only the messages that the searching node reports.")]
pub(super) struct FindArgs {
    /// The keywords or the hash to search for
    #[arg(required_unless_present = "name", conflicts_with = "name")]
    query: Vec<String>,
    /// Search for this exact name
    #[arg(long)]
    name: Option<String>,
    /// The protocol: chord, kademlia-lab, kademlia-libp2p, flood, superpeer, index, a plugin, or
    /// all
    #[arg(long, default_value = "all", value_parser = mode_arg)]
    mode: ModeArg,
    /// With flood and superpeer: the maximum number of hops, up to the network's [default: the
    /// network's `ttl` and `flood-strategy`, usually one flood of 7 hops]
    #[arg(long, default_value_t = 0, hide_default_value = true, value_name = "HOPS")]
    ttl: u8,
    /// The number of results after which a search can stop
    #[arg(long, default_value_t = 1, value_name = "N")]
    wanted: u16,
    /// With chord and kademlia-lab: the number of replicas of a record to query first. If they have
    /// too few results, all are queried [default: 3, or all if there are fewer]
    #[arg(long, value_name = "N")]
    replicas: Option<u8>,
    /// The number of replicas that must answer [default: 1, or 2 with chord in a network that has
    /// three or more]
    #[arg(long, value_name = "R")]
    read: Option<u8>,
    /// Write the fetched content to this file
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Do not fetch the content
    #[arg(long, conflicts_with = "out")]
    no_fetch: bool,
    /// Show each hop: who asked whom, why, and how long it took
    #[arg(long)]
    trace: bool,
    #[command(flatten)]
    peer: PeerArg,
}

/// The protocol to use, or `None` for all protocols that the network runs.
#[derive(Clone, Debug)]
struct ModeArg(Option<OverlayKind>);

fn mode_arg(text: &str) -> Result<ModeArg, String> {
    if text == "all" {
        return Ok(ModeArg(None));
    }
    let names: Vec<&str> = OverlayKind::all().iter().map(|mode| mode.label()).collect();
    OverlayKind::on_nodes(text)
        .map(|mode| ModeArg(Some(mode)))
        .ok_or_else(|| format!("expected one of: {}, all", names.join(", ")))
}

/// The result of a search with one protocol, and the fetched content.
#[derive(Debug, Serialize)]
struct ModeResult {
    #[serde(flatten)]
    result: SearchResult,
    #[serde(skip_serializing_if = "Option::is_none")]
    fetched: Option<Fetched>,
    #[serde(skip_serializing_if = "Option::is_none")]
    trace: Option<Trace>,
}

/// The result of fetching the first search result.
#[derive(Debug, Serialize)]
struct Fetched {
    item: ItemInfo,
    /// The name of the node that sent the content, or its peer id.
    from: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    failure: Option<String>,
}

pub(super) async fn put(context: &Context, args: PutArgs) -> Result<(), CommandError> {
    if let Some(beginning) = args.remove {
        let peers = context.reachable().await?;
        let hash = shared_item(&peers, &beginning).await?;
        let hash = hash.ok_or_else(|| LocalnetError::NotShared { hash: beginning.to_string() })?;
        let peers = unshare(&peers, &hash).await?;
        context.shell.result(&json!({ "removed": hash, "peers": peers }), || {
            format!("{} is no longer shared by {}", short(hash), peers.join(", "))
        });
        return Ok(());
    }
    let file = args.file.as_deref().expect("clap requires the file without --remove");
    let content = read_content(file)?;
    let name = args.name.clone().unwrap_or_else(|| file_name(file));
    let new = NewItem { name, keywords: args.keywords.clone() };
    let first = context.reach(&args.peer).await?;
    let peers = peers_from(context, first, usize::from(args.copies)).await?;
    wait_formed(context).await;
    let item = share(&peers, &new, &content).await?;
    wait_formed(context).await;
    let names: Vec<&str> = peers.iter().map(|peer| peer.name.as_str()).collect();
    context.shell.result_verbatim(&json!({ "item": item, "peers": names }), || {
        format!(
            "{} ({} bytes, {}) is shared by {}",
            item.name,
            item.bytes,
            short(item.hash),
            names.join(", ")
        )
    });
    Ok(())
}

/// Waits for the overlays of nodes that have just started.
async fn wait_formed(context: &Context) {
    // A node given by its address can be used without a network directory.
    if let Ok(network) = context.network() {
        overlays::wait_formed(&network, Duration::MAX).await;
    }
}

/// Returns `copies` nodes: `first` and its successors in the network's list. Those beyond a
/// partition come last.
async fn peers_from(
    context: &Context,
    first: ReachablePeer,
    copies: usize,
) -> Result<Vec<ReachablePeer>, CommandError> {
    if copies == 1 {
        return Ok(vec![first]);
    }
    let mut peers = context.reachable().await?;
    // `first` may have been given by its address, so its name does not identify it.
    let is_first = |peer: &ReachablePeer| peer.status.peer_id == first.status.peer_id;
    let index = peers.iter().position(is_first);
    match index {
        Some(index) => peers.rotate_left(index),
        // `first` may also be a node outside this network's directory.
        None => peers.insert(0, first.clone()),
    }
    peers.sort_by_key(|peer| first.is_apart_from(&peer.name));
    if peers.len() < copies {
        return Err(LocalnetError::TooFewPeers { wanted: copies, running: peers.len() }.into());
    }
    peers.truncate(copies);
    Ok(peers)
}

/// Reads a file that is to be shared. A longer one than nodes accept is not read.
fn read_content(file: &Path) -> Result<Vec<u8>, CommandError> {
    let to_error = |error| CommandError::io(file, error);
    let bytes = fs::metadata(file).map_err(to_error)?.len();
    if bytes > CONTENT_BYTES_MAX {
        let file = file.display();
        return Err(CommandError::usage(format!(
            "{file} has {bytes} bytes; nodes share at most {CONTENT_BYTES_MAX}"
        )));
    }
    input::read(file, CONTENT_BYTES_MAX).map_err(to_error)
}

fn file_name(file: &Path) -> String {
    file.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
}

/// The hits that `find` asks for after a fetch has failed.
const FURTHER_HITS: u16 = 16;

pub(super) async fn find(context: &Context, args: FindArgs) -> Result<Exit, CommandError> {
    let chosen = context.reach(&args.peer).await?;
    // A node given by its address can be queried without a network directory.
    let all = context.reachable().await.unwrap_or_default();
    let peer_names: BTreeMap<String, String> =
        all.iter().map(|peer| (peer.status.peer_id.clone(), peer.name.clone())).collect();
    let question = question(&args, &all).await?;
    let mut candidates = all.clone();
    candidates.retain(|peer| args.peer.peer.is_none() && !chosen.is_apart_from(&peer.name));
    let peer = peer_without(&candidates, &question).await.unwrap_or(&chosen);
    let overlays = peer.client.overlays().await.map_err(|error| peer.error(error))?;
    let modes = args.mode.0.map_or_else(|| search_modes(&overlays), |mode| vec![mode]);
    let mut rows = Vec::new();
    for mode in modes {
        let request = FindRequest {
            mode,
            question: question.clone(),
            ttl: args.ttl,
            wanted: Some(args.wanted),
            replicas: args.replicas,
            read: args.read,
        };
        let (mut result, trace) = if args.trace {
            let spinner = context.shell.spinner(&format!("tracing {}", mode.label()));
            let traced = synod_localnet::search::trace::trace(
                context.network().ok().as_ref(),
                peer,
                &all,
                &request,
            )
            .await;
            spinner.finish_and_clear();
            let (result, trace) = traced?;
            (result, Some(trace))
        } else {
            (search(peer, &all, &request).await?, None)
        };
        let hits = if args.no_fetch { &[] } else { &result.hits[..] };
        let mut fetched = fetch_first(&args, peer, hits, &peer_names).await?;
        if fetched.as_ref().is_some_and(|fetched| fetched.failure.is_some()) {
            // The search has ended at its first holders, and others may do better.
            let request = FindRequest { wanted: Some(args.wanted.max(FURTHER_HITS)), ..request };
            let mut further = search(peer, &all, &request).await?.hits;
            fetched = fetch_first(&args, peer, &further, &peer_names).await?.or(fetched);
            further.retain(|hit| !result.hits.contains(hit));
            result.hits.extend(further);
        }
        rows.push(ModeResult { result, fetched, trace });
    }
    let value = json!({ "query": question, "peer": peer.name, "modes": rows });
    context.shell.result_verbatim(&value, || {
        let traces = rows.iter().filter_map(|row| {
            Some(trace::text(context.shell, row.result.mode, row.trace.as_ref()?))
        });
        Vec::from_iter(traces.chain([table(context, &rows, &peer_names)])).join("\n\n")
    });
    if rows.iter().any(|row| !row.result.found)
        && args.peer.address().is_none()
        && let Ok(network) = context.network()
    {
        absent::note(&network, &network.indices(), ", and may have the item or its record");
    }
    let fetch_failed =
        |row: &ModeResult| row.fetched.as_ref().is_some_and(|fetched| fetched.failure.is_some());
    Ok(if rows.iter().all(|row| row.result.found && !fetch_failed(row)) {
        Exit::Ok
    } else {
        Exit::Generic
    })
}

/// What to search for. `peers` tell what an id belongs to, and complete it if only the beginning is
/// given.
async fn question(args: &FindArgs, peers: &[ReachablePeer]) -> Result<FindQuestion, CommandError> {
    if let Some(name) = &args.name {
        return Ok(FindQuestion::Name(name.clone()));
    }
    let text = args.query.join(" ");
    // A shorter beginning could be a word, such as `decade`, unless it says that something is
    // missing.
    let is_beginning = text.ends_with(['.', '…']) || text.len() >= SHORT_DIGITS;
    let beginning = text.parse::<IdBeginning>().ok().filter(|_| is_beginning);
    let question = match &beginning {
        Some(beginning) => question_about(peers, beginning).await?,
        None => None,
    };
    Ok(question.unwrap_or(FindQuestion::Words(text)))
}

/// Fetches the first hit's content, and writes it to the file that `--out` names. `peer_names` maps
/// peer ids to names.
async fn fetch_first(
    args: &FindArgs,
    peer: &ReachablePeer,
    hits: &[HitInfo],
    peer_names: &BTreeMap<String, String>,
) -> Result<Option<Fetched>, CommandError> {
    let Some(first) = hits.first() else { return Ok(None) };
    let item = first.item.clone();
    Ok(Some(match fetch(peer, hits).await {
        Ok((content, holder)) => {
            if let Some(out) = &args.out {
                files::write(out, &content)?;
            }
            Fetched {
                item,
                from: peer_names.get(&holder).cloned().unwrap_or(holder),
                failure: None,
            }
        }
        Err(error) => Fetched { item, from: String::new(), failure: Some(error.to_string()) },
    }))
}

/// Formats the results as a table, with a list of the hits if there are several, and a line for
/// each reason why something was not found, for each alarm, and for each fetched item.
fn table(context: &Context, rows: &[ModeResult], peer_names: &BTreeMap<String, String>) -> String {
    let mut table = context.shell.table(&[
        "MODE",
        "FOUND",
        "#HOPS",
        "#MESSAGES",
        "#BYTES",
        "#MS",
        "#QUERIED",
        "PROVIDER",
    ]);
    let mut notes: Vec<String> = Vec::new();
    let optional = |value: Option<u64>| value.map_or("-".to_owned(), |value| value.to_string());
    for ModeResult { result: row, fetched, .. } in rows {
        let found = match (&row.failure, row.hits.len()) {
            (Some(_), _) => "no".to_owned(),
            (None, 1) => "yes".to_owned(),
            (None, count) => format!("{count} results"),
        };
        let provider = row
            .hits
            .first()
            .map(|hit| peer_names.get(&hit.holder).cloned().unwrap_or_else(|| hit.holder.clone()));
        notes.extend(row.failure.iter().map(|failure| format!("{}: {failure}", row.mode.label())));
        if row.alarm == Some(true) {
            notes.push(format!(
                "{}: alarm: the nodes next to the key are closer than random ids would be; they \
                 may be Sybils",
                row.mode.label()
            ));
        }
        if let Some(Fetched { failure: Some(failure), .. }) = fetched {
            notes.push(format!("{}: not fetched: {failure}", row.mode.label()));
        }
        table.add_row([
            row.mode.label().to_owned(),
            found,
            optional(row.hops.map(u64::from)),
            row.messages.to_string(),
            optional(row.bytes),
            format!("{:.1}", row.latency_us as f64 / 1_000.0),
            row.asked.to_string(),
            provider.unwrap_or_else(|| "-".to_owned()),
        ]);
    }
    notes.extend(hits::fetched_lines(rows));
    let mut blocks = vec![render(&table)];
    blocks.extend(hits::table(context.shell, rows, peer_names));
    if !notes.is_empty() {
        blocks.push(notes.join("\n"));
    }
    blocks.join("\n\n")
}
