//! What the live page shows of a server and of its messages.

use alloc::format;
use alloc::string::String;

use synod_consensus::engine::{Block, Description, ValidatorId};

use crate::log::Position;
use crate::{Message, PRE_VOTE_TERM, Raft, Role};

pub(crate) fn server(it: &Raft, description: &mut Description) {
    let term = it.ballot.term;
    let last = it.log.position(it.log.last());
    let majority = it.log.members().majority();
    match &it.role {
        Role::Candidate { votes } => {
            description.remark(format_args!("stood for election in term {term}"));
            description.tally(format_args!("votes in term {term}"), votes.iter(), majority);
        }
        Role::Leader(progress) if last.index.0 > 0 => {
            let servers = (0..=u8::MAX).map(ValidatorId).zip(&progress.matched);
            let having = servers.filter(|(by, has)| Some(*by) == it.me || **has >= last.index);
            let name = format_args!("copies of entry {}", last.index);
            description.tally(name, having.map(|(by, _)| by), majority);
        }
        Role::Follower | Role::Leader(_) => {}
        Role::PreCandidate { votes } => {
            description.remark("heard no leader in time, and asked who would vote");
            description.tally("pre-votes", votes.iter(), majority);
        }
    }
    description.value("last entry", format_args!("{} of term {}", last.index, last.term));
    description.value("committed", it.commit);
    let headers = [&it.log.base].into_iter().chain(it.log.entries.iter().map(Block::shared_header));
    for Position { term, index } in headers.map(|header| it.log.position(header)) {
        if index.0 > 0 {
            description.log_entry(index, term, index <= it.commit);
        }
    }
}

pub(crate) fn message(message: &Message) -> String {
    let term = match message.term() {
        PRE_VOTE_TERM => "pre-vote".into(),
        term => format!("term {term}"),
    };
    match message {
        Message::AppendEntries(append) | Message::Heartbeat(append) => match &append.entry {
            Some(entry) => format!("{term}, entry {}", entry.height()),
            None => format!("{term}, committed {}", append.commit),
        },
        Message::Appended(reply) | Message::HeartbeatReply(reply) => match reply.matched {
            Ok(index) => format!("{term}, has {index}"),
            Err(_) => format!("{term}, does not fit"),
        },
        Message::InstallSnapshot { .. } => term,
        Message::RequestVote { last, .. } => format!("{term}, last entry {}", last.index),
        Message::Vote { is_granted: true, .. } => format!("{term}, yes"),
        Message::Vote { is_granted: false, .. } => format!("{term}, no"),
    }
}
