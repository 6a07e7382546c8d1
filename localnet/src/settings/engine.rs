//! The engine in the genesis of a new network, with the parameters that the user has set.

use serde_json::Value;
use synod_consensus::engine::EngineError;
use synod_consensus::pow::target_for;
use synod_ledger::{
    CompactTarget, Engine, EngineFields, Lottery, PbftParams, PosParams, PowParams, Retarget,
    Validator,
};

use super::{Consensus, Settings};

/// The fields of a built-in engine that are no parameters, because other settings decide them.
const DERIVED: [&str; 9] = [
    "block_time_ms",
    "declared",
    "difficulty",
    "future_max_ms",
    "name",
    "retarget",
    "slasher",
    "target",
    "validators",
];

impl Settings {
    /// The engine with these validators. The genesis checks the values of a built-in one.
    pub(crate) fn engine(&self, validators: Vec<Validator>) -> Result<Engine, EngineError> {
        let usual = match self.consensus {
            Consensus::Other(engine) => {
                let params = engine.complete(&self.params)?;
                return Ok(Engine::Other(engine.genesis(params, validators, self.block_time_ms())));
            }
            Consensus::Pbft => Engine::Pbft(usual_pbft(validators)),
            Consensus::Pos => Engine::Pos(self.usual_stake()),
            Consensus::Pow => Engine::Pow(self.usual_work()),
        };
        let engine = self.consensus.about().name;
        with_params(usual, &self.params).map_err(|reason| EngineError::Params { engine, reason })
    }

    /// The parameters that are set, and the defaults of the others.
    pub(super) fn all_params(&self) -> EngineFields {
        self.engine(Vec::new()).map_or_else(|_| self.params.clone(), |engine| params_of(&engine))
    }

    fn usual_stake(&self) -> PosParams {
        let block_time_ms = self.block_time_ms();
        let all_stakes = self.stake.0.saturating_mul(self.nodes as u64);
        PosParams {
            // With this difficulty, all stakes together produce one block per block time.
            // In a network to play with, every stake wins each second.
            difficulty: match self.play {
                Some(_) => 1,
                None => all_stakes.saturating_mul(block_time_ms) / 1_000,
            },
            block_time_ms,
            retarget: self.retarget(),
            stake_depth: match self.lottery {
                // Three epochs of 64 blocks. Of the 64 bits of a seed, honest stakers with a
                // majority give more than 32.
                Lottery::Epoch => 192,
                Lottery::Parent => 32,
            },
            // The defaults of a genesis file.
            unbonding: 256,
            future_max_ms: PosParams::future_max_ms_for(block_time_ms),
            slasher: self.slasher,
            finder_share: 10,
        }
    }

    fn usual_work(&self) -> PowParams {
        let hash_rate = self.hash_rate.saturating_mul(self.full_count() as u64);
        PowParams {
            target: match self.play {
                Some(_) => CompactTarget::MAX,
                None => target_for(hash_rate, self.block_time),
            },
            block_time_ms: self.block_time_ms(),
            retarget: self.retarget(),
            declared: false,
        }
    }

    fn retarget(&self) -> Retarget {
        match self.retarget_window {
            window if window > 0 && self.play.is_none() => Retarget::Lwma { window },
            _ => Retarget::Off,
        }
    }

    fn block_time_ms(&self) -> u64 {
        u64::try_from(self.block_time.as_millis()).unwrap_or(u64::MAX)
    }
}

/// The parameters of an engine, as [`Settings::params`] has them.
pub(crate) fn params_of(engine: &Engine) -> EngineFields {
    if let Engine::Other(other) = engine {
        return other.params.clone();
    }
    let mut fields = fields_of(engine);
    fields.retain(|name, _| !DERIVED.contains(&name.as_str()));
    fields
}

/// The defaults of a genesis file.
const fn usual_pbft(validators: Vec<Validator>) -> PbftParams {
    PbftParams {
        validators,
        view_timeout_ms: 2_000,
        batch_delay_ms: 10,
        batch_max: 1_000,
        checkpoint_interval: 100,
        watermark_window: 200,
    }
}

/// A built-in engine with other values. Their names may have `-` or `_`.
fn with_params(mut engine: Engine, given: &EngineFields) -> Result<Engine, String> {
    let known = params_of(&engine);
    for (name, value) in given {
        let field = name.replace('-', "_");
        if !known.contains_key(&field) {
            let names = Vec::from_iter(known.keys().map(String::as_str)).join(", ");
            let names = if names.is_empty() { "none" } else { &names };
            return Err(format!("unknown parameter `{name}`; it has {names}"));
        }
        let mut fields = fields_of(&engine);
        fields.insert(field, value.clone());
        // One at a time, because serde's errors do not name the field.
        engine = serde_json::from_value(Value::Object(fields.into_iter().collect()))
            .map_err(|error| format!("`{name}`: {error}"))?;
    }
    Ok(engine)
}

fn fields_of(engine: &Engine) -> EngineFields {
    serde_json::to_value(engine).and_then(serde_json::from_value).expect("an engine is a table")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(consensus: Consensus, name: &str, value: impl Into<Value>) -> Settings {
        let params = [(name.to_owned(), value.into())].into();
        Settings { consensus, params, ..Settings::default() }
    }

    #[test]
    fn each_parameter_of_a_built_in_engine_changes_itself_and_no_other() {
        let mut tried = 0;
        for consensus in [Consensus::Pbft, Consensus::Pos, Consensus::Pow] {
            let usual = Settings { consensus, ..Settings::default() };
            for (name, default) in usual.all_params() {
                let changed = settings(consensus, &name.replace('_', "-"), 77);
                let mut expected = usual.all_params();
                expected.insert(name.clone(), 77.into());
                assert_eq!(changed.all_params(), expected);
                assert!(usual.check_change(&changed).is_err(), "{name} is fixed by the genesis");
                let same = usual.check_change(&settings(consensus, &name, default));
                assert!(same.is_ok(), "the default of {name} is no other value");
                tried += 1;
            }
        }
        assert_eq!(tried, 8);
    }

    #[test]
    fn a_wrong_parameter_is_named() {
        let table = [
            (settings(Consensus::Pow, "target", 1), "unknown parameter `target`; it has none"),
            (settings(Consensus::Pbft, "validators", 4), "it has batch_delay_ms, batch_max, "),
            (settings(Consensus::Pbft, "batch_max", "many"), "`batch_max`: invalid type"),
            (settings(Consensus::Pos, "finder_share", 256), "`finder_share`: invalid value"),
        ];
        for (settings, expected) in table {
            let error = settings.check().expect_err(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
