//! Writes a run as the options that repeat it.

use synod_experiment::duration::DurationForm::Argument;

use super::Setup;
use crate::faults::{Arrival, Episode, When};

impl Setup {
    /// The options that give this run.
    pub fn options(&self) -> String {
        let faults = &self.faults;
        let calm = Self::calm(self.classic, self.seed).faults;
        let mut options = vec![format!("--seed {} --nodes {}", self.seed, self.nodes)];
        options.extend(self.params.iter().map(|(name, value)| format!("--set {name}={value}")));
        for (name, episodes) in [
            ("crash", &faults.crashes),
            ("pause", &faults.pauses),
            ("partition", &faults.partitions),
        ] {
            options.extend(
                episodes.iter().map(|episode| format!("--{name} {}", self.episode_text(episode))),
            );
        }
        for (name, nodes) in [("omit", &faults.omitters), ("traitors", &faults.traitors)] {
            options.extend(
                (!nodes.is_empty())
                    .then(|| format!("--{name} {}", self.names(nodes.iter().copied(), ","))),
            );
        }
        options.extend((faults.loss > 0.0).then(|| format!("--loss {}", faults.loss)));
        options.extend((faults.drift != calm.drift).then(|| format!("--drift {}", faults.drift)));
        options.extend((faults.reorder != calm.reorder).then(|| "--reorder".to_owned()));
        if !faults.arrivals.is_empty() {
            let arrivals = faults.arrivals.iter().map(|arrival| self.arrival_text(arrival));
            options.push(format!("--arrivals {}", arrivals.collect::<Vec<_>>().join(",")));
        }
        options.extend(faults.amnesia.then(|| "--amnesia".to_owned()));
        // Without any fault, the options would bring back those of the run that is shown by
        // default.
        if faults.delay != calm.delay || (*faults == calm && !self.classic.shown.is_empty()) {
            options.push(format!(
                "--delay {}..{}",
                Argument.format(faults.delay.min),
                Argument.format(faults.delay.max)
            ));
        }
        options.join(" ")
    }

    fn episode_text(&self, Episode { nodes, begins, lasts }: &Episode) -> String {
        let begins = match begins {
            When::At(at) => Argument.format(*at),
            When::Moment(moment) => (*moment).to_owned(),
        };
        let lasts = lasts.map_or("forever".to_owned(), |lasts| Argument.format(lasts));
        format!("{}@{begins}+{lasts}", self.names(nodes.iter().copied(), ","))
    }

    pub(crate) fn arrival_text(&self, Arrival { from, to, kind }: &Arrival) -> String {
        let kind = kind.as_ref().map(|kind| format!(":{kind}"));
        self.names([*from, *to], ":") + &kind.unwrap_or_default()
    }
}
