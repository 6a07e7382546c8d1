//! The properties of links: latency, bandwidth, and lost, duplicated and reordered messages.
//!
//! The delay of a message has two parts. The *latency* belongs to the link, that is to the route
//! between two nodes. It is a hash of the seed and the two nodes, so it never changes. It is the
//! same in both directions, unless measurements say otherwise. The *jitter* belongs to the message:
//! it is the time spent in queues along the route. If each message drew its whole delay from a
//! heavy tail, the fastest of many copies would arrive unrealistically early, and almost all
//! messages would be reordered.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_machine::Rng;

use super::quantiles::{NANOS_MAX, to_nanos};
use super::regions::Atlas;
use super::{
    Chance, CounterRng, Distribution, LatencyKind, ModelError, NO_FILES, Place, QuantileTable,
    Rate, Region, Regions, Span, Tcp, Transport,
};

/// The properties of all links. One of `delay` and `regions` is required, and all other fields are
/// optional.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Links {
    /// The one-way latency. If it is a distribution, the latency of each link is drawn from it
    /// once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay: Option<Distribution>,
    /// Latencies by region, instead of `delay`. Either `aws` (measured between the regions of
    /// Amazon Web Services), `bitcoin` (latencies and bandwidths of Bitcoin's nodes),
    /// `bitcoin-2015` (those of Gervais et al. 2016), `vac-2025` (five classes of nodes in Vac's
    /// study of gossipsub), or the path of a file, relative to the scenario's folder. The file has
    /// milliseconds as a square table, a list of pairs or cloudping's JSON, or is a TOML file with
    /// regions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regions: Option<String>,
    /// Only with `regions`: the names of those that the nodes take in turn, so that node 0 is in
    /// the first. By default, nodes are spread at random over the regions, by their shares.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub locations: Vec<String>,
    /// Only with a table, pairs or JSON in `regions`: what was measured. Default: what the table's
    /// header says, or else `round-trip`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_is: Option<LatencyKind>,
    /// Only with `regions`: how much the latencies of links between the same two regions differ.
    /// Each link's latency is multiplied by a log-normal factor with mean 1; this is the standard
    /// deviation of its logarithm, from 0 to 2. Default: 0, because measurements are published as
    /// one mean for each pair of regions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spread: Option<f64>,
    /// An additional delay, drawn for each message. Default: none with `delay`, and the jitter in
    /// the data file with `regions`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jitter: Option<Distribution>,
    /// The upload bandwidth of each node. Default: unlimited with `delay`, and the bandwidth of the
    /// node's region with `regions`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<Rate>,
    /// The download bandwidth of each node. Default: as for `upload`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub download: Option<Rate>,
    /// How messages share these. Default: `tcp` if any node has a limited bandwidth, which may also
    /// be that of its region or place; otherwise `queue`, so that a message only takes its delay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transport: Option<Transport>,
    /// The probability that a message is lost, from 0 to 1. Real nodes use TCP or QUIC, which send
    /// lost data again, so this is for protocols that must tolerate losses.
    #[serde(default)]
    pub loss: f64,
    /// The probability that a message arrives twice.
    #[serde(default)]
    pub duplicate: f64,
    /// The probability that a message may overtake earlier ones on the same link. All other
    /// messages arrive in the order in which they were sent. Has an effect only if messages have
    /// jitter.
    #[serde(default)]
    pub reorder: f64,
}

