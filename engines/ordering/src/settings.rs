//! The parameters that all ordering protocols share, and the limits that follow from them.

use alloc::format;
use alloc::string::String;
use core::fmt;
use core::marker::PhantomData;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{Config, EngineFields, Parameters, Rng, SwarmSetting};

use crate::batches::BatchLimits;
use crate::{Ordering, Shape};

/// The delays of the published runs of Jolteon and of Bullshark.
const CHAIN_BATCH_DELAY: Duration = Duration::from_millis(100);
const DAG_BATCH_DELAY: Duration = Duration::from_millis(200);
/// Twice the size in those runs.
const BATCH_BYTES_MAX: u64 = 1_000_000;
const DELAY_MS_MAX: u64 = 86_400_000;
const HEADER_BATCHES_MAX: u64 = 1_000;
const LEADER_ROUNDS_MAX: u64 = 1_000;

/// How transactions reach the validators.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Dissemination {
    /// Like `Batches`, but a batch is proposed only after a quorum has it.
    Acknowledged,
    /// A batch leaves when it is full or its delay is over.
    #[default]
    Batches,
    /// Transactions leave only with a proposal of the validator that has them.
    InProposal,
}

/// What a user has set. docs/concepts/ordering.md explains each field.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Settings {
    batch_bytes: Option<u64>,
    batch_delay_ms: Option<u64>,
    dissemination: Option<Dissemination>,
    header_batches: Option<u64>,
    header_delay_ms: Option<u64>,
    leader_rounds: Option<u64>,
    leader_seed: Option<u64>,
    timeouts_grow: Option<bool>,
    wait_for_disconnected: Option<bool>,
}

/// The settings as the protocol `P` checks and draws them.
#[derive(Serialize, Deserialize)]
#[serde(bound = "", transparent)]
pub(crate) struct SettingsOf<P> {
    settings: Settings,
    #[serde(skip)]
    protocol: PhantomData<fn() -> P>,
}

/// The constants of an [`Ordering`], for code that is not generic over it.
#[derive(Clone, Copy)]
struct Traits {
    shape: Shape,
    is_paced: bool,
    is_probabilistic: bool,
    waits_for_disconnected: bool,
}

impl Traits {
    const fn of<P: Ordering>() -> Self {
        Self {
            shape: P::SHAPE,
            is_paced: P::IS_PACED,
            is_probabilistic: P::IS_PROBABILISTIC,
            waits_for_disconnected: P::WAITS_FOR_DISCONNECTED,
        }
    }
}

/// The settings of a chain, with the defaults of its protocol.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Policy {
    pub(crate) shape: Shape,
    pub(crate) is_probabilistic: bool,
    pub(crate) timeout: Duration,
    pub(crate) dissemination: Dissemination,
    pub(crate) batch_delay: Duration,
    /// How many new batches a validator makes of its waiting transactions when it proposes.
    pub(crate) batches_on_proposal: usize,
    pub(crate) header_batches: usize,
    pub(crate) header_delay: Duration,
    pub(crate) leader_rounds: u64,
    pub(crate) leader_seed: Option<u64>,
    pub(crate) timeouts_grow: bool,
    pub(crate) waits_for_disconnected: bool,
    pub(crate) limits: BatchLimits,
}

impl Policy {
    pub(crate) fn of<P: Ordering>(config: &Config<P::Params>) -> Self {
        let set = config.shared::<SettingsOf<P>>().settings;
        let timeout = P::timeout(&config.params);
        let leader_rounds = P::leader_rounds(&config.params);
        Self::new(set, Traits::of::<P>(), timeout, leader_rounds, config.validators.len())
    }

    /// The settings that decide what a crash costs, with the protocol's defaults.
    pub(crate) fn in_effect(&self) -> EngineFields {
        let dissemination = match self.dissemination {
            Dissemination::Acknowledged => "acknowledged",
            Dissemination::Batches => "batches",
            Dissemination::InProposal => "in-proposal",
        };
        let fields = [
            ("dissemination".into(), dissemination.into()),
            ("leader_rounds".into(), self.leader_rounds.into()),
            ("timeouts_grow".into(), self.timeouts_grow.into()),
            ("wait_for_disconnected".into(), self.waits_for_disconnected.into()),
        ];
        fields.into_iter().collect()
    }

