//! Asks the nodes what has become of the transactions that the page lists, and records the answers.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures::future::join_all;
use synod_node::api::client::{Client, ClientError, ErrorCode};
use synod_node::api::types::{TransactionInfo, TransactionOutcome};
use synod_peer::observation::{ShortId, short_id};
use tokio::time::{sleep, timeout};

use super::{ANSWER_TIME_MAX, RealNetwork, lock};
use crate::record::{Note, Status, StatusBlock, StatusConflict};

/// The shortest interval at which the nodes are asked.
const ASK_INTERVAL: Duration = Duration::from_millis(400);
/// The page lists this many of the last transactions.
const RECENT_MAX: usize = 6;
/// Before these, it lists this many of its own.
const OWN_MAX: usize = 3;

/// The transactions whose status is followed, the newest first.
#[derive(Default)]
pub(super) struct Followed {
    recent: VecDeque<Submission>,
    own: VecDeque<Submission>,
    /// The last answer about each, since its last submission.
    recorded: BTreeMap<ShortId, Status>,
    /// Whether something has happened that can change an answer.
    is_outdated: bool,
}

#[derive(Clone, Copy)]
struct Submission {
    id: ShortId,
    node: usize,
}

impl Followed {
    /// Follows a transaction that somebody has submitted to a node.
    pub(super) fn on_submission(&mut self, id: ShortId, node: usize) {
        put_first(&mut self.recent, Submission { id, node }, RECENT_MAX);
        self.recorded.remove(&id);
        self.is_outdated = true;
    }

    /// Follows a transaction that was sent on a page, even while others send many.
    pub(super) fn on_own(&mut self, id: ShortId, node: usize) {
        put_first(&mut self.own, Submission { id, node }, OWN_MAX);
        self.is_outdated = true;
    }

    pub(super) const fn on_change(&mut self) {
        self.is_outdated = true;
    }

    /// The transactions to ask about, each with its node.
    fn take_due(&mut self) -> BTreeMap<ShortId, usize> {
        if !std::mem::take(&mut self.is_outdated) {
            return BTreeMap::new();
        }
        let all = self.own.iter().chain(&self.recent);
        let due = BTreeMap::from_iter(all.map(|it| (it.id, it.node)));
        self.recorded.retain(|id, _| due.contains_key(id));
        due
    }
}

impl RealNetwork {
    /// Records each answer that differs from the last one.
    pub(super) async fn follow_statuses(&self) {
        loop {
            sleep(ASK_INTERVAL).await;
            let due = lock(&self.followed).take_due();
            let answers = join_all(due.into_iter().map(|(id, node)| self.ask(id, node))).await;
            let followed = &mut *lock(&self.followed);
            for answer in answers {
                let Some(status) = answer else {
                    followed.is_outdated = true;
                    continue;
                };
                if followed.recorded.get(&status.id) != Some(&status) {
                    followed.recorded.insert(status.id, status.clone());
                    self.note(&Note::Status(status));
                }
            }
        }
    }

    /// Asks the node that has got the transaction, or else the first full node that runs.
    async fn ask(&self, id: ShortId, submitter: usize) -> Option<Status> {
        let network = self.network();
        let mut nodes = vec![submitter];
        nodes.extend(network.indices().into_iter().map(|index| self.numbering.number(index)));
        nodes.retain(|node| {
            let member = self.numbering.index(*node).and_then(|index| network.nodes().get(index));
            member.is_some_and(|member| !member.light)
        });
        let (node, client) =
            nodes.into_iter().find_map(|node| Some((node, self.ready_client(node)?)))?;
        let info = timeout(ANSWER_TIME_MAX, look_up(&client, id)).await.ok()?.ok()?;
        Some(status(id, node, info.as_ref()))
    }
}

fn put_first(list: &mut VecDeque<Submission>, new: Submission, max: usize) {
    list.retain(|old| old.id != new.id);
    list.push_front(new);
    list.truncate(max);
}

/// Records have only the beginning of an id, so the node completes it first.
async fn look_up(client: &Client, id: ShortId) -> Result<Option<TransactionInfo>, ClientError> {
    let beginning = id.to_string().parse().expect("a short id is the beginning of one");
    let Some(whole) = client.ids(&beginning).await?.transactions.pop() else { return Ok(None) };
    match client.transaction(whole).await {
        Err(ClientError::Api(error)) if error.is(ErrorCode::UnknownTransaction) => Ok(None),
        info => info.map(Some),
    }
}

fn status(id: ShortId, node: usize, info: Option<&TransactionInfo>) -> Status {
    let block = |info: &TransactionInfo| {
        Some(StatusBlock { id: short_id(info.block?.0), height: info.height? })
    };
    let conflicts = info.iter().flat_map(|info| &info.conflicts);
    Status {
        node,
        id,
        outcome: info.map_or(TransactionOutcome::Unknown, |info| info.outcome),
        block: info.and_then(block),
        confirmations: info.map_or(0, |info| info.confirmations),
        conflicts: conflicts
            .map(|it| StatusConflict { id: short_id(it.id.0), pays_the_same: it.pays_the_same })
            .collect(),
    }
}
