//! Attacks on a whole network, written once for both backends.
//!
//! A [`Strategy`] is one file: what the attacker needs, its steps, its models, and what theory
//! expects. The steps do no I/O. A [`Play`] turns them into [`Request`]s, which the backend carries
//! out on real nodes or, in [`simulated`], in the simulator.

mod double_spend;
mod eclipse;
mod finney;
mod grinding;
mod long_range;
mod majority;
mod nothing_at_stake;
mod outbid;
mod partition;
mod play;
mod pre_mining;
mod race;
mod request;
mod rewards;
mod selfish_mining;
mod share;
pub mod simulated;
mod split;
mod stage;
mod strategy;
mod twins;
mod vector76;
mod words;

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use synod_consensus::Chain;
use synod_consensus::engine::{Makers, ValidatorId};
use synod_ledger::Amount;
use synod_scenario::forge::Order;
use synod_text::{counted, list};

pub use self::play::{Play, Step};
pub use self::request::{
    Answer, BlocksFound, Branch, Forfeit, NodeState, PaymentStatus, Payments, Power, Request,
    Spend, Stake, Standing, Votes,
};
pub use self::rewards::Rewards;
pub use self::share::Share;
pub use self::split::{Side, Split};
use self::strategy::Script;
pub use self::strategy::{Family, Strategy};
pub(crate) use self::twins::colluders_needed;

/// The network under attack. Its nodes are the indices of `names`.
#[derive(Clone, Debug)]
pub struct Target {
    /// Its chain. The first nodes are the validators.
    pub chain: Arc<Chain>,
    /// The names of its full nodes.
    pub names: Vec<String>,
    /// The merchant's node.
    pub merchant: usize,
    /// Whether all nodes mine at the same rate, as some formulas assume.
    pub has_equal_miners: bool,
    /// The nodes that replace by fee.
    pub replacing: Vec<usize>,
    /// Their share of the hashes, if a try has measured it.
    replacing_share: Option<f64>,
    /// The nodes that a try has found to make no blocks and cast no votes.
    idle: Vec<usize>,
    /// The merchant's share of the honest hashes, if a try has measured it.
    merchant_share: Option<f64>,
}

impl Target {
    /// A network about whose miners nothing is known.
    pub const fn new(chain: Arc<Chain>, names: Vec<String>, merchant: usize) -> Self {
        Self {
            chain,
            names,
            merchant,
            has_equal_miners: false,
            replacing: Vec::new(),
            replacing_share: None,
            idle: Vec::new(),
            merchant_share: None,
        }
    }

    /// The number of validators; 0 with work or stake.
    pub fn validators(&self) -> usize {
        self.chain.genesis().engine.validators().len()
    }

    /// The stake that these nodes have as validators.
    fn stake_of(&self, peers: &[usize]) -> u64 {
        let ids = peers.iter().filter_map(|peer| u8::try_from(*peer).ok());
        self.chain.stakes().sum(ids.map(ValidatorId))
    }

    /// The validators that may collude, in the order in which an attacker takes them: all but the
    /// merchant's node, the heaviest first.
    pub fn possible_colluders(&self) -> Vec<usize> {
        let all = self.chain.stakes().heaviest_first().into_iter();
        all.map(|it| usize::from(it.0)).filter(|peer| *peer != self.merchant).collect()
    }

    /// The names of some nodes, as in `peer1, peer2 and peer3`.
    fn list(&self, peers: &[usize]) -> String {
        let names: Vec<&str> = peers.iter().map(|peer| self.names[*peer].as_str()).collect();
        list(&names, "and")
    }

    /// Refuses a strategy that needs miners, on a chain without them.
    fn require_work(&self, strategy: &str) -> Result<(), String> {
        if self.chain.about().makers() == Makers::Miners {
            return Ok(());
        }
        Err(self.refusal(strategy, "proof of work"))
    }

    fn refusal(&self, strategy: &str, needed: &str) -> String {
        format!(
            "`--strategy {strategy}` needs {needed}; against {}, use `--strategy {}`",
            self.chain.about().name,
            Strategy::default_for(&self.chain).name
        )
    }
}

