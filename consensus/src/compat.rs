//! Deprecated names of this crate's items, for programs written against an earlier release.
//!
//! Each submodule belongs to the module of the same name, which re-exports it. [`root`] belongs to
//! the crate's root. Traits are re-exported without a warning, because Rust has no deprecated alias
//! for them.

use alloc::vec::Vec;

use synod_ledger::{
    Address, Amount, Block, BlockId, BlockTree, Evidence, Header, Height, NextBlockLimits, Rules,
    Seal, SecretKey, State, Tx, TxId,
};
use synod_machine::{Key, Parent, Time};

use crate::adversary::{SelfishAction, SelfishMining, ValidatorHarness};
use crate::pbft::{
    Agreement, Decision, PreparedCertificate, Proposal, Settings, ValidatorIdentity, Validators,
    VotingRules,
};
use crate::{
    AcceptedReply, Chain, Message, PbftRule, PendingEvidence, PosRule, PowRule, Record, Replica,
    Rule, Timer, TxStatus, ValidatorTimer,
};

/// The defaults of new and renamed methods of traits.
#[expect(deprecated, reason = "implementations of the old methods still take effect")]
pub(crate) mod old_methods {
    use alloc::string::String;

    use synod_machine::Reject;

    use crate::adversary::Equivocable;
    use crate::engine::Parameters;
    use crate::pbft::{Proposal, Statement, ValidatorId, VotingRules};

    /// Released plugins name such a parameter only in the text of their refusal.
    pub(crate) fn param_without_effect(
        params: &impl Parameters,
        validators: usize,
    ) -> Option<String> {
        let refusal = params.check(validators).err()?;
        let (before, _) = refusal.split_once("` has no effect")?;
        Some(before.rsplit_once('`')?.1.into())
    }

    pub(crate) fn sibling<P: Equivocable>(proposal: &P) -> P {
        proposal.sibling()
    }

    pub(crate) fn holds(
        statement: &impl Statement,
        by: ValidatorId,
        rules: &VotingRules,
    ) -> Result<(), Reject> {
        statement.holds(by, rules)
    }

    pub(crate) fn is_whole(proposal: &impl Proposal) -> bool {
        proposal.is_whole()
    }
}

/// Names at the root of the crate.
pub(crate) mod root {
    #[deprecated(note = "renamed to `PbftRule`")]
    #[doc(hidden)]
    pub type Agreed = crate::PbftRule;
    #[deprecated(note = "renamed to `AcceptedReply`")]
    #[doc(hidden)]
    pub type Answer = crate::AcceptedReply;
    #[deprecated(note = "renamed to `ChainTip`")]
    #[doc(hidden)]
    pub type Claim = crate::ChainTip;
    #[deprecated(note = "renamed to `TxStatus`")]
    #[doc(hidden)]
    pub type Fate = crate::TxStatus;
    #[deprecated(note = "renamed to `GossipItem`")]
    #[doc(hidden)]
    pub type Item = crate::GossipItem;
    #[deprecated(note = "renamed to `MiningJob`")]
    #[doc(hidden)]
    pub type Job = crate::MiningJob;
    #[deprecated(note = "renamed to `PendingEvidence`")]
    #[doc(hidden)]
    pub type Pending = crate::PendingEvidence;
    #[deprecated(note = "renamed to `PosRule`")]
    #[doc(hidden)]
    pub type Pos = crate::PosRule;
    #[deprecated(note = "renamed to `PowRule`")]
    #[doc(hidden)]
    pub type Pow = crate::PowRule;
    #[deprecated(note = "renamed to `Solution`")]
    #[doc(hidden)]
    pub type Seen = crate::Solution;
    #[deprecated(note = "renamed to `LastSigned`")]
    #[doc(hidden)]
    pub type Signed = crate::LastSigned;
    #[deprecated(note = "renamed to `GossipVerdict`")]
    #[doc(hidden)]
    pub type Verdict = crate::GossipVerdict;
    #[deprecated(note = "renamed to `SafetyViolation`")]
    #[doc(hidden)]
    pub type Violation = crate::SafetyViolation;
    #[deprecated(note = "renamed to `SEARCHED_BRANCHES_MAX`")]
    #[doc(hidden)]
    pub const BRANCHES_MAX: usize = crate::SEARCHED_BRANCHES_MAX;
    #[deprecated(note = "renamed to `PENDING_EVIDENCE_MAX`")]
    #[doc(hidden)]
    pub const PENDING_MAX: usize = crate::PENDING_EVIDENCE_MAX;
}

/// Names in [`crate::adversary`].
pub(crate) mod adversary {
    use alloc::vec::Vec;

