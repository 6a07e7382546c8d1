//! Tells a move in one sentence.

use std::fmt;

use synod_text::{capitalised, list};

use super::{Move, MoveKind};

/// One sentence, such as "Whenever p1 leads, p2 does not hear the `vote` messages of the others."
impl fmt::Display for Move {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}.", self.when(), self.what())
    }
}

impl Move {
    fn when(&self) -> String {
        let Self { round, rounds, .. } = *self;
        let span = |first: u64| match rounds {
            0 | 1 => first.to_string(),
            2 => format!("{first} and {}", first.saturating_add(1)),
            _ => format!("{first} to {}", first.saturating_add(rounds - 1)),
        };
        let repeated = |phrase: String| match round {
            0 | 1 => capitalised(&phrase),
            _ => format!("From round {round} on, {phrase}"),
        };
        match (self.leader, self.every) {
            (Some(leader), _) => repeated(match rounds {
                0 | 1 => format!("whenever p{leader} leads"),
                2 => format!("whenever p{leader} leads, and in the round after"),
                _ => format!("whenever p{leader} leads, and in the {} rounds after", rounds - 1),
            }),
            (None, Some(1)) if self.kind == MoveKind::Restart => repeated("in each round".into()),
            (None, Some(every)) if rounds >= every => repeated("all the time".into()),
            (None, Some(every)) => {
                let (first, second) = (span(round), span(round.saturating_add(every)));
                format!("In {rounds} of every {every} rounds ({first}, {second}, …)")
            }
            (None, None) if self.by_sender => {
                let noun = if rounds == 1 { "round" } else { "rounds" };
                format!("In the sender's {noun} {}", span(round))
            }
            (None, None) if rounds == 1 => format!("In round {round}"),
            (None, None) => format!("In rounds {}", span(round)),
        }
    }

    fn what(&self) -> String {
        let peers = nodes(&self.peers);
        let others = nodes(&self.others);
        let verb = |singular, plural| if self.peers.len() == 1 { singular } else { plural };
        let messages_of = |senders: &str| match self.messages.is_empty() {
            true => senders.to_owned(),
            false => {
                let kinds = list(
                    &Vec::from_iter(self.messages.iter().map(|kind| format!("`{kind}`"))),
                    "and",
                );
                format!("the {kinds} messages of {senders}")
            }
        };
        match self.kind {
            MoveKind::Crash => format!("{peers} {} down", verb("is", "are")),
            MoveKind::Deafen => {
                let senders = if self.others.is_empty() { "the others" } else { &others };
                format!("{peers} {} not hear {}", verb("does", "do"), messages_of(senders))
            }
            MoveKind::Delay => {
                let to = if self.others.is_empty() { others } else { format!(" to {others}") };
                let late = match self.delay.unwrap_or_default().nanos() as f64 {
                    nanos if nanos < 1e9 => format!("{} ms", nanos / 1e6),
                    nanos => format!("{} s", nanos / 1e9),
                };
                format!("the messages of {peers}{to} arrive {late} late")
            }
            MoveKind::Lie => {
                let to = if self.others.is_empty() { "the others" } else { &others };
                let messages = match self.messages.is_empty() {
                    true => "each message".to_owned(),
                    false => format!("each `{}`", self.messages.join("` or `")),
                };
                let falsehood = self.falsehood();
                format!("{peers} {} to {to}: in {messages}, {falsehood}", verb("lies", "lie"))
            }
            MoveKind::Misbehave => {
                let name = self.behaviour.as_deref().unwrap_or_default();
                format!("{peers} {} as the adversary `{name}`", verb("acts", "act"))
            }
            MoveKind::Mute => match self.others.len() {
                0 => format!("nobody hears {}", messages_of(&peers)),
                1 => format!("{others} does not hear {}", messages_of(&peers)),
                _ => format!("{others} do not hear {}", messages_of(&peers)),
            },
            MoveKind::Restart => {
                format!("{peers} {} at once", verb("crashes and restarts", "crash and restart"))
            }
            MoveKind::Split => format!("{peers} {} cut off from the others", verb("is", "are")),
        }
    }
}

fn nodes(numbers: &[u32]) -> String {
    list(&Vec::from_iter(numbers.iter().map(|number| format!("p{number}"))), "and")
}
