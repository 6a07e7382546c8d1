use super::*;

/// Distributions of each kind, with ordinary and with extreme parameters.
pub(in crate::model) fn distributions() -> Vec<Distribution> {
    let span = Span::from_millis;
    vec![
        Distribution::constant(span(50)),
        Distribution::Exponential { mean: span(50) },
        Distribution::LogNormal { median: span(50), sigma: 0.5 },
        Distribution::LogNormal { median: span(50), sigma: 1.2 },
        Distribution::Pareto { scale: span(20), shape: 1.5, most: None },
        Distribution::Pareto { scale: span(20), shape: 0.5, most: None },
        Distribution::Pareto { scale: span(20), shape: 1.0, most: Some(span(2_000)) },
        Distribution::Pareto { scale: span(20), shape: 2.0, most: Some(span(2_000)) },
        Distribution::Uniform { least: span(0), most: span(10) },
        Distribution::Uniform { least: span(90), most: span(110) },
        Distribution::Weibull { scale: span(3_600_000), shape: 0.6 },
        Distribution::Weibull { scale: span(50), shape: 3.0 },
    ]
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    delay: Distribution,
}

fn read(text: &str) -> Result<Distribution, String> {
    toml::from_str(text)
        .map(|document: Document| document.delay)
        .map_err(|error| error.message().to_owned())
}

#[test]
fn each_distribution_can_be_read_and_written() {
    let span = Span::from_millis;
    let forms = [
        ("delay = '50 ms'", Distribution::constant(span(50))),
        ("delay = { kind = 'constant', value = '50 ms' }", Distribution::constant(span(50))),
        (
            "delay = { kind = 'exponential', mean = '1.5 s' }",
            Distribution::Exponential { mean: span(1_500) },
        ),
        (
            "delay = { kind = 'log-normal', median = '50 ms', sigma = 0.5 }",
            Distribution::LogNormal { median: span(50), sigma: 0.5 },
        ),
        (
            "delay = { kind = 'pareto', scale = '20 ms', shape = 2 }",
            Distribution::Pareto { scale: span(20), shape: 2.0, most: None },
        ),
        (
            "delay = { kind = 'pareto', scale = '20 ms', shape = 1.5, most = '2 s' }",
            Distribution::Pareto { scale: span(20), shape: 1.5, most: Some(span(2_000)) },
        ),
        (
            "delay = { kind = 'uniform', least = '0 s', most = '10 ms' }",
            Distribution::Uniform { least: span(0), most: span(10) },
        ),
        (
            "[delay]\nkind = 'weibull'\nscale = '1 h'\nshape = 0.6",
            Distribution::Weibull { scale: span(3_600_000), shape: 0.6 },
        ),
    ];
    for (text, distribution) in forms {
        assert_eq!(read(text), Ok(distribution), "{text}");
    }
    for delay in distributions() {
        let text = toml::to_string(&Document { delay: delay.clone() })
            .expect("a distribution can be written");
        assert_eq!(read(&text), Ok(delay), "{text}");
    }
}

#[test]
fn parse_errors_name_the_mistake() {
    let mistakes = [
        (
            "delay = '50'",
            "expected a duration of at most 100 years with its unit, such as 50 ms, 1.5 s or 10 \
             min, got `50`",
        ),
        ("delay = { kind = 'exponential' }", "missing field `mean`"),
        (
            "delay = { kind = 'exponential', mean = '1 s', sigma = 2 }",
            "unknown field `sigma`, expected `mean`",
        ),
        ("delay = { mean = '1 s' }", "missing field `kind`"),
    ];
    for (text, message) in mistakes {
        assert_eq!(read(text), Err(message.to_owned()), "{text}");
    }
    let unknown = read("delay = { kind = 'normal', mean = '1 s' }")
        .expect_err("there is no such distribution");
    assert!(
        unknown.starts_with("unknown variant `normal`, expected one of `constant`, `exponential`"),
        "{unknown}"
    );
    let number = read("delay = 50").expect_err("a number has no unit");
    assert!(number.contains("expected a duration such as \"50 ms\", or a table"), "{number}");
}