    fn new(
        set: Settings,
        traits: Traits,
        timeout: Duration,
        leader_rounds: u64,
        validators: usize,
    ) -> Self {
        let dissemination = set.dissemination.unwrap_or_default();
        let usual_delay =
            if traits.shape == Shape::Dag { DAG_BATCH_DELAY } else { CHAIN_BATCH_DELAY };
        let batch_delay = set.batch_delay_ms.map_or(usual_delay, Duration::from_millis);
        let batches_on_proposal = match dissemination {
            Dissemination::InProposal if set.batch_bytes.is_some() => 1,
            Dissemination::InProposal => usize::MAX,
            Dissemination::Batches if set.batch_delay_ms.is_none() => usize::MAX,
            Dissemination::Acknowledged | Dissemination::Batches => 0,
        };
        let usual_delay = if set.header_batches.is_some() { timeout / 2 } else { Duration::ZERO };
        Self {
            shape: traits.shape,
            is_probabilistic: traits.is_probabilistic,
            timeout,
            dissemination,
            batch_delay,
            batches_on_proposal,
            header_batches: set.header_batches.map_or(usize::MAX, |count| count as usize),
            header_delay: set.header_delay_ms.map_or(usual_delay, Duration::from_millis),
            leader_rounds: set.leader_rounds.unwrap_or(leader_rounds),
            leader_seed: set.leader_seed,
            timeouts_grow: set.timeouts_grow.unwrap_or(true),
            waits_for_disconnected: set
                .wait_for_disconnected
                .unwrap_or(traits.waits_for_disconnected),
            limits: BatchLimits::new(
                set.batch_bytes.map(|bytes| bytes as usize),
                (timeout.as_millis() / batch_delay.as_millis().max(1)) as usize,
                validators,
            ),
        }
    }
}

impl Settings {
    fn check(&self, traits: Traits) -> Result<(), String> {
        for (name, value, least, most) in [
            ("batch_bytes", self.batch_bytes, 1, BATCH_BYTES_MAX),
            ("batch_delay_ms", self.batch_delay_ms, 0, DELAY_MS_MAX),
            ("header_batches", self.header_batches, 1, HEADER_BATCHES_MAX),
            ("header_delay_ms", self.header_delay_ms, 0, DELAY_MS_MAX),
            ("leader_rounds", self.leader_rounds, 1, LEADER_ROUNDS_MAX),
            ("leader_seed", self.leader_seed, 0, i64::MAX as u64),
        ] {
            if let Some(value) = value.filter(|value| !(least..=most).contains(value)) {
                return Err(format!("`{name}` is {value}, but must be {least} to {most}"));
            }
        }
        match self.without_effect(traits) {
            Some((name, reason)) => Err(format!("`{name}` has no effect {reason}; leave it out")),
            None => Ok(()),
        }
    }

