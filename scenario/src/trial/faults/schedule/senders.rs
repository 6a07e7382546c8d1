//! Moves that lose a message by the round in which its sender is. They need no round in the
//! message, which only its protocol could read.

use std::collections::BTreeMap;

use synod_machine::{PeerId, Wire};
use synod_peer::Message;
use synod_sim::NetOf;

use super::{Position, Progress, Schedule};
use crate::config::{Move, MoveKind};
use crate::trial::faults::Faults;
use crate::trial::{FullPeers, Trial};

/// A move waits for this many rounds for senders that are behind. One that it mutes might never
/// catch up otherwise.
const BEHIND_MAX: u64 = 2;

/// The rounds of the single validators.
#[derive(Debug, Default)]
pub(super) struct Senders {
    /// The rounds of the schedule, by the progress with which they began.
    numbers: BTreeMap<Progress, u64>,
    /// The round that each validator of an ordering protocol has announced last. One step can send
    /// the vote of a round and the proposal of the next, and the announcement lies between them.
    announced: BTreeMap<PeerId, u64>,
}

impl Senders {
    pub(super) fn on_new_round(&mut self, progress: Progress, number: u64) {
        self.numbers.insert(progress, number);
    }

    fn number_of(&self, progress: Progress) -> u64 {
        self.numbers.range(..=progress).next_back().map_or(1, |(_, number)| *number)
    }
}

impl Schedule {
    /// The round of the slowest validator that moves wait for.
    pub(super) fn rear(&self) -> u64 {
        let front = self.round().number;
        let Some(senders) = &self.senders else { return front };
        let slowest = self.progress.values().min().map_or(1, |it| senders.number_of(*it));
        slowest.max(front.saturating_sub(BEHIND_MAX))
    }
}

impl Faults {
    /// A validator has counted a new round, amid the messages of its step.
    pub(in crate::trial) fn on_round_counted(&mut self, net: &NetOf<Trial>, peer: PeerId) {
        if let Some(senders) = &mut self.schedule.senders
            && let Some(node) = net.full_peer(peer)
        {
            senders.announced.insert(peer, Position::of(node.replica()).progress.round);
        }
    }

    /// The nodes that miss a message, if a node sends it now.
    pub(in crate::trial) fn lost_to(
        &self,
        net: &NetOf<Trial>,
        from: PeerId,
        message: &Message,
    ) -> Vec<PeerId> {
        let round = self.sending_round(net, from);
        round.map_or_else(Vec::new, |round| self.deaf_to(net, from, Wire::kind(message), round))
    }

    /// The round in which a node sends now. `None` if no move depends on it.
    fn sending_round(&self, net: &NetOf<Trial>, peer: PeerId) -> Option<u64> {
        let senders = self.schedule.senders.as_ref()?;
        let Position { progress, counts_on, .. } = Position::of(net.full_peer(peer)?.replica());
        Some(if counts_on {
            senders.announced.get(&peer).copied().unwrap_or(progress.round)
        } else if progress > self.schedule.front {
            self.schedule.round().number + 1
        } else {
            senders.number_of(progress)
        })
    }

    /// The nodes that miss a message of this kind, which a node sends in this round.
    fn deaf_to(&self, net: &NetOf<Trial>, from: PeerId, kind: &str, round: u64) -> Vec<PeerId> {
        let schedule = &self.schedule;
        let mut deaf = Vec::new();
        for (index, step) in schedule.moves.iter().enumerate().filter(|(_, it)| it.by_sender) {
            // The schedule learns of a round only after the step that has entered it.
            let is_open =
                schedule.in_force.contains_key(&index) || step.round > schedule.round().number;
            let has_round = (step.round..step.round + step.rounds).contains(&round);
            let has_kind = step.messages.is_empty() || step.messages.iter().any(|it| it == kind);
            if is_open && has_round && has_kind {
                deaf.extend(net.peers().filter(|to| separates(step, from, *to)));
            }
        }
        deaf
    }
}

/// Whether a `deafen`, `mute` or `split` stands between two nodes.
fn separates(step: &Move, from: PeerId, to: PeerId) -> bool {
    let is_hit = |node: PeerId| step.peers.contains(&node.0);
    if step.kind == MoveKind::Split {
        return is_hit(from) != is_hit(to);
    }
    let (own, other) = if step.kind == MoveKind::Mute { (from, to) } else { (to, from) };
    is_hit(own) && (step.others.is_empty() || step.others.contains(&other.0))
}
