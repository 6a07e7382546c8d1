//! One replica with a small plugin engine. The engines of `engines/` and the swarm test whole
//! networks.

mod eager;
mod head;

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};
use core::time::Duration;

use serde::Deserialize;
use synod_ledger::{BlockId, BlockTree, EngineFields, OtherParams, SharedHeader};
use synod_machine::{Key, PeerId, Reject, Time};

use super::*;
use crate::adversary::Behaviour;
use crate::chain::Params;
use crate::contract::{ChainEvent, Context};
use crate::engine::{About, EventOf};
use crate::record::Record;
use crate::rule::HeaderError;
use crate::table::register;
use crate::testing::test_peer::{P1, P2, P3, TestPeer};
use crate::testing::{chain_with, genesis, key, params};
use crate::validators::ValidatorId;
use crate::{Chain, Message, Replica};

/// Answers each number with the next one that it has not used yet. A second after its start, it
/// makes a block.
#[derive(Debug)]
struct Counter(u64);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct CounterParams {
    first_number: u8,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Call {
    Ask,
    Answer(u64),
    IsValid { seal_bytes: usize },
    Derive { maker: u8, second: u64, seal: u8 },
    Derived(BlockId),
}

impl Parameters for CounterParams {
    fn check(&self, validators: usize) -> Result<(), String> {
        if validators > 1 { Ok(()) } else { Err("it needs two validators".into()) }
    }
}

impl Engine for Counter {
    const ABOUT: About = About::named("counter");

    type Rule = Config<CounterParams>;
    type Message = Call;
    type Timer = ();
    type Record = u64;

    fn check_header(
        config: &Self::Rule,
        _: &BlockTree,
        header: &SharedHeader,
        _: Time,
    ) -> Result<(), HeaderError> {
        config
            .signers(header)
            .filter(|signers| !signers.is_empty())
            .map(drop)
            .ok_or(HeaderError::Seal)
    }

    fn restore(config: &Self::Rule, _: &Params, _: &BlockTree, disk: Vec<(Key, u64)>) -> Self {
        Self(disk.first().map_or(config.params.first_number.into(), |(_, next)| *next))
    }

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        match event {
            _ if cx.me().is_none() => {}
            ChainEvent::Message(_, Call::Ask) => {
                cx.broadcast(Call::Answer(self.0));
                self.0 += 1;
                cx.save(0, &self.0);
            }
            ChainEvent::Message(_, Call::IsValid { seal_bytes }) => {
                let is_valid = cx.validate(&cx.propose(&vec![0_u8; seal_bytes])) == Some(true);
                cx.broadcast(Call::Answer(is_valid.into()));
            }
            ChainEvent::Message(_, Call::Derive { maker, second, seal }) => {
                let selection = cx.select(None, &[]).expect("no coins are needed");
                let time = cx.tip().header().time + Duration::from_secs(second);
                let executed =
                    cx.execute(selection, Stamp::new(ValidatorId(maker), time, 0), &seal);
                cx.broadcast(Call::Derived(executed.block().id()));
            }
            ChainEvent::Start => cx.set_timer((), cx.now + Duration::from_secs(1)),
            ChainEvent::Timer(()) => {
                let block = cx.signed(&cx.propose(&self.0));
                cx.add_block(block);
            }
            _ => {}
        }
    }
}

fn engine(name: &str, validators: u8, params: EngineFields) -> synod_ledger::Engine {
    register::<Counter>();
    let validator =
        |user: u8| synod_ledger::Validator { name: format!("v{user}"), key: key(user).public() };
    let validators = (1..=validators).map(validator).collect();
    synod_ledger::Engine::Other(OtherParams {
        name: name.into(),
        block_time_ms: 1_000,
        validators,
        params,
    })
}

fn fields(name: &str, value: u64) -> EngineFields {
    BTreeMap::from([(name.into(), value.into())])
}

/// Validator 0. `P1` and `P2` are the validators 1 and 2, and `P3` is none.
fn validator(behaviour: Behaviour, disk: BTreeMap<Key, Record>) -> TestPeer<Replica> {
    let chain =
        chain_with(|genesis| genesis.engine = engine("counter", 3, fields("first-number", 7)));
    let mut peer = TestPeer::restored(
        Params { signer: Some(key(1)), behaviour, ..params(&chain, None) },
        disk,
    );
    for (neighbour, user) in [(P1, 2), (P2, 3), (P3, 4)] {
        peer.connect(neighbour);
        peer.authenticate(neighbour, key(user).public());
    }
    peer.sent.clear();
    peer
}

/// The message as it arrives from another process.
fn from_the_wire(name: &str, bytes: &[u8]) -> Message {
    let content = (synod_machine::registry::tag_of(name), serde_bytes::Bytes::new(bytes));
    Message::Other(wire::decode_value(&wire::encode(&content)).expect("a message"))
}

fn ask() -> Message {
    from_the_wire("counter", &wire::encode(&Call::Ask))
}

fn answers(peer: &mut TestPeer<Replica>) -> Vec<(PeerId, String)> {
    let answer = |(to, message)| {
        if let Message::Other(it) = message { Some((to, format!("{it:?}"))) } else { None }
    };
    peer.sent.drain(..).filter_map(answer).collect()
}

