//! Practical Byzantine fault tolerance (PBFT): validators agree on one chain of blocks while at
//! most f = ⌊(n − 1) / 3⌋ of them are faulty.
//!
//! The protocol is from Castro and Liskov, "Practical Byzantine Fault Tolerance" (OSDI 1999), with
//! additions from their article in ACM TOCS 20(4), 2002. Section numbers without a source are those
//! of the OSDI paper.
//!
//! [`Agreement`] is one replica. It agrees on any value that has an id, a parent and a height
//! ([`Proposal`]). Its host makes, validates and executes the proposals. The names are the paper's:
//! a *backup* is a replica that is not the view's *primary*. The assignment in a pre-prepare is
//! called an [`Order`].
//!
//! The protocol differs from the paper in four points:
//!
//! - *The digest is the block's id, which covers the parent's id.* The commits of a quorum
//!   therefore prove to anybody that the block and all its ancestors are final, without a view
//!   number or a log ([`Certificate`]).
//! - *Sequence numbers are chained.* A replica prepares a proposal only if the parent is decided or
//!   is prepared in the same view. Several heights can still be in flight, because pre-prepares may
//!   arrive before their parent is prepared. A new view may leave out proposals that were not
//!   committed, and it never fills gaps with null requests ([`choose_orders`] has the proof).
//! - *The C of a view change is the commit certificate of the last decided block*, not a proof of
//!   the last stable checkpoint. Each decided height has such a certificate, so that P only
//!   contains the heights in flight. Stable checkpoints move the watermarks and truncate the log,
//!   as in section 4.3.
//! - *All messages are signed*, as in section 4, and never carry MACs, because certificates must
//!   convince third parties.
//!
//! **Crashes.** A replica writes each vote to disk before it sends it. After a restart it is in the
//! same view with the same votes and prepared certificates. To the others it only looks slow.
//!
//! **Message count.** Without faults, a height costs n − 1 pre-prepares, (n − 1)² prepares and
//! n(n − 1) commits, plus a checkpoint message every K heights. Lost messages are found by status
//! messages (TOCS 2002, section 5.2), which a replica sends only while it waits for something and
//! sees no progress. While it waits for nothing, it sets no timer.

mod by_validator;
mod checkpoint;
mod commit;
mod describe;
mod log;
mod message;
mod new_view;
mod parameters;
mod params;
mod pre_prepare;
mod prepare;
mod record;
mod recovery;
mod restore;
mod signed;
mod state_transfer;
mod status;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
pub(crate) mod tests;
mod timeouts;
mod types;
mod view_change;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use synod_ledger::{BlockId, Certificate, Height};
use synod_machine::{Input, Key, Out, PeerId, Protocol, Reject, Time};

use self::by_validator::ByValidator;
pub use self::checkpoint::Checkpoint;
pub use self::commit::Commit;
use self::log::Log;
pub(crate) use self::message::PROTOCOL_KINDS;
pub use self::message::{Message, PROOFS_BYTES_MAX};
pub use self::new_view::{NewView, choose_orders};
pub(crate) use self::parameters::PbftParameters;
pub use self::params::{Params, Settings};
use self::pre_prepare::Batching;
pub use self::pre_prepare::{Order, PrePrepare};
pub use self::prepare::{Prepare, PreparedCertificate};
pub use self::record::{KEYSPACES, Record};
use self::recovery::Rejoining;
pub use self::recovery::{RecoveryPoint, RecoveryReply};
pub use self::signed::{Equivocation, Signed, Statement};
use self::status::Connection;
pub use self::status::ReplicaStatus;
use self::timeouts::Timeouts;
pub(crate) use self::timeouts::failover_time;
pub use self::types::{
    Decision, Proposal, RequestId, VALIDATORS_MAX, VALIDATORS_MIN, Validators, ValidatorsError,
    View, VotingRules,
};
pub use self::view_change::{PIPELINE_DEPTH_MAX, ViewChange};
use crate::costs::Costs;
pub use crate::validators::{ValidatorId, ValidatorIdentity};

/// A command from the replica's host.
#[derive(Clone, Debug)]
pub enum Command<P> {
    /// A connected peer is this validator, as the transport has proved. The host sends this after
    /// [`Input::PeerUp`].
    Authenticated {
        /// The peer.
        peer: PeerId,
        /// The validator.
        validator: ValidatorId,
    },
    /// The host has executed all blocks up to this one and written the result to disk.
    Executed {
        /// The height of the last executed block.
        height: Height,
        /// The id of that block.
        id: BlockId,
    },
    /// The answer to [`Event::WantProposal`].
    ///
    /// `None` means that nothing can be proposed. The replica then asks again after the next
    /// [`Command::Requests`], which the host sends after each proposal.
    Propose(Option<P>),
    /// The requests that are waiting. The host sends this whenever they change.
    Requests {
        /// The number of requests that are in no proposal of this view.
        pending: u32,
        /// The oldest request that is not executed. The view timer starts again when this changes.
        oldest: Option<RequestId>,
    },
    /// The host has fetched, verified and executed all blocks up to this one (state transfer).
    ///
    /// The host also sends this command after each start, because a crash can leave the host's
    /// records ahead of the replica's.
    Synced(Decision),
    /// The answer to [`Event::Validate`].
    Validated {
        /// The id of the proposal.
        id: BlockId,
        /// Whether the proposal is valid on top of its parent.
        is_valid: bool,
    },
}