#[test]
fn parameters_out_of_range_are_rejected() {
    let mistakes = [
        ("{ kind = 'exponential', mean = '0 s' }", "mean: expected a duration above 0, got 0s"),
        (
            "{ kind = 'log-normal', median = '1 s', sigma = 11 }",
            "sigma: expected a number above 0 and at most 10, got 11",
        ),
        (
            "{ kind = 'log-normal', median = '1 s', sigma = nan }",
            "sigma: expected a number above 0 and at most 10, got NaN",
        ),
        (
            "{ kind = 'pareto', scale = '1 s', shape = 0 }",
            "shape: expected a number above 0 and at most 100, got 0",
        ),
        (
            "{ kind = 'pareto', scale = '1 s', shape = 1, most = '1 s' }",
            "most: expected a duration above `scale`, which is 1s, got 1s",
        ),
        (
            "{ kind = 'uniform', least = '2 s', most = '1 s' }",
            "most: expected a duration above `least`, which is 2s, got 1s",
        ),
        (
            "{ kind = 'weibull', scale = '1 s', shape = 0.05 }",
            "shape: expected a number from 0.1 to 20, got 0.05",
        ),
    ];
    for (distribution, message) in mistakes {
        let distribution =
            read(&format!("delay = {distribution}")).expect("the distribution parses");
        assert_eq!(
            distribution.check().map_err(|error| error.to_string()),
            Err(message.to_owned())
        );
    }
    for distribution in distributions() {
        assert_eq!(distribution.check(), Ok(()), "{distribution:?}");
    }
}

#[test]
fn the_schema_has_the_short_form_and_all_distributions() {
    let schema = schemars::schema_for!(Distribution).to_value();
    let forms = schema["oneOf"].as_array().expect("the schema has `oneOf`");
    assert_eq!(forms.len(), 7, "the short form and a table for each of the six kinds");
    assert_eq!(forms[0]["type"], "string");
    assert_eq!(forms[1]["properties"]["kind"]["const"], "constant");
    assert!(
        schema["description"]
            .as_str()
            .is_some_and(|text| text.starts_with("A duration, either constant or random"))
    );
    assert_eq!(schema["title"], "Distribution");
}

#[test]
fn the_mean_is_the_average_of_all_quantiles() {
    for distribution in distributions() {
        let count = 100_000;
        let sum: f64 = (0..count)
            .map(|n| distribution.quantile_secs((f64::from(n) + 0.5) / f64::from(count)))
            .sum();
        let mean = distribution.mean_secs();
        if mean.is_finite() {
            // For the Pareto distribution with shape 1.5, the sum misses about 1 % of the mean in
            // the tail.
            assert!((sum / f64::from(count) / mean - 1.0).abs() < 0.02, "{distribution:?}");
        }
    }
    let heavy_tailed =
        Distribution::Pareto { scale: Span::from_millis(20), shape: 0.5, most: None };
    assert_eq!(heavy_tailed.mean_secs(), f64::INFINITY);
}

#[test]
fn the_length_biased_distribution_weights_periods_by_their_length() {
    for distribution in
        distributions().into_iter().filter(|distribution| distribution.mean_secs().is_finite())
    {
        // For every distribution, the length-biased mean of 1/L is 1 divided by the ordinary mean
        // of L.
        let count = 100_000;
        let middle = |n: i32| (f64::from(n) + 0.5) / f64::from(count);
        let inverse: f64 =
            (0..count).map(|n| 1.0 / distribution.length_biased_quantile_secs(middle(n))).sum();
        let error = distribution.mean_secs() * inverse / f64::from(count) - 1.0;
        assert!(error.abs() < 0.02, "{distribution:?}: {error}");
    }
}
