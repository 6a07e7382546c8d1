//! The messages of added engines, as the rest of the program carries them.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::{self, Debug};

use serde::{Deserialize, Serialize};
use synod_machine::registry::Tag;
use synod_machine::{Reject, wire};

use super::Addable;
use super::registry::ENGINES;

/// The encoded message of an added engine. A clone only increments a reference count.
#[derive(Clone, Serialize, Deserialize)]
pub struct OtherMessage(Arc<Content>);

#[derive(Serialize, Deserialize)]
struct Content {
    tag: Tag,
    #[serde(with = "serde_bytes")]
    bytes: Vec<u8>,
    /// The message itself, in the process that made it. Simulated receivers share its blocks, and
    /// so their verdicts.
    #[serde(skip)]
    value: Option<Box<dyn Value>>,
}

trait Value: Any + Debug + Send + Sync {}

impl<T: Any + Debug + Send + Sync> Value for T {}

impl OtherMessage {
    pub(super) fn new<E: Addable>(tag: Tag, message: E::Message) -> Self {
        Self(Arc::new(Content {
            tag,
            bytes: wire::encode(&message),
            value: Some(Box::new(message)),
        }))
    }

    /// The message, if it is one of the engine `E`, which has this tag.
    pub(super) fn decode<E: Addable>(&self, tag: Tag) -> Result<E::Message, Reject> {
        let shared = self
            .0
            .value
            .as_deref()
            .and_then(|value| (value as &dyn Any).downcast_ref::<E::Message>());
        match shared {
            _ if self.0.tag != tag => Err(Reject::Unsolicited),
            Some(message) => Ok(message.clone()),
            None => wire::decode_value(&self.0.bytes).map_err(|_| Reject::Malformed),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.bytes.len()
    }

    /// The name of the message's variant, or `engine` if the program does not know it.
    pub fn kind(&self) -> &'static str {
        let engine = ENGINES.tagged(self.0.tag);
        let kind = engine
            .zip(self.0.bytes.first())
            .and_then(|(engine, first)| engine.kinds.get(usize::from(*first)));
        kind.unwrap_or(&"engine")
    }
}

impl PartialEq for OtherMessage {
    fn eq(&self, other: &Self) -> bool {
        (self.0.tag, &self.0.bytes) == (other.0.tag, &other.0.bytes)
    }
}

impl Debug for OtherMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0.value {
            Some(value) => value.fmt(f),
            None => write!(f, "{} of {} bytes", self.kind(), self.len()),
        }
    }
}
