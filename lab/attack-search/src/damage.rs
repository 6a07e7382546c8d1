//! The search for the worst latency, throughput or fairness.
//!
//! The best of many noisy runs looks better than it is. So three sets of seeds are kept apart: each
//! try has its own, a few others choose among the best tries and shrink the winner, and fresh ones
//! give all figures that are reported.

use std::ops::ControlFlow;

use synod_scenario::config::{Move, MoveKind};
use synod_scenario::stats;

use crate::attempt::Attempt;
use crate::draw::Draw;
use crate::findings::SIGNIFICANCE;
use crate::run::{Length, Run};
use crate::runner::{Runner, Stage, Stopped};
use crate::safety::{self, Found, SHRINK_RUNS_MAX};
use crate::target::{Habits, Target};
use crate::{Attack, Estimate, Findings, Goal, Rival, explain};

/// How many of the best tries are run again, and how many of the best crashes and adversaries.
const FINALISTS: usize = 12;
const RIVAL_FINALISTS: usize = 3;
const CHOICE_SEEDS: u64 = 4;
const FRESH_SEEDS: u64 = 20;
/// Shrinking may give up this share of the damage.
const SHRINK_LOSS_MAX: f64 = 0.04;
/// Less damage than this share of the figure is not worth a report.
const DAMAGE_MIN: f64 = 0.03;
/// A share of few blocks is mostly chance, so tries count as if they had this many fair ones more.
const FAIR_BLOCKS: f64 = 4.0;
/// The known faults are tried with at most this many rows of neighbouring validators.
const ROWS_MAX: u32 = 4;

pub(crate) fn search(
    runner: &mut Runner<'_>,
    habits: &Habits,
    findings: &mut Findings,
) -> Result<(), Stopped> {
    let judge = Judge { target: runner.target, habits };
    let mut contest = Contest::default();
    let result = contest.run(runner, judge, findings);
    if result.is_err() {
        // The search was stopped, and the attack is not confirmed.
        let best = contest.winner.as_ref().or(contest.best()).filter(|it| it.damage > 0.0);
        findings.attack = best.map(|it| judge.attack(it, &habits.run, &it.found.run));
    }
    if let Some(found) = runner.failed.take() {
        found.keep_if_worse(&mut contest.failed);
    }
    findings.violation = contest.failed.as_ref().map(|it| safety::violation(runner.target, it));
    result?;
    match contest.failed {
        Some(found) => safety::shrink_violation(runner, found, Length::Whole, findings),
        None => Ok(()),
    }
}

/// Reads the goal's figure from runs.
#[derive(Clone, Copy)]
struct Judge<'a> {
    target: &'a Target,
    habits: &'a Habits,
}

/// An attempt with the damage that it does.
#[derive(Clone)]
struct Entry {
    found: Found,
    damage: f64,
    moves_drawn: usize,
    is_shrunk: bool,
}

/// The best attempts so far, each list with the best first.
#[derive(Default)]
struct Contest {
    crashes: Vec<Entry>,
    written: Vec<Entry>,
    drawn: Vec<Entry>,
    winner: Option<Entry>,
    /// The worst run that is not sound.
    failed: Option<Found>,
}

impl Contest {
    fn run(
        &mut self,
        runner: &mut Runner<'_>,
        judge: Judge<'_>,
        findings: &mut Findings,
    ) -> Result<(), Stopped> {
        let Judge { target, habits } = judge;
        let known = known_faults(target);
        runner.begin(Stage::Measuring, Some(known.len() as u64));
        let mut attempts = known.into_iter().map(|it| (it, habits.run.seed));
        runner.each(&mut attempts, Length::Whole, &mut |attempt, run, best| {
            self.enter(judge, Found { attempt, run, number: 0 }, best)
        })?;

        runner.begin(Stage::Searching, Some(target.tries));
        let mut attempts = (0..target.tries).map(|number| {
            (Draw::new(target, habits, number).for_damage(), target.seed_of("try", number))
        });
        runner.each(&mut attempts, Length::Whole, &mut |attempt, run, best| {
            findings.count_try(&run);
            self.enter(judge, Found { attempt, run, number: findings.tries }, best)
        })?;

        runner.begin(Stage::Shrinking, None);
        for list in [&mut self.crashes, &mut self.written, &mut self.drawn] {
            for entry in list.iter_mut() {
                (entry.damage, entry.found.run) = judge.rate(runner, &entry.found.attempt)?;
            }
            list.sort_by(|one, other| other.damage.total_cmp(&one.damage));
        }
        let Some(best) = self.best().cloned() else { return Ok(()) };
        shrink(runner, judge, self.winner.insert(best))?;
        self.confirm(runner, judge, findings)
    }

