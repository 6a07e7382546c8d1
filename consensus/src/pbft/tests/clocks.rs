//! Validators whose clocks are wrong: a proposal from the future waits, no peer is rejected, and no
//! view gets stuck.

use core::time::Duration;
use std::sync::Arc;
use std::vec;

use synod_ledger::{Block, Certificate, Header};
use synod_machine::Time;

use super::validators::{chain, identity, rules, voter};
use crate::pbft::{
    self, Decision, NewView, Order, PrePrepare, Prepare, PreparedCertificate, Signed, Statement,
    View, ViewChange,
};
use crate::testing::Branch;
use crate::testing::test_peer::{P1, P2};
use crate::{Chain, HeaderError, Message, PbftRule, Timer, ValidatorTimer};

/// A proposal at height 1 with this time.
fn proposal_at(chain: &Arc<Chain>, time: Time) -> Block {
    Branch::new(chain)
        .changed_block(&[], |header, _| header.time = time)
        .with_certificate(Certificate::none())
}

fn order(view: u64, block: &Block) -> Order {
    Order {
        view: View(view),
        height: block.height(),
        id: block.id(),
        parent: block.header().parent,
    }
}

fn signed<T: Statement>(chain: &Chain, by: u8, body: T) -> Signed<T> {
    Signed::new(&rules(chain), &identity(by), body)
}

fn is_prepare(text: &str) -> bool {
    text.ends_with(": prepare")
}

#[test]
fn a_proposal_from_the_future_gets_a_vote_when_its_time_has_come() {
    let chain = chain();
    let (mut node, _) = voter(&chain, 1);
    let proposal = proposal_at(&chain, node.now + Duration::from_secs(11));
    let order = signed(&chain, 0, PrePrepare(order(0, &proposal)));
    let effects =
        node.receive(P1, Message::Agreement(pbft::Message::PrePrepare { order, proposal }));
    assert!(
        effects.iter().all(|text| text.starts_with("set ")),
        "no peer may be rejected: {effects:?}"
    );
    let resend = Timer::Agreement(ValidatorTimer::Agreement(pbft::Timer::Resend));
    node.wait(Duration::from_millis(500));
    assert!(
        !node.fire(resend).iter().any(|text| is_prepare(text)),
        "the proposal is still 10.5 s ahead"
    );
    node.wait(Duration::from_millis(500));
    assert!(node.fire(resend).iter().any(|text| is_prepare(text)));
}

/// Two validators prepared a proposal, and then the primary crashed. Every later view must order
/// the same proposal, so a validator whose clock is slow must not refuse it.
#[test]
fn a_proposal_that_was_prepared_in_an_earlier_view_passes_whatever_the_clock_says() {
    let chain = chain();
    let (mut node, _) = voter(&chain, 2);
    let proposal = proposal_at(&chain, node.now + Duration::from_secs(3_600));
    let votes = [1, 3]
        .map(|by| (identity(by).id, signed(&chain, by, Prepare(order(0, &proposal))).signature()));
    let certificate = PreparedCertificate {
        order: signed(&chain, 0, PrePrepare(order(0, &proposal))),
        votes: votes.into(),
    };
    let nothing_prepared =
        ViewChange { view: View(1), base: Decision::genesis(chain.id()), prepared: vec![] };
    let prepared = ViewChange { prepared: vec![certificate], ..nothing_prepared.clone() };
    let changes = vec![
        signed(&chain, 0, nothing_prepared.clone()),
        signed(&chain, 1, prepared),
        signed(&chain, 3, nothing_prepared),
    ];
    let orders = vec![signed(&chain, 1, PrePrepare(order(1, &proposal)))];
    let new_view = signed(&chain, 1, NewView { view: View(1), changes, orders });
    node.receive(P2, Message::Agreement(pbft::Message::NewView(new_view)));
    let effects = node.receive(P2, Message::Agreement(pbft::Message::Proposal(proposal)));
    assert!(effects.iter().any(|text| is_prepare(text)), "{effects:?}");
}

/// Without this rule, a block that was decided while many clocks were an hour fast would stop the
/// chain for an hour.
#[test]
fn the_earliest_time_that_the_parent_permits_is_never_too_far_ahead() {
    let chain = chain();
    let now = Time::from_secs(1_000);
    let parent = proposal_at(&chain, now + Duration::from_secs(3_600));
    let earliest = PbftRule::earliest_time(parent.header());
    let child = |time| Header {
        parent: parent.id(),
        height: parent.height().next(),
        time,
        ..parent.header().clone()
    };
    assert_eq!(PbftRule::check_proposal(parent.header(), &child(earliest), now), Ok(()));
    let later = earliest + Duration::from_nanos(1);
    let expected = Err(HeaderError::Future { expected: earliest, got: later });
    assert_eq!(PbftRule::check_proposal(parent.header(), &child(later), now), expected);
}
