//! [`Distribution`]: distributions of durations, as a scenario describes them, with their means and
//! quantiles.
//!
//! It also has the length-biased distributions that renewal theory needs (Cox 1962, "Renewal
//! theory", chapter 5).

use std::fmt;

use schemars::{JsonSchema, Schema};
use serde::de::value::MapAccessDeserializer;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::special::{gamma_quantile, normal_quantile};
use super::{ModelError, Span};

/// A duration, either constant or random.
///
/// A constant is written as `"50 ms"`, and a distribution as a table with its parameters:
/// `{ kind = "log-normal", median = "50 ms", sigma = 0.5 }`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(
    remote = "Self",
    tag = "kind",
    rename_all = "kebab-case",
    rename_all_fields = "kebab-case",
    deny_unknown_fields
)]
#[schemars(rename = "Distribution", transform = add_short_form)]
pub enum Distribution {
    /// Always the same duration. The short form is the duration alone.
    Constant {
        /// The duration.
        value: Span,
    },
    /// Exponential: the intervals between independent events.
    Exponential {
        /// The mean, which is also the standard deviation. Above 0.
        mean: Span,
    },
    /// Log-normal: the product of many small factors. Most durations are near the median, and a few
    /// are several times as long.
    LogNormal {
        /// Half of all durations are shorter. Above 0.
        median: Span,
        /// The standard deviation of the logarithm, above 0 and at most 10. One duration in six is
        /// longer than e^sigma times the median.
        sigma: f64,
    },
    /// Pareto: a heavy tail. A duration exceeds k times the scale with probability k^-shape.
    Pareto {
        /// The minimum. Above 0.
        scale: Span,
        /// How fast the tail falls, above 0 and at most 100. Without a maximum, the mean is
        /// infinite for a shape of at most 1, and the variance for a shape of at most 2.
        shape: f64,
        /// The maximum. The distribution is truncated there. If left out, durations are not
        /// limited.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        most: Option<Span>,
    },
    /// Uniform: all durations in a range are equally likely.
    Uniform {
        /// The minimum.
        least: Span,
        /// The maximum. Above the minimum.
        most: Span,
    },
    /// Weibull: with a shape below 1, the longer a period has lasted, the longer it is likely to
    /// continue, as sessions of nodes do. With a shape above 1, the sooner it is likely to end.
    /// With shape 1 the distribution is exponential.
    Weibull {
        /// 63 % of all durations are shorter. Above 0.
        scale: Span,
        /// From 0.1 to 20.
        shape: f64,
    },
}

impl Distribution {
    /// A constant duration.
    pub const fn constant(value: Span) -> Self {
        Self::Constant { value }
    }

    /// Checks that the parameters are in range.
    pub fn check(&self) -> Result<(), ModelError> {
        match *self {
            Self::Constant { .. } => Ok(()),
            Self::Exponential { mean } => check_positive("mean", mean),
            Self::LogNormal { median, sigma } => {
                check_positive("median", median)?;
                check_number(
                    "sigma",
                    sigma,
                    sigma > 0.0 && sigma <= 10.0,
                    "a number above 0 and at most 10",
                )
            }
            Self::Pareto { scale, shape, most: max } => {
                check_positive("scale", scale)?;
                check_number(
                    "shape",
                    shape,
                    shape > 0.0 && shape <= 100.0,
                    "a number above 0 and at most 100",
                )?;
                max.map_or(Ok(()), |max| check_above("most", max, "scale", scale))
            }
            Self::Uniform { least: min, most: max } => check_above("most", max, "least", min),
            Self::Weibull { scale, shape } => {
                check_positive("scale", scale)?;
                check_number(
                    "shape",
                    shape,
                    (0.1..=20.0).contains(&shape),
                    "a number from 0.1 to 20",
                )
            }
        }
    }

    /// The mean in seconds. It is infinite for a Pareto distribution without a maximum whose shape
    /// is at most 1.
    pub fn mean_secs(&self) -> f64 {
        match *self {
            Self::Constant { value } => value.secs(),
            Self::Exponential { mean } => mean.secs(),
            Self::LogNormal { median, sigma } => median.secs() * libm::exp(sigma * sigma / 2.0),
            Self::Pareto { shape, most: None, .. } if shape <= 1.0 => f64::INFINITY,
            Self::Pareto { scale, shape, most: None } => scale.secs() * shape / (shape - 1.0),
            Self::Pareto { scale, shape, most: Some(max) } => {
                // The integral of x f(x) up to the maximum, divided by the probability of a
                // duration up to the maximum. f is the density without truncation.
                let ratio = max.secs() / scale.secs();
                let probability = 1.0 - libm::pow(ratio, -shape);
                scale.secs() * shape * power_integral(ratio, -shape) / probability
            }
            Self::Uniform { least: min, most: max } => f64::midpoint(min.secs(), max.secs()),
            Self::Weibull { scale, shape } => scale.secs() * libm::tgamma(1.0 + 1.0 / shape),
        }
    }

