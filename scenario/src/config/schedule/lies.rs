//! The move `lie`. Only the engine can change and sign its messages, so the chain carries these
//! moves to it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_consensus::Chain;
use synod_consensus::engine::{EngineType, Lie, LieSubject, ValidatorId};

use super::Move;
use crate::config::ScenarioError;

/// How a lie changes a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Mutation {
    /// Raises a number.
    HigherNumber,
    /// Lowers a number.
    LowerNumber,
    /// Replaces a statement that others have signed with an older one of the same form.
    OlderCertificate,
    /// Replaces a reference with one to a vertex of an earlier round.
    OlderReference,
}

impl Move {
    /// The move as an engine reads it, if it is a lie.
    pub(in crate::config) fn lie(&self) -> Option<Lie> {
        let by = i64::from(self.by.unwrap_or(1));
        let (subject, offset) = match self.change? {
            Mutation::HigherNumber => (LieSubject::Number, by),
            Mutation::LowerNumber => (LieSubject::Number, -by),
            Mutation::OlderCertificate => (LieSubject::Certificate, by),
            Mutation::OlderReference => (LieSubject::Reference, by),
        };
        let ids = |nodes: &[u32]| Vec::from_iter(nodes.iter().map(|it| ValidatorId(*it as u8)));
        Some(Lie {
            liars: ids(&self.peers),
            receivers: ids(&self.others),
            kinds: self.messages.clone(),
            first_round: self.round,
            rounds: self.rounds,
            every: self.every,
            subject,
            index: self.nth.unwrap_or(1).saturating_sub(1) as usize,
            offset,
        })
    }

    pub(super) fn check_lie(&self, chain: &Chain, validators: u32) -> Result<(), ScenarioError> {
        let name = chain.about().name;
        let kinds = EngineType::named(name).map(EngineType::lie_kinds).unwrap_or_default();
        if kinds.is_empty() {
            let expected =
                format!("`misbehave` for {name}, because only a protocol of `--protocol` can lie");
            return Err(ScenarioError::field("do", expected, "lie"));
        }
        if self.change.is_none() {
            let expected = "one of higher-number, lower-number, older-certificate, older-reference";
            return Err(ScenarioError::field("change", expected, "none"));
        }
        if let Some(wrong) = self.messages.iter().find(|it| !kinds.contains(&it.as_str())) {
            let expected = format!("some of {}", kinds.join(", "));
            return Err(ScenarioError::field("messages", expected, wrong));
        }
        for (field, count) in [("nth", self.nth), ("by", self.by)] {
            if count == Some(0) {
                return Err(ScenarioError::field(field, "at least 1", 0));
            }
        }
        for (field, nodes) in [("peers", &self.peers), ("others", &self.others)] {
            if let Some(wrong) = nodes.iter().find(|node| **node >= validators) {
                let last = validators - 1;
                let expected =
                    format!("validators from 0 to {last}, which stand for their twins too");
                return Err(ScenarioError::field(field, expected, format!("node {wrong}")));
            }
        }
        Ok(())
    }

    /// What a lie changes, such as "the 2nd reference is an older one".
    pub(super) fn falsehood(&self) -> String {
        let nth = self.nth.unwrap_or(1);
        let ending = match (nth % 100, nth % 10) {
            (11..=13, _) => "th",
            (_, 1) => "st",
            (_, 2) => "nd",
            (_, 3) => "rd",
            _ => "th",
        };
        let by = self.by.unwrap_or(1);
        let older =
            if by == 1 { "an older one".into() } else { format!("an older one, {by} back") };
        let change = match self.change {
            Some(Mutation::HigherNumber) => format!("number is too high by {by}"),
            Some(Mutation::LowerNumber) => format!("number is too low by {by}"),
            Some(Mutation::OlderCertificate) => format!("certificate is {older}"),
            Some(Mutation::OlderReference) => format!("reference is {older}"),
            None => "value is wrong".to_owned(),
        };
        format!("the {nth}{ending} {change}")
    }
}
