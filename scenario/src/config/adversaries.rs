//! The Byzantine validators of a scenario.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::de::{self, IntoDeserializer as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_consensus::adversary::Behaviour;
use synod_consensus::engine;
use synod_machine::PeerId;

use super::{EngineConfig, PeerSelection, SCHEDULED, ScenarioError};
use crate::terms::{TWINS, ValidatorNodes};

/// Validators that are Byzantine during the whole run. After a `switch`, they are so if they are
/// validators and the engine has their behaviour.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct AdversaryConfig {
    /// The nodes, which must be validators. A random selection draws among these.
    pub peers: PeerSelection,
    /// Their behaviour. With `twins`, each of them runs twice with one key, under partitions that
    /// change with the rounds: those of the `schedule`, or else random ones. With `scheduled`, they
    /// follow the protocol except for their moves in the `schedule`, and clients avoid them.
    /// Engines other than pBFT have `replayer`, `silent`, `slow`, and behaviours of their own.
    #[serde(serialize_with = "write_behaviour", deserialize_with = "read_behaviour")]
    #[schemars(with = "ValidatorBehaviour")]
    pub behaviour: ValidatorBehaviour,
}

/// The behaviour of a Byzantine validator.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Vice")]
pub enum ValidatorBehaviour {
    /// Votes for all proposals, and proposes two blocks for each height.
    Colluder,
    /// As the primary, proposes one block to half of the nodes and a different one to the others.
    EquivocatingPrimary,
    /// Sends votes for the proposed block to half of the nodes, and votes for an invented block to
    /// the others.
    EquivocatingVoter,
    /// Equivocates as primary and as voter.
    Equivocator,
    /// After each of its messages, sends a forged copy.
    Forger,
    /// Hides prepared blocks in view changes and, as the new primary, sends two different new-view
    /// messages.
    LyingChanger,
    /// Sends corrupt blocks to validators that are catching up.
    LyingDonor,
    /// `twins`, `scheduled`, or a behaviour that only engines other than pBFT have.
    #[serde(skip)]
    Other(&'static str),
    /// Repeats old messages.
    Replayer,
    /// Sends messages to half of its neighbours only.
    Selective,
    /// Sends no consensus messages.
    Silent,
    /// As the primary, delays every proposal by nine tenths of the view timeout.
    Slow,
}

impl ValidatorBehaviour {
    /// The behaviour with this name, if pBFT or an added engine has it.
    pub fn named(name: &str) -> Result<Self, de::value::Error> {
        let added = engine::added()
            .flat_map(|engine| engine.adversaries())
            .chain([&TWINS, &SCHEDULED])
            .find(|known| **known == name);
        Self::deserialize(name.into_deserializer())
            .or_else(|error| added.map(|name| Self::Other(name)).ok_or(error))
    }

    fn name(self) -> String {
        let Self::Other(name) = self else {
            return serde_json::to_value(self)
                .ok()
                .and_then(|name| Some(name.as_str()?.to_owned()))
                .unwrap_or_default();
        };
        name.to_owned()
    }

    /// Returns the same behaviour as the type in `consensus`, or what the engine expects instead.
    fn behaviour(self, engine: &EngineConfig) -> Result<Behaviour, String> {
        match engine {
            EngineConfig::Other(_) | EngineConfig::Pbft { .. }
                if self == Self::Other(SCHEDULED) =>
            {
                Ok(Behaviour::Other(SCHEDULED))
            }
            EngineConfig::Other(other) => {
                let known = other.engine.adversaries();
                let found = known.iter().find(|known| **known == self.name());
                found
                    .map(|name| Behaviour::Other(name))
                    .ok_or_else(|| format!("one of {}", known.join(", ")))
            }
            EngineConfig::Pbft { .. } if self == Self::Other(TWINS) => Ok(Behaviour::Other(TWINS)),
            EngineConfig::Pbft { view_timeout, .. } => {
                Behaviour::named(&self.name(), view_timeout.duration())
                    .ok_or_else(|| format!("one of {}, {TWINS}", Behaviour::NAMES.join(", ")))
            }
            EngineConfig::Pos { .. } | EngineConfig::Pow => {
                Err("a chain with validators, such as a PBFT chain".to_owned())
            }
        }
    }
}

fn write_behaviour<S: Serializer>(
    behaviour: &ValidatorBehaviour,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&behaviour.name())
}

fn read_behaviour<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<ValidatorBehaviour, D::Error> {
    ValidatorBehaviour::named(&String::deserialize(deserializer)?).map_err(de::Error::custom)
}

