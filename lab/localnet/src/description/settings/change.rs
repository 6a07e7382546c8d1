//! Which settings of an existing network may change.

use std::collections::BTreeMap;

use synod_consensus::engine::Makers;
use synod_text::duration::DurationForm;

use super::{Replacing, Settings};
use crate::description::check::check_counts;
use crate::error::LocalnetError;

impl Settings {
    /// Checks that an existing network with these settings can change to the settings `new`.
    /// Settings that determine the genesis or the number of nodes are fixed.
    pub(crate) fn check_change(&self, new: &Self) -> Result<(), LocalnetError> {
        let contradiction = |option: &str, expected, got| {
            let is_ignored = match option {
                "block_time" => !self.consensus.has_block_time(),
                "lottery" => self.consensus.makers() != Makers::Stakers,
                _ => false,
            };
            let option = option.to_owned();
            Err(LocalnetError::Contradiction {
                is_switched: false,
                is_ignored,
                option,
                expected,
                got,
            })
        };
        // Check the engine first: the stored settings may be invalid for another engine, and that
        // error would hide the real cause.
        if new.consensus != self.consensus {
            let [expected, got] = [self, new].map(|it| it.consensus.about().name.to_owned());
            return contradiction("consensus", expected, got);
        }
        if new.topology != self.topology {
            let show = |it: &Self| it.topology.as_ref().map_or("none".into(), ToString::to_string);
            return contradiction("topology", show(self), show(new));
        }
        // Leave out the settings that name nodes: they may be added ones, which the settings do not
        // cover.
        let as_new = |it: &Self| {
            Self {
                adversaries: BTreeMap::new(),
                overlay: BTreeMap::new(),
                replace_by_fee: Replacing::NONE,
                topology: None,
                ..it.clone()
            }
            .describe()
        };
        check_counts(new.nodes, new.light)?;
        // Validators may be added nodes too. Then even the old settings are invalid on their own,
        // and only the description can be checked.
        if as_new(self).is_ok() {
            as_new(new)?;
        }
        if new.nodes != self.nodes {
            return contradiction("nodes", self.nodes.to_string(), new.nodes.to_string());
        }
        let [old_play, new_play] = [self.play(), new.play()];
        if new_play.mine.is_timed() != old_play.mine.is_timed() {
            return contradiction("mine", old_play.mine.name().into(), new_play.mine.name().into());
        }
        let show = |value: Option<u64>| value.map_or("none".to_owned(), |it| it.to_string());
        if new_play.seed != old_play.seed {
            return contradiction("play.seed", show(old_play.seed), show(new_play.seed));
        }
        // The genesis names the validators.
        if new.validator_count() != self.validator_count() {
            return contradiction(
                "validators",
                self.validator_count().to_string(),
                new.validator_count().to_string(),
            );
        }
        // Some defaults follow from other settings, whose changes are reported below.
        let with_new_params = Self { params: new.params.clone(), ..self.clone() };
        if with_new_params.chain().all_params() != self.chain().all_params() {
            let show = |settings: &Self| {
                serde_json::to_string(&settings.chain().all_params().unwrap_or_default())
                    .expect("they are JSON values")
            };
            return contradiction("params", show(self), show(&with_new_params));
        }
        if new.block_time != self.block_time {
            let show = |duration| DurationForm::Argument.format(duration);
            return contradiction("block_time", show(self.block_time), show(new.block_time));
        }
        // The new settings, with every changeable setting reset to its current value.
        let new_fixed = Self {
            adversaries: self.adversaries.clone(),
            defences: self.defences.clone(),
            dht: self.dht.clone(),
            gossip: self.gossip,
            hash_rate: self.hash_rate,
            light: self.light,
            overlay: self.overlay.clone(),
            params: self.params.clone(),
            payments: self.payments,
            play: self.play,
            prune: self.prune,
            regions: self.regions.clone(),
            replace_by_fee: self.replace_by_fee.clone(),
            replicas: self.replicas,
            search: self.search.clone(),
            transport: self.transport,
            validators: self.validators,
            ..new.clone()
        };
        let table = |settings: &Self| toml::Value::Table(settings.to_table());
        match first_difference("", &table(self), &table(&new_fixed)) {
            Some((option, [expected, got])) => contradiction(&option, expected, got),
            None => Ok(()),
        }
    }

