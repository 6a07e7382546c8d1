//! The era in the handshake. Nodes of different eras run different engines, and refuse each other.

use std::cmp::Ordering;

use synod_ledger::Genesis;

/// The era that a node announces. The default is the first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EraTag {
    pub(super) number: u32,
    /// The era's digest in hexadecimal. Empty for the first, which has that of the genesis.
    pub(super) digest: String,
}

impl Default for EraTag {
    fn default() -> Self {
        Self { number: 1, digest: String::new() }
    }
}

impl EraTag {
    /// The current era of a chain.
    pub fn of(genesis: &Genesis) -> Self {
        match genesis.era() {
            Some(era) => Self { number: era.number(), digest: era.digest().to_string() },
            None => Self::default(),
        }
    }

    /// The end of the identify version. Releases without eras take it for a part of the version of
    /// the messages, so they accept the first era and refuse all others.
    pub(super) fn suffix(&self) -> String {
        match self.number {
            1 => String::new(),
            number => format!("{MARK}{number}/{}", self.digest),
        }
    }

    /// Splits the [suffix](Self::suffix) off an identify version.
    pub(super) fn split(version: &str) -> (&str, Self) {
        let parse = || {
            let (rest, suffix) = version.split_once(MARK)?;
            let (number, digest) = suffix.split_once('/')?;
            Some((rest, Self { number: number.parse().ok()?, digest: digest.to_owned() }))
        };
        parse().unwrap_or((version, Self::default()))
    }

    /// Why this node refuses one of another era, which has the number `theirs`.
    pub(super) fn refusal(&self, theirs: u32) -> String {
        let ours = self.number;
        match theirs.cmp(&ours) {
            Ordering::Equal => format!(
                "it is in another era {ours} than this node, so one of the two needs a new \
                 invitation"
            ),
            Ordering::Greater => format!(
                "it has switched to era {theirs}, but this node is in era {ours} and needs a new \
                 invitation: ask the network's owner for one, and run `synod join` with it"
            ),
            Ordering::Less => format!(
                "it is still in era {theirs}, but this node in era {ours}; it needs a new \
                 invitation, which `synod invite` makes"
            ),
        }
    }
}

const MARK: &str = "/era";
