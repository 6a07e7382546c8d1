//! Reads configuration and genesis files. Errors in the text are reported with their line and
//! column.

use std::fs::File;
use std::io::{self, Read as _};
use std::net::IpAddr;
use std::ops::Range;
use std::path::{Path, PathBuf};

use multiaddr::{Multiaddr, Protocol};
use serde::de::DeserializeOwned;
use synod_consensus::adversary::Behaviour;
use synod_ledger::{Genesis, GenesisError};
use synod_machine::text::{self, TextError};
use toml::de::DeTable;

use super::{Config, GRINDER, MULTI_MINTER, NAME_BYTES_MAX, SABOTEUR, SELFISH_MINER, THREADS_MAX};

/// An error in a configuration or genesis file.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The genesis is invalid.
    #[error("{}: {source}", path.display())]
    Genesis {
        /// The file.
        path: PathBuf,
        /// The reason.
        source: GenesisError,
    },
    /// Invalid TOML, or an invalid value.
    #[error("{}:{line}:{column}: {message}", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        /// The column in characters, from 1.
        column: usize,
        /// The reason.
        message: String,
    },
    /// The file cannot be read.
    #[error("{} cannot be read: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
}

impl Config {
    /// Reads the configuration file at `path` and resolves the paths in it.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Self::parse(&read(path, CONFIG_BYTES_MAX)?, path)
    }

    /// Parses `text` as the content of the file `path`.
    pub fn parse(text: &str, path: &Path) -> Result<Self, ConfigError> {
        let mut config: Self = parse(text, path)?;
        if let Some((keys, message)) = config.find_error() {
            return Err(invalid(text, path, span_of(text, keys), message));
        }
        if let Some(folder) = path.parent() {
            config.data = folder.join(&config.data);
            config.genesis = folder.join(&config.genesis);
        }
        Ok(config)
    }

    /// The keys that lead to the first invalid value, and what is wrong with it.
    fn find_error(&self) -> Option<(&'static [&'static str], String)> {
        let Self { name, listen, mining, adversary, light, prune, network, overlays, .. } = self;
        if name.is_empty() || name.len() > NAME_BYTES_MAX {
            return Some((
                &["name"],
                format!("expected a name of 1 to {NAME_BYTES_MAX} bytes, got {}", name.len()),
            ));
        }
        if name.chars().any(char::is_control) {
            return Some((&["name"], "a name must not contain control characters".into()));
        }
        if listen.is_empty() {
            return Some((
                &["listen"],
                "expected at least one address; /ip4/127.0.0.1/tcp/0 takes a free port".into(),
            ));
        }
        if let Some(address) = listen.iter().find(|address| !is_listenable(address)) {
            let message = format!(
                "cannot listen on {address}; write /ip4/ADDRESS/tcp/PORT or \
                 /ip4/ADDRESS/udp/PORT/quic-v1"
            );
            return Some((&["listen"], message));
        }
        if let Some(adversary) =
            adversary.as_ref().filter(|name| !adversaries().any(|known| known == name.as_str()))
        {
            let known: Vec<&str> = adversaries().collect();
            let message =
                format!("unknown adversary `{adversary}`; expected one of: {}", known.join(", "));
            return Some((&["adversary"], message));
        }
        if let Some(mining) = mining
            && !(1..=THREADS_MAX).contains(&mining.threads)
        {
            let message = format!(
                "expected 1 to {THREADS_MAX} threads, got {}; set hash_rate = 0 to switch mining \
                 off",
                mining.threads
            );
            return Some((&["mining", "threads"], message));
        }
        if *light
            && (mining.as_ref().is_some_and(|mining| mining.hash_rate > 0) || adversary.is_some())
        {
            return Some((
                &["light"],
                "a light client stores no blocks, so it can neither mine nor be an adversary"
                    .into(),
            ));
        }
        if *light && *prune {
            return Some((
                &["prune"],
                "a light client stores no blocks, so it has none to prune".into(),
            ));
        }
        if network.connections_max == 0 {
            return Some((
                &["network", "connections_max"],
                "expected at least 1 connection; without any the node receives no blocks".into(),
            ));
        }
        if network.neighbours_min > network.connections_max {
            let message = format!(
                "neighbours_min is {}, more than connections_max, which is {}",
                network.neighbours_min, network.connections_max
            );
            return Some((&["network", "neighbours_min"], message));
        }
        if let Some(host) = network.api_hosts.iter().find(|host| !is_host(host)) {
            let message =
                format!("expected a host name or an address without a port, got `{host}`");
            return Some((&["network", "api_hosts"], message));
        }
        if let Some(origin) = network.api_origins.iter().find(|origin| !is_origin(origin)) {
            let message = format!(
                "expected an origin such as `http://localhost:3000`, without a path, got \
                 `{origin}`"
            );
            return Some((&["network", "api_origins"], message));
        }
        overlays.find_error(network.gossip)
    }
}

