//! The ways in which a validator can misbehave, as plain values.
//! [`adversary`](crate::adversary) and the plugins' adversaries act on them.

mod lie;

use core::time::Duration;

pub use self::lie::{Lie, LieSubject};

/// How a validator behaves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Behaviour {
    /// Helps every proposal to a quorum. It answers each prepare with its own votes for the same
    /// proposal. As the primary, it sends two proposals for each height, each to half of its peers.
    ///
    /// With n validators and quorums of q votes, 2q − n colluders can make honest validators decide
    /// different blocks, but f colluders cannot. So the bound of section 3 in Castro and Liskov is
    /// tight.
    Colluder,
    /// As the primary, sends two proposals for each height, each to half of its peers, and votes
    /// for both (Twins, section 3).
    EquivocatingPrimary,
    /// Sends votes for the primary's proposal to half of the peers, and votes for a block that does
    /// not exist to the others.
    EquivocatingVoter,
    /// Sends proposals like an `EquivocatingPrimary`, and votes like an `EquivocatingVoter`.
    Equivocator,
    /// After each message, sends a forged copy with an invalid signature, another author or other
    /// content. The receivers waste time on checking the copies (Clement et al., section 2).
    Forger,
    /// Follows the protocol.
    #[default]
    Honest,
    /// Misbehaves in view changes. It hides its prepared certificates from half of the peers, and
    /// starts view changes without need. As the primary of a new view, it sends two different
    /// new-view messages if it can (Castro and Liskov, MIT-LCS-TM-590).
    LyingChanger,
    /// Votes honestly, but corrupts the decisions and proposals that it sends to validators that
    /// lack them (Castro and Liskov, TOCS 2002, section 5.3.2).
    LyingDonor,
    /// The [`Adversary`](crate::engine::Adversary) of a plugin engine that has this name.
    Other(&'static str),
    /// Repeats old messages, its own and those of others.
    Replayer,
    /// Sends to half of the peers only, so that the others miss proposals and votes (Clement et
    /// al., section 4).
    Selective,
    /// Sends nothing.
    Silent,
    /// As the primary, delays each proposal by this time. A delay just below the view timeout is
    /// the strongest attack on PBFT's throughput (Clement et al., section 4).
    Slow(Duration),
}

impl Behaviour {
    /// The names of all behaviours, as used on the command line and in configuration files.
    pub const NAMES: [&'static str; 12] = [
        "colluder",
        "equivocating-primary",
        "equivocating-voter",
        "equivocator",
        "forger",
        "honest",
        "lying-changer",
        "lying-donor",
        "replayer",
        "selective",
        "silent",
        "slow",
    ];

    /// The behaviour with this name. `view_timeout` determines how slow a `slow` primary is.
    pub fn named(name: &str, view_timeout: Duration) -> Option<Self> {
        let all = [
            Self::Colluder,
            Self::EquivocatingPrimary,
            Self::EquivocatingVoter,
            Self::Equivocator,
            Self::Forger,
            Self::Honest,
            Self::LyingChanger,
            Self::LyingDonor,
            Self::Replayer,
            Self::Selective,
            Self::Silent,
            Self::slow(view_timeout),
        ];
        all.into_iter().find(|behaviour| behaviour.name() == name)
    }

    /// A primary that delays proposals by 90 % of the view timeout. The rest is for sending the
    /// proposal and voting on it.
    pub const fn slow(view_timeout: Duration) -> Self {
        Self::Slow(Duration::from_nanos((view_timeout.as_nanos() / 10 * 9) as u64))
    }

    /// The behaviour's name. With pBFT, one of [`NAMES`](Self::NAMES).
    pub const fn name(self) -> &'static str {
        match self {
            Self::Colluder => "colluder",
            Self::EquivocatingPrimary => "equivocating-primary",
            Self::EquivocatingVoter => "equivocating-voter",
            Self::Equivocator => "equivocator",
            Self::Forger => "forger",
            Self::Honest => "honest",
            Self::LyingChanger => "lying-changer",
            Self::LyingDonor => "lying-donor",
            Self::Other(name) => name,
            Self::Replayer => "replayer",
            Self::Selective => "selective",
            Self::Silent => "silent",
            Self::Slow(_) => "slow",
        }
    }
}
