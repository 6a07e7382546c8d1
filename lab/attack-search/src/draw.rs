//! Draws attempts at random.
//!
//! An attack repeats one idea, such as silencing a leader, more often than it mixes many. So each
//! attempt first draws a [`Style`] that leaves most kinds of moves out, as in swarm testing (Groce
//! et al., ISSTA 2012).

mod lies;
mod secrets;

use std::time::Duration;

use synod_machine::Rng;
use synod_scenario::config::MoveKind::{Crash, Deafen, Delay, Misbehave, Mute, Restart, Split};
use synod_scenario::config::{Move, MoveKind};
use synod_sim::model::Span;

use crate::Goal;
use crate::attempt::Attempt;
use crate::target::{Habits, Target};

/// The longest row of moves against safety.
const ROW_MAX: u64 = 7;
/// The moves' lengths suit an engine that commits within this many rounds. They grow with more.
const USUAL_LAG: u64 = 4;

/// What an attempt against safety or liveness consists of.
#[derive(Clone, Copy)]
enum Family {
    /// One long split into halves, which shows quorums that need not overlap.
    Halves,
    /// Changed messages, which some nodes need for a quorum.
    Lies,
    /// Any moves in a row.
    Row,
    /// Certificates that only one node sees.
    Secrets,
}

impl Family {
    /// The family of a try, and the number of its draws. Rows are numbered by themselves, so that
    /// what they find does not depend on the other families.
    const fn of_try(number: u64) -> (Self, u64) {
        match number % 8 {
            1 | 3 | 5 => (Self::Secrets, u64::MAX - number),
            7 => (Self::Halves, u64::MAX - number),
            _ => (Self::Row, number / 2),
        }
    }
}

/// The draws of one attempt.
pub(crate) struct Draw<'a> {
    target: &'a Target,
    habits: &'a Habits,
    rng: Rng,
    attempt: Attempt,
}

/// What the moves of an attempt against safety have in common. Chances are in per cent.
struct Style {
    kinds: Vec<MoveKind>,
    /// The lengths of moves, in rounds.
    lengths: &'static [u64],
    /// The chance that a move hits a leader.
    at_leader: u64,
    /// The chance that it hits any number of nodes.
    at_many: u64,
    /// The chance that nodes restart when it begins.
    with_restart: u64,
    /// The chance that a split leaves a pair of twins on one side.
    together: u64,
    /// The chances that a move names other nodes, and kinds of messages.
    with_others: u64,
    with_messages: u64,
    /// The chance that a move begins where the one before it ends.
    in_a_row: u64,
}

impl<'a> Draw<'a> {
    /// The draws of the try with this number.
    pub(crate) fn new(target: &'a Target, habits: &'a Habits, number: u64) -> Self {
        let mut rng = target.rng("attempt", number);
        let mut order = Vec::from_iter(0..target.validators);
        rng.shuffle(&mut order);
        let faulty = target.faulty_among(order.into_iter());
        Self { target, habits, rng, attempt: Attempt { faulty, ..Attempt::default() } }
    }

    /// The attempt and the seed of a try against safety or liveness. Its moves may hit anybody, as
    /// a network without timing guarantees may.
    pub(crate) fn against_property(
        target: &'a Target,
        habits: &'a Habits,
        number: u64,
    ) -> (Attempt, u64) {
        let is_for_lies = lies::has_turn(number);
        let (family, number) = Family::of_try(number);
        let mut draw = Self::new(target, habits, number);
        let is_liveness = target.goal == Goal::Liveness;
        let faulty = &mut draw.attempt.faulty;
        while is_liveness && !faulty.is_empty() && target.lacks_leaders(faulty) {
            faulty.pop();
        }
        let faulty = faulty.clone();
        if !target.is_byzantine {
            draw.attempt.faulty.clear();
        }
        let family = if is_for_lies && draw.can_lie() { Family::Lies } else { family };
        let next_round = match family {
            Family::Halves => draw.halves(),
            Family::Lies => draw.lies(),
            Family::Row => draw.row(),
            Family::Secrets => draw.secrets(),
        };
        if is_liveness && !faulty.is_empty() && draw.chance(80) {
            draw.stay_down(faulty, next_round);
        }
        draw.attempt.moves.sort_by_key(|step| step.round);
        (draw.attempt, target.seed_of("try", number))
    }

