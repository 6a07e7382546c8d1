use alloc::vec;

use synod_consensus::{Command as ReplicaCommand, Record as ReplicaRecord, Solution};
use synod_dht::flood;
use synod_dht::gossip::Message as Gossip;
use synod_ledger::{Address, SecretKey, SharedHeader};
use synod_machine::{Effect, Host, Input, PeerId, Protocol, Rng};

use super::*;
use crate::tests::{chain, params};
use crate::{ChainNodeParams, Command, Event, GossipParams, Params, Record};

/// No block is published.
const NONE: [u64; 0] = [];

/// The only neighbour of the pool's peer.
const NEIGHBOUR: PeerId = PeerId(4);

fn address(seed: u8) -> Address {
    SecretKey::from_bytes([seed; 32]).address()
}

fn miner(seed: u8, behaviour: Behaviour, gossip: GossipParams) -> Host<Peer> {
    let params = params();
    let ChainNodeParams::Full(full) = params.keeper else {
        panic!("the parameters are for a full peer")
    };
    let keeper =
        ChainNodeParams::Full(synod_consensus::Params { miner: Some(address(seed)), ..full });
    let params = Params { behaviour, gossip, keeper, ..params };
    Host::start(Peer::restore(params, core::iter::empty()), Time::from_secs(1), |_| {})
}

/// A selfish miner, and one honest peer that stands for all others.
struct Race {
    now: Time,
    pool: Host<Peer>,
    others: Host<Peer>,
}

impl Race {
    fn new() -> Self {
        let pool = miner(7, Behaviour::Selfish, GossipParams::Host);
        let mut race = Self {
            now: Time::from_secs(1),
            pool,
            others: miner(8, Behaviour::Honest, GossipParams::Host),
        };
        step(&mut race.pool, race.now, Input::PeerUp(NEIGHBOUR));
        race
    }

    /// The pool finds a block, and the others receive the blocks that it publishes. Returns the
    /// heights of these.
    fn own_block(&mut self) -> Vec<u64> {
        self.now = self.now + core::time::Duration::from_secs(1);
        let effects = find(&mut self.pool, self.now);
        self.publish(effects)
    }

    /// The others find a block. The pool does not receive it yet.
    fn others_block(&mut self) -> Block {
        self.now = self.now + core::time::Duration::from_secs(1);
        let effects = find(&mut self.others, self.now);
        published(effects).pop().expect("an honest peer publishes what it finds")
    }

    /// The pool receives a block, and the others receive those that it publishes. Returns the
    /// heights of these.
    fn receive(&mut self, block: &Block) -> Vec<u64> {
        let effects = receive(&mut self.pool, self.now, block);
        self.publish(effects)
    }

    /// Passes the published blocks to the others and returns their heights.
    fn publish(&mut self, effects: Vec<Effect<Peer>>) -> Vec<u64> {
        let blocks = published(effects);
        for block in &blocks {
            receive(&mut self.others, self.now, block);
        }
        blocks.iter().map(|block| block.height().0).collect()
    }

    /// Sends a message to the pool's peer and returns the answers.
    fn request(&mut self, message: ReplicaMessage) -> Vec<ReplicaMessage> {
        let input = Input::Message { from: NEIGHBOUR, message: Message::Replica(message) };
        step(&mut self.pool, self.now, input).into_iter().filter_map(replica_message).collect()
    }

    /// The height of the pool's replica, and the height that it announces to a new neighbour.
    fn tips(&mut self) -> (u64, u64) {
        let effects = step(&mut self.pool, self.now, Input::PeerUp(PeerId(5)));
        step(&mut self.pool, self.now, Input::PeerDown(PeerId(5)));
        let mut tips =
            effects.into_iter().filter_map(replica_message).filter_map(|message| match message {
                ReplicaMessage::Tip(tip) => Some(tip),
                _ => None,
            });
        let tip = tips.next().expect("a new neighbour gets a tip");
        let tree = self.pool.protocol().replica().tree();
        let node = tree.get(&tip.tip).expect("the tip is a known block");
        assert_eq!((tip.height, tip.work.0), (node.height(), node.weight().to_be_bytes()));
        (tree.best().height().0, tip.height.0)
    }

    fn headers(&mut self) -> Vec<SharedHeader> {
        match self.request(ReplicaMessage::GetHeaders(vec![chain().id()])).pop() {
            Some(ReplicaMessage::Headers(headers)) => headers,
            other => panic!("expected headers, got {other:?}"),
        }
    }
}

