//! What an attack asks of its backend, and what the backend answers.

use serde::Serialize;
use synod_ledger::{Amount, BlockId, TxId, U256};
use synod_peer::Behaviour;

/// What a backend must do or find out. Each names its [`Answer`], unless that is [`Answer::Done`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Make two transactions that spend the same UTXOs, and submit neither: [`Answer::Payments`].
    Begin,
    /// Find the blocks that each of two nodes has on its chain, and the other lacks:
    /// [`Answer::Branches`].
    CompareBranches(usize, usize),
    /// Wait until the attacker's nodes are connected to these nodes.
    Connect,
    /// Count the attacker's blocks above this height on its own chain: [`Answer::Count`].
    CountBlocks(u64),
    /// Add up the attacker's blocks above this height that are not on its own chain:
    /// [`Answer::Forfeit`].
    CountForfeit(u64),
    /// Count the blocks above this height that the attacker's node has had, on any branch:
    /// [`Answer::Found`]. A real node lists only recent branches, so ask it every second.
    CountFound(u64),
    /// Count the blocks of the first node's chain that the second's lacks: [`Answer::Count`].
    CountOwnBlocks(usize, usize),
    /// Say whether the merchant's node has seen both payments: [`Answer::Flag`].
    HasSeenConflict,
    /// Look at these nodes: [`Answer::Sights`].
    Look(Vec<usize>),
    /// Look at the attacker's stake at these nodes: [`Answer::Stakes`].
    LookAtStake(Vec<usize>),
    /// List the blocks of the merchant's chain above this height: [`Answer::Owners`].
    ListOwners(u64),
    /// Replace the partition by one into these groups. Without groups, all nodes reach each other.
    Partition(Vec<Vec<usize>>),
    /// Pause or resume the attacker's mining.
    PauseMining(bool),
    /// Tell those who watch how many of [`Params::blocks`](super::Params::blocks) are made.
    Progress(u64),
    /// Find out what each node contributes to making blocks: [`Answer::Powers`].
    ReadPower,
    /// End the [split](Self::Split): stop the second copies, and connect both sides again.
    Rejoin,
    /// Note that the attacker's steps are over. What follows is none of its work.
    Settle,
    /// Cut these honest nodes off from all others, and give them a second copy of each colluder.
    Split(Vec<usize>),
    /// Submit transactions to nodes, all at once: [`Answer::Accepted`].
    Submit(Vec<(usize, Spend)>),
    /// Tell those who watch what has just happened.
    Tell(String),
    /// Give the attacker's nodes this behaviour. As honest nodes, they publish what they have
    /// withheld. The backend makes them honest in the end anyway.
    Turn(Behaviour),
    /// Let a moment pass.
    Wait,
}

/// The result of a [`Request`].
#[derive(Clone, Debug)]
pub enum Answer {
    /// For each submission, whether the node has accepted it.
    Accepted(Vec<bool>),
    /// The branch of each node.
    Branches([Branch; 2]),
    /// A number of blocks.
    Count(u64),
    /// The request has no result.
    Done,
    /// Yes or no.
    Flag(bool),
    /// The attacker's stale blocks.
    Forfeit(Forfeit),
    /// The blocks of both sides.
    Found(BlocksFound),
    /// For each block, from the lowest up, whether it pays the attacker.
    Owners(Vec<bool>),
    /// The payments of this try.
    Payments(Payments),
    /// The power of all nodes, by their indices.
    Powers(Vec<Power>),
    /// What each node sees.
    Sights(Vec<NodeState>),
    /// What each node knows of the attacker's stake.
    Stakes(Vec<Stake>),
}

/// What a node contributes to making blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Power {
    /// The number of hashes that it has computed since it started.
    Hashes(u64),
    /// It does not answer.
    Unknown,
    /// The stake with which it mints or votes now, or its simulated hash rate.
    Weight(u64),
}

/// The blocks of a chain since it has forked from another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Branch {
    /// Their number.
    pub blocks: u64,
    /// The number of hashes that finding them takes on average; 0 without proof of work.
    pub work: U256,
}