/// What the user has chosen.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Params {
    /// The attacker's share of the hash rate or stake.
    pub share: f64,
    /// What the merchant is paid in a double spend.
    pub amount: Amount,
    /// The number of confirmations after which the merchant delivers. Against twins, it waits for a
    /// final block instead.
    pub confirmations: u64,
    /// After delivery, the attacker gives up when its branch is this many blocks behind.
    pub give_up: u64,
    /// The number of validators that run twice. By default, as many as it takes.
    pub colluders: Option<usize>,
    /// How long too few colluders try after the delivery. By default, several rounds.
    pub patience: Option<Duration>,
    /// The least time for which twins wait for their final blocks, within the `limit`. They wait
    /// longer if the engine's timeouts call for it.
    pub finality_wait_min: Duration,
    /// The time limit of a double spend.
    pub limit: Duration,
    /// How long an attack on the rewards lasts at most.
    pub duration: Duration,
    /// The number of new blocks after which selfish mining ends.
    pub blocks: u64,
}

impl Params {
    /// The defaults for a chain.
    pub fn of(chain: &Chain) -> Self {
        Self {
            share: 0.51,
            amount: Order::on(chain).amount,
            // Bitcoin's custom. A minority of the validators takes many slots for each block.
            confirmations: if chain.about().makers() == Makers::Validators { 2 } else { 6 },
            // An attacker with less than half of the hash rate rarely catches up from there.
            give_up: 10,
            colluders: None,
            patience: None,
            // Real nodes on a busy machine need a few seconds.
            finality_wait_min: Duration::from_secs(30),
            limit: Duration::from_secs(600),
            duration: Duration::from_secs(600),
            blocks: 100,
        }
    }

    /// The defaults for a strategy against a chain.
    pub fn of_strategy(strategy: &Strategy, chain: &Chain) -> Self {
        let defaults = Self::of(chain);
        Self { confirmations: strategy.confirmations.unwrap_or(defaults.confirmations), ..defaults }
    }

    /// How long the preparations of any attack may take, and the wait until the nodes agree
    /// afterwards: the [`limit`](Self::limit), but at least a minute.
    pub fn wait_max(&self) -> Duration {
        self.limit.max(Duration::from_secs(60))
    }
}

/// What an attacker needs.
#[derive(Clone, Debug, PartialEq)]
pub struct Needs {
    /// The same in words, with the reason.
    pub text: String,
    /// Whether the backend must give the attacker [`Params::share`] of the hash rate or stake.
    pub makes_blocks: bool,
    /// The validators that the backend must be able to run twice.
    pub colluders: Vec<usize>,
}

impl Needs {
    fn blocks(text: impl Into<String>) -> Self {
        Self { text: text.into(), makes_blocks: true, colluders: Vec::new() }
    }
}

/// A strategy that applies to its target.
#[derive(Clone, Debug)]
pub struct Attack {
    /// The strategy.
    pub strategy: &'static Strategy,
    /// The network.
    pub target: Target,
    /// The parameters.
    pub params: Params,
    /// What the backend must provide.
    pub needs: Needs,
    /// The share that the user has asked for. A backend that hands out whole nodes changes
    /// [`Params::share`] to theirs.
    pub asked_share: f64,
}

impl Attack {
    /// Fails with the reason, and with what would apply, if the strategy does not.
    pub fn new(
        strategy: &'static Strategy,
        target: Target,
        params: Params,
    ) -> Result<Self, String> {
        let needs = match strategy.script {
            Script::DoubleSpend { needs, .. } | Script::Rewards { needs, .. } => {
                needs(&target, &params)?
            }
            Script::None { reason } => return Err(reason.to_owned()),
        };
        let mut attack = Self { strategy, target, params, needs, asked_share: 0.0 };
        attack.asked_share = attack.share();
        Ok(attack)
    }

    /// The probability of a double spend's success by theory, if there is a formula and the
    /// attacker gets its share. [`Ended::expected`] is for the share that it has had.
    pub fn expected(&self) -> Option<f64> {
        match self.strategy.script {
            Script::DoubleSpend { theory, .. } => theory(&self.target, &self.params),
            Script::None { .. } | Script::Rewards { .. } => None,
        }
    }

    /// What the attacker of a double spend has, what the merchant waits for, when the attacker
    /// gives up, and what theory expects, in words. Empty for other attacks.
    pub fn setting(&self) -> String {
        match self.strategy.script {
            Script::DoubleSpend { gives_up, .. } => double_spend::setting(self, &gives_up(self)),
            Script::None { .. } | Script::Rewards { .. } => String::new(),
        }
    }

