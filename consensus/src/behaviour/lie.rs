//! The lies of a simulation, which a scenario hands to an engine whose messages are JSON.

use alloc::string::String;
use alloc::vec::Vec;

use crate::validators::ValidatorId;

/// Validators change one value of some messages.
#[derive(Clone, Debug)]
pub struct Lie {
    /// The validators that lie.
    pub liars: Vec<ValidatorId>,
    /// Empty for all but the liar.
    pub receivers: Vec<ValidatorId>,
    /// Empty for all kinds of messages.
    pub kinds: Vec<String>,
    /// The first round with the lie.
    pub first_round: u64,
    /// For how many rounds it lasts.
    pub rounds: u64,
    /// After how many rounds it begins again, if it does.
    pub every: Option<u64>,
    /// The type of the value that is changed.
    pub subject: LieSubject,
    /// Which of the message's values of that type is changed, from 0.
    pub index: usize,
    /// What is added to a number. Any other value goes back by this many.
    pub offset: i64,
}

/// The type of the value that a [`Lie`] changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LieSubject {
    /// A certificate of votes.
    Certificate,
    /// A round, a height or another number.
    Number,
    /// The id of a block or a vertex.
    Reference,
}

impl Lie {
    /// Whether it changes the messages of this kind that a liar sends in this round of its own.
    pub fn concerns(&self, round: u64, kind: &str) -> bool {
        let Some(passed) = round.checked_sub(self.first_round) else { return false };
        let has_kind = self.kinds.is_empty() || self.kinds.iter().any(|it| it == kind);
        has_kind && self.every.map_or(passed, |every| passed % every) < self.rounds
    }

    /// Whether a liar tells it to this validator.
    pub fn reaches(&self, liar: ValidatorId, to: ValidatorId) -> bool {
        if self.receivers.is_empty() { to != liar } else { self.receivers.contains(&to) }
    }
}