fn step(host: &mut Host<Peer>, now: Time, input: Input<Peer>) -> Vec<Effect<Peer>> {
    let mut effects = Vec::new();
    host.step(now, input, |effect| effects.push(effect));
    effects
}

/// The host's replica finds a block.
fn find(host: &mut Host<Peer>, now: Time) -> Vec<Effect<Peer>> {
    let job = host.protocol().replica().job().expect("a miner always has a job").id;
    let mined = ReplicaCommand::Mined { job, seen: Solution::Declared { draw: now.as_secs() } };
    step(host, now, Input::Command(Command::Replica(mined)))
}

fn receive(host: &mut Host<Peer>, now: Time, block: &Block) -> Vec<Effect<Peer>> {
    let command = ReplicaCommand::Gossip {
        id: block.fingerprint(),
        from: NEIGHBOUR,
        item: GossipItem::Block(block.clone()),
    };
    step(host, now, Input::Command(Command::Replica(command)))
}

/// The blocks that the host has to publish.
fn published(effects: Vec<Effect<Peer>>) -> Vec<Block> {
    let blocks = effects.into_iter().filter_map(|effect| match effect {
        Effect::Emit(Event::Replica(ReplicaEvent::Publish(GossipItem::Block(block)))) => {
            Some(block)
        }
        _ => None,
    });
    blocks.collect()
}

fn replica_message(effect: Effect<Peer>) -> Option<ReplicaMessage> {
    match effect {
        Effect::Broadcast { message: Message::Replica(message), .. }
        | Effect::Send { message: Message::Replica(message), .. } => Some(message),
        _ => None,
    }
}

#[test]
fn the_pool_publishes_blocks_as_algorithm_1_says() {
    // o: the pool finds a block. x: the others find one. The lists are the heights that the pool
    // publishes at each step.
    let table: [(&str, &[&[u64]]); 7] = [
        ("xx", &[&[], &[]]),
        // A tie that the pool wins, and one that the others win.
        ("oxo", &[&[], &[1], &[2]]),
        ("oxxo", &[&[], &[1], &[], &[]]),
        // With a lead of two, the pool answers the others' block with both of its own.
        ("ooxx", &[&[], &[], &[1, 2], &[]]),
        ("oooxx", &[&[], &[], &[], &[1], &[2, 3]]),
        ("ooooxoxxx", &[&[], &[], &[], &[], &[1], &[], &[2], &[3], &[4, 5]]),
        // After a won tie, a new race begins.
        ("oxooxx", &[&[], &[1], &[2], &[], &[3], &[]]),
    ];
    for (script, expected) in table {
        let mut race = Race::new();
        for (index, (finder, expected)) in script.chars().zip(expected).enumerate() {
            let got = match finder {
                'o' => race.own_block(),
                _ => {
                    let block = race.others_block();
                    race.receive(&block)
                }
            };
            assert_eq!(got, *expected, "{script}, step {index}");
        }
    }
}

#[test]
fn no_message_reveals_secret_blocks() {
    let mut race = Race::new();
    let public = race.others_block();
    race.receive(&public);
    for _ in 0..3 {
        assert_eq!(race.own_block(), NONE);
    }
    assert_eq!(race.tips(), (4, 1));
    assert_eq!(race.headers().len(), 1, "only the others' block must be visible");
    let secret = race.pool.protocol().replica().tip();
    assert_eq!(
        race.request(ReplicaMessage::GetBlocks(vec![secret])),
        [ReplicaMessage::Missing(vec![secret])]
    );
    let published = race.pool.protocol().published_ancestor(Height(4), secret);
    assert_eq!(published, public.id(), "the host must not reveal secret blocks either");

    // For a block with an unknown parent, the replica requests headers. The request must name no
    // secret block.
    race.others_block();
    let orphan = race.others_block();
    let effects = receive(&mut race.pool, race.now, &orphan);
    let requests: Vec<ReplicaMessage> = effects.into_iter().filter_map(replica_message).collect();
    assert_eq!(requests, [ReplicaMessage::GetHeaders(vec![public.id(), chain().id()])]);
}

