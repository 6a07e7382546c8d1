//! What the live page shows of a validator and of its messages.

use alloc::format;
use alloc::string::String;

use synod_consensus::engine::{BlockId, Description, Height};

use crate::votes::Kind;
use crate::{Message, State, Step, Tendermint};

pub(crate) fn validator(it: &Tendermint, description: &mut Description) {
    let State { height, round, step, locked } = it.state;
    if round > 0 {
        description.remark(format_args!("left round {} without a decision", round - 1));
    }
    for (kind, name) in [(Kind::Prevote, "prevotes"), (Kind::Precommit, "precommits")] {
        for (id, voters) in it.votes.voters(height, round, kind) {
            let needed = it.config.stakes.votes_needed(&voters);
            description.tally(format_args!("{name} for {}", value(height, id)), voters, needed);
        }
    }
    let step = match step {
        Step::Idle => "idle",
        Step::Propose => "propose",
        Step::Prevote => "prevote",
        Step::Precommit => "precommit",
    };
    description.value("step", step);
    if let Some((round, _)) = locked {
        description.value("lock", format_args!("round {round}"));
    }
}

pub(crate) fn message(message: &Message) -> Option<String> {
    Some(match message {
        Message::Ahead => return None,
        Message::Precommit(vote) | Message::Prevote(vote) => {
            format!("round {}, {}", vote.round, value(vote.height, vote.id))
        }
        Message::Proposal(it) => format!("round {}, block {}", it.round, it.block.height()),
        Message::Votes(votes) => format!("{} votes", votes.len()),
    })
}

fn value(height: Height, id: Option<BlockId>) -> String {
    id.map_or_else(|| "nil".into(), |_| format!("block {height}"))
}