    /// Half of the runs have the defaults.
    fn for_swarm(traits: Traits, timeout: Duration, setting: &SwarmSetting, rng: &mut Rng) -> Self {
        if rng.below(2) == 0 {
            return Self::default();
        }
        let timeout_ms = timeout.as_millis() as u64;
        let all = [Dissemination::Acknowledged, Dissemination::Batches, Dissemination::InProposal];
        let dissemination = rng.pick(&all).copied();
        let has_timer = dissemination != Some(Dissemination::InProposal);
        let mut perhaps = |values: &[u64]| rng.pick(values).copied().filter(|_| rng.below(2) == 0);
        let header_batches = perhaps(&[1, 2]).filter(|_| traits.is_paced && has_timer);
        // A quiet DAG takes this long for each round.
        let header_delay_ms =
            perhaps(&[timeout_ms / 16, timeout_ms / 4]).filter(|_| traits.is_paced);
        // A timeout that does not grow must outlast a round over the slowest links: the entry into
        // it, its proposal, and the votes.
        let fixed_timeout_min = setting.block_time.max(SwarmSetting::DELAY_MAX * 3);
        Self {
            batch_bytes: perhaps(&[1_000, 20_000, 500_000]),
            batch_delay_ms: perhaps(&[0, timeout_ms / 10, timeout_ms / 2]).filter(|_| has_timer),
            dissemination,
            header_batches: header_batches.filter(|_| header_delay_ms.is_some()),
            header_delay_ms,
            leader_rounds: perhaps(&[1, 2, 3]),
            leader_seed: perhaps(&[1, 2, 3]),
            timeouts_grow: perhaps(&[0]).map(|_| timeout < fixed_timeout_min),
            wait_for_disconnected: perhaps(&[0, 1])
                .filter(|_| traits.is_paced || traits.shape == Shape::Chain)
                .map(|choice| choice == 1),
        }
    }

    /// A parameter that is set but has no effect, with the reason.
    fn without_effect(&self, traits: Traits) -> Option<(&'static str, &'static str)> {
        let batch_delay = self.batch_delay_ms.map(|_| "batch_delay_ms");
        let header_batches = self.header_batches.map(|_| "header_batches");
        let header = header_batches.or(self.header_delay_ms.map(|_| "header_delay_ms"));
        let wait = self.wait_for_disconnected.map(|_| "wait_for_disconnected");
        if let Some(name) = header.filter(|_| traits.shape == Shape::Chain) {
            Some((name, "in a chain, because only a DAG has headers"))
        } else if let Some(name) =
            header.or(wait).filter(|_| traits.shape == Shape::Dag && !traits.is_paced)
        {
            Some((name, "in a protocol without `Ordering::IS_PACED`"))
        } else if self.dissemination == Some(Dissemination::InProposal) {
            let reason = "with `in-proposal`, where transactions leave only with a proposal";
            batch_delay.or(header_batches).map(|name| (name, reason))
        } else {
            header_batches
                .filter(|_| self.header_delay_ms == Some(0))
                .map(|name| (name, "if `header_delay_ms` is 0"))
        }
    }
}

impl<P: Ordering> Parameters for SettingsOf<P> {
    fn check(&self, _: usize) -> Result<(), String> {
        self.settings.check(Traits::of::<P>())
    }

    fn without_effect(&self, _: usize) -> Option<String> {
        self.settings.without_effect(Traits::of::<P>()).map(|(name, _)| name.into())
    }

    fn for_swarm(setting: &SwarmSetting, rng: &mut Rng) -> Self {
        // These are the protocol's own parameters in the same run.
        let timeout = P::timeout(&P::Params::for_swarm(setting, rng));
        let settings = Settings::for_swarm(Traits::of::<P>(), timeout, setting, rng);
        Self { settings, protocol: PhantomData }
    }
}

// Derived implementations would demand the same of the protocol.
impl<P> Clone for SettingsOf<P> {
    fn clone(&self) -> Self {
        Self { ..*self }
    }
}

impl<P> Default for SettingsOf<P> {
    fn default() -> Self {
        Self { settings: Settings::default(), protocol: PhantomData }
    }
}

impl<P> fmt::Debug for SettingsOf<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.settings.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_swarm_fixes_only_timeouts_that_outlast_a_round_over_its_slowest_links() {
        let traits = Traits {
            shape: Shape::Chain,
            is_paced: false,
            is_probabilistic: false,
            waits_for_disconnected: false,
        };
        let is_ever_fixed = |seconds| {
            let timeout = Duration::from_secs(seconds);
            let setting = SwarmSetting::new(4, 1, timeout);
            (0..50).any(|seed| {
                let mut rng = Rng::new(seed, 0, "test");
                Settings::for_swarm(traits, timeout, &setting, &mut rng).timeouts_grow
                    == Some(false)
            })
        };
        assert_eq!([4, 10].map(is_ever_fixed), [false, true]);
    }
}