    /// Draws [`Family::Halves`], and returns the round after it.
    fn halves(&mut self) -> u64 {
        self.attempt.has_twins = !self.attempt.faulty.is_empty() && self.chance(75);
        if !self.attempt.has_twins {
            self.attempt.faulty.clear();
        }
        let mut side = Vec::from_iter(0..self.target.validators);
        side.retain(|node| !self.attempt.faulty.contains(node));
        self.rng.shuffle(&mut side);
        side.truncate(side.len() / 2);
        side.extend(&self.attempt.faulty);
        side.sort();
        let mut step = Move::new(Split, side);
        step.round = self.first_round();
        // Each side needs its own leaders to have their turns.
        step.rounds = self.habits.lag + self.pick(&[1, 2]) * self.cycle();
        self.attempt.moves.push(step);
        self.attempt.last_round() + 1
    }

    /// Draws [`Family::Row`], and returns the round after it.
    fn row(&mut self) -> u64 {
        self.attempt.has_twins = !self.attempt.faulty.is_empty() && self.chance(40);
        let style = self.style();
        let stretch = self.habits.lag.div_ceil(USUAL_LAG);
        let first = self.first_round();
        let mut round = first;
        let count = 1 + self.rng.below(ROW_MAX);
        for index in 0..count {
            let mut step = self.interference(&style, round);
            // The others need some rounds to commit what contradicts the victim of the last move.
            let is_long = index + 1 == count && self.chance(50);
            let rounds = if is_long { 4 + self.rng.below(6) } else { self.pick(style.lengths) };
            let rounds = rounds * if self.chance(50) { stretch } else { 1 };
            step.rounds = if step.kind == Restart { 1 } else { rounds };
            if step.kind != Restart && self.chance(style.with_restart) {
                let mut restart = Move::new(Restart, self.crowd());
                restart.round = round;
                self.attempt.moves.push(restart);
            }
            round += if self.chance(style.in_a_row) { rounds } else { self.rng.below(rounds + 2) };
            self.attempt.moves.push(step);
        }
        self.misbehave(first, if self.attempt.has_twins { 25 } else { 75 });
        if self.can_lie() && self.chance(30) {
            self.add_lasting_lie(first);
        }
        self.attempt.last_round() + 1
    }

    /// With this chance, lets the faulty validators be one of the engine's adversaries beside the
    /// moves, which begin in the round `first`.
    fn misbehave(&mut self, first: u64, chance: u64) {
        // The other moves do what the adversaries without lies do.
        let mut liars = self.target.adversaries.clone();
        liars.retain(|name| !["silent", "slow"].contains(name));
        if liars.len() > 1 {
            liars.retain(|name| *name != "replayer" || self.rng.below(4) == 0);
        }
        if !self.attempt.faulty.is_empty() && !liars.is_empty() && self.chance(chance) {
            let last = self.attempt.last_round();
            let mut step = Move::new(Misbehave, self.attempt.faulty.clone());
            step.behaviour = Some(self.pick(&liars).to_owned());
            step.round = if self.chance(50) { first } else { 1 + self.rng.below(last) };
            step.rounds = last + 1 - step.round;
            self.attempt.moves.push(step);
        }
    }

    /// Crashes validators for good, mostly just before they could repair what the moves have left.
    fn stay_down(&mut self, mut nodes: Vec<u32>, next_round: u64) {
        nodes.extend(self.attempt.copies(self.target.network.peers));
        let mut step = Move::new(Crash, nodes);
        step.round = if self.chance(75) { next_round } else { 1 + self.rng.below(next_round) };
        step.every = Some(1);
        self.attempt.moves.push(step);
    }

