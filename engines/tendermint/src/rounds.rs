//! Algorithm 1. Line numbers are the paper's.

use synod_consensus::engine::{Block, BlockId, Certificate, Context, Signature, ValidatorId};

use crate::oracle::Voted;
use crate::votes::{Kind, Polka, Vote};
use crate::{
    KnownProposal, Message, PROPOSAL_BYTES_MIN, Proposal, ROUNDS_AHEAD_MAX, Record, State, Step,
    Tendermint, Timer,
};

/// The rules that say "for the first time".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Once {
    AnyPrevotes,
    Polka,
    AnyPrecommits,
}

impl Tendermint {
    /// Applies one `upon` rule. Returns whether others may apply now.
    pub(crate) fn apply_a_rule(&mut self, me: ValidatorId, cx: &mut Context<'_>) -> bool {
        let State { height, round, step, .. } = self.state;
        if step == Step::Idle {
            let is_due = self.is_height_due(cx);
            if is_due {
                self.pause_until = None;
                self.start_round(me, 0, cx);
            }
            return is_due;
        }
        if self.decide(cx) {
            return false;
        }
        // Line 55: at least one honest validator is in a later round.
        if let Some(later) = self.votes.round_reached(height).filter(|later| *later > round) {
            self.start_round(me, later, cx);
            return true;
        }
        // Line 47.
        if self.votes.has_quorum(height, round, Kind::Precommit)
            && self.is_first(Once::AnyPrecommits)
        {
            cx.set_timer(Timer::Precommit, cx.now + self.timeout());
        }
        if step == Step::Propose {
            self.on_round_proposal(me, cx)
        } else {
            self.on_prevotes(me, cx)
        }
    }

    /// Whether an idle validator begins round 0.
    fn is_height_due(&self, cx: &Context<'_>) -> bool {
        let height = self.state.height;
        if self.pause_until.is_some() {
            // Otherwise a validator that is late would stay late.
            return self.votes.has_quorum(height, 0, Kind::Precommit);
        }
        self.pace.has_empty_blocks()
            || !cx.mempool().is_empty()
            || self.proposals.keys().any(|(of, _)| *of == height)
            || self.votes.has_any_of(height)
    }

    /// Lines 11 to 21.
    fn start_round(&mut self, me: ValidatorId, round: u64, cx: &mut Context<'_>) {
        self.state.round = round;
        self.state.step = Step::Propose;
        self.reset_round(cx);
        if round > 0 {
            cx.count("further rounds");
            self.save(cx);
        }
        if self.proposer(self.state.height, round) == me {
            let proposal = match self.valid.clone() {
                Some((block, polka)) => Proposal { round, block, polka: Some(polka) },
                None => {
                    Proposal { round, block: cx.propose_within(self.bytes_max, &()), polka: None }
                }
            };
            cx.broadcast(Message::Proposal(proposal.clone()));
            // Its own timeout is not needed, so it serves to repeat the proposal in time.
            cx.set_timer(Timer::Propose, cx.now + self.propose_timeout() / 2);
            self.proposals
                .insert((self.state.height, round), KnownProposal { proposal, is_valid: None });
        }
    }

    /// Halves the limit of proposals if this one has come after its timeout, and is about as long
    /// as this validator's would be.
    pub(crate) fn learn_from(&mut self, proposal: &Proposal, cx: &Context<'_>) {
        let State { height, round, step, .. } = self.state;
        let is_late = (proposal.round, Step::Propose) < (round, step);
        let own_bytes = self.bytes_max.min(cx.mempool().room_needed());
        let bytes = cx.chain().bundling().block_len(&proposal.block);
        if proposal.block.height() == height && is_late && 2 * bytes > own_bytes {
            self.bytes_max = (own_bytes.min(bytes) / 2).max(PROPOSAL_BYTES_MIN);
        }
    }

    /// Forgets what earlier rounds have left, and waits for the proposal.
    pub(crate) fn reset_round(&mut self, cx: &mut Context<'_>) {
        let State { height, round, step, .. } = self.state;
        self.done.clear();
        self.votes.forget_before(height, round.saturating_sub(1));
        self.proposals = self.proposals.split_off(&(height, round.saturating_sub(1)));
        [Timer::Propose, Timer::Prevote, Timer::Precommit]
            .into_iter()
            .for_each(|timer| cx.cancel_timer(timer));
        if step == Step::Propose {
            cx.set_timer(Timer::Propose, cx.now + self.propose_timeout());
        } else if let Some(end) = self.pause_until {
            cx.set_timer(Timer::Propose, end);
        }
    }

    /// Lines 22 to 33.
    fn on_round_proposal(&mut self, me: ValidatorId, cx: &mut Context<'_>) -> bool {
        let Some(KnownProposal { proposal: Proposal { block, polka, .. }, is_valid }) =
            self.proposals.get_mut(&(self.state.height, self.state.round))
        else {
            return false;
        };
        *is_valid = is_valid.or_else(|| cx.validate(block));
        let Some(is_valid) = *is_valid else { return false };
        let valid_round = polka.as_ref().map(|polka| polka.round);
        let is_free = self
            .state
            .locked
            .is_none_or(|(round, id)| id == block.id() || Some(round) <= valid_round);
        // A quorum has judged the time of a block that is proposed again.
        let is_timely = valid_round.is_some() || cx.is_timely(block);
        let id = (is_valid && is_free && is_timely).then(|| block.id());
        self.vote(me, Kind::Prevote, id, cx);
        true
    }

