//! What a table that compares engines says about one, besides its [`About`](super::About).

/// An engine's place among the others. Build it with [`Profile::new`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Profile {
    /// Its family.
    pub family: Family,
    /// The messages with which n validators decide a block, as a short formula. Empty if unknown.
    pub messages: &'static str,
    /// Whether honest validators may decide differently, with a small probability.
    pub is_probabilistic: bool,
}

/// A family of engines, in the order of reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Family {
    /// A draw chooses who makes the next block, and the heaviest branch wins.
    Lottery,
    /// The votes on a block end before those on the next one begin.
    Classic,
    /// The votes on a block also count for its ancestors, or overlap with theirs.
    Chained,
    /// All validators propose, and a rule orders the graph of their proposals.
    Dag,
    /// Validators poll random samples of each other.
    Sampling,
    /// The engine does not say.
    Other,
}

/// How the validators get the blocks of the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BlockRoute {
    /// Each validator sends its transactions to the others, and all derive the blocks from these.
    Derived,
    /// Blocks are gossiped.
    Gossip,
    /// The leader sends its block to all.
    Leader,
}

impl Profile {
    /// The profile of an engine of this family, with the formula of its messages.
    pub const fn new(family: Family, messages: &'static str) -> Self {
        Self { family, messages, is_probabilistic: false }
    }

    /// Sets [`is_probabilistic`](Self::is_probabilistic).
    #[must_use]
    pub const fn probabilistic(self, is_probabilistic: bool) -> Self {
        Self { is_probabilistic, ..self }
    }
}

impl Family {
    /// Its name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Lottery => "lottery",
            Self::Classic => "classic",
            Self::Chained => "chained",
            Self::Dag => "DAG",
            Self::Sampling => "sampling",
            Self::Other => "other",
        }
    }
}
