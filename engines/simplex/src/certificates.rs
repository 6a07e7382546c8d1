//! The certificates since the last finalized block, and what they allow.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_ordering::{Quorum, Ref, Statement};

/// What a vote says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Ballot {
    /// The block's view is not nullified.
    Finalize(Ref),
    /// The block is valid.
    Notarize(Ref),
    /// The view may be skipped.
    Nullify(u64),
}

impl Statement for Ballot {
    const DOMAIN: &'static str = "ballot";
}

impl Ballot {
    pub(crate) const fn view(self) -> u64 {
        match self {
            Self::Finalize(block) | Self::Notarize(block) => block.round,
            Self::Nullify(view) => view,
        }
    }

    const fn block(self) -> Option<Ref> {
        if let Self::Finalize(block) | Self::Notarize(block) = self { Some(block) } else { None }
    }
}

/// The last finalization, which comes first, and all certificates of later views.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Certificates(BTreeMap<Ballot, Quorum<Ballot>>);

impl Certificates {
    /// The first view without a certificate after all with one.
    pub(crate) fn view(&self) -> u64 {
        self.0.keys().map(|ballot| ballot.view()).max().unwrap_or(0).saturating_add(1)
    }

    pub(crate) fn finalized(&self) -> Ref {
        if let Some(Ballot::Finalize(block)) = self.0.keys().next() { *block } else { Ref::GENESIS }
    }

    pub(crate) fn last_notarized(&self) -> Ref {
        self.0.keys().rev().find_map(|ballot| ballot.block()).unwrap_or_default()
    }

    /// Whether a block of this view may have this parent.
    pub(crate) fn allows(&self, parent: Ref, view: u64) -> bool {
        let is_notarized = parent == self.finalized() || self.has(Ballot::Notarize(parent));
        is_notarized && (parent.round + 1..view).all(|skipped| self.has(Ballot::Nullify(skipped)))
    }

    pub(crate) fn lacks(&self, ballot: Ballot) -> bool {
        ballot.view() > self.finalized().round && !self.has(ballot)
    }

    pub(crate) fn since(&self, view: u64) -> impl Iterator<Item = &Quorum<Ballot>> {
        self.0.values().filter(move |certificate| certificate.statement.view() >= view)
    }

    pub(crate) fn insert(&mut self, certificate: Quorum<Ballot>) {
        if let Ballot::Finalize(block) = certificate.statement {
            self.0.retain(|ballot, _| ballot.view() > block.round);
        }
        self.0.insert(certificate.statement, certificate);
    }

    fn has(&self, ballot: Ballot) -> bool {
        self.0.contains_key(&ballot)
    }
}
