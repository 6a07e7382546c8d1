//! The decision process of a selfish miner, and its best policy (Sapirshtein, Sompolinsky and Zohar
//! 2016, "Optimal selfish mining strategies in Bitcoin", table 1).
//!
//! Whenever the pool adopts the public chain, the process begins anew. So its revenue is the ratio
//! of the blocks that it gets and all that the main chain gets until then. For a revenue ρ, the
//! best action maximises the first number minus ρ times the second. Value iteration finds these
//! numbers for each state, and takes ρ from the last round (Dinkelbach 1967).

/// A branch of this length ends the fork. With α = 0.4, longer ones would add less than 0.0001.
const BRANCH_MAX: usize = 80;
/// The iteration ends when the expected numbers of blocks change by less than this share.
const TOLERANCE: f64 = 1e-7;
const ROUNDS_MAX: usize = 5_000;

/// What the pool does after a block was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Give up the own branch.
    Adopt,
    /// Publish as many blocks as the public branch has.
    Match,
    /// Publish one block more than the public branch has.
    Override,
    Wait,
}

/// Whether the pool can divide the honest miners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fork {
    /// It has, by a match.
    Active,
    /// It cannot, because all have the last public block.
    Irrelevant,
    /// It can, because the last public block is on its way.
    Relevant,
}

/// The two branches above their last common block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct State {
    pub(super) own: usize,
    pub(super) public: usize,
    pub(super) fork: Fork,
}

impl State {
    const fn index(self) -> usize {
        (self.own * (BRANCH_MAX + 1) + self.public) * 3 + self.fork as usize
    }

    /// The actions that a replica can follow. It cannot adopt a branch that is not longer.
    fn allows(self, action: Action) -> bool {
        let has_room = self.own.max(self.public) < BRANCH_MAX;
        match action {
            Action::Adopt => self.public > self.own,
            Action::Match => {
                has_room && self.fork == Fork::Relevant && (1..=self.own).contains(&self.public)
            }
            Action::Override => self.own > self.public,
            Action::Wait => has_room,
        }
    }
}

/// The best action in each state.
pub(super) struct Policy {
    actions: Vec<Action>,
    /// The pool's share of the main chain under this policy.
    pub(super) revenue: f64,
}

impl Policy {
    /// Solves the process for a pool with the share `alpha` of the hash rate, which the share
    /// `gamma` of the others joins in a tie.
    pub(super) fn solve(alpha: f64, gamma: f64) -> Self {
        let size = (BRANCH_MAX + 1) * (BRANCH_MAX + 1) * 3;
        let mut process = Process { alpha, gamma, values: vec![Blocks::default(); size] };
        let mut policy = Self { actions: vec![Action::Wait; size], revenue: alpha };
        let mut last = Blocks::default();
        for _ in 0..ROUNDS_MAX {
            // Long branches come first, so that one round carries their values to the short ones.
            for own in (0..=BRANCH_MAX).rev() {
                for public in (0..=BRANCH_MAX).rev() {
                    for fork in [Fork::Active, Fork::Irrelevant, Fork::Relevant] {
                        policy.improve(&mut process, State { own, public, fork });
                    }
                }
            }
            let cycle = process.after_next_block(0, 0);
            policy.revenue = cycle.own / cycle.all;
            if (cycle.own - last.own).abs() + (cycle.all - last.all).abs() < TOLERANCE * cycle.all {
                break;
            }
            last = cycle;
        }
        policy
    }

    pub(super) fn action(&self, state: State) -> Action {
        self.actions[state.index()]
    }

    fn improve(&mut self, process: &mut Process, state: State) {
        if state.fork == Fork::Active && state.own < state.public {
            return;
        }
        let mut best = f64::NEG_INFINITY;
        for action in [Action::Adopt, Action::Override, Action::Match, Action::Wait] {
            if !state.allows(action) {
                continue;
            }
            let blocks = process.after(state, action);
            let gain = blocks.own - self.revenue * blocks.all;
            if gain > best {
                best = gain;
                self.actions[state.index()] = action;
                process.values[state.index()] = blocks;
            }
        }
    }
}

/// The expected numbers of blocks that enter the main chain until the pool adopts.
#[derive(Clone, Copy, Default)]
struct Blocks {
    own: f64,
    all: f64,
}

impl Blocks {
    fn plus_own(self, count: usize) -> Self {
        Self { own: self.own + count as f64, all: self.all + count as f64 }
    }

    /// This with the probability `chance`, and else `other`.
    fn or(self, chance: f64, other: Self) -> Self {
        let mix = |one: f64, other: f64| chance * one + (1.0 - chance) * other;
        Self { own: mix(self.own, other.own), all: mix(self.all, other.all) }
    }
}

struct Process {
    alpha: f64,
    gamma: f64,
    values: Vec<Blocks>,
}

impl Process {
    fn at(&self, own: usize, public: usize, fork: Fork) -> Blocks {
        self.values[State { own, public, fork }.index()]
    }

    fn after(&self, State { own, public, fork }: State, action: Action) -> Blocks {
        match action {
            Action::Adopt => Blocks { own: 0.0, all: public as f64 },
            Action::Override => self.after_next_block(own - public - 1, 0).plus_own(public + 1),
            Action::Wait if fork != Fork::Active => self.after_next_block(own, public),
            Action::Match | Action::Wait => {
                let on_own = self.at(own - public, 1, Fork::Relevant).plus_own(public);
                let honest = on_own.or(self.gamma, self.at(own, public + 1, Fork::Relevant));
                self.at(own + 1, public, Fork::Active).or(self.alpha, honest)
            }
        }
    }

    /// The value of two branches if all honest miners are on the public one.
    fn after_next_block(&self, own: usize, public: usize) -> Blocks {
        let honest = self.at(own, public + 1, Fork::Relevant);
        self.at(own + 1, public, Fork::Irrelevant).or(self.alpha, honest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_revenues_are_those_of_the_paper() {
        // A small pool does best by being honest, and one that wins all ties gets α / (1 − α).
        let table = [(0.4, 0.0, 0.4886), (0.4, 0.5, 0.5725), (0.2, 0.0, 0.2), (0.25, 1.0, 0.3333)];
        for (alpha, gamma, expected) in table {
            let revenue = Policy::solve(alpha, gamma).revenue;
            assert!((revenue - expected).abs() < 0.000_1, "{alpha}, {gamma}: {revenue}");
        }
    }
}
