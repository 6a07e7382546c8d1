//! A small trait for protocols that only order, and the engine that makes a ledger of them.
//!
//! An [`Ordering`] protocol makes [vertices](Vertex), votes on them and commits them. A vertex is
//! what its paper calls a block or a header: it has a round, parents, and references to batches of
//! transactions. [`Ordered`] does everything else:
//!
//! - It makes and spreads the batches, and shows a vertex to the protocol only when its batches and
//!   ancestors are on disk. It fetches what is missing.
//! - It runs the round's timer while transactions wait, and wakes the other validators.
//! - It derives the same ledger blocks from each commit at every validator, and has them certified.
//! - It lets a validator that was away resume from the last certified block.
//!
//! `docs/how-to/write-an-ordering-protocol.md` leads through a protocol.
//!
//! Most of the code is in the methods of `Step`, which are not generic and so are compiled once.
//! The code that needs a protocol's types is in `typed.rs`, and the shared parameters are in
//! `settings.rs`.

#![no_std]

extern crate alloc;

mod adapter;
mod availability;
mod batches;
mod blocks;
mod bridge;
mod commits;
mod conflicts;
mod dag;
mod dissemination;
mod endorsements;
mod frontier;
mod leaders;
mod message;
mod oracle;
mod pacemaker;
mod portrait;
mod records;
mod ref_map;
mod served;
mod settings;
mod step;
mod typed;
mod validator;
mod vertex;
mod votes;

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
#[doc(hidden)]
pub use synod_consensus::engine::ValidatorSet;
pub use synod_consensus::engine::{
    About, Family, Parameters, Profile, Reject, Rng, Stakes, SwarmSetting, ValidatorId,
};
use synod_consensus::engine::{Faults, HeaderProof};

pub use self::adapter::Ordered;
pub use self::pacemaker::TimeoutParams;
pub use self::portrait::Portrait;
pub use self::ref_map::RefMap;
pub use self::validator::Validator;
pub use self::vertex::{Content, Ref, Vertex};
pub use self::votes::{Quorum, Statement, Tally, Vote};

/// A protocol that orders vertices. `Ordered<P>` is its engine.
pub trait Ordering: Debug + Send + Sync + Sized + 'static {
    /// Its name and its votes. Build it with `..about("name")`.
    const ABOUT: About;
    /// What its vertices form.
    const SHAPE: Shape;
    /// Its family and the formula of its messages, for tables that compare engines.
    const PROFILE: Profile = match Self::SHAPE {
        Shape::Chain => Profile::new(Family::Chained, ""),
        Shape::Dag => Profile::new(Family::Dag, ""),
    };
    /// Whether honest validators may commit different vertices with a small probability. That is
    /// then counted as `conflicting commits`, and fails a run only if the chain cannot go on.
    const IS_PROBABILISTIC: bool = false;
    /// Whether it weighs votes by their [stakes](Validator::stakes), and never counts them.
    /// Otherwise unequal stakes are refused.
    const WEIGHS_STAKES: bool = false;
    /// Whether a protocol of a DAG asks [`Validator::may_propose`] and [`Validator::waits_for`].
    /// Otherwise the parameters behind these are refused.
    const IS_PACED: bool = false;
    /// The default of the parameter `wait_for_disconnected`.
    const WAITS_FOR_DISCONNECTED: bool = true;

    /// Its parameters, such as [`TimeoutParams`].
    type Params: Parameters;
    /// What validators send to each other: an enum, whose variants name the kinds of messages.
    type Message: Value;
    /// What a vertex carries besides its parents, such as a certificate.
    type Data: Value;
    /// What must survive a crash, besides vertices.
    type Record: Value;

    /// How long a round may take. By default, the time grows while rounds fail.
    fn timeout(params: &Self::Params) -> Duration;

    /// The default of the parameter `leader_rounds`: for how many [turns](Validator::in_turn) in a
    /// row a validator leads.
    fn leader_rounds(_: &Self::Params) -> u64 {
        1
    }

    /// How many [turns](Validator::in_turn) in a row must have live leaders for a commit. The swarm
    /// demands liveness only where they do.
    fn leaders_in_a_row(_: &Self::Params) -> u64 {
        1
    }

    /// Creates a validator from the records that it has [saved](Validator::save).
    fn restore(params: &Self::Params, records: Vec<Self::Record>) -> Self;

    /// Checks the rules for a vertex that need no state. Its author has signed it.
    /// Its parents are of earlier rounds and of different authors.
    fn check_vertex(
        vertex: &Vertex<Self::Data>,
        cx: &mut Validator<'_, '_, Self>,
    ) -> Result<(), Reject>;

    /// Takes note of a message, which may be this validator's own. An error blames the sender.
    fn on_message(
        &mut self,
        from: ValidatorId,
        message: Self::Message,
        cx: &mut Validator<'_, '_, Self>,
    ) -> Result<(), Reject>;

    /// Applies the rules whose conditions hold. It is called at the start, after every change, and
    /// again after it has entered a round, proposed or committed.
    fn advance(&mut self, cx: &mut Validator<'_, '_, Self>);

    /// The round takes too long. This is repeated until it ends, so send again what may be lost.
    fn on_timeout(&mut self, cx: &mut Validator<'_, '_, Self>);

    /// Tells the live page its votes, certificates and locks, and why it has committed. It is
    /// called after each step, but only while somebody watches. The report of a deadlock has the
    /// same variables. By default, it tells the last [saved](Portrait::saved) record.
    fn describe(&self, portrait: &mut Portrait<'_, Self>) {
        portrait.saved();
    }

    /// The values that the live page writes on a message, such as `round 2`.
    fn describe_message(_: &Self::Message) -> Option<String> {
        None
    }

    /// How many of these validators are a [quorum](Validator::quorum), if not 2f + 1 of 3f + 1. As
    /// many certify each block of the ledger, and attacks count on it.
    ///
    /// For n − f votes of n = 5f + 1, return `Some(validators - (validators - 1) / 5)`. With
    /// unequal stakes, each unit of stake counts as a validator.
    fn quorum(_validators: usize) -> Option<usize> {
        None
    }

    /// How many of these validators may be Byzantine. By default, fewer than a third, and no more
    /// than its [quorums](Self::quorum) can tolerate.
    fn faulty_max(validators: usize) -> usize {
        Faults::Byzantine.faulty_max(validators)
    }

    /// Ways for a validator to misbehave, by name, besides those that every engine has.
    fn adversaries() -> Vec<(&'static str, Mischief<Self>)> {
        Vec::new()
    }
}

/// What a faulty validator does before each [`advance`](Ordering::advance).
pub type Mischief<P> = fn(&mut P, &mut Validator<'_, '_, P>);

/// What the vertices of a protocol form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Shape {
    /// A vertex has one parent, and refers to the batches of any validator. Each vertex is a commit
    /// of its own, and must extend the commit before it.
    Chain,
    /// A vertex has many parents, and refers to the batches of its author. A committed vertex
    /// orders its whole history.
    Dag,
}

/// A value that can be sent and stored.
pub trait Value: Serialize + DeserializeOwned + Clone + Debug + Send + Sync + 'static {}

impl<T: Serialize + DeserializeOwned + Clone + Debug + Send + Sync + 'static> Value for T {}

/// The description of a protocol with this name, whose blocks are final.
pub const fn about(name: &'static str) -> About {
    About { proof: HeaderProof::Finality, faults: Faults::Byzantine, ..About::named(name) }
}
