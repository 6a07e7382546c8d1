//! What the live page shows of a validator and of its messages.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use synod_ordering::{Portrait, Vertex};

use crate::{Bullshark, Message};

pub(crate) fn validator(it: &Bullshark, portrait: &mut Portrait<'_, Bullshark>) {
    portrait.tally(format_args!("signatures for round {}", it.last.round), &it.votes, it.last);
    for vertex in portrait.vertices() {
        if vertex.round.is_multiple_of(2) && vertex.author == portrait.in_turn(vertex.round / 2) {
            portrait.mark(vertex.reference(), "anchor");
        }
    }
    it.certificates.keys().for_each(|header| portrait.mark(*header, "certified"));
    let committed = portrait.committed();
    for (index, anchor) in committed.iter().enumerate() {
        let children = portrait.children(*anchor).map(Vertex::reference);
        let votes: Vec<_> = children.filter(|vote| it.certificates.contains(vote)).collect();
        let stakes = portrait.stakes();
        if stakes.is_blocking(votes.iter().map(|vote| vote.author)) {
            let enough = if stakes.are_equal() {
                format!("f + 1 = {} are enough", portrait.blocking())
            } else {
                format!("their stake reaches {}", stakes.blocking())
            };
            let reason = format!(
                "{} certified vertices of round {} point to it, and {enough}",
                votes.len(),
                anchor.round + 1
            );
            portrait.explain(*anchor, reason, votes);
        } else if let Some(later) = committed.get(index + 1) {
            portrait.explain(*anchor, "the next committed anchor has a path to it", [*later]);
        }
    }
}

pub(crate) fn message(message: &Message) -> String {
    match message {
        Message::Certificate(certificate) => format!("round {}", certificate.round()),
        Message::GetCertificates(headers) => format!("{} missing", headers.len()),
        Message::RequestedCertificates(all) => format!("{} certificates", all.len()),
        Message::Vertex(header) => {
            format!("round {}, {} edges", header.round, header.parents.len())
        }
        Message::Vote(vote) => format!("round {}", vote.statement.round),
    }
}