    /// Takes a run into its list, if it is among the best.
    fn enter(&mut self, judge: Judge<'_>, found: Found, best: &mut Option<f64>) -> ControlFlow<()> {
        if !found.run.is_sound() {
            found.keep_if_worse(&mut self.failed);
            return ControlFlow::Continue(());
        }
        let (list, length) = match found.attempt.moves[0].kind {
            _ if found.number > 0 => (&mut self.drawn, FINALISTS),
            MoveKind::Crash => (&mut self.crashes, RIVAL_FINALISTS),
            _ => (&mut self.written, RIVAL_FINALISTS),
        };
        let damage = judge.damage(&found.attempt, &found.run);
        let place = list.partition_point(|entry| entry.damage >= damage);
        if !list.iter().any(|entry| entry.found.attempt == found.attempt) {
            let moves_drawn = found.attempt.moves.len();
            list.insert(place, Entry { found, damage, moves_drawn, is_shrunk: false });
            list.truncate(length);
        }
        let leading = self.best().filter(|it| judge.has_value(&it.found.run));
        *best = leading.map(|it| judge.value(&it.found.attempt, &it.found.run));
        ControlFlow::Continue(())
    }

    /// Of equally good entries, a known fault is the best.
    fn best(&self) -> Option<&Entry> {
        let firsts = [&self.drawn, &self.written, &self.crashes].map(|list| list.first());
        firsts.into_iter().flatten().max_by(|one, other| one.damage.total_cmp(&other.damage))
    }

    /// Measures the winner, its rivals and the network without an attack on the same fresh seeds.
    fn confirm(
        &self,
        runner: &mut Runner<'_>,
        judge: Judge<'_>,
        findings: &mut Findings,
    ) -> Result<(), Stopped> {
        let Some(mut entry) = self.winner.clone() else { return Ok(()) };
        runner.begin(Stage::Confirming, None);
        let (mut sample, mut without) = judge.sample_needed_moves(runner, &entry.found.attempt)?;
        let rivals = [(&self.crashes, &mut findings.crash), (&self.written, &mut findings.written)];
        for (list, rival) in rivals {
            let Some(worst) = list.first() else { continue };
            let known = judge.sample(runner, worst.found.attempt.clone())?;
            *rival = known.estimate().map(|estimate| Rival {
                name: known.attempt.moves[0].behaviour.clone().unwrap_or("crash".to_owned()),
                faulty: known.attempt.faulty.clone(),
                estimate,
            });
            // Shrinking, or chance, may have put the winner just behind a rival.
            if known.damage > sample.damage {
                entry = worst.clone();
                sample = known;
                without.clear();
            }
        }
        entry.found.attempt = sample.attempt.clone();
        entry.is_shrunk = true;
        let idle = judge.sample(runner, Attempt { moves: Vec::new(), ..sample.attempt.clone() })?;
        findings.baseline = idle.estimate();
        let Some((confirmed, baseline)) = sample.estimate().zip(findings.baseline) else {
            return Ok(());
        };
        let pairs = sample.pairs_with(&idle);
        let differences = Vec::from_iter(
            pairs.iter().map(|&(own, usual)| sample.values[own] - idle.values[usual]),
        );
        let damage = judge.sign() * (confirmed.mean - baseline.mean);
        if damage <= DAMAGE_MIN * baseline.mean || stats::paired(&differences) > SIGNIFICANCE {
            return Ok(());
        }

        // The scenario gets the seed of a typical run.
        let distance = |index: usize| (sample.values[index] - confirmed.mean).abs();
        let typical =
            pairs.iter().min_by(|one, other| distance(one.0).total_cmp(&distance(other.0)));
        let &(own, usual) = typical.expect("a significant difference has pairs");
        let mut attack = judge.attack(&entry, &idle.runs[usual], &sample.runs[own]);
        attack.confirmed = Some(confirmed);
        for (index, fewer) in without.iter().enumerate() {
            if let Some(estimate) = fewer.estimate() {
                attack.effects.push(explain::without_move(judge.target.goal, index, estimate.mean));
            }
        }
        findings.attack = Some(attack);
        Ok(())
    }
}