    /// Lines 34 to 46.
    fn on_prevotes(&mut self, me: ValidatorId, cx: &mut Context<'_>) -> bool {
        let State { height, round, step, .. } = self.state;
        if step == Step::Prevote
            && self.votes.has_quorum(height, round, Kind::Prevote)
            && self.is_first(Once::AnyPrevotes)
        {
            cx.set_timer(Timer::Prevote, cx.now + self.timeout());
        }
        if self.done.contains(&Once::Polka) {
            return false;
        }
        let Some((id, signatures)) = self.votes.winner(height, round, Kind::Prevote) else {
            return false;
        };
        if let Some(id) = id {
            let Some(block) = self.valid_block(id, cx) else { return false };
            let polka = Polka { round, signatures };
            cx.save(1, &Record::Valid(block.clone(), polka.clone()));
            self.valid = Some((block, polka));
        }
        self.done.push(Once::Polka);
        if step == Step::Prevote {
            self.state.locked = id.map(|id| (round, id)).or(self.state.locked);
            self.vote(me, Kind::Precommit, id, cx);
        }
        true
    }

    /// Lines 49 to 52. A validator that lacks the block gets it from those that have decided.
    fn decide(&mut self, cx: &mut Context<'_>) -> bool {
        let State { height, round, .. } = self.state;
        for round in round.saturating_sub(1)..=round + ROUNDS_AHEAD_MAX {
            if let Some((Some(id), signatures)) = self.votes.winner(height, round, Kind::Precommit)
                && let Some(block) = self.valid_block(id, cx)
            {
                cx.add_block(block.with_certificate(Certificate::new(round, signatures)));
                return true;
            }
        }
        false
    }

    /// Lines 57 to 67. A new round cancels the timers of the last one.
    pub(crate) fn on_timeout(&mut self, me: ValidatorId, timer: Timer, cx: &mut Context<'_>) {
        match (timer, self.state.step) {
            (Timer::Propose, Step::Idle) => self.pause_until = None,
            (Timer::Propose, Step::Propose) => self.vote(me, Kind::Prevote, None, cx),
            (Timer::Propose, Step::Prevote) => self.repeat_proposal(me, cx),
            (Timer::Prevote, Step::Prevote) => self.vote(me, Kind::Precommit, None, cx),
            (Timer::Precommit, _) => self.start_round(me, self.state.round + 1, cx),
            (Timer::Propose | Timer::Prevote | Timer::Resend, _) => {}
        }
    }

    /// Sends this validator's proposal again to those whose prevotes are missing. If these are
    /// most, the uplink is slow, and more copies would only fill it.
    fn repeat_proposal(&self, me: ValidatorId, cx: &mut Context<'_>) {
        let State { height, round, .. } = self.state;
        let own = self.proposals.get(&(height, round));
        let Some(own) = own.filter(|_| self.proposer(height, round) == me) else { return };
        let mut missing = cx.connected();
        for vote in self.votes.recent(height, round).iter().filter(|vote| vote.round == round) {
            missing.remove(&vote.by);
        }
        let stakes = &self.config.stakes;
        if 2 * stakes.sum(missing.iter().copied()) < stakes.total() {
            missing.into_iter().for_each(|to| cx.send(to, Message::Proposal(own.proposal.clone())));
        }
    }

    fn vote(&mut self, by: ValidatorId, kind: Kind, id: Option<BlockId>, cx: &mut Context<'_>) {
        let State { height, round, .. } = self.state;
        let mut vote = Vote { kind, height, round, id, by, signature: Signature::NONE };
        vote.signature = cx.sign(&vote.digest(cx));
        self.votes.insert(vote);
        let (step, message) = match kind {
            Kind::Precommit => (Step::Precommit, Message::Precommit(vote)),
            Kind::Prevote => (Step::Prevote, Message::Prevote(vote)),
        };
        self.state.step = step;
        self.save(cx);
        cx.broadcast(message);
        cx.report(Voted { vote, stakes: self.config.stakes.clone() });
    }

    fn save(&self, cx: &mut Context<'_>) {
        cx.save(
            0,
            &Record::State(self.state, self.votes.recent(self.state.height, self.state.round)),
        );
    }

    /// The block with this id, if it was proposed and is valid.
    fn valid_block(&mut self, id: BlockId, cx: &mut Context<'_>) -> Option<Block> {
        let height = self.state.height;
        let mut proposed = self
            .proposals
            .iter_mut()
            .filter(|((of, _), known)| *of == height && known.proposal.block.id() == id);
        let found = proposed.find_map(|(_, KnownProposal { proposal, is_valid })| {
            *is_valid = is_valid.or_else(|| cx.validate(&proposal.block));
            (*is_valid)?.then(|| proposal.block.clone())
        });
        found.or_else(|| {
            self.valid.as_ref().map(|(block, _)| block.clone()).filter(|block| block.id() == id)
        })
    }

    fn is_first(&mut self, rule: Once) -> bool {
        let is_first = !self.done.contains(&rule);
        self.done.extend(is_first.then_some(rule));
        is_first
    }
}
