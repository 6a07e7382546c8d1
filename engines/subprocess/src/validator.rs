//! [`Remote`]: the implementation of `Ordering` that asks a child.
//!
//! The child cannot call back. Each step therefore tells it what has changed of all that a protocol
//! in Rust could ask.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::Time;
use synod_ordering::{
    About, Mischief, Ordering, Portrait, Ref, Reject, Shape, Validator, ValidatorId, Vertex, about,
};

use crate::Protocol;
use crate::lies::{Memory, is_liar};
use crate::lines::{
    self, ADVERSARIES_MAX, Action, Actions, Event, RefText, Request, Setup, Start, Step, Verdict,
    VertexLine, View,
};
use crate::protocol::Params;
use crate::session::Session;
use crate::value::Value;

/// A validator that takes this many steps in a row on its own, while no time passes, never stops.
const OWN_STEPS_MAX: u32 = 10_000;

pub(crate) type Cx<'a, 'b, const IS_DAG: bool> = Validator<'a, 'b, Remote<IS_DAG>>;

/// A validator whose rules run in a child. All protocols of a shape share this type.
#[derive(Debug)]
pub(crate) struct Remote<const IS_DAG: bool> {
    pub(crate) protocol: &'static Protocol,
    /// Its children and its id there, from its first step on. A node that only follows has none.
    place: Option<(Session, u64)>,
    saved: Option<Value>,
    /// The last adversary as which it has acted.
    adversary: Option<&'static str>,
    pub(crate) memory: Memory,
    /// What the child knows.
    view: Option<View>,
    vertices: BTreeSet<Ref>,
    /// Whether the child's last actions may have to be repeated or continued.
    pub(crate) is_unsettled: bool,
    /// The vertices that the child has asked for in its last step, if it has done nothing else.
    awaited: Option<Vec<RefText>>,
    pub(crate) round: u64,
    pub(crate) certified: Option<Ref>,
    /// See [`OWN_STEPS_MAX`].
    own_steps: u32,
    last_step_at: Time,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Message {
    /// An index into the protocol's kinds. It must be the first byte, where counters look for it.
    pub(crate) kind: u8,
    pub(crate) vertex: Option<Vertex<Value>>,
    pub(crate) body: Value,
}

impl<const IS_DAG: bool> Ordering for Remote<IS_DAG> {
    // Each protocol replaces or narrows these constants, as a variant of the engine.
    const ABOUT: About = about("child");
    const SHAPE: Shape = if IS_DAG { Shape::Dag } else { Shape::Chain };
    const IS_PACED: bool = IS_DAG;

    type Params = Params;
    type Message = Message;
    type Data = Value;
    type Record = Value;

    fn timeout(params: &Params) -> Duration {
        params.timeout.timeout()
    }

    fn leaders_in_a_row(params: &Params) -> u64 {
        params.protocol().description.leaders_in_a_row.unwrap_or(1)
    }

    fn restore(params: &Params, mut records: Vec<Value>) -> Self {
        Self {
            protocol: params.protocol(),
            place: None,
            saved: records.pop(),
            adversary: None,
            memory: Memory::default(),
            view: None,
            vertices: BTreeSet::new(),
            is_unsettled: true,
            awaited: None,
            round: 0,
            certified: None,
            own_steps: 0,
            last_step_at: Time::ZERO,
        }
    }

    fn check_vertex(vertex: &Vertex<Value>, cx: &mut Cx<'_, '_, IS_DAG>) -> Result<(), Reject> {
        vertex.data.verify(cx.context())?;
        let printed = Cell::new(Vec::new());
        let ask = || {
            let protocol = cx.params().protocol();
            let request = Request::Check { setup: setup(cx), vertex: line_of(vertex) };
            let is_repeated = vertex.author == REPEATED;
            match Session::of(protocol).call(&request, is_repeated, lines::parse::<Verdict>) {
                Ok(verdict) => {
                    printed.set(verdict.printed);
                    verdict.valid
                }
                Err(reason) => fail(protocol, cx.me(), vertex.round, &reason),
            }
        };
        let is_valid = vertex.data.verdict(vertex.reference(), ask);
        for line in printed.take() {
            cx.context().note(line);
        }
        if is_valid { Ok(()) } else { Err(Reject::VoteProposal) }
    }

