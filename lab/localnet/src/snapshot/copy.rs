//! Creates a network from the state of another one, or from one of its snapshots.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use synod_node::config::{load_genesis, stake_key};
use synod_node::fault_files::RESTORED_FILE;
use synod_node::store::log_paths;

use crate::control::{change, collect};
use crate::description::{DATA, GENESIS, NodeId};
use crate::error::LocalnetError;
use crate::folder::configs::{self, save_config};
use crate::folder::create::{self, save_genesis};
use crate::folder::files::{self, remove, sync};
use crate::folder::loans::Loans;
use crate::folder::lock::NetworkLock;
use crate::folder::manifest;
use crate::folder::manifest::MANIFEST;
use crate::folder::names::{CONFIG, IDENTITY_FILE, INPUTS, SCENARIO, STORE};
use crate::folder::reservations::Reservations;
use crate::folder::snapshots::{self, ABOUT, Draft, FOLDER, SavedEra, install};
use crate::folder::{fault_files, ports, stores};
use crate::network::Network;
use crate::process::machines::Placement;
use crate::query::connectivity::CONNECTIONS_MIN;
use crate::query::partition;

/// Creates a network in `dir` from another network's state, with the same keys and link faults but
/// new ports. `from` is the directory of a network or of one of its snapshots.
pub async fn create(from: &Path, dir: &Path, program: &Path) -> Result<NetworkLock, LocalnetError> {
    let from = &from.canonicalize().map_err(|error| LocalnetError::io(from, error))?;
    let is_among_snapshots = from.parent().is_some_and(|parent| parent.ends_with(FOLDER));
    let is_snapshot =
        !from.join(MANIFEST).exists() && (is_among_snapshots || from.join(ABOUT).exists());
    let origin = from.ancestors().nth(if is_snapshot { 2 } else { 0 }).unwrap_or(from);
    let mut origin = match Network::open(origin, program) {
        Err(LocalnetError::NoNetwork { .. }) if is_snapshot => {
            let what = format!(
                "a snapshot needs the keys of its network; move {} back into that network's \
                     folder `{FOLDER}`",
                from.display()
            );
            return Err(LocalnetError::Check { what });
        }
        opened => opened?,
    };
    super::check_one_machine(&origin)?;
    let _lock = change::lock_changes(&mut origin).await?;
    configs::check_files(&origin, &[])?;
    let state = snapshots::draft(&origin)?;
    let era = if is_snapshot {
        snapshots::copy_checked(&origin, from, state.path())?.1
    } else {
        super::copy_state(&origin, state.path()).await?;
        stores::verify_stores(&origin, state.path())?;
        None
    };
    let absolute = std::path::absolute(dir).map_err(|error| LocalnetError::io(dir, error))?;
    absolute.parent().map_or(Ok(()), files::create_dir)?;
    create::create_with(&absolute, |draft| fill_copy(&origin, state.path(), era, draft))
}

/// Creates a network in `dir` from the current state of `network`, which may span machines.
/// `scratch` is a folder that may be overwritten.
pub(crate) async fn copy_running(
    network: &Network,
    scratch: &Path,
    dir: &Path,
) -> Result<(), LocalnetError> {
    let state = Draft::create(scratch.to_owned())?;
    let gathered = Draft::create(scratch.with_extension("gathered"))?;
    let origin =
        if network.spans_machines() { &gather(network, gathered.path()).await? } else { network };
    super::copy_state(origin, state.path()).await?;
    create::create_with(dir, |draft| fill_copy(origin, state.path(), None, draft)).map(drop)
}

/// Copies a network that spans machines into `dir`, as a stopped network on this machine.
async fn gather(network: &Network, dir: &Path) -> Result<Network, LocalnetError> {
    Placement::Here.check(network.description())?;
    super::while_suspended(network, &network.indices(), || collect::download_peers(network, dir))
        .await?;
    copy_common_files(network, dir)?;
    let mut description = network.description().clone();
    description.nodes.values_mut().for_each(|entry| entry.place = None);
    manifest::save(&description, &dir.join(MANIFEST))?;
    Network::open(dir, network.program())
}

/// Copies a node's keys and store into a new data folder.
pub(crate) async fn copy_peer(
    network: &Network,
    index: NodeId,
    data: &Path,
) -> Result<(), LocalnetError> {
    files::create_secret_dir(data)?;
    copy_stake_key(network, index, data)?;
    let [from, to] = [&network.data_path(index), data].map(|data| {
        let store = data.join(STORE);
        log_paths(&store).into_iter().chain([store, data.join(IDENTITY_FILE)])
    });
    let mut files = from.zip(to).filter(|(from, _)| from.exists());
    super::while_suspended(network, &[index], || {
        files.try_for_each(|(from, to)| copy_tree(&from, &to))
    })
    .await
}

