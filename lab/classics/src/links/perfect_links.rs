//! Perfect links from fair-loss links (Cachin, Guerraoui and Rodrigues, "Introduction to Reliable
//! and Secure Distributed Programming", 2011, section 2.4, algorithms 2.1 to 2.3).
//!
//! A fair-loss link delivers a message if it is sent often enough. So the sender resends each
//! message, and the receiver keeps a log of those that it has delivered and drops their copies.
//! The sender cannot tell a lost message from a lost acknowledgement, so copies cannot be avoided.
//! Nothing is said about order.
//!
//! The book's sender resends for ever. This one stops at an acknowledgement.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "perfect-links",
    source: "Cachin, Guerraoui and Rodrigues 2011, section 2.4",
    file: file!(),
    claim: "a sender that resends and a receiver that drops copies deliver each message exactly \
            once",
    safety: "no message is delivered twice, or without being sent",
    progress: "each message is delivered",
    model: Model { spared: 1, fault_window: ms(100), ..Model::HARSH },
    excluded: super::unfair,
    params: &[
        Param {
            name: "messages",
            about: "how many are sent, one every 20 ms; 4",
            values: Values::Numbers(1..=200),
        },
        Param {
            name: "lose",
            about: "what is lost, once for each time that it is named, such as data:2,ack:3",
            values: Values::List(List { is_fault: true, ..List::USUAL }),
        },
        Param {
            name: "timeout",
            about: "the milliseconds after which a message is sent again; 50",
            values: Values::Numbers(10..=1_000),
        },
    ],
    check: |setup| {
        let is_short = losses(setup)?.len() <= 20;
        setup.require("lose", is_short, || "at most 20 losses".into())
    },
    roles: &["sender", "receiver"],
    nodes: 2,
    sizes: 2..=2,
    moments: &["after-delivery"],
    shown: "--delay 8ms --partition receiver@after-delivery+20ms",
    broken: "--delay 8ms --crash receiver@after-delivery+20ms --wipe",
    broken_by: "the receiver forgets in a crash what it has delivered",
    costs: &[Cost {
        figure: "transmissions",
        formula: "m / (1 − p)², with a loss p of 20 % each way",
        theory: |messages| messages / (0.8 * 0.8),
        bound: Bound::About(0.02),
        axis: Axis::Param("messages"),
        values: &[10, 30, 100],
        options: "--loss 20%",
        seeds: 30,
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const SENDER: Id = 0;
const RECEIVER: Id = 1;
const INTERVAL: Duration = ms(20);

struct Node {
    /// The sender's messages that have left at least once.
    sent: BTreeSet<usize>,
    /// The receiver's log. It is on the disk.
    delivered: BTreeSet<usize>,
    /// The losses that the user has asked for, and that are still to come.
    losses: Vec<Message>,
}

#[derive(Clone, Debug, PartialEq)]
enum Message {
    Data(usize),
    Ack(usize),
}

enum Fact {
    Delivered(usize),
    Transmitted(usize),
}

impl Process for Node {
    type Message = Message;
    /// It is time to send the message with this number.
    type Timer = usize;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me == SENDER {
            cx.set(1, ms(0));
        }
        let losses = losses(cx.setup).expect("they were checked when they were set");
        Self { sent: BTreeSet::new(), delivered: cx.saved().unwrap_or_default(), losses }
    }

    /// Algorithm 2.1, "Retransmit Forever".
    fn on_timer(&mut self, number: usize, cx: &mut Context<'_, Self>) {
        if !self.sent.insert(number) {
            cx.say(format!("has no ack for message {number}, and sends it again"));
        } else if number < messages(cx.setup) {
            cx.set(number + 1, INTERVAL);
        }
        cx.report(Fact::Transmitted(number));
        self.transmit(RECEIVER, Message::Data(number), cx);
        cx.set(number, ms(cx.setup.number("timeout").unwrap_or(50) as u64));
    }

    fn on_message(&mut self, _: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            // Algorithm 2.2, "Eliminate Duplicates", with the disk of 2.3, "Log Delivered".
            Message::Data(number) => {
                if self.delivered.insert(number) {
                    cx.save(self.delivered.clone());
                    cx.say(format!("delivers message {number}"));
                    cx.report(Fact::Delivered(number));
                    cx.moment("after-delivery");
                } else {
                    cx.say(format!("finds message {number} in its log, and drops the copy"));
                }
                self.transmit(SENDER, Message::Ack(number), cx);
            }
            Message::Ack(number) => cx.cancel(number),
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me == SENDER {
            card.list("sent", &self.sent);
        } else {
            card.list("delivered", &self.delivered);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut sent = BTreeSet::new();
        let mut delivered = BTreeSet::new();
        for report in &run.facts {
            match report.fact {
                Fact::Transmitted(number) => _ = sent.insert(number),
                Fact::Delivered(number) => {
                    ensure(delivered.insert(number), || {
                        format!("message {number} is delivered twice (against PL2)")
                    })?;
                    ensure(sent.contains(&number), || {
                        format!("message {number} is delivered, but was never sent (against PL3)")
                    })?;
                }
            }
        }
        if let Some(number) = (1..=messages(&run.setup)).find(|it| !delivered.contains(it)) {
            return Ok(Seen::stuck(format!("message {number} is never delivered (against PL1)")));
        }
        let transmissions = run.facts.len() - delivered.len();
        let seen = if transmissions == sent.len() {
            Seen::idle("no message has had to be sent again")
        } else {
            Seen::new(format!(
                "{transmissions} transmissions of {}, and each is delivered once",
                count(sent.len(), "message")
            ))
        };
        Ok(seen.with("transmissions", transmissions as f64))
    }
}

impl Node {
    fn transmit(&mut self, to: Id, message: Message, cx: &mut Context<'_, Self>) {
        if let Some(place) = self.losses.iter().position(|lost| *lost == message) {
            self.losses.remove(place);
            cx.say(format!("sends {message:?}, which is lost").to_lowercase());
        } else {
            cx.send(to, message);
        }
    }
}

fn losses(setup: &Setup) -> Result<Vec<Message>, Mistake> {
    let last = messages(setup);
    setup.items("lose", |item| {
        let (kind, number) = item.split_once(':').unwrap_or_default();
        match (kind, number.parse().ok().filter(|number| (1..=last).contains(number))) {
            ("data", Some(number)) => Ok(Message::Data(number)),
            ("ack", Some(number)) => Ok(Message::Ack(number)),
            _ => Err(format!("data:NUMBER or ack:NUMBER, with a number from 1 to {last}")),
        }
    })
}

fn messages(setup: &Setup) -> usize {
    setup.number("messages").unwrap_or(4)
}
