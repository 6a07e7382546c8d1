//! Tests that give inputs to a single replica and compare all effects. `testing::test_replica`
//! explains the notation.

use std::string::String;
use std::vec;
use std::vec::Vec;

use synod_ledger::{BlockId, Certificate, Height, Signature};
use synod_machine::{Bytes, Input, Out, PeerId, Protocol, Reject, Time};

use crate::pbft::testing::test_replica::{TestReplica, change, genesis, test_proposal};
use crate::pbft::testing::{GENESIS, TestProposal, rules, secret, settings};
use crate::pbft::{
    Agreement, Checkpoint, Command, Commit, Decision, Message, NewView, PIPELINE_DEPTH_MAX, Params,
    PrePrepare, Prepare, Proposal, Signed, VALIDATORS_MAX, ValidatorId, Validators,
    ValidatorsError, View, ViewChange,
};

const NOTHING: [&str; 0] = [];

/// Makes backup 1 of four decide and execute a proposal in view 0.
fn decide(replica: &mut TestReplica, proposal: &TestProposal) {
    replica.pre_prepare(0, proposal);
    replica.validate(proposal);
    replica.prepare(2, 0, proposal);
    replica.commit(0, 0, proposal);
    replica.commit(2, 0, proposal);
    replica.command(Command::Executed { height: proposal.height, id: proposal.id() });
}

#[test]
fn a_backup_writes_each_vote_to_disk_before_sending_it() {
    let (mut replica, [a]) = TestReplica::with_chain(1, ['A']);
    assert_eq!(replica.pre_prepare(0, &a), ["validate A1"]);
    assert_eq!(replica.validate(&a), ["disk: proposal 1", "disk: voted 1", "all: prepare v0 A1"]);
    assert_eq!(replica.prepare(2, 0, &a), ["disk: prepared 1", "all: commit v0 A1"]);
    assert_eq!(replica.prepare(3, 0, &a), NOTHING, "a third prepare must have no effect");
    assert_eq!(replica.commit(0, 0, &a), NOTHING);
    assert_eq!(replica.commit(0, 0, &a), NOTHING, "a repeated commit must count only once");
    assert_eq!(replica.commit(2, 0, &a), ["disk: decided 1", "committed A1 in v0"]);
    assert_eq!(replica.commit(3, 0, &a), NOTHING);
    assert_eq!(
        replica.command(Command::Executed { height: Height(1), id: a.id() }),
        ["disk: executed 1"]
    );
    assert_eq!(replica.deadline(), None, "no timer may run while nothing is awaited");
}

/// Otherwise a replica that has waited long is slow to ask for the lost commits, too.
#[test]
fn status_messages_back_off_until_the_replica_reaches_another_phase() {
    let (mut replica, [a]) = TestReplica::with_chain(1, ['A']);
    replica.pre_prepare(0, &a);
    replica.validate(&a);
    assert_eq!(replica.deadline(), Some(100));
    replica.fire_next_timer();
    assert_eq!(replica.deadline(), Some(300));
    replica.prepare(2, 0, &a);
    assert_eq!(replica.deadline(), Some(200));
}

#[test]
fn a_primary_proposes_at_once_when_idle_and_otherwise_in_batches() {
    let (mut replica, proposals) = TestReplica::with_chain(0, ['A', 'B', 'C']);
    let requests = |pending| Command::Requests { pending, oldest: Some(Bytes([1; 32])) };
    assert_eq!(replica.command(requests(1)), ["want v0 height 1 on G"]);
    let proposed = replica.command(Command::Propose(Some(proposals[0].clone())));
    assert_eq!(proposed, ["disk: proposal 1", "disk: voted 1", "all: pre-prepare v0 A1"]);
    // With a proposal in flight, three requests make a full batch.
    assert_eq!(replica.command(requests(2)), NOTHING);
    assert_eq!(replica.command(requests(3)), ["want v0 height 2 on A"]);
    replica.command(Command::Propose(Some(proposals[1].clone())));
    // A smaller batch waits for 2 ms.
    assert_eq!(replica.command(requests(1)), NOTHING);
    assert_eq!(replica.deadline(), Some(2));
    assert_eq!(replica.fire_next_timer(), ["want v0 height 3 on B"]);
    replica.command(Command::Propose(Some(proposals[2].clone())));
    // At most three proposals may be in flight.
    assert_eq!(replica.command(requests(9)), NOTHING);
    assert_eq!(replica.prepare(1, 0, &proposals[0]), NOTHING);
    assert_eq!(replica.prepare(2, 0, &proposals[0]), ["disk: prepared 1", "all: commit v0 A1"]);
    assert_eq!(replica.commit(1, 0, &proposals[0]), NOTHING);
    assert_eq!(
        replica.commit(2, 0, &proposals[0]),
        ["disk: decided 1", "committed A1 in v0", "want v0 height 4 on C"]
    );
    assert_eq!(replica.command(Command::Propose(None)), NOTHING);
}

