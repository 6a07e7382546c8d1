//! What the replicated stores share: three clients that read and write, and the history that they
//! see.

use std::fmt::{self, Debug};

use crate::history::{Answer, History, Operation};
use crate::prelude::*;

/// The usual fields of a replicated store. Its nodes are the clients and the replicas.
pub(super) const SERVICE: Classic = Classic {
    model: Model {
        failures: Failures::Stop(Tolerated::AllButOne),
        spared: CLIENTS,
        ..Model::ORDERED
    },
    roles: &["alice", "bob", "carol"],
    nodes: 6,
    sizes: 5..=50,
    ..Classic::USUAL
};

/// The usual fields of a store that promises linearizability, but no answer.
pub(super) const LINEARIZABLE: Classic = Classic {
    safety: "the history is linearizable",
    progress: "every operation returns",
    promises_progress: false,
    params: &[SCRIPT],
    ..SERVICE
};

pub(super) const SCRIPT: Param = Param {
    name: "operations",
    about: "what the clients do, 100 ms apart, such as alice:write:x:1,bob:read:x",
    values: Values::List(List { read: |setup| script(setup).map(drop), ..List::USUAL }),
};
const SCRIPT_STEP: Duration = ms(100);

pub(super) const CLIENTS: usize = 3;
/// A client's operations. The last is a read, after a long pause.
const OPERATIONS: usize = 4;
/// A client gives an operation up after this time. It does not try again, so no write is done
/// twice.
const PATIENCE: Duration = ms(2_000);

pub(super) type Key = char;
pub(super) type Value = usize;
pub(super) type Store = BTreeMap<Key, Value>;
pub(super) type Cx<'a, R> = Context<'a, Service<R>>;

