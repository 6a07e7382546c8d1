//! Protocols by which nodes agree on a value.

mod commands;
mod commit;
mod flp;
mod generals;
mod lock_all_servers;
mod multi_paxos;
mod naive_tickets;
mod naive_vote;
mod oral_messages;
mod paxos;
mod paxos_duel;
mod sampling;
mod serializer;
mod signed_messages;
mod slush;
mod snowball;
mod three_phase_commit;
mod two_phase_commit;

pub(crate) const ALL: &[&crate::Classic] = &[
    &oral_messages::CLASSIC,
    &signed_messages::CLASSIC,
    &serializer::CLASSIC,
    &lock_all_servers::CLASSIC,
    &naive_tickets::CLASSIC,
    &paxos::CLASSIC,
    &paxos_duel::CLASSIC,
    &multi_paxos::CLASSIC,
    &naive_vote::CLASSIC,
    &flp::CLASSIC,
    &slush::CLASSIC,
    &snowball::CLASSIC,
    &two_phase_commit::CLASSIC,
    &three_phase_commit::CLASSIC,
];
