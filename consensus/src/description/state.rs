//! [`EngineState`]: what an engine is doing, as data for `status`, the API, the page and scenarios.

use crate::validators::ValidatorId;

/// The round that a replica is in, its leader, and the replica's own part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct EngineState {
    /// The round, if the engine has rounds.
    pub round: Option<Round>,
    /// The validator that makes the round's blocks. `None` while none is known.
    pub leader: Option<ValidatorId>,
    /// This replica's part. An engine names it only if it is not what follows from the leader.
    pub role: Role,
}

/// A period with one leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Round {
    /// What the engine's paper calls it, such as `view`, `term` or `slot`.
    pub name: &'static str,
    /// Its number.
    pub number: u64,
}

/// A replica's part in making blocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Role {
    /// It wants to become the leader.
    Candidate,
    /// It only follows the chain.
    Follower,
    /// It makes the blocks of this round.
    Leader,
    /// It searches for proofs of work.
    Miner,
    /// It is a validator that has lost its disk, and votes again once that is safe.
    Recovering,
    /// It is a validator that has lost its disk, and never signs again.
    Retired,
    /// Its stake takes part in the draws.
    Staker,
    /// It is a validator, but not the leader.
    #[default]
    Voter,
}

impl EngineState {
    /// The state in a round, which the engine's paper calls `name`.
    pub const fn in_round(name: &'static str, number: u64, leader: Option<ValidatorId>) -> Self {
        Self { round: Some(Round { name, number }), leader, role: Role::Voter }
    }

    /// The same state with another role.
    pub const fn with_role(self, role: Role) -> Self {
        Self { role, ..self }
    }

    /// Completes the state of an engine for a replica that is this validator, or none.
    pub(crate) fn of(self, me: Option<ValidatorId>) -> Self {
        match (me, self.role) {
            (None, _) => self.with_role(Role::Follower),
            (me, Role::Voter) if me == self.leader => self.with_role(Role::Leader),
            (Some(_), _) => self,
        }
    }
}

impl Role {
    /// Its name in the API and in `status`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Candidate => "candidate",
            Self::Follower => "follower",
            Self::Leader => "leader",
            Self::Miner => "miner",
            Self::Recovering => "recovering",
            Self::Retired => "retired",
            Self::Staker => "staker",
            Self::Voter => "voter",
        }
    }

    /// Whether the replica gets its blocks from others, because it takes no part in making them.
    pub(crate) const fn is_passive(self) -> bool {
        matches!(self, Self::Follower | Self::Retired)
    }
}
