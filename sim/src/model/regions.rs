//! [`Regions`]: regions of the world with their shares of the nodes, their bandwidths and the
//! latencies between them.

mod atlas;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_machine::Rng;

pub use self::atlas::Atlas;
use super::{Distribution, ModelError, Rate, Span};

/// The content of a data file with regions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Regions {
    /// A short name for reports.
    pub name: String,
    /// The source: who measured what and when, and where it is published.
    pub source: String,
    /// Whether the values in `latency-ms` are one-way latencies or round trips, which are halved.
    pub latency_is: LatencyKind,
    /// The mean latencies in milliseconds, as a matrix. Rows and columns are in the order of
    /// `regions`. The two directions between regions may differ by 20 % or 1 ms, as measurements
    /// do; both get the mean.
    pub latency_ms: Vec<Vec<f64>>,
    /// An additional delay, drawn for each message. Its mean is part of the latencies in the
    /// matrix, not added to them.
    pub jitter: Distribution,
    /// The regions, at most 255.
    pub regions: Vec<Region>,
}

/// What the measured latencies stand for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LatencyKind {
    /// The time from sender to receiver.
    OneWay,
    /// The time of a message and its answer, as reported by `ping`.
    RoundTrip,
}

/// A region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Region {
    /// The name of the region.
    pub name: String,
    /// The region's share of all nodes, from 0 to 1. All shares must add up to 1, with a tolerance
    /// of 0.001 for rounded values.
    pub share: f64,
    /// The upload bandwidth of a node.
    pub upload: Rate,
    /// The download bandwidth of a node.
    pub download: Rate,
}

impl Regions {
    /// The built-in regions called `name`, if they exist. The files in `sim/data` name the sources
    /// of their data.
    pub fn builtin(name: &str) -> Option<Self> {
        Self::parse(Self::builtin_text(name)?).ok()
    }