#[test]
fn a_height_gets_votes_only_after_its_parent_is_prepared() {
    let (mut replica, proposals) = TestReplica::with_chain(1, ['A', 'B']);
    assert_eq!(
        replica.pre_prepare(0, &proposals[1]),
        NOTHING,
        "a proposal without a known parent must wait"
    );
    assert_eq!(replica.pre_prepare(0, &proposals[0]), ["validate A1"]);
    let voted = ["disk: proposal 1", "disk: voted 1", "all: prepare v0 A1", "validate B2"];
    assert_eq!(replica.validate(&proposals[0]), voted);
    assert_eq!(
        replica.validate(&proposals[1]),
        NOTHING,
        "the vote must wait until the parent is prepared"
    );
    assert_eq!(replica.prepare(2, 0, &proposals[1]), NOTHING);
    let effects = replica.prepare(2, 0, &proposals[0]);
    assert_eq!(effects[..2], ["disk: prepared 1", "all: commit v0 A1"]);
    assert_eq!(effects[2..5], ["disk: proposal 2", "disk: voted 2", "all: prepare v0 B2"]);
    assert_eq!(effects[5..], ["disk: prepared 2", "all: commit v0 B2"]);
    // Height 2 gets its quorum of commits first, but decisions are reported in height order.
    replica.commit(0, 0, &proposals[1]);
    assert_eq!(replica.commit(2, 0, &proposals[1]), NOTHING);
    replica.commit(0, 0, &proposals[0]);
    let decided =
        ["disk: decided 1", "committed A1 in v0", "disk: decided 2", "committed B2 in v0"];
    assert_eq!(replica.commit(2, 0, &proposals[0]), decided);
}

#[test]
fn prepared_proposals_are_in_the_view_change_and_are_decided_in_the_next_view() {
    let (mut replica, proposals) = TestReplica::with_chain(1, ['A', 'B']);
    for proposal in &proposals {
        replica.pre_prepare(0, proposal);
        replica.validate(proposal);
        replica.prepare(2, 0, proposal);
    }
    assert_eq!(
        replica.fire_next_timer(),
        NOTHING,
        "the first timer must only send status messages"
    );
    let effects = replica.fire_until_effects();
    assert_eq!(effects, ["disk: changing to v1", "all: view change 1 with [\"v0 A1\", \"v0 B2\"]"]);
    // Commits of view 0 do not count any more.
    replica.commit(0, 0, &proposals[0]);
    assert_eq!(replica.commit(2, 0, &proposals[0]), NOTHING);
    assert_eq!(replica.view_change(2, change(1, genesis())), NOTHING);
    let change_of_3 = replica.sign(3, change(1, genesis()));
    let started = replica.receive(3, Message::ViewChange(change_of_3.clone()));
    assert_eq!(started[..2], ["disk: active in v1", "v1 led by 1"]);
    assert_eq!(started[2..], ["all: new view 1 with [\"v1 A1\", \"v1 B2\"]", "validate A1"]);
    assert_eq!(
        replica.receive(3, Message::ViewChange(change_of_3)),
        NOTHING,
        "view 1 must not start twice"
    );
    assert_eq!(
        replica.view_change(0, change(1, genesis())),
        NOTHING,
        "view 1 must not start twice"
    );
    assert_eq!(
        replica.validate(&proposals[0]),
        ["validate B2"],
        "each view must ask the host again"
    );
    assert_eq!(replica.validate(&proposals[1]), NOTHING);
    for (by, proposal) in [(2, &proposals[0]), (2, &proposals[1]), (3, &proposals[1])] {
        assert_eq!(replica.prepare(by, 1, proposal), NOTHING);
    }
    let effects = replica.prepare(3, 1, &proposals[0]);
    assert_eq!(
        effects,
        ["disk: prepared 1", "all: commit v1 A1", "disk: prepared 2", "all: commit v1 B2"]
    );
    replica.commit(2, 1, &proposals[0]);
    assert_eq!(replica.commit(3, 1, &proposals[0]), ["disk: decided 1", "committed A1 in v1"]);
    // The next proposal continues the chain: heights do not start again at 1 in a new view.
    let requests = Command::Requests { pending: 3, oldest: None };
    assert_eq!(replica.command(requests), ["want v1 height 3 on B"]);
}

