//! Draws the faults of a seed from a [`Model`].

use synod_machine::Rng;

use super::{Failures, Links, Model};
use crate::classic::Classic;
use crate::faults::{Delay, Episode, Faults, When};
use crate::process::{Id, ms};

impl Model {
    /// Random faults that the model allows.
    pub(crate) fn draw(&self, nodes: usize, classic: &Classic, rng: &mut Rng) -> Faults {
        let mut faults = Faults::none(self);
        let is_timed = self.is_synchronous();
        let least = 2 + rng.below(9);
        let spread = if is_timed { 20 - least } else { [5, 50, 200][rng.below(3) as usize] };
        faults.delay = Delay { min: ms(least), max: ms(least + rng.below(spread + 1)) };
        let some = |from: usize, most: usize, rng: &mut Rng| {
            let mut chosen: Vec<Id> = (from..nodes).collect();
            rng.shuffle(&mut chosen);
            // The last node is often special: the highest, or the tail.
            let favours_last = rng.below(2) == 0;
            chosen.sort_by_key(|node| favours_last && *node != nodes - 1);
            // Mostly as many as are allowed.
            chosen.truncate(most.min(rng.below(2 * most as u64 + 1) as usize));
            chosen
        };
        let episode = |nodes: Vec<Id>, ends: bool, rng: &mut Rng| {
            let at = When::At(ms(1 + rng.below(self.busy.as_millis() as u64)));
            let begins = rng
                .pick(classic.moments)
                .copied()
                .filter(|_| rng.below(2) == 0)
                .map_or(at, When::Moment);
            let longest = [10, 100, 1_000][rng.below(3) as usize];
            Episode { nodes, begins, lasts: ends.then(|| ms(1 + rng.below(longest))) }
        };
        match self.failures {
            Failures::Lie(most) => {
                faults.traitors = some(self.spared, most.of(nodes - self.spared), rng)
            }
            Failures::None => {}
            Failures::Recover(most) | Failures::Stop(most) => {
                let returns = matches!(self.failures, Failures::Recover(_));
                let crashed = some(self.spared, most.of(nodes - self.spared), rng);
                let crash = |node| {
                    let ends = returns && (classic.promises_progress || rng.below(8) > 0);
                    episode(vec![node], ends, rng)
                };
                faults.crashes = crashed.into_iter().map(crash).collect();
            }
        }
        if !is_timed {
            faults.pauses =
                some(0, 2, rng).into_iter().map(|node| episode(vec![node], true, rng)).collect();
        }
        if self.links == Links::Lossy {
            faults.loss = [0.0, 0.05, 0.2][rng.below(3) as usize];
            let side = some(0, nodes / 2, rng);
            faults.partitions.extend((!side.is_empty()).then(|| episode(side, true, rng)));
        }
        faults
    }
}