impl Links {
    /// Checks the fields, but not the data file that `regions` may name.
    pub fn check(&self) -> Result<(), ModelError> {
        match (&self.delay, &self.regions) {
            (Some(delay), None) => delay.check().map_err(|error| error.within("delay"))?,
            (None, Some(_)) => {}
            (None, None) => return Err(ModelError::value("delay", ONE_OF, "neither")),
            (Some(_), Some(_)) => return Err(ModelError::value("delay", ONE_OF, "both")),
        }
        let needs_regions =
            [("locations", !self.locations.is_empty()), ("latency-is", self.latency_is.is_some())];
        if let Some((field, _)) = needs_regions.iter().find(|it| it.1 && self.regions.is_none()) {
            return Err(ModelError::value(field, "no value without `regions`", "one"));
        }
        if let Some(spread) = self.spread {
            if self.regions.is_none() {
                let expected = "no value without `regions` (to vary `delay`, use a distribution)";
                return Err(ModelError::value("spread", expected, spread));
            }
            if !(0.0..=SPREAD_MAX).contains(&spread) {
                return Err(ModelError::value(
                    "spread",
                    format!("a number from 0 to {SPREAD_MAX}"),
                    spread,
                ));
            }
        }
        if let Some(jitter) = &self.jitter {
            jitter.check().map_err(|error| error.within("jitter"))?;
        }
        if let Some(tcp) = self.tcp() {
            tcp.check().map_err(|error| error.within("transport"))?;
        }
        for (field, probability) in
            [("loss", self.loss), ("duplicate", self.duplicate), ("reorder", self.reorder)]
        {
            if !(0.0..=1.0).contains(&probability) {
                return Err(ModelError::value(field, "a probability from 0 to 1", probability));
            }
        }
        Ok(())
    }

    /// The parameters of its connections, if `transport` names `tcp`.
    pub const fn tcp(&self) -> Option<&Tcp> {
        match &self.transport {
            Some(Transport::Tcp(tcp)) => Some(tcp),
            Some(Transport::Queue {}) | None => None,
        }
    }

    /// Checks the links and compiles them for a run with this seed. Their regions must be
    /// [built in](Regions::builtin): `synod_scenario::network::link_model` reads all others.
    pub fn compile(&self, seed: u64) -> Result<LinkModel, ModelError> {
        self.compile_with(seed, |name| {
            let regions =
                Regions::builtin(name).ok_or_else(|| ModelError::file(name, &NO_FILES))?;
            Atlas::of_described(regions, &self.locations)
        })
    }

    /// Like [`Self::compile`], with a function that returns the regions that `regions` names.
    pub fn compile_with(
        &self,
        seed: u64,
        atlas_of: impl FnOnce(&str) -> Result<Atlas, ModelError>,
    ) -> Result<LinkModel, ModelError> {
        self.check()?;
        let atlas = self.regions.as_deref().map(atlas_of).transpose()?;
        let jitter = self.jitter.as_ref().or(atlas.as_ref().map(|atlas| &atlas.regions.jitter));
        let latency = match (&self.delay, &atlas) {
            (Some(delay), _) => Latency::Global(QuantileTable::new(delay)?),
            (None, Some(atlas)) => self.regional_latency(atlas, jitter)?,
            (None, None) => unreachable!("`check` requires one of them"),
        };
        let region_count = atlas.as_ref().map_or(1, |atlas| atlas.regions.regions.len());
        let with_lines = atlas.as_ref().filter(|atlas| !atlas.is_measured);
        let bandwidths =
            |for_all: Option<Rate>, of_region: fn(&Region) -> Rate| match (for_all, with_lines) {
                (None, Some(atlas)) => {
                    let regions = atlas.regions.regions.iter();
                    regions.map(|region| Some(of_region(region).bytes_per_sec())).collect()
                }
                (rate, _) => vec![rate.map(Rate::bytes_per_sec); region_count],
            };
        Ok(LinkModel {
            rng: CounterRng::new(seed, STREAM),
            latency,
            jitter: jitter.map(QuantileTable::new).transpose()?,
            upload: bandwidths(self.upload, |region| region.upload),
            download: bandwidths(self.download, |region| region.download),
            loss: Chance::new(self.loss),
            duplicate: Chance::new(self.duplicate),
            reorder: Chance::new(self.reorder),
            transport: self.transport.clone(),
            atlas,
            places: Vec::new(),
        })
    }