/// Those runs of an attempt on the fresh seeds that [have a value](Judge::has_value).
struct Sample {
    attempt: Attempt,
    runs: Vec<Run>,
    /// The goal's figure in each.
    values: Vec<f64>,
    /// The mean over all seeds. A run without a value does none.
    damage: f64,
}

impl Sample {
    /// `None` if too few runs have a value.
    fn estimate(&self) -> Option<Estimate> {
        (self.values.len() >= 2).then(|| Estimate::of_mean(&self.values))
    }

    /// For each seed that both samples have, the index of its run in this one and in the other.
    fn pairs_with(&self, other: &Self) -> Vec<(usize, usize)> {
        let index_of = |seed: u64| other.runs.iter().position(|run| run.seed == seed);
        let runs = self.runs.iter().enumerate();
        runs.filter_map(|(own, run)| index_of(run.seed).map(|index| (own, index))).collect()
    }
}

/// Removes moves and makes them plainer, as long as nearly all of the damage remains.
fn shrink(runner: &mut Runner<'_>, judge: Judge<'_>, entry: &mut Entry) -> Result<(), Stopped> {
    let mut damage_min = nearly(entry.damage);
    'smaller: loop {
        let current = &entry.found.attempt;
        let count = current.moves.len();
        let fewer = (0..count).filter(|_| count > 1).map(|index| current.without_move(index));
        for attempt in Vec::from_iter(fewer.chain(current.plainer())) {
            if runner.done() >= SHRINK_RUNS_MAX || !runner.is_valid(&attempt) {
                continue;
            }
            let (damage, run) = judge.rate(runner, &attempt)?;
            if damage >= damage_min {
                damage_min = damage_min.max(nearly(damage));
                entry.damage = damage;
                entry.found.attempt = attempt;
                entry.found.run = run;
                continue 'smaller;
            }
        }
        entry.is_shrunk = true;
        return Ok(());
    }
}

/// The least damage that counts as much as this.
fn nearly(damage: f64) -> f64 {
    damage - SHRINK_LOSS_MAX * damage.abs()
}

/// Lasting crashes, and each written adversary. The faulty validators follow each other, or are
/// spread among the others.
fn known_faults(target: &Target) -> Vec<Attempt> {
    let count = target.validators;
    let row = |first| target.faulty_among((0..count).map(|it| (first + it) % count));
    let mut groups = Vec::from_iter((0..count.min(ROWS_MAX)).map(row));
    let gap = count / target.faulty_count();
    let mut spread = Vec::from_iter(0..count);
    spread.sort_by_key(|validator| validator % gap);
    groups.push(target.faulty_among(spread.into_iter()));
    groups.sort();
    groups.dedup();
    let mut all = Vec::new();
    for faulty in groups {
        for behaviour in [None].into_iter().chain(target.adversaries.iter().map(Some)) {
            let kind = if behaviour.is_some() { MoveKind::Misbehave } else { MoveKind::Crash };
            let mut step = Move::new(kind, faulty.clone());
            step.behaviour = behaviour.map(ToString::to_string);
            step.every = Some(1);
            all.push(Attempt { faulty: faulty.clone(), has_twins: false, moves: vec![step] });
        }
    }
    all
}

