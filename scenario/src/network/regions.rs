//! Reads the regions that a scenario names: built-in ones, a file in TOML, or a table of latencies.

use std::io;

use synod_sim::model::{
    Atlas, Distribution, LatencyKind, Links, ModelError, Rate, Region, Regions, Span,
};
use synod_tables::Choices;
use synod_tables::latencies::{self, Latencies};

/// The built-in regions called `name`, if they exist. Their files name the sources of their data.
pub fn built_in_regions(name: &str) -> Option<Regions> {
    let no_file = |_: &str| Err(io::ErrorKind::NotFound.into());
    read(name, &Links::default(), no_file).ok().map(|atlas| atlas.regions)
}

/// The names that [`built_in_regions`] accepts.
pub fn built_in_names() -> impl Iterator<Item = &'static str> {
    Regions::builtin_names().chain([AWS])
}

/// Reads the regions that `links` names as `source`.
pub(super) fn read(
    source: &str,
    links: &Links,
    read: impl FnOnce(&str) -> io::Result<String>,
) -> Result<Atlas, ModelError> {
    let (source, choices) = Choices::split(source);
    let text = match Regions::builtin_text(source) {
        Some(text) => text.to_owned(),
        None if source == AWS => AWS_TEXT.to_owned(),
        None => read(source).map_err(|error| {
            if error.kind() == io::ErrorKind::InvalidData {
                return ModelError::file(source, &error);
            }
            let names: Vec<_> = built_in_names().collect();
            let reason = format!("{error} (built-in regions are `{}`)", names.join("`, `"));
            ModelError::file(source, &reason)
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
        return Err(ModelError::file(source, &"regions in TOML have no columns to choose"));
    }
    if is_described && !is_small {
        let reason = format!("regions in TOML have at most {TOML_BYTES_MAX} bytes");
        return Err(ModelError::file(source, &reason));
    }
    if is_described {
        let regions = Regions::parse(&text).map_err(|error| ModelError::file(source, &error))?;
        return Atlas::of_described(regions, &links.locations);
    }
    let measured = latencies::read(&text, choices, &links.locations);
    of_measured(source, &measured.map_err(|error| ModelError::file(source, &error))?, links)
}

fn of_measured(source: &str, measured: &Latencies, links: &Links) -> Result<Atlas, ModelError> {
    let find = |name: &str| measured.find(name);
    let located = Atlas::locate(&links.locations, find, &measured.names, measured.has_more)?;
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
    Ok(Atlas {
        regions,
        is_measured: true,
        turns: located.iter().map(turn).collect(),
        gaps: pairs.filter(|[one, other]| latency(*one, *other).is_none()).collect(),
        warnings: warnings.iter().map(|it| format!("{source}: {it}")).collect(),
    })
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

/// The name of the built-in round trips between the regions of Amazon Web Services.
const AWS: &str = "aws";
const AWS_TEXT: &str = include_str!("../../data/aws.csv");
/// The maximum size of regions in TOML, whose parser takes many times this memory.
const TOML_BYTES_MAX: usize = 16 << 20;
