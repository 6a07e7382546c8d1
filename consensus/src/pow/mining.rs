//! Mining on a proof-of-work chain. The replica makes the block candidates; the host searches for
//! their nonces.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{Address, BlockId, BlockTree, Genesis, Seal, SharedHeader, U256};
use synod_machine::{Key, Reject, Time};

use super::PowRule;
use crate::about::{About, Family, HeaderProof, Makers, Profile};
use crate::chain::Params;
use crate::contract::{BlockTemplate, BuiltIn, ChainEvent, Context, Engine};
use crate::interface::{Event, GossipItem, MiningJob, Solution, Timer};
use crate::message::Message;
use crate::record::Record;
use crate::rule::HeaderError;

/// How often the candidate is replaced, so that it has the current time and the latest
/// transactions.
const REFRESH_INTERVAL: Duration = Duration::from_millis(500);
/// How many of the last candidates are kept, because a solution may arrive just after its candidate
/// was replaced.
const CANDIDATES_MAX: usize = 4;

/// The engine of a replica on a proof-of-work chain: the current mining job and the candidates.
#[derive(Debug)]
pub(crate) struct PowEngine {
    /// The address that mined blocks pay. Without it, the replica does not mine.
    pub(crate) address: Option<Address>,
    last_job_id: u64,
    pub(crate) job: Option<MiningJob>,
    /// The last candidates with the ids of their jobs.
    pub(crate) candidates: VecDeque<(u64, BlockTemplate)>,
}

impl Engine for PowEngine {
    const ABOUT: About = About {
        summary: "Proof of work: SHA-256, with a limited hash rate for each node",
        proof: HeaderProof::Work,
        ..About::named("pow")
    };
    const PROFILE: Profile = Profile::new(Family::Lottery, "O(n), by gossip");

    type Rule = PowRule;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn check_header(
        rule: &PowRule,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        rule.check(tree, header, now)
    }

    fn earliest_time(_: &PowRule, tree: &BlockTree, parent: &BlockId) -> Time {
        PowRule::earliest_time(tree, parent)
    }

    fn weight(_: &PowRule, header: &SharedHeader) -> U256 {
        PowRule::shared_weight(header)
    }

    fn shows_weight(rule: &PowRule, header: &SharedHeader) -> bool {
        rule.has_stated_work(header)
    }

    fn signatures_in(_: &PowRule, _: &SharedHeader) -> usize {
        0
    }

    fn restore(_: &PowRule, params: &Params, _: &BlockTree, _: Vec<(Key, Record)>) -> Self {
        Self { address: params.miner, last_job_id: 0, job: None, candidates: VecDeque::new() }
    }

    fn on_event(&mut self, event: ChainEvent<'_>, cx: &mut Context<'_>) {
        match event {
            ChainEvent::Message(from, message) => cx.refuse(from, &message),
            ChainEvent::Added(..)
            | ChainEvent::Build
            | ChainEvent::Mined(..)
            | ChainEvent::Timer(_) => self.mine(event, cx),
            // These leave the engine untouched: in a large simulation, that saves a cache miss.
            _ => {}
        }
    }
}

impl BuiltIn for PowEngine {
    const MAKERS: Makers = Makers::Miners;

    type Params = ();

    fn rule(genesis: &Genesis) -> Option<PowRule> {
        Some(PowRule::new(genesis.engine.pow()?.clone(), genesis.version()))
    }

    fn block_time(rule: &PowRule) -> Duration {
        rule.block_time()
    }

    fn early_max(rule: &PowRule) -> Option<Duration> {
        Some(rule.future_max())
    }
}

impl PowEngine {
    /// Acts on an event of mining, if this node mines.
    fn mine(&mut self, event: ChainEvent<'_>, cx: &mut Context<'_>) {
        let (Some(rule), Some(address)) = (cx.chain().pow(), self.address) else { return };
        match event {
            ChainEvent::Added(block, result) => match result {
                Ok(_) => cx.out.emit(Event::Publish(GossipItem::Block(block))),
                // The host's nonce does not solve the job, so the job stays current. Or this node's
                // clock was set back behind the chain's time. It can mine again once the clock has
                // caught up.
                Err(Reject::BlockSeal | Reject::BlockTimeFuture) => {}
                Err(reason) => panic!("this replica mined an invalid block: {reason}"),
            },
            ChainEvent::Build => self.start_job(rule, address, cx),
            ChainEvent::Mined(job, solution) if cx.is_settled() => {
                if let Some(template) = self.solve(rule, address, job, solution, cx)
                    && template.header.parent == cx.tip().id()
                {
                    cx.add_block(template.into_block());
                }
            }
            ChainEvent::Timer(Timer::Refresh) if cx.is_settled() => {
                self.start_job(rule, address, cx)
            }
            ChainEvent::Timer(Timer::Refresh) => {
                cx.out.set(Timer::Refresh, cx.now + REFRESH_INTERVAL)
            }
            _ => {}
        }
    }

    /// Gives the host a job for a new candidate on the current tip.
    fn start_job(&mut self, rule: &PowRule, address: Address, cx: &mut Context<'_>) {
        let tip = cx.tip().id();
        if self.candidates.back().is_some_and(|(_, last)| last.header.parent != tip) {
            self.candidates.clear();
        }
        self.last_job_id += 1;
        let id = self.last_job_id;
        let target = rule.target_after(cx.tree(), &tip);
        let candidate = (!rule.params().declared)
            .then(|| cx.template(cx.now, address, Seal::Work { target, nonce: 0 }));
        let job = MiningJob {
            id,
            target,
            preimage: candidate.as_ref().map(|candidate| candidate.header.preimage()),
        };
        self.job = Some(job.clone());
        cx.out.emit(Event::Mine(Some(job)));
        if let Some(candidate) = candidate {
            self.candidates.push_back((id, candidate));
            while self.candidates.len() > CANDIDATES_MAX {
                self.candidates.pop_front();
            }
            cx.out.set(Timer::Refresh, cx.now + REFRESH_INTERVAL);
        }
    }

    /// The candidate of a job with its solution, unless the job is too old.
    fn solve(
        &self,
        rule: &PowRule,
        address: Address,
        job_id: u64,
        solution: Solution,
        cx: &Context<'_>,
    ) -> Option<BlockTemplate> {
        match solution {
            Solution::Declared { draw } => (job_id == self.last_job_id).then(|| {
                let target = rule.target_after(cx.tree(), &cx.tip().id());
                cx.template(cx.now, address, Seal::Declared { target, draw })
            }),
            Solution::Nonce(nonce) => {
                let mut candidate = self.candidates.iter().find(|(id, _)| *id == job_id)?.1.clone();
                let target = candidate
                    .header
                    .seal
                    .target()
                    .expect("a candidate on a proof-of-work chain has a target");
                candidate.header.seal = Seal::Work { target, nonce };
                Some(candidate)
            }
        }
    }
}
