//! What is special about a peer of a chain to play with: it listens on this machine only, meets no
//! copies of its network, and may return from a snapshot.

use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::time::Instant;
use std::{fs, io};

use synod_consensus::Chain;
use tokio::sync::oneshot;

use super::StartError;
use crate::api::parse_faults;
use crate::api::types::Faults;
use crate::config::Config;
use crate::driver::{Play, Turn};
use crate::handle::EngineRequest;
use crate::net::{Multiaddr, NetCommand, Network};
use crate::play::{FAULTS_FILE, RESTORED_FILE};

/// Returns what the engine needs. If the peer returns from a snapshot, this cuts the links that
/// were cut then, before the engine has sent anything.
pub(super) async fn start(
    config: &Config,
    chain: &Chain,
    network: &Network,
    tell_engine: impl FnOnce(EngineRequest),
) -> Result<Play, StartError> {
    let is_play = chain.genesis().is_play();
    let failed = |source| StartError::Data { path: config.data.join(FAULTS_FILE), source };
    let restored = if is_play { take_restored(config).map_err(failed)? } else { None };
    if let Some(Faults { cut, resting, .. }) = &restored {
        let faults = parse_faults(&Faults { cut: cut.clone(), ..Faults::default() })
            .map_err(|failure| failed(io::Error::other(failure.into_body().error.message)))?;
        // If the network has ended, the engine reports it.
        let _ = network.commands().send(NetCommand::Shape(faults.clone())).await;
        let (reply, _) = oneshot::channel();
        tell_engine(EngineRequest::SetFaults { faults, mining_paused: *resting, reply });
    }
    let reward_to = config.mining.as_ref().map(|mining| mining.address);
    let turn = Turn::new(config.mine_after.clone(), config.bootstrap.is_empty(), Instant::now());
    Ok(Play::new(reward_to, is_play.then_some(config.mine), turn, restored.is_some()))
}

/// The faults of the snapshot from which the peer returns. Those of its last run are forgotten.
fn take_restored(config: &Config) -> io::Result<Option<Faults>> {
    let path = config.data.join(FAULTS_FILE);
    let restored = config.data.join(RESTORED_FILE);
    if restored.exists() {
        fs::rename(restored, &path)?;
        return Ok(Some(serde_json::from_slice(&fs::read(path)?)?));
    }
    if path.exists() {
        fs::remove_file(path)?;
    }
    Ok(None)
}

/// Checks that other machines cannot reach a peer of a chain to play with: its keys may be known to
/// everybody.
pub(super) fn check(config: &Config, chain: &Chain) -> Result<(), StartError> {
    let is_loopback = |address: &Multiaddr| {
        ["/ip4/127.", "/ip6/::1/"].iter().any(|start| address.to_string().starts_with(start))
    };
    let public =
        config.listen.iter().find(|address| !is_loopback(address)).map(ToString::to_string);
    let public =
        public.or_else(|| (!config.api.ip().is_loopback()).then(|| config.api.to_string()));
    match public.filter(|_| chain.genesis().is_play()) {
        Some(address) => Err(StartError::PlayPublic { address }),
        None => Ok(()),
    }
}

/// A name for the network to which this peer belongs, if its chain is for play. Such chains are
/// copied, and created again from the same seed, and then have the same keys and addresses. The
/// peers of one network share a genesis file.
pub(super) fn instance(config: &Config) -> Result<String, StartError> {
    let failed = |source| StartError::Data { path: config.genesis.clone(), source };
    let path = config.genesis.canonicalize().map_err(failed)?;
    let metadata = path.metadata().map_err(failed)?;
    let place = (path.as_os_str().as_bytes(), metadata.dev(), metadata.ino());
    Ok(synod_ledger::digest("play instance", &place).to_string())
}
