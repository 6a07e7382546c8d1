//! NTP's offset and delay from four times (Mills, "Internet Time Synchronization: the Network Time
//! Protocol", 1991; RFC 5905, sections 8 and 10).
//!
//! The client sends at T1, the server receives at T2 and answers at T3, and the client receives at
//! T4. The delay δ = (T4 − T1) − (T3 − T2) leaves out how long the server has taken. The offset
//! θ = ((T2 − T1) + (T3 − T4)) / 2 is exact if both ways take equally long, and wrong by at most
//! δ / 2 in any case. So of several samples, the client takes the one with the least delay.

use super::readings::{self, Estimate, Reading, SERVER, SYNCHRONISATION};
use crate::model::DRIFT_MAX;
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "ntp",
    source: "Mills 1991; RFC 5905, section 8",
    file: file!(),
    claim: "the true offset is within half the delay of the measured one, plus the drift since, \
            however long the server takes",
    nodes: 2,
    run: simulate::<Node>,
    ..SYNCHRONISATION
};

const SAMPLES: usize = 4;

#[derive(Default)]
struct Node {
    /// The server's open requests, by client: T1 and T2.
    requests: BTreeMap<Id, (Reading, Reading)>,
    /// A client's samples: δ, θ and T1.
    samples: Vec<[f64; 3]>,
}

#[derive(Clone, Debug)]
enum Message {
    Request { t1: Reading },
    Response { t1: Reading, t2: Reading, t3: Reading },
}

impl Process for Node {
    type Message = Message;
    /// The server answers this client.
    type Timer = Id;
    type Fact = Estimate;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me != SERVER {
            cx.send(SERVER, Message::Request { t1: cx.now.into() });
        }
        Self::default()
    }

    fn on_timer(&mut self, client: Id, cx: &mut Context<'_, Self>) {
        let (t1, t2) = self.requests[&client];
        cx.send(client, Message::Response { t1, t2, t3: cx.now.into() });
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Request { t1 } => {
                self.requests.insert(from, (t1, cx.now.into()));
                cx.set_within(from, ms(0), ms(50));
            }
            Message::Response { t1: Reading(t1), t2: Reading(t2), t3: Reading(t3) } => {
                let Reading(t4) = cx.now.into();
                let delay = (t4 - t1) - (t3 - t2);
                let offset = ((t2 - t1) + (t3 - t4)) / 2.0;
                cx.say(format!("has t4 {t4:.1}: delay {delay:.1} ms, offset {offset:.1} ms"));
                self.samples.push([delay, offset, t1]);
                if self.samples.len() < SAMPLES {
                    return cx.send(SERVER, Message::Request { t1: cx.now.into() });
                }
                // Section 10: the clock filter.
                let [delay, offset, since] = *self
                    .samples
                    .iter()
                    .min_by(|a, b| a[0].total_cmp(&b[0]))
                    .expect("it has samples");
                let bound = delay / 2.0 + DRIFT_MAX * (t4 - since);
                cx.say(format!(
                    "takes the sample of least delay, and moves its clock by {offset:.1} ± \
                     {bound:.1} ms"
                ));
                cx.report(Estimate { time: t4 + offset, bound });
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me != SERVER {
            card.value("samples", self.samples.len());
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        readings::judge(run)
    }
}
