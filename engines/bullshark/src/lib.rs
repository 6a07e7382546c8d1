//! Partially synchronous Bullshark (Spiegelman et al. 2022) over Narwhal's certified DAG (Danezis
//! et al. 2021, section 3). This file builds the DAG, and `anchors.rs` reads the commits from it.
//!
//! A validator signs a header only if it knows that all its parents are certified. So the ancestors
//! of a certified header are certified too, and need no certificates when they are fetched.

#![no_std]

extern crate alloc;

mod anchors;
mod describe;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ordering::{
    About, Family, Ordering, Portrait, Profile, Quorum, Ref, RefMap, Reject, Shape, Tally,
    TimeoutParams, Validator, ValidatorId, Vertex, Vote, about,
};

type Cx<'a, 'b> = Validator<'a, 'b, Bullshark>;

/// A validator.
#[derive(Debug, Default)]
pub struct Bullshark {
    /// Its own last header.
    last: Ref,
    /// The last header of each author that it has signed.
    signed: BTreeMap<ValidatorId, Ref>,
    /// The header of each author that waits for its signature.
    unsigned: BTreeMap<ValidatorId, Ref>,
    votes: Tally,
    /// The certificates of the headers that are not ordered, and of the last anchor.
    certificates: RefMap<Quorum>,
    /// The certified headers that may not be available.
    missing: Vec<Ref>,
}

/// What a validator saves before it sends a header or a vote.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Record {
    /// Number 0: its last header, and the certificates of the parents.
    Header(Ref, Vec<Quorum>),
    /// One number for each author: the last header that it has signed.
    Signed(Ref),
}

/// A message between validators.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// The certificate of a header.
    Certificate(Quorum),
    /// The sender lacks the certificates of these parents of the receiver's header.
    GetCertificates(Vec<Ref>),
    /// The sender's header of a round.
    Vertex(Vertex),
    /// The sender stores the receiver's header, and has signed no other of that round.
    Vote(Vote),
    /// The answer to [`GetCertificates`](Self::GetCertificates).
    RequestedCertificates(Vec<Quorum>),
}

impl Ordering for Bullshark {
    const ABOUT: About = About {
        summary: "Bullshark: all have a header certified in each round, and anchors order that DAG",
        votes: &["certificate", "vertex", "vote"],
        // Six for an anchor, for which the other headers wait one or two rounds of three.
        message_delays: Some(12),
        ..about("bullshark")
    };
    const PROFILE: Profile = Profile::new(Family::Dag, "3n(n − 1) a round");
    const SHAPE: Shape = Shape::Dag;
    const WEIGHS_STAKES: bool = true;
    const IS_PACED: bool = true;

    type Params = TimeoutParams;
    type Message = Message;
    type Data = ();
    type Record = Record;

    fn timeout(params: &TimeoutParams) -> Duration {
        params.timeout()
    }

    fn restore(_: &TimeoutParams, records: Vec<Record>) -> Self {
        let mut validator = Self::default();
        for record in records {
            match record {
                Record::Header(last, parents) => {
                    validator.last = last;
                    validator.missing.extend(parents.iter().map(|it| it.statement));
                    for parent in parents {
                        validator.certificates.insert(parent.statement, parent);
                    }
                }
                Record::Signed(header) => drop(validator.signed.insert(header.author, header)),
            }
        }
        validator
    }

    fn check_vertex(header: &Vertex, cx: &mut Cx<'_, '_>) -> Result<(), Reject> {
        let has_quorum = header.round == 1 || cx.stakes().has_quorum_in(header.strong_authors());
        if has_quorum { Ok(()) } else { Err(Reject::VoteProposal) }
    }

