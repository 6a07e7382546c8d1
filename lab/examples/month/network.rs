//! A network under load, whose state is checked after every event.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use synod_ledger::Height;
use synod_localnet::network::Network;
use synod_localnet::query::status::{self, NetworkStatus};
use synod_node::api::client::Client;
use synod_node::api::types::ChainQuery;

use crate::accounts::ChainCopy;
use crate::journal::Plan;
use crate::load::{Acknowledged, Acknowledgements, Load};
use crate::program::Program;
use crate::resources::Resources;

/// The network of a run.
#[derive(Debug)]
pub(crate) struct LoadedNetwork<'a> {
    pub(crate) program: Program,
    pub(crate) acknowledgements: Acknowledgements,
    pub(crate) chain: ChainCopy,
    load: Option<Load>,
    pub(crate) resources: &'a Resources,
    /// The number of newest blocks about which peers may disagree.
    open_blocks: u64,
}

impl<'a> LoadedNetwork<'a> {
    pub(crate) fn new(
        program: Program,
        acknowledgements: Acknowledgements,
        resources: &'a Resources,
        plan: &Plan,
    ) -> Self {
        // Blocks that validators have certified are final.
        let open_blocks = if plan.consensus.about().is_final() { 0 } else { OPEN_BLOCKS };
        Self {
            program,
            acknowledgements,
            chain: ChainCopy::default(),
            load: None,
            resources,
            open_blocks,
        }
    }

    /// Starts the peers and the load, which lasts for `duration` at most.
    pub(crate) async fn start(&mut self, plan: &Plan, duration: Duration) -> Result<(), String> {
        let is_new = !self.program.dir.exists();
        let nodes = plan.nodes.to_string();
        let chosen = ["--nodes", &nodes, "--consensus", plan.consensus.about().name];
        self.up(if is_new { &chosen } else { &[] }).await?;
        self.load = Some(Load::start(&self.program, plan.rate, duration, &self.acknowledgements)?);
        Ok(())
    }

    /// Starts the network with `options`. Returns the time in seconds.
    pub(crate) async fn up(&self, options: &[&str]) -> Result<f64, String> {
        self.timed(&[&["up", "--detach"], options].concat()).await
    }

    /// Runs a command and returns its time in seconds.
    pub(crate) async fn timed(&self, arguments: &[&str]) -> Result<f64, String> {
        let start = Instant::now();
        self.program.run(arguments).await?;
        Ok(start.elapsed().as_secs_f64())
    }

    /// Ends the load as Ctrl-C does.
    pub(crate) async fn stop_load(&mut self) -> Result<(), String> {
        match self.load.take() {
            Some(load) => load.stop().await,
            None => Ok(()),
        }
    }

    /// Waits until all peers have the same blocks, and in them all payments that were acknowledged
    /// until now. Under load, a payment must also be acknowledged after now.
    pub(crate) async fn settle(&mut self) -> Result<(), String> {
        let start = Instant::now();
        let now_ms = unix_ms();
        loop {
            if let Some(load) = &mut self.load {
                load.check()?;
            }
            match self.check(now_ms).await {
                Err(message) if start.elapsed() > PATIENCE => {
                    return Err(format!("{message}, {} s after the event", PATIENCE.as_secs()));
                }
                Err(_) => tokio::time::sleep(POLL).await,
                settled => return settled,
            }
        }
    }

    async fn check(&mut self, now_ms: u64) -> Result<(), String> {
        let (clients, common) = self.check_peers().await?;
        // Each time another peer tells its chain.
        let (name, client) = &clients[self.chain.height() as usize % clients.len()];
        self.chain.update(client).await.map_err(|error| format!("{name}: {error}"))?;
        for (name, client) in &clients {
            let query = ChainQuery { before: Some(common + 1), limit: Some(1) };
            let blocks = client.chain(query).await.map_err(|error| format!("{name}: {error}"))?;
            if blocks.first().map(|block| block.id) != self.chain.block(common) {
                return Err(format!("{name} has another block {common} than other peers"));
            }
        }
        let accounts = self.chain.accounts()?;
        self.acknowledgements.update()?;
        let payments = || self.acknowledgements.payments.values();
        let is_missing = |payment: &&Acknowledged| {
            payment.time_unix_ms <= now_ms
                && accounts.heights.get(&payment.id).is_none_or(|at| *at > common)
        };
        if let Some(Acknowledged { id, peer, .. }) = payments().find(is_missing) {
            return Err(format!("payment {id}, which {peer} acknowledged, is not on the chain"));
        }
        if self.load.is_some() && payments().all(|payment| payment.time_unix_ms <= now_ms) {
            return Err("no peer acknowledges a payment".to_owned());
        }
        Ok(())
    }