    use synod_ledger::Evidence;

    #[deprecated(note = "renamed to `Equivocable`")]
    #[doc(hidden)]
    pub use crate::adversary::Equivocable as Sibling;
    use crate::adversary::{self, ValidatorHarness};
    #[deprecated(note = "renamed to `SelfishAction`")]
    #[doc(hidden)]
    pub type Move = adversary::SelfishAction;
    #[deprecated(note = "renamed to `NothingAtStakeMinter`")]
    #[doc(hidden)]
    pub type MultiMinter = adversary::NothingAtStakeMinter;
    #[deprecated(note = "renamed to `ValidatorHarness`")]
    #[doc(hidden)]
    pub type Party<P> = ValidatorHarness<P>;
    #[deprecated(note = "renamed to `ValidatorHarnessParams`")]
    #[doc(hidden)]
    pub type PartyParams = adversary::ValidatorHarnessParams;
    #[deprecated(note = "renamed to `ValidatorTimer`")]
    #[doc(hidden)]
    pub type PartyTimer = crate::ValidatorTimer;
    #[deprecated(note = "renamed to `ValidatorTimer`")]
    #[doc(hidden)]
    pub type ValidatorHarnessTimer = crate::ValidatorTimer;
    #[deprecated(note = "renamed to `SelfishMining`")]
    #[doc(hidden)]
    pub type Selfish = adversary::SelfishMining;
    #[deprecated(note = "renamed to `forge_evidence`")]
    #[doc(hidden)]
    pub fn accusations(replica: &crate::Replica) -> Vec<Evidence> {
        adversary::forge_evidence(replica)
    }
}

/// Names in [`crate::light`].
pub(crate) mod light {
    use crate::light;
    #[deprecated(note = "renamed to `HeaderInfo`")]
    #[doc(hidden)]
    pub type Known<'a> = light::HeaderInfo<'a>;
    #[deprecated(note = "renamed to `Inclusion`")]
    #[doc(hidden)]
    pub type Proven = light::Inclusion;
}

/// Names in [`crate::message`].
pub(crate) mod message {
    #[deprecated(note = "renamed to `ChainTip`")]
    #[doc(hidden)]
    pub type Claim = crate::ChainTip;
}

/// Names in [`crate::pow`].
pub(crate) mod pow {
    #[deprecated(note = "renamed to `PowRule`")]
    #[doc(hidden)]
    pub type Pow = crate::PowRule;
}

/// Names in [`crate::pbft`].
pub(crate) mod pbft {
    use alloc::vec::Vec;

    use crate::pbft::{self, Order, Signed, View, ViewChange};
    #[deprecated(note = "renamed to `Decision`")]
    #[doc(hidden)]
    pub type Base = pbft::Decision;
    #[deprecated(note = "renamed to `Equivocation`")]
    #[doc(hidden)]
    pub type Evidence = pbft::Equivocation;
    #[deprecated(note = "renamed to `ValidatorIdentity`")]
    #[doc(hidden)]
    pub type Identity = pbft::ValidatorIdentity;
    #[deprecated(note = "renamed to `RecoveryReply`")]
    #[doc(hidden)]
    pub type Mark = pbft::RecoveryReply;
    #[deprecated(note = "renamed to `PreparedCertificate`")]
    #[doc(hidden)]
    pub type Prepared = pbft::PreparedCertificate;
    #[deprecated(note = "renamed to `VotingRules`")]
    #[doc(hidden)]
    pub type Rules = pbft::VotingRules;
    #[deprecated(note = "renamed to `ReplicaStatus`")]
    #[doc(hidden)]
    pub type Status = pbft::ReplicaStatus;
    #[deprecated(note = "renamed to `PIPELINE_DEPTH_MAX`")]
    #[doc(hidden)]
    pub const DEPTH_MAX: u64 = pbft::PIPELINE_DEPTH_MAX;
    #[deprecated(note = "renamed to `KEYSPACES`")]
    #[doc(hidden)]
    pub const SHELVES: u8 = pbft::KEYSPACES;
    #[deprecated(note = "renamed to `choose_orders`")]
    #[doc(hidden)]
    pub fn choose(view: View, changes: &[Signed<ViewChange>]) -> Vec<Order> {
        pbft::choose_orders(view, changes)
    }
}