#[test]
fn repeated_tip_announcements_do_not_reveal_secret_blocks() {
    let mut race = Race::new();
    assert_eq!([race.own_block(), race.own_block()], [NONE, NONE]);
    let mut messages = Vec::new();
    race.pool.fire(Time::from_secs(600), |effect| messages.extend(replica_message(effect)));
    assert!(!messages.is_empty(), "the tip must be announced periodically");
    let genesis = chain().id();
    let is_genesis = |message: &ReplicaMessage| matches!(message, ReplicaMessage::Tip(tip) if tip.tip == genesis);
    assert!(messages.iter().all(is_genesis), "{messages:?}");
}

#[test]
fn the_pool_handles_several_new_public_blocks_in_one_step() {
    // The number of secret blocks, the number of public blocks (the first of them arrives last),
    // the heights that the pool publishes, and the pool's height afterwards.
    let table: [(u64, u64, &[u64], u64); 6] = [
        (1, 2, &[1], 2),
        (2, 2, &[1, 2], 2),
        (3, 2, &[1, 2, 3], 3),
        (4, 2, &[1, 2], 4),
        (4, 4, &[1, 2, 3, 4], 4),
        (2, 4, &[1, 2], 4),
    ];
    for (own, others, published, height) in table {
        let mut race = Race::new();
        for _ in 0..own {
            assert_eq!(race.own_block(), NONE);
        }
        let public: Vec<Block> = (0..others).map(|_| race.others_block()).collect();
        for block in public.iter().skip(1) {
            assert_eq!(
                race.receive(block),
                NONE,
                "a block with an unknown parent must have no effect"
            );
        }
        assert_eq!(race.receive(&public[0]), published, "{own} against {others}");
        assert_eq!(race.tips().0, height, "{own} against {others}");
        // In a tie, the pool publishes its next block. Otherwise this block stays secret.
        let next: &[u64] = if own == others { &[own + 1] } else { &[] };
        assert_eq!(race.own_block(), next, "{own} against {others}");
    }
}

#[test]
fn a_fork_among_honest_miners_is_not_a_tie_with_the_pool() {
    let mut race = Race::new();
    let mut second = miner(9, Behaviour::Honest, GossipParams::Host);
    let fork =
        published(find(&mut second, race.now)).pop().expect("an honest miner publishes its block");
    let first = race.others_block();
    assert_eq!(race.receive(&first), NONE);
    assert_eq!(
        race.receive(&fork),
        NONE,
        "a second public block of the same height must have no effect"
    );
    assert_eq!(race.own_block(), NONE, "the pool's block must stay secret");
}

#[test]
fn a_public_block_on_top_of_a_block_of_the_pool_counts_too() {
    let mut race = Race::new();
    for _ in 0..4 {
        race.own_block();
    }
    let public = race.others_block();
    assert_eq!(race.receive(&public), [1]);
    // In the tie, this miner extends the pool's block. It knows no other block.
    let mut follower = miner(9, Behaviour::Honest, GossipParams::Host);
    let tree = race.pool.protocol().replica().tree();
    let first =
        tree.ancestor(&tree.best().id(), Height(1)).expect("the pool has a block at height 1").id();
    let block = race.pool.protocol().replica().block(&first).expect("the block is in memory");
    receive(&mut follower, race.now, &block);
    let above = published(find(&mut follower, race.now))
        .pop()
        .expect("an honest miner publishes its block");
    assert_eq!((above.header().parent, race.receive(&above)), (first, vec![2]));
    assert_eq!(race.tips(), (4, 2));
}

#[test]
fn the_number_of_secret_blocks_is_limited() {
    let mut race = Race::new();
    for _ in 0..SECRET_MAX {
        assert_eq!(race.own_block(), NONE);
    }
    assert_eq!(
        [race.own_block(), race.own_block()],
        [[1], [2]],
        "a full pool must publish a block for each new one"
    );
    assert_eq!(race.others.protocol().replica().state().height(), Height(2));
    let block = race.others_block();
    assert_eq!(race.receive(&block), [3]);
}

#[test]
fn a_peer_that_becomes_honest_publishes_all_secret_blocks() {
    let mut race = Race::new();
    for _ in 0..3 {
        race.own_block();
    }
    let effects =
        step(&mut race.pool, race.now, Input::Command(Command::Behave(Behaviour::Honest)));
    assert_eq!(race.publish(effects), [1, 2, 3]);
    assert_eq!(race.tips(), (3, 3));
    assert_eq!(race.own_block(), [4]);
    let effects =
        step(&mut race.pool, race.now, Input::Command(Command::Behave(Behaviour::Selfish)));
    assert_eq!((race.publish(effects), race.own_block()), (vec![], vec![]));
}

