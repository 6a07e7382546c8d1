//! What a plugin engine can do: send, set timers, save, sign, and make and validate blocks.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::any::Any;
use core::time::Duration;

use serde::Serialize;
use synod_ledger::{
    Amount, Block, BlockId, Certificate, Seal, SharedHeader, Signature, SignatureBatch, Signatures,
    Tx, commit_digest,
};
use synod_machine::{Bytes, PeerId, Time, wire};

use crate::contract::plugin_state::{Output, PluginState, ValidProposal};
use crate::contract::{Context, Request};
use crate::interface::EngineEvent;
use crate::rule::FUTURE_MIN;
use crate::store::check_size_and_root;
use crate::validators::ValidatorId;

/// The proposals of a few rounds.
const VALIDATED_MAX: usize = 4;
/// More than a validator's index and signature take.
const VOTE_BYTES: usize = 66;

/// These methods are for plugin engines. What an engine saves while it handles an event is on disk
/// before any message or block of that event leaves.
impl Context<'_> {
    /// This replica's id, unless it only follows the chain.
    pub fn me(&self) -> Option<ValidatorId> {
        self.validator().identity.as_ref().map(|identity| identity.id)
    }

    /// The validator that has sent a message, as the transport or a signature has proved.
    pub fn validator_at(&self, peer: PeerId) -> Option<ValidatorId> {
        self.validators.get(&peer).copied()
    }

    /// The other validators that messages go to: the neighbours, or all if messages are relayed.
    pub fn connected(&self) -> BTreeSet<ValidatorId> {
        self.validators.values().copied().collect()
    }

    /// Whether a validator is one of the [`connected`](Self::connected).
    pub fn is_connected(&self, validator: ValidatorId) -> bool {
        self.links.is_some_and(|links| links.reaches(validator))
    }

    /// Sends an [`Engine::Message`](crate::engine::Engine::Message) to a validator. It may be lost.
    pub fn send(&mut self, to: ValidatorId, message: impl Any + Send + Sync) {
        self.validator_mut().outputs.push(Output::Send(Some(to), Box::new(message)));
    }

    /// Sends a message to all other validators.
    pub fn broadcast(&mut self, message: impl Any + Send + Sync) {
        self.validator_mut().outputs.push(Output::Send(None, Box::new(message)));
    }

    /// Makes a block the tip once this event is handled. [`Tip`](crate::engine::ChainEvent::Tip)
    /// follows if that is a change, and a restart begins there. It may be any
    /// [candidate](synod_ledger::BlockTree::is_candidate); other blocks are ignored.
    ///
    /// # Panics
    ///
    /// Unless the engine [chooses the head](crate::engine::Engine::CHOOSES_HEAD).
    pub fn prefer(&mut self, head: BlockId) {
        assert!(self.chain().chooses_head(), "an engine that calls `prefer` needs `CHOOSES_HEAD`");
        self.validator_mut().head = Some(head);
    }

    /// Fetches a block that a message of `from` has named, unless gossip brings it within a moment.
    /// The replica asks a few peers and then gives up. Repeated calls cost nothing.
    pub fn fetch(&mut self, block: BlockId, from: PeerId) {
        if self.tree().get(&block).is_none_or(|node| node.completed().is_none()) {
            self.requests.push(Request::Fetch(block, from));
        }
    }

    /// Sets the deadline of an [`Engine::Timer`](crate::engine::Engine::Timer), in place of any
    /// earlier one.
    pub fn set_timer(&mut self, timer: impl Any + Send + Sync, at: Time) {
        self.validator_mut().outputs.push(Output::Timer(Box::new(timer), Some(at)));
    }

    /// Cancels the deadline of a timer.
    pub fn cancel_timer(&mut self, timer: impl Any + Send + Sync) {
        self.validator_mut().outputs.push(Output::Timer(Box::new(timer), None));
    }

    /// Saves an [`Engine::Record`](crate::engine::Engine::Record) under a number, in place of any
    /// earlier one. After a restart, the engine gets its records in the order of their numbers.
    pub fn save(&mut self, number: u64, record: &impl Serialize) {
        self.save_encoded(number, wire::encode(record));
    }

    /// Like [`save`](Self::save), with the record's [encoding](wire::encode).
    pub fn save_encoded(&mut self, number: u64, encoding: Vec<u8>) {
        self.validator_mut().records.push((number, Some(encoding)));
    }

    /// Deletes the record with this number.
    pub fn forget(&mut self, number: u64) {
        self.validator_mut().records.push((number, None));
    }

    /// Counts an event, such as `elections`, for a node's metrics and the reports of simulations.
    pub fn count(&mut self, what: &'static str) {
        self.validator_mut().outputs.push(Output::Emit(EngineEvent::Count(what)));
    }

    /// Writes a line into the trace of a simulation, or into the log of a node.
    pub fn note(&mut self, line: String) {
        self.validator_mut().outputs.push(Output::Emit(EngineEvent::Note(line)));
    }

    /// Like [`note`](Self::note), as a warning. Bound the warnings that a peer can cause.
    pub fn warn(&mut self, line: String) {
        self.validator_mut().outputs.push(Output::Emit(EngineEvent::Warning(line)));
    }

    /// Reports commits that violate safety, in a sentence that names them. A simulated run then
    /// fails its checks. A real node logs the sentence, shows it in its status, and keeps running.
    /// Only the first report counts, because later conflicts follow from it.
    pub fn report_conflict(&mut self, sentence: String) {
        let validator = self.validator_mut();
        if validator.conflict.is_none() {
            validator.conflict = Some(sentence.clone());
            validator.outputs.push(Output::Emit(EngineEvent::Conflict(sentence)));
        }
    }

    /// Tells the engine's [`Oracle`](crate::engine::Oracle) a fact, if this replica is a validator.
    pub fn report(&mut self, fact: impl Any + Send + Sync) {
        let event = self.me().map(|me| Output::Emit(EngineEvent::Fact(me, Arc::new(fact))));
        self.validator_mut().outputs.extend(event);
    }

    /// Names the validator that will put waiting transactions into a block
    /// ([`Engine::leader_timeout`](crate::engine::Engine::leader_timeout)). While there is none,
    /// others get them in turn.
    pub fn set_leader(&mut self, leader: Option<ValidatorId>) {
        self.validator_mut().leader = leader;
    }

    /// Signs a [`digest`](synod_ledger::digest), which should cover the
    /// [era's id](crate::Chain::era_id).
    ///
    /// # Panics
    ///
    /// If this replica is no validator ([`me`](Self::me)).
    pub fn sign(&mut self, digest: &Bytes<32>) -> Signature {
        self.costs.made += 1;
        self.validator()
            .identity
            .as_ref()
            .expect("only a validator may sign")
            .secret
            .sign(digest.as_slice())
    }

    /// Whether a validator has signed a digest.
    pub fn verify(&mut self, by: ValidatorId, digest: &Bytes<32>, signature: &Signature) -> bool {
        self.costs.checked += 1;
        let validator = self.chain().genesis().engine.validators().get(usize::from(by.0));
        validator.is_some_and(|validator| validator.key.verify(digest.as_slice(), signature))
    }

    /// Whether all these validators have signed a digest. Faster than one by one. In a simulation
    /// with aggregate certificates, it takes the time of one aggregate signature.
    pub fn verify_all(&mut self, digest: &Bytes<32>, votes: &[(ValidatorId, Signature)]) -> bool {
        self.costs.add_certificate(votes.len());
        let validators = self.chain().genesis().engine.validators();
        let mut batch = SignatureBatch::new();
        for (by, signature) in votes {
            let Some(validator) = validators.get(usize::from(by.0)) else { return false };
            batch.queue(validator.key, *signature, digest.as_slice());
        }
        batch.verify()
    }

    /// The block with this validator's signature, which [`Config::signers`](super::Config::signers)
    /// finds. For the signatures of several, see [`Certificate::new`] and
    /// [`Block::with_certificate`].
    pub fn signed(&mut self, block: &Block) -> Block {
        let signature =
            self.sign(&commit_digest(block.header().chain, 0, block.height(), block.id()));
        block.with_certificate(Certificate::new(
            0,
            self.me().map(|me| (me.0, signature)).into_iter().collect(),
        ))
    }

    /// A block on the tip, with the best transactions of the mempool and the reward for this
    /// validator. Its header has `seal` ([`seal_of`](super::seal_of)), and no signatures yet.
    pub fn propose(&self, seal: &impl Serialize) -> Block {
        self.propose_within(usize::MAX, seal)
    }

    /// Like [`propose`](Self::propose), with at most this many bytes of transactions. If no
    /// transaction is that short, the limit is doubled until one is.
    pub fn propose_within(&self, bytes_max: usize, seal: &impl Serialize) -> Block {
        let payload_max = self.chain().rules().payload_bytes_max();
        let mut bytes_max = bytes_max.clamp(1, payload_max);
        let mut payments = self.mempool().select(bytes_max);
        while payments.is_empty() && !self.mempool().is_empty() && bytes_max < payload_max {
            bytes_max = payload_max.min(2 * bytes_max);
            payments = self.mempool().select(bytes_max);
        }
        self.block_on(self.tip().shared_header(), payments, seal)
    }

    /// Like [`propose`](Self::propose), without transactions. The parent need not be known to the
    /// replica.
    pub fn propose_empty(&self, parent: &SharedHeader, seal: &impl Serialize) -> Block {
        self.block_on(parent, Vec::new(), seal)
    }

    /// Whether a proposal may follow the tip, apart from what its seal says and the clock. Returns
    /// `None` while its UTXOs are read from disk: ask again at the next
    /// [`StepDone`](crate::engine::ChainEvent::StepDone).
    pub fn validate(&mut self, block: &Block) -> Option<bool> {
        let rule = self.chain().rule();
        let limits = rule.seal_limits.as_ref()?;
        let rules = self.chain().rules();
        self.mempool().mark_verified(block.payments());
        // A block that is decided must still be valid with the votes that decide it.
        let votes_bytes = (limits.votes_max + 1) * VOTE_BYTES;
        if block.header().parent != self.tip().id()
            || wire::encoded_len(&block.header().seal) + votes_bytes > limits.bytes_max
            || limits.check(rule, self.tree(), block.header()).is_err()
            || check_size_and_root(block, rules).is_err()
        {
            return Some(false);
        }
        if !self.load_coins_of(self.state(), block) {
            return None;
        }
        let Ok(connected) = block.connect(self.state(), rules, Signatures::Check) else {
            return Some(false);
        };
        let validated = &mut self.validator_mut().validated;
        if !validated.iter().any(|known| known.block.id() == block.id()) {
            validated.truncate(VALIDATED_MAX - 1);
            validated.push_front(ValidProposal { block: block.clone(), _connected: connected });
            self.costs.add_payments(block, self.pool.mempool());
        }
        Some(true)
    }

    /// Whether a proposal's time is at most `early_max_ms` ahead of this clock (by default ten
    /// seconds), or as early as the tip permits. A final block from the future would stay in the
    /// chain for ever.
    pub fn is_timely(&self, block: &Block) -> bool {
        block.header().time <= self.proposal_time_max()
    }

    /// The time of a proposal that is made now. On a devnet, it is not the clock's.
    pub fn proposal_time(&self) -> Time {
        self.time_after(self.tip().shared_header())
    }

    /// The latest time of a proposal that [is timely](Self::is_timely).
    pub fn proposal_time_max(&self) -> Time {
        let now = self.chain().block_clock(self.now);
        let limits = self.chain().rule().seal_limits.as_ref();
        let early_max = limits.map_or(FUTURE_MIN, |limits| limits.early_max);
        (now + early_max).max(self.earliest_time_after(self.tip().shared_header()))
    }

    fn block_on(&self, parent: &SharedHeader, payments: Vec<Tx>, seal: &impl Serialize) -> Block {
        let time = self.time_after(parent).max(self.earliest_time_after(parent));
        let to = self.validator().identity.as_ref().map(|identity| identity.secret.address());
        let seal = Seal::Other { data: wire::encode(seal), certificate: Certificate::none() };
        self.assemble(parent, time, payments, (Vec::new(), Amount::ZERO), to, seal).into_block()
    }

    pub(super) fn earliest_time_after(&self, parent: &SharedHeader) -> Time {
        if self.tree().contains(&parent.id()) {
            self.chain().rule().earliest_time(self.tree(), &parent.id())
        } else {
            parent.time + Duration::from_nanos(1)
        }
    }

    fn validator(&self) -> &PluginState {
        self.validator.as_deref().expect("only plugin engines may call this method")
    }

    pub(super) fn validator_mut(&mut self) -> &mut PluginState {
        self.validator.as_deref_mut().expect("only plugin engines may call this method")
    }
}
