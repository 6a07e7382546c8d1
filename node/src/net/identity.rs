//! The node's key file: 32 secret bytes, which are the node's key both in libp2p and in the ledger.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use libp2p::PeerId;
use libp2p::identity::{KeyType, Keypair, PublicKey, ed25519};
use synod_files::{Durability, PRIVATE_MODE, folder_of};

/// A node's secret key.
#[derive(Clone)]
pub struct Identity {
    secret: [u8; 32],
}

/// Why the node's key cannot be loaded or created.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The file cannot be read or written.
    #[error("cannot use the key file {}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The file does not contain a key.
    #[error("the key file {} has {got} bytes; expected 32", path.display())]
    Length {
        /// The file.
        path: PathBuf,
        /// Its size in bytes. 33 stands for all larger sizes, too.
        got: usize,
    },
    /// Other users can read the file.
    #[error(
        "the key file {} can be read by other users (mode {mode:o}); run `chmod 600` on it",
        path.display()
    )]
    Mode {
        /// The file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The system's random generator failed.
    #[error("cannot generate a key: {0}")]
    Random(String),
}

impl Identity {
    /// The name of the key file in a node's data folder.
    pub const FILE: &str = "identity.key";

    /// Loads the key from the file. If there is no file, creates a key, and a file that only its
    /// owner can read.
    pub fn load_or_create(path: &Path) -> Result<Self, IdentityError> {
        match File::open(path) {
            Ok(file) => Self::read(path, file),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Self::create(path),
            Err(source) => Err(IdentityError::File { path: path.into(), source }),
        }
    }

    /// Whether the key in this file has never been used. A marker file beside it says so until
    /// [`use_up`](Self::use_up) is called.
    pub fn is_unused(path: &Path) -> bool {
        marker_of(path).exists()
    }

