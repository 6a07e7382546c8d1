//! The pace of blocks, and the one table of what each pace and engine allows.
//!
//! All refusals of a pair of features come from [`Feature::rule`], and so does the manual's table.
//! Whatever it does not list works at any pace and under every engine.

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{About, Makers};
use synod_node::config::MineWhen;

/// When a network makes blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Pace {
    /// Timed blocks: whenever the engine makes them.
    Continuous,
    /// When somebody asks for them.
    OnDemand,
    /// On demand, and also for each transaction.
    Payments,
}

impl Pace {
    /// The pace's name in options and files.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Continuous => "continuous",
            Self::OnDemand => "on-demand",
            Self::Payments => "payments",
        }
    }

    /// Whether blocks follow the clock. A change of this needs a new era.
    pub const fn is_timed(self) -> bool {
        matches!(self, Self::Continuous)
    }

    /// The pace of an era, which is `self` unless the genesis contradicts it.
    pub(crate) const fn in_era(self, is_on_demand: bool) -> Self {
        match (self, is_on_demand) {
            (_, false) => Self::Continuous,
            (Self::Continuous | Self::OnDemand, true) => Self::OnDemand,
            (Self::Payments, true) => Self::Payments,
        }
    }

    /// The setting `mine` of a node, which ignores it under timed blocks.
    pub(crate) const fn of_node(self) -> MineWhen {
        match self {
            Self::Continuous | Self::OnDemand => MineWhen::OnDemand,
            Self::Payments => MineWhen::Payments,
        }
    }
}

impl From<MineWhen> for Pace {
    fn from(mine: MineWhen) -> Self {
        match mine {
            MineWhen::OnDemand => Self::OnDemand,
            MineWhen::Payments => Self::Payments,
        }
    }
}

/// Something that not every pace or engine allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// Byzantine nodes.
    Adversaries,
    /// Any pace but [`Pace::Continuous`].
    BlocksOnDemand,
    /// Setting a hash rate.
    HashRates,
    /// Nodes that store only headers.
    LightClients,
    /// Nodes on other machines.
    Machines,
    /// `synod mine`.
    Mine,
    /// Deleting old blocks.
    Pruning,
    /// `synod reorg`.
    Reorg,
    /// `synod time`.
    Time,
}

/// What a feature needs.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// The feature's name in the manual.
    pub name: &'static str,
    /// Whether a pace allows it.
    pub pace: Option<Limit<Pace>>,
    /// Whether an engine allows it.
    pub engine: Option<Limit<&'static About>>,
}

/// A condition on a pace or an engine.
#[derive(Clone, Copy, Debug)]
pub struct Limit<T> {
    /// The condition.
    pub allows: fn(T) -> bool,
    /// Why others are refused, and what to do.
    pub refusal: &'static str,
}

impl Feature {
    /// All features, in the order of the manual's table.
    pub const ALL: [Self; 9] = [
        Self::BlocksOnDemand,
        Self::Mine,
        Self::Time,
        Self::Reorg,
        Self::HashRates,
        Self::LightClients,
        Self::Pruning,
        Self::Adversaries,
        Self::Machines,
    ];

    /// Why the pace or the engine does not allow the feature, if that is so.
    pub fn refusal(self, pace: Pace, engine: &'static About) -> Option<&'static str> {
        let rule = self.rule();
        refusal(rule.pace, pace).or(refusal(rule.engine, engine))
    }

    /// The feature's row of the table.
    pub fn rule(self) -> Rule {
        let timed = |refusal| Some(Limit { allows: Pace::is_timed, refusal });
        let on_demand = |refusal| Some(Limit { allows: |pace: Pace| !pace.is_timed(), refusal });
        match self {
            Self::Adversaries => Rule {
                name: "adversaries",
                pace: timed(
                    "a devnet with blocks on demand cannot have adversaries; use `--adversary \
                     NODE=honest`, or timed blocks",
                ),
                engine: None,
            },
            Self::BlocksOnDemand => Rule {
                name: "blocks on demand",
                pace: None,
                engine: Some(Limit {
                    allows: |about| about.makers() != Makers::Validators || about.is_final(),
                    refusal: "this engine's validators make blocks by the clock, so it cannot make \
                              them on demand; use `--mine continuous`, or another engine",
                }),
            },
            Self::HashRates => Rule {
                name: "`--hash-rate`",
                pace: timed(
                    "`--hash-rate` has no effect on blocks that are made on demand; leave it out",
                ),
                engine: Some(Limit {
                    allows: |about| about.makers() == Makers::Miners,
                    refusal: "`--hash-rate` has no effect, because only proof of work has hash \
                              rates; leave it out",
                }),
            },
            Self::LightClients => Rule {
                name: "light clients",
                pace: timed("a devnet with blocks on demand cannot have light clients"),
                engine: Some(Limit {
                    allows: |about| about.makers() != Makers::Stakers,
                    refusal: "light clients do not work with proof of stake, because they cannot \
                              verify a header without the stakes",
                }),
            },
            Self::Machines => Rule {
                name: "nodes on other machines",
                pace: timed(
                    "a devnet with blocks on demand stays on loopback, because anybody can make \
                     its blocks; run it on this machine, or with timed blocks",
                ),
                engine: None,
            },
            Self::Mine => Rule {
                name: "`synod mine`",
                pace: on_demand(
                    "this network has timed blocks, which come at its engine's own pace, and makes \
                     none on demand",
                ),
                engine: None,
            },
            Self::Pruning => Rule {
                name: "pruning",
                pace: timed(
                    "a devnet with blocks on demand keeps all blocks, so that it can return to any \
                     of them; use `synod up --prune=false`, or timed blocks",
                ),
                engine: None,
            },
            Self::Reorg => Rule {
                name: "`synod reorg`",
                pace: on_demand("a reorganisation needs blocks on demand, under pow or pos"),
                engine: Some(Limit {
                    allows: |about| about.makers() != Makers::Validators,
                    refusal: "the blocks of validators are final; use `synod snapshot revert` to \
                              go back",
                }),
            },
            Self::Time => Rule {
                name: "`synod time`",
                pace: on_demand("this network has timed blocks, so its time follows the clock"),
                engine: None,
            },
        }
    }
}

fn refusal<T>(limit: Option<Limit<T>>, value: T) -> Option<&'static str> {
    let limit = limit?;
    (!(limit.allows)(value)).then_some(limit.refusal)
}
