//! [`Atlas`]: the regions of a run, from whichever source.

use super::Regions;
use crate::model::{ModelError, Span};

/// The number of names that an error lists.
const NAMED_MAX: usize = 40;

/// The regions of a run.
#[derive(Clone, Debug)]
pub struct Atlas {
    /// The regions, and the latencies between them.
    pub regions: Regions,
    /// Whether they come from bare measurements. These have no bandwidths, and each direction has
    /// a latency of its own.
    pub is_measured: bool,
    /// The regions that the nodes take in turn. If there are none, the shares decide.
    pub turns: Vec<u8>,
    /// The pairs of regions without a measurement.
    pub gaps: Vec<[u8; 2]>,
    /// What the file has and is not used.
    pub warnings: Vec<String>,
}

impl Atlas {
    /// The regions of a file in TOML, of which the nodes take the `locations` in turn.
    pub fn of_described(regions: Regions, locations: &[String]) -> Result<Self, ModelError> {
        let names: Vec<String> = regions.regions.iter().map(|it| it.name.clone()).collect();
        let find =
            |name: &str| names.iter().position(|it| it.to_lowercase() == name.to_lowercase());
        let located = Self::locate(locations, find, &names, false)?;
        let turns = located.into_iter().map(|index| index as u8).collect();
        Ok(Self { regions, is_measured: false, turns, gaps: Vec::new(), warnings: Vec::new() })
    }

    /// The index of each location. An error lists the `names`, and says if the source `has_more`.
    pub fn locate(
        locations: &[String],
        find: impl Fn(&str) -> Option<usize>,
        names: &[String],
        has_more: bool,
    ) -> Result<Vec<usize>, ModelError> {
        let unknown = |location: &String| {
            let known = match has_more {
                true => format!("{}, and more", names[..NAMED_MAX].join(", ")),
                false => listed(names),
            };
            ModelError::value("locations", format!("names among {known}"), format!("`{location}`"))
        };
        locations.iter().map(|location| find(location).ok_or_else(|| unknown(location))).collect()
    }

    /// The mean time from one region to another.
    pub fn latency(&self, from: u8, to: u8) -> Span {
        match self.is_measured {
            true => self.regions.one_way(self.regions.latency_ms[from as usize][to as usize]),
            false => self.regions.mean_latency(from, to),
        }
    }

    /// Checks that all pairs of these regions were measured.
    pub(in crate::model) fn check_gaps(&self, used: &[u8]) -> Result<(), ModelError> {
        let mut is_used = [false; 256];
        used.iter().for_each(|region| is_used[usize::from(*region)] = true);
        let name = |region: u8| &self.regions.regions[usize::from(region)].name;
        let gaps = self.gaps.iter().filter(|pair| pair.iter().all(|it| is_used[*it as usize]));
        let gaps: Vec<String> =
            gaps.map(|[one, other]| format!("{} and {}", name(*one), name(*other))).collect();
        if gaps.is_empty() {
            return Ok(());
        }
        let reason = format!(
            "no latency, or 0, between {}; fill these gaps, or name other regions in \
             `links.locations`",
            listed(&gaps)
        );
        Err(ModelError::file(&self.regions.name, &reason))
    }
}

fn listed(items: &[String]) -> String {
    match items.split_at_checked(NAMED_MAX).filter(|(_, rest)| !rest.is_empty()) {
        Some((named, rest)) => format!("{}, and {} more", named.join(", "), rest.len()),
        None => items.join(", "),
    }
}
