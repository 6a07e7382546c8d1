//! How the messages of a node share its bandwidth.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ModelError;

/// How messages share uplinks and downlinks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
#[non_exhaustive]
pub enum Transport {
    /// Each uplink and downlink carries one message at a time, and there are no windows.
    Queue {},
    /// Connections share each uplink and downlink equally, and each has a window.
    Tcp(Tcp),
}

impl Default for Transport {
    /// The transport of links with a bandwidth: `tcp`, which agrees with Linux.
    fn default() -> Self {
        Self::Tcp(Tcp::default())
    }
}

/// Connections that behave like those of TCP. Only the fault `loss` loses their packets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
#[non_exhaustive]
pub struct Tcp {
    /// The most bytes that a connection sends in a round trip. The window begins at 14,600 bytes,
    /// and doubles when it is used up.
    pub window_max: u64,
    /// Whether the window halves for each idle period of a round trip and 200 ms.
    pub restart_after_idle: bool,
    /// Whether the last, partly filled packet of a message waits until the previous such packet is
    /// acknowledged (Nagle's algorithm).
    pub nagle: bool,
    /// Groups of kinds of messages, such as `[["batch"], ["vote", "timeout"]]`. Each group has a
    /// connection of its own between two nodes, and all other kinds share one. `synod sim run`
    /// lists the kinds.
    pub lanes: Vec<Vec<String>>,
}

impl Default for Tcp {
    fn default() -> Self {
        Self {
            // Half of the greatest receive buffer that Linux has long had by default, 6 MB.
            window_max: 3_000_000,
            // Linux's `tcp_slow_start_after_idle`.
            restart_after_idle: true,
            // libp2p sets `TCP_NODELAY`.
            nagle: false,
            lanes: Vec::new(),
        }
    }
}

impl Tcp {
    /// The payload of a full packet, in bytes.
    pub(crate) const SEGMENT_BYTES: u64 = 1_460;

    pub(super) fn check(&self) -> Result<(), ModelError> {
        if !(Self::SEGMENT_BYTES..=WINDOW_BYTES_MAX).contains(&self.window_max) {
            let expected = format!("{} to {WINDOW_BYTES_MAX} bytes", Self::SEGMENT_BYTES);
            return Err(ModelError::value("window-max", expected, self.window_max));
        }
        if self.lanes.len() > LANES_MAX {
            let expected = format!("at most {LANES_MAX} groups");
            return Err(ModelError::value("lanes", expected, self.lanes.len()));
        }
        if self.lanes.iter().any(Vec::is_empty) {
            return Err(ModelError::value("lanes", "a kind of messages in each group", "`[]`"));
        }
        let mut seen = BTreeSet::new();
        match self.lanes.iter().flatten().find(|kind| !seen.insert(*kind)) {
            Some(kind) => {
                Err(ModelError::value("lanes", "each kind once", format!("{kind:?} twice")))
            }
            None => Ok(()),
        }
    }

    /// The lane of a kind of messages; 0 if no group has it.
    pub(crate) fn lane(&self, kind: &str) -> u8 {
        let group = self.lanes.iter().position(|group| group.iter().any(|it| it == kind));
        group.map_or(0, |index| index as u8 + 1)
    }
}

/// The greatest window that TCP can announce (RFC 7323, section 2.3).
const WINDOW_BYTES_MAX: u64 = 1 << 30;
/// More than any protocol has kinds of messages.
const LANES_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_and_lanes_are_checked() {
        let check = |text: &str| {
            let tcp: Tcp = toml::from_str(text).expect("the fields exist");
            tcp.check().map_err(|error| error.to_string())
        };
        let lanes = |count| {
            format!("lanes = {:?}", Vec::from_iter((0..count).map(|lane: u32| [lane.to_string()])))
        };
        for valid in ["", "window-max = 1460", "window-max = 1073741824", &lanes(64)] {
            assert_eq!(check(valid), Ok(()));
        }
        for (invalid, reason) in [
            ("window-max = 1459", "1460 to 1073741824 bytes"),
            ("window-max = 1073741825", "1460 to 1073741824 bytes"),
            (&lanes(65), "at most 64 groups"),
            ("lanes = [[]]", "a kind of messages in each group"),
            ("lanes = [['vote'], ['batch', 'vote']]", "\"vote\" twice"),
        ] {
            assert!(check(invalid).is_err_and(|error| error.contains(reason)), "{invalid}");
        }
    }
}