impl Judge<'_> {
    /// Whether a run measures the goal's figure. Nobody has a share of no blocks.
    fn has_value(self, run: &Run) -> bool {
        run.is_sound() && (self.target.goal != Goal::Fairness || run.has_blocks())
    }

    /// The goal's figure.
    fn value(self, attempt: &Attempt, run: &Run) -> f64 {
        self.value_with(0.0, attempt, run)
    }

    /// How much worse the figure is than without faults.
    fn damage(self, attempt: &Attempt, run: &Run) -> f64 {
        let usual = self.value(attempt, &self.habits.run);
        self.sign() * (self.value_with(FAIR_BLOCKS, attempt, run) - usual)
    }

    fn value_with(self, fair_blocks: f64, attempt: &Attempt, run: &Run) -> f64 {
        let faulty = &attempt.faulty;
        match self.target.goal {
            Goal::Fairness => {
                let fair = 1.0 - faulty.len() as f64 / f64::from(self.target.validators);
                let usual = self.habits.run.share_without(faulty, 0.0, fair);
                run.share_without(faulty, fair_blocks, usual)
            }
            Goal::Latency => run.latency,
            Goal::Liveness | Goal::Safety => unreachable!("a property is no matter of degree"),
            Goal::Throughput => run.throughput,
        }
    }

    /// 1 if the attacker wants a high figure, and otherwise −1.
    fn sign(self) -> f64 {
        if self.target.goal == Goal::Latency { 1.0 } else { -1.0 }
    }

    /// The mean damage on the seeds that choose, and the first of their runs that has a value. A
    /// run without one does no damage.
    fn rate(self, runner: &mut Runner<'_>, attempt: &Attempt) -> Result<(f64, Run), Stopped> {
        let seeds = self.target.seeds("choice", CHOICE_SEEDS);
        let mut runs = runner.repeat(attempt, &seeds, Length::Whole)?;
        let measured = runs.iter().filter(|run| self.has_value(run));
        let sum: f64 = measured.map(|run| self.damage(attempt, run)).sum();
        let first = runs.iter().position(|run| self.has_value(run)).unwrap_or(0);
        Ok((sum / CHOICE_SEEDS as f64, runs.swap_remove(first)))
    }

    fn sample(self, runner: &mut Runner<'_>, attempt: Attempt) -> Result<Sample, Stopped> {
        let mut runs =
            runner.repeat(&attempt, &self.target.seeds("fresh", FRESH_SEEDS), Length::Whole)?;
        runs.retain(|run| self.has_value(run));
        let values = runs.iter().map(|run| self.value(&attempt, run)).collect();
        let sum: f64 = runs.iter().map(|run| self.damage(&attempt, run)).sum();
        Ok(Sample { attempt, runs, values, damage: sum / FRESH_SEEDS as f64 })
    }

    /// Samples an attempt, and the same without each of its moves. A move that only the few seeds
    /// of shrinking have needed is dropped first.
    fn sample_needed_moves(
        self,
        runner: &mut Runner<'_>,
        attempt: &Attempt,
    ) -> Result<(Sample, Vec<Sample>), Stopped> {
        let mut sample = self.sample(runner, attempt.clone())?;
        loop {
            let count = sample.attempt.moves.len();
            let mut without = Vec::new();
            for index in (0..count).filter(|_| count > 1) {
                without.push(self.sample(runner, sample.attempt.without_move(index))?);
            }
            match without.iter().position(|it| it.damage >= nearly(sample.damage)) {
                Some(index) => sample = without.swap_remove(index),
                None => return Ok((sample, without)),
            }
        }
    }

    /// The attack of an entry, told by one of its runs and one without it.
    fn attack(self, entry: &Entry, usual: &Run, run: &Run) -> Attack {
        let attempt = &entry.found.attempt;
        let mut scenario = attempt.scenario(&self.target.network, run.seed);
        scenario.about = explain::summary(self.target);
        Attack {
            scenario,
            found_at: entry.found.number,
            faulty: attempt.faulty.clone(),
            is_tolerated: self.target.tolerates(&attempt.faulty),
            cast: explain::cast(self.target, attempt),
            moves: explain::moves(attempt, run),
            moves_drawn: entry.moves_drawn,
            effects: explain::damage(self.target, attempt, usual, run),
            value: self.value(attempt, run),
            confirmed: None,
            is_shrunk: entry.is_shrunk,
            diagnosis: None,
        }
    }
}