    /// Marks the key as used by removing the marker file. Must be called before the key signs
    /// anything.
    ///
    /// A key without a marker file must have a store. If there is none, it was lost, and the peer
    /// may have signed messages that it no longer knows.
    pub fn use_up(path: &Path) -> io::Result<()> {
        match fs::remove_file(marker_of(path)) {
            Ok(()) => synod_files::sync(folder_of(path)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// The identity of this secret key.
    pub const fn from_secret(secret: [u8; 32]) -> Self {
        Self { secret }
    }

    /// The secret key's bytes, for the ledger.
    pub const fn secret(&self) -> &[u8; 32] {
        &self.secret
    }

    /// The key as a libp2p key pair.
    pub fn keypair(&self) -> Keypair {
        Keypair::ed25519_from_bytes(self.secret).expect("any 32 bytes are an ed25519 secret key")
    }

    /// The peer id of this key.
    pub fn peer(&self) -> PeerId {
        self.keypair().public().to_peer_id()
    }

    fn read(path: &Path, file: File) -> Result<Self, IdentityError> {
        let failed = |source| IdentityError::File { path: path.into(), source };
        let mode = file.metadata().map_err(failed)?.permissions().mode() & 0o777;
        if mode & 0o077 != 0 {
            return Err(IdentityError::Mode { path: path.into(), mode });
        }
        let mut bytes = Vec::new();
        // One byte more than a key, to notice longer files.
        file.take(33).read_to_end(&mut bytes).map_err(failed)?;
        let got = bytes.len();
        let secret =
            bytes.try_into().map_err(|_| IdentityError::Length { path: path.into(), got })?;
        Ok(Self { secret })
    }

    fn create(path: &Path) -> Result<Self, IdentityError> {
        let mut secret = [0; 32];
        getrandom::fill(&mut secret).map_err(|error| IdentityError::Random(error.to_string()))?;
        Self::store_new(path, secret)
    }

    /// Writes the file of a new key, and the marker file. A crash leaves either a complete key file
    /// or none.
    pub fn store_new(path: &Path, secret: [u8; 32]) -> Result<Self, IdentityError> {
        let written = write_private_file(
            &marker_of(path),
            b"The key beside this file has signed nothing yet.\n",
        );
        written
            .and_then(|()| write_private_file(path, &secret))
            .map_err(|source| IdentityError::File { path: path.into(), source })?;
        Ok(Self { secret })
    }
}

/// The marker file of an unused key.
fn marker_of(path: &Path) -> PathBuf {
    path.with_extension("unused")
}

/// Writes a file that only its owner can read, and that git ignores. It is written under a
/// temporary name and renamed, so that a crash leaves the complete file or none.
pub(crate) fn write_private_file(path: &Path, content: &[u8]) -> io::Result<()> {
    synod_files::create_secret_folder(folder_of(path))?;
    synod_files::hide_from_git(path)?;
    synod_files::write(path, content, PRIVATE_MODE, Durability::FileAndFolder)
}

/// The ed25519 public key in a peer id, or `None` if it contains no such key.
pub fn public_key_of(peer: &PeerId) -> Option<[u8; 32]> {
    // The id of a short key contains the key itself: its multihash has the code 0, "identity"
    // (libp2p specs, peer-ids).
    let multihash = peer.as_ref();
    if multihash.code() != 0 {
        return None;
    }
    let key = PublicKey::try_decode_protobuf(multihash.digest()).ok()?;
    if key.key_type() != KeyType::Ed25519 {
        return None;
    }
    key.try_into_ed25519().ok().map(|key| key.to_bytes())
}

/// The peer id of an ed25519 public key, or `None` if the bytes are not a valid key.
pub fn peer_of(public_key: &[u8; 32]) -> Option<PeerId> {
    let key = ed25519::PublicKey::try_from_bytes(public_key).ok()?;
    Some(PublicKey::from(key).to_peer_id())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_created_once_and_then_loaded() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("data").join("identity.key");
        let created = Identity::load_or_create(&path).expect("the folder is writable");
        let loaded = Identity::load_or_create(&path).expect("the key file was just created");
        assert_eq!(created.secret(), loaded.secret());
        assert_ne!(created.secret(), &[0; 32]);
        let mode = fs::metadata(&path).expect("a file").permissions().mode() & 0o777;
        assert_eq!(mode, 0o600);
        fs::remove_file(path.with_file_name(synod_files::IGNORE_FILE)).expect("it is hidden");
        let files = || fs::read_dir(folder.path().join("data")).expect("a folder").count();
        assert_eq!(files(), 2, "there must be a key file and a marker file");
        assert!(Identity::is_unused(&path));
        Identity::use_up(&path).expect("the marker file can be removed");
        assert!(!Identity::is_unused(&path));
        Identity::use_up(&path).expect("a missing marker file is no error");
        assert_eq!(files(), 1);
        assert_eq!(
            Identity::load_or_create(&path).expect("the key file is valid").secret(),
            created.secret()
        );
        assert!(!Identity::is_unused(&path), "loading a key must not mark it as unused");
    }

    #[test]
    fn an_invalid_key_file_is_refused_and_not_overwritten() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("identity.key");
        for (len, mode) in [(31, 0o600), (33, 0o600), (0, 0o600), (32, 0o644)] {
            fs::write(&path, vec![7; len]).expect("the folder is writable");
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).expect("the file is ours");
            let error = Identity::load_or_create(&path).err().expect("the file is invalid");
            if mode == 0o600 {
                assert!(
                    matches!(error, IdentityError::Length { got, .. } if got == len),
                    "{error}"
                );
            } else {
                assert!(matches!(error, IdentityError::Mode { mode: 0o644, .. }), "{error}");
            }
            assert_eq!(fs::read(&path).expect("the file still exists"), vec![7; len]);
        }
    }

    #[test]
    fn peer_ids_and_public_keys_convert_to_each_other() {
        let identity = Identity::from_secret([9; 32]);
        let key = public_key_of(&identity.peer()).expect("an ed25519 peer");
        assert_eq!(peer_of(&key), Some(identity.peer()));
        // A peer id that is a SHA-256 digest contains no key.
        let digest =
            libp2p::multihash::Multihash::<64>::wrap(0x12, &[1; 32]).expect("32 bytes fit into 64");
        assert_eq!(public_key_of(&PeerId::from_multihash(digest).expect("a peer id")), None);
    }
}