    /// Mostly an early one. The rounds before it only cost time, since any node can be the victim.
    fn first_round(&mut self) -> u64 {
        let choices = if self.chance(80) { 2 } else { self.cycle() + 2 };
        2 + self.rng.below(choices)
    }

    /// The number of rounds in which all validators lead, or enough of a large network.
    fn cycle(&self) -> u64 {
        u64::from(self.target.validators).min(8)
    }

    /// A few moves that repeat, and hit only the faulty validators.
    pub(crate) fn for_damage(mut self) -> Attempt {
        for _ in 0..self.pick(&[1, 1, 2, 2, 3]) {
            let kinds =
                [Crash, Deafen, Deafen, Delay, Delay, Delay, Misbehave, Mute, Mute, Restart];
            let kind = self.pick(&kinds);
            let faulty = self.attempt.faulty.clone();
            let peers = if self.chance(70) { faulty } else { vec![self.pick(&faulty)] };
            let mut step = self.with_details(Move::new(kind, peers), 40, 60);
            if kind == Misbehave {
                // Once silent, a plugin restarts to take part again, which other moves cover.
                let names = self.target.adversaries.iter().filter(|name| **name != "silent");
                step.behaviour = Some((*self.pick(&Vec::from_iter(names))).to_owned());
            }
            match self.rng.below(10) {
                0..4 => step.every = Some(1),
                4..8 => {
                    step.leader = Some(self.leader_near(step.peers[0]));
                    step.rounds = self.pick(&[1, 1, 2]);
                }
                _ => {
                    let every = 2 + self.rng.below(15);
                    step.every = Some(every);
                    step.round = 1 + self.rng.below(every);
                    step.rounds = 1 + self.rng.below(every - 1);
                }
            }
            if kind == Restart {
                step.rounds = 1;
            }
            self.attempt.moves.push(step);
        }
        self.attempt
    }

    fn style(&mut self) -> Style {
        let all: &[MoveKind] = match self.attempt.has_twins {
            true => &[Crash, Deafen, Delay, Mute, Restart, Split, Split, Split, Split, Split],
            false => &[Crash, Deafen, Deafen, Delay, Mute, Mute, Mute, Restart, Split, Split],
        };
        let count = self.pick(&[1, 1, 2, 2, 3, 6]);
        Style {
            kinds: (0..count).map(|_| self.pick(all)).collect(),
            lengths: self.pick(&[&[1, 2][..], &[1, 2, 2, 3], &[1, 2, 3, 5]]),
            at_leader: self.pick(&[0, 50, 90]),
            at_many: self.pick(&[0, 0, 50]),
            with_restart: self.pick(&[0, 0, 0, 60]),
            together: self.pick(&[10, 10, 60]),
            with_others: self.pick(&[0, 0, 60]),
            with_messages: self.pick(&[0, 0, 60]),
            in_a_row: self.pick(&[30, 70, 95]),
        }
    }

    /// A move of the network that begins in this round.
    fn interference(&mut self, style: &Style, round: u64) -> Move {
        let kind = self.pick(&style.kinds);
        let peers = match kind {
            Split if self.attempt.has_twins || self.chance(30) => self.side(style),
            _ if kind != Split && self.chance(style.at_many) => self.crowd(),
            _ => self.victims(style, round),
        };
        let mut step = Move::new(kind, peers);
        step.round = round;
        self.with_details(step, style.with_others, style.with_messages)
    }

