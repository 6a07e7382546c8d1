//! Writes a run as the options that repeat it.

use std::time::Duration;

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
                time_text(faults.delay.min),
                time_text(faults.delay.max)
            ));
        }
        options.join(" ")
    }

    fn episode_text(&self, Episode { nodes, begins, lasts }: &Episode) -> String {
        let begins = match begins {
            When::At(at) => time_text(*at),
            When::Moment(moment) => (*moment).to_owned(),
        };
        let lasts = lasts.map_or("forever".to_owned(), time_text);
        format!("{}@{begins}+{lasts}", self.names(nodes.iter().copied(), ","))
    }

    pub(crate) fn arrival_text(&self, Arrival { from, to, kind }: &Arrival) -> String {
        let kind = kind.as_ref().map(|kind| format!(":{kind}"));
        self.names([*from, *to], ":") + &kind.unwrap_or_default()
    }
}

fn time_text(time: Duration) -> String {
    match time.subsec_nanos() {
        0 if !time.is_zero() => format!("{}s", time.as_secs()),
        _ => format!("{}ms", time.as_nanos() as f64 / 1e6),
    }
}
