//! Cristian's reading of a remote clock ("Probabilistic Clock Synchronization", 1989).
//!
//! A client asks the server for the time, and measures the round trip. It cannot know how the round
//! trip was split between the two ways, so it adds half. If each way takes at least *min*, it is
//! wrong by at most half the round trip less *min*. A quick round trip therefore proves a good
//! reading, however slow others may be.

use super::readings::{self, Estimate, Reading, SERVER, SYNCHRONISATION, error_bound};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "cristian",
    source: "Cristian 1989",
    file: file!(),
    claim: "a clock that is set to the server's time plus half the round trip is off by at most \
            half the round trip less the least delay",
    run: simulate::<Node>,
    ..SYNCHRONISATION
};

struct Node {
    asked_at: Reading,
}

#[derive(Clone, Debug)]
enum Message {
    WhatTimeIsIt,
    ItIs(Reading),
}

impl Process for Node {
    type Message = Message;
    type Timer = ();
    type Fact = Estimate;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me != SERVER {
            cx.say(format!("asks; its clock shows {:?}", Reading::from(cx.now)));
            cx.send(SERVER, Message::WhatTimeIsIt);
        }
        Self { asked_at: cx.now.into() }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::WhatTimeIsIt => cx.send(from, Message::ItIs(cx.now.into())),
            Message::ItIs(Reading(time)) => {
                let round_trip = Reading::from(cx.now).0 - self.asked_at.0;
                let time = time + round_trip / 2.0;
                let bound = error_bound(round_trip);
                cx.say(format!(
                    "measures a round trip of {round_trip:.1} ms, and sets its clock to {time:.1} \
                     ± {bound:.1}"
                ));
                cx.report(Estimate { time, bound });
            }
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        readings::judge(run)
    }
}
