//! The workers of nodes. An input that carries transactions passes the node's worker before it
//! waits for the protocol's thread, so other inputs overtake it.

use std::time::Duration;

use synod_machine::Input;

use super::World;
use crate::Experiment;
use crate::net::Action;
use crate::peer_state::DelayedInput;

impl<E: Experiment> World<E> {
    /// Queues an input for the node's worker if it carries transactions, and otherwise for the
    /// protocol's thread.
    pub(super) fn queue_input(&mut self, peer: u32, delayed: DelayedInput<E::Protocol>) {
        let threads = &mut self.net.processors.as_mut().expect("the node has a processor").threads;
        let Some(worker) = &mut threads[peer as usize].worker else {
            return self.queue_for_thread(peer, delayed);
        };
        if let Input::PeerDown(other) = &delayed.input {
            // They would reach the protocol after the end of their connection.
            worker.drop_messages_from(*other);
        }
        let transactions = self.experiment.carried_transactions(&delayed.input);
        if transactions == 0 {
            return self.queue_for_thread(peer, delayed);
        }
        let bytes = match &delayed.input {
            Input::Command(command) => self.experiment.command_bytes(command),
            Input::Message { .. } | Input::PeerDown(_) | Input::PeerUp(_) | Input::Timer(_) => {
                delayed.bytes.map_or(0, u64::from)
            }
        };
        let time = Duration::from_nanos(worker.times.nanos(transactions, bytes));
        worker.waiting.push_back((delayed, time));
        self.wake_worker(peer);
    }

    /// Lets a node's worker begin with its oldest input, unless it is busy or paused.
    pub(super) fn wake_worker(&mut self, peer: u32) {
        if self.net.peer_states[peer as usize].is_paused() {
            return;
        }
        let now = self.net.now;
        if let Some(end) = self.net.processors.as_mut().and_then(|all| all.begin_batch(peer, now)) {
            self.net.schedule(end, peer, Action::WorkerDone(peer));
        }
    }

    /// Passes the input that a worker has finished on to the protocol's thread.
    pub(super) fn finish_batch(&mut self, peer: u32) {
        let worker = self.processors().threads[peer as usize].worker.as_mut();
        if let Some(delayed) = worker.expect("the node has a worker").finish() {
            self.queue_for_thread(peer, delayed);
        }
        self.wake_worker(peer);
    }
}