#[test]
fn a_backup_follows_a_new_view_and_fetches_missing_proposals() {
    let (mut replica, proposals) = TestReplica::with_chain(3, ['A', 'B']);
    let certificate = |proposal: &TestProposal| replica.prepared_certificate(0, proposal, &[1, 2]);
    let prepared = vec![certificate(&proposals[0]), certificate(&proposals[1])];
    let changes = vec![
        replica.sign(0, ViewChange { prepared: prepared.clone(), ..change(1, genesis()) }),
        replica.sign(1, ViewChange { prepared: prepared[..1].to_vec(), ..change(1, genesis()) }),
        replica.sign(2, change(1, genesis())),
    ];
    let entered = replica.new_view(changes);
    assert_eq!(entered, ["disk: active in v1", "v1 led by 1", "1: fetch A1", "1: fetch B2"]);
    // The orders of the new view must still be valid after a restart.
    let mut replica = replica.restart();
    assert_eq!(replica.receive(1, Message::Proposal(proposals[0].clone())), ["validate A1"]);
    let voted = ["disk: proposal 1", "disk: voted 1", "all: prepare v1 A1"];
    assert_eq!(replica.validate(&proposals[0]), voted);
    // The primary may not replace a proposal that its new-view message ordered.
    let other = replica.named_proposal('X', 1, GENESIS);
    assert_eq!(replica.pre_prepare(1, &other), ["evidence against 1"]);
}

#[test]
fn a_replica_joins_the_smallest_view_of_f_plus_one_view_changes() {
    let mut replica = TestReplica::new(3);
    assert_eq!(
        replica.view_change(0, change(5, genesis())),
        NOTHING,
        "f view changes must not be enough"
    );
    let joined = replica.view_change(1, change(2, genesis()));
    assert_eq!(joined, ["disk: changing to v2", "all: view change 2 with []"]);
    assert!(!replica.agreement().is_active());
    // A quorum has left the earlier views, so the view timer starts. In view 2, the timeout of 500
    // ms has doubled twice.
    assert_eq!(replica.deadline(), Some(2_000));
    replica.fire_next_timer();
    assert_eq!(replica.agreement().view(), View(3));
}

/// Fails if `start_new_view` counts all view changes: a faulty replica could then make the view
/// start above blocks that no other replica has.
#[test]
fn a_view_change_counts_only_after_its_base_is_decided_here() {
    let (mut replica, [a]) = TestReplica::with_chain(1, ['A']);
    let base = replica.decision(&a);
    assert_eq!(replica.view_change(0, change(1, base.clone())), NOTHING);
    let change_of_2 = replica.sign(2, change(1, genesis()));
    let changed = ["disk: changing to v1", "all: view change 1 with []"];
    assert_eq!(
        replica.receive(2, Message::ViewChange(change_of_2)),
        changed,
        "the change of 0 must not count yet"
    );
    let effects = replica.receive(0, Message::Decided { base, proposal: Some(a) });
    let started = ["disk: active in v1", "v1 led by 1", "all: new view 1 with []"];
    assert_eq!(effects[effects.len() - 3..], started, "{effects:?}");
}

