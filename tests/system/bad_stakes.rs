//! Invalid input to a node of a proof-of-stake chain: it keeps running and refuses each item with a
//! specific reason.

use synod_consensus::PosRule;
use synod_ledger::{
    Amount, Block, BlockTree, Coinbase, Engine, Header, Output, Seal, SecretKey, State, U256,
};
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::{Consensus, Settings};
use synod_machine::{Time, wire};
use synod_node::net::{Identity, Topic};

use crate::bad_input::{
    Victim, send_invalid_requests, send_malformed_input, submit_invalid_payments,
};
use crate::support::{Net, wait};

/// Changes a valid header.
type HeaderEdit<'a> = &'a dyn Fn(&mut Header);

/// A chain with one stake. The test has the stake's key; the node has another key and cannot mint.
struct Chain {
    victim: Victim,
    tree: BlockTree,
    pos: PosRule,
    minter: SecretKey,
}

impl Chain {
    async fn new() -> Self {
        let net = Net::create(1, configure);
        let config = net.network.config_path(NodeId(0));
        let key = config.parent().expect("a parent folder").join("data/identity.key");
        let minter = SecretKey::from_bytes(
            *Identity::load_or_create(&key).expect("the peer's key").secret(),
        );
        // The node creates a new key when it starts.
        std::fs::remove_file(&key).expect("a writable folder");
        let victim = Victim::start(net, &[0]).await;
        let tree = BlockTree::new(victim.genesis.block().header().clone(), U256::ZERO);
        let Engine::Pos(params) = victim.genesis.engine.clone() else {
            panic!("expected a proof-of-stake chain")
        };
        let pos =
            PosRule::new(params, victim.genesis.version()).with_lottery(victim.genesis.lottery());
        Self { victim, tree, pos, minter }
    }

    /// The first second from `from` on in which the stake wins the right to make a child of the
    /// genesis block or, if `wins` is false, in which it does not.
    fn second(&self, wins: bool, from: u64) -> u64 {
        let parent = self.victim.genesis.block().id();
        let owner = self.minter.address();
        let difficulty = self.pos.difficulty_after(&self.tree, &parent);
        let stake = State::genesis(&self.victim.genesis).eligible_stake(&owner);
        let seed = self.pos.seed_after(&self.tree, &parent);
        let is_wanted = |&second: &u64| {
            self.pos.next_win(&seed, &owner, stake, difficulty, second..second + 1).is_some()
                == wins
        };
        (from..).find(is_wanted).expect("a stake wins some seconds and loses others")
    }

    /// Makes a child of the genesis block, applies `change` to its header and signs it. Before the
    /// change, the block's time is the first [`second`](Self::second).
    fn block(
        &self,
        signer: &SecretKey,
        wins: bool,
        reward: Amount,
        change: HeaderEdit<'_>,
    ) -> Block {
        let genesis = self.victim.genesis.block();
        let chain = self.victim.genesis.chain_id();
        let parent = genesis.id();
        let difficulty = self.pos.difficulty_after(&self.tree, &parent);
        let second = self.second(wins, 1);
        let now = std::time::SystemTime::now()
            .duration_since(std::time::UNIX_EPOCH)
            .expect("a time after 1970");
        let extra = u64::try_from(now.as_nanos()).expect("a time that fits in 64 bits");
        let height = genesis.height().next();
        let outputs = vec![Output::plain(reward, signer.address())];
        let coinbase = Coinbase { chain, height, extra, outputs };
        let root = Block::root_of(&coinbase, &[]);
        let seal = self.pos.unsigned_seal(signer, difficulty);
        let mut header =
            Header { chain, parent, height, time: Time::from_secs(second), root, seal };
        change(&mut header);
        Block::new(self.pos.sign_header(header, signer), coinbase, Vec::new())
    }

    /// Sends blocks from a new attacker until the node has refused one with this reason.
    async fn check_refused(&self, number: u8, reason: &str, make: impl Fn() -> Block) {
        let attacker = self.victim.attacker(number).await;
        self.victim
            .repeat_until_rejected(reason, async || {
                attacker.gossip(Topic::Blocks, wire::encode(&make())).await
            })
            .await;
    }
}

fn configure(settings: &mut Settings) {
    settings.consensus = Consensus::of("pos");
    settings.block_time = std::time::Duration::from_secs(2);
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_proof_of_stake_blocks_are_refused_with_specific_reasons() {
    let chain = Chain::new().await;
    let subsidy = chain.victim.genesis.ledger.subsidy;
    let headers: [(&str, HeaderEdit); 7] = [
        ("block_root", &|header| header.root.0[0] ^= 1),
        ("block_height", &|header| header.height = header.height.next()),
        ("block_time_past", &|header| header.time = Time::ZERO),
        ("block_time_future", &|header| header.time = Time::from_secs(1 << 31)),
        ("block_target", &|header| {
            if let Seal::Stake { difficulty, .. } = &mut header.seal {
                *difficulty += 1;
            }
        }),
        // The time must be a whole second.
        ("block_seal", &|header| header.time = Time(header.time.0 + 1)),
        ("block_foreign_chain", &|header| header.chain.0.0[0] ^= 1),
    ];
    let mut number = 0;
    for (reason, change) in headers {
        number += 1;
        chain
            .check_refused(number, reason, || chain.block(&chain.minter, true, subsidy, change))
            .await;
    }
    // A block with a signature by a key that is not the minter's.
    let forged = || {
        let valid = chain.block(&chain.minter, true, subsidy, &|_| {});
        let mut header = valid.header().clone();
        let forged_signature = SecretKey::from_bytes([7; 32]).sign(header.id().0.0.as_slice());
        if let Seal::Stake { signature, .. } = &mut header.seal {
            *signature = forged_signature;
        }
        Block::new(header, valid.coinbase().clone(), Vec::new())
    };
    chain.check_refused(number + 1, "block_seal", forged).await;
    let stranger = SecretKey::from_bytes([3; 32]);
    chain
        .check_refused(number + 2, "block_stake", || chain.block(&stranger, true, subsidy, &|_| {}))
        .await;
    chain
        .check_refused(number + 3, "block_stake", || {
            chain.block(&chain.minter, false, subsidy, &|_| {})
        })
        .await;
    let more = Amount(subsidy.0 + 1);
    chain
        .check_refused(number + 4, "block_subsidy", || {
            chain.block(&chain.minter, true, more, &|_| {})
        })
        .await;
    // The node still accepts a valid block, but not one for the same win as the last.
    let next_win = Time::from_secs(chain.second(true, chain.second(true, 1) + 1));
    let attacker = chain.victim.attacker(number + 5).await;
    wait("the node to accept a valid block", async || {
        let block = chain.block(&chain.minter, true, subsidy, &|header| header.time = next_win);
        attacker.gossip(Topic::Blocks, wire::encode(&block)).await;
        chain.victim.net.status(0).await.height.0 > 0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_minter_keeps_minting_after_invalid_messages_and_payments() {
    let victim = Victim::start(Net::create(1, configure), &[0]).await;
    send_malformed_input(&victim).await;
    send_invalid_requests(&victim).await;
    submit_invalid_payments(&victim).await;
    let before = victim.net.status(0).await.height;
    wait("the node to mint another block", async || victim.net.status(0).await.height > before)
        .await;
}