    /// Checks that all peers run and that their coins add up. Returns the clients of those that
    /// have all blocks, and the height below which they must agree.
    async fn check_peers(&self) -> Result<(Vec<(String, Client)>, u64), String> {
        let mut clients = Vec::new();
        let mut height_min = u64::MAX;
        for peer in self.status().await?.peers {
            let Some(status) = peer.status else {
                let reason = peer.error.map_or_else(String::new, |error| format!(" ({error})"));
                return Err(format!("{} is {}{reason}", peer.name, peer.state));
            };
            height_min = height_min.min(status.height.0);
            let Some(supply) = status.supply else { continue };
            if supply != status.supply_scheduled {
                let scheduled = status.supply_scheduled;
                return Err(format!(
                    "{} has coins worth {supply}, and {scheduled} were issued",
                    peer.name
                ));
            }
            clients.push((peer.name, Client::new(&peer.api)));
        }
        Ok((clients, height_min.saturating_sub(self.open_blocks)))
    }

    /// The state of all peers.
    pub(crate) async fn status(&self) -> Result<NetworkStatus, String> {
        Ok(status::status(&self.open()?).await)
    }

    pub(crate) fn open(&self) -> Result<Network, String> {
        Network::open(&self.program.dir, &self.program.path).map_err(|error| error.to_string())
    }

    /// Waits until the highest peer has `count` more blocks.
    pub(crate) async fn wait_blocks(&self, count: u64) -> Result<(), String> {
        let height = self.height().await?;
        self.wait("there is no block", async || Ok(self.height().await? >= height + count)).await
    }

    async fn height(&self) -> Result<u64, String> {
        Ok(self.status().await?.height_max.unwrap_or(Height::GENESIS).0)
    }

    /// Waits for a state. `problem` says what is wrong if it does not come.
    pub(crate) async fn wait(
        &self,
        problem: &str,
        mut is_reached: impl AsyncFnMut() -> Result<bool, String>,
    ) -> Result<(), String> {
        let start = Instant::now();
        while !is_reached().await? {
            if start.elapsed() > PATIENCE {
                return Err(format!("{problem} within {} s", PATIENCE.as_secs()));
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }
}

/// Stops what an interrupted run has left: loads that write to `folder`, and the peers.
pub(crate) async fn stop_all(program: &Program, folder: &Path) {
    let folder = folder.to_string_lossy().into_owned();
    for entry in std::fs::read_dir("/proc").into_iter().flatten().filter_map(Result::ok) {
        let command = std::fs::read(entry.path().join("cmdline")).unwrap_or_default();
        let command = String::from_utf8_lossy(&command);
        let pid = entry.file_name().to_str().and_then(|name| name.parse().ok());
        if let Some(pid) = pid.filter(|_| command.contains("\0load\0") && command.contains(&folder))
        {
            // It may end by itself at this moment.
            let _ = kill(Pid::from_raw(pid), Signal::SIGINT);
        }
    }
    // Without a running network there is nothing to stop.
    let _ = program.run(&["down"]).await;
}

pub(crate) fn unix_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock after 1970").as_millis() as u64
}

/// The longest time until a state is reached. Generous, because other programs may keep the machine
/// busy.
const PATIENCE: Duration = Duration::from_secs(300);
const POLL: Duration = Duration::from_millis(200);
/// Peers of a busy machine are often a few blocks apart.
const OPEN_BLOCKS: u64 = 5;