    /// The latencies between regions. The mean delays in the data file include the jitter, which is
    /// added for each message. The mean jitter is therefore subtracted here.
    fn regional_latency(
        &self,
        atlas: &Atlas,
        jitter: Option<&Distribution>,
    ) -> Result<Latency, ModelError> {
        let mean_jitter = jitter.map_or(0.0, Distribution::mean_secs);
        if !mean_jitter.is_finite() {
            return Err(ModelError::infinite_mean("jitter"));
        }
        let count = atlas.regions.regions.len() as u8;
        let nanos = (0..count)
            .flat_map(|from| (0..count).map(move |to| (from, to)))
            .map(|(from, to)| atlas.latency(from, to).nanos().saturating_sub(to_nanos(mean_jitter)))
            .collect();
        let spread = self.spread.filter(|&spread| spread > 0.0).map(|sigma| {
            // With this median, the mean of the factor is 1.
            let median =
                Span::from_nanos((UNIT as f64 * libm::exp(-sigma * sigma / 2.0)).round() as u64);
            QuantileTable::new(&Distribution::LogNormal { median, sigma })
        });
        Ok(Latency::Regional { count, nanos, spread: spread.transpose()? })
    }
}

const ONE_OF: &str = "exactly one of `delay` and `regions`";

/// One end of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkEnd {
    /// The node.
    pub peer: u32,
    /// The node's region, from [`LinkModel::assign_regions`]. Without regions it is 0.
    pub region: u8,
}

/// The bandwidths of a node in bytes per second. `None` means unlimited.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Line {
    pub(crate) upload: Option<u64>,
    pub(crate) download: Option<u64>,
}

/// Compiled [`Links`], and the places of the nodes. Its answers depend only on the seed and the
/// arguments.
#[derive(Clone, Debug)]
pub struct LinkModel {
    rng: CounterRng,
    latency: Latency,
    jitter: Option<QuantileTable>,
    /// Bytes per second, by region. `None` means unlimited.
    upload: Vec<Option<u64>>,
    /// Bytes per second, by region. `None` means unlimited.
    download: Vec<Option<u64>>,
    loss: Chance,
    duplicate: Chance,
    reorder: Chance,
    transport: Option<Transport>,
    atlas: Option<Atlas>,
    places: Vec<Place>,
}

#[derive(Clone, Debug)]
enum Latency {
    /// One distribution for all links.
    Global(QuantileTable),
    /// `nanos` is a matrix of the latencies between `count` regions, row by row. The latency of
    /// each link is multiplied by a factor with the distribution `spread`, in which [`UNIT`] stands
    /// for the factor 1.
    Regional { count: u8, nanos: Vec<u64>, spread: Option<QuantileTable> },
}

impl LinkModel {
    /// Puts nodes into places. Where several places set something for the same node, the last one
    /// counts.
    #[must_use]
    pub fn with_places(self, places: Vec<Place>) -> Self {
        Self { places, ..self }
    }

    /// What the file of latencies has and is not used, such as a column.
    pub fn warnings(&self) -> &[String] {
        self.atlas.as_ref().map_or(&[], |atlas| &atlas.warnings)
    }

    /// The places.
    pub fn places(&self) -> &[Place] {
        &self.places
    }

    /// Assigns a region to each node: that of its place, or else its location or a random one.
    /// Without regions, all are in region 0.
    pub fn assign_regions(&self, peers: u32, rng: &mut Rng) -> Vec<u8> {
        let Some(atlas) = &self.atlas else { return vec![0; peers as usize] };
        let mut assigned = match atlas.turns.is_empty() {
            true => atlas.regions.assign(peers, rng),
            false => atlas.turns.iter().copied().cycle().take(peers as usize).collect(),
        };
        for place in &self.places {
            let Some(region) = place.region else { continue };
            place.peers.iter().for_each(|&peer| assigned[peer as usize] = region);
        }
        assigned
    }

    /// The region of each node in a run with this seed.
    pub fn regions_of(&self, peers: u32, seed: u64) -> Vec<u8> {
        self.assign_regions(peers, &mut Rng::new(seed, 0, "regions"))
    }

    /// Checks that latencies were measured between all regions that have nodes in such a run.
    pub fn check_gaps(&self, peers: u32, seed: u64) -> Result<(), ModelError> {
        let mut measured = self.atlas.iter().filter(|atlas| atlas.is_measured);
        measured.try_for_each(|atlas| atlas.check_gaps(&self.regions_of(peers, seed)))
    }

    /// The upload and download bandwidth of each node in bytes per second, given the regions of
    /// all. `None` is unlimited.
    pub fn bandwidths(&self, regions: &[u8]) -> Vec<(Option<u64>, Option<u64>)> {
        let lines = self.lines(regions).into_iter().map(|line| (line.upload, line.download));
        lines.chain(std::iter::repeat((None, None))).take(regions.len()).collect()
    }

