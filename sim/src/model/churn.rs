//! Churn: nodes that leave and return. Each node alternates between sessions, in which it is
//! online, and gaps, in which it is offline. This is an alternating renewal process (Leonard, Rai
//! and Loguinov 2005, "On lifetime-based node failure and stochastic resilience of decentralized
//! peer-to-peer networks").
//!
//! The process begins in its stationary state, as if it had been running for ever, so that runs
//! need no time to warm up. A node is online at the start with the probability mean session / (mean
//! session + mean gap). Its first period has a length-biased distribution, and a uniformly
//! distributed part of it is already over (Cox 1962, "Renewal theory", chapter 5).

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_machine::{Rng, Time};

use super::quantiles::{to_nanos, to_probability};
use super::{Chance, Distribution, ModelError, QuantileTable};

/// How long nodes stay online and offline. Each node comes and goes independently of the others.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Churn {
    /// How long a node stays online. Measured sessions have heavy tails: at any time most online
    /// nodes are long-lived, while the others change quickly (Stutzbach and Rejaie 2005,
    /// "Characterizing churn in peer-to-peer networks").
    pub sessions: Distribution,
    /// How long a node stays offline.
    pub gaps: Distribution,
}

impl Churn {
    /// Checks that both distributions are valid and have a finite mean above 0. Otherwise there is
    /// no stationary state.
    pub fn check(&self) -> Result<(), ModelError> {
        for (part, distribution) in [("sessions", &self.sessions), ("gaps", &self.gaps)] {
            distribution.check().map_err(|error| error.within(part))?;
            let mean = distribution.mean_secs();
            if !mean.is_finite() {
                return Err(ModelError::infinite_mean(part));
            }
            if to_nanos(mean) == 0 {
                return Err(ModelError::value(
                    part,
                    "a mean of at least a nanosecond",
                    "a shorter one",
                ));
            }
        }
        Ok(())
    }

    /// Checks the distributions and compiles them.
    pub fn compile(&self) -> Result<ChurnModel, ModelError> {
        self.check()?;
        let session = self.sessions.mean_secs();
        let gap = self.gaps.mean_secs();
        Ok(ChurnModel(Arc::new(Periods {
            sessions: QuantileTable::new(&self.sessions)?,
            gaps: QuantileTable::new(&self.gaps)?,
            online_chance: Chance::new(session / (session + gap)),
        })))
    }
}

/// A compiled [`Churn`]. The processes of all nodes share its tables.
#[derive(Clone, Debug)]
pub struct ChurnModel(Arc<Periods>);

#[derive(Debug)]
struct Periods {
    sessions: QuantileTable,
    gaps: QuantileTable,
    /// The probability that a node is online at the start.
    online_chance: Chance,
}

impl ChurnModel {
    /// The churn of one node from `start` on. `rng` must not be shared with other nodes.
    pub fn process(&self, start: Time, mut rng: Rng) -> ChurnProcess {
        let periods = &self.0;
        let starts_online = periods.online_chance.hits(rng.next_u64());
        let period = if starts_online { &periods.sessions } else { &periods.gaps };
        let length =
            period.distribution().length_biased_quantile_secs(to_probability(rng.next_u64()));
        let remaining = to_nanos(length * to_probability(rng.next_u64()));
        ChurnProcess {
            periods: Arc::clone(periods),
            rng,
            starts_online,
            is_online: starts_online,
            at: Time(start.0.saturating_add(remaining)),
        }
    }
}

/// What a node does at the end of a period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChurnEvent {
    /// The node goes offline.
    Down,
    /// The node comes online.
    Up,
}

/// The churn of one node: an endless iterator of events, in ascending order of time.
#[derive(Clone, Debug)]
pub struct ChurnProcess {
    periods: Arc<Periods>,
    rng: Rng,
    starts_online: bool,
    is_online: bool,
    /// The time of the next event.
    at: Time,
}

impl ChurnProcess {
    /// Whether the node is online at the start, before the first event.
    pub const fn starts_online(&self) -> bool {
        self.starts_online
    }
}

impl Iterator for ChurnProcess {
    type Item = (Time, ChurnEvent);

    fn next(&mut self) -> Option<(Time, ChurnEvent)> {
        let at = self.at;
        self.is_online = !self.is_online;
        let (event, period) = if self.is_online {
            (ChurnEvent::Up, &self.periods.sessions)
        } else {
            (ChurnEvent::Down, &self.periods.gaps)
        };
        // At least a nanosecond, so that time advances even after a period of length 0.
        let length = period.sample(self.rng.next_u64()).max(1);
        self.at = Time(at.0.saturating_add(length));
        Some((at, event))
    }
}

#[cfg(test)]
mod tests {
    use super::super::Span;
    use super::*;

    /// One hour in milliseconds.
    const HOUR: u64 = 3_600_000;

