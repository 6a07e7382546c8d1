//! The service that simulated replicas run. It executes numbered requests, each once, and does the
//! work of a replica's host.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use std::vec;

use synod_ledger::{BlockId, Height, digest};

use super::{GENESIS, TestProposal};
use crate::pbft::{Command, Proposal};

#[derive(Debug, Default)]
pub(crate) struct TestService {
    /// The executed proposals. They survive a crash.
    pub(crate) chain: Vec<TestProposal>,
    executed: BTreeSet<u32>,
    /// Requests that are not executed, oldest first.
    pub(crate) waiting: VecDeque<u32>,
    /// Undecided proposals that this service made or found valid.
    valid_proposals: BTreeMap<BlockId, TestProposal>,
    /// The last proposal that this service made in the current view.
    last_proposed: Option<BlockId>,
    /// Requests that this service never proposes.
    pub(crate) censored: BTreeSet<u32>,
    /// Whether this service makes invalid proposals.
    pub(crate) proposes_invalid: bool,
}

impl TestService {
    fn tip(&self) -> BlockId {
        self.chain.last().map_or(GENESIS, TestProposal::id)
    }

    pub(crate) fn has_executed(&self, request: u32) -> bool {
        self.executed.contains(&request)
    }

    /// Handles a start of the replica.
    pub(crate) fn start(&mut self) -> Vec<Command<TestProposal>> {
        self.valid_proposals.clear();
        self.last_proposed = None;
        self.waiting_requests()
    }

    /// Adds a request. Returns false if the request was known already.
    pub(crate) fn add_request(&mut self, request: u32) -> bool {
        let is_new = !self.executed.contains(&request) && !self.waiting.contains(&request);
        if is_new {
            self.waiting.push_back(request);
        }
        is_new
    }

    /// Handles the start of a view.
    pub(crate) fn enter_view(&mut self) -> Vec<Command<TestProposal>> {
        self.last_proposed = None;
        self.waiting_requests()
    }

    /// The command that tells the replica which requests are waiting.
    pub(crate) fn waiting_requests(&self) -> Vec<Command<TestProposal>> {
        let oldest = self.waiting.front().map(|request| digest("request", request));
        vec![Command::Requests { pending: self.pending(), oldest }]
    }

    /// The number of requests that are in no proposal of this view.
    pub(crate) fn pending(&self) -> u32 {
        let proposed =
            self.last_proposed.and_then(|last| self.undecided_requests(last)).unwrap_or_default();
        self.unproposed_requests(&proposed).count() as u32
    }

    fn unproposed_requests<'a>(
        &'a self,
        proposed: &'a BTreeSet<u32>,
    ) -> impl Iterator<Item = u32> + 'a {
        let is_unproposed =
            |request: &u32| !proposed.contains(request) && !self.censored.contains(request);
        self.waiting.iter().copied().filter(is_unproposed)
    }

    /// The requests in the undecided proposals up to `id`. `None` if they do not continue the
    /// chain.
    fn undecided_requests(&self, mut id: BlockId) -> Option<BTreeSet<u32>> {
        let mut requests = BTreeSet::new();
        while id != self.tip() {
            let proposal = self.valid_proposals.get(&id)?;
            requests.extend(proposal.requests.iter().copied());
            id = proposal.parent;
        }
        Some(requests)
    }

    /// Makes a proposal with at most `requests_max` requests.
    pub(crate) fn propose(
        &mut self,
        height: Height,
        parent: BlockId,
        requests_max: usize,
        salt: u32,
    ) -> Vec<Command<TestProposal>> {
        let Some(proposed) = self.undecided_requests(parent) else {
            return vec![Command::Propose(None)];
        };
        let requests: Vec<u32> = self.unproposed_requests(&proposed).take(requests_max).collect();
        if requests.is_empty() {
            return vec![Command::Propose(None)];
        }
        let proposal =
            TestProposal { height, parent, requests, salt, is_valid: !self.proposes_invalid };
        self.valid_proposals.insert(proposal.id(), proposal.clone());
        self.last_proposed = Some(proposal.id());
        let mut commands = vec![Command::Propose(Some(proposal))];
        commands.extend(self.waiting_requests());
        commands
    }

    /// Answers whether a proposal is valid. It must be marked as valid, continue the chain and
    /// repeat no request.
    pub(crate) fn validate(&mut self, proposal: &TestProposal) -> Vec<Command<TestProposal>> {
        let id = proposal.id();
        let is_new = |proposed: BTreeSet<u32>| {
            proposal
                .requests
                .iter()
                .all(|request| !proposed.contains(request) && !self.executed.contains(request))
        };
        let is_valid =
            proposal.is_valid && self.undecided_requests(proposal.parent).is_some_and(is_new);
        if !is_valid && std::env::var("SYNOD_PBFT_TRACE").is_ok() {
            let known = &self.valid_proposals;
            std::println!(
                "invalid {proposal:?} {id} tip {} {}: {known:?}",
                self.chain.len(),
                self.tip()
            );
        }
        if is_valid {
            self.valid_proposals.insert(id, proposal.clone());
        }
        vec![Command::Validated { id, is_valid }]
    }

    /// Executes a decided proposal. If it was executed before a restart, it is only acknowledged.
    pub(crate) fn commit(&mut self, proposal: TestProposal) -> Vec<Command<TestProposal>> {
        let height = proposal.height;
        let id = proposal.id();
        if height.0 as usize <= self.chain.len() {
            assert_eq!(
                self.chain[height.0 as usize - 1].id(),
                id,
                "another block was decided at height {height} before the restart"
            );
            return vec![Command::Executed { height, id }];
        }
        assert_eq!(height.0 as usize, self.chain.len() + 1, "a decision was skipped");
        assert_eq!(proposal.parent, self.tip(), "a decision does not continue the chain");
        self.execute(proposal);
        let mut commands = vec![Command::Executed { height, id }];
        commands.extend(self.waiting_requests());
        commands
    }

    fn execute(&mut self, proposal: TestProposal) {
        for request in &proposal.requests {
            assert!(self.executed.insert(*request), "request {request} was executed twice");
        }
        self.waiting.retain(|request| !proposal.requests.contains(request));
        self.chain.push(proposal);
        let tip = Height(self.chain.len() as u64);
        self.valid_proposals.retain(|_, known| known.height >= tip);
    }

    /// Executes the blocks of another replica's chain that this replica lacks.
    pub(crate) fn adopt_chain(&mut self, chain: &[TestProposal]) -> Vec<Command<TestProposal>> {
        for proposal in &chain[self.chain.len()..] {
            assert_eq!(
                proposal.parent,
                self.tip(),
                "the other replica's chain must continue this replica's chain"
            );
            self.execute(proposal.clone());
        }
        self.waiting_requests()
    }

    /// Forgets everything but `censored`, as after the loss of the disk.
    pub(crate) fn lose_disk(&mut self) {
        *self = Self { censored: core::mem::take(&mut self.censored), ..Self::default() };
    }
}
