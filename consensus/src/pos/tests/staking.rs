//! A replica on a proof-of-stake chain: evidence of offences, headers without enough stake, and
//! crashes between signing and sending a block.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use std::string::{String, ToString};
use std::vec;
use std::vec::Vec;

use synod_ledger::{
    Amount, Block, Coinbase, Engine, Evidence, Header, Height, LedgerParams, Output, PosParams,
    Retarget, STAKE_HISTORY_BLOCKS, Seal, Signature, Signatures, State, U256,
};
use synod_machine::{Bytes, PeerId, Time};

use crate::adversary::{NothingAtStakeMinter, forge_evidence};
use crate::message::HEADERS_MAX;
use crate::testing::test_peer::{P1, P2, P3, P4, TestReplica};
use crate::testing::{chain_with, claim_with_work, headers, key, params};
use crate::{Chain, Message, Params, Record, Timer};

/// A proof-of-stake chain. Each of the first three users has enough stake to win every second. The
/// fourth has none.
pub(crate) fn chain(slasher: bool) -> Arc<Chain> {
    chain_with(|genesis| {
        genesis.engine = Engine::Pos(PosParams {
            difficulty: 256,
            block_time_ms: 2_000,
            retarget: Retarget::Off,
            stake_depth: 2,
            unbonding: 10,
            future_max_ms: 10_000,
            slasher,
            finder_share: 64,
        });
        genesis.ledger = LedgerParams { block_bytes_max: 5_000, ..genesis.ledger };
        for balance in &mut genesis.balances[..3] {
            balance.stake = Amount(1_000);
        }
    })
}

/// A chain of blocks whose minters and times the test chooses.
#[derive(Clone)]
pub(super) struct Branch {
    chain: Arc<Chain>,
    state: State,
    header: Header,
}

impl Branch {
    pub(super) fn new(chain: &Arc<Chain>) -> Self {
        Self {
            chain: chain.clone(),
            state: chain.state().clone(),
            header: chain.block().header().clone(),
        }
    }

    fn header(&self, user: u8, time_secs: u64, root: Bytes<32>) -> Header {
        let seal =
            Seal::Stake { key: key(user).public(), difficulty: 256, signature: Signature::NONE };
        let height = self.header.height.next();
        let time = Time::from_secs(time_secs);
        let header =
            Header { parent: self.header.id(), height, time, root, seal, ..self.header.clone() };
        header.signed(&key(user))
    }

    /// A next block that `user` mints. The branch is not extended. Different values of `extra` give
    /// different blocks.
    fn next_block(&self, user: u8, time_secs: u64, extra: u64, evidence: Vec<Evidence>) -> Block {
        let height = self.header.height.next();
        let outputs = vec![Output::plain(self.chain.rules().subsidy(height), key(user).address())];
        let coinbase = Coinbase { chain: self.chain.rules().chain, height, extra, outputs };
        let header =
            self.header(user, time_secs, Block::root_with_evidence(&coinbase, &[], &evidence));
        Block::with_evidence(header, coinbase, vec![], evidence)
    }

    pub(super) fn append(&mut self, user: u8, time_secs: u64) -> Block {
        self.append_with_evidence(user, time_secs, vec![])
    }

    fn append_with_evidence(&mut self, user: u8, time_secs: u64, evidence: Vec<Evidence>) -> Block {
        let block = self.next_block(user, time_secs, 0, evidence);
        let connected = self.state.connect(self.chain.rules(), &block, Signatures::Check);
        self.state = connected.expect("the block is valid").0;
        self.header = block.header().clone();
        block
    }
}

fn evidence(first: &Block, second: &Block) -> Evidence {
    Evidence::new(first.header().clone(), second.header().clone())
}

fn message(evidence: &Evidence) -> Message {
    Message::Evidence(Box::new(evidence.clone()))
}

