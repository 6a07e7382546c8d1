//! Runs searches to check that lookups find the provider records, and has the holders republish the
//! missing records.
//!
//! Holders publish their records again on their own, but only after many minutes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use synod_dht::OverlayKind;
use synod_node::api::client::ClientError;
use synod_node::api::types::{FindQuestion, FindRequest, ItemInfo, OverlaysInfo};

use super::{POLL, is_saboteur, members};
use crate::query::reach::ReachablePeer;
use crate::search::content::{GATEWAY_TIMEOUT, Holdings, search_modes};

/// Which items to search for, and in which overlays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// After nodes were added or removed: files in all overlays, and the ledger in the DHTs.
    Change,
    /// After nodes have started: files, in the DHTs that may have misplaced their records.
    Start,
}

/// Waits until searches among `peers` find their items. Returns the `unformed` overlays, which are
/// not checked, and the overlays that still miss an item at the deadline.
pub(super) async fn wait_found(
    peers: &[ReachablePeer],
    scope: Scope,
    mut unformed: Vec<OverlayKind>,
    deadline: Instant,
) -> Vec<OverlayKind> {
    if Instant::now() >= deadline {
        return unformed;
    }
    let mut missing = BTreeSet::new();
    let checking = async {
        let members = members(peers).await;
        let mut modes = checked_modes(&members, scope);
        modes.retain(|mode| !unformed.contains(mode));
        let side = Side::survey(peers).await;
        if scope == Scope::Change {
            // Republish all files, because a search may succeed with only one replica left, or with
            // a copy cached on its own path.
            side.publish(&side.files.iter().collect::<Vec<_>>()).await;
        }
        side.repeat_until_found(side.file_probes(&modes), &mut missing).await;
        if scope == Scope::Change {
            modes.retain(|mode| is_dht(*mode, &members));
            side.repeat_until_found(side.ledger_probes(&modes), &mut missing).await;
        }
    };
    let _ = tokio::time::timeout_at(deadline.into(), checking).await;
    unformed.extend(missing);
    unformed
}

fn checked_modes(members: &[OverlaysInfo], scope: Scope) -> Vec<OverlayKind> {
    let has_server = members.iter().any(|member| member.index.is_some_and(|index| index.server));
    let mut modes = members.first().map(search_modes).unwrap_or_default();
    modes.retain(|mode| match scope {
        Scope::Change => *mode != OverlayKind::Index || has_server,
        // `KademliaLab` republishes as its routing table grows. Its searches also cache records,
        // which would change the cost of the user's first search.
        Scope::Start => is_dht(*mode, members) && *mode != OverlayKind::KademliaLab,
    });
    modes
}

/// Whether an overlay is a DHT. A plugin overlay counts as a DHT if it reports a routing table.
fn is_dht(mode: OverlayKind, members: &[OverlaysInfo]) -> bool {
    match mode {
        OverlayKind::Chord | OverlayKind::KademliaLibp2p | OverlayKind::KademliaLab => true,
        OverlayKind::Flood | OverlayKind::Index | OverlayKind::Superpeer => false,
        OverlayKind::Other(name) => members.iter().any(|it| it.added_tables.contains_key(name)),
    }
}

/// Nodes that reach each other and are not saboteurs, and the items that they share.
struct Side {
    peers: Vec<ReachablePeer>,
    files: Vec<Shared>,
    ledger: Vec<Shared>,
}

struct Shared {
    item: ItemInfo,
    /// Positions in [`Side::peers`].
    holders: Vec<usize>,
}

/// A search that must have a hit.
struct Probe<'a> {
    mode: OverlayKind,
    question: FindQuestion,
    asker: &'a ReachablePeer,
    shared: &'a Shared,
}

impl Side {
    async fn survey(all: &[ReachablePeer]) -> Self {
        let answers = join_all(all.iter().map(|peer| async move {
            if is_saboteur(peer).await { None } else { Holdings::of(peer).await.ok() }
        }));
        let mut peers = Vec::new();
        let mut files: BTreeMap<ItemInfo, Vec<usize>> = BTreeMap::new();
        let mut ledger = files.clone();
        for holdings in answers.await.into_iter().flatten() {
            for item in holdings.files {
                files.entry(item).or_default().push(peers.len());
            }
            for item in holdings.ledger {
                ledger.entry(item).or_default().push(peers.len());
            }
            peers.push(holdings.peer);
        }
        let [files, ledger] = [files, ledger]
            .map(|all| all.into_iter().map(|(item, holders)| Shared { item, holders }).collect());
        Self { peers, files, ledger }
    }

    /// The nodes that lack an item. The newest node comes first, because it has the fewest old
    /// records.
    fn askers(&self, shared: &Shared) -> impl Iterator<Item = &ReachablePeer> {
        let peers = self.peers.iter().enumerate().rev();
        peers.filter(|(position, _)| !shared.holders.contains(position)).map(|(_, peer)| peer)
    }