/// Fails if `on_view_timeout` extends the timeout of every replica that is behind: the missing
/// decisions may never arrive.
#[test]
fn a_replica_that_is_behind_leaves_the_view_unless_honest_replicas_have_the_missing_decisions() {
    for (height, leaves_view) in [(PIPELINE_DEPTH_MAX, true), (PIPELINE_DEPTH_MAX + 1, false)] {
        let mut replica = TestReplica::new(3);
        let base = replica.decision(&test_proposal('Z', height, GENESIS));
        let changes = (0..3).map(|by| replica.sign(by, change(1, base.clone()))).collect();
        replica.new_view(changes);
        let mut effects = Vec::new();
        while replica.now < Time::from_secs(2) {
            effects.extend(replica.fire_next_timer());
        }
        let has_left_view = effects.contains(&String::from("disk: changing to v2"));
        assert_eq!(has_left_view, leaves_view, "base {height}: {effects:?}");
    }
}

/// Fails if `is_catching_up` raises its goal with each revealed decision.
#[test]
fn a_primary_cannot_delay_a_request_forever_by_revealing_old_decisions_one_by_one() {
    let mut replica = TestReplica::new(3);
    let mut proposals = vec![test_proposal('A', 1, GENESIS)];
    for height in 2..40 {
        proposals.push(test_proposal('A', height, proposals[proposals.len() - 1].id()));
    }
    replica.command(Command::Requests { pending: 1, oldest: Some(Bytes([7; 32])) });
    for pair in proposals.windows(2) {
        // The primary reveals that the next height is decided, but sends only the proposal of the
        // current height.
        let current = replica.decision(&pair[0]);
        let next = replica.decision(&pair[1]);
        replica.receive(0, Message::Decided { base: next, proposal: None });
        replica.receive(0, Message::Decided { base: current, proposal: Some(pair[0].clone()) });
        replica.command(Command::Executed { height: pair[0].height, id: pair[0].id() });
        let until = replica.now.as_millis() + 100;
        while replica.deadline().is_some_and(|at| at <= until) {
            replica.fire_next_timer();
        }
        replica.now = Time::from_millis(until);
        if replica.agreement().view() > View(0) {
            break;
        }
    }
    assert_eq!(replica.agreement().view(), View(1), "at {}", replica.now);
    assert_eq!(
        replica.now,
        Time::from_secs(1),
        "the timeout of 500 ms must be extended exactly once"
    );
}

#[test]
fn an_old_request_is_reported_as_overdue_until_the_view_changes() {
    let mut replica = TestReplica::new(1);
    replica.command(Command::Requests { pending: 1, oldest: Some(Bytes([7; 32])) });
    assert_eq!(replica.deadline(), Some(100));
    assert_eq!(replica.fire_next_timer(), ["overdue 7"]);
    let mut effects = replica.fire_next_timer();
    while effects == ["overdue 7"] {
        effects = replica.fire_next_timer();
    }
    assert_eq!(effects, ["overdue 7", "disk: changing to v1", "all: view change 1 with []"]);
}

/// Fails if `on_propose` forgets the pending requests when a proposal does not continue the chain.
#[test]
fn the_host_is_asked_again_if_its_proposal_does_not_continue_the_chain() {
    let (mut replica, proposals) = TestReplica::with_chain(0, ['A', 'B']);
    let requests = Command::Requests { pending: 1, oldest: Some(Bytes([1; 32])) };
    assert_eq!(replica.command(requests), ["want v0 height 1 on G"]);
    assert_eq!(
        replica.command(Command::Propose(Some(proposals[1].clone()))),
        ["want v0 height 1 on G"]
    );
    assert_eq!(
        replica.command(Command::Propose(None)),
        NOTHING,
        "a host without a proposal must not be asked again"
    );
}