/// The nodes and the behaviour of each entry of a scenario's `adversaries`.
#[derive(Clone, Debug, Default)]
pub(super) struct Adversaries(Vec<(Vec<PeerId>, ValidatorBehaviour)>);

impl Adversaries {
    /// Draws each entry among the validators of the first era that it fits, in a network of this
    /// many nodes.
    pub(super) fn draw(
        adversaries: &[AdversaryConfig],
        eras: &[(&EngineConfig, &ValidatorNodes)],
        peers: u32,
        seed: u64,
    ) -> Result<Self, ScenarioError> {
        let mut drawn = Self::default();
        for (index, adversary) in adversaries.iter().enumerate() {
            let group = adversary.draw(eras, peers, seed);
            let group = group.map_err(|error| error.within(&format!("adversaries[{index}]")))?;
            drawn.0.push((group, adversary.behaviour));
        }
        // The last entry for a node counts, which must leave each earlier entry a node.
        let acting = eras.iter().map(|(engine, nodes)| (engine, drawn.in_era(engine, nodes)));
        let acting = Vec::from_iter(acting);
        for (index, (group, behaviour)) in drawn.0.iter().enumerate() {
            let acts = acting.iter().any(|(engine, acting)| {
                let Ok(own) = behaviour.behaviour(engine) else { return false };
                group.iter().any(|peer| acting.get(peer) == Some(&own))
            });
            if !acts && let Some(first) = group.first() {
                let expected = "a node that no later entry names, because a node has one behaviour";
                let field = format!("adversaries[{index}].peers");
                return Err(ScenarioError::field(field, expected, format!("node {}", first.0)));
            }
        }
        Ok(drawn)
    }

    /// The Byzantine validators of an era, and their behaviour.
    pub(super) fn in_era(
        &self,
        engine: &EngineConfig,
        validators: &ValidatorNodes,
    ) -> BTreeMap<PeerId, Behaviour> {
        let mut acting = BTreeMap::new();
        for (group, behaviour) in &self.0 {
            let Ok(behaviour) = behaviour.behaviour(engine) else { continue };
            for peer in group.iter().filter(|peer| validators.contains(**peer)) {
                acting.insert(*peer, behaviour);
            }
        }
        acting
    }

    /// Like [`Self::in_era`], but without twins, whose copies a run has from its start.
    pub(super) fn in_later_era(
        &self,
        engine: &EngineConfig,
        validators: &ValidatorNodes,
    ) -> BTreeMap<PeerId, Behaviour> {
        let mut acting = self.in_era(engine, validators);
        acting.retain(|_, behaviour| *behaviour != Behaviour::Other(TWINS));
        acting
    }
}

impl AdversaryConfig {
    /// Draws the nodes. If no era fits, the error is that of the last one with validators.
    fn draw(
        &self,
        eras: &[(&EngineConfig, &ValidatorNodes)],
        peers: u32,
        seed: u64,
    ) -> Result<Vec<PeerId>, ScenarioError> {
        let draw_in = |(engine, validators): &(&EngineConfig, &ValidatorNodes)| {
            let wrong =
                |expected| ScenarioError::field("behaviour", expected, self.behaviour.name());
            self.behaviour.behaviour(engine).map_err(wrong)?;
            let validators = Vec::from_iter(validators.nodes());
            self.peers.draw_among(peers, &validators, "validators", seed, "peers")
        };
        let first = draw_in(&eras[0]);
        if self.behaviour == ValidatorBehaviour::Other(TWINS) {
            return first;
        }
        let later = eras[1..].iter().filter(|(_, validators)| validators.count() > 0);
        later.fold(first, |drawn, era| drawn.or_else(|_| draw_in(era)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::Scenario;

    #[test]
    fn random_adversaries_are_drawn_among_the_validators() {
        let parse = |count: u32| {
            Scenario::parse(&format!(
                "name = 'a'
                peers = 20
                topology.kind = 'complete'
                links.delay = '1 ms'
                stop.time = '1 s'
                chain.engine = {{ kind = 'pbft', validators = 4 }}
                adversaries = [{{ peers = {{ count = {count} }}, behaviour = 'silent' }}]"
            ))
        };
        let scenario = parse(1).expect("the scenario is valid");
        let plans = (1..=20).map(|seed| scenario.draw_in(seed, ".".as_ref()).expect("it is valid"));
        let drawn = plans.flat_map(|plan| plan.adversaries.into_keys()).map(|peer| peer.0);
        assert_eq!(BTreeSet::from_iter(drawn), [0, 1, 2, 3].into());
        let error = parse(5).expect_err("there are too few validators").to_string();
        assert!(error.contains("at most 4, the number of validators, got 5"), "{error}");
    }
}
