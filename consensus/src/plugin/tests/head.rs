//! One replica with an engine that chooses the head.

use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{Block, BlockId, BlockTree, SharedHeader, U256};
use synod_machine::{Key, Time};

use super::*;
use crate::Timer;
use crate::chain::Params;
use crate::contract::{ChainEvent, Context};
use crate::eras::StoreSummary;
use crate::record::Record;
use crate::rule::HeaderError;
use crate::table::register;
use crate::testing::test_peer::TestReplica;
use crate::testing::{Branch, claim_with_work, headers};

/// Prefers the block of the last vote. Before any vote, it prefers each child of its tip.
#[derive(Debug)]
struct LastVote(Option<BlockId>);

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Ballot {
    Vote(BlockId),
    Postpone { seconds: u64 },
}

impl Engine for LastVote {
    const ABOUT: About = About::named("last-vote");
    const CHOOSES_HEAD: bool = true;

    type Rule = Config<CounterParams>;
    type Message = Ballot;
    type Timer = ();
    type Record = ();

    fn check_header(
        _: &Self::Rule,
        _: &BlockTree,
        _: &SharedHeader,
        _: Time,
    ) -> Result<(), HeaderError> {
        Ok(())
    }

    fn restore(_: &Self::Rule, _: &Params, _: &BlockTree, _: Vec<(Key, ())>) -> Self {
        Self(None)
    }

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        match event {
            ChainEvent::Invalid(_) => cx.save(0, &()),
            ChainEvent::Message(from, Ballot::Vote(block)) => {
                self.0 = Some(block);
                cx.fetch(block, from);
            }
            ChainEvent::Message(_, Ballot::Postpone { seconds }) => {
                cx.postpone_downloads(cx.now + Duration::from_secs(seconds));
            }
            ChainEvent::Stored(block) if cx.tree().is_on_chain(&cx.tip().id(), &block) => {
                cx.prefer(block);
            }
            _ => {}
        }
        if let Some(block) = self.0 {
            cx.prefer(block);
        }
    }
}

/// A validator on a chain of three blocks, and another branch from the genesis. `P1` and `P2` are
/// validators too.
fn on_long_branch(behaviour: Behaviour) -> (TestReplica, Vec<Block>, Branch) {
    let last_vote = engine("last-vote", 3, EngineFields::new());
    register::<LastVote>();
    let chain = chain_with(|genesis| genesis.engine = last_vote);
    let mut peer =
        TestReplica::new(Params { signer: Some(key(1)), behaviour, ..params(&chain, None) });
    for (neighbour, user) in [(P1, 2), (P2, 3)] {
        peer.connect(neighbour);
        peer.authenticate(neighbour, key(user).public());
    }
    let long = Branch::new(&chain).append_empty(3);
    peer.gossip_blocks(P1, &long);
    assert_eq!(peer.peer.tip(), long[2].id());
    (peer, long, Branch::new(&chain).fork(1))
}

fn vote(block: &Block) -> Message {
    from_the_wire("last-vote", &wire::encode(&Ballot::Vote(block.id())))
}

/// The requests for blocks until some seconds from now.
fn requests(peer: &mut TestReplica, seconds: u64) -> Vec<(PeerId, Vec<BlockId>)> {
    for _ in 0..seconds {
        peer.wait_secs(1);
        peer.fire_due();
    }
    let request = |(to, message)| {
        if let Message::GetBlocks(ids) = message { Some((to, ids)) } else { None }
    };
    peer.sent.drain(..).filter_map(request).collect()
}

#[test]
fn a_vote_moves_the_tip_to_a_shorter_branch_or_an_ancestor_where_restarts_and_switches_find_it() {
    let (mut peer, long, mut other) = on_long_branch(Behaviour::Honest);
    let short = other.append(&[]);
    peer.gossip_block(P2, &short);
    assert_eq!(peer.peer.tip(), long[2].id());
    assert_eq!(peer.peer.tree().candidates().len(), 5);
    for head in [&short, &long[2], &long[0]] {
        peer.receive(P2, vote(head));
        peer.answer_loads();
        assert_eq!(peer.peer.tip(), head.id());
        let mut restarted = peer.restarted();
        restarted.answer_loads();
        assert_eq!(restarted.peer.tip(), head.id());
        let summary = StoreSummary::read(&other.chain, false, peer.disk.clone().into_iter());
        assert_eq!(summary.expect("it is the first era").tip().0, head.id());
    }
}

