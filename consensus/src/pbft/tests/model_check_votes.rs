//! Model checking of the voting rules with `stateright`: four validators, two heights and one view
//! change, with all reachable states.
//!
//! One validator is faulty and may send any message at any time. The state consists of the messages
//! that the honest replicas have sent. Messages are never lost, but a replica may act before it has
//! received all of them. A new view starts with what the real [`choose_orders`] returns.
//!
//! Height 1 is for block A or X. Height 2 is for B, the child of A, or Y, the child of X.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::vec;
use std::vec::Vec;

use stateright::{Checker, Model, Property};
use synod_ledger::{BlockId, Certificate, Height, Signature};
use synod_machine::Bytes;

use crate::pbft::PreparedCertificate;
use crate::pbft::new_view::choose_orders;
use crate::pbft::testing::GENESIS;
use crate::pbft::{Decision, Order, PrePrepare, Signed, ValidatorId, View, ViewChange};

const VALIDATORS: usize = 4;
/// The quorum of four validators.
const QUORUM: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Block {
    A,
    X,
    B,
    Y,
}

impl Block {
    /// A block follows the one two places before it, and conflicts with its neighbour.
    const ALL: [Self; 4] = [Self::A, Self::X, Self::B, Self::Y];

    /// The block's height minus one.
    const fn height_index(self) -> usize {
        self as usize / 2
    }

    fn parent(self) -> Option<Self> {
        (self as usize).checked_sub(2).map(|parent| Self::ALL[parent])
    }

    const fn conflicting(self) -> Self {
        Self::ALL[self as usize ^ 1]
    }

    const fn id(self) -> BlockId {
        BlockId(Bytes([self as u8 + 1; 32]))
    }

    fn from_id(id: BlockId) -> Self {
        *Self::ALL.iter().find(|block| block.id() == id).expect("the model has no other blocks")
    }

    fn order(self, view: usize) -> Order {
        let parent = self.parent().map_or(GENESIS, Self::id);
        Order {
            view: View(view as u64),
            height: Height(self.height_index() as u64 + 1),
            id: self.id(),
            parent,
        }
    }
}

/// A replica's vote at a height in a view: a prepare, or the primary's pre-prepare.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Vote {
    block: Block,
    /// Whether the replica has prepared the block and sent a commit.
    has_commit: bool,
}

/// Blocks above a base, which is `None` for the genesis. A view change names those that were
/// prepared in the first view, and a new-view message those with which the view starts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Branch {
    base: Option<Block>,
    blocks: Vec<Block>,
}

/// Everything that an honest replica has sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Replica {
    /// The votes by view and [height index](Block::height_index).
    votes: [[Option<Vote>; 2]; 2],
    change: Option<Branch>,
    /// The new-view message by which the replica entered the second view.
    new_view: Option<Branch>,
}

impl Replica {
    /// The same replica with the names of A and X exchanged, and those of B and Y.
    fn with_names_swapped(mut self) -> Self {
        let votes = self.votes.iter_mut().flatten().flatten().map(|vote| &mut vote.block);
        let branches = self.change.iter_mut().chain(&mut self.new_view);
        let blocks = branches.flat_map(|branch| branch.base.iter_mut().chain(&mut branch.blocks));
        for block in votes.chain(blocks) {
            *block = block.conflicting();
        }
        self
    }
}

/// The replicas by validator. The entry of the faulty validator is unused.
type State = [Replica; VALIDATORS];

/// A step of an honest replica. It leaves the first view, enters the second view, or votes. The
/// primary's `Prepare` is its pre-prepare.
#[derive(Clone, Debug, PartialEq)]
enum Action {
    Commit { by: usize, view: usize, height_index: usize },
    Enter { by: usize, new_view: Branch },
    Leave { by: usize, change: Branch },
    Prepare { by: usize, view: usize, block: Block },
}

/// The safety property.
const ONE_CHAIN: &str =
    "at most one block is decided at each height, and the decided blocks form a chain";
/// A state that the search must reach. Otherwise the search covers too little.
const COVERS_BOTH_VIEWS: &str =
    "height 2 is decided, and a replica has committed in the second view";

/// The type of [`choose_orders`], which a test replaces with a wrong function.
type Choose = fn(View, &[Signed<ViewChange>]) -> Vec<Order>;

/// The results of [`build_new_view`] for sets of view changes.
type NewViewCache = Mutex<BTreeMap<Vec<(usize, Branch)>, Branch>>;

