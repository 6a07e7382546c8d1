//! Samples of the ledger, configuration files, and the messages and records of replicas.

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_consensus::{ChainTip, Message, Record, Reply, StoredHeader, TxStatus, pbft};
use synod_dht::{Contact, Identity, neighbours};
use synod_ledger::{
    Address, Amount, Block, BlockId, BlockStatus, Coin, Coinbase, CompactTarget, Engine, Evidence,
    Genesis, Header, Height, OutPoint, Output, PaymentBuilder, PosParams, Retarget, Rules, Seal,
    SecretKey, StakeHistory, State, Tx, TxId, Undo,
};
use synod_machine::{Bytes, Time, wire};

use crate::agreement;

/// A genesis file, with `ADDRESS` for the address of [`secret`].
pub const GENESIS: &str = r#"name = "fuzz"
time_unix_ms = 1700000000000
[engine]
name = "pow"
target = 0x1f00ffff
block_time_ms = 2000
retarget = { rule = "lwma", window = 60 }
[ledger]
subsidy = 1000000000
halving_interval = 210000
maturity = 10
block_bytes_max = 1000000
fee_min = 1000
[[balances]]
name = "alice"
address = "ADDRESS"
amount = 100000000
coins = 4
"#;

/// A configuration file of a node, with `ADDRESS` for the address of [`secret`].
pub const CONFIG: &str = r#"name = "peer1"
data = "data"
genesis = "../genesis.toml"
listen = ["/ip4/127.0.0.1/tcp/4001", "/ip6/::1/udp/4001/quic-v1"]
bootstrap = ["/ip4/127.0.0.1/tcp/4002"]
api = "127.0.0.1:8001"
faults = true
[mining]
address = "ADDRESS"
hash_rate = 50000
threads = 2
[network]
neighbours_min = 3
connections_max = 20
gossip_signed = false
kad_public = false
"#;

/// Returns the key that all samples use.
pub fn secret() -> SecretKey {
    SecretKey::from_bytes([7; 32])
}

/// Returns `text` with the address of [`secret`] instead of `ADDRESS`.
pub fn with_address(text: &str) -> String {
    text.replace("ADDRESS", &address().to_string())
}

/// Returns the address of [`secret`].
pub fn address() -> Address {
    secret().address()
}

/// Returns the genesis in [`GENESIS`].
pub fn genesis() -> Genesis {
    toml::from_str(&with_address(GENESIS)).expect("the genesis file is valid")
}

/// Returns the ledger rules of the genesis.
pub fn rules() -> Rules {
    genesis().rules()
}

/// Returns the state after the genesis.
pub fn state() -> State {
    State::genesis(&genesis())
}

/// Returns the state after the genesis of a chain with proof of stake.
fn staking_state() -> State {
    let engine = Engine::Pos(PosParams {
        difficulty: 256,
        block_time_ms: 2_000,
        retarget: Retarget::Off,
        stake_depth: 2,
        unbonding: 10,
        future_max_ms: 10_000,
        slasher: true,
        finder_share: 64,
    });
    let mut genesis = genesis().with_engine(engine);
    genesis.balances[0].stake = Amount(1_000);
    State::genesis(&genesis)
}

/// Returns a payment that spends two coins.
pub fn tx() -> Tx {
    let secret = secret();
    let state = state();
    let coins = state.coins_of(&secret.address());
    let builder = PaymentBuilder::new(rules().chain)
        .fee(Amount(2000))
        .pay(Address(Bytes([9; 20])), Amount(40_000_000));
    let builder = coins
        .iter()
        .take(2)
        .fold(builder, |builder, (outpoint, coin)| builder.spend(*outpoint, *coin, &secret));
    builder.build(secret.address()).expect("the coins suffice")
}

/// Returns the header of [`block`].
pub fn header() -> Header {
    block().header().clone()
}

/// Returns the block after the genesis, with one payment.
pub fn block() -> Block {
    let chain = rules().chain;
    let height = Height(1);
    // The subsidy in `GENESIS` plus the fee of the payment.
    let reward = Output::plain(Amount(1_000_002_000), address());
    let coinbase = Coinbase { chain, height, extra: 5, outputs: vec![reward] };
    let payments = vec![tx()];
    let seal = Seal::Work { target: CompactTarget(0x1f00_ffff), nonce: 77 };
    let root = Block::root_of(&coinbase, &payments);
    let parent = state().tip();
    Block::new(
        Header { chain, parent, height, time: Time(1_000_000_000), root, seal },
        coinbase,
        payments,
    )
}

