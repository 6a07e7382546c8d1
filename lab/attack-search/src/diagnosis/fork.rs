//! A fork, as its two branches from their common block.
//!
//! The blocks are the protocol's own vertices if it has any, and else those of the ledger.

use std::collections::BTreeSet;
use std::iter::successors;

use serde::Serialize;
use synod_consensus::engine::VertexFacts;
use synod_machine::{PeerId, Time};
use synod_peer::observation::{SealFacts, ShortId, short_id};
use synod_scenario::Trial;
use synod_scenario::history::{self, Decision};

use super::seconds;
use super::transcript::{Cause, Commit, Log, Step};
use super::votes::{GENESIS_VERTEX, MessageGroup, about_block, about_no_block};

#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct Fork {
    /// The name of the last block that the branches share, if it is known.
    pub(super) common: Option<String>,
    /// The two branches. The first was committed first.
    pub(super) branches: Vec<Branch>,
    /// The last messages before the fork that name no block, such as timeouts.
    pub(super) other_messages: Vec<MessageGroup>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct Branch {
    /// The oldest first. A chain goes on to the latest descendant that the node had at its commit.
    /// Of a DAG, these are the committed leaders.
    pub(super) blocks: Vec<Block>,
    /// The name of the block that the node has committed.
    pub(super) committed: String,
    pub(super) node: u32,
    pub(super) seconds: f64,
    pub(super) cause: Cause,
    pub(super) reason: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct Block {
    /// As in the contents of messages.
    pub(super) name: String,
    pub(super) round: Option<u64>,
    pub(super) leader: Option<u32>,
    pub(super) parents: Vec<String>,
    /// The nodes in the certificate of a block of the ledger.
    pub(super) signers: Vec<u32>,
    pub(super) messages: Vec<MessageGroup>,
}

impl Fork {
    /// The fork of a run, which was found at the time `end`.
    pub(super) fn of(log: &Log, trial: &Trial, end: Time) -> Option<Self> {
        let nodes = trial.scenario_plan().validators().nodes().map(|it| it.0).collect();
        let reader = Reader { log, trial, nodes };
        let decisions = trial.history().fork;
        let is_dag = log.vertices.values().any(|it| it.facts.parents.len() > 1);
        let of_vertices = if is_dag { reader.of_dag(decisions?) } else { reader.of_chain() };
        let mut fork = of_vertices.or_else(|| reader.of_ledger(decisions?))?;

        let vertices = log.vertices.keys().map(|id| reader.vertex_name(*id));
        let mut names =
            vertices.chain(log.blocks.keys().map(|id| block_name(*id))).collect::<BTreeSet<_>>();
        names.insert(GENESIS_VERTEX.to_owned());
        for block in fork.branches.iter_mut().flat_map(|it| &mut it.blocks) {
            block.messages = about_block(log, &block.name, &names, end);
        }
        let mut others = about_no_block(log, &names, end);
        fork.other_messages = others.split_off(others.len().saturating_sub(OTHER_MESSAGES_MAX));
        Some(fork)
    }

    const fn new(common: Option<String>, branches: Vec<Branch>) -> Self {
        Self { common, branches, other_messages: Vec::new() }
    }
}

/// The messages about no block that are kept.
const OTHER_MESSAGES_MAX: usize = 50;
/// The last commits of two nodes in a DAG that are compared.
const DAG_COMMITS_MAX: usize = 12;

struct Reader<'a> {
    log: &'a Log,
    trial: &'a Trial,
    /// The node of each validator.
    nodes: Vec<u32>,
}

