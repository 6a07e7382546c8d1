//! The names by which the nodes of one network recognise each other.

use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use synod_ledger::Genesis;

/// What a peer must announce to be accepted by the nodes of a network.
#[derive(Clone, Debug)]
pub struct Handshake {
    /// The chain's name in protocols and topics.
    pub chain: String,
    /// The digest of the genesis, or on a private chain that of its file's place.
    pub genesis: String,
}

impl Handshake {
    /// The names for a genesis that was read from `path`.
    ///
    /// Private chains are copied, and created again from the same seed, and then have the same keys
    /// and addresses. There, only nodes that share a genesis file belong together. The nodes of
    /// other chains belong together if their genesis has the same instance.
    pub fn of(genesis: &Genesis, path: &Path) -> io::Result<Self> {
        let chain = genesis.chain_id().to_string();
        if genesis.is_private() {
            let path = path.canonicalize()?;
            let metadata = path.metadata()?;
            let place = (path.as_os_str().as_bytes(), metadata.dev(), metadata.ino());
            let place = synod_ledger::digest("play instance", &place).to_string();
            return Ok(Self { chain: format!("{chain}-{}", &place[..16]), genesis: place });
        }
        let digest = genesis.digest();
        Ok(match genesis.instance() {
            Some(instance) => Self {
                chain: format!("{chain}-{instance}"),
                genesis: synod_ledger::digest("chain instance", &(digest, instance)).to_string(),
            },
            None => Self { chain, genesis: digest.to_string() },
        })
    }
}
