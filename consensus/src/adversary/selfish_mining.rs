//! Selfish mining: a pool withholds its blocks, and publishes them when that costs the other miners
//! most (Eyal and Sirer, "Majority Is Not Enough: Bitcoin Mining Is Vulnerable", 2014, Algorithm
//! 1).
//!
//! This module only decides what to publish. The pool's replica mines on the longest chain that it
//! knows, and in a tie on its own branch, because it saw that first. Branches are compared by their
//! numbers of blocks. This is correct only while all blocks have the same work, that is, without a
//! retarget.

/// What a selfish pool does after a block was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SelfishAction {
    /// Give up the private branch, if there is one, and mine on the public branch.
    Adopt,
    /// Keep the private blocks secret.
    Hold,
    /// Publish all private blocks. They make the longest branch, so that the other miners adopt it.
    PublishAll,
    /// Publish the lowest block that is still private.
    PublishFirst,
}

/// The state of a selfish pool: the lengths of its own branch and of the branch of the others, both
/// counted from their last common block.
///
/// | own, others' | the pool finds a block | others find a block |
/// |---|---|---|
/// | 0, 0 | hold | adopt |
/// | 1, 0 | hold | publish the block, which gives a tie |
/// | 1, 1 | publish all | adopt |
/// | 2 ahead | hold | publish all |
/// | more than 2 ahead | hold | publish the lowest private block |
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SelfishMining {
    /// The length of the pool's branch, including its published blocks.
    private: u64,
    /// The length of the others' branch.
    public: u64,
}

impl SelfishMining {
    /// The state in which the pool's branch has `private` blocks and the others' branch has
    /// `public` blocks. Panics if `private` is less than `public`, because the pool gives up a
    /// branch that is behind.
    pub const fn with_branches(private: u64, public: u64) -> Self {
        assert!(public <= private, "the pool's branch is shorter than the public one");
        Self { private, public }
    }

    /// The number of blocks by which the pool's branch is longer.
    pub const fn lead(&self) -> u64 {
        self.private - self.public
    }

    /// Whether the pool has no branch of its own, so that all miners work on the same chain.
    pub const fn has_no_branch(&self) -> bool {
        self.private == 0
    }

    /// Whether the pool's branch is published and has the same length as the others' branch.
    pub const fn is_tie(&self) -> bool {
        self.private > 0 && self.private == self.public
    }

    /// Handles a new block of the pool (Algorithm 1, "on My pool found a block").
    pub const fn on_own_block(&mut self) -> SelfishAction {
        // The new block wins the tie.
        if self.is_tie() {
            *self = Self { private: 0, public: 0 };
            return SelfishAction::PublishAll;
        }
        self.private += 1;
        SelfishAction::Hold
    }

    /// Handles a new block of another miner, on any public branch (Algorithm 1, "on Others found a
    /// block").
    pub const fn on_others_block(&mut self) -> SelfishAction {
        match self.lead() {
            0 => {
                *self = Self { private: 0, public: 0 };
                SelfishAction::Adopt
            }
            2 => {
                *self = Self { private: 0, public: 0 };
                SelfishAction::PublishAll
            }
            // With a lead of 1, the published block is the last private one, and the pool hopes to
            // win the tie.
            _ => {
                self.public += 1;
                SelfishAction::PublishFirst
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NO_BRANCH: SelfishMining = branches(0, 0);

    const fn branches(private: u64, public: u64) -> SelfishMining {
        SelfishMining::with_branches(private, public)
    }

    #[test]
    fn each_case_of_algorithm_1_has_the_action_of_the_paper() {
        use SelfishAction::{Adopt, Hold, PublishAll, PublishFirst};
        // The state before, then state and action after a block of the pool, then the same after a
        // block of others.
        let table = [
            (NO_BRANCH, (branches(1, 0), Hold), (NO_BRANCH, Adopt)),
            (branches(1, 0), (branches(2, 0), Hold), (branches(1, 1), PublishFirst)),
            (branches(1, 1), (NO_BRANCH, PublishAll), (NO_BRANCH, Adopt)),
            (branches(2, 0), (branches(3, 0), Hold), (NO_BRANCH, PublishAll)),
            (branches(3, 0), (branches(4, 0), Hold), (branches(3, 1), PublishFirst)),
            (branches(3, 1), (branches(4, 1), Hold), (NO_BRANCH, PublishAll)),
            (branches(7, 2), (branches(8, 2), Hold), (branches(7, 3), PublishFirst)),
            (branches(7, 5), (branches(8, 5), Hold), (NO_BRANCH, PublishAll)),
        ];
        for (before, own, others) in table {
            let mut pool = before;
            assert_eq!(
                (pool.on_own_block(), pool),
                (own.1, own.0),
                "{before:?}, a block of the pool"
            );
            let mut pool = before;
            assert_eq!(
                (pool.on_others_block(), pool),
                (others.1, others.0),
                "{before:?}, a block of others"
            );
        }
    }

    #[test]
    fn the_lead_is_always_the_number_of_unpublished_blocks() {
        // Tries all sequences of 14 blocks. Each bit of `sequence` says whether the pool found that
        // block.
        for sequence in 0_u32..1 << 14 {
            let mut pool = SelfishMining::default();
            let mut unpublished = 0_u64;
            for position in 0..14 {
                let is_own = sequence >> position & 1 == 1;
                unpublished += u64::from(is_own);
                let action = if is_own { pool.on_own_block() } else { pool.on_others_block() };
                unpublished = match action {
                    SelfishAction::Adopt | SelfishAction::PublishAll => 0,
                    SelfishAction::Hold => unpublished,
                    SelfishAction::PublishFirst => {
                        unpublished.checked_sub(1).expect("a block is unpublished")
                    }
                };
                assert_eq!(unpublished, pool.lead());
                assert_eq!(pool.has_no_branch(), unpublished == 0 && !pool.is_tie());
            }
        }
    }
}
