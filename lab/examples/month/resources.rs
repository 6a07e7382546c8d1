//! The memory and disk space of each peer over time, and the bounds that follow from the limits
//! that nodes state.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_consensus::Limits;
use synod_ledger::BLOCK_BYTES_MAX;
use synod_localnet::network::Network;
use synod_localnet::process::system::ResourceUsage;
use synod_node::api::client::Client;
use synod_plots::{Plot, Series};

/// Measures all peers at an interval.
#[derive(Debug)]
pub(crate) struct Resources {
    /// The network's directory.
    dir: PathBuf,
    /// The folder of the table and the plots.
    folder: PathBuf,
    /// The duration of earlier parts.
    before: Duration,
    start: Instant,
    exceeded: RefCell<Exceeded>,
}

/// The peers that have used too much.
#[derive(Debug, Default)]
struct Exceeded {
    peers: BTreeSet<String>,
    /// The messages about them that have not been taken yet.
    messages: Vec<String>,
}

/// What a peer stores, according to its metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Stored {
    blocks: u64,
    /// Payments in blocks. One that is in the blocks of two branches counts twice.
    payments: u64,
}

/// The highest use of each resource by any peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Peaks {
    pub(crate) memory: u64,
    pub(crate) disk: u64,
}

/// The resources of a peer at one time: a line of the table.
#[derive(Clone, Debug, PartialEq)]
struct Sample {
    seconds: f64,
    peer: String,
    memory: u64,
    memory_max: u64,
    disk: u64,
    disk_max: u64,
}

const HEADER: &str = "seconds,peer,memory_bytes,memory_bytes_max,disk_bytes,disk_bytes_max";
const INTERVAL: Duration = Duration::from_secs(2);

impl Resources {
    /// Measures the network in `dir` and writes to `folder`. The earlier parts of the run took
    /// `before`.
    pub(crate) fn new(dir: PathBuf, folder: PathBuf, before: Duration) -> Self {
        Self { dir, folder, before, start: Instant::now(), exceeded: RefCell::default() }
    }

    /// The duration of the run, without the time between its parts.
    pub(crate) fn elapsed(&self) -> Duration {
        self.before + self.start.elapsed()
    }

    /// Measures all peers again and again. Ends only if the table cannot be written.
    pub(crate) async fn watch(&self) -> String {
        let mut stored = BTreeMap::new();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let samples = self.measure(&mut stored).await;
            if let Err(error) = self.append(&samples) {
                return format!("{}: {error}", self.table().display());
            }
            let mut exceeded = self.exceeded.borrow_mut();
            for sample in samples {
                if let Err(message) = sample.check()
                    && exceeded.peers.insert(sample.peer)
                {
                    exceeded.messages.push(message);
                }
            }
        }
    }

    /// Takes what is new about peers that use more than they may.
    pub(crate) fn take_exceeded(&self) -> Vec<String> {
        std::mem::take(&mut self.exceeded.borrow_mut().messages)
    }

    /// Measures the running peers. `stored` has what they have stored so far.
    async fn measure(&self, stored: &mut BTreeMap<String, Stored>) -> Vec<Sample> {
        // A command that changes the network may be replacing its files.
        let Ok(network) = Network::open(&self.dir, Path::new("synod")) else { return Vec::new() };
        let mut samples = Vec::new();
        for (index, peer) in network.nodes().iter() {
            let Some(usage) = network.state(index).pid().and_then(ResourceUsage::of) else {
                continue;
            };
            let stored = stored.entry(peer.name.clone()).or_default();
            // A peer that does not answer stores nothing new.
            if let Ok(page) = Client::with_timeout(&peer.api_address(), INTERVAL).metrics().await {
                *stored = Stored::parse(&page);
            }
            samples.push(Sample {
                seconds: self.elapsed().as_secs_f64(),
                peer: peer.name.clone(),
                memory: usage.memory_bytes,
                memory_max: memory_max(*stored),
                disk: folder_bytes(&self.dir.join(&peer.name)),
                disk_max: disk_max(*stored),
            });
        }
        samples
    }

    fn append(&self, samples: &[Sample]) -> std::io::Result<()> {
        let mut file = File::options().create(true).append(true).open(self.table())?;
        let mut text = String::new();
        if file.metadata()?.len() == 0 {
            text += &format!("{HEADER}\n");
        }
        text.extend(samples.iter().map(Sample::line));
        file.write_all(text.as_bytes())
    }

    fn table(&self) -> PathBuf {
        self.folder.join("resources.csv")
    }

    /// The table, with the earlier parts of the run.
    fn samples(&self) -> Vec<Sample> {
        let table = fs::read_to_string(self.table()).unwrap_or_default();
        table.lines().filter_map(Sample::parse).collect()
    }

    pub(crate) fn peaks(&self) -> Peaks {
        self.samples().iter().fold(Peaks::default(), |peaks, sample| Peaks {
            memory: peaks.memory.max(sample.memory),
            disk: peaks.disk.max(sample.disk),
        })
    }

    /// Draws the table as `memory.svg` and `disk.svg`.
    pub(crate) fn draw(&self) -> std::io::Result<()> {
        let samples = self.samples();
        let memory =
            plot("Memory of each peer", &samples, |sample| (sample.memory, sample.memory_max));
        let disk =
            plot("Disk space of each peer", &samples, |sample| (sample.disk, sample.disk_max));
        fs::write(self.folder.join("memory.svg"), memory.svg())?;
        fs::write(self.folder.join("disk.svg"), disk.svg())
    }
}

