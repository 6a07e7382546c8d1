//! Reads the settings file that `--config` names.

use std::path::Path;

use synod_machine::text;
use synod_node::config::ConfigError;
use synod_scenario::input;

use super::consensus::Consensus;
use super::{Gossip, Settings};
use crate::error::LocalnetError;

/// The settings file that `--config` names.
#[derive(Clone, Debug)]
pub struct SettingsFile {
    /// Its settings, with defaults for those that it leaves out.
    pub settings: Settings,
    /// The names of the settings and sections that it has.
    names: Vec<String>,
}

impl SettingsFile {
    /// Reads a settings file. Options may override its settings, so they are checked only when they
    /// are applied to a network.
    pub fn load(path: &Path) -> Result<Self, LocalnetError> {
        let bytes = input::read(path, input::SETTINGS_BYTES_MAX)
            .map_err(|source| ConfigError::Read { path: path.to_owned(), source })?;
        let text = decode(path, &bytes)?;
        input::check_nesting(&text).map_err(|error| LocalnetError::Toml {
            path: path.to_owned(),
            reason: error.to_string(),
        })?;
        let settings = toml::from_str(&text).map_err(|error| LocalnetError::toml(path, &error))?;
        let table = text.parse::<toml::Table>().unwrap_or_default();
        Ok(Self { settings, names: table.keys().cloned().collect() })
    }

    /// The settings for a new network, or for a `stored` one. Where the file is silent, a stored
    /// network keeps what cannot change. It also keeps its hash rate, because its proof-of-work
    /// target was chosen for that rate.
    pub fn settings_for(&self, stored: Option<&Settings>) -> Settings {
        let own = self.settings.clone();
        let Some(stored) = stored.cloned() else { return own };
        Settings {
            name: self.choose("name", own.name, stored.name),
            nodes: self.choose("nodes", own.nodes, stored.nodes),
            topology: self.choose("topology", own.topology, stored.topology),
            validators: self.choose("validators", own.validators, stored.validators),
            consensus: self.choose("consensus", own.consensus, stored.consensus),
            hash_rate: self.choose("hash_rate", own.hash_rate, stored.hash_rate),
            block_time: self.choose("block_time", own.block_time, stored.block_time),
            slasher: self.choose("slasher", own.slasher, stored.slasher),
            lottery: self.choose("lottery", own.lottery, stored.lottery),
            stake: self.choose("stake", own.stake, stored.stake),
            retarget_window: self.choose(
                "retarget_window",
                own.retarget_window,
                stored.retarget_window,
            ),
            params: self.choose("params", own.params, stored.params),
            play: self.choose("play", own.play, stored.play),
            ledger: self.choose("ledger", own.ledger, stored.ledger),
            wallets: self.choose("wallets", own.wallets, stored.wallets),
            ..own
        }
    }

    /// The engine, if the file names one.
    pub fn consensus(&self) -> Option<Consensus> {
        self.choose("consensus", Some(self.settings.consensus), None)
    }

    /// The gossip protocol, if the file names one.
    pub fn gossip(&self) -> Option<Gossip> {
        self.choose("gossip", Some(self.settings.gossip), None)
    }

    fn choose<T>(&self, name: &str, own: T, stored: T) -> T {
        if self.names.iter().any(|given| given == name) { own } else { stored }
    }
}

/// Decodes the content of the configuration file `path`.
pub(crate) fn decode(path: &Path, bytes: &[u8]) -> Result<String, LocalnetError> {
    text::decode(bytes)
        .map_err(|error| LocalnetError::Toml { path: path.to_owned(), reason: error.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings_for(text: &str, stored: &Settings) -> Settings {
        let file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
        std::fs::write(&file, text).expect("it can be written");
        SettingsFile::load(file.path()).expect("it is valid").settings_for(Some(stored))
    }

    #[test]
    fn a_stored_network_keeps_the_fixed_settings_that_a_file_leaves_out() {
        let text = "consensus = 'pbft'\nnodes = 4\nblock_time = '5s'\nledger.maturity = 3";
        let stored = settings_for(text, &Settings::default());
        let pruned = settings_for("prune = true", &stored);
        assert_eq!(pruned, Settings { prune: true, ..stored.clone() });
        assert!(!settings_for("", &pruned).prune, "a setting that can change takes its default");
        assert!(stored.check_change(&settings_for("consensus = 'pow'", &stored)).is_err());
    }
}
