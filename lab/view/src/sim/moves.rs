//! Records when the moves of a scenario's schedule begin and end.

use synod_scenario::Trial;
use synod_scenario::config::Move;

use super::{Recorder, millis};
use crate::record::Note;

/// The moves of a run.
pub(super) struct MoveWatch {
    schedule: Vec<Move>,
    /// The number of their beginnings and ends that are recorded.
    recorded: usize,
}

impl MoveWatch {
    pub(super) fn new(schedule: &[Move]) -> Self {
        Self { schedule: schedule.to_vec(), recorded: 0 }
    }
}

impl Recorder {
    /// Records the moves since the last call, each with its own time.
    pub fn note_moves(&self, trial: &Trial) {
        let watch = &mut self.lock().moves;
        for change in &trial.history().moves[watch.recorded..] {
            let played = &watch.schedule[change.index];
            let (number, round) = (change.index + 1, change.round);
            let text = if change.begins {
                format!("Move {number} begins in round {round}: {played}")
            } else {
                format!("Move {number} ends in round {round}.")
            };
            let note = Note::Move { text, nodes: played.peers.clone(), begins: change.begins };
            self.feed.note(millis(change.at), &note);
            watch.recorded += 1;
        }
    }
}
