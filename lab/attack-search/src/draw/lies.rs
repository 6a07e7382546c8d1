//! Draws lies, for engines that can tell them.
//!
//! The search does not know what a message holds. Many lies name a value that is not there, and
//! most others are rejected. So one try holds several.

use synod_scenario::config::Mutation::{
    HigherNumber, LowerNumber, OlderCertificate, OlderReference,
};
use synod_scenario::config::{Move, MoveKind};

use super::Draw;

/// The number of lies in a row.
const LIES: u64 = 5;

/// Whether the try with this number is a row of lies, if the engine can lie.
pub(super) const fn has_turn(number: u64) -> bool {
    matches!(number % 16, 6 | 14 | 15)
}

impl Draw<'_> {
    pub(super) fn can_lie(&self) -> bool {
        !self.attempt.faulty.is_empty() && !self.lie_kinds().is_empty()
    }

    /// Draws a lie for every other round, and returns the round after the last.
    pub(super) fn lies(&mut self) -> u64 {
        let first = self.first_round();
        let with_loss = self.pick(&[0, 100, 100, 100]);
        let silence = self.pick(&[0, 1]);
        for round in (0..LIES).map(|index| first + 2 * index) {
            let any = self.pick(self.lie_kinds());
            let kind = self.vote_kind().filter(|it| self.lie_kinds().contains(it)).unwrap_or(any);
            let receivers = self.receivers_of_lie();
            let mut spared = self.validators();
            spared.retain(|it| !receivers.contains(it) && !self.attempt.faulty.contains(it));
            let lie = self.lie(kind, round, receivers);
            self.attempt.moves.extend(lie);
            // Otherwise the victims often have a quorum before the lie arrives.
            if !spared.is_empty() && self.chance(with_loss) {
                let mut loss = Move::new(MoveKind::Mute, spared);
                self.add_by_sender(loss.clone(), round + 1, silence);
                loss.messages = vec![kind.to_owned()];
                self.add_by_sender(loss, round, 1);
            }
        }
        first + 2 * LIES - 1
    }

    /// Adds a lie that lasts as long as the other moves. These bring out the messages that only
    /// a failed round has.
    pub(super) fn add_lasting_lie(&mut self, first: u64) {
        let kind = self.pick(self.lie_kinds());
        let receivers = self.receivers_of_lie();
        if let Some(mut lie) = self.lie(kind, first, receivers) {
            lie.rounds = self.attempt.last_round() + 2 - first;
            self.attempt.moves.push(lie);
        }
    }

    /// A lie of the faulty validators in one round, if they can tell one to these receivers.
    pub(super) fn lie(&mut self, kind: &str, round: u64, mut receivers: Vec<u32>) -> Option<Move> {
        receivers.retain(|node| *node < self.target.validators);
        let has_victim = receivers.iter().any(|node| !self.attempt.faulty.contains(node));
        if !self.can_lie() || !has_victim || !self.lie_kinds().contains(&kind) {
            return None;
        }
        receivers.sort();
        let mut step = Move::new(MoveKind::Lie, self.attempt.faulty.clone());
        step.others = receivers;
        step.messages = vec![kind.to_owned()];
        step.round = round;
        let of_number = self.pick(&[HigherNumber, LowerNumber]);
        let change = self.pick(&[of_number, OlderCertificate, OlderReference]);
        step.change = Some(change);
        step.nth = Some(self.pick(&[1, 1, 1, 1, 1, 2, 2, 2, 3, 4])).filter(|nth| *nth > 1);
        if change != of_number {
            step.by = self.pick(&[None, None, Some(2), Some(3)]);
        }
        Some(step)
    }

    /// Liars that are among them take the same turn as their victims, and can help these to a
    /// quorum.
    fn receivers_of_lie(&mut self) -> Vec<u32> {
        let mut nodes = Vec::from_iter(0..self.target.validators);
        nodes.retain(|node| !self.attempt.faulty.contains(node));
        self.rng.shuffle(&mut nodes);
        let any = self.rng.below(nodes.len().max(1) as u64) as usize;
        let spared = self.pick(&[0, 1, 1, 1, any]);
        nodes.truncate(nodes.len().saturating_sub(spared));
        if self.chance(80) {
            nodes.extend(&self.attempt.faulty);
        }
        nodes
    }

    fn lie_kinds(&self) -> &'static [&'static str] {
        self.target.chain.engine().lie_kinds()
    }
}