/// A replica with three neighbours. It mints for `signer`, if there is one.
pub(super) fn replica(chain: &Arc<Chain>, signer: Option<u8>) -> TestReplica {
    let mut node = TestReplica::new(params_with_signer(chain, signer));
    node.connect_all(&[P1, P2, P3]);
    node
}

/// A branch, and a replica that knows none of its blocks. Users 1 to 3 have enough stake to win
/// every second.
pub(super) fn branch_and_replica(signer: Option<u8>) -> (Branch, TestReplica) {
    let chain = chain(true);
    (Branch::new(&chain), replica(&chain, signer))
}

fn params_with_signer(chain: &Arc<Chain>, signer: Option<u8>) -> Params {
    Params { signer: signer.map(key), ..params(chain, None) }
}

/// The effects that concern evidence.
fn evidence_effects(effects: &[String]) -> Vec<&str> {
    effects
        .iter()
        .map(String::as_str)
        .filter(|text| text.contains("evidence") || text.contains("offence"))
        .collect()
}

/// Advances the clock by one second, lets the replica mint a block if it can, and returns the tip.
fn mint(node: &mut TestReplica) -> Block {
    node.now = Time::from_secs(node.now.as_secs() + 1);
    node.fire(Timer::Mint);
    node.peer.block(&node.peer.tip()).expect("the tip is in memory")
}

#[test]
fn evidence_of_two_blocks_at_one_height_is_sent_to_all_and_slashes_the_stake_in_the_next_block() {
    let (branch, mut node) = branch_and_replica(Some(2));
    let first = branch.next_block(1, 990, 0, vec![]);
    let second = branch.next_block(1, 991, 0, vec![]);
    assert_eq!(evidence_effects(&node.gossip_block(P1, &first)), [] as [&str; 0]);
    let effects = node.gossip_block(P2, &second);
    assert_eq!(
        evidence_effects(&effects),
        ["offence at height 1", "to [p1, p2, p3]: evidence of height 1"]
    );
    let found = evidence(&first, &second);
    assert_eq!(node.peer.offences().collect::<Vec<_>>(), [&found]);
    // Known evidence must not be sent again.
    assert_eq!(evidence_effects(&node.receive(P3, message(&found))), [] as [&str; 0]);
    // A new neighbour must receive the evidence.
    assert_eq!(evidence_effects(&node.connect(P4)), ["to p4: evidence of height 1"]);
    let block = mint(&mut node);
    assert_eq!(block.evidence(), [found]);
    // The finder's share is a quarter of the slashed stake of 1,000. The subsidy of 50 is added.
    assert_eq!(block.coinbase().outputs, [Output::plain(Amount(300), key(2).address())]);
    assert_eq!(node.peer.state().last_slashed_at(&key(1).address()), Some(Height(2)));
    assert_eq!(node.peer.state().stake_of(&key(1).address()), Amount::ZERO);
    assert_eq!(node.peer.offences().count(), 0, "evidence in a block must no longer wait for one");
    assert!(mint(&mut node).evidence().is_empty());
}

#[test]
fn received_evidence_is_forwarded_to_the_other_neighbours_once() {
    let (branch, mut node) = branch_and_replica(None);
    let found =
        evidence(&branch.next_block(1, 990, 0, vec![]), &branch.next_block(1, 990, 1, vec![]));
    let effects = node.receive(P2, message(&found));
    assert_eq!(effects, ["offence at height 1", "to [p1, p3]: evidence of height 1"]);
    assert_eq!(node.receive(P1, message(&found)), [] as [&str; 0]);
}

