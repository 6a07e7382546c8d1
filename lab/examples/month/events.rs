//! Lets events happen to a network, and says what it saw.

use std::process::Stdio;
use std::time::Instant;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use synod_ledger::{Address, Amount};
use synod_localnet::description::NodeId;
use synod_localnet::process::system::ResourceUsage;
use synod_node::api::client::Client;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Child;

use crate::journal::Journal;
use crate::network::LoadedNetwork;
use crate::schedule::{Event, Kind};
use crate::tools::{FakeTime, SmallDisk, set_clock};

/// What an event has shown.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Outcome {
    pub(crate) text: String,
    /// How long peers took to restart.
    pub(crate) restart_seconds: Vec<f64>,
}

impl Outcome {
    pub(crate) const fn new(text: String) -> Self {
        Self { text, restart_seconds: Vec::new() }
    }

    /// An event with a restart that took `seconds`.
    fn restarted(text: &str, seconds: f64) -> Self {
        Self { text: format!("{text} in {seconds:.1} s"), restart_seconds: vec![seconds] }
    }
}

/// Lets an event happen. The caller checks the network afterwards.
pub(crate) async fn happen(
    event: &Event,
    network: &LoadedNetwork<'_>,
    journal: &Journal,
) -> Result<Outcome, String> {
    let all = network.open()?;
    let names: Vec<&str> =
        event.peers.iter().map(|&index| all.nodes()[NodeId(index)].name.as_str()).collect();
    let names = names.join(",");
    let fault =
        async |arguments: &[&str]| network.program.run(&[&["fault"], arguments].concat()).await;
    match event.kind {
        Kind::Clock => step_clock(event, network, journal).await,
        Kind::Delay => {
            let delay = format!("{}ms", 50 + event.detail % 300);
            fault(&["delay", &names, &delay, "--jitter", "20ms"]).await?;
            fault(&["loss", &names, "0.01"]).await?;
            network.wait_blocks(BLOCKS).await?;
            fault(&["heal"]).await?;
            Ok(Outcome::new(format!("{names}: {delay} of delay and 1 % loss for {BLOCKS} blocks")))
        }
        Kind::FullDisk => fill_disk(event, network, journal).await,
        Kind::Kill => {
            fault(&["crash", &names]).await?;
            network.wait_blocks(BLOCKS).await?;
            let seconds = network.timed(&["fault", "restart", &names]).await?;
            Ok(Outcome::restarted(&format!("{names}: killed, and back"), seconds))
        }
        Kind::Newcomer => join(network, journal).await,
        Kind::Partition => {
            fault(&["partition", &names]).await?;
            network.wait_blocks(BLOCKS).await?;
            fault(&["heal"]).await?;
            Ok(Outcome::new(format!("{names}: cut off for {BLOCKS} blocks")))
        }
        Kind::Pause => {
            fault(&["pause", &names]).await?;
            network.wait_blocks(BLOCKS).await?;
            fault(&["resume", &names]).await?;
            Ok(Outcome::new(format!("{names}: suspended for {BLOCKS} blocks")))
        }
        Kind::PowerCut => {
            fault(&["crash", "all"]).await?;
            Ok(Outcome::restarted("all peers: killed at once, and back", network.up(&[]).await?))
        }
        Kind::Restart => {
            let seconds = network.timed(&["fault", "restart", &names]).await?;
            Ok(Outcome::restarted(&format!("{names}: restarted"), seconds))
        }
        Kind::RestartAll => {
            network.program.run(&["down"]).await?;
            Ok(Outcome::restarted("all peers: stopped, and back", network.up(&[]).await?))
        }
        Kind::Settings => {
            let (option, value) = SETTINGS[event.detail as usize % SETTINGS.len()];
            network.program.run(&["down"]).await?;
            let seconds = network.up(&[option, value]).await?;
            Ok(Outcome::restarted(&format!("all peers: back with `{option} {value}`"), seconds))
        }
        Kind::Supervisor => kill_supervisor(network).await,
    }
}

/// The number of blocks during which a fault lasts.
const BLOCKS: u64 = 4;

/// The settings that can change while a network exists, whatever its consensus is.
const SETTINGS: [(&str, &str); 8] = [
    ("--gossip", "mesh"),
    ("--dht", "chord"),
    ("--gossip", "flood"),
    ("--search", "all"),
    ("--dht", "all"),
    ("--gossip", "gossipsub"),
    ("--search", "none"),
    ("--dht", "none"),
];