impl Reader<'_> {
    /// The first two commits of honest nodes of which neither extends the other.
    fn of_chain(&self) -> Option<Fork> {
        let faulty = &self.trial.scenario_plan().adversaries;
        let is_honest = |it: &&Commit| !faulty.contains_key(&PeerId(it.step.node));
        let commits = Vec::from_iter(self.log.commits.iter().filter(is_honest));
        let mut highest = commits.first()?.vertex;
        let second = *commits.iter().find(|commit| {
            if self.extends(commit.vertex, highest) {
                highest = commit.vertex;
            }
            !self.extends(highest, commit.vertex)
        })?;
        let second_chain = self.ancestry(second.vertex).collect::<BTreeSet<_>>();
        let first = *commits.iter().find(|it| !second_chain.contains(&it.vertex))?;
        // Vertices of different eras may have no common ancestor.
        let common = self.ancestry(first.vertex).find(|id| second_chain.contains(id))?;
        let branches = [first, second].map(|commit| self.chain_branch(commit, common));
        Some(Fork::new(Some(self.vertex_name(common)), branches.into()))
    }

    fn chain_branch(&self, commit: &Commit, common: ShortId) -> Branch {
        // The protocol's rule has committed the last vertex of the step, and this one with it.
        let is_direct =
            |it: &&Commit| it.step == commit.step && self.extends(it.vertex, commit.vertex);
        let direct = self.log.commits.iter().rfind(is_direct).unwrap_or(commit);
        let Step { node, at, .. } = direct.step;
        let descendants = self.log.vertices.values().filter(|it| {
            it.seen.get(&node).is_some_and(|seen| *seen <= at)
                && self.extends(it.facts.id, direct.vertex)
        });
        let latest = descendants.max_by_key(|it| it.facts.round);
        let tip = latest.map_or(direct.vertex, |it| it.facts.id);
        let mut ids = Vec::from_iter(self.ancestry(tip).take_while(|id| *id != common));
        ids.reverse();
        self.branch(&ids, direct)
    }

    /// The leaders that the two nodes have committed, from the first in which they differ.
    fn of_dag(&self, fork: &history::Fork) -> Option<Fork> {
        let [mut first, mut second] = [fork.first, fork.second].map(|it| self.last_commits(it));
        let start = self.round(first.first()?.vertex).max(self.round(second.first()?.vertex));
        first.retain(|it| self.round(it.vertex) >= start);
        second.retain(|it| self.round(it.vertex) >= start);
        let pairs = first.iter().zip(&second);
        let shared = pairs.take_while(|(one, other)| one.vertex == other.vertex).count();
        let branch = |commits: &[&Commit]| {
            let ids = Vec::from_iter(commits.iter().map(|it| it.vertex));
            Some(self.branch(&ids, commits.first()?))
        };
        Some(Fork::new(
            first[..shared].last().map(|it| self.vertex_name(it.vertex)),
            vec![branch(&first[shared..])?, branch(&second[shared..])?],
        ))
    }

    fn last_commits(&self, decision: Decision) -> Vec<&Commit> {
        let own = self.log.commits.iter().filter(|it| it.step.node == decision.node);
        let mut commits = Vec::from_iter(own.filter(|it| it.step.at <= decision.at));
        // A node commits its last vertices again after a restart.
        let mut known = BTreeSet::new();
        commits.retain(|it| known.insert(it.vertex));
        commits.split_off(commits.len().saturating_sub(DAG_COMMITS_MAX))
    }

    fn of_ledger(&self, fork: &history::Fork) -> Option<Fork> {
        let branch = |decision: Decision| {
            let decisions = &self.log.nodes.get(&decision.node)?.decisions;
            let (_, step) = decisions.range(fork.height..).next()?;
            let block = self.ledger_block(decision);
            Some(Branch::new(block.name.clone(), vec![block], step))
        };
        let branches = vec![branch(fork.first)?, branch(fork.second)?];
        let [one, other] = [0, 1].map(|side: usize| branches[side].blocks[0].parents.first());
        let common = if one == other { one.cloned() } else { None };
        Some(Fork::new(common, branches))
    }

    fn ledger_block(&self, decision: Decision) -> Block {
        let id = short_id(decision.block.0);
        let stored = self.log.blocks.get(&id);
        let mut block = Block {
            name: block_name(id),
            round: None,
            leader: decision.maker,
            parents: Vec::from_iter(stored.map(|it| block_name(it.parent))),
            signers: Vec::new(),
            messages: Vec::new(),
        };
        if let Some(SealFacts::Votes { view, validators }) = stored.map(|it| &it.seal) {
            // The certificates of ordering protocols have no round.
            block.round = self.log.vertices.is_empty().then_some(*view);
            block.signers = validators.iter().filter_map(|it| self.node_of(*it)).collect();
        }
        block
    }

    fn branch(&self, vertices: &[ShortId], commit: &Commit) -> Branch {
        let blocks = vertices.iter().filter_map(|id| self.vertex(*id)).map(|vertex| Block {
            name: self.vertex_name(vertex.id),
            round: Some(vertex.round),
            leader: self.node_of(vertex.author),
            parents: vertex.parents.iter().map(|id| self.vertex_name(*id)).collect(),
            signers: Vec::new(),
            messages: Vec::new(),
        });
        let branch = Branch::new(self.vertex_name(commit.vertex), blocks.collect(), &commit.step);
        Branch { reason: commit.reason.clone(), ..branch }
    }

    /// Whether a vertex of a chain is `ancestor`, or descends from it.
    fn extends(&self, id: ShortId, ancestor: ShortId) -> bool {
        let round = self.round(ancestor);
        self.ancestry(id).find(|it| self.round(*it) <= round) == Some(ancestor)
    }

    fn ancestry(&self, id: ShortId) -> impl Iterator<Item = ShortId> {
        successors(Some(id), move |id| self.vertex(*id)?.parents.first().copied())
    }

    fn round(&self, id: ShortId) -> u64 {
        self.vertex(id).map_or(0, |it| it.round)
    }

    fn vertex(&self, id: ShortId) -> Option<&VertexFacts> {
        self.log.vertices.get(&id).map(|it| &it.facts)
    }

    /// The name of a vertex in traces. No engine describes the genesis, which has only zeros.
    fn vertex_name(&self, id: ShortId) -> String {
        let [first, second, ..] = id.0;
        let author = self.vertex(id).map_or(0, |it| it.author);
        format!("r{}/v{author}/{first:02x}{second:02x}", self.round(id))
    }

    fn node_of(&self, validator: u8) -> Option<u32> {
        self.nodes.get(usize::from(validator)).copied()
    }
}

impl Branch {
    fn new(committed: String, blocks: Vec<Block>, step: &Step) -> Self {
        let cause = step.cause.clone();
        Self { blocks, committed, node: step.node, seconds: seconds(step.at), cause, reason: None }
    }
}

/// The name of a block of the ledger in traces.
fn block_name(id: ShortId) -> String {
    id.to_string().chars().take(8).collect()
}
