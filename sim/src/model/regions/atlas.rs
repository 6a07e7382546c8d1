//! [`Atlas`]: the regions of a run, from whichever source.

use std::io;

use synod_tables::Choices;
use synod_tables::latencies::{self, Latencies};

use super::{LatencyKind, Region, Regions};
use crate::model::topology::file_error;
use crate::model::{Distribution, Links, ModelError, Rate, Span};

/// The name of the built-in round trips between the regions of Amazon Web Services.
pub(super) const AWS: &str = "aws";
const AWS_TEXT: &str = include_str!("../../../data/aws.csv");
/// The number of names that an error lists.
const NAMED_MAX: usize = 40;
/// The maximum size of regions in TOML, whose parser takes many times this memory.
const TOML_BYTES_MAX: usize = 16 << 20;

/// The regions of a run.
#[derive(Clone, Debug)]
pub(in crate::model) struct Atlas {
    pub(in crate::model) regions: Regions,
    /// Whether they come from bare measurements. These have no bandwidths, and each direction has
    /// a latency of its own.
    pub(in crate::model) is_measured: bool,
    /// The regions that the nodes take in turn. If there are none, the shares decide.
    pub(in crate::model) turns: Vec<u8>,
    /// The pairs of regions without a measurement.
    gaps: Vec<[u8; 2]>,
    /// What the file has and is not used.
    pub(in crate::model) warnings: Vec<String>,
}

impl Atlas {
    /// Reads the regions that `links` names as `source`.
    pub(in crate::model) fn read(
        source: &str,
        links: &Links,
        read: impl FnOnce(&str) -> io::Result<String>,
    ) -> Result<Self, ModelError> {
        let (source, choices) = Choices::split(source);
        let text = match Regions::builtin_text(source) {
            Some(text) => text.to_owned(),
            None if source == AWS => AWS_TEXT.to_owned(),
            None => read(source).map_err(|error| {
                if error.kind() == io::ErrorKind::InvalidData {
                    return file_error(source, &error);
                }
                let names: Vec<_> = Regions::builtin_names().collect();
                let reason = format!("{error} (built-in regions are `{}`)", names.join("`, `"));
                file_error(source, &reason)
            })?,
        };
        let is_small = text.len() <= TOML_BYTES_MAX;
        let is_toml = is_small
            && text.contains(['=', '['])
            && text.parse::<toml::Table>().is_ok_and(|table| !table.is_empty());
        let is_described = is_toml || source.ends_with(".toml");
        if links.latency_is.is_some() && (is_described || source == AWS) {
            let expected = format!("no value, because `{source}` says that itself");
            return Err(ModelError::value("latency-is", expected, "one"));
        }
        if is_described && choices != Choices::NONE {
            return Err(file_error(source, &"regions in TOML have no columns to choose"));
        }
        if is_described && !is_small {
            let reason = format!("regions in TOML have at most {TOML_BYTES_MAX} bytes");
            return Err(file_error(source, &reason));
        }
        if is_described {
            let regions = Regions::parse(&text).map_err(|error| file_error(source, &error))?;
            return Self::of_described(regions, &links.locations);
        }
        let measured = latencies::read(&text, choices, &links.locations);
        Self::of_measured(source, &measured.map_err(|error| file_error(source, &error))?, links)
    }

    fn of_described(regions: Regions, locations: &[String]) -> Result<Self, ModelError> {
        let names: Vec<String> = regions.regions.iter().map(|it| it.name.clone()).collect();
        let find =
            |name: &str| names.iter().position(|it| it.to_lowercase() == name.to_lowercase());
        let located = find_all(locations, find, &listed(&names))?;
        let turns = located.into_iter().map(|index| index as u8).collect();
        Ok(Self { regions, is_measured: false, turns, gaps: Vec::new(), warnings: Vec::new() })
    }

    fn of_measured(source: &str, measured: &Latencies, links: &Links) -> Result<Self, ModelError> {
        let known = match measured.has_more {
            true => format!("{}, and more", measured.names[..NAMED_MAX].join(", ")),
            false => listed(&measured.names),
        };
        let located = find_all(&links.locations, |name| measured.find(name), &known)?;
        let mut kept: Vec<usize> = (0..measured.names.len()).collect();
        if measured.has_more {
            kept.retain(|index| located.contains(index));
        }
        let latency = |from: u8, to: u8| measured.between(kept[from as usize], kept[to as usize]);
        let all = || 0..kept.len() as u8;
        let pairs = all().flat_map(|one| (0..one).map(move |other| [other, one]));
        let row = |from| all().map(|to| latency(from, to).unwrap_or_default()).collect();
        let region = |index: &usize| Region {
            name: measured.names[*index].clone(),
            share: 1.0 / kept.len() as f64,
            upload: Rate::MAX,
            download: Rate::MAX,
        };
        let mut warnings = measured.warnings.clone();
        let regions = Regions {
            name: source.to_owned(),
            source: source.to_owned(),
            latency_is: latency_kind(measured, links.latency_is, &mut warnings),
            latency_ms: all().map(row).collect(),
            jitter: Distribution::Constant { value: Span::ZERO },
            regions: kept.iter().map(region).collect(),
        };
        let turn = |index: &usize| kept.partition_point(|other| other < index) as u8;
        Ok(Self {
            regions,
            is_measured: true,
            turns: located.iter().map(turn).collect(),
            gaps: pairs.filter(|[one, other]| latency(*one, *other).is_none()).collect(),
            warnings: warnings.iter().map(|it| format!("{source}: {it}")).collect(),
        })
    }

    /// The mean time from one region to another.
    pub(in crate::model) fn latency(&self, from: u8, to: u8) -> Span {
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
        Err(file_error(&self.regions.name, &reason))
    }
}

/// What measured latencies stand for: what the scenario or the header says, or else round trips.
fn latency_kind(
    measured: &Latencies,
    chosen: Option<LatencyKind>,
    warnings: &mut Vec<String>,
) -> LatencyKind {
    let (named, word) = match measured.is_round_trip {
        None => return chosen.unwrap_or(LatencyKind::RoundTrip),
        Some(false) => (LatencyKind::OneWay, "one-way"),
        Some(true) => (LatencyKind::RoundTrip, "round-trip"),
    };
    if chosen.is_some_and(|chosen| chosen != named) {
        warnings.push(format!("followed `links.latency-is`, although the header says `{word}`"));
    }
    chosen.unwrap_or(named)
}

/// The index of each location. `known` lists the names for an error.
fn find_all(
    locations: &[String],
    find: impl Fn(&str) -> Option<usize>,
    known: &str,
) -> Result<Vec<usize>, ModelError> {
    let unknown = |location: &String| {
        ModelError::value("locations", format!("names among {known}"), format!("`{location}`"))
    };
    locations.iter().map(|location| find(location).ok_or_else(|| unknown(location))).collect()
}

fn listed(items: &[String]) -> String {
    match items.split_at_checked(NAMED_MAX).filter(|(_, rest)| !rest.is_empty()) {
        Some((named, rest)) => format!("{}, and {} more", named.join(", "), rest.len()),
        None => items.join(", "),
    }
}