impl Branch {
    /// The branch whose blocks have this work each.
    pub fn of(works: impl IntoIterator<Item = U256>) -> Self {
        let mut branch = Self::default();
        for work in works {
            branch.blocks += 1;
            branch.work = branch.work.saturating_add(work);
        }
        branch
    }
}

/// Blocks that are not in the chain, and so pay nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Forfeit {
    /// Their number.
    pub blocks: u64,
    /// The sum of their coinbases.
    pub rewards: Amount,
}

impl Forfeit {
    /// Adds a block whose coinbase has these outputs.
    pub fn add_block(&mut self, outputs: impl IntoIterator<Item = Amount>) {
        self.blocks += 1;
        self.rewards =
            Amount::checked_sum(outputs.into_iter().chain([self.rewards])).unwrap_or(Amount::MAX);
    }
}

/// The numbers of blocks that were found, on any branch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BlocksFound {
    /// Those of the attacker.
    pub own: u64,
    /// Those of all others.
    pub others: u64,
}

impl BlocksFound {
    /// Counts blocks, each given by whether it is the attacker's.
    pub fn count(owners: impl IntoIterator<Item = bool>) -> Self {
        let mut found = Self::default();
        for is_own in owners {
            if is_own {
                found.own += 1;
            } else {
                found.others += 1;
            }
        }
        found
    }
}

/// The attacker's stake, as a node knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stake {
    /// The amount that it has locked.
    pub locked: Amount,
    /// The amount that all stakers have locked.
    pub total: Amount,
    /// The height of the last block that has slashed it.
    pub slashed_at: Option<u64>,
}

impl Stake {
    /// The attacker's share of all stake.
    pub fn share(&self) -> f64 {
        self.locked.0 as f64 / self.total.0.max(1) as f64
    }
}

/// One of the two transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spend {
    /// The one to the merchant.
    Payment,
    /// The conflicting one, back to the attacker.
    Conflicting,
}

/// Two transactions that spend the same UTXOs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Payments {
    /// The payment to the merchant.
    pub payment: TxId,
    /// The conflicting transaction, back to the attacker.
    pub rival: TxId,
    /// What the merchant is paid.
    pub price: Amount,
}

impl Payments {
    /// The payment to the merchant comes first.
    pub const fn new([payment, rival]: [TxId; 2], price: Amount) -> Self {
        Self { payment, rival, price }
    }
}

/// What a node sees at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeState {
    /// The node.
    pub node: usize,
    /// Its last block.
    pub tip: BlockId,
    /// That block's height.
    pub height: u64,
    /// The weight of its chain.
    pub weight: U256,
    /// Whether it is reorganising, so that it cannot tell about the payments.
    pub is_unsettled: bool,
    /// The payment to the merchant.
    pub payment: Standing,
    /// The conflicting transaction.
    pub rival: Standing,
    /// The votes for two conflicting final blocks, if it has halted because of them.
    pub conflict: Option<Vec<Votes>>,
}

/// Where a payment stands at a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// Its status.
    pub status: PaymentStatus,
    /// The height of its block, if it is confirmed.
    pub height: u64,
    /// The number of blocks from that one to the tip, both included.
    pub confirmations: u64,
    /// Whether its block is final.
    pub is_final: bool,
}

impl Standing {
    pub(super) fn is_confirmed(&self) -> bool {
        self.status == PaymentStatus::Confirmed
    }
}

/// The status of a payment at a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentStatus {
    /// In a block of the active chain.
    Confirmed,
    /// Another transaction has spent its UTXO.
    Conflicted,
    /// In the mempool.
    Pending,
    /// The node does not have it.
    #[default]
    Unknown,
}

impl PaymentStatus {
    /// Its name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Confirmed => "confirmed",
            Self::Conflicted => "conflicted",
            Self::Pending => "pending",
            Self::Unknown => "unknown",
        }
    }
}

/// The votes in a block's certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Votes {
    /// The view, round or term.
    pub round: u64,
    /// The validators.
    pub voters: Vec<usize>,
}

impl Votes {
    /// The votes of these validators in a round.
    pub const fn new(round: u64, voters: Vec<usize>) -> Self {
        Self { round, voters }
    }
}