impl Stored {
    /// Reads a peer's `/metrics` page.
    fn parse(page: &str) -> Self {
        let value = |name: &str| {
            let value = page.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
            value.unwrap_or_default()
        };
        Self {
            blocks: value("synod_chain_header_height "),
            payments: value("synod_store_index_entries "),
        }
    }
}

impl Sample {
    fn line(&self) -> String {
        let Self { seconds, peer, memory, memory_max, disk, disk_max } = self;
        format!("{seconds:.1},{peer},{memory},{memory_max},{disk},{disk_max}\n")
    }

    /// Reads a line; `None` for the header and a line that was cut off.
    fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split(',');
        let seconds = fields.next()?.parse().ok()?;
        let peer = fields.next()?.to_owned();
        let mut number = || fields.next()?.parse().ok();
        Some(Self {
            seconds,
            peer,
            memory: number()?,
            memory_max: number()?,
            disk: number()?,
            disk_max: number()?,
        })
    }

    fn check(&self) -> Result<(), String> {
        let Self { peer, memory, memory_max, disk, disk_max, .. } = self;
        if memory > memory_max {
            let memory = megabytes(*memory);
            let max = megabytes(*memory_max);
            return Err(format!(
                "{peer} uses {memory:.0} MB of memory; by its limits it may use {max:.0} MB"
            ));
        }
        if disk > disk_max {
            let disk = megabytes(*disk);
            let max = megabytes(*disk_max);
            return Err(format!(
                "{peer} uses {disk:.0} MB of disk space; for what it stores it may use {max:.0} MB"
            ));
        }
        Ok(())
    }
}

/// The maximum amount of memory that a peer may use: that of an idle one, its limits on pending
/// payments, on blocks and coins in memory and on the store's cache, the overlays, and the headers
/// of all blocks. It does not grow with the number of payments.
fn memory_max(stored: Stored) -> u64 {
    let limits = Limits::default();
    // Recent blocks, orphans and changed coins may take as much as the longest block each, coins
    // that were read twice that.
    let limited =
        limits.mempool.bytes_max + 5 * BLOCK_BYTES_MAX + STORE_CACHE_BYTES + OVERLAY_BYTES;
    IDLE_BYTES + limited as u64 + stored.blocks * HEADER_BYTES
}

/// The allowance for what a node needs when it is idle.
const IDLE_BYTES: u64 = 40_000_000;
/// The size of the store's page cache (`CACHE_BYTES_MAX` in `node/src/store/files.rs`).
const STORE_CACHE_BYTES: usize = 16 << 20;
/// An allowance for the records of all overlays together, whose limits count records and not bytes.
const OVERLAY_BYTES: usize = 60 << 20;
/// A header and its place in the block tree.
const HEADER_BYTES: u64 = 1_000;

