//! One attempt of the attacker, and the simpler ones that shrinking tries in its place.

use synod_machine::PeerId;
use synod_scenario::Scenario;
use synod_scenario::config::{AdversaryConfig, Move, MoveKind, PeerSelection, ValidatorBehaviour};

/// The faulty validators and their schedule.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Attempt {
    /// In the order of their numbers.
    pub(crate) faulty: Vec<u32>,
    /// Whether each of them runs twice.
    pub(crate) has_twins: bool,
    pub(crate) moves: Vec<Move>,
}

/// A round that no run reaches.
const NEVER: u64 = 1_000_000_000;
/// Twins without a move get this many rounds to fork by themselves.
const ROUNDS_WITHOUT_MOVES: u64 = 16;

impl Attempt {
    pub(crate) fn scenario(&self, network: &Scenario, seed: u64) -> Scenario {
        let mut scenario = network.clone();
        scenario.seed = seed;
        scenario.schedule.clone_from(&self.moves);
        // Twins without a schedule would draw one of their own.
        if self.has_twins && self.moves.is_empty() {
            let mut idle = Move::new(MoveKind::Split, self.faulty.clone());
            idle.round = NEVER;
            scenario.schedule.push(idle);
        }
        if !self.faulty.is_empty() {
            scenario.adversaries.push(AdversaryConfig {
                peers: PeerSelection::of(self.faulty.iter().copied().map(PeerId)),
                behaviour: ValidatorBehaviour::Other(if self.has_twins {
                    "twins"
                } else {
                    "scheduled"
                }),
            });
        }
        scenario
    }

    /// Whether its scenario has a schedule, under which the check of agreement sees all forks.
    pub(crate) fn has_schedule(&self) -> bool {
        self.has_twins || !self.moves.is_empty()
    }

    /// The copies of the twins, in a network with this many other nodes.
    pub(crate) fn copies(&self, nodes: u32) -> std::ops::Range<u32> {
        nodes..nodes + if self.has_twins { self.faulty.len() as u32 } else { 0 }
    }

    /// The faulty validators, and those that stay down.
    pub(crate) fn culprits(&self, validators: u32) -> Vec<u32> {
        let crashes = || self.moves.iter().filter(|it| it.kind == MoveKind::Crash && it.repeats());
        let is_culprit =
            |node: &u32| self.faulty.contains(node) || crashes().any(|it| it.peers.contains(node));
        (0..validators).filter(is_culprit).collect()
    }

    /// The last round of its moves. Of one that repeats, the first time counts.
    pub(crate) fn last_round(&self) -> u64 {
        self.moves.iter().map(|it| it.round + it.rounds - 1).max().unwrap_or(ROUNDS_WITHOUT_MOVES)
    }

    /// The attempts that have fewer moves or fewer faults. Some are no valid scenarios.
    pub(crate) fn smaller(&self, nodes: u32) -> Vec<Self> {
        let mut all = Vec::from_iter((0..self.moves.len()).rev().map(|it| self.without_move(it)));
        if self.has_twins {
            let single = self.renumbered(|node| (node < nodes).then_some(node));
            all.push(Self { has_twins: false, ..single });
        }
        for (index, copy) in (0..self.faulty.len()).zip(nodes..) {
            let mut fewer = self.renumbered(|node| match node.cmp(&copy) {
                std::cmp::Ordering::Less => Some(node),
                std::cmp::Ordering::Equal => None,
                std::cmp::Ordering::Greater => Some(node - 1),
            });
            fewer.faulty.remove(index);
            fewer.has_twins &= !fewer.faulty.is_empty();
            all.push(fewer);
        }
        all
    }

    /// The attempts with one move that is easier to tell.
    pub(crate) fn plainer(&self) -> Vec<Self> {
        let mut all = Vec::new();
        for (index, step) in self.moves.iter().enumerate() {
            for plainer in plainer_moves(step).into_iter().filter(|it| it != step) {
                let mut attempt = self.clone();
                attempt.moves[index] = plainer;
                attempt.moves.sort_by_key(|step| step.round);
                all.push(attempt);
            }
        }
        all
    }

    pub(crate) fn without_move(&self, index: usize) -> Self {
        let mut attempt = self.clone();
        attempt.moves.remove(index);
        attempt
    }

    /// The attempt with other numbers for its nodes. A move that has lost all its nodes is dropped.
    fn renumbered(&self, number: impl Fn(u32) -> Option<u32>) -> Self {
        let renumbered = |step: &Move| {
            let mut new = step.clone();
            new.peers = step.peers.iter().copied().filter_map(&number).collect();
            new.others = step.others.iter().copied().filter_map(&number).collect();
            (!new.peers.is_empty() && new.others.is_empty() == step.others.is_empty())
                .then_some(new)
        };
        Self { moves: self.moves.iter().filter_map(renumbered).collect(), ..self.clone() }
    }
}

/// Moves with fewer conditions, nodes or rounds. No row of them leads back to the move itself.
fn plainer_moves(step: &Move) -> Vec<Move> {
    let mut all = Vec::new();
    let mut add = |change: &dyn Fn(&mut Move)| {
        let mut changed = step.clone();
        change(&mut changed);
        all.push(changed);
    };
    if step.repeats() {
        add(&|it| {
            it.every = Some(1);
            it.leader = None;
            it.round = 1;
            it.rounds = 1;
        });
    }
    add(&|it| it.others.clear());
    if step.kind == MoveKind::Lie {
        // A lie keeps its kind of message, which says where the flaw is.
        add(&|it| it.by = None);
    } else {
        add(&|it| it.messages.clear());
    }
    if step.kind == MoveKind::Split {
        add(&|it| it.kind = MoveKind::Mute);
        add(&|it| it.kind = MoveKind::Deafen);
    }
    for index in (0..step.peers.len()).filter(|_| step.peers.len() > 1) {
        add(&|it| _ = it.peers.remove(index));
    }
    for index in (0..step.messages.len()).filter(|_| step.messages.len() > 1) {
        add(&|it| _ = it.messages.remove(index));
    }
    for fewer in [step.rounds / 2, step.rounds / 4, 1] {
        if (1..step.rounds).contains(&fewer) {
            add(&|it| it.rounds -= fewer);
            if !step.repeats() {
                add(&|it| {
                    it.round += fewer;
                    it.rounds -= fewer;
                });
            }
        }
    }
    all.dedup();
    all
}
