//! The two text formats of metrics, and the choice between them by the `Accept` header.

use std::collections::BTreeSet;

/// A text format of metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// OpenMetrics 1.0.
    OpenMetrics,
    /// The older text format of Prometheus, 0.0.4.
    Prometheus,
}

impl Format {
    /// The format that an `Accept` header prefers (RFC 9110, section 12.5.1). OpenMetrics is the
    /// default.
    pub fn accepted(header: &str) -> Self {
        let quality = |types: [&str; 3]| {
            types.iter().find_map(|wanted| quality_of(header, wanted)).unwrap_or(0.0)
        };
        let open_metrics = quality(["application/openmetrics-text", "application/*", "*/*"]);
        if quality(["text/plain", "text/*", "*/*"]) > open_metrics {
            Self::Prometheus
        } else {
            Self::OpenMetrics
        }
    }

    /// The value of the header `Content-Type`.
    pub const fn content_type(self) -> &'static str {
        match self {
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Prometheus => "text/plain; version=0.0.4; charset=utf-8",
        }
    }

    /// Converts the metrics that `prometheus-client` has encoded to a page of this format.
    pub(super) fn page(self, encoded: &str) -> String {
        let lines: Vec<String> = match self {
            Self::OpenMetrics => {
                // A histogram with negative buckets must have neither sum nor count. Gossipsub's
                // scores have both.
                let negative = encoded.lines().filter(|line| line.contains("le=\"-"));
                let negative: BTreeSet<&str> =
                    negative.filter_map(|line| sample_name(line).strip_suffix("_bucket")).collect();
                let is_forbidden = |name: &str| {
                    name.rsplit_once('_').is_some_and(|(family, part)| {
                        matches!(part, "count" | "sum") && negative.contains(family)
                    })
                };
                encoded
                    .lines()
                    .filter(|line| !is_forbidden(sample_name(line)))
                    .chain(["# EOF"])
                    .map(str::to_owned)
                    .collect()
            }
            Self::Prometheus => {
                // Here the name of a counter includes `_total`, and there are no units.
                let counters: BTreeSet<&str> = encoded
                    .lines()
                    .filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter"))
                    .collect();
                let convert = |line: &str| match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
                    ["#", "UNIT", ..] => None,
                    ["#", kind, name, rest] if counters.contains(name) => {
                        Some(format!("# {kind} {name}_total {rest}"))
                    }
                    _ => Some(line.to_owned()),
                };
                encoded.lines().filter_map(convert).collect()
            }
        };
        lines.join("\n") + "\n"
    }
}

/// The highest quality with which the header lists a media type, if it does.
fn quality_of(header: &str, wanted: &str) -> Option<f32> {
    let quality = |range: &str| {
        let mut parts = range.split(';').map(str::trim);
        parts.next().filter(|name| name.eq_ignore_ascii_case(wanted))?;
        Some(parts.find_map(|parameter| parameter.strip_prefix("q=")?.parse().ok()).unwrap_or(1.0))
    };
    header.split(',').filter_map(quality).reduce(f32::max)
}

fn sample_name(line: &str) -> &str {
    line.split(['{', ' ']).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_with_the_higher_quality_is_chosen() {
        let table = [
            ("", Format::OpenMetrics),
            ("application/json, text/plain, */*", Format::OpenMetrics),
            (
                "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.2,*\
                 /*;q=0.1",
                Format::OpenMetrics,
            ),
            ("Text/Plain", Format::Prometheus),
            ("text/plain;version=0.0.4;q=1,*/*;q=0.1", Format::Prometheus),
            ("application/openmetrics-text; q=0, */*", Format::Prometheus),
        ];
        for (header, expected) in table {
            assert_eq!(Format::accepted(header), expected, "{header}");
        }
    }

    #[test]
    fn each_format_has_only_what_it_allows() {
        let counter = "# HELP a_bytes Some bytes.\n# TYPE a_bytes counter\n# UNIT a_bytes \
                       bytes\na_bytes_total 1\n";
        let histogram = "# TYPE b histogram\nb_sum{t=\"x\"} 0.0\nb_count{t=\"x\"} \
                         1\nb_bucket{le=\"-5.0\",t=\"x\"} 1\n";
        let encoded = [counter, histogram].concat();
        assert_eq!(
            Format::OpenMetrics.page(&encoded),
            [counter, "# TYPE b histogram\nb_bucket{le=\"-5.0\",t=\"x\"} 1\n# EOF\n"].concat()
        );
        let counter =
            "# HELP a_bytes_total Some bytes.\n# TYPE a_bytes_total counter\na_bytes_total 1\n";
        assert_eq!(Format::Prometheus.page(&encoded), [counter, histogram].concat());
    }
}
