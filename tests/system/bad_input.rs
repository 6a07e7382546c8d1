//! Invalid input from peers and clients: the node keeps running, refuses each item with a specific
//! reason and counts the refusals.

use synod_consensus::message::{BLOCKS_MAX, INVENTORY_MAX};
use synod_consensus::{Message, PowRule};
use synod_ledger::{
    Address, Amount, Block, BlockId, BlockTree, Coin, Coinbase, CompactTarget, Header, OutPoint,
    Output, Payment, PaymentBuilder, Seal, SecretKey, Tx, TxId, U256,
};
use synod_localnet::description::NodeId;
use synod_localnet::folder::configs::save_config;
use synod_localnet::folder::wallets::Wallets;
use synod_machine::{Bytes, Rng, Time, wire};
use synod_node::config::{Config, load_genesis};
use synod_node::net::Topic;

use crate::attacker::Attacker;
use crate::support::{Net, metric, wait};

/// Changes a valid header.
type HeaderEdit<'a> = &'a dyn Fn(&mut Header);

/// A node that receives invalid input, and the network that it belongs to.
pub(crate) struct Victim {
    pub(crate) net: Net,
    pub(crate) genesis: synod_ledger::Genesis,
    url: String,
}

impl Victim {
    async fn new() -> Self {
        Self::start(Net::create(1, |_| {}), &[0]).await
    }

    /// Starts a node that does not mine: its tip stays the genesis until the test sends a valid
    /// block.
    async fn without_miner() -> Self {
        let net = Net::create(1, |_| {});
        let config = Config { mining: None, ..net.network.description().node_config(NodeId(0)) };
        save_config(&net.network.config_path(NodeId(0)), &config).expect("a writable folder");
        Self::start(net, &[0]).await
    }

    pub(crate) async fn start(mut net: Net, indices: &[usize]) -> Self {
        net.start(indices).await;
        let genesis = load_genesis(&net.network.genesis_path()).expect("the network's genesis");
        let url = format!("http://{}", net.api_address(0));
        Self { net, genesis, url }
    }

    /// Connects an attacker to the node. `number` determines the attacker's identity.
    pub(crate) async fn attacker(&self, number: u8) -> Attacker {
        let address = self.net.status(0).await.listen[0].clone();
        Attacker::connect(&self.genesis, &address, number).await
    }

    /// Returns how often the node has refused a peer's input for this reason.
    async fn rejections(&self, reason: &str) -> f64 {
        metric(&self.url, "synod_rejects_total", &format!("\"{reason}\"")).await
    }

    /// Repeats `act` until the node has counted another rejection with this reason.
    pub(crate) async fn repeat_until_rejected(&self, reason: &str, mut act: impl AsyncFnMut()) {
        let before = self.rejections(reason).await;
        wait(&format!("a rejection with the reason {reason}"), async || {
            act().await;
            self.rejections(reason).await > before
        })
        .await;
    }

