//! Follows the validators' rounds, and plays a schedule of moves: the scenario's, or else the
//! random splits of [`Twins`](crate::plan::twins::Twins).

mod senders;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use synod_consensus::adversary::Behaviour;
use synod_consensus::engine::{BlockRoute, ValidatorId};
use synod_consensus::{Command as ReplicaCommand, Replica};
use synod_machine::{PeerId, Time};
use synod_peer::Command;
use synod_sim::{CutId, Direction, NetOf, UnsyncedWrites};

use self::senders::Senders;
use super::Faults;
use crate::ScenarioPlan;
use crate::config::{Move, MoveKind, SCHEDULED};
use crate::history::{MoveChange, RoundStart};
use crate::trial::{Alarm, Context, FullPeers, Trial};

/// Moves that do not repeat end after this many of the engine's timeouts, if no validator has got
/// to a new round or block in that time.
const TIMEOUTS_MAX: u32 = 6;

/// The state of a schedule.
#[derive(Debug)]
pub(super) struct Schedule {
    moves: Vec<Move>,
    /// By the index of the move.
    in_force: BTreeMap<usize, InForce>,
    /// The greatest progress of each validator, and of all of them.
    progress: BTreeMap<PeerId, Progress>,
    front: Progress,
    /// `None` unless a move follows the rounds of senders.
    senders: Option<Senders>,
    /// The last is the current one.
    rounds: Vec<RoundStart>,
    changes: Vec<MoveChange>,
    patience: Duration,
    /// The number of the timer that counts. Earlier ones are ignored.
    timer: u64,
}

#[derive(Debug)]
struct InForce {
    last_round: u64,
    cuts: Vec<CutId>,
}

/// How far a validator is. An engine's round may last for many blocks, or begin again with each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Progress {
    /// 0 for an ordering protocol, whose rounds count on by themselves.
    height: u64,
    round: u64,
}

/// What the schedule reads from a validator's engine.
struct Position {
    progress: Progress,
    /// Whether the engine's rounds are those of the schedule.
    counts_on: bool,
    leader: Option<ValidatorId>,
}

impl Position {
    fn of(replica: &Replica) -> Self {
        let state = replica.engine_state();
        let counts_on =
            state.round.is_some() && replica.chain().about().block_route() == BlockRoute::Derived;
        let progress = Progress {
            height: if counts_on { 0 } else { replica.state().height().0 },
            round: state.round.map_or(0, |round| round.number),
        };
        Self { progress, counts_on, leader: state.leader }
    }
}

impl Schedule {
    pub(super) fn new(plan: &ScenarioPlan) -> Self {
        let timeout = plan.chain.rule().leader_timeout().unwrap_or(plan.chain.block_time());
        Self {
            moves: plan.schedule.clone(),
            in_force: BTreeMap::new(),
            progress: BTreeMap::new(),
            front: Progress::default(),
            senders: plan.schedule.iter().any(|step| step.by_sender).then(Senders::default),
            rounds: vec![RoundStart { number: 1, at: plan.era_start(), leader: None }],
            changes: Vec::new(),
            patience: timeout * TIMEOUTS_MAX,
            timer: 0,
        }
    }

    fn has_moves(&self) -> bool {
        !self.moves.is_empty()
    }

    fn round(&self) -> RoundStart {
        *self.rounds.last().expect("the first round begins with the run")
    }

    /// The moves of a kind that are in force for a node.
    fn in_force_for(&self, peer: PeerId, kind: MoveKind) -> impl Iterator<Item = &Move> {
        let moves = self.in_force.keys().map(|index| &self.moves[*index]);
        moves.filter(move |it| it.kind == kind && it.peers.contains(&peer.0))
    }
}

impl Faults {
    /// The rounds so far.
    pub(in crate::trial) fn rounds(&self) -> &[RoundStart] {
        &self.schedule.rounds
    }

    /// When the scenario's moves began and ended.
    pub(in crate::trial) fn move_changes(&self) -> &[MoveChange] {
        &self.schedule.changes
    }

