//! The metrics of attacks.

use strum::VariantArray;

use super::{Better, MetricSpec, Unit};

/// A metric of many attempts at an attack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, VariantArray)]
#[expect(missing_docs, reason = "`spec` has the definitions")]
pub enum AttackMetric {
    AttackSuccess,
    SuccessTheory,
    SuccessRosenfeld,
    SuccessNakamoto,
    SuccessPreMining,
    AttackerNeeds,
    MerchantWait,
    ForfeitedBlocks,
    Culprits,
    AttackerBlocks,
    RevenueShare,
    RevenueTheory,
    DepthMean,
    DepthTheory,
    AttackTries,
    AttackBlocks,
}

impl AttackMetric {
    /// All of them, in the order of their columns.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// The metric's entry in the table.
    #[expect(clippy::too_many_lines, reason = "it is a table")]
    pub const fn spec(self) -> MetricSpec {
        match self {
            Self::AttackSuccess => MetricSpec {
                name: "attack_success",
                title: "attack's success",
                unit: Unit::Share,
                better: Better::Less,
                about: "the share of the attempts that reversed a payment after its delivery",
            },
            Self::SuccessTheory => MetricSpec {
                name: "success_theory",
                title: "success in theory",
                unit: Unit::Share,
                better: Better::Neither,
                about: "the probability of success in theory, for this delay and the deficit at \
                        which the attacker gives up",
            },
            Self::SuccessRosenfeld => MetricSpec {
                name: "success_rosenfeld",
                title: "Rosenfeld's theory",
                unit: Unit::Share,
                better: Better::Neither,
                about: "the probability of success by Rosenfeld 2014: an attacker that never gives \
                        up, and no delay",
            },
            Self::SuccessNakamoto => MetricSpec {
                name: "success_nakamoto",
                title: "Nakamoto's theory",
                unit: Unit::Share,
                better: Better::Neither,
                about: "the probability of success by Nakamoto 2008, who lets honest blocks come \
                        at fixed times",
            },
            Self::SuccessPreMining => MetricSpec {
                name: "success_pre_mining",
                title: "success with pre-mining",
                unit: Unit::Share,
                better: Better::Neither,
                about: "the probability of success for an attacker that mines ahead, wins ties and \
                        never gives up",
            },
            Self::AttackerNeeds => MetricSpec {
                name: "attacker_needs",
                title: "share for a sure success",
                unit: Unit::Number,
                better: Better::More,
                about: "the share of the hash rate, stake or validators at which success becomes \
                        certain",
            },
            Self::MerchantWait => MetricSpec {
                name: "merchant_wait",
                title: "merchant's wait",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "the time from the payment to the delivery, at a block time of 10 s; for \
                        work and stake, its expected value",
            },
            Self::ForfeitedBlocks => MetricSpec {
                name: "forfeited_blocks",
                title: "forfeited blocks",
                unit: Unit::Number,
                better: Better::More,
                about: "the attacker's blocks that earn no reward, in an attempt",
            },
            Self::Culprits => MetricSpec {
                name: "culprits",
                title: "culprits",
                unit: Unit::Number,
                better: Better::More,
                about: "validators whose guilt two certificates prove, in an attempt",
            },
            Self::AttackerBlocks => MetricSpec {
                name: "attacker_blocks",
                title: "attacker blocks",
                unit: Unit::Number,
                better: Better::Neither,
                about: "blocks that the attacker finds in an attempt",
            },
            Self::RevenueShare => MetricSpec {
                name: "revenue_share",
                title: "attacker's revenue",
                unit: Unit::Share,
                better: Better::Less,
                about: "the attacker's share of the blocks of the chain",
            },
            Self::RevenueTheory => MetricSpec {
                name: "revenue_theory",
                title: "revenue in theory",
                unit: Unit::Share,
                better: Better::Neither,
                about: "the attacker's revenue in theory, or its bound for a grinding attacker",
            },
            Self::DepthMean => MetricSpec {
                name: "depth_mean",
                title: "mean reorganisation depth",
                unit: Unit::Blocks,
                better: Better::Less,
                about: "the mean number of blocks that are dropped after a partition",
            },
            Self::DepthTheory => MetricSpec {
                name: "depth_theory",
                title: "reorganisation depth in theory",
                unit: Unit::Blocks,
                better: Better::Neither,
                about: "the mean number of dropped blocks in theory",
            },
            Self::AttackTries => MetricSpec {
                name: "attack_tries",
                title: "attack tries",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the number of attempts",
            },
            Self::AttackBlocks => MetricSpec {
                name: "attack_blocks",
                title: "attack blocks",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the blocks of the chain, of which the attacker's revenue is a share",
            },
        }
    }
}
