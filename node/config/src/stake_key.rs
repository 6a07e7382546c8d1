//! The key of a wallet with whose stake a node mints, in the node's data folder.
//!
//! The file is named after its address, and counts only while `[mining]` has that address. So one
//! write of the configuration changes both.

use std::path::Path;
use std::{fs, io};

use synod_ledger::{Address, Height, SecretKey};
use synod_machine::Bytes;

/// The name of the file with the key of `address`.
pub fn file_name(address: &Address) -> String {
    format!("{PREFIX}{address}{SUFFIX}")
}

/// Whether a file with this name has such a key.
pub fn is_file_name(name: &str) -> bool {
    name.starts_with(PREFIX) && name.ends_with(SUFFIX)
}

/// The content of the file. It is not encrypted, because a node starts unattended.
pub fn encode(key: &SecretKey) -> String {
    format!("{}\n", Bytes(*key.to_bytes()))
}

/// Reads the key of `address` from the folder `data`, or returns `None` if there is no file.
pub fn read(data: &Path, address: &Address) -> io::Result<Option<SecretKey>> {
    let text = match fs::read_to_string(data.join(file_name(address))) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text?,
    };
    match text.trim().parse().map(|Bytes(bytes)| SecretKey::from_bytes(bytes)) {
        Ok(key) if key.address() == *address => Ok(Some(key)),
        Ok(_) | Err(_) => {
            Err(io::Error::new(io::ErrorKind::InvalidData, "it is not the key of its address"))
        }
    }
}

/// The file with the height that a chain had when the node got its key. Another node may have
/// signed with that key up to there.
pub const HEIGHT_FILE: &str = "stake.height";

/// The content of [`HEIGHT_FILE`].
pub fn encode_height(chain_id: &str, height: Height) -> String {
    format!("{chain_id} {}\n", height.0)
}

/// Reads [`HEIGHT_FILE`] from the folder `data`, if it is there and intact. If it names another
/// chain, the network was reset, and the node has had the key since the genesis.
pub fn read_height(data: &Path, chain_id: &str) -> Option<Height> {
    let text = fs::read_to_string(data.join(HEIGHT_FILE)).ok()?;
    let (chain, height) = text.trim().split_once(' ')?;
    if chain == chain_id { height.parse().ok().map(Height) } else { Some(Height::GENESIS) }
}

const PREFIX: &str = "stake-";
const SUFFIX: &str = ".key";