#[test]
fn wrong_parameters_are_refused_by_name() {
    for (engine, expected) in [
        (
            engine("counter", 2, fields("first", 1)),
            "unknown parameter `first`; it has first_number",
        ),
        (
            engine("counter", 2, fields("first_number", 256)),
            "`first_number`: invalid value: integer `256`",
        ),
        (engine("counter", 1, EngineFields::new()), "the engine counter: it needs two validators"),
        (
            engine("abacus", 2, EngineFields::new()),
            "unknown engine `abacus`; this program has pow, pos, pbft, counter",
        ),
    ] {
        let error =
            Chain::simulated(genesis().with_engine(engine)).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn parameters_are_part_of_the_chains_id() {
    let id = |first| {
        chain_with(|genesis| genesis.engine = engine("counter", 2, fields("first_number", first)))
            .id()
    };
    assert_eq!(id(1), id(1));
    assert_ne!(id(1), id(2));
}

#[test]
fn a_record_is_saved_before_the_messages_of_its_event_and_comes_back_after_a_restart() {
    let mut peer = validator(Behaviour::Honest, BTreeMap::new());
    let effects = peer.receive(P1, ask());
    assert!(effects[0].starts_with("persist") && effects[1].contains("answer"), "{effects:?}");
    assert_eq!(answers(&mut peer), [(P1, "Answer(7)".into()), (P2, "Answer(7)".into())]);

    let mut peer = validator(Behaviour::Honest, peer.disk.clone());
    peer.receive(P2, ask());
    assert_eq!(answers(&mut peer)[0], (P1, "Answer(8)".into()));
}

#[test]
fn only_well_formed_messages_of_validators_reach_the_engine() {
    let mut peer = validator(Behaviour::Honest, BTreeMap::new());
    assert!(peer.receive(P3, ask()).is_empty());
    for (message, reason) in [
        (from_the_wire("counter", &[9]), Reject::Malformed),
        (from_the_wire("counter", &[0, 0]), Reject::Malformed),
        (from_the_wire("abacus", &[0]), Reject::Unsolicited),
    ] {
        let effects = peer.receive(P1, message);
        assert!(effects.len() == 1 && effects[0].ends_with(&reason.to_string()), "{effects:?}");
    }
}

#[test]
fn a_shared_selection_gives_another_block_for_another_maker_time_or_seal() {
    let mut peer = validator(Behaviour::Honest, BTreeMap::new());
    let mut derive = |maker, second, seal| {
        let call = wire::encode(&Call::Derive { maker, second, seal });
        peer.receive(P1, from_the_wire("counter", &call));
        answers(&mut peer)
    };
    let first = derive(0, 1, 0);
    assert_ne!(derive(1, 1, 0), first);
    assert_ne!(derive(0, 2, 0), first);
    assert_ne!(derive(0, 1, 1), first);
    assert_eq!(derive(0, 1, 0), first);
}

#[test]
fn a_timer_makes_a_block_that_is_gossiped() {
    let mut peer = validator(Behaviour::Honest, BTreeMap::new());
    peer.wait_secs(1);
    let effects = peer.fire(crate::Timer::Other);
    assert!(effects.iter().any(|effect| effect.starts_with("publish")), "{effects:?}");
    assert_eq!(seal_of(peer.headers().tree.best().header()), Some(7_u64));
}

#[test]
fn a_proposal_must_leave_room_for_the_votes_in_its_seal() {
    let mut peer = validator(Behaviour::Honest, BTreeMap::new());
    for (bytes, answer) in [(6_000, "Answer(1)"), (6_350, "Answer(0)")] {
        peer.receive(
            P1,
            from_the_wire("counter", &wire::encode(&Call::IsValid { seal_bytes: bytes })),
        );
        assert_eq!(answers(&mut peer)[0].1, answer);
    }
}

#[test]
fn a_validator_whose_records_are_lost_or_unreadable_stays_silent() {
    let unreadable = (Record::other_key(0, 0), Record::Other(vec![0xff]));
    for record in [Record::disk_loss_marker(), unreadable] {
        let mut peer = validator(Behaviour::Honest, BTreeMap::from([record]));
        peer.receive(P1, ask());
        assert_eq!(answers(&mut peer), []);
    }
}

#[test]
fn a_replayer_repeats_a_message_to_its_own_receiver_only() {
    let mut peer = validator(Behaviour::Replayer, BTreeMap::new());
    peer.disconnect(P2);
    peer.receive(P1, ask());
    peer.connect(P2);
    peer.authenticate(P2, key(3).public());
    peer.sent.clear();
    peer.receive(P1, ask());
    let expected = [(P1, "Answer(8)"), (P1, "Answer(7)"), (P2, "Answer(8)"), (P2, "Answer(8)")];
    assert_eq!(answers(&mut peer), expected.map(|(to, answer)| (to, answer.into())));
}

#[test]
fn each_twin_has_its_own_state_and_half_of_the_validators() {
    let mut peer = validator(Behaviour::Other("twins"), BTreeMap::new());
    [P1, P1, P2].into_iter().for_each(|from| drop(peer.receive(from, ask())));
    assert_eq!(
        answers(&mut peer),
        [(P1, "Answer(7)".into()), (P1, "Answer(8)".into()), (P2, "Answer(7)".into())]
    );
}