/// An event for the replica's host.
#[derive(Clone, Debug, PartialEq)]
pub enum Event<P> {
    /// This replica is behind: the other validators have already decided this block. The host must
    /// fetch all blocks up to this one and then send [`Command::Synced`].
    Behind(Decision),
    /// A proposal is final. The host must execute it and then send [`Command::Executed`].
    ///
    /// The events come in height order. After a restart they begin again with the first block that
    /// was not executed.
    Committed {
        /// The decided proposal.
        proposal: P,
        /// The commits of a quorum.
        certificate: Certificate,
    },
    /// A validator signed two conflicting statements.
    Evidence(Equivocation),
    /// This request has waited for a long time, perhaps because no other validator has it. The host
    /// should send it to all validators.
    Overdue(RequestId),
    /// A view has started.
    Primary {
        /// The view.
        view: View,
        /// The view's primary.
        validator: ValidatorId,
    },
    /// The host must check whether this proposal is valid on top of its parent, and answer with
    /// [`Command::Validated`]. The parent has been validated before.
    Validate(P),
    /// This replica is the primary. The host must make a proposal and answer with
    /// [`Command::Propose`].
    WantProposal {
        /// The current view.
        view: View,
        /// The height of the new proposal.
        height: Height,
        /// The parent of the new proposal. The host has executed it, proposed it or found it valid.
        parent: BlockId,
    },
}

/// A timer of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The primary has collected requests for long enough and makes a proposal.
    Batch,
    /// The replica has seen no progress for a while and sends a status message.
    Resend,
    /// The view has taken too long, and the replica changes to the next one.
    View,
}

/// Whether the current view has started at this replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The view has started.
    Active,
    /// The replica has sent a view change and waits for the new view.
    Changing,
}

/// One PBFT replica. The [module documentation](self) describes the protocol.
///
/// Without a validator's key it is an observer, which ignores all inputs.
#[derive(Clone, Debug)]
pub struct Agreement<P: Proposal> {
    rules: VotingRules,
    settings: Settings,
    /// The replica's own id and key, or `None` for an observer.
    identity: Option<ValidatorIdentity>,
    view: View,
    stage: Stage,
    /// The message that started the current view. The first view has none.
    new_view: Option<Signed<NewView>>,
    /// The latest view change of each validator.
    view_changes: BTreeMap<ValidatorId, Signed<ViewChange>>,
    log: Log<P>,
    /// The last decision that was reported to the host.
    decided: Decision,
    /// The last height that the host has executed.
    executed: Height,
    /// The last stable checkpoint. Its height is the low watermark.
    stable_checkpoint: (Height, BlockId),
    /// The latest checkpoint messages of each validator.
    checkpoints: BTreeMap<ValidatorId, BTreeMap<Height, Signed<Checkpoint>>>,
    /// The highest decision that other validators have reached, if it is above `decided`.
    decided_elsewhere: Option<Decision>,
    /// The highest view and height in which each validator is known to have voted.
    last_votes: ByValidator<(View, Height)>,
    /// The highest of these.
    highest_vote: (View, Height),
    /// The reported equivocations, by height and validator. A validator is reported at most once
    /// per height.
    reported: BTreeSet<(Height, ValidatorId)>,
    /// Pre-prepares that arrived before their view started.
    early_pre_prepares: BTreeMap<Height, (Signed<PrePrepare>, P)>,
    connections: BTreeMap<PeerId, Connection>,
    /// A random number, drawn at each start. Replies to this replica after a disk loss repeat it,
    /// so that an old reply does not count.
    salt: u64,
    /// Keys of records that a crash left on disk, to be deleted at the start.
    stale_keys: Vec<Key>,
    /// Set while the replica must not vote because it lost its disk.
    rejoining: Option<Rejoining>,
    /// The highest recovery point of each validator that has lost its disk.
    recovery_points: BTreeMap<ValidatorId, Signed<RecoveryPoint>>,
    batching: Batching,
    timeouts: Timeouts,
    /// The signatures since the host has last taken the count.
    pub(crate) costs: Costs,
}