#[test]
fn invalid_evidence_is_rejected_and_unusable_evidence_is_ignored() {
    let (branch, mut node) = branch_and_replica(None);
    let first = branch.next_block(1, 990, 0, vec![]);
    let second = branch.next_block(1, 991, 0, vec![]);
    let forged = Header { root: Bytes([7; 32]), ..first.header().clone() };
    let foreign = Header { chain: synod_ledger::ChainId(Bytes([9; 8])), ..second.header().clone() };
    let first_and = |header: Header| message(&Evidence::new(first.header().clone(), header));
    let invalid = [first_and(forged), first_and(first.header().clone()), first_and(foreign)];
    for message in invalid {
        assert_eq!(node.receive(P1, message), ["reject p1 block_evidence"]);
    }
    // The following evidence is valid, but it cannot be used now. It is neither rejected nor kept.
    let mut header = branch.header.clone();
    header.height = Height(40);
    let high = Branch { header, ..branch.clone() };
    let above_tip =
        evidence(&high.next_block(1, 990, 0, vec![]), &high.next_block(1, 991, 0, vec![]));
    let without_stake =
        evidence(&branch.next_block(4, 990, 0, vec![]), &branch.next_block(4, 991, 0, vec![]));
    for evidence in [above_tip, without_stake] {
        assert_eq!(node.receive(P1, message(&evidence)), [] as [&str; 0]);
    }
    assert_eq!(node.peer.offences().count(), 0);
    let mut without_slashing = replica(&self::chain(false), None);
    assert_eq!(
        without_slashing.receive(P1, message(&evidence(&first, &second))),
        ["reject p1 block_evidence_off"]
    );
}

#[test]
fn offences_are_ignored_on_a_chain_without_slashing() {
    let chain = chain(false);
    let branch = Branch::new(&chain);
    let mut node = replica(&chain, Some(2));
    node.gossip_block(P1, &branch.next_block(1, 990, 0, vec![]));
    assert_eq!(
        evidence_effects(&node.gossip_block(P1, &branch.next_block(1, 991, 0, vec![]))),
        [] as [&str; 0]
    );
    assert!(mint(&mut node).evidence().is_empty());
}

#[test]
fn the_evidence_of_a_disconnected_block_is_used_again() {
    let (mut branch, mut node) = branch_and_replica(Some(2));
    let found =
        evidence(&branch.next_block(1, 980, 0, vec![]), &branch.next_block(1, 981, 0, vec![]));
    let mut other = branch.clone();
    let slashing = branch.append_with_evidence(2, 990, vec![found.clone()]);
    let longer = [other.append(3, 991), other.append(3, 992)];
    node.gossip_block(P1, &slashing);
    assert_eq!(node.peer.state().last_slashed_at(&key(1).address()), Some(Height(1)));
    assert_eq!(node.peer.offences().count(), 0);
    node.gossip_blocks(P1, &longer);
    assert_eq!(node.peer.state().last_slashed_at(&key(1).address()), None);
    assert_eq!(node.peer.offences().collect::<Vec<_>>(), [&found]);
    assert_eq!(mint(&mut node).evidence(), [found]);
}

#[test]
fn unused_evidence_is_found_again_after_a_restart() {
    let (branch, mut node) = branch_and_replica(Some(2));
    let first = branch.next_block(1, 990, 0, vec![]);
    let second = branch.next_block(1, 991, 1, vec![]);
    node.gossip_block(P1, &first);
    node.gossip_block(P1, &second);
    let mut restarted =
        TestReplica::restored(params_with_signer(&branch.chain, Some(2)), node.disk.clone());
    restarted.answer_loads();
    assert_eq!(restarted.peer.offences().collect::<Vec<_>>(), [&evidence(&first, &second)]);
    assert_eq!(mint(&mut restarted).evidence(), [evidence(&first, &second)]);
}