struct VoteModel {
    /// The faulty validator.
    faulty: usize,
    quorum: usize,
    choose: Choose,
    new_view_cache: NewViewCache,
}

impl VoteModel {
    fn new(faulty: usize) -> Self {
        Self {
            faulty,
            quorum: QUORUM,
            choose: choose_orders,
            new_view_cache: NewViewCache::default(),
        }
    }

    fn honest(&self) -> impl Iterator<Item = usize> + use<> {
        let faulty = self.faulty;
        (0..VALIDATORS).filter(move |validator| *validator != faulty)
    }

    /// The number of validators that voted for a block in a view. The faulty validator always
    /// counts.
    fn count_voters(&self, state: &State, view: usize, block: Block) -> usize {
        let votes = |by: &usize| {
            state[*by].votes[view][block.height_index()].is_some_and(|vote| vote.block == block)
        };
        self.honest().filter(votes).count() + 1
    }

    /// Whether the view's primary sent a pre-prepare for a block. A faulty primary has sent one for
    /// every block.
    fn is_ordered(&self, state: &State, view: usize, block: Block) -> bool {
        view == self.faulty
            || state[view].votes[view][block.height_index()].is_some_and(|vote| vote.block == block)
    }

    /// Whether q validators voted for a block in a view, among them the primary: the predicate
    /// `prepared`.
    fn is_prepared(&self, state: &State, view: usize, block: Block) -> bool {
        self.is_ordered(state, view, block) && self.count_voters(state, view, block) >= self.quorum
    }

    /// Whether q validators sent commits for a block in one view.
    fn is_certified(&self, state: &State, block: Block) -> bool {
        (0..2).any(|view| {
            let commits = |by: &usize| {
                state[*by].votes[view][block.height_index()]
                    .is_some_and(|vote| vote.block == block && vote.has_commit)
            };
            self.honest().filter(commits).count() + 1 >= self.quorum
        })
    }

    /// All possible bases of a view change: the genesis and the certified blocks.
    fn bases(&self, state: &State) -> Vec<Option<Block>> {
        let certified = Block::ALL.into_iter().filter(|block| self.is_certified(state, *block));
        certified.map(Some).chain([None]).collect()
    }

    /// All valid view changes that the faulty validator can send.
    fn faulty_view_changes(&self, state: &State) -> BTreeSet<Branch> {
        let mut changes = BTreeSet::new();
        for base in self.bases(state) {
            let first = base.map_or(0, |block| block.height_index() + 1);
            let mut chains = vec![vec![]];
            for index in first..2 {
                let is_prepared = |block: &Block| {
                    block.height_index() == index && self.is_prepared(state, 0, *block)
                };
                let prepared: Vec<Block> = Block::ALL.into_iter().filter(is_prepared).collect();
                let longest: Vec<Vec<Block>> =
                    chains.iter().filter(|chain| chain.len() == index - first).cloned().collect();
                for chain in longest {
                    chains.extend(
                        prepared.iter().map(|block| [chain.as_slice(), &[*block]].concat()),
                    );
                }
            }
            changes.extend(chains.into_iter().map(|blocks| Branch { base, blocks }));
        }
        changes
    }

    /// All new-view messages that the primary of the second view can send.
    fn possible_new_views(&self, state: &State) -> BTreeSet<Branch> {
        let honest: Vec<(usize, Branch)> =
            self.honest().filter_map(|by| Some((by, state[by].change.clone()?))).collect();
        // All subsets of the honest replicas' view changes.
        let mut sets: Vec<Vec<(usize, Branch)>> = vec![vec![]];
        for change in &honest {
            sets.extend(
                sets.clone()
                    .into_iter()
                    .map(|set| [set.as_slice(), std::slice::from_ref(change)].concat()),
            );
        }
        // An honest primary includes its own view change.
        sets.retain(|set| self.faulty == 1 || set.iter().any(|(by, _)| *by == 1));
        let faulty_changes = self.faulty_view_changes(state);
        let mut new_views = BTreeSet::new();
        for set in sets {
            if set.len() >= self.quorum {
                new_views.insert(self.new_view(set.clone()));
            }
            if set.len() + 1 >= self.quorum {
                new_views.extend(faulty_changes.iter().map(|change| {
                    let mut set = [set.as_slice(), &[(self.faulty, change.clone())]].concat();
                    set.sort();
                    self.new_view(set)
                }));
            }
        }
        new_views
    }

