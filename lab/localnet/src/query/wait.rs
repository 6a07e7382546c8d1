//! Waits until the nodes of a network have reached a state, for `synod wait`.

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, Instant};

use futures::future::join_all;
use synod_ledger::{BlockId, Height};
use synod_load::ChainRank;
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{IdBeginning, Progress, TransactionInfo, WaitState, WaitingFor};
use synod_text::counted;

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::poll::Poll;
use crate::query::fork::Fork;
use crate::query::quorum::{self, NextBlock};
use crate::query::reach::{self, ReachablePeer};
use crate::query::{liveness, status, waiting};

/// A state of a network's nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// All nodes have followed a tip that was the best during the wait. Their tips need not be
    /// equal at one moment, because on a fast chain they hardly ever are.
    Agreement,
    /// The block of this height is final at all nodes.
    Final(Height),
    /// All nodes have this height.
    Height(Height),
    /// Enough validators run and reach each other to decide a block. Byzantine ones count too.
    Quorum,
    /// A transaction has this many confirmations at all full nodes, or is final there.
    Transaction(IdBeginning, u64),
}

/// The nodes at the end of a successful wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reached {
    /// The names of the nodes that were asked.
    pub peers: Vec<String>,
    /// The lowest of their tips.
    pub tip: BlockId,
    /// The height of that tip.
    pub height: Height,
    /// How long the wait took.
    pub waited: Duration,
    /// The awaited transaction, or its replacement, at the node where it has fewest confirmations.
    pub transaction: Option<TransactionInfo>,
}

/// Waits until `condition` holds at the `named` nodes, or else at all nodes that have run during
/// the wait. Nodes may restart, join or leave meanwhile. A reset or a safety violation is an error.
pub async fn until(
    mut network: Network,
    condition: &Condition,
    named: Option<&[NodeId]>,
    limit: Duration,
) -> Result<Reached, LocalnetError> {
    check_possible(&network, condition, named)?;
    let mut awaited = BTreeSet::from_iter(named.unwrap_or_default().iter().copied());
    let started_at = Instant::now();
    let poll = Poll::within(limit).for_nodes(network.nodes().count());
    let mut changes = network.watch();
    let mut wait = Wait { condition, best_height: None, transaction: None };
    loop {
        if let Some(changed) = changes.poll()? {
            network = changed;
            check_possible(&network, condition, named)?;
        }
        if named.is_none() {
            // A node that has stopped stays awaited, because it may be restarting.
            awaited
                .extend(network.indices().into_iter().filter(|it| network.state(*it).is_active()));
            awaited.retain(|index| network.nodes().contains(*index));
        }
        // A switch stops all nodes for a moment, and starts them one by one.
        let (peers, mut missing) = if named.is_none() && network.is_changing() {
            (Vec::new(), vec!["another command is changing the network".to_owned()])
        } else {
            reach_awaited(&network, &awaited).await?
        };
        if let Some(fork) = Fork::among(&Vec::from_iter(&peers)).await {
            return Err(fork.error());
        }
        if missing.is_empty() || *condition == Condition::Quorum && !peers.is_empty() {
            missing = wait.missing(&network, &peers).await?;
        }
        let lowest = peers.iter().map(|peer| (peer.status.height, peer.status.tip)).min();
        if missing.is_empty()
            && let Some((height, tip)) = lowest
        {
            let is_asked = |peer: &ReachablePeer| {
                !(peer.status.light && matches!(condition, Condition::Transaction(..)))
            };
            let peers = peers.into_iter().filter(is_asked).map(|peer| peer.name).collect();
            let waited = started_at.elapsed();
            return Ok(Reached { peers, tip, height, waited, transaction: wait.transaction });
        }
        if !poll.again().await {
            if missing.len() > LISTED_MAX {
                let others = missing.split_off(LISTED_MAX);
                missing.push(format!("and {}", counted(others.len(), "more node")));
            }
            missing.extend(waiting::reasons(&status::status(&network).await));
            return Err(LocalnetError::NotReached { what: condition.to_string(), limit, missing });
        }
    }
}

/// The maximum number of nodes that the error of a wait names.
const LISTED_MAX: usize = 8;