#[test]
fn a_restarted_peer_publishes_all_blocks_on_its_disk() {
    let mut disk = alloc::collections::BTreeMap::new();
    let mut pool = miner(7, Behaviour::Selfish, GossipParams::Host);
    for secs in 2..4 {
        for effect in find(&mut pool, Time::from_secs(secs)) {
            if let Effect::Persist { key, record } = effect {
                disk.insert(key, record);
            }
        }
    }
    let is_hot = |record: &Record| {
        !matches!(record, Record::Replica(ReplicaRecord::Body(_) | ReplicaRecord::Undo(_)))
    };
    let hot = disk.clone().into_iter().filter(|(_, record)| is_hot(record));
    let params = Params { behaviour: Behaviour::Selfish, ..params() };
    let now = Time::from_secs(9);
    let mut loads = Vec::new();
    let mut collect_loads = |effect: Effect<Peer>| {
        if let Effect::Emit(Event::Replica(ReplicaEvent::Load(key))) = effect {
            loads.push(key);
        }
    };
    let mut host = Host::start(Peer::restore(params, hot), now, &mut collect_loads);
    while !host.protocol().replica().is_settled() {
        let key = loads.pop().expect("the replica requests the blocks of its chain");
        let Some(Record::Replica(record)) = disk.get(&key).cloned() else {
            panic!("{key:?} must be on disk")
        };
        let loaded = ReplicaCommand::Loaded { key, record: Some(record) };
        host.step(now, Input::Command(Command::Replica(loaded)), |effect| {
            if let Effect::Emit(Event::Replica(ReplicaEvent::Load(key))) = effect {
                loads.push(key);
            }
        });
    }
    let effects = step(&mut host, now, Input::PeerUp(NEIGHBOUR));
    let messages: Vec<ReplicaMessage> = effects.into_iter().filter_map(replica_message).collect();
    assert!(
        matches!(messages[..], [ReplicaMessage::Tip(tip)] if tip.height == Height(2)),
        "{messages:?}"
    );
}

#[test]
fn gossip_routers_spread_only_published_blocks() {
    let pushed_heights = |effects: Vec<Effect<Peer>>| -> Vec<u64> {
        let pushed = effects.into_iter().filter_map(|effect| match effect {
            Effect::Broadcast {
                message: Message::Gossip(Gossip::Push(crate::Item::Block(block))),
                ..
            }
            | Effect::Send {
                message: Message::Gossip(Gossip::Push(crate::Item::Block(block))),
                ..
            } => Some(block.height().0),
            _ => None,
        });
        pushed.collect()
    };
    let gossip = GossipParams::Flood(flood::Params { rng: Rng::new(1, 0, "flood") });
    let mut pool = miner(7, Behaviour::Selfish, gossip);
    let mut others = miner(8, Behaviour::Honest, GossipParams::Host);
    for peer in [4, 5] {
        step(&mut pool, Time::from_secs(1), Input::PeerUp(PeerId(peer)));
    }
    assert_eq!(pushed_heights(find(&mut pool, Time::from_secs(2))), [0_u64; 0]);
    assert_eq!(pushed_heights(find(&mut pool, Time::from_secs(3))), [0_u64; 0]);
    let block = published(find(&mut others, Time::from_secs(4)))
        .pop()
        .expect("an honest miner publishes its block");
    let push = Message::Gossip(Gossip::Push(crate::Item::Block(block)));
    let effects =
        step(&mut pool, Time::from_secs(4), Input::Message { from: NEIGHBOUR, message: push });
    assert_eq!(
        pushed_heights(effects),
        [1, 1, 2],
        "expected the public block and both secret ones"
    );
}

#[test]
fn a_light_peer_has_no_selfish_pool() {
    let light =
        synod_consensus::light::Params::new(chain(), synod_consensus::light::Limits::default());
    let keeper = ChainNodeParams::Light(light.expect("the chain uses proof of work"));
    let params = Params { behaviour: Behaviour::Selfish, keeper, ..params() };
    let mut host =
        Host::start(Peer::restore(params, core::iter::empty()), Time::from_secs(1), |_| {});
    step(&mut host, Time::from_secs(2), Input::PeerUp(NEIGHBOUR));
    assert!(host.protocol().selfish_pool.is_none());
}
