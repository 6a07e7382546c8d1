//! Measures the time and memory that peers need to gossip blocks, for two gossip protocols.
//!
//! There is no simulator and no virtual latency: messages are delivered in the order in which they
//! were sent. The arguments are the numbers of peers and blocks.
//!
//! `cargo bench -p synod-peer --bench carriers -- 10000 20`

use std::collections::{BTreeSet, VecDeque};
use std::env;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use synod_consensus::{Chain, Command as ReplicaCommand, Limits, Solution};
use synod_dht::{Identity, flood, mesh, neighbours};
use synod_ledger::{
    Address, Amount, Balance, CompactTarget, Engine, Genesis, LedgerParams, PowParams, Retarget,
    RulesVersion,
};
use synod_machine::{Bytes, Counters, Effect, Host, Input, Out, PeerId, Protocol, Rng, Time};
use synod_peer::{ChainNodeParams, Command, GossipParams, Message, Params, Peer};

/// The number of connections that each peer opens. On average, as many are opened to it.
const LINKS_PER_PEER: u32 = 4;
/// The time between two blocks, in seconds.
const BLOCK_TIME: u64 = 600;

fn main() {
    let numbers: Vec<u32> = env::args().filter_map(|argument| argument.parse().ok()).collect();
    let peers = numbers.first().copied().unwrap_or(10_000);
    let blocks = numbers.get(1).copied().unwrap_or(20);
    println!(
        "{peers} peers of {} B, effects of {} B, {blocks} blocks",
        size_of::<Peer>(),
        size_of::<Effect<Peer>>()
    );
    let rng = |id, role| Rng::new(1, u64::from(id), role);
    run("flood", peers, blocks, |id| GossipParams::Flood(flood::Params { rng: rng(id, "flood") }));
    run("mesh", peers, blocks, |id| GossipParams::Mesh(mesh::Params::new(rng(id, "mesh"))));
}

fn run(name: &str, peers: u32, blocks: u32, gossip: impl Fn(u32) -> GossipParams) {
    let chain = chain();
    let before = resident_bytes();
    let mut world = World {
        hosts: Vec::new(),
        in_transit: VecDeque::new(),
        out: Out::new(),
        counters: Counters::default(),
    };
    for id in 0..peers {
        let peer = Peer::restore(params(&chain, id, gossip(id)), std::iter::empty());
        world.hosts.push(Host::start_with_counters(
            peer,
            Time::ZERO,
            &mut world.out,
            &mut world.counters,
        ));
        world.collect_messages(id);
    }
    let mut rng = Rng::new(2, 0, "graph");
    for id in 0..peers {
        for _ in 0..LINKS_PER_PEER {
            let other = (id + 1 + rng.below(u64::from(peers) - 1) as u32) % peers;
            world.step(id, Time::ZERO, Input::PeerUp(PeerId(other)));
            world.step(other, Time::ZERO, Input::PeerUp(PeerId(id)));
        }
    }
    world.deliver_all(Time::ZERO);
    println!(
        "{name}: {} B of memory per peer before the first block",
        (resident_bytes() - before) / peers as usize
    );
    let mut message_time = Duration::ZERO;
    let mut timer_time = Duration::ZERO;
    let mut messages = 0;
    let mut timer_steps = 0;
    for block in 1..=u64::from(blocks) {
        let seen = Solution::Declared { draw: block };
        let mined = Command::Replica(ReplicaCommand::Mined { job: block, seen });
        let now = Time::from_secs(block * BLOCK_TIME);
        let start = cpu_time();
        world.step(0, now, Input::Command(mined));
        messages += world.deliver_all(now);
        message_time += cpu_time() - start;
        let start = cpu_time();
        for half_seconds in 0..20 {
            timer_steps += world.fire_timers(now + Duration::from_millis(half_seconds * 500));
        }
        timer_steps += world.fire_timers(now + Duration::from_secs(BLOCK_TIME / 2));
        timer_time += cpu_time() - start;
    }
    let nanos_each = |time: Duration, count: usize| time.as_nanos() as usize / count.max(1);
    println!(
        "  {messages} messages after new blocks, {} ns each",
        nanos_each(message_time, messages)
    );
    println!(
        "  {timer_steps} timers and messages that they cause, {} ns each",
        nanos_each(timer_time, timer_steps)
    );
    println!("  {} B of memory per peer at the end", (resident_bytes() - before) / peers as usize);
    for traffic in world.counters.traffic.by_kind() {
        let each = traffic.sent.messages as f64 / f64::from(peers * blocks);
        println!("  {:>12} {each:8.2} per peer and block", traffic.kind);
    }
    let min_height =
        world.hosts.iter().map(|host| host.protocol().replica().state().height().0).min();
    assert!(min_height == Some(u64::from(blocks)), "every peer must have all blocks");
}