    /// Begins the moves of the first round.
    pub(in crate::trial) fn begin_schedule(&mut self, context: &mut Context) {
        if self.schedule.senders.is_some() {
            context.net.expect_faults();
        }
        self.enter_rounds(context, 1..=1);
        self.draw_split(context);
        self.restart_schedule_timer(context);
    }

    /// Follows the rounds of a new era. Twins get further splits if it has validators.
    pub(in crate::trial) fn restart_schedule(&mut self, context: &mut Context) {
        self.end_moves(context, |_, _| true);
        let timer = self.schedule.timer + 1;
        self.schedule = Schedule { timer, ..Schedule::new(context.plan) };
        if context.plan.validators().count() > 0 {
            self.begin_schedule(context);
        }
    }

    /// Ends all moves for good.
    pub(super) fn stop_schedule(&mut self, context: &mut Context) {
        self.end_moves(context, |_, _| true);
        self.schedule.moves.clear();
    }

    /// Since when no move has begun or ended, apart from those that come and go for ever. `None`
    /// while a move that does not repeat is in force.
    pub(in crate::trial) fn calm_since(&self, plan: &ScenarioPlan) -> Option<Time> {
        let Schedule { moves, in_force, changes, .. } = &self.schedule;
        if in_force.keys().any(|index| !moves[*index].repeats()) {
            return None;
        }
        let is_single = |step: &Move| !step.repeats() || step.every == Some(1);
        let last = changes.iter().rfind(|change| is_single(&plan.schedule[change.index]));
        Some(last.map_or(plan.era_start(), |change| change.at))
    }

    /// The behaviour of a validator under the moves in force. The last of them counts.
    pub(in crate::trial) fn adversary_of(&self, plan: &ScenarioPlan, peer: PeerId) -> Behaviour {
        let last = self.schedule.in_force_for(peer, MoveKind::Misbehave).last();
        if let Some(name) = last.and_then(|it| it.behaviour.as_ref()) {
            return plan.chain.adversary(name).expect("the scenario was checked");
        }
        let will_misbehave =
            |it: &Move| it.kind == MoveKind::Misbehave && it.peers.contains(&peer.0);
        match self.twins.contains(peer) {
            // Only a validator that starts as an adversary can become another.
            true if plan.schedule.iter().any(will_misbehave) => Behaviour::Other(SCHEDULED),
            true => Behaviour::Honest,
            false => plan.adversaries.get(&peer).copied().unwrap_or_default(),
        }
    }

    /// A node has a new tip, round or leader.
    pub(in crate::trial) fn on_progress(&mut self, context: &mut Context, peer: PeerId) {
        if !self.schedule.has_moves() && !context.recorder.observed().keeps_arrivals {
            return;
        }
        let validators = context.plan.validators();
        if !validators.contains(self.twins.original(peer)) {
            return;
        }
        let Some(node) = context.net.full_peer(peer) else { return };
        let Position { progress, counts_on, leader } = Position::of(node.replica());
        let schedule = &mut self.schedule;
        let own = schedule.progress.entry(peer).or_default();
        let is_news = progress > *own;
        *own = progress.max(*own);

        let current = schedule.round().number;
        let number = if counts_on { progress.round } else { current + 1 };
        if progress > schedule.front {
            schedule.front = progress;
            if number > current {
                if let Some(senders) = &mut schedule.senders {
                    senders.on_new_round(progress, number);
                }
                schedule.rounds.push(RoundStart { number, at: context.net.now(), leader: None });
                self.enter_rounds(context, current + 1..=number);
            }
        }
        // The validators of an ordering protocol start in a round 0, which the schedule lacks.
        let is_in_front = progress == self.schedule.front && number > 0;
        if is_in_front && let Some(leader) = leader {
            self.on_leader(context, validators.node_of(leader).0);
        }
        self.end_expired_moves(context);
        if is_news {
            self.restart_schedule_timer(context);
        }
    }

    /// The timer may ring after the last move.
    pub(in crate::trial) fn on_schedule_timer(&mut self, context: &mut Context, number: u64) {
        if number == self.schedule.timer {
            self.end_moves(context, |step, _| !step.repeats());
            self.draw_split(context);
            self.restart_schedule_timer(context);
        }
    }