impl<P: Proposal> Agreement<P> {
    #[deprecated(note = "renamed to `high_watermark`")]
    #[doc(hidden)]
    pub const fn high(&self) -> Height {
        self.high_watermark()
    }
    #[deprecated(note = "renamed to `low_watermark`")]
    #[doc(hidden)]
    pub const fn stable(&self) -> Height {
        self.low_watermark()
    }
    #[deprecated(note = "renamed to `last_ordered`")]
    #[doc(hidden)]
    pub fn tail(&self) -> Option<BlockId> {
        self.last_ordered()
    }
}

impl Chain {
    #[deprecated(note = "renamed to `pbft`")]
    #[doc(hidden)]
    pub const fn agreed(&self) -> Option<&PbftRule> {
        self.pbft()
    }
}

impl Decision {
    #[deprecated(note = "renamed to `verify`")]
    #[doc(hidden)]
    pub fn holds(&self, rules: &VotingRules) -> bool {
        self.verify(rules)
    }
}

impl PbftRule {
    #[deprecated(note = "renamed to `earliest_time`")]
    #[doc(hidden)]
    pub fn earliest(parent: &Header) -> Time {
        Self::earliest_time(parent)
    }
}

impl PendingEvidence {
    #[deprecated(note = "renamed to `drop_unusable`")]
    #[doc(hidden)]
    pub fn settle(&mut self, state: &State, rules: &Rules) {
        self.drop_unusable(state, rules);
    }
}

impl Parent<ValidatorHarness<Block>> for Replica {
    const KEYSPACE: u8 = <Self as Parent<Agreement<Block>>>::KEYSPACE;

    fn message(message: crate::pbft::Message<Block>) -> Message {
        Message::Agreement(message)
    }

    fn timer(timer: ValidatorTimer) -> Timer {
        Timer::Agreement(timer)
    }

    fn record(record: crate::pbft::Record<Block>) -> Record {
        Record::Agreement(record)
    }
}

impl PosRule {
    #[deprecated(note = "renamed to `earliest_time`")]
    #[doc(hidden)]
    pub fn earliest(parent: &Header) -> Time {
        Self::earliest_time(parent)
    }

    /// The first second in `from..until` in which a wallet may make a child of `parent`, on a chain
    /// with [`Lottery::Parent`](synod_ledger::Lottery).
    #[deprecated(note = "use `next_win`, which takes any seed")]
    #[doc(hidden)]
    pub fn first_win(
        &self,
        parent: &BlockId,
        address: &Address,
        stake: Amount,
        difficulty: u64,
        from: u64,
        until: u64,
    ) -> Option<u64> {
        self.next_win(&parent.0, address, stake, difficulty, from..until)
    }

    #[deprecated(note = "renamed to `find_offence`")]
    #[doc(hidden)]
    pub fn offence(&self, tree: &BlockTree, header: &Header) -> Option<Evidence> {
        self.find_offence(tree, header)
    }
    #[deprecated(note = "renamed to `find_all_offences`")]
    #[doc(hidden)]
    pub fn offences(&self, tree: &BlockTree) -> Vec<Evidence> {
        self.find_all_offences(tree)
    }
    #[deprecated(note = "renamed to `sign_header`")]
    #[doc(hidden)]
    pub fn seal(&self, header: Header, secret: &SecretKey) -> Header {
        self.sign_header(header, secret)
    }
    #[deprecated(note = "renamed to `unsigned_seal`")]
    #[doc(hidden)]
    pub fn unsigned(&self, signer: &SecretKey, difficulty: u64) -> Seal {
        self.unsigned_seal(signer, difficulty)
    }
}

impl PowRule {
    #[deprecated(note = "renamed to `earliest_time`")]
    #[doc(hidden)]
    pub fn earliest(tree: &BlockTree, parent: &BlockId) -> Time {
        Self::earliest_time(tree, parent)
    }
    #[deprecated(note = "renamed to `next_block_limits`")]
    #[doc(hidden)]
    pub fn outlook(&self, tree: &BlockTree, parent: &BlockId) -> NextBlockLimits {
        self.next_block_limits(tree, parent)
    }
}

impl PreparedCertificate {
    #[deprecated(note = "renamed to `verify`")]
    #[doc(hidden)]
    pub fn holds(&self, rules: &VotingRules) -> bool {
        self.verify(rules)
    }
}

impl Record {
    #[deprecated(note = "renamed to `disk_loss_marker`")]
    #[doc(hidden)]
    pub fn rejoining() -> (Key, Self) {
        Self::disk_loss_marker()
    }
}

