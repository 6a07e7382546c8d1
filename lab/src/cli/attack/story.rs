//! Prints the steps of an attack while it runs.

use indicatif::ProgressBar;
use synod_attacks::script::TimelineEntry;
use synod_text::escape;

use crate::shell::{Shell, write_line};

/// The output of a running attack: lines that stay, above a progress bar.
pub(super) struct Story {
    shell: Shell,
    pub(super) bar: ProgressBar,
}

impl Story {
    pub(super) const fn new(shell: Shell, bar: ProgressBar) -> Self {
        Self { shell, bar }
    }

    /// Prints a line, unless the user wants JSON.
    pub(super) fn line(&self, text: &str) {
        if !self.shell.json {
            // The attack must go on to restore its network. Printing its result reports the error.
            let _ = self.bar.suspend(|| write_line(&crate::suggestions::complete(text)));
        }
    }

    /// Prints a step with its time.
    pub(super) fn event(&self, event: &TimelineEntry) {
        let seconds = event.at_ms as f64 / 1_000.0;
        self.line(&format!("{seconds:5.1} s  {}", escape::line(&event.what)));
    }

    /// Prints what happens before the attack's clock starts.
    pub(super) fn preparation(&self, what: &str) {
        self.line(&format!("{:9}{}", "", escape::line(what)));
    }
}

impl Drop for Story {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