    /// The uplink and downlink of each node, given its region. Empty if none has a limit.
    pub(crate) fn lines(&self, regions: &[u8]) -> Vec<Line> {
        let line =
            |&region: &u8| Line { upload: self.upload(region), download: self.download(region) };
        let mut lines: Vec<Line> = regions.iter().map(line).collect();
        for place in &self.places {
            for &peer in &place.peers {
                let line = &mut lines[peer as usize];
                line.upload = place.upload.map(Rate::bytes_per_sec).or(line.upload);
                line.download = place.download.map(Rate::bytes_per_sec).or(line.download);
            }
        }
        if lines.iter().any(|line| line.upload.or(line.download).is_some()) {
            lines
        } else {
            Vec::new()
        }
    }

    /// The parameters of the connections between nodes with these [`lines`](Self::lines), if they
    /// behave like TCP.
    pub(crate) fn tcp(&self, lines: &[Line]) -> Option<Tcp> {
        let default = || (!lines.is_empty()).then(Transport::default);
        match self.transport.clone().or_else(default)? {
            Transport::Queue {} => None,
            Transport::Tcp(tcp) => Some(tcp),
        }
    }

    /// The regions, if `regions` was given.
    pub const fn regions(&self) -> Option<&Regions> {
        match &self.atlas {
            Some(atlas) => Some(&atlas.regions),
            None => None,
        }
    }

    /// The latency of a link from one end to the other in nanoseconds, without jitter.
    #[inline]
    pub fn base_latency(&self, one: LinkEnd, other: LinkEnd) -> u64 {
        let sample = |quantiles: &QuantileTable| {
            let low = one.peer.min(other.peer);
            let high = one.peer.max(other.peer);
            quantiles.sample(self.rng.get(u64::from(high) << 32 | u64::from(low)))
        };
        match &self.latency {
            Latency::Global(quantiles) => sample(quantiles),
            Latency::Regional { count, nanos, spread } => {
                let mean = nanos
                    [usize::from(one.region) * usize::from(*count) + usize::from(other.region)];
                spread.as_ref().map_or(mean, |spread| {
                    let scaled = u128::from(mean) * u128::from(sample(spread)) / u128::from(UNIT);
                    u64::try_from(scaled).unwrap_or(NANOS_MAX).min(NANOS_MAX)
                })
            }
        }
    }

    /// The jitter of a message in nanoseconds, given a random number for this message.
    #[inline]
    pub fn jitter(&self, random: u64) -> u64 {
        self.jitter.as_ref().map_or(0, |jitter| jitter.sample(random))
    }

    /// The delay of a message in nanoseconds: the latency of its link plus the jitter, given a
    /// random number for this message.
    pub fn latency(&self, from: LinkEnd, to: LinkEnd, random: u64) -> u64 {
        self.base_latency(from, to) + self.jitter(random)
    }

    /// The upload bandwidth of nodes in a region, in bytes per second. `None` if it is unlimited.
    #[inline]
    pub fn upload(&self, region: u8) -> Option<u64> {
        self.upload[usize::from(region)]
    }

    /// The download bandwidth of nodes in a region, in bytes per second. `None` if it is unlimited.
    #[inline]
    pub fn download(&self, region: u8) -> Option<u64> {
        self.download[usize::from(region)]
    }

    /// The probability that a message is lost.
    #[inline]
    pub const fn loss(&self) -> Chance {
        self.loss
    }

    /// The probability that a message arrives twice.
    #[inline]
    pub const fn duplicate(&self) -> Chance {
        self.duplicate
    }

    /// The probability that a message may overtake earlier ones on its link.
    #[inline]
    pub const fn reorder(&self) -> Chance {
        self.reorder
    }
}

/// The random stream for the latencies of links: "links" in ASCII.
const STREAM: u64 = 0x006c_696e_6b73;
/// The factor 1 in fixed-point form.
const UNIT: u64 = 1_000_000_000;
/// With a spread of 2, one link in six has more than seven times the median latency.
const SPREAD_MAX: f64 = 2.0;

#[cfg(test)]
mod tests;