impl fmt::Display for Condition {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Agreement => write!(out, "agreement"),
            Self::Final(height) => write!(out, "the final height {height}"),
            Self::Height(height) => write!(out, "the height {height}"),
            Self::Quorum => write!(out, "a quorum"),
            Self::Transaction(id, count) => {
                write!(out, "{} of {id}", counted(*count, "confirmation"))
            }
        }
    }
}

fn check_possible(
    network: &Network,
    condition: &Condition,
    named: Option<&[NodeId]>,
) -> Result<(), LocalnetError> {
    // This fails for a node that was removed.
    for index in named.unwrap_or_default() {
        network.find(&network.nodes()[*index].name)?;
    }
    let mut light = named.unwrap_or_default().to_vec();
    light.retain(|index| network.nodes()[*index].light);
    let chain = network.chain()?;
    let engine = chain.about().name;
    let message = match condition {
        Condition::Final(_) if !chain.has_finality() => {
            format!("under {engine}, no block becomes final; use `synod wait height`")
        }
        Condition::Quorum if !chain.has_finality() => {
            format!("{engine} needs no quorum; use `synod wait agreement`")
        }
        Condition::Quorum if named.is_some() => {
            "a quorum concerns all validators; leave out `--peer`".to_owned()
        }
        Condition::Transaction(..) if !light.is_empty() => format!(
            "light clients know only the transactions that they have fetched; leave out {}",
            network.nodes().list(&light)
        ),
        _ => return Ok(()),
    };
    Err(LocalnetError::InvalidRequest { message })
}

/// Returns the awaited nodes that answer, and a sentence for each that does not.
async fn reach_awaited(
    network: &Network,
    awaited: &BTreeSet<NodeId>,
) -> Result<(Vec<ReachablePeer>, Vec<String>), LocalnetError> {
    if awaited.is_empty() {
        return Err(LocalnetError::NoPeerAnswers { last: "no node is running".to_owned() });
    }
    let mut peers = Vec::new();
    let mut missing = Vec::new();
    for answer in join_all(awaited.iter().map(|index| reach::reach(network, *index))).await {
        match answer {
            Ok(peer) => peers.push(peer),
            Err(error) => missing.push(error.to_string()),
        }
    }
    Ok((peers, missing))
}

struct Wait<'a> {
    condition: &'a Condition,
    /// The lowest height that the best chain has had during the wait.
    best_height: Option<Height>,
    /// See [`Reached::transaction`].
    transaction: Option<TransactionInfo>,
}