#[test]
fn a_postponed_download_starts_when_its_time_is_over() {
    let (mut peer, _, mut other) = on_long_branch(Behaviour::Honest);
    let longer = other.append_empty(4);
    let postpone = wire::encode(&Ballot::Postpone { seconds: 5 });
    peer.receive(P1, from_the_wire("last-vote", &postpone));
    peer.receive(P2, claim_with_work(&longer[3], synod_ledger::U256::from(4)));
    peer.receive(P2, headers(&longer));
    assert_eq!(requests(&mut peer, 4), []);
    assert_eq!(requests(&mut peer, 1), [(P2, longer.iter().map(Block::id).collect())]);
}

#[test]
fn an_invalid_head_is_reported_to_the_engine_and_the_tip_stays() {
    let (mut peer, long, other) = on_long_branch(Behaviour::Honest);
    let invalid = other.changed_block(&[], |_, coinbase| coinbase.outputs[0].amount.0 += 1);
    peer.gossip_block(P2, &invalid);
    peer.receive(P2, vote(&invalid));
    peer.answer_loads();
    assert_eq!(peer.peer.tip(), long[2].id());
    assert!(peer.disk.contains_key(&Record::other_key(0, 0)));
}

#[test]
fn the_relayer_of_a_block_that_fails_to_connect_is_not_blamed() {
    let (mut peer, _, other) = on_long_branch(Behaviour::Honest);
    let invalid = other.changed_block(&[], |_, coinbase| coinbase.outputs[0].amount.0 += 1);
    peer.receive(P2, vote(&invalid));
    let effects = peer.gossip_block(P1, &invalid);
    assert!(effects.iter().any(|it| it == "ignore"), "{effects:?}");
}

#[test]
fn a_vote_fetches_its_block_and_then_its_parent() {
    let (mut peer, _, mut other) = on_long_branch(Behaviour::Honest);
    let short = other.append_empty(2);
    peer.receive(P2, vote(&short[1]));
    assert!(requests(&mut peer, 0).is_empty(), "gossip may still bring it");
    for block in short.iter().rev() {
        assert_eq!(requests(&mut peer, 1), [(P2, vec![block.id()])]);
        peer.receive(P2, Message::Block(block.clone()));
    }
    peer.answer_loads();
    assert_eq!(peer.peer.tip(), short[1].id());
}

#[test]
fn a_fetched_orphan_is_not_requested_again() {
    let (mut peer, _, mut other) = on_long_branch(Behaviour::Honest);
    let short = other.append_empty(2);
    peer.receive(P2, vote(&short[1]));
    requests(&mut peer, 1);
    peer.receive(P2, Message::Block(short[1].clone()));
    let asked = Vec::from_iter(requests(&mut peer, 20).into_iter().flat_map(|(_, ids)| ids));
    assert_eq!(asked, [short[0].id(); 4]);
}

#[test]
fn a_peers_votes_fetch_eight_blocks_with_four_requests_each() {
    let (mut peer, _, mut other) = on_long_branch(Behaviour::Honest);
    for block in other.append_empty(9) {
        peer.receive(P2, vote(&block));
    }
    let asked = Vec::from_iter(requests(&mut peer, 20).into_iter().map(|(to, _)| to));
    assert_eq!(asked, [[P2; 8], [P1; 8], [P2; 8], [P1; 8]].concat());
}

#[test]
fn a_neighbours_lighter_chain_is_downloaded() {
    let (mut peer, _, mut other) = on_long_branch(Behaviour::Honest);
    let short = other.append(&[]);
    let work = synod_machine::Bytes(U256::from(1).to_be_bytes());
    let claim = crate::ChainTip { tip: short.id(), height: short.height(), work };
    peer.receive(P2, Message::Tip(claim));
    peer.receive(P2, Message::Headers(vec![short.shared_header().clone()]));
    assert_eq!(requests(&mut peer, 0), [(P2, vec![short.id()])]);
}

#[test]
fn a_neighbour_on_a_heavier_branch_hears_of_the_head() {
    let (mut peer, _, mut other) = on_long_branch(Behaviour::Honest);
    let claim = crate::sync::claim_of(peer.peer.tree().best());
    peer.receive(P1, Message::Tip(claim));
    let short = other.append(&[]);
    peer.gossip_block(P2, &short);
    peer.receive(P2, vote(&short));
    peer.answer_loads();
    peer.sent.clear();
    peer.fire(Timer::Announce);
    assert!(matches!(&peer.sent[..], [(P1, Message::Tip(claim))] if claim.tip == short.id()));
}

#[test]
fn a_silent_validator_follows_the_chain_and_twins_that_disagree_share_one_tip() {
    on_long_branch(Behaviour::Other("silent"));
    let (mut peer, long, _) = on_long_branch(Behaviour::Other("twins"));
    // At height 3, the first twin hears `P1`.
    peer.receive(P2, vote(&long[0]));
    peer.receive(P1, vote(&long[1]));
    assert_eq!(peer.peer.tip(), long[1].id());
}
