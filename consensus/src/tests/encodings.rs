//! The encodings of messages and records. They must not change, because old peers and disks use
//! them.

use std::boxed::Box;
use std::format;
use std::string::{String, ToString};
use std::sync::Arc;
use std::vec;
use std::vec::Vec;

use synod_ledger::{
    Amount, Block, BlockId, BlockStatus, ChainId, Coin, Coinbase, CompactTarget, Evidence, Header,
    Height, OutPoint, Output, Payment, PublicKey, Seal, Signature, StakeHistory, Tx, TxId, TxInput,
    Undo, digest,
};
use synod_machine::{Bytes, Time, Wire, WireError, wire};

use crate::pbft::{Signed, ValidatorId, View};
use crate::testing::hash;
use crate::{ChainTip, Message, Record, Reply, StoredHeader, TxStatus};

fn header() -> Header {
    Header {
        chain: ChainId(Bytes([1; 8])),
        parent: BlockId(hash(2)),
        height: Height(3),
        time: Time(4),
        root: hash(5),
        seal: Seal::Work { target: CompactTarget(0x1d00_ffff), nonce: 6 },
    }
}

fn output() -> Output {
    Output::plain(Amount(7), synod_ledger::Address(Bytes([8; 20])))
}

fn tx() -> Tx {
    let input = TxInput {
        coin: OutPoint { tx: TxId(hash(9)), index: 10 },
        key: PublicKey(hash(11)),
        signature: Signature(Bytes([12; 64])),
    };
    Tx::from(Payment {
        chain: ChainId(Bytes([1; 8])),
        inputs: vec![input],
        outputs: vec![output()],
    })
}

fn block() -> Block {
    let coinbase = Coinbase {
        chain: ChainId(Bytes([1; 8])),
        height: Height(3),
        extra: 13,
        outputs: vec![output()],
    };
    Block::new(header(), coinbase, vec![tx()])
}

fn reply() -> Reply {
    Reply {
        view: View(4),
        height: Height(3),
        block: BlockId(hash(5)),
        payments: vec![TxId(hash(9))],
    }
}

fn messages() -> Vec<Message> {
    vec![
        Message::Block(block()),
        Message::GetBlocks(vec![BlockId(hash(1))]),
        Message::GetHeaders(vec![BlockId(hash(1)), BlockId(hash(2))]),
        Message::GetPayments(vec![TxId(hash(1))]),
        Message::Headers(vec![header().into()]),
        Message::Missing(vec![]),
        Message::Payments(vec![tx()]),
        Message::Pool(vec![TxId(hash(1))]),
        Message::Tip(ChainTip { tip: BlockId(hash(1)), height: Height(300), work: hash(2) }),
        Message::Evidence(Box::new(Evidence { first: header(), second: header() })),
        Message::Request(tx()),
        Message::Client(PublicKey(hash(11))),
        Message::Reply(Signed::from_parts(reply(), ValidatorId(2), Signature(Bytes([12; 64])))),
        Message::Batch(Box::new(crate::message::Batch {
            payments: vec![tx()],
            served: vec![Bytes([3; 8])],
        })),
    ]
}

fn records() -> Vec<Record> {
    let coin = Coin { output: output(), height: Height(3), coinbase: true };
    let undo =
        Undo { spent: vec![(OutPoint { tx: TxId(hash(9)), index: 10 }, coin)], ..Undo::default() };
    // A snapshot comes from a state only, so this one is decoded: the variant, a tip, a height, a
    // supply and a count.
    let snapshot =
        wire::decode(&[&[7, 32][..], &[1; 32], &[3, 7, 5]].concat()).expect("a valid snapshot");
    let staking = crate::pos::tests::staking::chain(true);
    let stakes = staking.state().stored_stakes().expect("a chain of stake");
    vec![
        Record::Body(block()),
        Record::Header(StoredHeader {
            header: header().into(),
            arrival: 14,
            completed: Some(15),
            status: BlockStatus::Valid,
        }),
        Record::Payment(tx()),
        Record::Undo(Arc::new(undo)),
        Record::Signed(block()),
        Record::coin(&OutPoint { tx: TxId(hash(9)), index: 10 }, coin).1,
        snapshot,
        Record::Decided(vec![(TxId(hash(9)), TxStatus::Confirmed(Height(3)))]),
        Record::Stakes(Box::new(stakes)),
        Record::StakeHistory(Box::new(StakeHistory::new(staking.state()).to_stored())),
    ]
}