    /// A validator, or in a larger network as many as the others can do without.
    fn victims(&mut self, style: &Style, round: u64) -> Vec<u32> {
        let mut nodes = self.validators();
        self.rng.shuffle(&mut nodes);
        let near = round + self.pick(&[0, 0, 0, 1]);
        if let Some(leader) = self.habits.leader_of(near).filter(|_| self.chance(style.at_leader)) {
            nodes.retain(|node| *node != leader);
            nodes.insert(0, leader);
        }
        let spare = self.target.chain.about().faulty_max(self.target.validators as usize).max(1);
        let count = if self.chance(50) { 1 } else { 1 + self.rng.below(spare as u64) as usize };
        nodes.truncate(count);
        nodes.sort();
        nodes
    }

    /// Any number of validators.
    fn crowd(&mut self) -> Vec<u32> {
        let mut nodes = self.validators();
        self.rng.shuffle(&mut nodes);
        nodes.truncate(1 + self.rng.below(nodes.len() as u64) as usize);
        nodes.sort();
        nodes
    }

    /// One side of a split.
    fn side(&mut self, style: &Style) -> Vec<u32> {
        loop {
            let mut side = Vec::from_iter((0..self.target.validators).filter(|_| self.chance(50)));
            let copies = self.attempt.copies(self.target.network.peers);
            for (copy, original) in copies.zip(self.attempt.faulty.clone()) {
                if side.contains(&original) == self.chance(style.together) {
                    side.push(copy);
                }
            }
            let mut rest = self.validators();
            rest.retain(|node| !side.contains(node));
            // The smaller side is easier to tell.
            let smaller = if side.len() <= rest.len() { side } else { rest };
            if !smaller.is_empty() {
                return smaller;
            }
        }
    }

    /// Adds the fields of a move's kind. The chances are those of its two filters.
    fn with_details(&mut self, mut step: Move, with_others: u64, with_messages: u64) -> Move {
        if matches!(step.kind, Deafen | Delay | Mute) && self.chance(with_others) {
            let mut others = self.validators();
            others.retain(|node| step.peers != [*node]);
            self.rng.shuffle(&mut others);
            others.truncate(1 + self.rng.below(others.len().max(2) as u64 - 1) as usize);
            others.sort();
            step.others = others;
        }
        if matches!(step.kind, Deafen | Mute) && self.chance(with_messages) {
            let votes = self.target.chain.about().votes;
            let is_vote = !votes.is_empty() && self.chance(80);
            let kinds = if is_vote { votes } else { &self.habits.run.kinds };
            step.messages = Vec::from_iter(self.rng.pick(kinds).map(ToString::to_string));
        }
        if step.kind == Delay {
            step.delay = Some(self.delay());
        }
        step
    }

    /// Engines time out after half of their leader's timeout, after all of it, or after twice as
    /// much. The delay is below one of these times, and has two digits.
    fn delay(&mut self) -> Span {
        let chain = &self.target.chain;
        let timeout = chain.rule().leader_timeout().unwrap_or(chain.block_time());
        let bound = timeout.min(Duration::from_secs(3_600)) * self.pick(&[1, 2, 4]) / 2;
        let percent = 10 + self.rng.below(101);
        let millis = (bound.as_millis() as u64 * percent / 100).max(1);
        let unit = 10_u64.pow(millis.ilog10().saturating_sub(1));
        Span::from_millis(millis / unit * unit)
    }

    /// A validator itself, the one that leads before it, or any.
    fn leader_near(&mut self, validator: u32) -> u32 {
        let leaders = Vec::from_iter(self.habits.run.rounds.iter().filter_map(|it| it.leader));
        let before = leaders.windows(2).find(|pair| pair[1] == validator && pair[0] != validator);
        let any = self.rng.below(self.target.validators.into()) as u32;
        self.pick(&[validator, before.map_or(validator, |pair| pair[0]), any])
    }

    /// The validators and the copies of twins.
    fn validators(&self) -> Vec<u32> {
        (0..self.target.validators).chain(self.attempt.copies(self.target.network.peers)).collect()
    }

    fn chance(&mut self, percent: u64) -> bool {
        self.rng.below(100) < percent
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        *self.rng.pick(choices).expect("there is a choice")
    }
}