    /// The probes that search for each file by its hash, its name and each of its keywords.
    fn file_probes(&self, modes: &[OverlayKind]) -> Vec<Probe<'_>> {
        let mut probes = Vec::new();
        for shared in &self.files {
            let ItemInfo { hash, name, keywords, .. } = &shared.item;
            let mut questions = vec![FindQuestion::Hash(*hash), FindQuestion::Name(name.clone())];
            questions.extend(keywords.split_whitespace().map(|it| FindQuestion::Words(it.into())));
            for &mode in modes {
                // Only searches show whether a plugin overlay leads all nodes to the same records,
                // so search from several nodes.
                let is_added = matches!(mode, OverlayKind::Other(_));
                let share = ADDED_SEARCHES / (self.files.len() * questions.len());
                let askers = if is_added { share.max(1) } else { 1 };
                for asker in self.askers(shared).take(askers) {
                    let probe = |question| Probe { mode, question, asker, shared };
                    probes.extend(questions.iter().cloned().map(probe));
                }
            }
        }
        probes
    }

    /// The probes that search for each block and transaction by its id, as light clients do.
    fn ledger_probes(&self, modes: &[OverlayKind]) -> Vec<Probe<'_>> {
        let mut probes = Vec::new();
        for shared in &self.ledger {
            let Some(asker) = self.askers(shared).next() else { continue };
            for &mode in modes {
                let question = FindQuestion::Name(shared.item.name.clone());
                probes.push(Probe { mode, question, asker, shared });
            }
        }
        probes
    }

    /// Runs the probes and republishes the missed items until all probes succeed. Meanwhile,
    /// `missing` holds the overlays whose probes are still failing.
    async fn repeat_until_found(
        &self,
        mut probes: Vec<Probe<'_>>,
        missing: &mut BTreeSet<OverlayKind>,
    ) {
        let mut pause = POLL;
        loop {
            probes = failures(probes, missing).await;
            let published = self.publish(&Vec::from_iter(probes.iter().map(|it| it.shared))).await;
            // An item that no node has republished is no longer shared, so stop searching for it.
            probes.retain(|probe| published.contains(&probe.shared.item));
            missing.retain(|mode| probes.iter().any(|probe| probe.mode == *mode));
            if probes.is_empty() {
                return;
            }
            tokio::time::sleep(pause).await;
            pause = PAUSE_MAX.min(2 * pause);
        }
    }

    /// Asks the holders to republish these items, and returns the items that some node republished.
    async fn publish(&self, shared: &[&Shared]) -> BTreeSet<ItemInfo> {
        let requests = self.peers.iter().enumerate().map(|(position, peer)| {
            let held = shared.iter().filter(|shared| shared.holders.contains(&position));
            let items = BTreeSet::from_iter(held.map(|shared| shared.item.clone()));
            async move { peer.client.publish(&Vec::from_iter(items)).await.unwrap_or_default() }
        });
        join_all(requests).await.into_iter().flatten().collect()
    }
}

/// The budget of searches in a plugin overlay. Several nodes search for each key as long as the
/// total stays within it.
const ADDED_SEARCHES: usize = 256;
/// The longest pause between republishing records and searching again.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Runs the searches, returns those that fail, and adds their overlays to `missing`.
async fn failures<'a>(
    mut probes: Vec<Probe<'a>>,
    missing: &mut BTreeSet<OverlayKind>,
) -> Vec<Probe<'a>> {
    let mut failed = Vec::new();
    let mut open = FuturesUnordered::new();
    loop {
        while open.len() < OPEN_SEARCHES_MAX
            && let Some(probe) = probes.pop()
        {
            open.push(async move { probe.fails().await.then_some(probe) });
        }
        let Some(ended) = open.next().await else { return failed };
        if let Some(probe) = ended {
            missing.insert(probe.mode);
            failed.push(probe);
        }
    }
}

/// The maximum number of concurrent probes. It is well below a node's limit, so that users can
/// search meanwhile.
const OPEN_SEARCHES_MAX: usize = 16;

impl Probe<'_> {
    async fn fails(&self) -> bool {
        let request = FindRequest {
            mode: self.mode,
            question: self.question.clone(),
            ttl: 0,
            wanted: None,
            replicas: None,
            read: None,
        };
        match self.asker.client.find(&request).await {
            // Ignore hits at the asker, whose own files may have the same name or keyword.
            Ok(answer) => answer.hits.iter().all(|hit| hit.holder == self.asker.status.peer_id),
            Err(ClientError::Api(error)) => error.status == GATEWAY_TIMEOUT,
            // Other errors, such as from a stopped node, are no evidence that a record is missing.
            Err(_) => false,
        }
    }
}
