//! [`Packet`]: carries the messages and records of all classics through the simulator.

use std::any::Any;
use std::fmt::{self, Debug};
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use synod_machine::Wire;

/// A message or record of any process. Classics count messages and not bytes, so it has no
/// encoding.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Packet {
    /// `None` only after decoding, which the simulator does not do for classics.
    #[serde(skip)]
    value: Option<Rc<dyn Value>>,
}

trait Value: Any + Debug {}

impl<T: Any + Debug> Value for T {}

impl Packet {
    pub(crate) fn new(value: impl Any + Debug) -> Self {
        Self { value: Some(Rc::new(value)) }
    }

    /// A copy of the value.
    pub(crate) fn open<T: Any + Clone>(&self) -> T {
        let value = self.value.as_deref().and_then(|value| (value as &dyn Any).downcast_ref());
        value.cloned().expect("a process reads the type that it writes")
    }
}

impl Debug for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            Some(value) => value.fmt(f),
            None => Ok(()),
        }
    }
}

impl Wire for Packet {
    const BYTES_MAX: usize = 0;

    fn kind(&self) -> &'static str {
        "message"
    }
}
