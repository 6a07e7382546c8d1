//! Reads the settings file that `--config` names.

use std::path::Path;

use synod_machine::text;
use synod_node::config::ConfigError;
use synod_scenario::input;

use super::Settings;
use crate::error::LocalnetError;

/// The settings file that `--config` names.
#[derive(Clone, Debug)]
pub struct SettingsFile {
    /// Its settings, with defaults for those that it leaves out.
    pub settings: Settings,
    has_hash_rate: bool,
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
        let settings =
            synod_formats::from_toml(&text).map_err(|error| LocalnetError::toml(path, &error))?;
        let has_hash_rate =
            text.parse::<toml::Table>().is_ok_and(|table| table.contains_key("hash_rate"));
        Ok(Self { settings, has_hash_rate })
    }

    /// The settings for a new network, or for a `stored` one. A stored network keeps its hash rate
    /// unless the file sets one, because its proof-of-work target was chosen for that rate.
    pub fn settings_for(&self, stored: Option<&Settings>) -> Settings {
        match stored {
            Some(stored) if !self.has_hash_rate => {
                Settings { hash_rate: stored.hash_rate, ..self.settings.clone() }
            }
            Some(_) | None => self.settings.clone(),
        }
    }
}

/// Decodes the content of the configuration file `path`.
pub(crate) fn decode(path: &Path, bytes: &[u8]) -> Result<String, LocalnetError> {
    text::decode(bytes)
        .map_err(|error| LocalnetError::Toml { path: path.to_owned(), reason: error.to_string() })
}
