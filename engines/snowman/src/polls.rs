//! The polls that wait for their answers.
//!
//! Among a few validators, one that is silent would fail too many polls. So samples are drawn from
//! those that are connected and answer, as long as these are more than two thirds. AvalancheGo
//! calls the others benched.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use synod_ordering::{Ref, ValidatorId};

use crate::{Cx, Message};

/// At this many timeouts, a poll ends without the answers that it lacks.
const TIMEOUTS_MAX: u32 = 3;
/// Where nothing is accepted, the answers may just be slow. So a poll waits one timeout longer for
/// every four of the round, up to this many more.
const EXTRA_TIMEOUTS_MAX: u32 = 12;
/// After this many times β polls without a decision, the next ones wait for a timeout.
const FRUITLESS_BETAS_MAX: u32 = 4;
/// One poll in this many also asks the benched validators, to see whether they are back.
const PROBE_ONE_IN: u64 = 8;

#[derive(Debug, Default)]
pub(crate) struct Polls {
    /// They count in this order. Otherwise successes would overtake the polls that fail.
    open: VecDeque<Poll>,
    benched: BTreeSet<ValidatorId>,
    /// See [`FRUITLESS_BETAS_MAX`].
    pub(crate) fruitless: u32,
}

#[derive(Debug, Default)]
struct Poll {
    /// It is random, so that a Byzantine validator cannot answer ahead.
    number: u64,
    /// Those that have not answered, and how often each was drawn.
    awaited: BTreeMap<ValidatorId, u32>,
    votes: BTreeMap<Ref, u32>,
    timeouts: u32,
}

impl Polls {
    /// Starts as many polls as may run at once.
    pub(crate) fn start(&mut self, tip: Ref, cx: &mut Cx<'_, '_>) {
        while self.open.len() < cx.params().polls as usize && !self.are_fruitless(cx) {
            let Some(population) = self.population(cx) else { return };
            self.fruitless += 1;
            let mut poll = Poll::default();
            for _ in 0..cx.params().k {
                let drawn = cx.rng().pick(&population).expect("a quorum is not empty");
                *poll.awaited.entry(*drawn).or_default() += 1;
            }
            let number = cx.rng().next_u64();
            let probed = self.benched.iter().filter(|_| number.is_multiple_of(PROBE_ONE_IN));
            poll.awaited
                .keys()
                .chain(probed)
                .for_each(|to| cx.send(*to, Message::Query(number, tip)));
            self.open.push_back(Poll { number, ..poll });
        }
    }

    /// Whether so many polls have decided nothing that the next ones wait for a timeout.
    pub(crate) fn are_fruitless(&self, cx: &Cx<'_, '_>) -> bool {
        self.fruitless >= FRUITLESS_BETAS_MAX * cx.params().beta
    }

    pub(crate) fn on_answer(&mut self, from: ValidatorId, number: u64, tip: Ref) {
        self.benched.remove(&from);
        if let Some(poll) = self.open.iter_mut().find(|poll| poll.number == number)
            && let Some(weight) = poll.awaited.remove(&from)
        {
            *poll.votes.entry(tip).or_default() += weight;
        }
    }

    pub(crate) fn on_timeout(&mut self, tip: Ref, cx: &mut Cx<'_, '_>) {
        self.fruitless = 0;
        for poll in &mut self.open {
            poll.timeouts += 1;
            poll.awaited.keys().for_each(|to| cx.send(*to, Message::Query(poll.number, tip)));
        }
    }

    /// The votes of the oldest poll, if it has confirmed the preferred tip, or has all answers and
    /// the blocks that they name, or has waited long enough.
    pub(crate) fn take_finished(
        &mut self,
        tip: Ref,
        cx: &mut Cx<'_, '_>,
    ) -> Option<BTreeMap<Ref, u32>> {
        let patience = TIMEOUTS_MAX + (cx.timeouts() / 4).min(EXTRA_TIMEOUTS_MAX);
        self.open.front().filter(|poll| {
            poll.votes.get(&tip).is_some_and(|votes| *votes >= cx.params().alpha)
                || poll.awaited.is_empty() && poll.votes.keys().all(|tip| cx.obtain(*tip))
                || poll.timeouts >= patience
        })?;
        let poll = self.open.pop_front()?;
        if poll.timeouts >= patience {
            self.benched.extend(poll.awaited.keys());
        }
        Some(poll.votes)
    }

    fn population(&mut self, cx: &Cx<'_, '_>) -> Option<Vec<ValidatorId>> {
        let connected = cx.connected();
        if connected.difference(&self.benched).count() < cx.quorum() {
            self.benched.clear();
        }
        (connected.len() >= cx.quorum())
            .then(|| connected.difference(&self.benched).copied().collect())
    }
}