impl<P: Proposal> Agreement<P> {
    /// The current view, or the view that the replica is changing to.
    pub const fn view(&self) -> View {
        self.view
    }

    /// Whether the current view has started at this replica.
    pub fn is_active(&self) -> bool {
        self.stage == Stage::Active
    }

    /// Whether this replica is the primary of its view.
    pub fn is_primary(&self) -> bool {
        self.my_id() == Some(self.rules.validators.primary(self.view))
    }

    /// The last decision that was reported to the host.
    pub const fn decided(&self) -> &Decision {
        &self.decided
    }

    /// The last height that the host has executed.
    pub const fn executed(&self) -> Height {
        self.executed
    }

    /// The low watermark: the height of the last stable checkpoint. The paper's h.
    pub const fn low_watermark(&self) -> Height {
        self.stable_checkpoint.0
    }

    /// The high watermark: the highest height for which messages are accepted. The paper's H.
    pub const fn high_watermark(&self) -> Height {
        Height(self.stable_checkpoint.0.0.saturating_add(self.settings.window))
    }

    /// The replica's own id, or `None` for an observer.
    pub fn my_id(&self) -> Option<ValidatorId> {
        self.identity.as_ref().map(|identity| identity.id)
    }

    /// The chain and its validators.
    pub const fn rules(&self) -> &VotingRules {
        &self.rules
    }

    /// The message that started the current view. `None` in the first view and during a view
    /// change.
    pub const fn new_view(&self) -> Option<&Signed<NewView>> {
        self.new_view.as_ref()
    }

    /// Whether the current view began with an order of this proposal. A quorum then found the
    /// proposal valid in an earlier view.
    pub fn is_reordered(&self, id: &BlockId) -> bool {
        self.new_view.as_ref().is_some_and(|new_view| {
            new_view.body().orders.iter().any(|order| order.body().0.id == *id)
        })
    }

    /// A proposal from the log, decided or not. The host uses it to serve blocks to other peers.
    pub fn proposal(&self, height: Height, id: &BlockId) -> Option<&P> {
        self.log.get(height)?.proposals.get(id).map(|logged| &logged.proposal)
    }

    /// The decided block at a height, with its certificate. `None` if it is not decided or no
    /// longer in the log.
    pub fn decision(&self, height: Height) -> Option<(BlockId, &Certificate)> {
        self.log.get(height)?.decided.as_ref().map(|(id, certificate)| (*id, certificate))
    }

    /// The validator that a connected peer is. `None` if it is another peer.
    pub fn validator_at(&self, peer: PeerId) -> Option<ValidatorId> {
        self.connections.get(&peer)?.validator
    }

    /// The number of heights in the log, and of the prepares and commits in them.
    pub fn log_size(&self) -> (usize, usize) {
        let votes = |(_, slot): (Height, &log::Slot<P>)| slot.prepares.len() + slot.commits.len();
        (self.log.len(), self.log.above(Height::GENESIS).map(votes).sum())
    }

    /// Takes all steps that have become possible: reports decisions, resumes voting after a disk
    /// loss, starts a new view, votes, and proposes.
    fn make_progress(&mut self, now: Time, out: &mut Out<Self>) {
        loop {
            while self.deliver_next(out) {}
            self.resume_voting(out);
            self.start_new_view(out);
            if self.stage == Stage::Active && !self.vote_along_chain(out) {
                self.start_view_change(self.view.next(), out);
            }
            if !self.deliver_next(out) {
                break;
            }
        }
        self.propose(now, out);
    }

    /// Whether a vote can still matter: it is from another replica, not from an earlier view, and
    /// for an undecided height.
    fn is_relevant(&self, by: ValidatorId, view: View, height: Height) -> bool {
        !self.is_me(by) && view >= self.view && height > self.decided.height
    }

    /// Whether this replica is validator `by`.
    pub(super) fn is_me(&self, by: ValidatorId) -> bool {
        self.my_id() == Some(by)
    }

    fn verify<T: Statement>(&mut self, signed: &Signed<T>) -> Result<(), Reject> {
        self.costs.checked += 1;
        let mut votes = signed.body().votes_within();
        for size in signed.body().certificates_within().into_iter().filter(|size| *size > 1) {
            self.costs.add_certificate(size);
            votes -= size;
        }
        self.costs.batched += votes as u32;
        signed.check(&self.rules)
    }

    pub(super) fn sign<T: Statement>(&mut self, statement: T) -> Signed<T> {
        self.costs.made += 1;
        let identity = self.identity.as_ref().expect("an observer handles no input");
        Signed::new(&self.rules, identity, statement)
    }

