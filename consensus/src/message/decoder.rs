//! What messages know of the plugin engines. [`register`](crate::engine::register) fills these
//! tables beside that of the engines.

use alloc::boxed::Box;
use alloc::string::String;

use synod_ledger::{Payload, Tx};
use synod_machine::registry::{Registry, Tag};

use super::PluginMessage;
use super::plugin::UNNAMED_KIND;

/// Looks into the messages of one plugin engine.
pub(crate) struct Decoder {
    /// The kinds of its messages, by the first byte of their encoding.
    pub(crate) kinds: &'static [&'static str],
    /// The kind of an encoded message, if it is none of those.
    pub(crate) kind: Box<KindOf>,
    pub(crate) describe: fn(&PluginMessage) -> Option<String>,
    pub(crate) payload: fn(&PluginMessage) -> Option<Payload>,
    pub(crate) transactions: fn(&PluginMessage) -> Option<&[Tx]>,
}

type KindOf = dyn Fn(&[u8]) -> Option<&'static str> + Send + Sync;

pub(crate) static DECODERS: Registry<Decoder> = Registry::new();
/// Those of the engines that give way to others.
pub(crate) static FALLBACK_DECODERS: Registry<Decoder> = Registry::new();

impl Decoder {
    pub(crate) fn of(tag: Tag) -> Option<&'static Self> {
        DECODERS.tagged(tag).or_else(|| FALLBACK_DECODERS.tagged(tag))
    }

    /// Whether a variant of the engine's message has this kind, or a variant within one.
    pub(crate) fn has_kind(&self, kind: &str) -> bool {
        let within = |outer| (0..=u8::MAX).map_while(move |inner| (self.kind)(&[outer, inner]));
        let mut nested = (0..=u8::MAX).take(self.kinds.len()).flat_map(within);
        kind == UNNAMED_KIND || self.kinds.contains(&kind) || nested.any(|it| it == kind)
    }
}
