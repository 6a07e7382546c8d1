//! The requests of the host: downloads, and questions to other peers about their items.

use alloc::vec;
use alloc::vec::Vec;

use synod_machine::{Out, PeerId, Reject, Time};

use super::serve::piece_count;
use super::{
    CONTENT_BYTES_MAX, ContentExchange, Event, HOLDERS_MAX, Message, PIECE_BYTES, PIECE_TIMEOUT,
    REQUESTS_MAX, Timer, hash_of,
};
use crate::overlay::{Cost, Failure, Node, QueryId};
use crate::search::{HITS_MAX, Hit, Item, Question};

/// An open request of the host.
#[derive(Debug)]
pub(super) struct Request {
    query: QueryId,
    /// The number of the last message that was sent for the request. The answer to that message
    /// repeats it.
    number: u32,
    deadline: Time,
    cost: Cost,
    kind: RequestKind,
}

#[derive(Debug)]
enum RequestKind {
    /// Asks several peers at once which of their items answer a question.
    Ask {
        question: Question,
        hits: Vec<Hit>,
        wanted: usize,
        /// The peers that have not answered yet.
        pending: Vec<Node>,
        /// Whether a peer has sent a valid answer.
        has_answer: bool,
    },
    /// Downloads an item, from one holder at a time.
    Fetch {
        item: Item,
        holder: Node,
        /// The holders that were not tried yet.
        next_holders: vec::IntoIter<Node>,
        /// The content received from the current holder.
        bytes: Vec<u8>,
        /// Whether any holder has answered.
        has_answer: bool,
    },
}