/// A node that is no client.
pub(super) trait Replica: Sized + 'static {
    type Message: Clone + Debug + 'static;

    fn start(cx: &mut Cx<'_, Self>) -> Self;

    /// Whom a client asks. It believes these replicas to be alive, at least one.
    fn contact(request: Request, alive: &[Id], cx: &mut Cx<'_, Self>) -> Id;

    fn on_request(&mut self, request: Request, cx: &mut Cx<'_, Self>);

    fn on_message(&mut self, from: Id, message: Self::Message, cx: &mut Cx<'_, Self>);

    /// A replica has crashed, and these are left.
    fn on_change(&mut self, _alive: &[Id], _: &mut Cx<'_, Self>) {}

    /// See [`Process::show`].
    fn show(&self, card: &mut Card<'_>);

    /// How many equal replies a client waits for.
    fn replies_needed(_: &Setup) -> usize {
        1
    }

    fn judge(history: &History, _: &Run<Service<Self>>) -> Finding {
        linearizable(history)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Request {
    pub(super) client: Id,
    pub(super) number: usize,
    pub(super) key: Key,
    /// `None` for a read.
    pub(super) write: Option<Value>,
}

#[derive(Clone)]
pub(super) enum Message<M> {
    Request(Request),
    Reply(usize, Option<Value>),
    Replica(M),
}

impl<M> From<M> for Message<M> {
    fn from(message: M) -> Self {
        Self::Replica(message)
    }
}

impl Request {
    /// Carries it out, and returns the key's value.
    pub(super) fn apply(self, store: &mut Store) -> Option<Value> {
        store.extend(self.write.map(|value| (self.key, value)));
        store.get(&self.key).copied()
    }

    pub(super) fn reply<R: Replica>(self, value: Option<Value>, cx: &mut Cx<'_, R>) {
        cx.send(self.client, Message::<R::Message>::Reply(self.number, value));
    }
}

/// The nodes that have no role.
pub(super) fn replicas(setup: &Setup) -> Vec<Id> {
    (setup.classic.roles.len()..setup.nodes).collect()
}

/// The operations that the user has chosen. Each has its place in the list as its number.
fn script(setup: &Setup) -> Result<Vec<Request>, Mistake> {
    let mut written = BTreeSet::new();
    let mut places = 0..;
    setup.items("operations", |item| {
        let (client, key, write) = match item.split(':').collect::<Vec<_>>()[..] {
            [client, "read" | "r", key] => (client, key, None),
            [client, "write" | "w", key, value] => {
                (client, key, Some(list::number(value, 1_000_000)?))
            }
            _ => return Err("CLIENT:write:KEY:NUMBER, or CLIENT:read:KEY".into()),
        };
        let client = setup.node(client).ok().filter(|node| *node < CLIENTS);
        let client = client.ok_or_else(|| format!("one of {}", setup.names(0..CLIENTS, ", ")))?;
        let key: Key = key.parse().map_err(|_| "one letter as the key")?;
        ensure(write.is_none() || written.insert((key, write)), || {
            "another value for each write of a key".into()
        })?;
        Ok(Request { client, number: places.next().unwrap_or_default(), key, write })
    })
}

pub(super) fn linearizable(history: &History) -> Finding {
    match history.linearizable() {
        Answer::Yes if history.operations().is_empty() => {
            Ok(Seen::idle("no operation has returned"))
        }
        Answer::Yes => Ok(Seen::new(format!(
            "the history of {} is linearizable",
            count(history.operations().len(), "operation")
        ))),
        Answer::No(reason) | Answer::Undecided(reason) => {
            Err(format!("not linearizable: {reason}"))
        }
    }
}

pub(super) struct Service<R> {
    pub(super) replica: Option<R>,
    alive: Vec<Id>,
    /// A client's number of operations so far, the one that is open, and the replies to it.
    begun: usize,
    open: Option<Request>,
    replies: Vec<Option<Value>>,
    /// The client's share of the operations that the user has chosen, if there are any.
    script: Option<Vec<Request>>,
}

impl<R: Replica> Service<R> {
    /// The client's next operation, if it has one.
    fn next_request(&mut self, cx: &mut Cx<'_, R>) -> Option<Request> {
        let number = self.begun + 1;
        if let Some(script) = &self.script {
            return script.get(self.begun).map(|request| Request { number, ..*request });
        }
        (number <= OPERATIONS).then(|| {
            let is_last = number == OPERATIONS;
            let key = if is_last || cx.below(4) > 0 { 'x' } else { 'y' };
            let write = (!is_last && cx.below(2) == 0).then_some(10 * (cx.me + 1) + number);
            Request { client: cx.me, number, key, write }
        })
    }

    /// Sets the client's timer to the beginning of its next operation.
    fn wait(&self, cx: &mut Cx<'_, R>) {
        match self.script.as_ref().map(|script| script.get(self.begun)) {
            Some(Some(next)) => {
                let due = Time::ZERO + SCRIPT_STEP * next.number as u32;
                cx.set((), due.since(cx.now).max(ms(1)));
            }
            Some(None) => cx.cancel(()),
            None if self.begun == 0 => cx.set_within((), ms(0), ms(40)),
            None if self.begun + 1 == OPERATIONS => cx.set((), PATIENCE),
            None => cx.set_within((), ms(1), ms(20)),
        }
    }
}

pub(super) enum Fact {
    Invoked(Request),
    Returned(Option<Value>),
}

impl<R: Replica> Process for Service<R> {
    type Message = Message<R::Message>;
    /// The client begins its next operation.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Cx<'_, R>) -> Self {
        let script = Some(script(cx.setup).expect("the list was checked"))
            .filter(|all| !all.is_empty())
            .map(|all| all.into_iter().filter(|request| request.client == cx.me).collect());
        let replica = (cx.me >= CLIENTS).then(|| R::start(cx));
        let alive = replicas(cx.setup);
        let node = Self { replica, alive, begun: 0, open: None, replies: Vec::new(), script };
        if cx.me < CLIENTS && cx.now == Time::ZERO {
            node.wait(cx);
        }
        node
    }

    fn on_timer(&mut self, (): (), cx: &mut Cx<'_, R>) {
        if let Some(request) = self.open.take() {
            cx.say(format!("gives up its {request:?}"));
        }
        if !self.alive.is_empty()
            && let Some(request) = self.next_request(cx)
        {
            self.begun += 1;
            self.open = Some(request);
            self.replies = Vec::new();
            cx.report(Fact::Invoked(request));
            let to = R::contact(request, &self.alive, cx);
            cx.send(to, Message::<R::Message>::Request(request));
            cx.set((), PATIENCE);
        }
    }

    fn on_message(&mut self, from: Id, message: Self::Message, cx: &mut Cx<'_, R>) {
        match (message, &mut self.replica) {
            (Message::Request(request), Some(replica)) => replica.on_request(request, cx),
            (Message::Replica(message), Some(replica)) => replica.on_message(from, message, cx),
            (Message::Reply(number, value), None) if number == self.begun => {
                self.replies.push(value);
                let is_sure = self.replies.iter().filter(|reply| **reply == value).count()
                    >= R::replies_needed(cx.setup);
                if let Some(Request { key, write, .. }) = self.open.take_if(|_| is_sure) {
                    cx.say(format!(
                        "has {} {key} = {}",
                        if write.is_some() { "written" } else { "read" },
                        shown(write.or(value))
                    ));
                    cx.report(Fact::Returned(value));
                    self.wait(cx);
                }
            }
            (Message::Request(_) | Message::Reply(..) | Message::Replica(_), _) => {}
        }
    }

    fn on_down(&mut self, node: Id, cx: &mut Cx<'_, R>) {
        let is_for_good = !matches!(cx.setup.classic.model.failures, Failures::Recover(_));
        if let Some(index) = self.alive.iter().position(|alive| *alive == node && is_for_good) {
            self.alive.remove(index);
            self.replica.iter_mut().for_each(|replica| replica.on_change(&self.alive, cx));
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        match &self.replica {
            Some(replica) => replica.show(card),
            None => card.list("waits for", self.open.map(|request| format!("{request:?}"))),
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        with_progress(R::judge(&history(run), run), run)
    }
}

/// Adds to a finding whether every operation has returned. A store that promises that judges it
/// itself.
pub(super) fn with_progress<R: Replica>(finding: Finding, run: &Run<Service<R>>) -> Finding {
    let mut seen = finding?;
    let invoked = run.facts.iter().filter(|it| matches!(it.fact, Fact::Invoked(_))).count();
    let returned = run.facts.len() - invoked;
    if returned < invoked && !run.setup.classic.promises_progress {
        seen.text += &format!(
            "; no answer comes to {} of {}",
            invoked - returned,
            count(invoked, "operation")
        );
        seen.is_stuck = true;
    }
    Ok(seen)
}

/// What the clients have seen, with times in milliseconds.
pub(super) fn history<R: Replica>(run: &Run<Service<R>>) -> History {
    let mut operations = Vec::new();
    let mut open = BTreeMap::new();
    for Reported { at, by, fact } in &run.facts {
        let millis = (at.0 / 1_000) as f64 / 1e3;
        match fact {
            Fact::Invoked(Request { key, write, .. }) => {
                open.insert(by, operations.len());
                let process = run.name(*by);
                let key = key.to_string();
                let value = write.map(|it| it.to_string());
                operations.push(Operation {
                    process,
                    is_write: write.is_some(),
                    key,
                    value,
                    begin: millis,
                    end: f64::INFINITY,
                });
            }
            Fact::Returned(value) => {
                let operation = &mut operations[open[by]];
                operation.value = operation.value.take().or(value.map(|it| it.to_string()));
                operation.end = millis;
            }
        }
    }
    operations.retain(|operation| operation.is_write || operation.end.is_finite());
    History::new(operations)
}

pub(super) fn show_store(store: &Store, card: &mut Card<'_>) {
    card.list("store", store.iter().map(|(key, value)| format!("{key} = {value}")));
}

pub(super) fn shown(value: Option<Value>) -> String {
    value.map_or("nothing".into(), |value| value.to_string())
}

impl Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.write {
            Some(value) => write!(f, "write {} = {value}", self.key),
            None => write!(f, "read {}", self.key),
        }
    }
}

impl<M: Debug> Debug for Message<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request(request) => request.fmt(f),
            Self::Reply(_, value) => write!(f, "reply({})", shown(*value)),
            Self::Replica(message) => message.fmt(f),
        }
    }
}