    /// The smallest of the states that are equivalent to this one by symmetry. The names of the
    /// blocks can be exchanged. So can validators 2 and 3, which are primary in no view, unless one
    /// of them is faulty.
    fn representative(&self, state: State) -> State {
        let with_names_swapped = state.clone().map(|replica| replica.with_names_swapped());
        let minimum = state.min(with_names_swapped);
        if self.faulty > 1 {
            return minimum;
        }
        let mut with_validators_swapped = minimum.clone();
        with_validators_swapped.swap(2, 3);
        let with_both_swapped =
            with_validators_swapped.clone().map(|replica| replica.with_names_swapped());
        minimum.min(with_validators_swapped).min(with_both_swapped)
    }

    /// The new-view message for these view changes, from the cache if possible.
    fn new_view(&self, set: Vec<(usize, Branch)>) -> Branch {
        let mut new_view_cache =
            self.new_view_cache.lock().expect("no thread panicked while it held the lock");
        new_view_cache.entry(set).or_insert_with_key(|set| build_new_view(self.choose, set)).clone()
    }

    /// Whether a view is the replica's current view.
    fn is_active_in(&self, replica: &Replica, view: usize) -> bool {
        match view {
            0 => replica.change.is_none() && replica.new_view.is_none(),
            _ => replica.new_view.is_some(),
        }
    }

    /// Whether a replica may vote for a block in a view that it is in.
    fn may_vote(&self, state: &State, by: usize, view: usize, block: Block) -> bool {
        let replica = &state[by];
        let index = block.height_index();
        if replica.votes[view][index].is_some()
            || (by != view && !self.is_ordered(state, view, block))
        {
            return false;
        }
        if let Some(new_view) = replica.new_view.as_ref().filter(|_| view == 1) {
            let first = new_view.base.map_or(0, |base| base.height_index() + 1);
            if index < first
                || new_view.blocks.get(index - first).is_some_and(|order| *order != block)
            {
                return false;
            }
        }
        // The primary builds on its own proposal. A backup needs the parent to be prepared.
        self.may_continue_parent(state, by, view, block, by == view)
    }

    /// Whether the block's parent is decided or prepared in this view. For a proposal, it is enough
    /// that the primary has proposed the parent.
    fn may_continue_parent(
        &self,
        state: &State,
        by: usize,
        view: usize,
        block: Block,
        is_proposal: bool,
    ) -> bool {
        block.parent().is_none_or(|parent| {
            let own = state[by].votes[view][0];
            own.is_some_and(|vote| vote.block == parent && (vote.has_commit || is_proposal))
                || self.is_certified(state, parent)
        })
    }
}

/// The new-view message for these view changes.
fn build_new_view(choose: Choose, set: &[(usize, Branch)]) -> Branch {
    let changes: Vec<Signed<ViewChange>> =
        set.iter().map(|(by, change)| signed(*by, change)).collect();
    let highest = changes.iter().map(|change| &change.body().base).max_by_key(|base| base.height);
    let base =
        highest.filter(|base| base.height > Height::GENESIS).map(|base| Block::from_id(base.id));
    let blocks =
        choose(View(1), &changes).into_iter().map(|order| Block::from_id(order.id)).collect();
    Branch { base, blocks }
}

/// A view change with the fields that [`choose_orders`] reads. Signatures and certificates are not
/// checked.
fn signed(by: usize, change: &Branch) -> Signed<ViewChange> {
    let (height, id) =
        change.base.map_or((Height::GENESIS, GENESIS), |base| (base.order(0).height, base.id()));
    let prepared = change.blocks.iter().map(|block| {
        let order = Signed::from_parts(PrePrepare(block.order(0)), ValidatorId(0), Signature::NONE);
        PreparedCertificate { order, votes: Vec::new().into() }
    });
    let base = Decision { height, id, certificate: Certificate::none() };
    let body = ViewChange { view: View(1), base, prepared: prepared.collect() };
    Signed::from_parts(body, ValidatorId(by as u8), Signature::NONE)
}

