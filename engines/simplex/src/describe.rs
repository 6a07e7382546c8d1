//! What the live page shows of a validator and of its messages.

use alloc::format;
use alloc::string::String;

use synod_ordering::Portrait;

use crate::certificates::Ballot;
use crate::{Message, Simplex};

pub(crate) fn validator(it: &Simplex, portrait: &mut Portrait<'_, Simplex>) {
    let known = &it.state.known;
    let view = known.view();
    for view in [view - 1, view] {
        portrait.tally(format_args!("votes to nullify {view}"), &it.votes, Ballot::Nullify(view));
    }
    if let Some(block) = portrait.vertices().find(|block| block.round == view) {
        let ballot = Ballot::Notarize(block.reference());
        portrait.tally(format_args!("votes to notarize {view}"), &it.votes, ballot);
    }
    let notarized = known.last_notarized();
    let ballot = Ballot::Finalize(notarized);
    portrait.tally(format_args!("votes to finalize {}", notarized.round), &it.votes, ballot);
    portrait.mark(notarized, "notarized");
    if portrait.committed().contains(&known.finalized()) {
        let reason = if portrait.stakes().are_equal() {
            format!("{} validators have voted to finalize it", portrait.quorum())
        } else {
            "more than two thirds of the stake have voted to finalize it".into()
        };
        portrait.explain(known.finalized(), reason, []);
    }
}

pub(crate) fn message(message: &Message) -> String {
    let round = match message {
        Message::Certificate(certificate) => certificate.statement.view(),
        Message::Finalize(vote) | Message::Notarize(vote) | Message::Nullify(vote) => {
            vote.statement.view()
        }
        Message::GetCertificates(view) => *view,
        Message::Proposal(block, _) => block.round,
    };
    format!("round {round}")
}