    /// The names that [`Self::builtin`] accepts.
    pub fn builtin_names() -> impl Iterator<Item = &'static str> {
        BUILTIN.iter().map(|(name, _)| *name)
    }

    /// The file of the built-in regions called `name`.
    pub fn builtin_text(name: &str) -> Option<&'static str> {
        BUILTIN.iter().find(|(known, _)| *known == name).map(|(_, text)| *text)
    }

    /// Parses and checks a data file.
    pub fn parse(text: &str) -> Result<Self, ModelError> {
        let regions: Self = toml::from_str(text).map_err(|error| ModelError::Form {
            expected: "a data file with regions",
            got: error.to_string(),
        })?;
        regions.check()?;
        Ok(regions)
    }

    /// Checks all fields. The shares must add up to 1, and the matrix must be square, nearly
    /// symmetric and in range.
    pub fn check(&self) -> Result<(), ModelError> {
        let count = self.regions.len();
        if !(1..=REGIONS_MAX).contains(&count) {
            return Err(ModelError::value(
                "regions",
                format!("from 1 to {REGIONS_MAX} regions"),
                count,
            ));
        }
        for region in &self.regions {
            if !(0.0..=1.0).contains(&region.share) {
                return Err(ModelError::value("share", "a number from 0 to 1", region.share)
                    .within(&region.name));
            }
        }
        let sum: f64 = self.regions.iter().map(|region| region.share).sum();
        if (sum - 1.0).abs() > SHARE_TOLERANCE {
            return Err(ModelError::value(
                "share",
                "shares that add up to 1 over all regions",
                format!("{sum:.4}"),
            ));
        }
        self.jitter.check().map_err(|error| error.within("jitter"))?;
        if self.latency_ms.len() != count || self.latency_ms.iter().any(|row| row.len() != count) {
            let rows: Vec<_> = self.latency_ms.iter().map(Vec::len).collect();
            let expected = format!("{count} rows of {count} numbers, one for each region");
            return Err(ModelError::value("latency-ms", expected, format!("rows of {rows:?}")));
        }
        for (from, row) in self.latency_ms.iter().enumerate() {
            for (to, &millis) in row.iter().enumerate() {
                let field = format!("latency-ms[{from}][{to}]");
                if !(0.0..=LATENCY_MS_MAX).contains(&millis) {
                    return Err(ModelError::value(
                        &field,
                        format!("from 0 to {LATENCY_MS_MAX}"),
                        millis,
                    ));
                }
                let back = self.latency_ms[to][from];
                if (millis - back).abs() > (ASYMMETRY_MAX * millis.max(back)).max(ASYMMETRY_MS_MAX)
                {
                    return Err(ModelError::value(
                        &field,
                        format!("about {back}, as in the other direction"),
                        millis,
                    ));
                }
            }
        }
        Ok(())
    }

    /// The mean one-way latency between two regions.
    pub(crate) fn mean_latency(&self, from: u8, to: u8) -> Span {
        let [from, to] = [from, to].map(usize::from);
        self.one_way(f64::midpoint(self.latency_ms[from][to], self.latency_ms[to][from]))
    }

    /// The time in one direction for a value of the matrix.
    fn one_way(&self, millis: f64) -> Span {
        let directions = match self.latency_is {
            LatencyKind::OneWay => 1.0,
            LatencyKind::RoundTrip => 2.0,
        };
        Span::from_nanos((millis / directions * 1e6).round() as u64)
    }

    /// Assigns a region to each node, in random order. Returns indices in `regions`.
    ///
    /// The number of nodes in a region is its share of all nodes. Fractions are rounded by the
    /// largest-remainder method.
    pub fn assign(&self, peers: u32, rng: &mut Rng) -> Vec<u8> {
        let sum: f64 = self.regions.iter().map(|region| region.share).sum();
        let quotas = self.regions.iter().map(|region| region.share / sum * f64::from(peers));
        let mut counts: Vec<_> = quotas
            .enumerate()
            .map(|(region, quota)| (quota.fract(), region, quota as u32))
            .collect();
        let assigned: u32 = counts.iter().map(|&(_, _, count)| count).sum();
        // Of regions with equal remainders, the first one gets the additional node.
        counts.sort_by(|one, other| other.0.total_cmp(&one.0).then(one.1.cmp(&other.1)));
        // Rounding down leaves fewer nodes unassigned than there are regions, so no region gets
        // more than one of them.
        let unassigned = peers.saturating_sub(assigned) as usize;
        counts.iter_mut().take(unassigned).for_each(|(_, _, count)| *count += 1);
        counts.sort_by_key(|&(_, region, _)| region);
        let mut regions: Vec<u8> = counts
            .iter()
            .flat_map(|&(_, region, count)| {
                let region = u8::try_from(region).expect("there are at most 255 regions");
                std::iter::repeat_n(region, count as usize)
            })
            .collect();
        assert_eq!(regions.len(), peers as usize, "each node must have exactly one region");
        rng.shuffle(&mut regions);
        regions
    }
}

/// The names and texts of the built-in data files.
const BUILTIN: [(&str, &str); 3] = [
    ("bitcoin", include_str!("../../data/bitcoin.toml")),
    ("bitcoin-2015", include_str!("../../data/bitcoin-2015.toml")),
    ("vac-2025", include_str!("../../data/vac-2025.toml")),
];
/// The index of a region must fit into one byte.
const REGIONS_MAX: usize = u8::MAX as usize;
/// A minute, which is far longer than any latency on Earth.
const LATENCY_MS_MAX: f64 = 60_000.0;
/// The tolerance for the sum of the shares, which are often published with four digits.
const SHARE_TOLERANCE: f64 = 0.001;
/// The maximum difference between the two directions, as a share of the larger latency. Pings of
/// the same two cities usually differ by a few per cent, and a slip of a digit by more than this.
const ASYMMETRY_MAX: f64 = 0.2;
/// A difference that is always accepted, because short latencies vary more.
const ASYMMETRY_MS_MAX: f64 = 1.0;

#[cfg(test)]
pub(super) mod tests;