    /// Begins the moves that are due in these rounds. Validators can skip all but the last.
    fn enter_rounds(&mut self, context: &mut Context, rounds: RangeInclusive<u64>) {
        for index in 0..self.schedule.moves.len() {
            let Move { round: first, every, leader, .. } = self.schedule.moves[index];
            let Some(passed) = rounds.end().checked_sub(first) else { continue };
            let latest = every.map_or(first, |every| rounds.end() - passed % every);
            if leader.is_none() && rounds.contains(&latest) {
                self.begin_move(context, index, latest);
            }
        }
    }

    /// Begins the moves that wait for this leader, if it is the first that the round has.
    fn on_leader(&mut self, context: &mut Context, leader: u32) {
        let Some(round) = self.schedule.rounds.last_mut().filter(|it| it.leader.is_none()) else {
            return;
        };
        round.leader = Some(leader);
        let number = round.number;
        for index in 0..self.schedule.moves.len() {
            let step = &self.schedule.moves[index];
            if step.leader == Some(leader) && step.round <= number {
                self.begin_move(context, index, number);
            }
        }
    }

    /// Ends the moves whose rounds are over. Those that have just begun again go on without a gap.
    fn end_expired_moves(&mut self, context: &mut Context) {
        let round = self.schedule.round().number;
        let rear = self.schedule.rear();
        self.end_moves(context, |step, last| last < if step.by_sender { rear } else { round });
        self.draw_split(context);
    }

    /// Lets twins without a written schedule have their next split, if the last one has ended.
    fn draw_split(&mut self, context: &mut Context) {
        if !context.plan.schedule.is_empty() || !self.schedule.in_force.is_empty() {
            return;
        }
        let round = self.schedule.round().number;
        if let Some(split) = self.twins.draw_split(context.net.len() as u32, round) {
            self.schedule.moves = vec![split];
            self.begin_move(context, 0, round);
        }
    }

    fn restart_schedule_timer(&mut self, context: &mut Context) {
        let schedule = &mut self.schedule;
        schedule.timer += 1;
        if schedule.in_force.keys().any(|index| !schedule.moves[*index].repeats()) {
            context
                .net
                .alarm(context.net.now() + schedule.patience, Alarm::Schedule(schedule.timer));
        }
    }

    fn begin_move(&mut self, context: &mut Context, index: usize, first_round: u64) {
        let last_round = first_round.saturating_add(self.schedule.moves[index].rounds - 1);
        if let Some(in_force) = self.schedule.in_force.get_mut(&index) {
            in_force.last_round = last_round;
            return;
        }
        let step = self.schedule.moves[index].clone();
        let peers = Vec::from_iter(step.peers.iter().copied().map(PeerId));
        self.note_change(context, index, true);
        if step.kind == MoveKind::Restart {
            return peers.iter().for_each(|peer| self.restart(context, *peer));
        }
        let before =
            Vec::from_iter(peers.iter().map(|peer| self.adversary_of(context.plan, *peer)));
        self.schedule.in_force.insert(index, InForce { last_round, cuts: cut(context.net, &step) });
        match step.kind {
            MoveKind::Crash => self.crash(context, &peers, UnsyncedWrites::Lost),
            MoveKind::Delay => change_delays(context.net, &step, Duration::saturating_add),
            MoveKind::Misbehave => self.change_behaviours(context, &peers, &before),
            MoveKind::Deafen
            | MoveKind::Lie
            | MoveKind::Mute
            | MoveKind::Restart
            | MoveKind::Split => {}
        }
    }

    /// Ends the moves in force for which `is_over` holds, given a move and its last round.
    fn end_moves(&mut self, context: &mut Context, is_over: impl Fn(&Move, u64) -> bool) {
        let Schedule { moves, in_force, .. } = &self.schedule;
        let over = in_force.iter().filter(|(index, it)| is_over(&moves[**index], it.last_round));
        for index in Vec::from_iter(over.map(|(index, _)| *index)) {
            self.end_move(context, index);
        }
    }