#[test]
fn a_header_without_enough_stake_is_rejected_as_early_as_possible() {
    let (mut branch, mut node) = branch_and_replica(None);
    let without_stake = branch.next_block(4, 990, 0, vec![]);
    let effects = node.gossip_block(P1, &without_stake);
    assert_eq!(effects, ["reject p1 block_stake", "reject"]);
    assert!(node.peer.tree().get(&without_stake.id()).is_none(), "the header must not be stored");
    // The stakes that count four blocks above the tip are not known yet, so a header without stake
    // is accepted there …
    let valid: Vec<Block> =
        [1, 2, 3].iter().zip(980..).map(|(user, secs)| branch.append(*user, secs)).collect();
    let invalid = branch.header(4, 990, Bytes([1; 32]));
    let claim = crate::ChainTip { tip: invalid.id(), height: Height(4), work: Bytes([9; 32]) };
    node.receive(P1, Message::Tip(claim));
    let headers = valid
        .iter()
        .map(|block| block.shared_header().clone())
        .chain([invalid.clone().into()])
        .collect();
    node.receive(P1, Message::Headers(headers));
    assert_eq!(node.peer.tree().best_header().id(), invalid.id());
    // … and invalidated when its parent is connected, although its block never arrives.
    node.receive_blocks(P1, &valid);
    assert_eq!(node.peer.state().height(), Height(3));
    assert_eq!(node.peer.tree().best_header().id(), valid[2].id());
}

#[test]
fn a_block_without_stake_is_rejected_however_far_below_the_tip_it_begins_a_branch() {
    let (mut branch, mut node) = branch_and_replica(None);
    let without_stake = branch.next_block(4, 990, 0, vec![]);
    let blocks: Vec<Block> = (980..986).map(|secs| branch.append(1, secs)).collect();
    node.gossip_blocks(P1, &blocks);
    assert_eq!(node.peer.state().height(), Height(6));
    assert_eq!(node.gossip_block(P2, &without_stake), ["reject p2 block_stake", "reject"]);
}

#[test]
fn a_block_whose_stake_is_unknown_is_neither_stored_nor_forwarded() {
    let chain = chain(true);
    let mut ours = Branch::new(&chain);
    let mut side = Branch::new(&chain);
    let mut node = replica(&chain, None);
    node.gossip_blocks(P1, &(980..986).map(|secs| ours.append(1, secs)).collect::<Vec<_>>());
    let side_blocks: Vec<Block> = (980..983).map(|secs| side.append(2, secs)).collect();
    assert!(side_blocks.iter().all(|block| node.gossip_verdict(P2, block) == "accept"));
    // The stakes that count here depend on the blocks of the branch, which are not connected.
    for user in [2, 4] {
        let next = side.next_block(user, 990, 0, vec![]);
        assert_eq!(node.gossip_verdict(P2, &next), "ignore");
        assert!(!node.peer.tree().contains(&next.id()));
    }
}

/// Offers the headers of a branch in the way of a peer that answers all requests. Returns whether
/// they were stored, and what the user is told.
fn offer_headers(node: &mut TestReplica, from: PeerId, blocks: &[Block]) -> (bool, Vec<String>) {
    let mut effects = node.receive(from, claim_with_work(&blocks[blocks.len() - 1], U256::MAX));
    // The first time, they show their weight.
    for answer in blocks.chunks(HEADERS_MAX).chain(blocks.chunks(HEADERS_MAX)) {
        effects.extend(node.receive(from, headers(answer)));
    }
    effects.retain(|text| text.starts_with("stuck"));
    (node.peer.tree().contains(&blocks[0].id()), effects)
}

#[test]
fn a_branch_that_begins_too_far_below_the_tip_is_refused_and_the_user_is_told_once() {
    let chain = chain(true);
    let mut ours = Branch::new(&chain);
    let mut fork = Branch::new(&chain);
    let seconds = 1..=STAKE_HISTORY_BLOCKS as u64 + 1;
    let blocks: Vec<Block> = seconds.clone().map(|secs| ours.append(1, secs)).collect();
    let other_blocks: Vec<Block> = seconds.map(|secs| fork.append(2, secs)).collect();
    for (depth, is_stored) in [(STAKE_HISTORY_BLOCKS - 1, true), (STAKE_HISTORY_BLOCKS, false)] {
        let mut node = replica(&chain, None);
        node.now = Time::from_secs(10_000);
        node.gossip_blocks(P1, &blocks[..depth]);
        let warnings =
            if is_stored { vec![] } else { vec!["stuck at 1: block_parent".to_string()] };
        assert_eq!(offer_headers(&mut node, P2, &other_blocks), (is_stored, warnings));
        assert_eq!(offer_headers(&mut node, P3, &other_blocks), (is_stored, vec![]));
    }
}

