//! The messages of plugin engines, as the rest of the program carries them.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::{self, Debug};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use spin::Once;
use synod_ledger::{Payload, Tx};
use synod_machine::registry::Tag;
use synod_machine::{Reject, wire};

use super::decoder::Decoder;
use super::signal::Signal;

/// The tag of the replicas' own messages. No engine may have it.
pub(crate) const SIGNAL_TAG: Tag = [0, 0];

/// The kind of a message that is no enum, or whose engine the program does not know.
pub(super) const UNNAMED_KIND: &str = "engine";

/// The encoded message of a plugin engine. A clone only increments a reference count.
#[derive(Clone, Serialize, Deserialize)]
pub struct PluginMessage(Arc<Content>);

#[derive(Serialize, Deserialize)]
struct Content {
    tag: Tag,
    #[serde(with = "serde_bytes")]
    bytes: Vec<u8>,
    /// The message itself, in the process that made it or has looked for its transactions.
    /// Simulated receivers share its blocks, and so their verdicts.
    #[serde(skip)]
    value: Once<Box<dyn Value>>,
    /// Counters and traces ask for it several times for each receiver.
    #[serde(skip)]
    kind: Once<&'static str>,
    /// Known only in simulations that weigh messages.
    #[serde(skip)]
    payload: Once<Payload>,
}

trait Value: Any + Debug + Send + Sync {}

impl<T: Any + Debug + Send + Sync> Value for T {}

impl PluginMessage {
    pub(crate) fn new(tag: Tag, message: impl Serialize + Any + Debug + Send + Sync) -> Self {
        Self(Arc::new(Content {
            tag,
            bytes: wire::encode(&message),
            value: Once::initialized(Box::new(message)),
            kind: Once::new(),
            payload: Once::new(),
        }))
    }

    pub(crate) fn of_signal(signal: Signal) -> Self {
        Self::new(SIGNAL_TAG, signal)
    }

    pub(crate) fn is_signal(&self) -> bool {
        self.0.tag == SIGNAL_TAG
    }

    pub(crate) fn signal(&self) -> Result<Signal, Reject> {
        self.decode(SIGNAL_TAG)
    }

    /// The message, if it has this tag.
    pub(crate) fn decode<M>(&self, tag: Tag) -> Result<M, Reject>
    where
        M: Serialize + DeserializeOwned + Clone + Any,
    {
        let value = self.0.value.get().map(Box::as_ref);
        let shared = value.and_then(|value| (value as &dyn Any).downcast_ref::<M>());
        match shared {
            _ if self.0.tag != tag => Err(Reject::Unsolicited),
            Some(message) => Ok(message.clone()),
            None => wire::decode_value(&self.0.bytes).map_err(|_| Reject::Malformed),
        }
    }

    /// Decodes the message and keeps it, so that its transactions keep their verdicts.
    pub(crate) fn decode_once<M>(&self) -> Option<&M>
    where
        M: Serialize + DeserializeOwned + Any + Debug + Send + Sync,
    {
        let decode = || wire::decode_value::<M>(&self.0.bytes).map(|it| Box::new(it) as _);
        let value: &dyn Value = self.0.value.try_call_once(decode).ok()?.as_ref();
        (value as &dyn Any).downcast_ref()
    }

    /// See [`Engine::transactions_in`](crate::engine::Engine::transactions_in).
    pub(crate) fn transactions(&self) -> &[Tx] {
        Decoder::of(self.0.tag).and_then(|decoder| (decoder.transactions)(self)).unwrap_or_default()
    }

    pub(crate) fn tag(&self) -> Tag {
        self.0.tag
    }

    pub(crate) fn len(&self) -> usize {
        self.0.bytes.len()
    }

    /// The name of the message's variant, or `engine` if the program does not know it.
    pub fn kind(&self) -> &'static str {
        self.0.kind.call_once(|| self.find_kind())
    }

    fn find_kind(&self) -> &'static str {
        if let Ok(signal) = self.signal() {
            return signal.kind();
        }
        let kind = Decoder::of(self.0.tag).and_then(|decoder| {
            let variant = || decoder.kinds.get(usize::from(*self.0.bytes.first()?)).copied();
            (decoder.kind)(&self.0.bytes).or_else(variant)
        });
        kind.unwrap_or(UNNAMED_KIND)
    }

    /// The transactions and certificates in the message.
    pub(crate) fn payload(&self) -> Payload {
        *self.0.payload.call_once(|| {
            let of_engine = || (Decoder::of(self.0.tag)?.payload)(self);
            let of_signal = self.signal().ok().map(|signal| signal.payload());
            of_signal.or_else(of_engine).unwrap_or_default()
        })
    }

    /// See [`Engine::describe_message`](crate::engine::Engine::describe_message).
    pub(crate) fn describe(&self) -> Option<String> {
        (Decoder::of(self.0.tag)?.describe)(self)
    }
}

impl PartialEq for PluginMessage {
    fn eq(&self, other: &Self) -> bool {
        (self.0.tag, &self.0.bytes) == (other.0.tag, &other.0.bytes)
    }
}

impl Debug for PluginMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.value.get() {
            Some(value) => value.fmt(f),
            None => write!(f, "{} of {} bytes", self.kind(), self.len()),
        }
    }
}
