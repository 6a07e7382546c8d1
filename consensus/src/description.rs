//! [`Description`]: the inside of an engine as data, which the live page draws without knowing the
//! engine.

mod state;

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Display;

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, Height};
use synod_machine::Bytes;

pub use self::state::{EngineState, Role, Round};
use crate::validators::ValidatorId;

/// What a replica's engine knows at one moment, besides its [round](crate::engine::EngineState).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Description {
    /// See [`remark`](Self::remark).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remark: Option<String>,
    /// The variables, each with its name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<(String, String)>,
    /// The votes that it is counting.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tallies: Vec<VoteCount>,
    /// The protocol's own blocks, which form a chain or a DAG.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub vertices: Vec<VertexFacts>,
    /// What it has concluded about vertices.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub marks: Vec<Mark>,
    /// The end of its replicated log.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<LogEntryFacts>,
    /// The votes by which it chooses among the chain's branches.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub weights: Vec<BranchWeight>,
}

/// The weight of the branch that begins with a block. The numbers have any one unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BranchWeight {
    /// The first bytes of the block's id.
    pub block: Bytes<8>,
    /// The stake that votes for the block or for a descendant.
    pub votes: u64,
    /// What counts for it besides votes, such as a proposer boost.
    pub boost: u64,
    /// The stake of all validators.
    pub total: u64,
}

/// The votes for one thing, against its quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct VoteCount {
    /// What is counted, in the plural: `votes for block 3`.
    pub name: String,
    /// The validators that have voted.
    pub voters: Vec<u8>,
    /// The number of votes that make a quorum.
    pub needed: usize,
}

/// A vertex. The page needs only the first bytes of ids.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct VertexFacts {
    /// Its id.
    pub id: Bytes<8>,
    /// Its round.
    pub round: u64,
    /// The validator that has made it.
    pub author: u8,
    /// The vertices that it points to.
    pub parents: Vec<Bytes<8>>,
}

/// A conclusion about a vertex.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Mark {
    /// The vertex.
    pub id: Bytes<8>,
    /// A word, such as `certified` or [`COMMITTED`](Self::COMMITTED).
    pub label: String,
    /// Why, as a clause that can follow "because".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The vertices that the reason speaks of.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub witnesses: Vec<Bytes<8>>,
}

/// An entry of a replicated log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LogEntryFacts {
    /// Its place in the log, from 1.
    pub index: u64,
    /// The term, or round, in which a leader has made it.
    pub term: u64,
    /// Whether this replica knows that it is committed.
    pub is_committed: bool,
}

impl Description {
    /// Says what unusual thing the replica has done. The page's story tells it after the names of
    /// such replicas, so use the past tense: `timed out in round 5`.
    pub fn remark(&mut self, text: impl Display) {
        self.remark = Some(text.to_string());
    }

    /// Adds a variable.
    pub fn value(&mut self, name: &str, value: impl Display) {
        self.values.push((name.into(), value.to_string()));
    }

    /// Adds a [`VoteCount`], unless nobody has voted.
    pub fn tally(
        &mut self,
        name: impl Display,
        voters: impl IntoIterator<Item = ValidatorId>,
        needed: usize,
    ) {
        let voters: Vec<u8> = voters.into_iter().map(|voter| voter.0).collect();
        if !voters.is_empty() {
            self.tallies.push(VoteCount { name: name.to_string(), voters, needed });
        }
    }

    /// Adds a [`BranchWeight`]. The page writes it above the block, as a share of `total`.
    pub fn weight(&mut self, block: BlockId, votes: u64, boost: u64, total: u64) {
        self.weights.push(BranchWeight { block: shorten(block.0), votes, boost, total });
    }

    /// Adds the next entry of the log. The page remembers committed entries, so it is enough to
    /// begin with the last of those.
    pub fn log_entry(&mut self, index: Height, term: u64, is_committed: bool) {
        self.log.push(LogEntryFacts { index: index.0, term, is_committed });
    }

    /// Adds a vertex. The page remembers those that later descriptions leave out.
    pub fn vertex(
        &mut self,
        id: Bytes<32>,
        round: u64,
        author: ValidatorId,
        parents: impl IntoIterator<Item = Bytes<32>>,
    ) {
        let parents = parents.into_iter().map(shorten).collect();
        self.vertices.push(VertexFacts { id: shorten(id), round, author: author.0, parents });
    }

    /// Labels a vertex. The page remembers that, too.
    pub fn mark(&mut self, id: Bytes<32>, label: &str) -> &mut Mark {
        let mark =
            Mark { id: shorten(id), label: label.into(), reason: None, witnesses: Vec::new() };
        self.marks.push(mark);
        self.marks.last_mut().expect("a mark was added")
    }
}

impl Mark {
    /// The label of a vertex that is committed with its history.
    pub const COMMITTED: &str = "committed";
    /// The label of the vertex that a validator is locked on. It moves from vertex to vertex.
    pub const LOCKED: &str = "locked";

    /// Gives the reason, and the vertices that it speaks of.
    pub fn because(
        &mut self,
        reason: impl Display,
        witnesses: impl IntoIterator<Item = Bytes<32>>,
    ) {
        self.reason = Some(reason.to_string());
        self.witnesses = witnesses.into_iter().map(shorten).collect();
    }
}

fn shorten(id: Bytes<32>) -> Bytes<8> {
    Bytes(*id.0.first_chunk().expect("an id has more than eight bytes"))
}