#[test]
fn headers_of_a_branch_that_does_not_beat_ours_are_not_stored() {
    let chain = chain(true);
    let mut ours = Branch::new(&chain);
    let mut fork = Branch::new(&chain);
    let mut node = replica(&chain, None);
    node.gossip_blocks(P1, &[ours.append(1, 980), ours.append(1, 981)]);
    let blocks: Vec<Block> = (980..983).map(|secs| fork.append(2, secs)).collect();
    assert_eq!(offer_headers(&mut node, P2, &blocks[..2]), (false, vec![]));
    node.wait_secs(60);
    assert_eq!(offer_headers(&mut node, P2, &blocks), (true, vec![]));
}

#[test]
fn of_the_blocks_for_one_win_only_the_first_is_taken_and_the_second_is_evidence() {
    let (branch, mut node) = branch_and_replica(None);
    let blocks = [0, 1, 2].map(|extra| branch.next_block(1, 990, extra, vec![]));
    assert_eq!(node.gossip_verdict(P1, &blocks[0]), "accept");
    assert_eq!(evidence_effects(&node.gossip_block(P1, &blocks[1])).len(), 2);
    assert_eq!(node.gossip_verdict(P1, &blocks[2]), "ignore");
    assert_eq!(node.peer.tree().len(), 2, "only the genesis and the first block must be stored");
    assert_eq!(node.peer.offences().collect::<Vec<_>>(), [&evidence(&blocks[0], &blocks[1])]);
}

/// The disks after crashes at three moments of minting. The first has only the signed block, the
/// second also its header, and the third all records.
fn disks_after_crashes(chain: &Arc<Chain>) -> Vec<BTreeMap<synod_machine::Key, Record>> {
    let mut node = TestReplica::new(params_with_signer(chain, Some(1)));
    let disk_before = node.disk.clone();
    node.now = Time::from_secs(node.now.as_secs() + 1);
    node.fire(Timer::Mint);
    let signed = (Record::signed_key(), node.disk[&Record::signed_key()].clone());
    let mut only_signed = disk_before;
    only_signed.insert(signed.0, signed.1);
    let mut with_header = only_signed.clone();
    let find_header = |(key, record): (&synod_machine::Key, &Record)| match record {
        Record::Header(stored) => Some((*key, stored.clone())),
        _ => None,
    };
    let (key, stored) =
        node.disk.iter().find_map(find_header).expect("the replica has minted a block");
    let without_body = crate::StoredHeader {
        status: synod_ledger::BlockStatus::Header,
        completed: None,
        ..stored
    };
    with_header.insert(key, Record::Header(without_body));
    vec![only_signed, with_header, node.disk]
}

#[test]
fn a_signed_block_is_published_after_a_crash_and_minting_continues() {
    let chain = chain(true);
    for (case, disk) in disks_after_crashes(&chain).into_iter().enumerate() {
        let Record::Signed(signed) = disk[&Record::signed_key()].clone() else {
            panic!("expected a signed block")
        };
        let mut node = TestReplica::restored(params_with_signer(&chain, Some(1)), disk);
        let is_published = node.start_effects().iter().any(|text| text.starts_with("publish"));
        assert_eq!(
            is_published,
            case < 2,
            "case {case}: a block must be published only if it was not stored"
        );
        node.now = Time::from_secs(1_010);
        node.answer_loads();
        assert_eq!(node.peer.tip(), signed.id(), "case {case}");
        let next = mint(&mut node);
        assert_eq!((next.height(), next.header().parent), (Height(2), signed.id()), "case {case}");
    }
}

