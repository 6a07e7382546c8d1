//! The callers that wait for the result of a submitted transaction.
//!
//! Of several that submit the same transaction, only one may hear that it is new. The replica
//! cannot tell when they ask, because the first copy may still wait for its UTXOs.

use std::collections::BTreeMap;

use synod_consensus::SubmitError;
use synod_ledger::TxId;
use tokio::sync::oneshot;

use crate::handle::Acknowledged;

type Reply = oneshot::Sender<Result<Acknowledged, SubmitError>>;

#[derive(Default)]
pub(super) struct Submissions {
    payments: BTreeMap<u64, TxId>,
    /// The callers by transaction and ticket.
    callers: BTreeMap<(TxId, u64), Caller>,
}

struct Caller {
    reply: Reply,
    /// Whether the transaction was known before this caller submitted it.
    is_known: bool,
}

impl Submissions {
    pub(super) fn insert(&mut self, ticket: u64, id: TxId, is_known: bool, reply: Reply) {
        self.payments.insert(ticket, id);
        self.callers.insert((id, ticket), Caller { reply, is_known });
    }

    pub(super) fn answer(&mut self, ticket: u64, result: Result<TxId, SubmitError>) {
        let Some(id) = self.payments.remove(&ticket) else { return };
        let Caller { reply, is_known } =
            self.callers.remove(&(id, ticket)).expect("each ticket has a caller");
        if result.is_ok() && !is_known {
            self.callers
                .range_mut((id, 0)..=(id, u64::MAX))
                .for_each(|(_, caller)| caller.is_known = true);
        }
        // The caller may be gone. An accepted transaction stays accepted.
        let _ = reply.send(result.map(|id| Acknowledged { id, is_known }));
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn of_equal_payments_that_wait_together_the_first_accepted_one_is_new() {
        let id = TxId(Bytes([1; 32]));
        let other = TxId(Bytes([2; 32]));
        let mut submissions = Submissions::default();
        let answers = [(0, id), (1, id), (2, id), (3, other)].map(|(ticket, id)| {
            let (reply, answer) = oneshot::channel();
            submissions.insert(ticket, id, false, reply);
            answer
        });
        for (ticket, result) in (0..).zip([Err(SubmitError::Loading), Ok(id), Ok(id), Ok(other)]) {
            submissions.answer(ticket, result);
        }
        let known = answers.map(|mut answer| {
            answer.try_recv().expect("an answer").ok().map(|answer| answer.is_known)
        });
        assert_eq!(known, [None, Some(false), Some(true), Some(false)]);
    }
}
