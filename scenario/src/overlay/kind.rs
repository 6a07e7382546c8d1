//! Swarm tests of all overlays and search protocols, which are selected by name. Each seed
//! generates a small network with faults, which is run and checked.

use std::fmt;
use std::str::FromStr;
use std::time::{Duration, Instant};

use synod_dht::added;
use synod_dht::content_routing::Dht;
use synod_sim::model::ModelError;

use crate::Scenario;
use crate::oracle::Verdict;
use crate::swarm::{overlay, run_scenario};

/// An overlay or a search protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Overlay {
    /// Chord.
    Chord,
    /// Searches by flooding.
    Flood,
    /// Searches at an index server.
    Index,
    /// Kademlia.
    Kademlia,
    /// The added overlay with this name.
    Other(&'static str),
    /// Searches at superpeers.
    Superpeer,
}

/// The result of a seed's run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OverlayVerdict {
    /// A peer's assertion failed, or other code panicked.
    Broken(String),
    /// The peers did not form one consistent network after all faults had ended.
    Diverged(String),
    /// A request did not complete, or found too little after all faults had ended.
    NoProgress(String),
    /// No violation was found.
    Pass,
    /// A safety property was violated: a result was wrong, or a stored entry was lost.
    Unsafe(String),
}

impl From<Verdict> for OverlayVerdict {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Broken(reason) => Self::Broken(reason),
            Verdict::Diverged(reason) | Verdict::OverBounds(reason) => Self::Diverged(reason),
            Verdict::NoProgress(reason) => Self::NoProgress(reason),
            Verdict::Pass => Self::Pass,
            Verdict::Unsafe(_, reason) => Self::Unsafe(reason),
        }
    }
}

impl fmt::Display for OverlayVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broken(reason) => write!(f, "broken: {reason}"),
            Self::Diverged(reason) => write!(f, "diverged: {reason}"),
            Self::NoProgress(reason) => write!(f, "no progress: {reason}"),
            Self::Pass => f.write_str("pass"),
            Self::Unsafe(reason) => write!(f, "unsafe: {reason}"),
        }
    }
}

/// The run of one seed.
#[derive(Clone, Debug)]
pub struct OverlayRun {
    /// The overlay or search protocol.
    pub overlay: Overlay,
    /// The seed.
    pub seed: u64,
    /// The verdict with its reason, or `None` if the run passed.
    pub failed: Option<String>,
    /// The wall time of the run.
    pub wall: Duration,
}

impl Overlay {
    /// The built-in overlays and search protocols.
    pub const ALL: [Self; 5] =
        [Self::Chord, Self::Flood, Self::Index, Self::Kademlia, Self::Superpeer];

    /// The overlays of this program: the built-in ones, and then the added ones.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().chain(added::all().map(|overlay| Self::Other(overlay.about().name)))
    }

    /// The name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Chord => "chord",
            Self::Flood => "flood",
            Self::Index => "index",
            Self::Kademlia => "kademlia",
            Self::Other(name) => name,
            Self::Superpeer => "superpeer",
        }
    }

    /// The distributed hash table, if this is one.
    pub const fn table(self) -> Option<Dht> {
        match self {
            Self::Chord => Some(Dht::Chord),
            Self::Kademlia => Some(Dht::Kademlia),
            Self::Flood | Self::Index | Self::Other(_) | Self::Superpeer => None,
        }
    }

    /// Generates the scenario of a seed.
    pub fn scenario(self, seed: u64) -> Scenario {
        overlay::draw(self, seed)
    }

    /// Runs the scenario of a seed and checks it. The verdict depends only on the seed.
    pub fn run_seed(self, seed: u64) -> OverlayRun {
        let started_at = Instant::now();
        let verdict = OverlayVerdict::from(run_scenario(&self.scenario(seed), seed).verdict);
        let failed = (verdict != OverlayVerdict::Pass).then(|| verdict.to_string());
        OverlayRun { overlay: self, seed, failed, wall: started_at.elapsed() }
    }
}

impl FromStr for Overlay {
    type Err = ModelError;

    fn from_str(name: &str) -> Result<Self, ModelError> {
        let found = Self::all().find(|overlay| overlay.name() == name);
        let expected = match added::all().next() {
            Some(_) => "chord, flood, index, kademlia, superpeer or an added overlay",
            None => "chord, flood, index, kademlia or superpeer",
        };
        found.ok_or_else(|| ModelError::Form { expected, got: name.to_owned() })
    }
}

impl fmt::Display for Overlay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl OverlayRun {
    /// The verdict without its reason.
    pub fn verdict(&self) -> &str {
        // Programs construct this struct from its public fields, so it cannot gain one for the
        // kind. `failed` is a displayed verdict, which has its kind before the first colon.
        self.failed
            .as_deref()
            .map_or("pass", |reason| reason.split_once(": ").map_or(reason, |(kind, _)| kind))
    }

    /// The command that repeats this run.
    pub fn replay_command(&self) -> String {
        replay_command(self.overlay, self.seed)
    }
}

/// The command that runs one seed of an overlay.
pub fn replay_command(overlay: Overlay, seed: u64) -> String {
    format!("synod swarm --overlay {overlay} --first-seed {seed} --seeds 1")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_overlay_has_a_name_and_every_run_a_replay_command() {
        for overlay in Overlay::ALL {
            let run = overlay.run_seed(0);
            assert_eq!((run.verdict(), &run.failed), ("pass", &None), "{overlay}");
            assert_eq!(overlay.name().parse(), Ok(overlay));
        }
        let error = "gnutella".parse::<Overlay>().map_err(|error| error.to_string());
        assert_eq!(
            error,
            Err("expected chord, flood, index, kademlia or superpeer, got `gnutella`".to_owned())
        );
        let failed = Some("no progress: a lookup did not complete: timeout".to_owned());
        let run = OverlayRun { overlay: Overlay::Chord, seed: 7, failed, wall: Duration::ZERO };
        assert_eq!(run.verdict(), "no progress");
        assert_eq!(run.replay_command(), "synod swarm --overlay chord --first-seed 7 --seeds 1");
    }
}