impl Model for VoteModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        // A faulty primary of the second view can send any possible new-view message to each
        // replica. An honest primary chooses any of them once it has left the first view, and the
        // backups follow this message, even if they have not left the first view yet.
        let may_enter_with_any = |by: usize| {
            state[by].new_view.is_none()
                && (self.faulty == 1 || by == 1 && state[1].change.is_some())
        };
        let possible = if self.honest().any(may_enter_with_any) {
            self.possible_new_views(state)
        } else {
            BTreeSet::new()
        };
        let chosen = state[1].new_view.as_ref().filter(|_| self.faulty != 1);
        for by in self.honest() {
            let replica = &state[by];
            for view in (0..2).filter(|view| self.is_active_in(replica, *view)) {
                let blocks =
                    Block::ALL.into_iter().filter(|block| self.may_vote(state, by, view, *block));
                actions.extend(blocks.map(|block| Action::Prepare { by, view, block }));
                let votes = replica.votes[view].iter().flatten().filter(|vote| !vote.has_commit);
                let prepared = votes.filter(|vote| {
                    self.is_prepared(state, view, vote.block)
                        && self.may_continue_parent(state, by, view, vote.block, false)
                });
                let height_indices = prepared.map(|vote| vote.block.height_index());
                actions.extend(height_indices.map(|height_index| Action::Commit {
                    by,
                    view,
                    height_index,
                }));
            }
            if self.is_active_in(replica, 0) {
                for base in self.bases(state) {
                    let first = base.map_or(0, |base| base.height_index() + 1);
                    let votes = replica.votes[0][first.min(2)..].iter();
                    let prepared = votes.map_while(|vote| {
                        vote.filter(|vote| vote.has_commit).map(|vote| vote.block)
                    });
                    actions.push(Action::Leave {
                        by,
                        change: Branch { base, blocks: prepared.collect() },
                    });
                }
            }
            if replica.new_view.is_none() {
                let received = if may_enter_with_any(by) {
                    possible.iter().cloned().collect()
                } else {
                    Vec::from_iter(chosen.cloned())
                };
                actions.extend(received.into_iter().map(|new_view| Action::Enter { by, new_view }));
            }
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Commit { by, view, height_index } => {
                state[by].votes[view][height_index]
                    .as_mut()
                    .expect("a commit follows a prepare")
                    .has_commit = true;
            }
            Action::Enter { by, new_view } => state[by].new_view = Some(new_view),
            Action::Leave { by, change } => state[by].change = Some(change),
            Action::Prepare { by, view, block } => {
                state[by].votes[view][block.height_index()] =
                    Some(Vote { block, has_commit: false });
            }
        }
        Some(self.representative(state))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let agreement = |model: &Self, state: &State| {
            let both =
                |one, other| model.is_certified(state, one) && model.is_certified(state, other);
            !both(Block::A, Block::X)
                && !both(Block::B, Block::Y)
                && !both(Block::A, Block::Y)
                && !both(Block::X, Block::B)
        };
        let covers_both_views = |model: &Self, state: &State| {
            let has_committed =
                |replica: &Replica| replica.votes[1].iter().flatten().any(|vote| vote.has_commit);
            Block::ALL
                .into_iter()
                .any(|block| block.height_index() == 1 && model.is_certified(state, block))
                && state.iter().any(has_committed)
        };
        vec![
            Property::always(ONE_CHAIN, agreement),
            Property::sometimes(COVERS_BOTH_VIEWS, covers_both_views),
        ]
    }
}

/// Explores all states. Returns their number, the greatest depth, and the properties for which an
/// example was found. For the safety property, the example is a counterexample.
fn explore(model: VoteModel) -> (usize, usize, BTreeSet<&'static str>) {
    let checked = model.checker().threads(2).spawn_bfs().join();
    assert!(checked.is_done(), "the search ended before it had seen all states");
    let found = checked.discoveries().into_keys().collect();
    (checked.unique_state_count(), checked.max_depth(), found)
}

#[test]
fn no_sequence_of_votes_in_two_views_causes_a_fork() {
    let all = std::env::var("SYNOD_PBFT_VOTES").is_ok_and(|value| value == "all");
    // Validators 0 and 1 are the primaries of the two views, and 2 stands for the others. To save
    // time, a normal test run only has a faulty validator 0.
    for faulty in if all { 0..3 } else { 0..1 } {
        let (states, depth, found) = explore(VoteModel::new(faulty));
        std::println!("validator {faulty} is faulty: {states} states, depth {depth}");
        assert_eq!(found, BTreeSet::from([COVERS_BOTH_VIEWS]), "validator {faulty} is faulty");
    }
}

#[test]
fn the_model_finds_a_fork_if_prepared_blocks_are_lost_or_the_quorum_is_too_small() {
    let loses_prepared = VoteModel { choose: |_, _| Vec::new(), ..VoteModel::new(0) };
    assert!(explore(loses_prepared).2.contains(ONE_CHAIN));
    let small_quorum = VoteModel { quorum: QUORUM - 1, ..VoteModel::new(0) };
    assert!(explore(small_quorum).2.contains(ONE_CHAIN));
}
