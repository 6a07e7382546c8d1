//! The contract between a replica and its engine: [`Engine`] has all that the replica may ask, and
//! [`Context`] all that the engine may.

mod adversary;
pub(crate) mod block_template;
mod built_in;
mod context;
mod erased;
mod event;
mod oracle;
pub(crate) mod plugin_state;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::time::Duration;

use synod_ledger::{
    Block, BlockId, BlockTree, EngineFields, Header, SealReader, SharedHeader, Tx, U256,
};
use synod_machine::{Bytes, Key, Reject, Time};

pub use self::adversary::Adversary;
pub use self::block_template::BlockTemplate;
pub(crate) use self::built_in::BuiltIn;
pub use self::context::Context;
pub(crate) use self::context::Request;
pub(crate) use self::erased::{ErasedEngine, RuleOf};
pub use self::event::{ChainEvent, EventOf};
pub use self::oracle::Oracle;
use crate::about::{About, Family, Profile};
use crate::chain::Params;
use crate::description::{Description, EngineState};
use crate::parameters::SharedParams;
use crate::rule::HeaderError;
use crate::validators::{PlannedQuorum, ValidatorId};

/// A consensus engine. Its members come in three groups: the protocol, what users see of it, and
/// facts for reports and tests. Only those without a default are required.
pub trait Engine: Debug + Send + Sync + Sized + 'static {
    // The protocol.

    /// The engine's name and what it assumes.
    const ABOUT: About;

    /// Whether each validator learns from the votes which block is final, and adds it itself. Such
    /// blocks are not gossiped: only the peers that do not vote get a copy.
    const VOTERS_DECIDE: bool = false;

    /// Whether it chooses the head of the chain itself, as GHOST does. The tip then moves only by
    /// [`Context::prefer`], on nodes that do not vote too. The replica keeps the blocks of all
    /// branches after the last final block, and reports each as [`ChainEvent::Stored`].
    ///
    /// Light clients run no engine, so after the last final block they go by
    /// [weight](Self::weight).
    const CHOOSES_HEAD: bool = false;

    /// Whether it weighs validators by [`Config::stakes`](crate::engine::Config::stakes). Other
    /// engines refuse unequal stakes.
    const WEIGHS_STAKES: bool = false;

    /// Whether it draws its leaders itself, and never calls
    /// [`turns`](crate::engine::Stakes::turns). Its genesis then names no schedule.
    #[doc(hidden)]
    const DRAWS_LEADERS: bool = false;

    /// Whether each validator brings its own clients' transactions to the others itself. If
    /// transactions go to the leader, a validator that is its own leader then keeps overdue
    /// transactions.
    const SPREADS_PAYMENTS: bool = false;

    /// The parameters that it has in common with other engines
    /// ([`Config::shared`](crate::engine::Config::shared)).
    const SHARED_PARAMS: SharedParams = SharedParams::NONE;

    /// Raise it when earlier versions of the engine would misunderstand its messages. Real nodes
    /// with different versions refuse each other.
    const MESSAGES_VERSION: u32 = 0;

    /// The rule for headers, with the parameters of a chain. For a plugin engine, the
    /// [`Config`](crate::engine::Config) of its [`Parameters`](crate::engine::Parameters).
    type Rule;

    /// What validators send to each other: an enum, whose variants name the kinds of messages. `()`
    /// if there are none.
    type Message;

    /// The names of its timers. Each name has at most one deadline.
    type Timer;

    /// What must survive a crash.
    type Record;

    /// Creates a replica's engine from the records that it has saved. `tree` has all headers that
    /// the replica knows. In each era, an engine begins without records, and
    /// [`Chain::era_block`](crate::Chain::era_block) stands for the genesis.
    fn restore(
        rule: &Self::Rule,
        params: &Params,
        tree: &BlockTree,
        disk: Vec<(Key, Self::Record)>,
    ) -> Self;

    /// Handles an event: an input that is for the engine, or a change of the replica.
    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>);

    /// Checks what a header must show. Its parent is in the tree. For a plugin engine, the replica
    /// has checked the chain, the height and the time.
    fn check_header(
        rule: &Self::Rule,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError>;

    /// Checks what the rule cannot check in a new header, because it takes the UTXOs below.
    fn check_new_header(&mut self, _: &Header, _: &mut Context<'_>) -> Result<(), Reject> {
        Ok(())
    }

    /// Whether to take a block that the replica did not request, and to forward it. Its parent is
    /// known.
    fn is_worth_taking(&mut self, _: &SharedHeader, _: &mut Context<'_>) -> bool {
        true
    }

    /// The weight that a header adds to its branch. The heaviest branch wins; of equally heavy
    /// branches, the first seen. By default, the longest branch wins.
    fn weight(_: &Self::Rule, _: &SharedHeader) -> U256 {
        U256::from(1)
    }

    /// Whether a header shows the work that its weight stands for
    /// ([`HeaderProof::Work`](crate::engine::HeaderProof::Work)). The weight itself is not checked,
    /// so the header's parent may be unknown.
    fn shows_weight(_: &Self::Rule, _: &SharedHeader) -> bool {
        true
    }

    /// The last block of a header's chain that the header proves to be final. The header is in the
    /// tree. A peer never leaves a final block, and halts if it learns of two that conflict.
    ///
    /// An engine with final blocks returns one for every header, at least the genesis. By default
    /// each block is final if [`About::proof`] says so, and otherwise none.
    fn finalized(_: &Self::Rule, _: &BlockTree, header: &SharedHeader) -> Option<BlockId> {
        Self::ABOUT.is_final().then(|| header.id())
    }

    /// The earliest time that a child of `parent` may have. `parent` must be in the tree.
    fn earliest_time(_: &Self::Rule, tree: &BlockTree, parent: &BlockId) -> Time {
        tree.get(parent).expect("the parent is in the tree").header().time + Duration::from_nanos(1)
    }

    /// The seed from which the ledger's stakes draw for a child of `parent`, which must be in the
    /// tree.
    fn seed_after(_: &Self::Rule, _: &BlockTree, parent: &BlockId) -> Bytes<32> {
        parent.0
    }

    /// If each multiple of the block time begins a slot, in which one validator signs one block:
    /// the proposer of the slot that has this time. `first` is the era's first block.
    ///
    /// A node then stores at most two blocks of a slot, and those on which another validator has
    /// built.
    fn slot_proposer(_: &Self::Rule, _first: &Header, _: Time) -> Option<ValidatorId> {
        None
    }

    /// How many of these validators must vote to make a block final, if that is not what
    /// [`About::faults`] implies. With unequal stakes, each unit of stake counts as a validator.
    ///
    /// [`Config::stakes`](crate::engine::Config::stakes), attacks and hints follow it, and the
    /// engine is taken to tolerate no more faults than such quorums can. For n − f votes of n = 5f
    /// + 1, return `Some(validators - (validators - 1) / 5)`. There is at least one validator.
    fn quorum(_validators: usize) -> Option<usize> {
        None
    }

    /// How long a transaction may wait for the leader ([`Context::set_leader`]) before it is sent
    /// again. `None` if the engine has no leader, so that transactions can only be gossiped.
    fn leader_timeout(rule: &Self::Rule) -> Option<Duration> {
        Self::request_interval(rule)
    }

    /// The [`leader_timeout`](Self::leader_timeout) of an engine whose transactions go to the
    /// leader unless the network sets another [dissemination](crate::PaymentRoute).
    fn request_interval(_: &Self::Rule) -> Option<Duration> {
        None
    }

    /// The blocks after the tip that this validator has [executed](Context::execute), and that only
    /// wait for their certificates.
    fn decided(&self) -> Vec<&Block> {
        Vec::new()
    }

    /// The transactions in a message, such as those of a proposal. A real node verifies their
    /// signatures on other threads before the engine gets the message, which only saves time.
    fn transactions_in(_: &Self::Message) -> &[Tx] {
        &[]
    }

    /// The name of the parameter that makes validators decide blocks without transactions, if it
    /// is on. A chain with blocks on demand refuses it.
    #[doc(hidden)]
    fn empty_blocks_param(_: &Self::Rule) -> Option<&'static str> {
        None
    }

    // What users see: in `synod status`, on the live page and in traces.

    /// The round and its leader, as far as this replica knows. `tip` is its last connected block.
    fn state(&self, _tip: &SharedHeader) -> EngineState {
        EngineState::default()
    }

    /// Why no block comes, or none becomes final, as a line for `synod status`. `None` while all is
    /// well.
    fn status(&self) -> Option<String> {
        None
    }

    /// Describes the replica's variables, votes and vertices for the live page. It is called after
    /// each step, but only while the node is watched or recorded.
    fn describe(&self, _: &mut Description) {}

    /// The values that the live page writes on a message, such as `round 2, block 7`.
    fn describe_message(_: &Self::Message) -> Option<String> {
        None
    }

    /// The kind of an encoded message, if it is not the name of the message's variant.
    fn message_kind(_encoding: &[u8]) -> Option<&'static str> {
        None
    }

    // Facts for reports and tests.

    /// Its family and the formula of its messages, for tables that compare engines.
    const PROFILE: Profile = Profile::new(Family::Other, "");

    /// Finds the signatures in what it encodes into headers, so that a simulation can give them the
    /// size of another scheme.
    #[doc(hidden)]
    const SEAL_READER: Option<SealReader> = None;

    /// The number of signatures that [`check_header`](Self::check_header) checks. They take time on
    /// a simulated processor.
    fn signatures_in(_: &Self::Rule, header: &SharedHeader) -> usize {
        let votes = header.seal.certificate().map_or(0, |certificate| certificate.votes().len());
        votes + usize::from(header.seal.staker().is_some())
    }

    /// How many [votes](About::votes) decide a block in theory, if there are no faults.
    fn votes_per_block(_: &Self::Rule) -> Option<f64> {
        None
    }

    /// If blocks become [final](Self::finalized) later than they are made: the mean time from a
    /// transaction until it is final in theory, if there are no faults.
    fn time_to_finality(_: &Self::Rule) -> Option<Duration> {
        None
    }

    /// The values that [shared parameters](Self::SHARED_PARAMS) have with this rule, set or not, as
    /// far as reports should state them. The rule may have no validators.
    fn shared_in_effect(_: &Self::Rule) -> EngineFields {
        EngineFields::new()
    }

    /// The changes of the quorum that the parameters plan, in ascending order of height. Commands
    /// read them to tell whether the running validators can decide a block.
    fn planned_quorums(_: &Self::Rule) -> Vec<PlannedQuorum> {
        Vec::new()
    }

    /// How many of these validators may be faulty, if that is fewer than [`About::faults`] and the
    /// [quorum](Self::quorum) allow. With unequal stakes, each unit of stake counts as a validator.
    fn faulty_max(validators: usize) -> usize {
        Self::ABOUT.faults.faulty_max(validators)
    }

    /// The longest time that the validators take to get past so many `faulty` leaders in a row,
    /// after their timeouts have grown while the network was `disturbed`. The swarm and the search
    /// for deadlocks wait for a multiple of it.
    ///
    /// Without an answer, they assume that each leader costs twice the sum of the
    /// [`leader_timeout`](Self::leader_timeout) and the disturbance.
    fn failover_time(_: &Self::Rule, _faulty: u32, _disturbed: Duration) -> Option<Duration> {
        None
    }

    /// Whether enough live leaders follow each other for commits. The swarm demands liveness only
    /// then.
    fn has_enough_leaders(_: &Self::Rule, _is_live: &dyn Fn(ValidatorId) -> bool) -> bool {
        true
    }

    /// If absent validators lose their weight: the shortest time after which both sides of a
    /// partition may make blocks final. The oracles accept conflicting final blocks only if their
    /// branches have been apart for that long.
    fn partition_time_max(_: &Self::Rule) -> Option<Duration> {
        None
    }

    /// How many records a validator keeps at most. The swarm takes more for a leak.
    fn records_max(_validators: usize) -> usize {
        256
    }

    /// Asserts the engine's invariants. Debug builds call it after each step.
    fn check(&self) {}

    /// A judge of the facts that the replicas of a simulated network [report](Context::report).
    fn oracle() -> Option<Box<dyn Oracle>> {
        None
    }

    /// Ways for a validator to misbehave, by name, besides those that every plugin engine has.
    fn adversaries() -> Vec<(&'static str, Box<dyn Adversary<Self>>)> {
        Vec::new()
    }
}