#[test]
fn a_wallet_that_lost_its_disk_signs_nothing_that_conflicts_with_its_earlier_blocks() {
    let (mut branch, mut node) = branch_and_replica(Some(1));
    let own = branch.next_block(1, 1_003, 0, vec![]);
    let other = branch.append(2, 990);
    let next = branch.append(2, 991);
    node.now = Time::from_secs(1_002);
    node.gossip_block(P1, &own);
    node.gossip_block(P1, &other);
    node.gossip_block(P1, &next);
    let minted = mint(&mut node);
    assert_eq!(
        minted.id(),
        next.id(),
        "the wallet must not sign a second block for the time 1,003 s"
    );
    node.now = Time::from_secs(1_003);
    let minted = mint(&mut node);
    assert_eq!((minted.height(), minted.header().time), (Height(3), Time::from_secs(1_004)));
    let headers: Vec<Header> =
        node.peer.tree().iter().skip(1).map(|node| node.header().clone()).collect();
    for header in &headers {
        let evidence = Evidence::new(header.clone(), minted.header().clone());
        assert!(
            evidence.check(branch.chain.rules().chain).is_err(),
            "the new block must not be an offence"
        );
    }
}

#[test]
fn a_wallet_that_lost_its_disk_is_silent_for_32_block_times_and_then_mints_again() {
    let chain = chain(true);
    let (key, marker) = Record::disk_loss_marker();
    let mut node =
        TestReplica::restored(params_with_signer(&chain, Some(1)), BTreeMap::from([(key, marker)]));
    for _ in 0..64 {
        assert_eq!(
            mint(&mut node).height(),
            Height::GENESIS,
            "the wallet must be silent at {}",
            node.now
        );
    }
    assert!(node.disk.contains_key(&key), "the silence must begin again after a restart");
    assert_eq!(mint(&mut node).height(), Height(1));
    assert!(!node.disk.contains_key(&key), "the wallet knows what it signed last");
}

#[test]
fn a_host_can_suspend_minting_and_resume_it() {
    let (_, mut node) = branch_and_replica(Some(1));
    node.suspend_minting(true);
    for _ in 0..10 {
        assert_eq!(mint(&mut node).height(), Height::GENESIS);
    }
    let effects = node.suspend_minting(false);
    assert!(effects.iter().any(|text| text.starts_with("set Mint")), "{effects:?}");
    assert_eq!(mint(&mut node).height(), Height(1));
}

#[test]
fn a_minter_on_all_branches_is_detected_and_false_accusations_are_invalid() {
    let (mut branch, mut node) = branch_and_replica(None);
    let fork = branch.clone();
    node.gossip_block(P1, &branch.append(2, 998));
    node.gossip_block(P1, &fork.next_block(3, 999, 0, vec![]));
    let mut minter = NothingAtStakeMinter::default();
    let blocks = minter.blocks(node.now, &node.peer, &key(1));
    // One extends the genesis, and one each of the two blocks.
    assert_eq!(blocks.len(), 3);
    assert!(
        minter.blocks(node.now, &node.peer, &key(1)).is_empty(),
        "no block may be minted twice"
    );
    let mut offences = 0;
    for block in &blocks {
        let effects = node.gossip_block(P1, block);
        offences += effects.iter().filter(|text| text.starts_with("offence")).count();
        assert!(effects.iter().any(|text| text == "accept"), "{effects:?}");
    }
    assert_eq!(offences, 1, "only the first offence of a key must be reported");
    let forgeries = forge_evidence(&node.peer);
    assert!(forgeries.len() >= 3, "expected at least 3 forgeries, found {}", forgeries.len());
    for evidence in forgeries {
        assert!(evidence.check(branch.chain.rules().chain).is_err(), "{evidence:?}");
    }
    assert_eq!(node.peer.offences().next().and_then(Evidence::key), Some(key(1).public()));
}
