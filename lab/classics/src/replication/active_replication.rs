//! Active replication (Schneider, "Implementing Fault-Tolerant Services Using the State Machine
//! Approach", 1990).
//!
//! Every replica carries out every request, in the same order, and answers. Replicas that begin
//! alike and are deterministic stay alike. There is no failover, because nothing has to be taken
//! over. With 2t + 1 replicas, a client that waits for t + 1 equal answers tolerates t Byzantine
//! replicas (section 2). That is fewer than the 3t + 1 of pBFT only because the order is given:
//! here by a sequencer that never fails.

use super::service::{CLIENTS, Cx, LINEARIZABLE, Replica, Request, Service, Store, replicas};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "active-replication",
    source: "Schneider 1990, sections 2 and 3",
    file: file!(),
    claim: "2t + 1 replicas that get the same requests in the same order are one linearizable \
            store, even if t of them are Byzantine",
    model: Model {
        failures: Failures::Lie(Tolerated::Minority),
        spared: CLIENTS + 1,
        ..Model::ORDERED
    },
    has_traitors: true,
    roles: &["alice", "bob", "carol", "sequencer"],
    nodes: 7,
    shown: "--byzantine 1",
    broken: "--byzantine 2",
    broken_by: "two of three replicas are Byzantine, and outvote the third",
    cure: "--nodes 9",
    run: simulate::<Service<StateMachine>>,
    ..LINEARIZABLE
};

const SEQUENCER: Id = CLIENTS;
/// What all Byzantine replicas answer.
const LIE: usize = 666;

struct StateMachine(Store);

#[derive(Clone, Debug)]
struct Next(Request);

impl Replica for StateMachine {
    type Message = Next;

    fn start(cx: &mut Cx<'_, Self>) -> Self {
        if cx.is_traitor() {
            cx.say(format!("is Byzantine, and will answer {LIE}"));
        }
        Self(Store::new())
    }

    fn contact(_: Request, _: &[Id], _: &mut Cx<'_, Self>) -> Id {
        SEQUENCER
    }

    /// Links keep order, so the sequencer's order is that of all replicas.
    fn on_request(&mut self, request: Request, cx: &mut Cx<'_, Self>) {
        cx.send_to(replicas(cx.setup), Next(request));
    }

    fn on_message(&mut self, _: Id, Next(request): Next, cx: &mut Cx<'_, Self>) {
        let value = request.apply(&mut self.0);
        request.reply(if cx.is_traitor() { Some(LIE) } else { value }, cx);
    }

    fn replies_needed(setup: &Setup) -> usize {
        replicas(setup).len().div_ceil(2)
    }

    fn show(&self, card: &mut Card<'_>) {
        super::service::show_store(&self.0, card);
    }
}