/// Runs one peer with a clock that is first right, then wrong, and then right again.
async fn step_clock(
    event: &Event,
    network: &LoadedNetwork<'_>,
    journal: &Journal,
) -> Result<Outcome, String> {
    let fake_time = FakeTime::find().ok_or("libfaketime is no longer installed")?;
    let file = journal.path("clock");
    let index = event.peers[0];
    let all = network.open()?;
    let name = all.nodes()[NodeId(index)].name.as_str();
    let client = all.client(NodeId(index));
    set_clock(&file, 0)?;
    let start = Instant::now();
    network.program.run_by(&fake_time.runner(&file), &["fault", "restart", name]).await?;
    let restart_seconds = vec![start.elapsed().as_secs_f64()];
    let step = CLOCK_STEPS[event.detail as usize % CLOCK_STEPS.len()];
    for ahead in [step, 0] {
        set_clock(&file, ahead)?;
        let shows = async || {
            let status = client.status().await.map_err(|error| format!("{name}: {error}"))?;
            let now = i64::try_from(crate::network::unix_ms())
                .expect("a clock before the year 292,000,000");
            Ok((status.time_unix_ms as i64 - now - ahead * 1_000).abs() < 5_000)
        };
        network.wait(&format!("the clock of {name} was not set"), shows).await?;
        network.wait_blocks(BLOCKS).await?;
    }
    Ok(Outcome {
        text: format!("{name}: a clock that is {step:+} s off for {BLOCKS} blocks"),
        restart_seconds,
    })
}

/// Seconds: a second, a minute, two hours, and a day and a half, forward or back.
const CLOCK_STEPS: [i64; 8] = [1, -1, 60, -60, 7_200, -7_200, 130_000, -130_000];

/// Runs one peer on a disk that becomes full. Then there is room again, and the peer restarts.
async fn fill_disk(
    event: &Event,
    network: &LoadedNetwork<'_>,
    journal: &Journal,
) -> Result<Outcome, String> {
    let index = event.peers[0];
    let all = network.open()?;
    let name = all.nodes()[NodeId(index)].name.as_str();
    network.program.run(&["fault", "crash", name]).await?;
    let disk = SmallDisk::mount(
        &all.data_path(NodeId(index)),
        &journal.path("small-disk"),
        DISK_BYTES_FREE,
    )
    .await?;
    journal.set_small_disk(Some(&disk))?;
    network.program.run_by(&disk.runner(), &["fault", "restart", name]).await?;
    disk.fill().await?;
    network.wait_blocks(BLOCKS).await?;
    let text = match all.state(NodeId(index)).pid() {
        Some(_) => format!("{name}: runs on with a full disk for {BLOCKS} blocks"),
        None => format!("{name}: has stopped on a full disk"),
    };
    disk.free().await?;
    network.program.run_by(&disk.runner(), &["fault", "restart", name]).await?;
    network.program.run(&["fault", "crash", name]).await?;
    disk.unmount().await?;
    journal.set_small_disk(None)?;
    let seconds = network.timed(&["fault", "restart", name]).await?;
    Ok(Outcome::restarted(&format!("{text}, and with more space it is back"), seconds))
}

/// The free space before the disk is filled. A store grows by more than that at once, but not at
/// each block.
const DISK_BYTES_FREE: u64 = 16 << 20;

/// Runs `synod up` in the foreground and kills it. Its peers end with it.
async fn kill_supervisor(network: &LoadedNetwork<'_>) -> Result<Outcome, String> {
    network.program.run(&["down"]).await?;
    let mut up = network.program.spawn(&["up"], Stdio::piped())?;
    first_line(&mut up).await?;
    network.wait_blocks(BLOCKS).await?;
    up.kill().await.map_err(|error| format!("`synod up`: {error}"))?;
    let all = network.open()?;
    network
        .wait("the peers of a killed `synod up` did not end", async || Ok(all.running_count() == 0))
        .await?;
    Ok(Outcome::restarted(
        "`synod up`: killed, its peers ended, and are back",
        network.up(&[]).await?,
    ))
}

/// A new peer reads the whole chain and leaves.
async fn join(network: &LoadedNetwork<'_>, journal: &Journal) -> Result<Outcome, String> {
    let folder = journal.path("newcomer");
    // An interrupted run can have left it.
    let _ = std::fs::remove_dir_all(&folder);
    let path = folder.to_str().ok_or("the folder's path must be UTF-8")?;
    network.program.run(&["node", "init", "--out", path]).await?;
    let start = Instant::now();
    let config = format!("{path}/node.toml");
    let mut node = network.program.spawn(&["node", "--config", &config], Stdio::piped())?;
    let api = first_line(&mut node).await?["api"]
        .as_str()
        .ok_or("`synod node` does not name its API")?
        .to_owned();
    let client = Client::new(&api);
    let height = network.status().await?.height_max.unwrap_or_default();
    let has_all = async || {
        Ok(client.status().await.map_err(|error| format!("the newcomer: {error}"))?.height
            >= height)
    };
    network.wait("a new peer did not read the chain", has_all).await?;
    let seconds = start.elapsed().as_secs_f64();
    let pid = node
        .id()
        .and_then(|pid| i32::try_from(pid).ok())
        .ok_or("the new peer has ended by itself")?;
    kill(Pid::from_raw(pid), Signal::SIGTERM).map_err(|error| format!("the new peer: {error}"))?;
    let status = node.wait().await.map_err(|error| format!("the new peer: {error}"))?;
    if !status.success() {
        return Err(format!("a new peer ended with {status} after SIGTERM"));
    }
    std::fs::remove_dir_all(&folder).map_err(|error| format!("{path}: {error}"))?;
    Ok(Outcome::new(format!("a new peer: read {height} blocks in {seconds:.1} s, and left")))
}