struct World {
    hosts: Vec<Host<Peer>>,
    /// Messages in transit: receiver, sender, message.
    in_transit: VecDeque<(u32, PeerId, Message)>,
    out: Out<Peer>,
    counters: Counters,
}

impl World {
    fn step(&mut self, id: u32, now: Time, input: Input<Peer>) {
        self.hosts[id as usize].step_with_counters(now, input, &mut self.out, &mut self.counters);
        self.collect_messages(id);
    }

    /// Delivers messages until none are left, and returns their number.
    fn deliver_all(&mut self, now: Time) -> usize {
        let mut steps = 0;
        while let Some((to, from, message)) = self.in_transit.pop_front() {
            self.step(to, now, Input::Message { from, message });
            steps += 1;
        }
        steps
    }

    /// Fires all timers that are due and delivers the messages that they cause. Returns the number
    /// of steps.
    fn fire_timers(&mut self, now: Time) -> usize {
        let mut steps = 0;
        for id in 0..self.hosts.len() {
            while let Some(due) = self.hosts[id].next_deadline().filter(|due| *due <= now) {
                let timer = self.hosts[id].pop_due(due).expect("the timer is due");
                self.step(id as u32, due, Input::Timer(timer));
                steps += 1;
            }
        }
        steps + self.deliver_all(now)
    }

    /// Appends the messages of the last step to `in_transit`.
    fn collect_messages(&mut self, id: u32) {
        let from = PeerId(id);
        for effect in self.out.drain() {
            match effect {
                Effect::Broadcast { to, message } => {
                    self.in_transit.extend(to.into_iter().map(|to| (to.0, from, message.clone())));
                }
                Effect::Send { to, message } => self.in_transit.push_back((to.0, from, message)),
                Effect::Reject { peer, reason } => panic!("{from:?} rejects {peer:?}: {reason}"),
                Effect::Cancel(_) | Effect::Emit(_) | Effect::Forget(_) => {}
                Effect::Persist { .. } | Effect::Set { .. } => {}
            }
        }
    }
}

fn params(chain: &Arc<Chain>, id: u32, gossip: GossipParams) -> Params {
    let mut identity = [0; 32];
    identity[..4].copy_from_slice(&id.to_le_bytes());
    let miner = (id == 0).then_some(Address(Bytes([7; 20])));
    let rng = Rng::new(1, u64::from(id), "neighbours");
    Params {
        behaviour: synod_peer::Behaviour::Honest,
        discovery: None,
        gossip,
        neighbours: neighbours::Params {
            own: Identity(Bytes(identity)),
            kept: BTreeSet::new(),
            neighbours_min: 0,
            rng,
        },
        keeper: ChainNodeParams::Full(synod_consensus::Params {
            chain: chain.clone(),
            limits: Limits::default(),
            miner,
            signer: None,
            behaviour: Default::default(),
            extra: 0,
        }),
    }
}

fn chain() -> Arc<Chain> {
    let block_time_ms = BLOCK_TIME * 1_000;
    let pow = PowParams {
        target: CompactTarget::MAX,
        block_time_ms,
        retarget: Retarget::Off,
        declared: true,
    };
    let ledger = LedgerParams {
        subsidy: Amount(50 * Amount::COIN),
        halving_interval: 210_000,
        maturity: 100,
        block_bytes_max: 1_000_000,
        fee_min: Amount(1),
    };
    let owner = Balance {
        name: "one".to_string(),
        address: Address(Bytes([1; 20])),
        amount: Amount(1_000),
        coins: 1,
        stake: Amount::ZERO,
    };
    let engine = Engine::Pow(pow);
    let balances = vec![owner];
    let genesis =
        Genesis::new(RulesVersion::FIRST, "bench".to_string(), 0, engine, ledger, balances);
    Chain::simulated(genesis).expect("the genesis is valid")
}

/// The CPU time of this process. Other processes hardly influence it, unlike the elapsed time.
fn cpu_time() -> Duration {
    let text = fs::read_to_string("/proc/self/schedstat").unwrap_or_default();
    Duration::from_nanos(text.split(' ').next().and_then(|nanos| nanos.parse().ok()).unwrap_or(0))
}

/// The resident memory of this process, in bytes.
fn resident_bytes() -> usize {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kilobytes = line.and_then(|line| line.trim().trim_end_matches(" kB").parse::<usize>().ok());
    kilobytes.map_or(0, |kilobytes| kilobytes * 1_024)
}
