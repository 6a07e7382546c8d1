//! Asks many nodes the same question, and groups their answers.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use serde::Serialize;
use synod_node::api::client::{ClientError, ErrorCode};
use tokio::time::timeout;

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::query::reach::{self, ReachablePeer};

/// The nodes that a query asks.
#[derive(Default)]
pub(super) struct Poll {
    peers: Vec<ReachablePeer>,
    absent: Mutex<Vec<Absent>>,
}

/// A node that gives no answer, or only a part of one.
#[derive(Serialize)]
pub(super) struct Absent {
    node: String,
    #[serde(flatten)]
    reason: Reason,
}

/// Why a node gives no answer.
#[derive(Debug, PartialEq, Serialize)]
#[serde(rename_all = "lowercase", tag = "reason", content = "message")]
pub(super) enum Reason {
    /// The node is slow, is loading its chain, or is reorganising.
    Busy,
    Down,
    Failed(String),
    Indexing,
    Light,
    Paused,
    Pruned,
}

/// A request to one node.
pub(super) type Request<'a, T> = BoxFuture<'a, Result<T, Reason>>;

/// The nodes that give the same answer.
#[derive(Serialize)]
pub(super) struct Group<T> {
    pub(super) nodes: Vec<String>,
    #[serde(flatten)]
    pub(super) answer: T,
}

/// Groups, in the order of their first nodes.
#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct Groups<T>(pub(super) Vec<Group<T>>);

impl Poll {
    /// Reaches the nodes with these indices.
    pub(super) async fn begin(network: &Network, indices: &[NodeId]) -> Self {
        let mut requests = Vec::new();
        for index in indices {
            requests.push(timeout(STATUS_TIME_MAX, reach::reach(network, *index)));
        }
        let mut poll = Self::default();
        for (answer, index) in join_all(requests).await.into_iter().zip(indices) {
            let name = &network.nodes()[*index].name;
            match answer {
                Ok(Ok(peer)) => {
                    if peer.status.light {
                        poll.note(name, Reason::Light);
                    }
                    poll.peers.push(peer);
                }
                Ok(Err(error)) => poll.note(name, error.into()),
                Err(_) => poll.note(name, Reason::Busy),
            }
        }
        poll
    }

    /// The nodes that were reached, including light clients.
    pub(super) fn all(&self) -> Vec<&ReachablePeer> {
        self.peers.iter().collect()
    }

    /// The full nodes that were reached.
    pub(super) fn full(&self) -> Vec<&ReachablePeer> {
        self.peers.iter().filter(|peer| !peer.status.light).collect()
    }

    /// Asks `peers` concurrently, and returns each node that answered with its answer.
    pub(super) async fn ask_each<'a, T>(
        &self,
        peers: Vec<&'a ReachablePeer>,
        request: impl Fn(&'a ReachablePeer) -> Request<'a, T>,
    ) -> Vec<(&'a ReachablePeer, T)> {
        let mut requests = Vec::new();
        for peer in &peers {
            requests.push(self.ask(peer, request(peer)));
        }
        let answers = join_all(requests).await;
        peers.into_iter().zip(answers).filter_map(|(peer, answer)| Some((peer, answer?))).collect()
    }

    /// Asks one node. A node that was busy earlier is skipped, so that it delays a query only once.
    pub(super) async fn ask<T>(&self, peer: &ReachablePeer, request: Request<'_, T>) -> Option<T> {
        if self.absent().iter().any(|it| it.node == peer.name && it.reason == Reason::Busy) {
            return None;
        }
        match timeout(ANSWER_TIME_MAX, request).await.unwrap_or(Err(Reason::Busy)) {
            Ok(answer) => Some(answer),
            Err(reason) => {
                self.note(&peer.name, reason);
                None
            }
        }
    }

    /// Records why a node's answer is missing or partial.
    pub(super) fn note(&self, node: &str, reason: Reason) {
        let mut absent = self.absent();
        if !absent.iter().any(|it| it.node == node && it.reason == reason) {
            absent.push(Absent { node: node.to_owned(), reason });
        }
    }

    /// The recorded reasons for missing or partial answers, in the order of the nodes.
    pub(super) fn into_absent(self, network: &Network) -> Vec<Absent> {
        let mut absent = self.absent.into_inner().unwrap_or_else(PoisonError::into_inner);
        absent.sort_by_key(|it| network.nodes().find(&it.node));
        absent
    }

    fn absent(&self) -> MutexGuard<'_, Vec<Absent>> {
        self.absent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// How long a node may take to send its status.
const STATUS_TIME_MAX: Duration = Duration::from_secs(3);
/// How long a node may take to answer a request. This leaves it enough time to report that it is
/// still indexing.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(8);

impl From<ClientError> for Reason {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Api(error) if error.is(ErrorCode::Indexing) => Self::Indexing,
            ClientError::Api(error) if error.is(ErrorCode::Pruned) => Self::Pruned,
            ClientError::Api(error) if error.is(ErrorCode::Stopping) => Self::Down,
            ClientError::Api(error) if error.is(ErrorCode::Unsettled) => Self::Busy,
            ClientError::Api(_) | ClientError::Protocol { .. } => Self::Failed(error.to_string()),
            ClientError::Unanswered { .. } | ClientError::Unreachable { .. } => Self::Down,
        }
    }
}

impl From<LocalnetError> for Reason {
    fn from(error: LocalnetError) -> Self {
        match error {
            LocalnetError::Api { source, .. } => source.into(),
            LocalnetError::Paused { .. } => Self::Paused,
            error => Self::Failed(error.to_string()),
        }
    }
}

impl<T> Groups<T> {
    pub(super) const fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds a node to the group with an equal answer, or to a new one.
    pub(super) fn add(&mut self, peer: &ReachablePeer, answer: T)
    where
        T: PartialEq,
    {
        self.merge(peer, answer, |ours, theirs| ours == theirs);
    }

    /// Adds a node to the first group for whose answer `absorb` returns true, or to a new one.
    pub(super) fn merge(
        &mut self,
        peer: &ReachablePeer,
        answer: T,
        absorb: fn(&mut T, &T) -> bool,
    ) {
        for group in &mut self.0 {
            if absorb(&mut group.answer, &answer) {
                group.nodes.push(peer.name.clone());
                return;
            }
        }
        self.0.push(Group { nodes: vec![peer.name.clone()], answer });
    }
}