impl Wait<'_> {
    /// What these nodes still lack, in sentences. There is at least one node.
    async fn missing(
        &mut self,
        network: &Network,
        peers: &[ReachablePeer],
    ) -> Result<Vec<String>, LocalnetError> {
        match self.condition {
            Condition::Agreement => Ok(self.disagreeing(peers).await),
            Condition::Final(goal) => Ok(below(*goal, "the final height", peers, |peer| {
                peer.status.last_final.as_ref().map_or(Height::GENESIS, |block| block.height)
            })),
            Condition::Height(goal) => {
                Ok(below(*goal, "the height", peers, |peer| peer.status.height))
            }
            Condition::Quorum => without_quorum(network, peers).await,
            Condition::Transaction(id, count) => self.unconfirmed(peers, id, *count).await,
        }
    }

    /// Fails if the transaction is lost at all nodes. If only some have lost it, it may still win.
    async fn unconfirmed(
        &mut self,
        peers: &[ReachablePeer],
        id: &IdBeginning,
        confirmations: u64,
    ) -> Result<Vec<String>, LocalnetError> {
        // A light client knows only the transactions that it has fetched.
        let full = Vec::from_iter(peers.iter().filter(|peer| !peer.status.light));
        if full.is_empty() {
            return Ok(vec!["no full node is among the nodes".to_owned()]);
        }
        let answers = progress_at(&full, id, confirmations).await;
        let mut missing = Vec::new();
        let mut done = Vec::new();
        let mut lost = Vec::new();
        for (ReachablePeer { name, .. }, answer) in full.iter().zip(answers) {
            match answer {
                Ok(Progress { state: WaitState::Done, transaction }) => done.push(transaction),
                Ok(Progress { state: WaitState::Lost, transaction }) => {
                    lost.push(transaction.id);
                    missing.push(format!("{name} has a conflicting transaction"));
                }
                Ok(Progress { state: WaitState::Replied | WaitState::Waiting, transaction }) => {
                    let confirmations = counted(transaction.confirmations, "confirmation");
                    missing.push(format!("{name} has {confirmations}"));
                }
                Err(LocalnetError::Api { source: ClientError::Api(error), .. })
                    if error.is(ErrorCode::UnknownTransaction) =>
                {
                    missing.push(format!("{name} does not know it"));
                }
                Err(error) if error.code() == "ambiguous_id" => return Err(error),
                // The node may be restarting or reorganising.
                Err(error) => missing.push(error.to_string()),
            }
        }
        if lost.len() == full.len() {
            return Err(LocalnetError::Conflicted { id: lost[0] });
        }
        self.transaction = done.into_iter().min_by_key(|info| info.confirmations);
        Ok(missing)
    }

    async fn disagreeing(&mut self, peers: &[ReachablePeer]) -> Vec<String> {
        let rank = |peer: &&ReachablePeer| (!peer.status.light, ChainRank::of(&peer.status));
        let best = peers.iter().rev().max_by_key(rank).expect("there is a node");
        let goal = self.best_height.map_or(best.status.height, |it| it.min(best.status.height));
        self.best_height = Some(goal);
        let missing = peers.iter().map(async |ReachablePeer { name, status, .. }| {
            let is_on_best_chain = status.tip == best.status.tip
                || matches!(best.has_followed(status.tip).await, Ok(true));
            if !is_on_best_chain {
                Some(format!("{name} is on another branch than {}", best.name))
            } else if status.height < goal {
                Some(format!("{name} has the height {} of {goal}", status.height))
            } else {
                None
            }
        });
        join_all(missing).await.into_iter().flatten().collect()
    }
}

fn below(
    goal: Height,
    what: &str,
    peers: &[ReachablePeer],
    height_of: impl Fn(&ReachablePeer) -> Height,
) -> Vec<String> {
    let late = peers.iter().filter(|peer| height_of(peer) < goal);
    late.map(|peer| format!("{} has {what} {}", peer.name, height_of(peer))).collect()
}

async fn without_quorum(
    network: &Network,
    peers: &[ReachablePeer],
) -> Result<Vec<String>, LocalnetError> {
    // Nodes notice a cut link only after some seconds, so ask the faults first.
    if let Some(stall) = liveness::stall(network).await? {
        return Ok(vec![format!("{stall}; {}", stall.remedy())]);
    }
    let mut voters = Vec::new();
    for peer in peers {
        let reason = peer.status.waiting.as_ref().map(|waiting| waiting.reason);
        if peer.status.settled && !matches!(reason, Some(WaitingFor::Disk | WaitingFor::Quorum)) {
            voters.extend(network.validators().id_of(network.find(&peer.name)?));
        }
    }
    let height = peers.iter().map(|peer| peer.status.height).fold(Height::GENESIS, Height::max);
    if quorum::can_decide(&*network.chain()?, &voters, NextBlock::Within(height.next())) {
        return Ok(Vec::new());
    }
    Ok(vec![format!("only {} can vote", counted(voters.len(), "validator"))])
}

/// How far the wait for a transaction has come at each node.
async fn progress_at(
    peers: &[&ReachablePeer],
    beginning: &IdBeginning,
    confirmations: u64,
) -> Vec<Result<Progress, LocalnetError>> {
    let ask = async |peer: &ReachablePeer, id| {
        peer.client.progress(id, confirmations).await.map_err(|error| peer.error(error))
    };
    let first =
        peers.iter().map(async |peer| ask(peer, peer.transaction_id(beginning).await?).await);
    let answers = join_all(first).await;
    // Only the nodes that had a transaction can name its replacement.
    let mut ids = answers.iter().flatten().map(|progress| progress.transaction.id);
    match ids.find(|id| !beginning.begins(&id.0)) {
        Some(replacement) => join_all(peers.iter().map(|peer| ask(peer, replacement))).await,
        None => answers,
    }
}