#[test]
fn checkpoints_of_a_quorum_move_the_watermarks_and_clear_log_and_disk() {
    let (mut replica, proposals) = TestReplica::with_chain(1, ['A', 'B', 'C', 'D']);
    for proposal in &proposals[..3] {
        decide(&mut replica, proposal);
    }
    replica.pre_prepare(0, &proposals[3]);
    replica.validate(&proposals[3]);
    replica.prepare(2, 0, &proposals[3]);
    replica.commit(0, 0, &proposals[3]);
    replica.commit(2, 0, &proposals[3]);
    assert_eq!(replica.checkpoint(0, &proposals[3]), NOTHING);
    assert_eq!(
        replica.checkpoint(2, &proposals[3]),
        NOTHING,
        "height 4 must first be executed here"
    );
    let executed = replica.command(Command::Executed { height: Height(4), id: proposals[3].id() });
    assert_eq!(executed, ["disk: executed 4", "all: checkpoint 4", "disk: stable 4"]);
    assert_eq!(
        (replica.agreement().low_watermark(), replica.agreement().high_watermark()),
        (Height(4), Height(20))
    );
    assert_eq!(replica.agreement().log_size(), (0, 0));
    assert_eq!(
        replica.disk.len(),
        2,
        "only the last executed decision and the stable checkpoint may be on disk"
    );
}

#[test]
fn a_replica_that_was_away_receives_decisions_or_asks_for_state_transfer() {
    let (mut replica, proposals) = TestReplica::with_chain(1, ['A', 'B']);
    let [first, second] = [&proposals[0], &proposals[1]].map(|proposal| Message::Decided {
        base: replica.decision(proposal),
        proposal: Some(proposal.clone()),
    });
    assert_eq!(
        replica.receive(2, second),
        NOTHING,
        "height 2 must wait for the decision of height 1"
    );
    let effects = replica.receive(2, first);
    assert_eq!(effects[..3], ["disk: proposal 1", "disk: decided 1", "committed A1 in v0"]);
    assert_eq!(effects[3..], ["disk: proposal 2", "disk: decided 2", "committed B2 in v0"]);
    let base = replica.decision(&test_proposal('Z', 60, GENESIS));
    assert_eq!(
        replica.receive(2, Message::Decided { base: base.clone(), proposal: None }),
        ["behind 60"]
    );
    let synced = replica.command(Command::Synced(base));
    assert_eq!(synced, ["disk: executed 60", "disk: stable 60", "all: checkpoint 60"]);
    assert_eq!(replica.agreement().high_watermark(), Height(76));
    assert_eq!(replica.disk.len(), 2);
}

#[test]
fn a_restarted_replica_keeps_its_votes_and_prepared_certificates() {
    let (mut replica, [a]) = TestReplica::with_chain(1, ['A']);
    replica.pre_prepare(0, &a);
    replica.validate(&a);
    let mut replica = replica.restart();
    let other = replica.named_proposal('X', 1, GENESIS);
    assert_eq!(
        replica.pre_prepare(0, &other),
        ["evidence against 0"],
        "the vote for A must survive the restart"
    );
    assert_eq!(replica.validate(&a), NOTHING);
    assert_eq!(replica.prepare(2, 0, &a), ["disk: prepared 1", "all: commit v0 A1"]);
    let mut replica = replica.restart();
    replica.commit(0, 0, &a);
    let effects = replica.fire_until_effects();
    assert_eq!(effects, ["disk: changing to v1", "all: view change 1 with [\"v0 A1\"]"]);
    let mut replica = replica.restart();
    assert_eq!((replica.agreement().view(), replica.agreement().is_active()), (View(1), false));
    assert_eq!(replica.prepare(2, 0, &a), NOTHING, "votes of view 0 must not count in view 1");
}

