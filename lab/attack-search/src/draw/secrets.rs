//! Draws certificates that only one node sees.
//!
//! A *secret* is a round in which only one node hears a kind of message. That node may then be
//! silent, so that the others go on without what it knows. Rules for locks and commits exist for
//! this case, and it takes two or three secrets in a row to break a wrong one.

use synod_scenario::config::Move;
use synod_scenario::config::MoveKind::{Deafen, Misbehave, Mute, Split};

use super::Draw;

impl Draw<'_> {
    /// Draws a row of secrets with a common style, and returns the round after the last.
    pub(super) fn secrets(&mut self) -> u64 {
        let usual_kind = self.vote_kind();
        let other_kind = self.pick(&[0, 0, 50]);
        let distances = self.pick(&[&[1][..], &[2], &[2], &[1, 2], &[1, 2, 3]]);
        let silences = self.pick(&[&[0][..], &[1], &[1], &[1], &[0, 1, 2], &[1, 2]]);
        // Votes may go only to the leader of their round, or to that of the next.
        let collector = self.pick(&[None, None, None, Some(0), Some(1), Some(1)]);
        let count = self.pick(&[1, 2, 2, 3, 3, 3, 4]);
        let first = self.first_round();
        let mut round = first;
        let mut keeper = None;
        for index in 0..count {
            if index > 0 {
                round += self.pick(distances);
            }
            let mut nodes = self.validators();
            let leader = collector.and_then(|offset| self.habits.leader_of(round + offset));
            let new = Vec::from_iter(nodes.iter().copied().filter(|it| Some(*it) != keeper));
            let node = leader.unwrap_or_else(|| self.pick(&new));
            keeper = Some(node);
            nodes.retain(|other| *other != node);

            let kind = if self.chance(other_kind) { self.vote_kind() } else { usual_kind };
            let mut secret = Move::new(Deafen, nodes);
            secret.messages = Vec::from_iter(kind.map(str::to_owned));
            self.add_by_sender(secret, round, 1);

            // The others need some rounds to commit what contradicts the last secret.
            if index + 1 == count && self.chance(50) {
                let rounds = self.habits.lag + self.rng.below(3);
                self.add_by_sender(Move::new(Split, vec![node]), round + 1, rounds);
            } else {
                let rounds = self.pick(silences);
                self.add_by_sender(Move::new(Mute, vec![node]), round + 1, rounds);
            }
        }
        self.misbehave(first, 20);
        // What a faulty validator commits would not count.
        if self.attempt.moves.iter().all(|step| step.kind != Misbehave) {
            self.attempt.faulty.clear();
        }
        round + 1
    }

    pub(super) fn add_by_sender(&mut self, mut step: Move, round: u64, rounds: u64) {
        if rounds > 0 {
            step.by_sender = true;
            step.round = round;
            step.rounds = rounds;
            self.attempt.moves.push(step);
        }
    }

    /// The kind of a random message of the run without faults, among the engine's votes if it
    /// declares any. Certificates are made of the frequent kinds.
    pub(super) fn vote_kind(&mut self) -> Option<&'static str> {
        let votes = self.target.chain.about().votes;
        let mut sent = self.habits.run.sent.clone();
        if votes.iter().any(|kind| sent.contains_key(kind)) {
            sent.retain(|kind, _| votes.contains(kind));
        }
        let mut place = self.rng.below(sent.values().sum::<u64>().max(1));
        for (kind, count) in sent {
            if place < count {
                return Some(kind);
            }
            place -= count;
        }
        None
    }
}
