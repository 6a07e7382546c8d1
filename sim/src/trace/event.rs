//! The events of a trace.

use std::fmt;
use std::sync::Arc;

use synod_machine::{PeerId, Time};

/// An event at one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TraceEvent {
    /// The event's number. All events since the trace began are numbered, recorded or not.
    pub step: u64,
    /// The virtual time, whatever the node's own clock showed.
    pub at: Time,
    /// The node.
    pub peer: PeerId,
    /// The node's Lamport clock after the event. It also counts events that were not recorded.
    pub lamport: u64,
    /// The number of the event that caused this one: for a received message, the event of sending
    /// it, and for a sent message, the step that sent it. The cause may not be recorded itself.
    pub cause: Option<u64>,
    /// The vector clock: for each traced node, the number of its recorded events that happened
    /// before this one. The component of the event's own node also counts the event itself. The
    /// order is that of [`TraceRecorder::traced`](super::TraceRecorder::traced).
    pub vector: Arc<[u32]>,
    /// The kind of event, with its details.
    pub what: TraceEventKind,
    /// The kind of the message, or the name of the timer or command. `Part.Name` if the protocol is
    /// made of parts. All other events are named `start`, `crash`, `up` or `down`.
    pub name: String,
    /// The message, timer or command as text, cut to [`TEXT_MAX`] characters.
    pub text: String,
}

/// The kind of a [`TraceEvent`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceEventKind {
    /// The node handled a command from its host.
    Command,
    /// The node crashed.
    Crash,
    /// The connection to another node closed.
    Down(PeerId),
    /// A message was lost.
    ///
    /// The loss is recorded at the sender or at the receiver, depending on where it happened. It is
    /// never the cause of another event, because neither of them learns of it.
    Lost {
        /// The sender.
        from: PeerId,
        /// The receiver.
        to: PeerId,
        /// The encoded length, in bytes.
        bytes: u32,
        /// What the message was lost to, that is, why it was lost.
        to_what: LossCause,
    },
    /// The node received a message.
    Message {
        /// The sender.
        from: PeerId,
        /// The encoded length, in bytes.
        bytes: u32,
        /// When the message was sent. `None` if that was before the trace began.
        sent: Option<Time>,
    },
    /// The node sent a message.
    Sent {
        /// The number of receivers.
        receivers: u32,
        /// The encoded length, in bytes.
        bytes: u32,
    },
    /// The node started.
    Start,
    /// A timer fired.
    Timer,
    /// A connection to another node opened.
    Up(PeerId),
}

/// Why a message was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossCause {
    /// There was no connection, or the message was sent over an earlier connection.
    Closed,
    /// A cut separated sender and receiver.
    Cut,
    /// The receiver was down, or has restarted since the message was sent.
    Down,
    /// The link lost it by chance.
    Link,
    /// The receiver omitted to receive it, which is a simulated fault.
    OmitReceived,
    /// The sender omitted to send it, which is a simulated fault.
    OmitSent,
    /// There is no node with the receiver's number.
    Unknown,
}

/// The maximum length of [`TraceEvent::text`], in characters.
pub const TEXT_MAX: usize = 200;

impl fmt::Display for LossCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Closed => "no connection",
            Self::Cut => "network cut",
            Self::Down => "receiver is down",
            Self::Link => "link loss",
            Self::OmitReceived => "omitted by receiver",
            Self::OmitSent => "omitted by sender",
            Self::Unknown => "no such peer",
        })
    }
}

impl TraceEvent {
    /// A short description of the event, without its node and time. `names` returns the name of a
    /// node.
    pub fn title(&self, names: impl Fn(PeerId) -> String) -> String {
        let name = &self.name;
        match self.what {
            TraceEventKind::Command => format!("command {name}"),
            TraceEventKind::Crash => "crash".to_owned(),
            TraceEventKind::Down(other) => format!("{} is down", names(other)),
            TraceEventKind::Lost { from, to, to_what, .. } => {
                format!("lost {name} from {} to {}: {to_what}", names(from), names(to))
            }
            TraceEventKind::Message { from, .. } => format!("receive {name} from {}", names(from)),
            TraceEventKind::Sent { receivers: 1, .. } => format!("send {name} to 1 peer"),
            TraceEventKind::Sent { receivers, .. } => format!("send {name} to {receivers} peers"),
            TraceEventKind::Start => "start".to_owned(),
            TraceEventKind::Timer => format!("timer {name}"),
            TraceEventKind::Up(other) => format!("{} is up", names(other)),
        }
    }
}