    fn on_command(&mut self, command: Command<P>, out: &mut Out<Self>) {
        match command {
            Command::Authenticated { peer, validator } => {
                self.on_authenticated(peer, validator, out)
            }
            Command::Executed { height, id } => self.on_executed(height, id, out),
            Command::Propose(proposal) => self.on_propose(proposal, out),
            Command::Requests { pending, oldest } => self.on_requests(pending, oldest),
            Command::Synced(decision) => self.on_synced(decision, out),
            Command::Validated { id, is_valid } => self.on_validated(id, is_valid, out),
        }
    }

    fn on_message(&mut self, from: PeerId, message: Message<P>, out: &mut Out<Self>) {
        if !self.connections.contains_key(&from) {
            return; // The connection closed before the message was handled.
        }
        match message {
            Message::Checkpoint(checkpoint) => self.on_checkpoint(from, checkpoint, out),
            Message::Commit(commit) => self.on_commit(from, commit, out),
            Message::Decided { base, proposal } => self.on_decided(from, base, proposal, out),
            Message::Fetch { height, id } => self.on_fetch(from, height, &id, out),
            Message::Mark(reply) => self.on_mark(from, &reply, out),
            Message::NewView(new_view) => self.on_new_view(from, new_view, out),
            Message::PrePrepare { order, proposal } => {
                self.on_pre_prepare(from, order, proposal, out)
            }
            Message::Prepare(prepare) => self.on_prepare(from, prepare, out),
            Message::Proposal(proposal) => self.on_proposal(from, proposal, out),
            Message::Recall { salt } => self.on_recall(from, salt, out),
            Message::RecoveryPoint(point) => self.on_recovery_point(from, point, out),
            Message::Status(status) => self.on_status(from, &status, out),
            Message::ViewChange(change) => self.on_view_change(from, change, out),
        }
    }

    fn on_timer(&mut self, now: Time, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Batch => self.on_batch(),
            Timer::Resend => self.on_resend(now, out),
            Timer::View => self.on_view_timeout(out),
        }
    }
}

impl<P: Proposal> Protocol for Agreement<P> {
    type Params = Params;
    type Message = Message<P>;
    type Timer = Timer;
    type Command = Command<P>;
    type Event = Event<P>;
    type Record = Record<P>;

    fn restore(params: Params, disk: impl Iterator<Item = (Key, Record<P>)>) -> Self {
        Self::from_disk(params, disk)
    }

    /// Reports decisions that the host had not executed before the restart. Everything else waits
    /// for connections.
    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        if self.identity.is_none() {
            return;
        }
        for key in core::mem::take(&mut self.stale_keys) {
            out.forget(key);
        }
        if self.settings.is_rejoining && self.rejoining.is_none() {
            self.rejoining = Some(Rejoining::new(None));
            out.persist(Record::<P>::REJOINING, Record::Rejoining(None));
        }
        self.redeliver(out);
        self.make_progress(now, out);
        self.update_timers(now, out);
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        if self.identity.is_none() {
            // An observer needs no votes: its host follows the chain by the certificates in the
            // blocks.
            return;
        }
        match input {
            Input::Command(command) => self.on_command(command, out),
            Input::Message { from, message } => self.on_message(from, message, out),
            Input::PeerDown(peer) => {
                self.connections.remove(&peer);
            }
            Input::PeerUp(peer) => {
                self.connections.insert(peer, Connection::default());
            }
            Input::Timer(timer) => self.on_timer(now, timer, out),
        }
        self.make_progress(now, out);
        self.update_timers(now, out);
    }

    /// Asserts these invariants:
    ///
    /// 1. Only decided heights are executed.
    /// 2. Only executed heights are in a stable checkpoint.
    /// 3. The log lies between the watermarks.
    /// 4. There is at most one view change, one set of checkpoints, one last vote and one recovery
    ///    point per validator.
    /// 5. A replica that is changing its view has no new-view message.
    /// 6. Reported equivocations are above the low watermark.
    fn check(&self) {
        let low = self.low_watermark();
        assert!(self.executed <= self.decided.height, "1: an undecided height was executed");
        assert!(low <= self.executed, "2: the stable checkpoint is above the last executed height");
        if let Some(range) = self.log.range() {
            assert!(*range.start() > low, "3: the log reaches below the low watermark");
            assert!(
                *range.end() <= self.high_watermark(),
                "3: the log reaches above the high watermark"
            );
        }
        let count = self.rules.validators.count();
        assert!(self.view_changes.len() <= count, "4: more view changes than validators");
        assert!(self.checkpoints.len() <= count, "4: more sets of checkpoints than validators");
        assert!(self.last_votes.len() <= count, "4: more last votes than validators");
        assert!(self.recovery_points.len() <= count, "4: more recovery points than validators");
        assert!(
            self.new_view.is_none() || self.stage == Stage::Active,
            "5: a new-view message during a view change"
        );
        assert!(
            self.reported.first().is_none_or(|(height, _)| *height > low),
            "6: an old equivocation was not removed"
        );
    }
}