    /// The quantile `p` in seconds: with probability `p`, a random duration is at most this long.
    ///
    /// # Panics
    ///
    /// Unless `p` is at least 0 and below 1.
    pub(crate) fn quantile_secs(&self, p: f64) -> f64 {
        assert!((0.0..1.0).contains(&p), "a quantile must be at least 0 and below 1, not {p}");
        match *self {
            Self::Constant { value } => value.secs(),
            Self::Exponential { mean } => mean.secs() * -libm::log1p(-p),
            Self::LogNormal { median, sigma } => {
                median.secs() * libm::exp(sigma * normal_quantile(p))
            }
            Self::Pareto { scale, shape, most: max } => {
                let beyond = max.map_or(0.0, |max| libm::pow(scale.secs() / max.secs(), shape));
                scale.secs() * libm::pow(1.0 - p * (1.0 - beyond), -1.0 / shape)
            }
            Self::Uniform { least: min, most: max } => (max.secs() - min.secs()) * p + min.secs(),
            Self::Weibull { scale, shape } => {
                scale.secs() * libm::pow(-libm::log1p(-p), 1.0 / shape)
            }
        }
    }

    /// The quantile `p` in seconds of the length-biased distribution.
    ///
    /// If periods with the original distribution follow one another, the period that contains a
    /// given instant has the length-biased distribution, because a long period is more likely to
    /// contain the instant than a short one.
    ///
    /// # Panics
    ///
    /// If the mean is infinite, or unless `p` is at least 0 and below 1.
    pub(crate) fn length_biased_quantile_secs(&self, p: f64) -> f64 {
        assert!((0.0..1.0).contains(&p), "a quantile must be at least 0 and below 1, not {p}");
        assert!(
            self.mean_secs().is_finite(),
            "the mean must be finite for a length-biased distribution"
        );
        match *self {
            Self::Constant { value } => value.secs(),
            Self::Exponential { mean } => mean.secs() * gamma_quantile(2.0, p),
            Self::LogNormal { sigma, .. } => self.quantile_secs(p) * libm::exp(sigma * sigma),
            Self::Pareto { scale, shape, most: max } => {
                let ratio = max.map_or(f64::INFINITY, |max| max.secs() / scale.secs());
                scale.secs() * power_quantile(ratio, shape - 1.0, p)
            }
            Self::Uniform { least: min, most: max } => {
                let min_squared = min.secs().powi(2);
                let max_squared = max.secs().powi(2);
                (min_squared + p * (max_squared - min_squared)).sqrt()
            }
            Self::Weibull { scale, shape } => {
                scale.secs() * libm::pow(gamma_quantile(1.0 + 1.0 / shape, p), 1.0 / shape)
            }
        }
    }
}

/// The integral of x^power from 1 to `max`.
fn power_integral(max: f64, power: f64) -> f64 {
    let exponent = power + 1.0;
    if exponent.abs() < NEARLY_ZERO {
        libm::log(max)
    } else {
        (libm::pow(max, exponent) - 1.0) / exponent
    }
}

/// The quantile `p` of a distribution on 1 to `max` whose density is proportional to x^(-shape -
/// 1).
fn power_quantile(max: f64, shape: f64, p: f64) -> f64 {
    if shape.abs() < NEARLY_ZERO {
        libm::pow(max, p)
    } else {
        libm::pow(1.0 - p * (1.0 - libm::pow(max, -shape)), -1.0 / shape)
    }
}

/// An exponent closer to 0 than this counts as 0, which needs its own formula. The error is
/// negligible.
const NEARLY_ZERO: f64 = 1e-9;

fn check_positive(field: &str, span: Span) -> Result<(), ModelError> {
    if span > Span::ZERO {
        Ok(())
    } else {
        Err(ModelError::value(field, "a duration above 0", span))
    }
}

fn check_above(field: &str, span: Span, min_field: &str, min: Span) -> Result<(), ModelError> {
    if span > min {
        return Ok(());
    }
    Err(ModelError::value(field, format!("a duration above `{min_field}`, which is {min}"), span))
}

fn check_number(field: &str, got: f64, is_valid: bool, expected: &str) -> Result<(), ModelError> {
    if is_valid { Ok(()) } else { Err(ModelError::value(field, expected, got)) }
}

/// Reads the short form, a duration, or the long form, a table. A derived `Deserialize` with
/// `untagged` would not report what is wrong inside the table.
struct DistributionVisitor;

impl<'de> de::Visitor<'de> for DistributionVisitor {
    type Value = Distribution;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "a duration such as \"50 ms\", or a table such as { kind = \"exponential\", mean = \
             \"50 ms\" }",
        )
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Distribution, E> {
        text.parse().map(Distribution::constant).map_err(E::custom)
    }

    fn visit_map<A: de::MapAccess<'de>>(self, map: A) -> Result<Distribution, A::Error> {
        // Because of `remote = "Self"`, this calls the derived function that reads the table, not
        // the trait's method below.
        Distribution::deserialize(MapAccessDeserializer::new(map))
    }
}

impl<'de> Deserialize<'de> for Distribution {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(DistributionVisitor)
    }
}

impl Serialize for Distribution {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Constant { value } => serializer.collect_str(value),
            // Because of `remote = "Self"`, this calls the derived function that writes the table,
            // not this method.
            Self::Exponential { .. }
            | Self::LogNormal { .. }
            | Self::Pareto { .. }
            | Self::Uniform { .. }
            | Self::Weibull { .. } => Self::serialize(self, serializer),
        }
    }
}

/// Adds the short form, a duration, to the derived schema of the table.
fn add_short_form(schema: &mut Schema) {
    let short = schemars::SchemaGenerator::default().root_schema_for::<Span>();
    let forms = schema.get_mut("oneOf").and_then(|forms| forms.as_array_mut());
    forms.expect("the schema of an enum has `oneOf`").insert(0, short.to_value());
}

#[cfg(test)]
pub(super) mod tests;