impl Replica {
    #[deprecated(note = "renamed to `accepted_reply`")]
    #[doc(hidden)]
    pub fn answer(&self, id: &TxId) -> Option<&AcceptedReply> {
        self.accepted_reply(id)
    }
    #[deprecated(note = "renamed to `check_signatures_ahead`")]
    #[doc(hidden)]
    pub fn check_ahead(&self, payments: &[Tx]) {
        self.check_signatures_ahead(payments);
    }
    #[deprecated(note = "renamed to `tx_status`")]
    #[doc(hidden)]
    pub fn fate(&self, id: &TxId) -> Option<TxStatus> {
        self.tx_status(id)
    }
}

impl Rule {
    #[deprecated(note = "renamed to `earliest_time`")]
    #[doc(hidden)]
    pub fn earliest(&self, tree: &BlockTree, parent: &BlockId) -> Time {
        self.earliest_time(tree, parent)
    }
}

impl SelfishMining {
    #[deprecated(note = "renamed to `with_branches`")]
    #[doc(hidden)]
    pub const fn at(private: u64, public: u64) -> Self {
        Self::with_branches(private, public)
    }
    #[deprecated(note = "renamed to `has_no_branch`")]
    #[doc(hidden)]
    pub const fn is_even(&self) -> bool {
        self.has_no_branch()
    }
    #[deprecated(note = "renamed to `on_others_block`")]
    #[doc(hidden)]
    pub const fn on_others(&mut self) -> SelfishAction {
        self.on_others_block()
    }
    #[deprecated(note = "renamed to `on_own_block`")]
    #[doc(hidden)]
    pub const fn on_own(&mut self) -> SelfishAction {
        self.on_own_block()
    }
}

impl Settings {
    #[deprecated(note = "renamed to `is_valid`")]
    #[doc(hidden)]
    pub fn are_sound(&self) -> bool {
        self.is_valid()
    }
}

impl ValidatorIdentity {
    #[deprecated(note = "renamed to `from_secret`")]
    #[doc(hidden)]
    pub fn of(secret: &SecretKey, validators: &Validators) -> Option<Self> {
        Self::from_secret(secret, validators)
    }
}

impl Validators {
    #[deprecated(note = "renamed to `faulty_max`")]
    #[doc(hidden)]
    pub fn faulty(&self) -> usize {
        self.faulty_max()
    }
    #[deprecated(note = "renamed to `weak_quorum`")]
    #[doc(hidden)]
    pub fn honest(&self) -> usize {
        self.weak_quorum()
    }
}

#[cfg(test)]
mod tests {
    use synod_ledger::{BlockId, ChainId, Height};
    use synod_machine::{Bytes, Reject, Wire};

    use crate::adversary::Equivocable;
    use crate::pbft::testing::rules;
    use crate::pbft::{Proposal, Statement, ValidatorId, VotingRules};
    use crate::{Chain, Replica, Rule};

    /// Implements the deprecated methods of the traits.
    #[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
    struct Old(u8);

    impl Wire for Old {
        const BYTES_MAX: usize = 1;

        fn kind(&self) -> &'static str {
            "old"
        }
    }

    impl Proposal for Old {
        fn id(&self) -> BlockId {
            BlockId(Bytes([self.0; 32]))
        }

        fn parent(&self) -> BlockId {
            BlockId(Bytes::ZERO)
        }

        fn height(&self) -> Height {
            Height(1)
        }

        fn is_whole(&self) -> bool {
            self.0 == 1
        }
    }

    impl Equivocable for Old {
        fn sibling(&self) -> Self {
            Self(self.0 + 1)
        }
    }

    impl Statement for Old {
        fn digest(&self, _: ChainId) -> Bytes<32> {
            Bytes::ZERO
        }

        fn holds(&self, _: ValidatorId, _: &VotingRules) -> Result<(), Reject> {
            Err(Reject::VoteProposal)
        }
    }

    #[test]
    fn implementations_of_the_old_trait_methods_take_effect_under_the_new_names() {
        assert!(Old(1).matches_id() && !Old(2).matches_id());
        assert_eq!(Old(1).conflicting(), Old(2));
        assert_eq!(Old(1).check_content(ValidatorId(0), &rules(4)), Err(Reject::VoteProposal));
    }

    #[test]
    fn constant_functions_can_call_the_getters_of_chains_and_replicas() {
        const fn _call(chain: &Chain, rule: &Rule, replica: &Replica) {
            let _ = chain.block_time();
            let _ = rule.block_time();
            let _ = replica.job();
            let _ = replica.signer();
        }
    }

    #[test]
    #[expect(deprecated, reason = "the old names are tested")]
    fn old_names_are_in_their_modules_as_well_as_at_the_root() {
        let _: Option<crate::message::Claim> = None::<crate::Claim>;
        let _: Option<crate::pow::Pow> = None::<crate::Pow>;
    }
}