/// The names of all adversaries, and `honest`.
pub fn adversaries() -> impl Iterator<Item = &'static str> {
    let mut names: Vec<&str> = Behaviour::NAMES
        .into_iter()
        .chain([GRINDER, MULTI_MINTER, SABOTEUR, SELFISH_MINER])
        .collect();
    for name in synod_consensus::engine::added().flat_map(|engine| engine.adversaries()) {
        names.extend((!names.contains(name)).then_some(name));
    }
    names.into_iter()
}

/// Reads and checks the genesis file at `path`.
pub fn load_genesis(path: &Path) -> Result<Genesis, ConfigError> {
    parse_genesis(&read(path, GENESIS_BYTES_MAX)?, path)
}

/// Parses and checks `text` as the content of the genesis file `path`.
pub fn parse_genesis(text: &str, path: &Path) -> Result<Genesis, ConfigError> {
    let genesis: Genesis = parse(text, path)?;
    genesis.check().map_err(|source| ConfigError::Genesis { path: path.to_path_buf(), source })?;
    Ok(genesis)
}

/// The maximum size of a configuration file.
const CONFIG_BYTES_MAX: u64 = 16 << 20;
/// The maximum size of a genesis file. It is enough for the maximum number of UTXOs.
const GENESIS_BYTES_MAX: u64 = 1 << 30;

fn read(path: &Path, bytes_max: u64) -> Result<String, ConfigError> {
    let failed = |source| ConfigError::Read { path: path.to_path_buf(), source };
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(bytes_max + 1).read_to_end(&mut bytes))
        .map_err(failed)?;
    if bytes.len() as u64 > bytes_max {
        let message = format!("the file is larger than the limit of {bytes_max} bytes");
        return Err(failed(io::Error::new(io::ErrorKind::FileTooLarge, message)));
    }
    text::decode(&bytes).map_err(|TextError { line, column, reason }| ConfigError::Invalid {
        path: path.to_path_buf(),
        line,
        column,
        message: reason.to_owned(),
    })
}

fn parse<T: DeserializeOwned>(text: &str, path: &Path) -> Result<T, ConfigError> {
    toml::from_str(text)
        .map_err(|error| invalid(text, path, error.span(), error.message().to_owned()))
}

fn is_listenable(address: &Multiaddr) -> bool {
    let protocols: Vec<Protocol<'_>> = address.iter().collect();
    matches!(
        protocols.as_slice(),
        [Protocol::Ip4(_) | Protocol::Ip6(_), Protocol::Tcp(_)]
            | [Protocol::Ip4(_) | Protocol::Ip6(_), Protocol::Udp(_), Protocol::QuicV1]
    )
}

fn is_host(text: &str) -> bool {
    let is_name = !text.is_empty()
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
    is_name || text.parse::<IpAddr>().is_ok()
}

/// Whether `text` has a scheme, a host and perhaps a port, as browsers write origins.
fn is_origin(text: &str) -> bool {
    let Some((scheme, host)) = text.split_once("://") else { return false };
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"/?#*,@".contains(&byte);
    !scheme.is_empty() && !host.is_empty() && text.replacen("://", "", 1).bytes().all(is_plain)
}

/// The position in `text` of the value under `keys`, or of its section if `text` omits the value.
fn span_of(text: &str, keys: &[&str]) -> Option<Range<usize>> {
    let document = DeTable::parse(text).ok()?;
    let mut table = document.get_ref();
    let mut span = None;
    for key in keys {
        let Some(value) = table.get(*key) else { break };
        span = Some(value.span());
        let Some(inner) = value.get_ref().as_table() else { break };
        table = inner;
    }
    span
}

/// An error at the start of `span`, or at the start of `text` if the position is unknown.
fn invalid(text: &str, path: &Path, span: Option<Range<usize>>, message: String) -> ConfigError {
    let offset = span.map_or(0, |span| span.start);
    let before = text.get(..offset).unwrap_or(text);
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    let line = before.matches('\n').count() + 1;
    let column = before[line_start..].chars().count() + 1;
    ConfigError::Invalid { path: path.to_path_buf(), line, column, message }
}
