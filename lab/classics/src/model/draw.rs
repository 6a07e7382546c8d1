//! Draws the faults of a seed from a [`Model`]. The order of the draws decides which run a seed
//! gives, so it must stay.

use std::ops::Range;
use std::time::Duration;

use synod_machine::Rng;

use super::{DELAY_MAX, DELAY_MIN, Failures, Links, Model};
use crate::classic::Classic;
use crate::faults::{Delay, Episode, Faults, When};
use crate::process::{Id, ms};
use crate::setup::Setup;

impl Model {
    /// Random faults that the model allows.
    pub(crate) fn draw(&self, nodes: usize, classic: &Classic, rng: &mut Rng) -> Faults {
        let mut faults = Faults::none(self);
        faults.delay = self.draw_delay(rng);

        let fallible = self.spared..nodes;
        match self.failures {
            Failures::Lie(tolerated) => {
                faults.traitors = draw_nodes(fallible, tolerated.of(nodes - self.spared), rng);
            }
            Failures::None => {}
            Failures::Recover(tolerated) => {
                for node in draw_nodes(fallible, tolerated.of(nodes - self.spared), rng) {
                    // A claim about safety alone also covers a node that stays away.
                    let returns = classic.promises_progress || rng.below(8) > 0;
                    let end = if returns { End::Random } else { End::Never };
                    faults.crashes.push(self.draw_episode(vec![node], end, classic, rng));
                }
            }
            Failures::Stop(tolerated) => {
                for node in draw_nodes(fallible, tolerated.of(nodes - self.spared), rng) {
                    faults.crashes.push(self.draw_episode(vec![node], End::Never, classic, rng));
                }
            }
        }

        if !self.is_synchronous() {
            for node in draw_nodes(0..nodes, PAUSES_MAX, rng) {
                faults.pauses.push(self.draw_episode(vec![node], End::Random, classic, rng));
            }
        }
        if self.links == Links::Lossy {
            faults.loss = one_of([0.0, 0.05, 0.2], rng);
            let cut_off = draw_nodes(0..nodes, nodes / 2, rng);
            if !cut_off.is_empty() {
                faults.partitions.push(self.draw_episode(cut_off, End::Random, classic, rng));
            }
        }
        faults
    }

    fn draw_delay(&self, rng: &mut Rng) -> Delay {
        let min = DELAY_MIN + ms(rng.below(9));
        let spread_ms_max = if self.is_synchronous() {
            (DELAY_MAX - min).as_millis() as u64
        } else {
            one_of([5, 50, 200], rng)
        };
        Delay { min, max: min + ms(rng.below(spread_ms_max + 1)) }
    }

    /// A fault of these nodes. If the classic has moments, half of the faults begin at one.
    fn draw_episode(&self, nodes: Vec<Id>, end: End, classic: &Classic, rng: &mut Rng) -> Episode {
        let time = ms(1 + rng.below(self.fault_window.as_millis() as u64));
        let begins = match rng.pick(classic.moments) {
            Some(moment) if rng.below(2) == 0 => When::Moment(moment),
            Some(_) | None => When::At(time),
        };
        let length_ms_max = one_of([10, 100, 1_000], rng);
        let lasts = match end {
            End::Never => None,
            End::Random => Some(ms(1 + rng.below(length_ms_max))),
        };
        Episode { nodes, begins, lasts }
    }
}

/// The worst faults for quorums, as options: so many of the replicas take the writes while the
/// others are cut off, and at some time the first pause and the others return.
pub(crate) fn two_sides(
    setup: &Setup,
    replicas: Range<Id>,
    writers: usize,
    change: Duration,
    rng: &mut Rng,
) -> String {
    let mut replicas: Vec<Id> = replicas.collect();
    rng.shuffle(&mut replicas);
    let (first, others) = replicas.split_at(writers);
    let [first, others] = [first, others].map(|side| setup.names(side.iter().copied(), ","));
    let change_ms = change.as_millis();
    let pause = format!("--pause {first}@{change_ms}ms+500ms");
    if others.is_empty() {
        pause
    } else {
        format!("--partition {others}@0ms+{change_ms}ms {pause}")
    }
}

/// The maximum number of nodes that pause in a run.
const PAUSES_MAX: usize = 2;

/// When a random fault ends.
#[derive(Clone, Copy)]
enum End {
    Never,
    Random,
}

/// Up to `count_max` of the candidates, and in more than half of the draws that many.
fn draw_nodes(candidates: Range<Id>, count_max: usize, rng: &mut Rng) -> Vec<Id> {
    let last = candidates.end - 1;
    let mut nodes: Vec<Id> = candidates.collect();
    rng.shuffle(&mut nodes);
    // The last node is often special: the highest, or the tail. Half of the draws put it first.
    if rng.below(2) == 0 {
        nodes.sort_by_key(|&node| node != last);
    }
    let count = rng.below(2 * count_max as u64 + 1) as usize;
    nodes.truncate(count.min(count_max));
    nodes
}

fn one_of<T: Copy>(choices: [T; 3], rng: &mut Rng) -> T {
    *rng.pick(&choices).expect("there are three choices")
}