    fn on_message(
        &mut self,
        sender: ValidatorId,
        message: Message,
        cx: &mut Cx<'_, '_, IS_DAG>,
    ) -> Result<(), Reject> {
        let protocol = self.protocol;
        let kinds = &protocol.description.kinds;
        let kind = kinds.get(usize::from(message.kind)).ok_or(Reject::Malformed)?;
        let is_own = sender == cx.me();
        if !is_own {
            self.own_steps = 0;
            receive(&message, cx)?;
        }
        let lies = is_liar(cx.me(), cx.lies());
        if lies {
            // It may have lied to itself.
            if is_own && receive(&message, cx).is_err() {
                return Ok(());
            }
            self.memory.learn(&message, cx.me());
        }
        let vertex = message.vertex.as_ref().map(line_of);
        let event = Event::Message { sender, kind, vertex, body: message.body.text() };
        match self.step(Some(event), cx) {
            Some(_) if !is_own => Err(Reject::Malformed),
            Some(reason) if self.adversary.is_none() && !lies => {
                let reason = format!("it rejects its own message `{kind}`: {reason}");
                fail(protocol, cx.me(), self.round, &reason)
            }
            Some(_) | None => Ok(()),
        }
    }

    fn advance(&mut self, cx: &mut Cx<'_, '_, IS_DAG>) {
        self.step(None, cx);
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_, '_, IS_DAG>) {
        self.step(Some(Event::Timer), cx);
    }

    fn describe(&self, portrait: &mut Portrait<'_, Self>) {
        portrait.saved();
        if let Some(vertex) = self.certified {
            portrait.mark(vertex, "certified");
        }
    }

    fn describe_message(message: &Message) -> Option<String> {
        Some(match &message.vertex {
            Some(vertex) => format!("round {}", vertex.round),
            None => lines::shorten(&format!("{:?}", message.body)),
        })
    }

    /// Each protocol has its own names for these.
    fn adversaries() -> Vec<(&'static str, Mischief<Self>)> {
        let all: [Mischief<Self>; ADVERSARIES_MAX] = [
            |it, _| it.misbehave(0),
            |it, _| it.misbehave(1),
            |it, _| it.misbehave(2),
            |it, _| it.misbehave(3),
            |it, _| it.misbehave(4),
            |it, _| it.misbehave(5),
            |it, _| it.misbehave(6),
            |it, _| it.misbehave(7),
        ];
        all.into_iter().map(|mischief| ("", mischief)).collect()
    }
}

/// The validator whose steps a second child repeats.
const REPEATED: ValidatorId = ValidatorId(0);

impl<const IS_DAG: bool> Remote<IS_DAG> {
    fn misbehave(&mut self, index: usize) {
        self.adversary = Some(self.protocol.description.adversaries[index].as_str());
    }

    /// Lets the child take a step, if there is a reason. Returns why it rejects the message.
    fn step(&mut self, event: Option<Event>, cx: &mut Cx<'_, '_, IS_DAG>) -> Option<String> {
        let result = self.ask(event, cx).and_then(|actions| self.carry_out(actions, cx));
        result.unwrap_or_else(|reason| fail(self.protocol, cx.me(), self.round, &reason))
    }

    fn ask(
        &mut self,
        event: Option<Event>,
        cx: &mut Cx<'_, '_, IS_DAG>,
    ) -> Result<Vec<Action>, String> {
        let view = self.view_of(cx);
        let has_changed = self.view.as_ref() != Some(&view);
        if has_changed {
            self.vertices.retain(|it| it.round > cx.deleted_round(it.author));
        }
        let new = cx.available().filter(|vertex| self.vertices.insert(vertex.reference()));
        let vertices = Vec::from_iter(new.map(line_of));
        if event.is_none()
            && vertices.is_empty()
            && let Some(actions) = self.foreseen_actions(&view)
        {
            return Ok(actions);
        }
        self.is_unsettled = false;
        self.count_step(cx.context().now)?;
        let mut start = None;
        if self.place.is_none() {
            let session = Session::of(self.protocol);
            let id = session.next_id();
            // Both children must hear of them.
            let stopped = if cx.me() == REPEATED { session.take_stopped() } else { Vec::new() };
            self.place = Some((session, id));
            // JavaScript's numbers hold 53 bits.
            let seed = cx.rng().below(1 << 53);
            let saved = self.saved.take().map(|saved| saved.json()).unwrap_or_default();
            start = Some(Start { me: cx.me(), setup: setup(cx), seed, saved, stopped });
        }
        let (session, id) = self.place.as_ref().expect("it has started");
        let step = Step { id: *id, start, view: has_changed.then_some(&view), vertices, event };
        let request = Request::Step(Box::new(step));
        let answer = session.call(&request, cx.me() == REPEATED, lines::parse::<Actions>)?;
        drop(request);
        self.view = Some(view);
        let fetched = |action: &Action| {
            if let Action::Fetch(vertex) = action { Some(*vertex) } else { None }
        };
        self.awaited = answer.actions.iter().map(fetched).collect();
        Ok(answer.actions)
    }