/// Waits for the first line of JSON that a command writes.
async fn first_line(process: &mut Child) -> Result<Value, String> {
    let mut line = String::new();
    let mut output = BufReader::new(process.stdout.take().expect("the output is a pipe"));
    output.read_line(&mut line).await.map_err(|error| error.to_string())?;
    // The command must be able to write more.
    tokio::spawn(async move { tokio::io::copy(&mut output, &mut tokio::io::sink()).await });
    serde_json::from_str(&line).map_err(|_| format!("a command ended early: {line}"))
}

/// The end of a run: the last payments are confirmed, each peer restarts, and the wallets hold what
/// the chain says.
pub(crate) async fn finish(network: &mut LoadedNetwork<'_>) -> Result<Outcome, String> {
    network.stop_load().await?;
    network.settle().await?;
    let mut restart_seconds = Vec::new();
    let all = network.open()?;
    for (index, name) in all.names().into_iter().enumerate() {
        let seconds = network.timed(&["fault", "restart", name]).await?;
        let usage = all
            .state(NodeId(index))
            .pid()
            .and_then(ResourceUsage::of)
            .ok_or(format!("{name} has stopped"))?;
        // On a busy machine, a peer waits for a processor. What can grow with its chain is what it
        // computes.
        if seconds > RESTART_SECONDS_MAX && usage.cpu_seconds > COMPUTING_SECONDS_MAX {
            let computing = usage.cpu_seconds;
            return Err(format!(
                "{name} took {seconds:.1} s to restart, {computing:.1} s of them computing; it \
                 may take {RESTART_SECONDS_MAX} s"
            ));
        }
        restart_seconds.push(seconds);
    }
    // With few new blocks, all questions are soon answered for the same one.
    network.program.run(&["fault", "rest", "all"]).await?;
    for _ in 0..WALLET_ATTEMPTS {
        if let Some(wallets) = check_wallets(network).await? {
            let payments = network.acknowledgements.payments.len();
            let text = format!(
                "all {payments} acknowledged payments are on the chain once, and {wallets} \
                 wallets add up"
            );
            return Ok(Outcome { text, restart_seconds });
        }
    }
    Err("the peers did not agree on the balances of the wallets".to_owned())
}

/// Compares the wallets and the supply with the chain. Returns the number of wallets, or `None` if
/// there was a new block meanwhile.
async fn check_wallets(network: &mut LoadedNetwork<'_>) -> Result<Option<usize>, String> {
    network.settle().await?;
    let Some(tip) = network.chain.block(network.chain.height()) else { return Ok(None) };
    let answer = network.program.run(&["wallet", "balance"]).await?;
    let wallets = answer["wallets"].as_array().ok_or("`synod wallet balance` lists no wallets")?;
    let mut statuses = network.status().await?.peers.into_iter().filter_map(|peer| peer.status);
    let accounts = network.chain.accounts()?;
    for wallet in wallets {
        let peer = &wallet["peers"][0];
        if peer["tip"].as_str() != Some(tip.to_string().as_str()) {
            return Ok(None);
        }
        let address: Address =
            wallet["address"].as_str().unwrap_or_default().parse().map_err(|_| "no address")?;
        let expected = accounts.balances.get(&address).copied().unwrap_or_default();
        if peer["balance"].as_u64() != Some(expected) {
            let name = &wallet["wallet"];
            let got = &peer["balance"];
            return Err(format!("the wallet {name} has {got} units, and by the chain {expected}"));
        }
    }
    let Some(status) = statuses.find(|status| status.tip == tip) else { return Ok(None) };
    if status.supply != Some(Amount(accounts.supply())) {
        let got = status.supply.unwrap_or_default();
        let expected = Amount(accounts.supply());
        return Err(format!(
            "{} has a supply of {got} coins, and by the chain {expected}",
            status.name
        ));
    }
    Ok(Some(wallets.len()))
}

/// The number of attempts to read all wallets between two blocks.
const WALLET_ATTEMPTS: usize = 50;

/// The longest time for a peer to restart, however long its chain is.
const RESTART_SECONDS_MAX: f64 = 3.0;
const COMPUTING_SECONDS_MAX: f64 = 1.0;