    /// Waits until the node mines another block.
    pub(crate) async fn wait_next_block(&self) {
        let before = self.net.status(0).await.height;
        wait("the node to mine another block", async || self.net.status(0).await.height > before)
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_frames_and_gossip_are_counted_and_do_not_stop_a_node() {
    let victim = Victim::new().await;
    send_malformed_input(&victim).await;
    victim.wait_next_block().await;
}

/// Sends random bytes, truncated messages and an oversized frame, and checks that the node counts
/// them.
pub(crate) async fn send_malformed_input(victim: &Victim) {
    let mut rng = Rng::new(1, 0, "bad input");
    let valid = wire::encode(&synod_peer::Message::<synod_dht::Contact>::Replica(
        Message::GetBlocks(vec![BlockId(Bytes([1; 32]))]),
    ));
    for number in 1..=4 {
        // Each round uses a new identity, because the node disconnects a peer that sends so much
        // invalid input.
        let mut attacker = victim.attacker(number).await;
        let before = victim.rejections("malformed").await;
        for _ in 0..3 {
            let bytes: Vec<u8> = (0..rng.below(200)).map(|_| rng.next_u64() as u8).collect();
            attacker.send_frame(&bytes).await;
            attacker.send_frame(&valid[..rng.below(valid.len() as u64) as usize]).await;
            attacker.gossip(Topic::Blocks, bytes.clone()).await;
            attacker.gossip(Topic::Transactions, bytes).await;
        }
        attacker.drain();
        // Random bytes can happen to be valid, but the 3 truncated messages are not.
        wait("malformed bytes to be counted", async || {
            victim.rejections("malformed").await >= before + 3.0
        })
        .await;
    }
    let attacker = victim.attacker(100).await;
    let before = victim.rejections("oversized").await;
    attacker.send_frame(&vec![0; frame_bytes_max() + 1]).await;
    wait("an oversized frame to be counted", async || {
        victim.rejections("oversized").await > before
    })
    .await;
}

fn frame_bytes_max() -> usize {
    <synod_peer::Message<synod_dht::Contact> as synod_machine::Wire>::BYTES_MAX
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_requests_and_answers_are_refused_with_specific_reasons() {
    let victim = Victim::new().await;
    send_invalid_requests(&victim).await;
    victim.wait_next_block().await;
}

/// Sends lists with one item too many, and an unsolicited answer.
pub(crate) async fn send_invalid_requests(victim: &Victim) {
    let attacker = victim.attacker(1).await;
    let id = |number: usize| {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&(number as u64).to_le_bytes());
        Bytes(bytes)
    };
    victim
        .repeat_until_rejected("too_many", async || {
            attacker
                .send(Message::GetBlocks(
                    (0..=BLOCKS_MAX).map(|number| BlockId(id(number))).collect(),
                ))
                .await;
        })
        .await;
    victim
        .repeat_until_rejected("unsolicited", async || {
            attacker.send(Message::Headers(Vec::new())).await
        })
        .await;
    victim
        .repeat_until_rejected("too_many", async || {
            attacker
                .send(Message::Pool((0..=INVENTORY_MAX).map(|number| TxId(id(number))).collect()))
                .await;
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_api_refuses_invalid_payments_with_specific_reasons() {
    let victim = Victim::new().await;
    submit_invalid_payments(&victim).await;
    victim.wait_next_block().await;
}

/// Submits payments with one mistake each through the API.
pub(crate) async fn submit_invalid_payments(victim: &Victim) {
    let alice = alice(&victim.net);
    let coins = coins(victim, &alice);
    let chain = victim.genesis.chain_id();
    let to = Address(Bytes([9; 20]));
    let pay = |index: usize, amount: u64| {
        let (outpoint, coin) = coins[index];
        let builder =
            PaymentBuilder::new(chain).spend(outpoint, coin, &alice).pay(to, Amount(amount));
        builder.fee(Amount(100_000)).build(alice.address()).expect("enough money")
    };
    // A payment that was changed after it was signed.
    let edited = |change: &dyn Fn(&mut Payment)| {
        let mut payment = Payment::clone(&pay(0, 1_000));
        change(&mut payment);
        Tx::from(payment)
    };
    // A payment that was changed and then signed again, so that its signatures are valid.
    let signed_again = |change: &dyn Fn(&mut Payment)| {
        let mut payment = Payment::clone(&edited(change));
        let id = Tx::from(payment.clone()).id();
        for input in &mut payment.inputs {
            input.signature = alice.sign(&id.0.0);
        }
        Tx::from(payment)
    };
    let first = pay(1, 1_000);
    victim.net.client(0).submit(&first).await.expect("a valid payment");
    let again = victim
        .net
        .client(0)
        .submit(&first)
        .await
        .expect("submitting a payment twice is not an error");
    assert_eq!(again.id, first.id());

    let table: [(&str, Tx); 9] = [
        (
            "tx_overspend",
            signed_again(&|payment| payment.outputs[0].amount = Amount(2_000_000_000_000)),
        ),
        ("tx_conflict", pay(1, 2_000)),
        (
            "tx_amount_overflow",
            signed_again(&|payment| {
                payment.outputs[0].amount = Amount(u64::MAX);
                payment.outputs.push(Output::plain(Amount(u64::MAX), to));
            }),
        ),
        ("tx_signature", edited(&|payment| payment.inputs[0].signature = Default::default())),
        ("tx_foreign_chain", signed_again(&|payment| payment.chain.0.0[0] ^= 1)),
        ("tx_missing_coin", signed_again(&|payment| payment.inputs[0].coin.index = 77_777)),
        ("tx_twice", signed_again(&|payment| payment.inputs.push(payment.inputs[0]))),
        ("tx_form", signed_again(&|payment| payment.outputs[0].amount = Amount::ZERO)),
        (
            "tx_key",
            signed_again(&|payment| {
                payment.inputs[0].key = SecretKey::from_bytes([3; 32]).public()
            }),
        ),
    ];
    for (reason, tx) in table {
        let error = victim.net.client(0).submit(&tx).await.expect_err(reason);
        let text = format!("{error:?}");
        // If a block already contains the first payment, the coin that both payments spend no
        // longer exists.
        let is_spent = reason == "tx_conflict" && text.contains("tx_missing_coin");
        let reason = if is_spent { "tx_missing_coin" } else { reason };
        assert!(text.contains(reason), "{reason}: {text}");
        assert!(
            metric(&victim.url, "synod_submits_total", reason).await >= 1.0,
            "the node must count {reason}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_blocks_are_refused_with_specific_reasons() {
    let victim = Victim::without_miner().await;
    let tree = BlockTree::new(victim.genesis.block().header().clone(), U256::ZERO);
    let subsidy = victim.genesis.ledger.subsidy;
    let cases: [(&str, HeaderEdit); 6] = [
        ("block_root", &|header| header.root.0[0] ^= 1),
        ("block_height", &|header| header.height = header.height.next()),
        ("block_time_past", &|header| header.time = Time::ZERO),
        ("block_time_future", &|header| header.time = Time(u64::MAX / 2)),
        ("block_target", &|header| {
            header.seal = Seal::Work { target: CompactTarget::MAX, nonce: 0 }
        }),
        ("block_foreign_chain", &|header| header.chain.0.0[0] ^= 1),
    ];
    let mut number = 0;
    for (reason, change) in cases {
        number += 1;
        let attacker = victim.attacker(number).await;
        victim
            .repeat_until_rejected(reason, async || {
                let block = make_block(&victim, &tree, subsidy, change, true);
                attacker.gossip(Topic::Blocks, wire::encode(&block)).await;
            })
            .await;
    }
    let attacker = victim.attacker(number + 1).await;
    victim
        .repeat_until_rejected("block_seal", async || {
            let block = make_block(&victim, &tree, subsidy, &|_| {}, false);
            attacker.gossip(Topic::Blocks, wire::encode(&block)).await;
        })
        .await;
    let attacker = victim.attacker(number + 2).await;
    victim
        .repeat_until_rejected("block_subsidy", async || {
            let block = make_block(&victim, &tree, Amount(subsidy.0 + 1), &|_| {}, true);
            attacker.gossip(Topic::Blocks, wire::encode(&block)).await;
        })
        .await;
    // The node still accepts a valid block.
    let attacker = victim.attacker(number + 3).await;
    wait("the node to accept a valid block", async || {
        let block = make_block(&victim, &tree, subsidy, &|_| {}, true);
        attacker.gossip(Topic::Blocks, wire::encode(&block)).await;
        victim.net.status(0).await.height.0 > 0
    })
    .await;
}

/// Makes a child of the genesis block and applies `change` to its header. The proof of work is
/// valid if `is_mined`, else invalid.
fn make_block(
    victim: &Victim,
    tree: &BlockTree,
    reward: Amount,
    change: HeaderEdit<'_>,
    is_mined: bool,
) -> Block {
    let params = victim.genesis.engine.pow().expect("a proof-of-work chain");
    let rule = PowRule::new(params.clone(), victim.genesis.version());
    let chain = victim.genesis.chain_id();
    let parent = victim.genesis.block();
    let to = Address(Bytes([5; 20]));
    // Makes each block different, because the node ignores gossip that it has already received.
    let extra = std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .expect("a time after 1970")
        .as_nanos() as u64;
    let height = parent.height().next();
    let coinbase = Coinbase { chain, height, extra, outputs: vec![Output::plain(reward, to)] };
    let root = Block::root_of(&coinbase, &[]);
    let target = rule.target_after(tree, &parent.id());
    let seal = Seal::Work { target, nonce: 0 };
    let mut header =
        Header { chain, parent: parent.id(), height, time: Time::from_millis(1), root, seal };
    change(&mut header);
    let threshold = target.to_target().expect("a target");
    for nonce in 0_u64.. {
        if let Seal::Work { nonce: tried, .. } = &mut header.seal {
            *tried = nonce;
        }
        let is_valid = U256::from_be_bytes(header.id().0.0) <= threshold;
        if is_valid == is_mined {
            break;
        }
    }
    Block::new(header, coinbase, Vec::new())
}

/// Returns the key of the network's test wallet `alice`.
pub(crate) fn alice(net: &Net) -> SecretKey {
    let wallets = Wallets::of(net.network.dir());
    let alice = wallets.unlock_test("alice").expect("alice has a key file");
    alice.expect("alice's passphrase is stored beside it").secret
}

/// Returns the coins that `owner` has in the genesis.
pub(crate) fn coins(victim: &Victim, owner: &SecretKey) -> Vec<(OutPoint, Coin)> {
    synod_ledger::State::genesis(&victim.genesis).coins_of(&owner.address())
}