impl ContentExchange {
    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.requests.iter().map(|request| request.deadline).min()
    }

    /// Sets the timer for the next deadline, unless an earlier one is set.
    fn set_timer(&mut self, out: &mut Out<Self>) {
        let Some(deadline) = self.next_deadline() else { return };
        if self.timer_at.is_none_or(|at| deadline < at) {
            self.timer_at = Some(deadline);
            out.set(Timer::Expire, deadline);
        }
    }

    /// Asks peers for their items, until all have answered or there are `wanted` hits.
    pub(crate) fn ask(
        &mut self,
        now: Time,
        query: QueryId,
        question: Question,
        mut peers: Vec<Node>,
        wanted: usize,
        out: &mut Out<Self>,
    ) {
        peers.retain(|node| node.id != self.own.id);
        peers.truncate(HOLDERS_MAX);
        let failure =
            if self.requests.len() >= REQUESTS_MAX { Failure::Busy } else { Failure::NotFound };
        if peers.is_empty() || failure == Failure::Busy {
            return out.emit(Event::Answered {
                query,
                result: Err(failure),
                cost: Cost::default(),
            });
        }
        let number = self.next_number();
        let peer_count = peers.len() as u32;
        let to = peers.iter().map(|node| node.peer).collect();
        out.broadcast(to, Message::Ask { request: number, question: question.clone() });
        let cost = Cost { hops: 1, messages: peer_count, asked: peer_count, timeouts: 0 };
        let kind = RequestKind::Ask {
            question,
            hits: Vec::new(),
            wanted,
            pending: peers,
            has_answer: false,
        };
        self.requests.push(Request { query, number, deadline: now + self.ask_timeout, cost, kind });
        self.set_timer(out);
    }

    pub(super) fn on_fetch(
        &mut self,
        now: Time,
        query: QueryId,
        item: Item,
        mut holders: Vec<Node>,
        out: &mut Out<Self>,
    ) {
        holders.retain(|node| node.id != self.own.id);
        holders.truncate(HOLDERS_MAX);
        let mut next_holders = holders.into_iter();
        let failure = if self.requests.len() >= REQUESTS_MAX {
            Some(Failure::Busy)
        } else if item.bytes > CONTENT_BYTES_MAX {
            Some(Failure::TooLong)
        } else {
            None
        };
        let holder = match (failure, next_holders.next()) {
            (None, Some(holder)) if item.bytes > 0 => holder,
            (failure, _) => {
                let result = Err(failure.unwrap_or(Failure::NotFound));
                return out.emit(Event::Fetched { query, result, cost: Cost::default() });
            }
        };
        let kind =
            RequestKind::Fetch { item, holder, next_holders, bytes: Vec::new(), has_answer: false };
        let cost = Cost { hops: 1, ..Cost::default() };
        self.requests.push(Request { query, number: 0, deadline: now, cost, kind });
        self.request_piece(now, self.requests.len() - 1, out);
    }

    /// Requests the next piece of a download from the current holder.
    fn request_piece(&mut self, now: Time, index: usize, out: &mut Out<Self>) {
        let number = self.next_number();
        let request = &mut self.requests[index];
        let RequestKind::Fetch { item, holder, bytes, .. } = &request.kind else { return };
        let piece = (bytes.len() / PIECE_BYTES) as u32;
        request.number = number;
        request.deadline = now + PIECE_TIMEOUT.max(self.ask_timeout);
        request.cost.messages += 1;
        request.cost.asked += u32::from(piece == 0);
        out.send(holder.peer, Message::Get { request: number, hash: item.hash, piece });
        self.set_timer(out);
    }

    /// Starts a download again at the next holder, or ends it if there is none.
    fn try_next_holder(&mut self, now: Time, index: usize, out: &mut Out<Self>) {
        let kind = &mut self.requests[index].kind;
        let RequestKind::Fetch { holder, next_holders, bytes, has_answer, .. } = kind else {
            return;
        };
        bytes.clear();
        match next_holders.next() {
            Some(next) => {
                *holder = next;
                self.request_piece(now, index, out);
            }
            None => {
                let failure = if *has_answer { Failure::NotFound } else { Failure::Silence };
                let Request { query, cost, .. } = self.requests.remove(index);
                out.emit(Event::Fetched { query, result: Err(failure), cost });
            }
        }
    }

    pub(super) fn on_piece(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        piece: &[u8],
        out: &mut Out<Self>,
    ) {
        let is_answered = |request: &Request| {
            request.number == number
                && matches!(&request.kind, RequestKind::Fetch { holder, .. } if holder.peer == from)
        };
        let Some(index) = self.requests.iter().position(is_answered) else {
            return out.reject(from, Reject::Unsolicited);
        };
        let RequestKind::Fetch { item, bytes, has_answer, .. } = &mut self.requests[index].kind
        else {
            return;
        };
        *has_answer = true;
        if piece.is_empty() {
            return self.try_next_holder(now, index, out);
        }
        let left = item.bytes - bytes.len() as u64;
        if piece.len() as u64 != left.min(PIECE_BYTES as u64) {
            out.reject(from, Reject::ValueForm);
            return self.try_next_holder(now, index, out);
        }
        bytes.extend_from_slice(piece);
        if bytes.len() as u64 != item.bytes {
            assert!(
                bytes.len() / PIECE_BYTES < piece_count(item.bytes) as usize,
                "the next piece must exist"
            );
            return self.request_piece(now, index, out);
        }
        if hash_of(bytes) != item.hash {
            out.reject(from, Reject::ContentHash);
            return self.try_next_holder(now, index, out);
        }
        let Request { query, cost, kind, .. } = self.requests.remove(index);
        let RequestKind::Fetch { holder, bytes, .. } = kind else { return };
        out.emit(Event::Fetched { query, result: Ok((bytes, holder)), cost });
    }

    pub(super) fn on_have(
        &mut self,
        from: PeerId,
        number: u32,
        items: Vec<Item>,
        out: &mut Out<Self>,
    ) {
        let is_answered = |request: &Request| {
            let is_pending = |pending: &[Node]| pending.iter().any(|node| node.peer == from);
            request.number == number
                && matches!(&request.kind, RequestKind::Ask { pending, .. } if is_pending(pending))
        };
        let Some(index) = self.requests.iter().position(is_answered) else {
            return out.reject(from, Reject::Unsolicited);
        };
        let kind = &mut self.requests[index].kind;
        let RequestKind::Ask { question, hits, wanted, pending, has_answer } = kind else { return };
        let position = pending
            .iter()
            .position(|node| node.peer == from)
            .expect("`is_answered` has found the peer");
        let holder = pending.swap_remove(position);
        if items.len() > HITS_MAX || !items.iter().all(|item| question.is_answered_by(item)) {
            out.reject(from, Reject::QueryList);
        } else {
            *has_answer = true;
            hits.extend(items.into_iter().map(|item| Hit { item, holder }));
        }
        if hits.len() >= *wanted {
            pending.clear();
        }
        if pending.is_empty() {
            self.end_ask(index, out);
        }
    }

    /// Ends an `Ask` request, because it needs no more answers or its time is up.
    fn end_ask(&mut self, index: usize, out: &mut Out<Self>) {
        let Request { query, mut cost, kind, .. } = self.requests.remove(index);
        let RequestKind::Ask { hits, pending, has_answer, .. } = kind else { return };
        cost.timeouts += pending.len() as u32;
        let result = if has_answer { Ok(hits) } else { Err(Failure::Silence) };
        out.emit(Event::Answered { query, result, cost });
    }

    pub(super) fn on_expire(&mut self, now: Time, out: &mut Out<Self>) {
        self.timer_at = None;
        while let Some(index) = self.requests.iter().position(|request| request.deadline <= now) {
            self.on_timeout(now, index, out);
        }
        self.set_timer(out);
    }

    /// A request has timed out, or the holder that it waits for cannot be reached.
    fn on_timeout(&mut self, now: Time, index: usize, out: &mut Out<Self>) {
        match &self.requests[index].kind {
            RequestKind::Ask { .. } => self.end_ask(index, out),
            RequestKind::Fetch { .. } => {
                self.requests[index].cost.timeouts += 1;
                self.try_next_holder(now, index, out);
            }
        }
    }

    pub(super) fn on_peer_down(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        self.forget_loads(peer);
        // Backwards, because requests that end are removed.
        for index in (0..self.requests.len()).rev() {
            match &mut self.requests[index].kind {
                RequestKind::Ask { pending, .. } => {
                    let old_len = pending.len();
                    pending.retain(|node| node.peer != peer);
                    let was_pending = pending.len() < old_len;
                    let is_over = was_pending && pending.is_empty();
                    self.requests[index].cost.timeouts += u32::from(was_pending);
                    if is_over {
                        self.end_ask(index, out);
                    }
                }
                RequestKind::Fetch { holder, .. } if holder.peer == peer => {
                    self.on_timeout(now, index, out)
                }
                RequestKind::Fetch { .. } => {}
            }
        }
    }
}