/// Returns undo data with two spent coins.
pub fn undo() -> Undo {
    let outpoint = |index| OutPoint { tx: TxId(Bytes([3; 32])), index };
    let output = Output::plain(Amount(5), address());
    let coin = |coinbase| Coin { output, height: Height(300), coinbase };
    Undo {
        spent: vec![(outpoint(0), coin(false)), (outpoint(70_000), coin(true))],
        ..Undo::default()
    }
}

/// Returns the identity and addresses of a peer.
pub fn contact() -> Contact {
    // The binary form of `/ip4/127.0.0.1/tcp/4000` and `/ip4/127.0.0.1/tcp/4001`; 4000 is 15 *
    // 256 + 160.
    let address = |port_low| neighbours::Address(vec![4, 127, 0, 0, 1, 6, 15, port_low]);
    Contact { identity: Identity(secret().public().0), addresses: vec![address(160), address(161)] }
}

/// Returns the value whose private fields are `fields`.
pub fn recast<T: Serialize + DeserializeOwned>(fields: &impl Serialize) -> T {
    wire::decode_value(&wire::encode(fields)).expect("the fields are those of the type")
}

/// Returns a sample of each message between replicas.
pub fn messages() -> Vec<Message> {
    let block = block();
    let tx = tx();
    let tip = ChainTip { tip: block.id(), height: Height(1), work: Bytes([1; 32]) };
    let unknown = BlockId(Bytes([8; 32]));
    let evidence =
        Evidence { first: header(), second: Header { time: Time(1_000_000_001), ..header() } };
    let reply = Reply {
        view: pbft::View(2),
        height: Height(1),
        block: block.id(),
        payments: vec![tx.id()],
    };
    let mut all = vec![
        Message::Client(secret().public()),
        Message::Evidence(evidence.into()),
        Message::GetBlocks(vec![block.id(), unknown]),
        Message::GetHeaders(vec![block.id(), unknown]),
        Message::GetPayments(vec![tx.id()]),
        Message::Headers(vec![header().into(), header().into()]),
        Message::Missing(vec![unknown]),
        Message::Other(recast(&([1_u8, 2], vec![3_u8, 4, 5]))),
        Message::Payments(vec![tx.clone(), tx.clone()]),
        // Only a replica builds a batch: the tag, the payments and the sender's neighbours.
        wire::decode(&wire::encode(&(15_u8, vec![tx.clone()], vec![Bytes([3; 8])])))
            .expect("this is a batch"),
        Message::Pool(vec![tx.id()]),
        Message::Reply(agreement::signed(reply)),
        Message::Request(tx),
        Message::Tip(tip),
        Message::Block(block),
    ];
    all.extend(agreement::messages().into_iter().map(Message::Agreement));
    all
}

/// Returns a sample of each record of a replica.
pub fn records() -> Vec<Record> {
    let stored = StoredHeader {
        header: header().into(),
        arrival: 9,
        completed: Some(300),
        status: BlockStatus::Valid,
    };
    let first = state().first_snapshot();
    let coin =
        first.coins.iter().find_map(|(outpoint, coin)| Some(Record::coin(outpoint, (*coin)?).1));
    let staking = staking_state();
    let mut all = vec![
        Record::Stakes(Box::new(staking.stored_stakes().expect("a chain of stake"))),
        Record::StakeHistory(Box::new(StakeHistory::new(&staking).to_stored())),
        coin.expect("the genesis has coins"),
        Record::Snapshot(Box::new(first.snapshot)),
        Record::Decided(vec![(tx().id(), TxStatus::Confirmed(Height(3)))]),
        Record::Body(block()),
        Record::Header(stored),
        Record::Other(vec![1, 2, 3]),
        Record::Payment(tx()),
        Record::OnDemandTime(Time(1_000_000_000)),
        Record::Signed(block()),
        Record::Undo(Arc::new(undo())),
    ];
    all.extend(agreement::records().into_iter().map(Record::Agreement));
    all
}