    /// The settings as a table that can be compared field by field. A parameter that exceeds TOML's
    /// largest integer becomes a string.
    pub(crate) fn to_table(&self) -> toml::Table {
        let mut settings = self.clone();
        for value in settings.params.values_mut() {
            if toml::Value::try_from(&*value).is_err() {
                *value = value.to_string().into();
            }
        }
        toml::Table::try_from(&settings).expect("settings are a table")
    }
}

/// The path of the first value that differs, such as `ledger.subsidy` or `wallets.alice.coins`, and
/// both values.
pub(crate) fn first_difference(
    path: &str,
    left: &toml::Value,
    right: &toml::Value,
) -> Option<(String, [String; 2])> {
    use toml::Value::{Array, Table};
    let below =
        |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
    match (left, right) {
        (Table(left), Table(right)) if left.keys().eq(right.keys()) => left
            .iter()
            .find_map(|(name, value)| first_difference(&below(name), value, &right[name])),
        (Array(left), Array(right)) if left.iter().map(label).eq(right.iter().map(label)) => left
            .iter()
            .zip(right)
            .find_map(|(left, right)| first_difference(&below(&label(left)), left, right)),
        _ => (left != right).then(|| (path.to_owned(), [left, right].map(label))),
    }
}

/// A short text for a value: the name of a table, the names in a list, or the value itself.
fn label(value: &toml::Value) -> String {
    match value {
        toml::Value::Array(items) if items.is_empty() => "none".to_owned(),
        toml::Value::Array(items) => items.iter().map(label).collect::<Vec<_>>().join(", "),
        toml::Value::String(text) => text.clone(),
        toml::Value::Table(table) => table.get("name").map_or_else(|| value.to_string(), label),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use synod_ledger::Amount;

    use super::*;
    use crate::description::settings::consensus::Consensus;
    use crate::description::settings::{Gossip, Transport};

    #[test]
    fn settings_that_determine_the_chain_cannot_change() {
        let current = Settings::default();
        let faster = Settings {
            hash_rate: 9,
            transport: Transport::Both,
            gossip: Gossip::Mesh,
            ..current.clone()
        };
        assert!(current.check_change(&faster).is_ok());
        let mut richer = current.clone();
        let mut fewer = current.clone();
        let mut cheaper = current.clone();
        richer.wallets[0].coins = 7;
        fewer.wallets.truncate(2);
        cheaper.ledger.fee_min = Amount(0);
        for (new, expected) in [
            (Settings { nodes: 6, ..current.clone() }, "nodes = 5, not 6"),
            (
                Settings { block_time: Duration::from_secs(3), ..current.clone() },
                "block_time = 2s, not 3s",
            ),
            (
                Settings { consensus: Consensus::of("pbft"), ..current.clone() },
                "consensus = pow, not pbft",
            ),
            (Settings { slasher: false, ..current.clone() }, "slasher = true, not false"),
            (richer, "wallets.alice.coins = 100, not 7"),
            (fewer, "wallets = alice, bob, carol, dave, erin, not alice, bob"),
            (cheaper, "ledger.fee_min = 0.00001, not 0"),
        ] {
            let error = current.check_change(&new).expect_err(expected).to_string();
            assert_eq!(error, format!("this network was created with {expected}"));
        }
        let voters = Settings { consensus: Consensus::of("pbft"), ..current };
        let named = Settings { validators: 5, ..voters.clone() };
        voters.check_change(&named).expect("all five peers are validators already");
    }
}
