//! Holds the effects of steps back until a slow disk has synced the writes before them.

use synod_machine::{Effect, Out};

use super::World;
use crate::Experiment;
use crate::disk::{WaitingStep, is_write};

impl<E: Experiment> World<E> {
    /// Releases the effects of a step at once if the step writes nothing and no earlier step waits
    /// for a disk sync. Otherwise the effects wait for a sync, which can cover the writes of many
    /// steps.
    pub(super) fn release_or_sync(&mut self, peer: u32, out: &mut Out<E::Protocol>) {
        let effects: Vec<_> = out.drain().collect();
        let Some(state) = self.net.peer_states.get_mut(peer as usize) else { return };
        let has_waiting_steps =
            state.faults.as_ref().is_some_and(|faults| !faults.outbox.is_empty());
        if effects.is_empty() || (!has_waiting_steps && !effects.iter().any(is_write)) {
            effects.into_iter().for_each(|effect| self.release(peer, effect));
            return;
        }
        let outbox = &mut state.faults_mut().outbox;
        let step = self.net.recorder.as_ref().map_or(0, |recorder| recorder.last_step(peer));
        outbox.push(step, effects);
        if outbox.begin_sync() {
            self.commit_and_sync(peer);
        }
    }

    /// Completes a disk sync: applies all writes that it covers, and then releases the other
    /// effects.
    pub(super) fn finish_sync(&mut self, peer: u32) {
        let Some(faults) = &mut self.net.peer_states[peer as usize].faults else { return };
        let steps = faults.outbox.finish_sync().into_iter();
        let effects = steps.flat_map(|WaitingStep { number, effects }| {
            effects.into_iter().map(move |effect| (number, effect))
        });
        let (writes, synced): (Vec<_>, Vec<_>) = effects.partition(|(_, effect)| is_write(effect));
        let is_paused = faults.is_paused;
        for (_, write) in writes {
            self.release(peer, write);
        }
        if is_paused {
            self.net.peer_states[peer as usize].faults_mut().synced_effects = synced;
        } else {
            self.release_synced(peer, synced);
        }
    }

    /// Releases the effects that waited for the last sync. If later effects wait for another sync,
    /// begins it first.
    pub(super) fn release_synced(&mut self, peer: u32, synced: Vec<(u64, Effect<E::Protocol>)>) {
        if self.net.peer_states[peer as usize].faults_mut().outbox.begin_sync() {
            self.commit_and_sync(peer);
        }
        for (step, effect) in synced {
            if let Some(recorder) = &mut self.net.recorder {
                recorder.set_releasing_step(Some(step));
            }
            self.release(peer, effect);
        }
        if let Some(recorder) = &mut self.net.recorder {
            recorder.set_releasing_step(None);
        }
    }
}