    fn on_message(
        &mut self,
        from: ValidatorId,
        message: Message,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Reject> {
        match message {
            Message::Certificate(certificate) => self.on_certificate(certificate, cx)?,
            Message::GetCertificates(headers) if headers.len() > cx.count() => {
                return Err(Reject::TooMany);
            }
            Message::GetCertificates(headers) => {
                let known = headers.iter().filter_map(|it| self.certificates.get(it));
                let known = Vec::from_iter(known.cloned());
                if !known.is_empty() {
                    cx.send(from, Message::RequestedCertificates(known));
                }
            }
            Message::RequestedCertificates(all) if all.len() > cx.count() => {
                return Err(Reject::TooMany);
            }
            Message::RequestedCertificates(all) => {
                all.into_iter().try_for_each(|it| self.on_certificate(it, cx))?;
            }
            Message::Vertex(header) => {
                cx.receive(from, &header)?;
                self.on_header(&header, cx);
            }
            Message::Vote(vote) => {
                if let Some(certificate) = self.votes.add_to_quorum(from, vote, cx)? {
                    cx.broadcast(Message::Certificate(certificate));
                }
            }
        }
        Ok(())
    }

    fn advance(&mut self, cx: &mut Cx<'_, '_>) {
        self.commit_anchors(cx);
        self.certificates
            .remove_if(|header| cx.is_ordered(*header) && *header != cx.last_committed());
        self.missing.retain(|header| self.certificates.contains(header) && !cx.obtain(*header));
        if cx.may_propose() {
            self.propose(cx);
        }
        self.sign_headers(cx);
        cx.set_round(self.last.round, anchors::leader(self.last.round, cx));
    }

    fn describe(&self, portrait: &mut Portrait<'_, Self>) {
        describe::validator(self, portrait);
    }

    fn describe_message(message: &Message) -> Option<String> {
        Some(describe::message(message))
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_, '_>) {
        cx.vertex(self.last).into_iter().for_each(|header| cx.broadcast(Message::Vertex(header)));
        if let Some(certificate) = self.certificates.get(&self.last) {
            cx.broadcast(Message::Certificate(certificate.clone()));
        }
    }
}

impl Bullshark {
    /// What is ordered needs no certificate, but a twin of the last anchor must not pass for it.
    fn is_certified(&self, header: Ref, cx: &Cx<'_, '_>) -> bool {
        let anchor = cx.last_committed();
        let is_old = header == anchor || header.round < anchor.round && cx.is_ordered(header);
        is_old || self.certificates.contains(&header)
    }

    /// The vertices of a round that are not ordered: headers that are available and certified.
    fn certified<'a>(&self, round: u64, cx: &'a Cx<'_, '_>) -> impl Iterator<Item = &'a Vertex> {
        let open = cx.vertices_of(round).filter(|header| !cx.is_ordered(header.reference()));
        open.filter(|header| self.certificates.contains(&header.reference()))
    }

    /// Follows the latest round that a quorum has completed.
    fn propose(&mut self, cx: &mut Cx<'_, '_>) {
        let is_over = |round: &u64| *round == 0 || self.may_leave(*round, cx);
        let rounds = self.last.round.max(cx.last_committed().round)..=cx.highest_round();
        let Some(round) = rounds.rev().find(is_over) else { return };
        // Without work it only follows the others, so that all come to rest in the same round.
        if !cx.has_work() && cx.highest_round() == round {
            return;
        }
        let mut parents = cx.latest_before(round + 1, |it| self.is_certified(it.reference(), cx));
        parents.extend(anchors::committed_in(round, cx));
        let certificates =
            parents.iter().filter_map(|it| self.certificates.get(it)).cloned().collect();
        let header = cx.propose(round + 1, parents, ());
        self.last = header.reference();
        cx.save(0, Record::Header(self.last, certificates));
        cx.broadcast(Message::Vertex(header));
    }

    fn on_certificate(&mut self, certificate: Quorum, cx: &mut Cx<'_, '_>) -> Result<(), Reject> {
        let header = certificate.statement;
        if !self.is_certified(header, cx) {
            certificate.check_quorum(cx)?;
            cx.report_common("certificate", header.round, header.author, Some(header));
            self.certificates.insert(header, certificate);
            self.missing.push(header);
        }
        Ok(())
    }

    fn on_header(&mut self, header: &Vertex, cx: &mut Cx<'_, '_>) {
        let waiting = self.unsigned.entry(header.author).or_default();
        *waiting = header.reference().max(*waiting);
        let unknown = header.parents.iter().filter(|parent| !self.is_certified(**parent, cx));
        let unknown: Vec<Ref> = unknown.copied().collect();
        if !unknown.is_empty() {
            cx.send(header.author, Message::GetCertificates(unknown));
        }
    }

    fn sign_headers(&mut self, cx: &mut Cx<'_, '_>) {
        let is_ready = |header: &Vertex| {
            cx.is_timely(header) && header.parents.iter().all(|it| self.is_certified(*it, cx))
        };
        let available = self.unsigned.values().filter_map(|header| cx.vertex(*header));
        let ready: Vec<Ref> = available.filter(is_ready).map(|header| header.reference()).collect();
        for header in ready {
            self.unsigned.remove(&header.author);
            let signed = self.signed.entry(header.author).or_default();
            if header.round > signed.round || header == *signed {
                *signed = header;
                cx.save(1 + u16::from(header.author.0), Record::Signed(header));
                cx.report_own("signature", header.round, header.author, Some(header));
                let vote = Vote::sign(header, cx);
                cx.send(header.author, Message::Vote(vote));
            }
        }
    }
}