/// The maximum disk space that a peer may use. A store that is full doubles its file.
fn disk_max(stored: Stored) -> u64 {
    let records = stored.blocks * BLOCK_DISK_BYTES + stored.payments * PAYMENT_DISK_BYTES;
    EMPTY_DISK_BYTES + STORE_LOG_BYTES + 2 * records
}

/// Two full generations of the store's log (`GENERATION_BYTES_MIN` in `node/src/store/writer.rs`).
const STORE_LOG_BYTES: u64 = 16 << 20;

/// An empty store, and the logs of a month.
const EMPTY_DISK_BYTES: u64 = 16 << 20;
/// A block without payments, and what undoes it.
const BLOCK_DISK_BYTES: u64 = 1_000;
/// A payment, what undoes it, its coins, and the entries that find them, on pages that are two
/// thirds full.
const PAYMENT_DISK_BYTES: u64 = 600;

/// The size of all files in a folder and its subfolders.
pub(crate) fn folder_bytes(folder: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(folder) else { return 0 };
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => folder_bytes(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0, // It was removed meanwhile.
    };
    entries.filter_map(Result::ok).map(size).sum()
}

fn megabytes(bytes: u64) -> f64 {
    bytes as f64 / 1e6
}

/// Draws one figure of all peers, and its bound. `figure` returns both.
fn plot(title: &str, samples: &[Sample], figure: impl Fn(&Sample) -> (u64, u64)) -> Plot {
    let mut peers: Vec<&str> = samples.iter().map(|sample| sample.peer.as_str()).collect();
    peers.sort_unstable();
    peers.dedup();
    let minutes = |sample: &Sample| sample.seconds / 60.0;
    let series = |peer: &str| Series {
        name: peer.to_owned(),
        points: Vec::new(),
        line: samples
            .iter()
            .filter(|sample| sample.peer == peer)
            .map(|sample| (minutes(sample), megabytes(figure(sample).0)))
            .collect(),
    };
    let bound = Series {
        name: "bound".to_owned(),
        points: Vec::new(),
        line: samples.iter().map(|sample| (minutes(sample), megabytes(figure(sample).1))).collect(),
    };
    Plot {
        title: title.to_owned(),
        x: "minutes".to_owned(),
        y: "MB".to_owned(),
        is_log_x: false,
        is_log: false,
        series: peers.into_iter().map(series).chain([bound]).collect(),
        ..Plot::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> Sample {
        Sample {
            seconds: 2.5,
            peer: "peer1".to_owned(),
            memory: 30,
            memory_max: 40,
            disk: 50,
            disk_max: 50,
        }
    }

    #[test]
    fn a_line_of_the_table_is_read_as_it_was_written() {
        assert_eq!(Sample::parse(sample().line().trim_end()), Some(sample()));
        assert_eq!(Sample::parse(HEADER), None);
        assert_eq!(Sample::parse("2.5,peer1,30,40,5"), None);
    }

    #[test]
    fn a_peer_may_use_what_its_limits_allow_and_no_more() {
        assert_eq!(sample().check(), Ok(()));
        let memory = Sample { memory: 41_000_000, memory_max: 40_000_000, ..sample() }.check();
        assert_eq!(
            memory,
            Err("peer1 uses 41 MB of memory; by its limits it may use 40 MB".to_owned())
        );
        let disk = Sample { disk: 9_000_000, disk_max: 1_000_000, ..sample() }.check();
        assert_eq!(
            disk,
            Err("peer1 uses 9 MB of disk space; for what it stores it may use 1 MB".to_owned())
        );
    }

    #[test]
    fn the_number_of_stored_payments_is_read_from_the_metrics() {
        let page = "# TYPE synod_chain_header_height gauge\nsynod_chain_header_height \
                    606\nsynod_store_index_entries 51507\n";
        assert_eq!(Stored::parse(page), Stored { blocks: 606, payments: 51_507 });
    }

    #[test]
    fn a_plot_has_a_line_for_each_peer_and_one_for_the_bound() {
        let samples = [sample(), Sample { peer: "peer2".to_owned(), ..sample() }];
        let plot = plot("Memory", &samples, |sample| (sample.memory, sample.memory_max));
        let names: Vec<&str> = plot.series.iter().map(|series| series.name.as_str()).collect();
        assert_eq!(names, ["peer1", "peer2", "bound"]);
    }
}
