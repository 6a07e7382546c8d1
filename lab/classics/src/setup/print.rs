//! Writes a run as the options that repeat it.

use synod_text::duration::DurationForm::Argument;

use super::Setup;
use crate::faults::{Arrival, Delay, Episode, When};
use crate::process::Id;

impl Setup {
    /// The options that give this run.
    pub fn options(&self) -> String {
        let mut options = vec![format!("--seed {} --nodes {}", self.seed, self.nodes)];
        for (name, value) in &self.params {
            options.push(format!("--set {name}={value}"));
        }
        options.extend(self.fault_options());
        options.join(" ")
    }

    /// An item of `--arrivals`.
    pub(crate) fn arrival_text(&self, arrival: &Arrival) -> String {
        let link = self.names([arrival.from, arrival.to], ":");
        match &arrival.kind {
            Some(kind) => format!("{link}:{kind}"),
            None => link,
        }
    }

    fn fault_options(&self) -> Vec<String> {
        let faults = &self.faults;
        let calm = Self::calm(self.classic, self.seed).faults;
        let mut options = Vec::new();
        for (kind, episode) in faults.episodes() {
            options.push(format!("--{} {}", kind.option(), self.episode_text(episode)));
        }
        if !faults.omitters.is_empty() {
            options.push(format!("--omit {}", self.nodes_text(&faults.omitters)));
        }
        if !faults.traitors.is_empty() {
            options.push(format!("--byzantine {}", self.nodes_text(&faults.traitors)));
        }
        if faults.loss > 0.0 {
            options.push(format!("--loss {}", faults.loss));
        }
        if faults.drift != calm.drift {
            options.push(format!("--drift {}", faults.drift));
        }
        if faults.reorder != calm.reorder {
            options.push("--reorder".to_owned());
        }
        if !faults.arrivals.is_empty() {
            let arrivals: Vec<String> =
                faults.arrivals.iter().map(|arrival| self.arrival_text(arrival)).collect();
            options.push(format!("--arrivals {}", arrivals.join(",")));
        }
        if faults.amnesia {
            options.push("--wipe".to_owned());
        }
        // Options without any fault would bring back those of the run that is shown by default.
        let needs_an_option = *faults == calm && !self.classic.shown.is_empty();
        if faults.delay != calm.delay || needs_an_option {
            let Delay { min, max } = faults.delay;
            options.push(format!("--delay {}..{}", Argument.format(min), Argument.format(max)));
        }
        options
    }

    fn episode_text(&self, episode: &Episode) -> String {
        let begins = match episode.begins {
            When::At(time) => Argument.format(time),
            When::Moment(moment) => moment.to_owned(),
        };
        let lasts = episode.lasts.map_or("forever".to_owned(), |lasts| Argument.format(lasts));
        format!("{}@{begins}+{lasts}", self.nodes_text(&episode.nodes))
    }

    fn nodes_text(&self, nodes: &[Id]) -> String {
        self.names(nodes.iter().copied(), ",")
    }
}