    fn end_move(&mut self, context: &mut Context, index: usize) {
        let step = self.schedule.moves[index].clone();
        let mut peers = Vec::from_iter(step.peers.iter().copied().map(PeerId));
        let before =
            Vec::from_iter(peers.iter().map(|peer| self.adversary_of(context.plan, *peer)));
        let ended = self.schedule.in_force.remove(&index).expect("the move is in force");
        ended.cuts.into_iter().for_each(|cut| context.net.heal(cut));
        self.note_change(context, index, false);
        match step.kind {
            MoveKind::Crash => {
                peers.retain(|it| self.schedule.in_force_for(*it, step.kind).next().is_none());
                self.start(context.net, &peers);
            }
            MoveKind::Delay => change_delays(context.net, &step, Duration::saturating_sub),
            MoveKind::Misbehave => self.change_behaviours(context, &peers, &before),
            MoveKind::Deafen
            | MoveKind::Lie
            | MoveKind::Mute
            | MoveKind::Restart
            | MoveKind::Split => {}
        }
    }

    fn note_change(&mut self, context: &Context, index: usize, begins: bool) {
        if !context.plan.schedule.is_empty() {
            let round = self.schedule.round().number;
            self.schedule.changes.push(MoveChange { at: context.net.now(), round, index, begins });
        }
    }

    fn restart(&mut self, context: &mut Context, peer: PeerId) {
        if context.net.is_up(peer) {
            self.stop_peer(context, peer, UnsyncedWrites::Lost);
            self.starts.schedule(context.net, context.net.now(), peer);
        }
    }

    /// Tells validators their behaviours, if these differ from those `before`. One that is down
    /// gets its own when it starts.
    fn change_behaviours(&mut self, context: &mut Context, peers: &[PeerId], before: &[Behaviour]) {
        for (&peer, &before) in peers.iter().zip(before) {
            let behaviour = self.adversary_of(context.plan, peer);
            if behaviour == before || !context.net.is_up(peer) {
                continue;
            }
            // The engine of a silent plugin has missed its events, and cannot go on from there.
            if before == Behaviour::Other("silent") {
                self.restart(context, peer);
            } else {
                context.net.command(
                    context.net.now(),
                    peer,
                    Command::Replica(ReplicaCommand::Misbehave(behaviour)),
                );
            }
        }
    }
}

/// Makes the cuts of a move, if it loses messages.
fn cut(net: &mut NetOf<Trial>, step: &Move) -> Vec<CutId> {
    if step.by_sender {
        return Vec::new();
    }
    let peers = step.peers.iter().copied().map(PeerId);
    let direction = match step.kind {
        MoveKind::Deafen => Direction::In,
        MoveKind::Mute => Direction::Out,
        MoveKind::Split => return vec![net.cut(&Vec::from_iter(peers), Direction::Both, None)],
        MoveKind::Crash
        | MoveKind::Delay
        | MoveKind::Lie
        | MoveKind::Misbehave
        | MoveKind::Restart => {
            return Vec::new();
        }
    };
    let others = others_of(net, step);
    // Observers see only the cuts of whole nodes.
    let is_whole = step.others.is_empty() && step.messages.is_empty();
    let cut = |peer| match is_whole {
        true => net.cut(&[peer], direction, None),
        false => net.cut_messages(peer, &others, direction, &step.messages),
    };
    peers.map(cut).collect()
}

/// Adds the delay of a move to the links of its nodes, or takes it away again.
fn change_delays(net: &mut NetOf<Trial>, step: &Move, change: fn(Duration, Duration) -> Duration) {
    let others = others_of(net, step);
    let delay = step.delay.unwrap_or_default().duration();
    for peer in step.peers.iter().copied().map(PeerId) {
        net.shape(peer, |shapes| {
            for other in others.iter().filter(|other| **other != peer) {
                let mut link = shapes.links.remove(other).unwrap_or(shapes.default);
                link.delay = change(link.delay, delay);
                if link != shapes.default {
                    shapes.links.insert(*other, link);
                }
            }
        });
    }
}

fn others_of(net: &NetOf<Trial>, step: &Move) -> Vec<PeerId> {
    match step.others.is_empty() {
        true => net.peers().collect(),
        false => step.others.iter().copied().map(PeerId).collect(),
    }
}
