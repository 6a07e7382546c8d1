//! Reads a running node's files again, and applies what can change without a restart.
//!
//! The node does so when the API asks, and when it goes on after a pause, in which nobody could
//! ask. It reads all files before it applies anything.

use std::sync::Arc;

use synod_consensus::Chain;
use synod_consensus::engine::Makers;
use synod_node::Emulation;
use synod_node::api::types::Reloaded;
use synod_node::config::Config;
use synod_node::handle::{NodeHandle, Stopped};
use synod_node::net::{NetCommand, NetUpdate};
use synod_node::reload::{DriverUpdate, ReloadError, ReloadRequest};
use tokio::signal::unix::Signal;
use tokio::sync::{mpsc, oneshot};

/// What a node's files say.
#[derive(Clone, Debug)]
pub struct NodeFiles {
    /// Its configuration.
    pub config: Config,
    /// What it takes from its devnet.
    pub emulation: Emulation,
}

/// Reads a node's files, or says what is wrong with them. It may block.
pub type ReadFiles = Arc<dyn Fn() -> Result<NodeFiles, String> + Send + Sync>;

pub(super) struct Reloader {
    pub(super) read: ReadFiles,
    /// What the node runs with.
    pub(super) files: NodeFiles,
    pub(super) chain: Arc<Chain>,
    pub(super) driver: NodeHandle,
    pub(super) network: mpsc::Sender<NetCommand>,
}

impl Reloader {
    /// Tells the network which nodes have left. Then serves the requests of `api` and the signal
    /// `resumed` on a task, if the configuration allows that.
    pub(super) async fn start(self, api: &mut NodeHandle, resumed: Signal) -> Result<(), Stopped> {
        self.update_network().await?;
        if self.files.config.faults {
            tokio::spawn(self.serve(api.allow_reloads(), resumed));
        }
        Ok(())
    }

    async fn serve(mut self, mut requests: mpsc::Receiver<ReloadRequest>, mut resumed: Signal) {
        loop {
            tokio::select! {
                request = requests.recv() => {
                    let Some(reply) = request else { return };
                    // The caller may be gone.
                    let _ = reply.send(self.reload().await);
                }
                Some(()) = resumed.recv() => {
                    if let Err(ReloadError::Invalid(error)) = self.reload().await {
                        tracing::warn!(%error, "the node goes on with the settings that it had");
                    }
                }
            }
        }
    }

    async fn reload(&mut self) -> Result<Reloaded, ReloadError> {
        let read = Arc::clone(&self.read);
        let wanted = tokio::task::spawn_blocking(move || read()).await.map_err(|_| Stopped)?;
        let NodeFiles { config, emulation } = wanted.map_err(ReloadError::Invalid)?;
        let old = &self.files;
        let applied = with_live_fields(&old.config, &config, self.chain.about().makers());
        let reloaded = Reloaded {
            changed: differences(&old.config, &applied),
            needs_restart: differences(&applied, &config),
        };
        let has_same_nodes = old.emulation.removed == emulation.removed
            && old.emulation.routes == emulation.routes
            && old.emulation.topology == emulation.topology;
        if has_same_nodes && applied == old.config {
            return Ok(reloaded);
        }
        let update = DriverUpdate {
            config: applied.clone(),
            removed: emulation.removed.clone(),
            topology: emulation.topology.clone(),
        };
        self.files = NodeFiles { config: applied, emulation };
        self.update_network().await?;
        self.driver.reconfigure(update).await?;
        if !reloaded.changed.is_empty() {
            tracing::info!(changed = %reloaded.changed.join(","), "reloaded the configuration");
        }
        Ok(reloaded)
    }

    async fn update_network(&self) -> Result<(), Stopped> {
        let NodeFiles { config, emulation } = &self.files;
        let update = Box::new(NetUpdate {
            bootstrap: config.bootstrap.clone(),
            connections_max: config.network.connections_max,
            members: emulation.routes.members.clone(),
            removed: emulation.removed.clone(),
            routes: emulation.routes.to.clone(),
        });
        let (reply, answer) = oneshot::channel();
        self.network.send(NetCommand::Reconfigure { update, reply }).await.map_err(|_| Stopped)?;
        answer.await.map_err(|_| Stopped)
    }
}

/// The `running` configuration, with those fields of `wanted` that need no restart.
fn with_live_fields(running: &Config, wanted: &Config, makers: Makers) -> Config {
    let mut config = running.clone();
    config.bootstrap.clone_from(&wanted.bootstrap);
    config.mine_after.clone_from(&wanted.mine_after);
    config.network.connections_max = wanted.network.connections_max;
    if running.overlays.search == wanted.overlays.search {
        config.overlays.index.clone_from(&wanted.overlays.index);
    }
    // A replica finds out at its start what its key has signed.
    let address = |config: &Config| config.mining.as_ref().map(|mining| mining.address);
    let needs_other_key = makers == Makers::Stakers && address(running) != address(wanted);
    if !needs_other_key && !running.light {
        config.mining.clone_from(&wanted.mining);
    }
    config
}

/// The names of the fields and sections in which two configurations differ.
fn differences(one: &Config, other: &Config) -> Vec<String> {
    let Config {
        name,
        data,
        genesis,
        listen,
        bootstrap,
        api,
        faults,
        mining,
        adversary,
        light,
        prune,
        mine,
        mine_after,
        network,
        overlays,
    } = one;
    let fields = [
        ("adversary", *adversary != other.adversary),
        ("api", *api != other.api),
        ("bootstrap", *bootstrap != other.bootstrap),
        ("data", *data != other.data),
        ("faults", *faults != other.faults),
        ("genesis", *genesis != other.genesis),
        ("light", *light != other.light),
        ("listen", *listen != other.listen),
        ("mine", *mine != other.mine),
        ("mine_after", *mine_after != other.mine_after),
        ("mining", *mining != other.mining),
        ("name", *name != other.name),
        ("network", *network != other.network),
        ("overlays", *overlays != other.overlays),
        ("prune", *prune != other.prune),
    ];
    fields.into_iter().filter(|(_, differs)| *differs).map(|(name, _)| name.to_owned()).collect()
}
