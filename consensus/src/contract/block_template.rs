//! Block templates: blocks that are complete except for their seal. All consensus engines make
//! their blocks from templates.

use alloc::vec::Vec;

use synod_ledger::{
    Address, Amount, Block, Coinbase, Evidence, Header, Height, Output, Rules, Seal, SharedHeader,
    Tx,
};
use synod_machine::{Time, wire};

use super::Context;

/// A block whose seal may still change.
#[derive(Clone, Debug)]
pub struct BlockTemplate {
    /// The header.
    pub header: Header,
    coinbase: Coinbase,
    payments: Vec<Tx>,
    evidence: Vec<Evidence>,
}

impl BlockTemplate {
    pub(crate) fn new(
        parent: &SharedHeader,
        time: Time,
        coinbase: Coinbase,
        payments: Vec<Tx>,
        evidence: Vec<Evidence>,
        seal: Seal,
    ) -> Self {
        let chain = parent.chain;
        let height = coinbase.height;
        let root = Block::root_with_evidence(&coinbase, &payments, &evidence);
        let header = Header { chain, parent: parent.id(), height, time, root, seal };
        Self { header, coinbase, payments, evidence }
    }

    /// The block. Its header must have its final seal.
    pub fn into_block(self) -> Block {
        Block::with_evidence(self.header, self.coinbase, self.payments, self.evidence)
    }
}

impl Context<'_> {
    /// A template on the current tip, with the best transactions of the mempool. The address `to`
    /// receives the reward.
    pub fn template(&self, time: Time, to: Address, seal: Seal) -> BlockTemplate {
        self.template_with_evidence(time, to, seal, (Vec::new(), Amount::ZERO))
    }

    /// As [`template`](Self::template), with evidence and the reward for it.
    pub fn template_with_evidence(
        &self,
        time: Time,
        to: Address,
        seal: Seal,
        evidence: (Vec<Evidence>, Amount),
    ) -> BlockTemplate {
        let tip = self.tip();
        let time = time.max(self.chain().rule().earliest_time(self.tree(), &tip.id()));
        let evidence_bytes: usize = evidence.0.iter().map(wire::encoded_len).sum();
        let payments = self
            .mempool()
            .select(self.chain().rules().payload_bytes_max().saturating_sub(evidence_bytes));
        self.assemble(tip.shared_header(), time, payments, evidence, Some(to), seal)
    }

    /// A template on any parent that contains `payments`, which must be in the mempool.
    pub fn assemble(
        &self,
        parent: &SharedHeader,
        time: Time,
        payments: Vec<Tx>,
        (evidence, finder_reward): (Vec<Evidence>, Amount),
        to: Option<Address>,
        seal: Seal,
    ) -> BlockTemplate {
        let rules = self.chain().rules();
        let height = parent.height.next();
        let income = payments.iter().fold(finder_reward, |sum, tx| {
            let fee = self.mempool().fee(&tx.id()).expect("the transactions come from the mempool");
            sum.checked_add(fee).expect("fees and stakes are parts of a limited supply")
        });
        let coinbase = coinbase(rules, height, income, to, self.extra);
        BlockTemplate::new(parent, time, coinbase, payments, evidence, seal)
    }
}

/// The coinbase that pays the subsidy and a block's other `income`.
pub(crate) fn coinbase(
    rules: &Rules,
    height: Height,
    income: Amount,
    to: Option<Address>,
    extra: u64,
) -> Coinbase {
    let reward =
        rules.subsidy(height).checked_add(income).expect("a valid genesis limits the supply");
    let to = to.filter(|_| reward > Amount::ZERO);
    let outputs = to.into_iter().map(|to| Output::plain(reward, to)).collect();
    Coinbase { chain: rules.chain, height, extra, outputs }
}
