//! The speed at which a new node synchronises a chain from a peer over loopback.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use synod_consensus::{Command as ReplicaCommand, GossipItem};
use synod_dht::{Identity as PublicIdentity, neighbours};
use synod_ledger::{Block, Signatures};
use synod_machine::{Bytes, Effect, Host, Input, PeerId, Protocol, Rng, Time};
use synod_node::api::client::Client;
use synod_node::driver::writes;
use synod_node::net::{Identity, public_key_of};
use synod_node::store::{Store, StoreIdentity};
use synod_peer::{ChainNodeParams, Peer, Record, codec};
use tokio::task::yield_now;

use crate::bench::BenchReport;
use crate::bench::chain_builder::ChainBuilder;
use crate::error::LocalnetError;
use crate::folder::files::ScratchDir;
use crate::poll::Poll;
use crate::process::standalone::{NodeOptions, StandaloneNode, addresses, write_config};

/// The length of the chain to synchronise.
#[derive(Clone, Copy, Debug)]
pub struct SyncSize {
    /// The number of blocks with only a coinbase.
    pub empty: usize,
    /// The number of blocks with transactions, which follow the empty blocks.
    pub full: usize,
    /// The number of transactions in each of these blocks.
    pub payments: usize,
}

impl Default for SyncSize {
    fn default() -> Self {
        Self { empty: 9_000, full: 1_000, payments: 400 }
    }
}

/// The maximum time to synchronise the chain.
const TIMEOUT: Duration = Duration::from_secs(300);
/// Syncing must reach this fraction of the speed of connecting blocks in memory. It is low because
/// only syncing uses the disk and a second process.
const RATIO_MIN: f64 = 0.3;

/// Measures how many transactions per second a new node synchronises, relative to connecting the
/// same blocks in memory. The preparation yields often, so that the caller can cancel it.
pub async fn sync(size: SyncSize, program: &Path) -> Result<BenchReport, LocalnetError> {
    // The reference connects the blocks in this process.
    synod_ledger::verify_every_signature();
    let scratch = ScratchDir::new("bench")?;
    let folder = scratch.path();
    let blocks_total = size.empty + size.full;
    // The builder's blocks are 100 ms apart. The genesis must be old enough that no block's time is
    // in the future.
    let age = Duration::from_millis(100) * u32::try_from(blocks_total + 100).unwrap_or(u32::MAX);
    let mut builder = ChainBuilder::new(50_000, age);
    let mut blocks = Vec::new();
    for index in 0..blocks_total {
        blocks.push(builder.next(if index < size.empty { 0 } else { size.payments }));
        yield_now().await;
    }

    let source = folder.join("source");
    let config = write_config(&source, builder.chain.genesis(), NodeOptions::default())?;
    fill(&source, &builder, &blocks).await;
    let connect_time = connect_time(&builder, &blocks).await;
    drop(blocks);

    let mut source_node = StandaloneNode::start(program, &config)?;
    let bootstrap = addresses(&source_node.ready().await?);
    let target = folder.join("target");
    let mut new_node = StandaloneNode::start(
        program,
        &write_config(
            &target,
            builder.chain.genesis(),
            NodeOptions { bootstrap, ..NodeOptions::default() },
        )?,
    )?;
    let client = Client::new(&new_node.ready().await?.api.to_string());
    let started_at = Instant::now();
    let goal = blocks_total as u64;
    let poll = Poll::within(TIMEOUT).every(Duration::from_millis(20));
    loop {
        let status = client
            .status()
            .await
            .map_err(|source| LocalnetError::Api { peer: "the new node".into(), source })?;
        if status.height.0 >= goal {
            break;
        }
        if !poll.again().await {
            let what = format!(
                "the new node has synchronised only {} of {goal} blocks in time",
                status.height.0
            );
            return Err(LocalnetError::Check { what });
        }
    }
    let sync_time = started_at.elapsed();
    let payments = (size.full * size.payments) as f64;
    let value = payments / sync_time.as_secs_f64();
    let reference = payments / connect_time.as_secs_f64();
    Ok(BenchReport {
        name: "sync",
        value,
        unit: "tx/s",
        reference,
        reference_name: "connecting the same blocks in memory, one core",
        ratio: value / reference,
        promised: RATIO_MIN,
        at_most: false,
        note: format!(
            "{blocks_total} blocks, {} of them with {} transactions each, synchronised in {:.1} s",
            size.full,
            size.payments,
            sync_time.as_secs_f64()
        ),
    })
}

/// The time to connect the blocks in memory with all checks.
async fn connect_time(builder: &ChainBuilder, blocks: &[Block]) -> Duration {
    let mut state = builder.chain.state().clone();
    let mut total = Duration::ZERO;
    for block in blocks {
        // A decoded block has no cached hashes.
        let decoded = codec::decode_block(&codec::encode_block(block)).expect("our own block");
        let started_at = Instant::now();
        let (next, _) = state
            .connect(builder.chain.rules(), &decoded, Signatures::Check)
            .expect("the builder's blocks are valid");
        total += started_at.elapsed();
        state = next;
        yield_now().await;
    }
    total
}

/// Feeds the blocks to a `Peer` state machine and writes the resulting records into a node's store,
/// as a running node does.
async fn fill(folder: &Path, builder: &ChainBuilder, blocks: &[Block]) {
    let data = folder.join("data");
    let identity = Identity::load_or_create(&data.join("identity.key")).expect("a writable folder");
    let key = Bytes(public_key_of(&identity.peer()).expect("an ed25519 key"));
    let genesis = builder.chain.genesis();
    let owner = StoreIdentity { chain: genesis.name.clone(), genesis: genesis.digest(), peer: key };
    let store = Store::open(&data.join("store.redb"), &owner).expect("a new store");
    let params = synod_peer::Params {
        behaviour: synod_peer::Behaviour::Honest,
        discovery: None,
        gossip: synod_peer::GossipParams::Host,
        neighbours: neighbours::Params {
            own: PublicIdentity(key),
            kept: BTreeSet::new(),
            neighbours_min: 0,
            rng: Rng::new(0, 0, "bench"),
        },
        keeper: ChainNodeParams::Full(synod_consensus::Params {
            chain: Arc::clone(&builder.chain),
            limits: synod_consensus::Limits::default(),
            miner: None,
            signer: None,
            behaviour: Default::default(),
            extra: 0,
        }),
    };
    let disk = std::iter::empty::<(synod_machine::Key, Record)>();
    let mut effects: Vec<Effect<Peer>> = Vec::new();
    let mut host =
        Host::start(Peer::restore(params, disk), Time::ZERO, |effect| effects.push(effect));
    for batch in blocks.chunks(100) {
        for block in batch {
            let item = GossipItem::Block(block.clone());
            let command = ReplicaCommand::Gossip { id: block.id().0, from: PeerId(0), item };
            let input = Input::Command(synod_peer::Command::Replica(command));
            host.step(block.header().time, input, |effect| effects.push(effect));
            yield_now().await;
        }
        store.commit(effects.iter().flat_map(writes)).expect("a writable store");
        effects.clear();
    }
}