    /// What the child would do in a step that brings only this view, if there is no need to ask it.
    fn foreseen_actions(&self, view: &View) -> Option<Vec<Action>> {
        let known = self.view.as_ref()?;
        if known == view && !self.is_unsettled {
            return Some(Vec::new());
        }
        let awaited = self.awaited.as_ref()?;
        if known == view {
            return Some(awaited.iter().copied().map(Action::Fetch).collect());
        }
        // The deletion of old vertices matters only to a child that waits for one.
        let after_deletion = View { deleted: view.deleted.clone(), ..known.clone() };
        (awaited.is_empty() && after_deletion == *view).then(Vec::new)
    }

    fn view_of(&self, cx: &Cx<'_, '_, IS_DAG>) -> View {
        let early = cx.available().filter(|vertex| !cx.is_timely(vertex));
        View {
            adversary: self.adversary.filter(|_| cx.has_mischief()),
            committed: RefText(cx.last_committed()),
            deleted: ids(cx.count()).map(|author| cx.deleted_round(author)).collect(),
            early: early.map(|vertex| RefText(vertex.reference())).collect(),
            has_work: cx.has_work(),
            may_propose: cx.may_propose(),
            ordered: ids(cx.count()).map(|author| cx.ordered_round(author)).collect(),
            timeouts: cx.timeouts(),
            unawaited: ids(cx.count()).filter(|leader| !cx.waits_for(*leader)).collect(),
        }
    }

    fn count_step(&mut self, now: Time) -> Result<(), String> {
        self.own_steps = if now == self.last_step_at { self.own_steps + 1 } else { 0 };
        self.last_step_at = now;
        if self.own_steps <= OWN_STEPS_MAX {
            return Ok(());
        }
        Err(format!(
            "it has taken {OWN_STEPS_MAX} steps without waiting for anything; look for a rule that \
             sends or proposes each time it is applied"
        ))
    }
}

impl<const IS_DAG: bool> Drop for Remote<IS_DAG> {
    fn drop(&mut self) {
        if let Some((session, id)) = &self.place {
            session.stop(*id);
        }
    }
}

impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let body = format!("{:?}", self.body);
        let Some(vertex) = &self.vertex else { return f.write_str(&body) };
        write!(f, "{vertex:?}, data ({:?})", vertex.data)?;
        if body.is_empty() { Ok(()) } else { write!(f, ", {body}") }
    }
}

/// Checks the signatures and the vertex of a message.
fn receive<const IS_DAG: bool>(
    message: &Message,
    cx: &mut Cx<'_, '_, IS_DAG>,
) -> Result<(), Reject> {
    message.body.verify(cx.context())?;
    // Anybody may pass a vertex on, because its author has signed it.
    message.vertex.as_ref().map_or(Ok(()), |vertex| cx.receive(vertex.author, vertex))
}

fn fail(protocol: &'static Protocol, me: ValidatorId, round: u64, reason: &str) -> ! {
    let name = protocol.name();
    panic!("the protocol `{name}` failed in validator {}, round {round}: {reason}", me.0)
}

fn setup<'a, const IS_DAG: bool>(cx: &'a Cx<'_, '_, IS_DAG>) -> Setup<'a> {
    Setup {
        stakes: ids(cx.count()).map(|validator| cx.stakes().of(validator)).collect(),
        quorum: cx.stakes().quorum(),
        leaders: cx.leader_cycle().to_vec(),
        leader_rounds: cx.leader_rounds(),
        params: &cx.params().values,
        liars: ids(cx.count()).filter(|it| is_liar(*it, cx.lies())).collect(),
    }
}

pub(crate) fn ids(count: usize) -> impl Iterator<Item = ValidatorId> {
    (0..=u8::MAX).take(count).map(ValidatorId)
}

fn line_of(vertex: &Vertex<Value>) -> VertexLine {
    VertexLine {
        reference: RefText(vertex.reference()),
        parents: vertex.parents.iter().copied().map(RefText).collect(),
        data: vertex.data.text(),
    }
}