    /// The amounts of the two transactions of a double spend.
    pub fn order(&self) -> Order {
        let order = Order { amount: self.params.amount, ..Order::on(&self.target.chain) };
        if self.strategy.outbids() { order.outbidding() } else { order }
    }

    /// Whether the attack can make two conflicting blocks final, which halts a network for good.
    pub fn forks_final_blocks(&self) -> bool {
        self.strategy.name == Strategy::TWINS.name
    }

    /// The share of the hash rate, the stake or the validators that the attacker is given.
    pub fn share(&self) -> f64 {
        match self.target.chain.stakes().total() {
            0 if self.needs.makes_blocks => self.params.share,
            0 => 0.0,
            total => self.target.stake_of(&self.needs.colluders) as f64 / total as f64,
        }
    }
}

/// How one try of a double spend has ended.
#[derive(Clone, Debug)]
pub struct Ended {
    /// The outcome.
    pub outcome: Outcome,
    /// The two transactions.
    pub payments: Payments,
    /// What happened.
    pub timeline: Vec<TimelineEntry>,
    /// The time from the beginning to the delivery.
    pub merchant_wait: Option<Duration>,
    /// The depth of the reorganisation that reverses the payment, in blocks.
    pub reorganisation: u64,
    /// The number of blocks that the attacker has found.
    pub blocks: u64,
    /// The attacker's blocks that are not in the final chain.
    pub forfeit: Forfeit,
    /// What the watched nodes see in the end.
    pub sights: Vec<NodeState>,
    /// The validators that two certificates prove to have voted twice in one round.
    pub culprits: Vec<usize>,
    /// The share that the attacker has had; `None` if no node has worked.
    pub share: Option<Share>,
    /// The probability of success by theory with that share, if there is a formula.
    pub expected: Option<f64>,
}

impl Ended {
    /// What the merchant has lost.
    pub fn loss(&self) -> Amount {
        if self.outcome == Outcome::Undone { self.payments.price } else { Amount::ZERO }
    }
}

/// The outcome of a try.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The merchant delivered, the attacker gave up, and the payment is confirmed.
    GaveUp,
    /// The merchant delivered, the attacker did not give up, and the payment is still confirmed.
    Kept,
    /// The merchant delivered, and the conflicting transaction is confirmed everywhere, or final at
    /// an honest node.
    Undone,
    /// The merchant did not deliver.
    Undelivered,
}

impl Outcome {
    /// Its name in texts. JSON has the name of the variant.
    pub const fn name(self) -> &'static str {
        match self {
            Self::GaveUp => "gave up",
            Self::Kept => "kept",
            Self::Undone => "reversed",
            Self::Undelivered => "not delivered",
        }
    }

    /// The last words of a story.
    pub const fn text(self) -> &'static str {
        match self {
            Self::GaveUp | Self::Kept => "the attack has failed: the merchant keeps the payment",
            Self::Undelivered => "the attack has failed: the merchant has not delivered",
            Self::Undone => {
                "the attack has succeeded: the merchant has neither the goods nor the payment"
            }
        }
    }
}

/// An event of an attack.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TimelineEntry {
    /// Milliseconds since the attack began.
    pub at_ms: u64,
    /// The description.
    pub what: String,
    /// With twins: both sides after this event.
    #[serde(skip)]
    pub split: Option<Split>,
}

impl TimelineEntry {
    /// An event at this time after the beginning.
    pub fn new(at: Duration, what: String) -> Self {
        Self { at_ms: u64::try_from(at.as_millis()).unwrap_or(u64::MAX), what, split: None }
    }
}

/// The network did not reach a state within its [limit](Self::limit).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("waiting for {awaited}")]
pub struct Timeout {
    /// The state.
    pub awaited: &'static str,
}

impl Timeout {
    const NO_LEAD: Self = Self { awaited: "a secret branch that the others do not overtake" };

    /// The time limit that has passed.
    pub fn limit(&self, params: &Params) -> Duration {
        if *self == Self::NO_LEAD { params.limit } else { params.wait_max() }
    }
}

/// An amount with its unit, such as `1 coin`.
pub fn coins(amount: Amount) -> String {
    counted(amount, "coin")
}

#[cfg(test)]
mod tests;
