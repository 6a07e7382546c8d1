//! The lemmas that the papers' proofs share, checked over all honest validators of a simulated
//! network. Certificates of ledger blocks would hide a protocol's fork from the chain's oracles.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use core::any::Any;

use synod_consensus::engine::{Oracle, ValidatorId};

use crate::{Ordering, Ref, Validator, Vertex};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Fact {
    /// A vertex of a chain has a certificate.
    Certified {
        round: u64,
        parent_round: u64,
    },
    Chosen(Occasion, Option<Ref>),
    /// The commit with this number.
    Committed(u64, Ref),
    /// A vertex of this round is committed by the protocol's rule, and not as an ancestor.
    CommittedDirectly(u64),
    /// A validator makes no vertex of this round.
    Skipped(u64),
}

/// An occasion on which there may be only one choice. Its name comes last, because numbers are
/// quicker to compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Occasion {
    round: u64,
    author: ValidatorId,
    /// `None` if all validators must choose alike.
    chooser: Option<ValidatorId>,
    what: &'static str,
}

/// What a protocol tells the oracle of a simulated run. A real node ignores it.
impl<P: Ordering> Validator<'_, '_, P> {
    /// This validator has chosen a vertex of a round and author, or none. It must never choose
    /// otherwise, not even after a restart. `what` names the choice, such as `vote`.
    pub fn report_own(
        &mut self,
        what: &'static str,
        round: u64,
        author: ValidatorId,
        choice: Option<Ref>,
    ) {
        let occasion = Occasion { what, round, author, chooser: Some(self.me()) };
        self.host.report(Fact::Chosen(occasion, choice));
    }

    /// Like [`report_own`](Self::report_own), for what all validators must find alike.
    pub fn report_common(
        &mut self,
        what: &'static str,
        round: u64,
        author: ValidatorId,
        choice: Option<Ref>,
    ) {
        self.host.report(Fact::Chosen(Occasion { what, round, author, chooser: None }, choice));
    }

    /// A vertex of a chain has a certificate. No other of its round may have one, and it must
    /// extend all vertices of earlier rounds that are ever committed directly.
    pub fn report_certified(&mut self, vertex: &Vertex<P::Data>) {
        self.report_common("certificate", vertex.round, vertex.author, Some(vertex.reference()));
        self.host
            .report(Fact::Certified { round: vertex.round, parent_round: vertex.parent().round });
    }

    /// This validator jumps over a round of a DAG whose edges are votes. No leader may need that
    /// vertex as a certificate, so one of the round before, or of a later one, must be committed.
    pub fn report_skipped(&mut self, round: u64) {
        self.host.report(Fact::Skipped(round));
    }
}

#[derive(Debug, Default)]
pub(crate) struct Lemmas {
    choices: BTreeMap<Occasion, Option<Ref>>,
    commits: BTreeMap<u64, Ref>,
    committed_rounds: BTreeSet<u64>,
    /// The round of each certified vertex, with that of its parent.
    links: BTreeMap<u64, u64>,
}

impl Oracle for Lemmas {
    fn on_fact(&mut self, by: ValidatorId, fact: &dyn Any) -> Result<(), String> {
        let passes_by = |round: u64, committed: u64| {
            Err(format!(
                "the certified vertex of round {round} does not extend the commit of round \
                 {committed}"
            ))
        };
        match *fact.downcast_ref().ok_or("a fact of another engine")? {
            Fact::Certified { round, parent_round } => {
                self.links.insert(round, parent_round);
                let passed = self.committed_rounds.range(parent_round + 1..round).next();
                passed.map_or(Ok(()), |committed| passes_by(round, *committed))
            }
            Fact::Chosen(occasion, choice) => match *self.choices.entry(occasion).or_insert(choice)
            {
                first if first == choice => Ok(()),
                first => Err(format!(
                    "validator {}: the {} of round {} is {choice:?}, but was {first:?}",
                    by.0, occasion.what, occasion.round
                )),
            },
            Fact::Committed(number, leader) => {
                match *self.commits.entry(number).or_insert(leader) {
                    first if first == leader => Ok(()),
                    first => Err(format!("commit {number} is both {first:?} and {leader:?}")),
                }
            }
            Fact::CommittedDirectly(committed) => {
                self.committed_rounds.insert(committed);
                let passing = self.links.range(committed + 1..).find(|(_, it)| **it < committed);
                passing.map_or(Ok(()), |(round, _)| passes_by(*round, committed))
            }
            Fact::Skipped(round) => match self.commits.values().next_back() {
                Some(leader) if leader.round + 1 >= round => Ok(()),
                Some(_) | None => Err(format!(
                    "validator {} jumps over round {round}, which undecided leaders need",
                    by.0
                )),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_refused(facts: [Fact; 2]) -> bool {
        let mut lemmas = Lemmas::default();
        facts.iter().any(|fact| lemmas.on_fact(ValidatorId(0), fact).is_err())
    }

    #[test]
    fn a_certificate_must_not_pass_a_commit_by_whichever_is_known_first() {
        let commit = Fact::CommittedDirectly(2);
        let on = |parent_round| Fact::Certified { round: 4, parent_round };
        assert!(is_refused([commit, on(1)]) && is_refused([on(1), commit]));
        assert!(!is_refused([commit, on(2)]));
        assert!(is_refused([2, 3].map(|round| Fact::Committed(1, Ref::first_of(round)))));
    }

    #[test]
    fn a_jump_must_end_in_the_round_after_a_committed_leader() {
        let commit = Fact::Committed(1, Ref::first_of(5));
        assert!(!is_refused([commit, Fact::Skipped(6)]));
        assert!(is_refused([commit, Fact::Skipped(7)]));
    }
}