#[test]
fn each_invalid_message_is_rejected_with_its_own_reason() {
    let (mut replica, proposals) = TestReplica::with_chain(3, ['A', 'B']);
    let a = &proposals[0];
    let b = &proposals[1];
    let order = TestReplica::order(0, a);
    let commit = Commit { view: View(0), height: Height(1), id: a.id() };
    let unsigned = |by: u8| Signed::from_parts(commit, ValidatorId(by), Signature::NONE);
    let uncertified =
        |id: BlockId| Decision { height: Height(1), id, certificate: Certificate::none() };
    let with_prepared = |view: u64, proposal: &TestProposal, by: &[usize]| ViewChange {
        prepared: vec![replica.prepared_certificate(view, proposal, by)],
        ..change(1, genesis())
    };
    let height_gap = with_prepared(0, b, &[1, 2]);
    let no_quorum = with_prepared(0, a, &[1]);
    let same_vote_twice = with_prepared(0, a, &[1, 1]);
    let vote_of_primary = with_prepared(0, a, &[0, 1]);
    let prepared_in_new_view = with_prepared(1, a, &[0, 2]);
    let uncertified_base = ViewChange { base: uncertified(GENESIS), ..change(1, genesis()) };
    let changes: Vec<_> = (0..3).map(|by| replica.sign(by, change(1, genesis()))).collect();
    let two_changes = NewView { view: View(1), changes: changes[..2].to_vec(), orders: vec![] };
    let same_change_twice = vec![changes[0].clone(), changes[1].clone(), changes[1].clone()];
    let same_change_twice = NewView { view: View(1), changes: same_change_twice, orders: vec![] };
    let not_prepared = replica.sign(1, PrePrepare(TestReplica::order(1, a)));
    let not_prepared =
        NewView { view: View(1), changes: changes.clone(), orders: vec![not_prepared] };
    let prepared = replica.sign(0, with_prepared(0, a, &[1, 2]));
    let without_prepared = NewView {
        view: View(1),
        changes: vec![prepared, changes[1].clone(), changes[2].clone()],
        orders: vec![],
    };
    let sent_by_backup = NewView { view: View(1), changes, orders: vec![] };
    let cases: Vec<(Message<TestProposal>, Reject)> = vec![
        (Message::Commit(unsigned(1)), Reject::VoteSignature),
        (Message::Commit(unsigned(4)), Reject::VoteStranger),
        (
            Message::Checkpoint(Signed::from_parts(
                Checkpoint { height: Height(4), id: a.id() },
                ValidatorId(0),
                Signature::NONE,
            )),
            Reject::VoteSignature,
        ),
        (Message::Prepare(replica.sign(0, Prepare(order))), Reject::VotePrimary),
        (
            Message::PrePrepare { order: replica.sign(1, PrePrepare(order)), proposal: a.clone() },
            Reject::VotePrimary,
        ),
        (
            Message::PrePrepare { order: replica.sign(0, PrePrepare(order)), proposal: b.clone() },
            Reject::VoteProposal,
        ),
        (Message::Decided { base: uncertified(a.id()), proposal: None }, Reject::VoteCertificate),
        (Message::ViewChange(replica.sign(0, height_gap)), Reject::VoteChange),
        (Message::ViewChange(replica.sign(0, no_quorum)), Reject::VoteChange),
        (Message::ViewChange(replica.sign(0, same_vote_twice)), Reject::VoteChange),
        (Message::ViewChange(replica.sign(0, vote_of_primary)), Reject::VoteChange),
        (Message::ViewChange(replica.sign(0, prepared_in_new_view)), Reject::VoteChange),
        (Message::ViewChange(replica.sign(0, uncertified_base)), Reject::VoteChange),
        (Message::NewView(replica.sign(1, two_changes)), Reject::VoteNewView),
        (Message::NewView(replica.sign(1, same_change_twice)), Reject::VoteNewView),
        (Message::NewView(replica.sign(1, not_prepared)), Reject::VoteNewView),
        (Message::NewView(replica.sign(1, without_prepared)), Reject::VoteNewView),
        (Message::NewView(replica.sign(2, sent_by_backup)), Reject::VotePrimary),
    ];
    for (message, reason) in cases {
        let description = std::format!("{message:?}");
        assert_eq!(
            replica.receive(2, message),
            [std::format!("reject 2: {reason}")],
            "{description}"
        );
    }
    assert_eq!((replica.agreement().view(), replica.agreement().log_size()), (View(0), (0, 0)));
    assert_eq!(replica.deadline(), None);
}

