//! The section `chain.engine` of an engine that the program has added.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use synod_consensus::engine::EngineType;
use synod_ledger::{Engine, EngineFields, FieldValue, OTHER_VALIDATORS_MAX, VALIDATORS_MAX};

use super::{EngineConfig, STAKES, Scenario, kinds};

/// An engine that the program has added. In a file, `kind` is its name, and its parameters stand
/// beside it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherEngine {
    /// The engine.
    pub engine: &'static EngineType,
    /// The number of validators, at most 255. They are the first nodes. By default all nodes, up
    /// to 128.
    pub validators: Option<u32>,
    /// All its parameters.
    pub params: EngineFields,
}

impl OtherEngine {
    /// The number of validators in a network of this many nodes.
    pub fn validator_count(&self, peers: u32) -> u32 {
        self.validators.unwrap_or(peers.min(VALIDATORS_MAX as u32))
    }
}

impl Scenario {
    /// Says so if all nodes would be validators by default, but there are too many.
    pub fn validators_warning(&self) -> Option<String> {
        let EngineConfig::Other(engine) = &self.chain.engine else { return None };
        let is_default = self.chain.enabled && engine.validators.is_none();
        validator_limit_warning(self.peers as usize, "chain.engine.validators")
            .filter(|_| is_default)
    }
}

/// Says so if not all of so many nodes are validators by default. `setting` chooses their number.
pub fn validator_limit_warning(nodes: usize, setting: &str) -> Option<String> {
    (nodes > VALIDATORS_MAX).then(|| {
        format!(
            "only {VALIDATORS_MAX} of the {nodes} nodes are validators by default, and the others \
             follow the chain; choose their number with `{setting}` (pbft takes up to \
             {VALIDATORS_MAX}, other engines {OTHER_VALIDATORS_MAX})"
        )
    })
}

pub(super) fn serialize<S: Serializer>(
    config: &EngineConfig,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let EngineConfig::Other(OtherEngine { engine, validators, params }) = config else {
        return config.serialize(serializer);
    };
    let own = [
        ("kind", Some(engine.about().name.into())),
        ("validators", validators.map(FieldValue::from)),
    ];
    let own = own.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
    serializer.collect_map(
        own.chain(params.iter().map(|(name, value)| (name.replace('_', "-"), value.clone()))),
    )
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<EngineConfig, D::Error> {
    let mut fields = EngineFields::deserialize(deserializer)?;
    let Some(kind) = fields
        .get("kind")
        .and_then(FieldValue::as_str)
        .filter(|kind| !Engine::BUILT_IN.contains(kind))
    else {
        if fields.contains_key(STAKES) && fields.get("kind").is_some_and(|kind| kind == "pos") {
            return Err(de::Error::custom("pos takes its `stakes` as `chain.params.stakes`"));
        }
        let table = FieldValue::Object(fields.clone().into_iter().collect());
        let config = serde_json::from_value(table).map_err(de::Error::custom)?;
        fields.remove("kind");
        return kinds::check_known("chain.engine", fields.keys()).map(|()| config);
    };
    let engine = EngineType::named(kind).map_err(de::Error::custom)?;
    fields.remove("kind");
    let validators = fields.remove("validators").map(u32::deserialize).transpose();
    let validators =
        validators.map_err(|error| de::Error::custom(format!("`validators`: {error}")))?;
    for (name, value) in &fields {
        let other = name.replace('_', "-");
        if fields.get(&other).is_some_and(|its| its != value) {
            let message = format!("`{name}` and `{other}` are one parameter; remove one of them");
            return Err(de::Error::custom(message));
        }
    }
    let params = engine.complete(&fields).map_err(de::Error::custom)?;
    Ok(EngineConfig::Other(OtherEngine { engine, validators, params }))
}