    fn exponential(millis: u64) -> Distribution {
        Distribution::Exponential { mean: Span::from_millis(millis) }
    }

    fn churns() -> Vec<Churn> {
        let span = Span::from_millis;
        vec![
            Churn { sessions: exponential(3 * HOUR), gaps: exponential(HOUR) },
            Churn {
                sessions: Distribution::constant(span(3 * HOUR)),
                gaps: Distribution::constant(span(HOUR)),
            },
            Churn {
                sessions: Distribution::Weibull { scale: span(HOUR), shape: 0.5 },
                gaps: Distribution::LogNormal { median: span(HOUR / 2), sigma: 0.5 },
            },
            Churn {
                sessions: Distribution::Pareto { scale: span(HOUR / 2), shape: 2.5, most: None },
                gaps: Distribution::Uniform { least: span(0), most: span(HOUR) },
            },
            Churn {
                sessions: Distribution::Pareto {
                    scale: span(HOUR / 60),
                    shape: 1.0,
                    most: Some(span(9 * HOUR)),
                },
                gaps: exponential(HOUR),
            },
        ]
    }

    #[test]
    fn a_peer_alternates_between_online_and_offline_as_its_seed_determines() {
        let model = churns()[0].compile().expect("the churn is valid");
        let events = |peer| {
            model
                .process(Time::from_secs(5), Rng::new(1, peer, "churn"))
                .take(50)
                .collect::<Vec<_>>()
        };
        let first = events(1);
        assert_eq!(first, events(1));
        assert_ne!(first, events(2));
        assert!(first[0].0 >= Time::from_secs(5), "no event may be before the start");
        for pair in first.windows(2) {
            assert!(pair[0].0 < pair[1].0, "{pair:?}");
            assert_ne!(pair[0].1, pair[1].1, "{pair:?}");
        }
        let is_online = model.process(Time::ZERO, Rng::new(1, 1, "churn")).starts_online();
        assert_eq!(first[0].1, if is_online { ChurnEvent::Down } else { ChurnEvent::Up });
    }

    #[test]
    fn the_share_of_online_peers_is_the_same_at_all_times() {
        let peers = 20_000_u32;
        for churn in churns() {
            let model = churn.compile().expect("the churn is valid");
            let session = churn.sessions.mean_secs();
            let gap = churn.gaps.mean_secs();
            let expected = session / (session + gap) * f64::from(peers);
            let instants =
                [Time::ZERO, Time::from_secs(600), Time::from_secs(5_000), Time::from_secs(40_000)];
            let mut online = [0_u32; 4];
            for peer in 0..peers {
                let process = model.process(Time::ZERO, Rng::new(7, peer.into(), "churn"));
                let mut is_online = process.starts_online();
                let mut events = process.peekable();
                for (instant, count) in instants.iter().zip(&mut online) {
                    while let Some((_, event)) = events.next_if(|(at, _)| at <= instant) {
                        is_online = event == ChurnEvent::Up;
                    }
                    *count += u32::from(is_online);
                }
            }
            // The tolerance is five standard deviations of a binomial distribution, at most 354 for
            // 20,000 nodes.
            for (instant, count) in instants.iter().zip(online) {
                let error = f64::from(count) - expected;
                assert!(
                    error.abs() < 354.0,
                    "{churn:?}: {count} peers online instead of {expected} at {instant}"
                );
            }
        }
    }

    #[test]
    fn periods_need_a_finite_mean_above_zero() {
        let infinite = Distribution::Pareto { scale: Span::from_millis(1), shape: 1.0, most: None };
        let error = Churn { sessions: exponential(1), gaps: infinite }
            .check()
            .map_err(|error| error.to_string());
        let expected = "gaps: expected a finite mean (a `shape` above 1, or a maximum in `most`), \
                        got an infinite one";
        assert_eq!(error, Err(expected.to_owned()));
        let zero = Churn { sessions: Distribution::constant(Span::ZERO), gaps: exponential(1) };
        let error = zero.check().map_err(|error| error.to_string());
        assert_eq!(
            error,
            Err("sessions: expected a mean of at least a nanosecond, got a shorter one".to_owned())
        );
        let error = Churn { sessions: exponential(0), gaps: exponential(1) }
            .check()
            .map_err(|error| error.to_string());
        assert_eq!(error, Err("sessions.mean: expected a duration above 0, got 0s".to_owned()));
    }

    #[test]
    fn churn_is_read_from_two_distributions() {
        let text = "sessions = { kind = 'weibull', scale = '1 h', shape = 0.5 }\ngaps = '10 min'";
        let churn: Churn = toml::from_str(text).expect("the churn parses");
        assert_eq!(churn.gaps, Distribution::constant(Span::from_millis(600_000)));
        assert!(toml::from_str::<Churn>("sessions = '1 h'").is_err());
    }
}