#[test]
fn an_invalid_proposal_causes_a_view_change_at_once() {
    let (mut replica, [a]) = TestReplica::with_chain(3, ['A']);
    replica.pre_prepare(0, &a);
    let effects = replica.command(Command::Validated { id: a.id(), is_valid: false });
    assert_eq!(
        effects,
        ["reject 0: vote_proposal", "disk: changing to v1", "all: view change 1 with []"]
    );
}

#[test]
fn conflicting_votes_are_reported_and_only_the_first_counts() {
    let (mut replica, [a]) = TestReplica::with_chain(3, ['A']);
    let other = replica.named_proposal('X', 1, GENESIS);
    replica.pre_prepare(0, &a);
    replica.validate(&a);
    assert_eq!(replica.prepare(1, 0, &other), NOTHING);
    assert_eq!(replica.prepare(1, 0, &a), ["evidence against 1"]);
    assert_eq!(
        replica.prepare(1, 0, &a),
        NOTHING,
        "a validator must be reported only once per height"
    );
    assert_eq!(replica.commit(2, 0, &other), NOTHING);
    assert_eq!(replica.commit(2, 0, &a), ["evidence against 2"]);
    assert_eq!(replica.prepare(2, 0, &a), ["disk: prepared 1", "all: commit v0 A1"]);
}

#[test]
fn messages_from_a_closed_connection_are_ignored() {
    let (mut replica, [a]) = TestReplica::with_chain(1, ['A']);
    replica.step(Input::PeerDown(PeerId(0)));
    assert_eq!(replica.pre_prepare(0, &a), NOTHING);
    assert_eq!(replica.agreement().log_size(), (0, 0));
}

/// `TestReplica` checks that each broadcast goes to all other validators and to nobody else.
#[test]
fn a_stranger_that_repeats_a_validators_checkpoint_gets_no_votes() {
    let (mut replica, [a]) = TestReplica::with_chain(1, ['A']);
    replica.step(Input::PeerUp(PeerId(9)));
    let checkpoint = replica.sign(0, Checkpoint { height: Height::GENESIS, id: GENESIS });
    assert_eq!(replica.receive(9, Message::Checkpoint(checkpoint)), NOTHING);
    replica.pre_prepare(0, &a);
    assert_eq!(replica.validate(&a).last().map(String::as_str), Some("all: prepare v0 A1"));
}

#[test]
fn an_observer_ignores_all_inputs() {
    for secret in [None, Some(secret(9))] {
        let params = Params { rules: rules(4), settings: settings(), secret, salt: 1 };
        let mut observer: Agreement<TestProposal> = Agreement::restore(params, core::iter::empty());
        let mut out = Out::new();
        observer.start(Time::ZERO, &mut out);
        observer.handle(Time::ZERO, Input::PeerUp(PeerId(0)), &mut out);
        let requests = Command::Requests { pending: 1, oldest: Some(Bytes([1; 32])) };
        observer.handle(Time::ZERO, Input::Command(requests), &mut out);
        assert!(out.is_empty());
        assert_eq!(observer.my_id(), None);
    }
}

#[test]
fn validators_are_at_least_four_different_keys_and_take_turns_as_primary() {
    let keys =
        |count: usize| (0..count).map(|validator| secret(validator).public()).collect::<Vec<_>>();
    assert_eq!(Validators::new(&keys(3)).err(), Some(ValidatorsError::Count { got: 3 }));
    assert_eq!(
        Validators::new(&keys(VALIDATORS_MAX + 1)).err(),
        Some(ValidatorsError::Count { got: VALIDATORS_MAX + 1 })
    );
    assert!(Validators::new(&keys(VALIDATORS_MAX)).is_ok());
    let mut repeated = keys(5);
    repeated[4] = repeated[1];
    assert_eq!(
        Validators::new(&repeated).err(),
        Some(ValidatorsError::Twice { first: 1, second: 4 })
    );
    let four = rules(4).validators;
    assert_eq!([0, 1, 3, 4, 7].map(|view| four.primary(View(view)).0), [0, 1, 3, 0, 3]);
    assert_eq!(four.find(&secret(2).public()), Some(ValidatorId(2)));
}