/// The kind of each value, and the first four bytes of the hash of its encoding. Checks that each
/// value has one encoding, and that a changed one is refused or decodes to another value with
/// exactly these bytes.
pub(crate) fn encodings<T: Wire + PartialEq>(values: &[T]) -> Vec<String> {
    /// The tag for 64-bit numbers, and 2^63 − 1 in little-endian order.
    const HUGE_LENGTH: [u8; 9] = [253, 255, 255, 255, 255, 255, 255, 255, 127];
    let describe = |value: &T| {
        let bytes = wire::encode(value);
        assert_eq!(value.encoded_len(), bytes.len(), "{}", value.kind());
        assert_eq!(wire::decode::<T>(&bytes).as_ref(), Ok(value));
        for at in 0..bytes.len() {
            assert_eq!(
                wire::decode::<T>(&bytes[..at]),
                Err(WireError::Malformed),
                "the first {at} bytes of {value:?}"
            );
            let with = |inserted: &[u8], rest: &[u8]| [&bytes[..at], inserted, rest].concat();
            let flipped = (0..8).map(|bit| with(&[bytes[at] ^ 1 << bit], &bytes[at + 1..]));
            for changed in flipped.chain([with(&HUGE_LENGTH, &bytes[at..])]) {
                if let Ok(other) = wire::decode::<T>(&changed) {
                    assert_eq!(wire::encode(&other), changed, "{value:?}");
                    assert_eq!(other.encoded_len(), changed.len(), "{value:?}");
                }
            }
        }
        format!("{} {}", value.kind(), &digest("golden", &bytes).to_string()[..8])
    };
    values.iter().map(describe).collect()
}

#[test]
fn messages_have_fixed_encodings() {
    let expected = [
        "block ee64cc1a",
        "get_blocks d560b8f7",
        "get_headers a35df100",
        "get_payments 9abab13c",
        "headers 8a769c73",
        "missing 2ff75e28",
        "payments 0d6edaf7",
        "pool 0bbac8a0",
        "tip b6c0baa6",
        "evidence 9a73df48",
        "request f74bfc43",
        "client f65d0ba8",
        "reply fbfeb074",
        "batch e3eee0f8",
    ];
    assert_eq!(encodings(&messages()), expected);
}

#[test]
fn records_have_fixed_encodings() {
    let expected = [
        "body ee64cc1a",
        "header b665eff0",
        "payment 90425237",
        "undo 5cb9ef03",
        "signed 44f347f7",
        "coin c98ef31e",
        "snapshot bce69601",
        "decided 69251704",
        "stakes bf821a73",
        "stake_history 80ff7c84",
    ];
    assert_eq!(encodings(&records()), expected);
}

#[test]
fn records_have_fixed_keyspaces() {
    let keys = [
        Record::header_key(BlockId(hash(1))),
        Record::payment_key(TxId(hash(1))),
        Record::relayed_key(TxId(hash(1))),
        Record::body_key(BlockId(hash(1))),
        Record::snapshot_key(),
        Record::decided_key(),
        Record::stake_history_key(),
        Record::stakes_key(),
        Record::undo_key(BlockId(hash(1))),
        Record::coin_key(&OutPoint { tx: TxId(hash(1)), index: 2 }),
    ];
    let expected = [
        (0, false),
        (1, false),
        (19, false),
        (128, true),
        (14, false),
        (13, false),
        (12, false),
        (11, false),
        (129, true),
        (130, true),
    ];
    assert_eq!(keys.map(|key| (key.shelf, key.is_cold())), expected);
}