/// Copies the key with which a node mints for a wallet, if it has one.
fn copy_stake_key(network: &Network, index: NodeId, data: &Path) -> Result<(), LocalnetError> {
    let name = stake_key::file_name(&network.nodes()[index].miner);
    [name.as_str(), stake_key::HEIGHT_FILE].into_iter().try_for_each(|name| {
        let file = network.data_path(index).join(name);
        if file.exists() { copy_tree(&file, &data.join(name)) } else { Ok(()) }
    })
}

/// Copies the files that belong to no single node, except for the manifest.
fn copy_common_files(network: &Network, draft: &Path) -> Result<(), LocalnetError> {
    copy_tree(&network.genesis_path(), &draft.join(GENESIS))?;
    copy_tree(
        &network.dir().join(crate::folder::wallets::FOLDER),
        &draft.join(crate::folder::wallets::FOLDER),
    )?;
    remove(Reservations::of(draft).path())?;
    Loans::of(draft).reopen()?;
    for name in [SCENARIO, INPUTS].into_iter().filter(|name| network.dir().join(name).exists()) {
        copy_tree(&network.dir().join(name), &draft.join(name))?;
    }
    Ok(())
}

/// Writes the files of the new network to `draft`, taking the stores and faults from the folder
/// `state`. `era` is the era of those stores, if it differs from the network's current era.
fn fill_copy(
    network: &Network,
    state: &Path,
    era: Option<SavedEra>,
    draft: &Path,
) -> Result<(), LocalnetError> {
    copy_common_files(network, draft)?;
    // The copy may be on another file system.
    let own_state = draft.join(FOLDER);
    copy_tree(state, &own_state)?;
    let mut description = network.description().clone();
    let mut genesis = load_genesis(&network.genesis_path())?;
    if let Some(mut era) = era {
        super::revert::fit_miners(network, &mut era);
        genesis = era.genesis;
        description = era.description;
    }
    save_genesis(draft, &super::with_new_instance(genesis)?)?;
    description.deployment.first_api_port = None;
    let ports = ports::free(2 * description.nodes.count(), &description.nodes.ports().collect())?;
    for (entry, pair) in description.nodes.values_mut().zip(ports.chunks_exact(2)) {
        entry.port = pair[0];
        entry.api_port = pair[1];
    }
    let mut cuts = BTreeMap::new();
    for (index, entry) in description.nodes.iter() {
        let data = draft.join(&entry.name).join(DATA);
        files::create_secret_dir(&data)?;
        let key = network.data_path(index).join(IDENTITY_FILE);
        copy_tree(&key, &data.join(IDENTITY_FILE))?;
        if create::load_identity(&data)?.peer().to_string() != entry.peer_id {
            let reason = format!("not the key of {}", entry.name);
            return Err(LocalnetError::KeyFormat { path: key, reason });
        }
        copy_stake_key(network, index, &data)?;
        install(&own_state, entry, &data)?;
        if data.join(STORE).exists() {
            stores::forget_contacts(network, index, data.join(STORE))?;
        } else {
            create::mark_key_unused(&data)?;
        }
        cuts.insert(index, fault_files::read(&data.join(RESTORED_FILE))?);
    }
    stores::lower_stake_heights(network, |it| draft.join(&network.nodes()[it].name).join(DATA))?;
    let has_cuts = cuts.values().any(|faults| !faults.cut.is_empty());
    for (index, entry) in description.nodes.iter() {
        let mut config = description.node_config(index);
        // The usual bootstrap nodes may all be on other sides of a partition.
        let linked = partition::linked(&description.nodes, &cuts, index).filter(|_| has_cuts);
        for other in linked.take(CONNECTIONS_MIN) {
            let mut addresses =
                description.nodes[other].addresses(description.deployment.transport);
            addresses.retain(|address| !config.bootstrap.contains(address));
            config.bootstrap.extend(addresses);
        }
        save_config(&draft.join(&entry.name).join(CONFIG), &config)?;
    }
    remove(&own_state)?;
    manifest::save(&description, &draft.join(MANIFEST))
}

/// Copies and syncs a file, or a folder of files, with their permissions.
fn copy_tree(from: &Path, to: &Path) -> Result<(), LocalnetError> {
    let failed = |error| LocalnetError::io(from, error);
    if from.is_dir() {
        files::create_dir(to)?;
        for entry in fs::read_dir(from).map_err(failed)? {
            let name = entry.map_err(failed)?.file_name();
            copy_tree(&from.join(&name), &to.join(&name))?;
        }
    } else {
        fs::copy(from, to).map_err(failed)?;
    }
    sync(to)
}
