//! Remote procedure calls (Birrell and Nelson, "Implementing Remote Procedure Calls", 1984,
//! section 3.2).
//!
//! Each client appends values to a list on the server, one call at a time. It repeats a call until
//! the result arrives, so the call is executed *at least once*. The server keeps each client's last
//! call number and result, and answers a repeated call from that table, so the call is executed
//! *at most once*. One entry is enough, because a new call shows that the last result has arrived.
//!
//! In the paper a crash ends the call with an exception, and the caller does not learn whether it
//! was executed. Here the table is on the disk with the list, so calls outlive a crash.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "rpc",
    source: "Birrell and Nelson 1984, section 3.2",
    file: file!(),
    claim: "retries execute a call at least once, and with stored results at most once",
    safety: "no call is executed twice, and each returns its own result",
    progress: "each call returns",
    model: Model { fault_window: ms(100), ..Model::HARSH },
    excluded: |setup| {
        let forgets = setup.is("results", "forgotten").then_some("a server that stores no results");
        let gives_up = setup.is("timeout", "0").then_some("clients that never retry");
        forgets.or(gives_up).or(super::unfair(setup))
    },
    params: &[
        Param {
            name: "values",
            about: "what each client appends, such as 7,4,9",
            values: Values::List(List::USUAL),
        },
        Param {
            name: "results",
            about: "stored, or forgotten: the server executes each call that arrives",
            values: Values::Words(&["stored", "forgotten"]),
        },
        Param {
            name: "timeout",
            about: "the milliseconds after which a call is repeated, or 0 for never; 50",
            values: Values::Numbers(0..=1_000),
        },
    ],
    check: |setup| {
        setup.require("values", listed(setup)?.len() <= 12, || "at most 12 values".into())
    },
    roles: &["server"],
    nodes: 2,
    sizes: 2..=20,
    moments: &["after-execution"],
    shown: "--partition p1@after-execution+20ms",
    broken: "--partition p1@after-execution+20ms --set results=forgotten",
    broken_by: "a result is lost and the server has not stored it, so the retry appends again",
    cure: "--set results=stored",
    costs: &[Cost {
        figure: "messages a call",
        formula: "2, as the result acknowledges the call",
        theory: |_| 2.0,
        values: &[2, 4, 8],
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const SERVER: Id = 0;

/// All of it is on the disk.
#[derive(Clone, Debug, Default)]
struct Node {
    list: Vec<usize>,
    /// The server's table: the number and the result of each client's last call.
    results: BTreeMap<Id, (usize, Vec<usize>)>,
    /// The number of a client's calls that have returned.
    returned: usize,
}

#[derive(Clone, Debug)]
enum Message {
    Append { call: usize, value: usize },
    Result { call: usize, list: Vec<usize> },
}

enum Fact {
    Executed { client: Id, call: usize },
    Retried,
    Returned { call: usize, list: Vec<usize> },
}

impl Process for Node {
    type Message = Message;
    /// The result is overdue.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let node: Self = cx.saved().unwrap_or_default();
        if cx.me != SERVER {
            node.call(cx);
        }
        node
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        cx.say(format!("has no result, and repeats call {}", self.returned + 1));
        cx.report(Fact::Retried);
        self.call(cx);
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Append { call, value } => self.on_append(from, call, value, cx),
            Message::Result { call, list } if call == self.returned + 1 => {
                self.returned = call;
                cx.save(self.clone());
                cx.cancel(());
                cx.report(Fact::Returned { call, list });
                self.call(cx);
            }
            Message::Result { .. } => {}
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me == SERVER {
            card.list("list", &self.list);
        } else {
            card.value("calls returned", self.returned);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut list = Vec::new();
        // The length of the list after each call.
        let mut executed = BTreeMap::new();
        let mut returned = BTreeSet::new();
        let mut retries = 0;
        let name = |client, call| format!("call {call} of {}", run.name(client));
        for Reported { by, fact, .. } in &run.facts {
            match *fact {
                Fact::Executed { client, call } => {
                    list.push(values(client, &run.setup)[call - 1]);
                    ensure(executed.insert((client, call), list.len()).is_none(), || {
                        format!("{} is executed twice: the list is {list:?}", name(client, call))
                    })?;
                }
                Fact::Retried => retries += 1,
                Fact::Returned { call, list: ref result } => {
                    let expected = executed.get(&(*by, call)).map(|length| &list[..*length]);
                    ensure(expected == Some(result), || {
                        format!("{} returns the wrong list {result:?}", name(*by, call))
                    })?;
                    returned.insert((*by, call));
                }
            }
        }
        for (client, _) in run.correct().filter(|(id, _)| *id != SERVER) {
            let mut calls = 1..=values(client, &run.setup).len();
            if let Some(call) = calls.find(|call| !returned.contains(&(client, *call))) {
                return Ok(Seen::stuck(format!("{} never returns", name(client, call))));
            }
        }
        let seen = if retries == 0 {
            Seen::idle(format!("no call has had to be repeated: the list is {list:?}"))
        } else {
            Seen::new(format!(
                "despite {}, each call is executed once: the list is {list:?}",
                count(retries, "repetition")
            ))
        };
        Ok(seen.with("messages a call", run.messages() as f64 / list.len() as f64))
    }
}

impl Node {
    /// Sends the first call that has not returned.
    fn call(&self, cx: &mut Context<'_, Self>) {
        let Some(&value) = values(cx.me, cx.setup).get(self.returned) else { return };
        cx.send(SERVER, Message::Append { call: self.returned + 1, value });
        let timeout = cx.setup.number("timeout").unwrap_or(50);
        if timeout > 0 {
            cx.set((), ms(timeout as u64));
        }
    }

    fn on_append(&mut self, client: Id, call: usize, value: usize, cx: &mut Context<'_, Self>) {
        match self.results.get(&client) {
            Some((last, _)) if call < *last => cx.say(format!("drops a late copy of call {call}")),
            Some((last, list)) if call == *last => {
                cx.say(format!("has executed call {call} before, and sends the stored result"));
                cx.send(client, Message::Result { call, list: list.clone() });
            }
            Some(_) | None => {
                self.list.push(value);
                if !cx.setup.is("results", "forgotten") {
                    self.results.insert(client, (call, self.list.clone()));
                }
                cx.save(self.clone());
                cx.say(format!("appends {value}: the list is {:?}", self.list));
                cx.report(Fact::Executed { client, call });
                cx.moment("after-execution");
                cx.send(client, Message::Result { call, list: self.list.clone() });
            }
        }
    }
}

/// What a client appends, in order.
fn values(client: Id, setup: &Setup) -> Vec<usize> {
    let listed = listed(setup).expect("they were checked when they were set");
    if listed.is_empty() { (1..=3).map(|call| 10 * client + call).collect() } else { listed }
}

fn listed(setup: &Setup) -> Result<Vec<usize>, Mistake> {
    setup.items("values", |item| list::number(item, 1_000_000))
}
