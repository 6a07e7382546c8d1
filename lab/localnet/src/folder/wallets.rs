//! The wallets of a network's directory: one encrypted key file each.
//!
//! The wallets that `synod up` creates are for tests. They share a passphrase, which is stored in
//! the same directory so that nobody has to type it. Anyone who can read the directory can
//! therefore spend the coins of these wallets. Each other wallet has a passphrase that only its
//! owner knows.
//!
//! Processes that create wallets at the same time take turns.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use synod_ledger::{Address, KdfCost, KeyFile, KeyFileError, SecretKey, encrypt_key};
use synod_machine::{Bytes, text};
use unicode_normalization::UnicodeNormalization as _;
use zeroize::Zeroizing;

use crate::description::check_name;
use crate::error::LocalnetError;
use crate::folder::files;

/// The folder of wallets in a network's directory.
pub const FOLDER: &str = "wallets";

/// The environment variable with the passphrase of wallets other than test wallets.
pub const PASSPHRASE_VARIABLE: &str = "SYNOD_PASSPHRASE";

/// The file with the passphrase of all test wallets.
const PASSPHRASE_FILE: &str = "passphrase";

/// Processes that add a wallet lock this file.
const LOCK_FILE: &str = ".lock";

/// A very low cost of Argon2, for test wallets only. A higher cost would not protect them, because
/// their passphrase is stored next to them, and it would be slow: a network of 500 nodes has more
/// than 500 test wallets.
const TEST_COST: KdfCost = KdfCost { memory_kib: 64, passes: 1, lanes: 1 };

/// A directory of wallets.
#[derive(Clone, Debug)]
pub struct Wallets {
    dir: PathBuf,
}

/// A wallet with its secret key.
#[derive(Clone, Debug)]
pub struct UnlockedWallet {
    /// The wallet's name.
    pub name: String,
    /// Its secret key.
    pub secret: SecretKey,
}

/// An address and the name of its wallet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// The wallet's name; `None` if the address belongs to no wallet.
    pub wallet: Option<String>,
    /// The address.
    pub address: Address,
}

impl Wallets {
    /// The wallets of the network in `dir`, which need not exist.
    pub fn of(dir: &Path) -> Self {
        Self { dir: dir.join(FOLDER) }
    }

    /// The sorted names of all wallets.
    pub fn names(&self) -> Result<Vec<String>, LocalnetError> {
        let entries = match fs::read_dir(&self.dir) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(LocalnetError::io(&self.dir, error)),
        };
        let mut names = Vec::new();
        for entry in entries {
            let name = entry.map_err(|error| LocalnetError::io(&self.dir, error))?.file_name();
            let stem = name.to_str().and_then(|name| name.strip_suffix(".json"));
            names.extend(stem.filter(|stem| check_name(stem).is_ok()).map(str::to_owned));
        }
        names.sort();
        Ok(names)
    }

    /// The path of a wallet's key file.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{name}.json"))
    }

    /// Reads a wallet's key file.
    pub fn load(&self, name: &str) -> Result<KeyFile, LocalnetError> {
        check_name(name)?;
        let path = self.path(name);
        match fs::read(&path) {
            Ok(bytes) => parse_key_file(&path, &bytes),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(match self.dir.parent() {
                Some(network) if !self.dir.exists() => {
                    LocalnetError::NoNetwork { dir: network.to_owned() }
                }
                Some(_) | None => LocalnetError::UnknownWallet { name: name.to_owned() },
            }),
            Err(error) => Err(LocalnetError::io(&path, error)),
        }
    }

    /// Resolves a wallet's name or an address.
    pub fn resolve(&self, text: &str) -> Result<Named, LocalnetError> {
        if let Ok(address) = text.parse() {
            return Ok(Named { wallet: None, address });
        }
        match self.load(text) {
            Ok(file) => Ok(Named { wallet: Some(text.to_owned()), address: file.address }),
            Err(LocalnetError::WalletName { .. }) => {
                Err(LocalnetError::UnknownWallet { name: text.to_owned() })
            }
            Err(error) => Err(error),
        }
    }

    /// Resolves a wallet's name or an address. Without `text`, returns all wallets.
    pub fn resolve_or_all(&self, text: Option<&str>) -> Result<Vec<Named>, LocalnetError> {
        match text {
            Some(text) => Ok(vec![self.resolve(text)?]),
            None => self.names()?.iter().map(|name| self.resolve(name)).collect(),
        }
    }

    /// The name of the wallet with each address. Wallets that cannot be read are left out.
    pub fn names_by_address(&self) -> BTreeMap<Address, String> {
        let names = self.names().unwrap_or_default().into_iter();
        names.filter_map(|name| Some((self.load(&name).ok()?.address, name))).collect()
    }

    /// Stores a key as a new wallet, encrypted with `passphrase`.
    pub fn add(
        &self,
        name: &str,
        secret: &SecretKey,
        passphrase: &[u8],
    ) -> Result<KeyFile, LocalnetError> {
        let file = new_key_file(name, secret, passphrase)?;
        self.adopt(name, &file)?;
        Ok(file)
    }

    /// Stores a key as a new test wallet, encrypted with the passphrase that all test wallets
    /// share.
    pub fn add_shared(&self, name: &str, secret: &SecretKey) -> Result<KeyFile, LocalnetError> {
        check_name(name)?;
        let path = self.passphrase_path();
        let lock = self.lock()?;
        if !path.exists() {
            files::write_secret(&path, Bytes(random::<16>()?).to_string().as_bytes())?;
        }
        drop(lock);
        let passphrase = Zeroizing::new(files::read(&path)?);
        let file = encrypt_key(
            secret,
            name,
            passphrase.trim_end().as_bytes(),
            random()?,
            random()?,
            TEST_COST,
        );
        self.adopt(name, &file)?;
        Ok(file)
    }

    /// Stores an existing key file as a new wallet.
    pub fn adopt(&self, name: &str, file: &KeyFile) -> Result<(), LocalnetError> {
        check_name(name)?;
        let _lock = self.lock()?;
        self.check_new(name)?;
        let text = serde_json::to_string_pretty(file).expect("a key file can be written as JSON");
        files::write_secret(&self.path(name), format!("{text}\n").as_bytes())
    }

    /// Unlocks a test wallet with the stored passphrase. Returns `None` if the wallet has another
    /// passphrase.
    pub fn unlock_test(&self, name: &str) -> Result<Option<UnlockedWallet>, LocalnetError> {
        let file = self.load(name)?;
        if !is_test(&file) {
            return Ok(None);
        }
        let Ok(passphrase) = files::read(&self.passphrase_path()).map(Zeroizing::new) else {
            return Ok(None);
        };
        let secret = file.decrypt(passphrase.trim_end().as_bytes()).ok();
        Ok(secret.map(|secret| UnlockedWallet { name: name.to_owned(), secret }))
    }

    /// Unlocks a wallet with its passphrase, in whichever form it was entered when the wallet was
    /// created.
    pub fn unlock(&self, name: &str, passphrase: &[u8]) -> Result<UnlockedWallet, LocalnetError> {
        let file = self.load(name)?;
        let mut result = Err(KeyFileError::Passphrase);
        for form in passphrase_forms(passphrase) {
            result = file.decrypt(&form);
            if !matches!(result, Err(KeyFileError::Passphrase)) {
                break;
            }
        }
        match result {
            Ok(secret) => Ok(UnlockedWallet { name: name.to_owned(), secret }),
            Err(source) => Err(LocalnetError::Key { wallet: name.to_owned(), source }),
        }
    }

    /// The path of the file with the passphrase of all test wallets.
    pub fn passphrase_path(&self) -> PathBuf {
        self.dir.join(PASSPHRASE_FILE)
    }

    /// Checks that the name is valid and not used.
    pub fn check_new(&self, name: &str) -> Result<(), LocalnetError> {
        check_name(name)?;
        if self.path(name).exists() {
            return Err(LocalnetError::WalletExists { name: name.to_owned() });
        }
        Ok(())
    }

    /// Creates the folder, and waits until no other process adds a wallet. The lock ends when the
    /// file is dropped.
    pub(crate) fn lock(&self) -> Result<File, LocalnetError> {
        files::create_secret_dir(&self.dir)?;
        let path = self.dir.join(LOCK_FILE);
        let file = File::options().create(true).truncate(false).write(true).open(&path);
        let locked = file.and_then(|file| file.lock().map(|()| file));
        locked.map_err(|error| LocalnetError::io(&path, error))
    }
}

/// Generates a secret key.
pub fn new_key() -> Result<SecretKey, LocalnetError> {
    Ok(SecretKey::from_bytes(random()?))
}

/// Encrypts a key with `passphrase`.
pub fn new_key_file(
    name: &str,
    secret: &SecretKey,
    passphrase: &[u8],
) -> Result<KeyFile, LocalnetError> {
    Ok(encrypt_key(
        secret,
        name,
        &passphrase_forms(passphrase)[0],
        random()?,
        random()?,
        KdfCost::default(),
    ))
}

/// Parses the content of the key file `path`.
pub fn parse_key_file(path: &Path, bytes: &[u8]) -> Result<KeyFile, LocalnetError> {
    let invalid = |reason| LocalnetError::KeyFormat { path: path.to_owned(), reason };
    let text = text::decode(bytes).map_err(|error| invalid(error.to_string()))?;
    serde_json::from_str(&text).map_err(|error| invalid(format!("not a key file: {error}")))
}

/// Whether a key file is that of a test wallet.
pub fn is_test(file: &KeyFile) -> bool {
    file.kdf == TEST_COST
}

/// Returns the byte sequences that can represent a passphrase. New wallets are encrypted with the
/// first.
///
/// A letter such as `ü` is one character on some systems and two on others, so new wallets use the
/// composed form (NFC). Wallets of earlier releases have the passphrase as it was typed or stored
/// in a file, where a byte-order mark may come before it and a carriage return after it.
fn passphrase_forms(passphrase: &[u8]) -> Vec<Zeroizing<Vec<u8>>> {
    let Ok(text) = str::from_utf8(passphrase) else {
        return vec![Zeroizing::new(passphrase.to_vec())];
    };
    let mut forms: Vec<Zeroizing<Vec<u8>>> = Vec::new();
    for (before, after) in [("", ""), ("\u{feff}", ""), ("", "\r")] {
        for form in [text.nfc().collect(), text.to_owned(), text.nfd().collect::<String>()]
            .map(Zeroizing::new)
        {
            let bytes = Zeroizing::new([before, form.as_str(), after].concat().into_bytes());
            if !forms.contains(&bytes) {
                forms.push(bytes);
            }
        }
    }
    forms
}

pub(crate) fn random<const N: usize>() -> Result<[u8; N], LocalnetError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|_| LocalnetError::NoRandomness)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::thread;

    use super::*;

    #[test]
    fn a_test_wallet_opens_without_a_passphrase() {
        let dir = tempfile::tempdir().expect("the directory can be created");
        let wallets = Wallets::of(dir.path());
        let key = new_key().expect("there are random numbers");
        wallets.add_shared("alice", &key).expect("the name is new");
        let unlocked = wallets
            .unlock_test("alice")
            .expect("the wallet exists")
            .expect("this is a test wallet");
        assert_eq!(unlocked.secret.address(), key.address());
        assert_eq!(
            wallets.names().expect("the folder exists"),
            ["alice"],
            "only key files must be listed"
        );
        let text = key.address().to_string();
        assert_eq!(wallets.resolve("alice").expect("the wallet exists").address, key.address());
        assert_eq!(wallets.resolve(&text).expect("the address is valid").wallet, None);
    }

    #[test]
    fn a_private_wallet_opens_only_with_its_passphrase() {
        let dir = tempfile::tempdir().expect("the directory can be created");
        let wallets = Wallets::of(dir.path());
        let key = new_key().expect("there are random numbers");
        wallets.add("frank", &key, b"open sesame").expect("the name is new");
        assert!(wallets.unlock_test("frank").expect("the wallet exists").is_none());
        let unlocked = wallets.unlock("frank", b"open sesame").expect("the passphrase is right");
        assert_eq!(unlocked.secret.address(), key.address());
        let error = wallets.unlock("frank", b"sesame").expect_err("the passphrase is wrong");
        assert!(matches!(error, LocalnetError::Key { .. }), "{error}");
    }

    #[test]
    fn wallet_names_are_unique_and_cannot_point_outside_the_folder() {
        let dir = tempfile::tempdir().expect("the directory can be created");
        let wallets = Wallets::of(dir.path());
        let key = new_key().expect("there are random numbers");
        wallets.add_shared("alice", &key).expect("the name is new");
        assert!(matches!(
            wallets.add_shared("alice", &key),
            Err(LocalnetError::WalletExists { .. })
        ));
        for name in ["", "../x", "a/b", "a.json", &"x".repeat(33), &key.address().to_string()] {
            assert!(check_name(name).is_err(), "{name:?} must not be a wallet's name");
        }
        assert!(matches!(wallets.resolve("../x"), Err(LocalnetError::UnknownWallet { .. })));
        assert!(matches!(wallets.resolve("nobody"), Err(LocalnetError::UnknownWallet { .. })));
    }

    #[test]
    fn of_processes_that_create_one_wallet_at_once_one_wins() {
        let dir = tempfile::tempdir().expect("the directory can be created");
        let wallets = Wallets::of(dir.path());
        for round in 0..20 {
            let name = format!("frank{round}");
            let keys: Vec<SecretKey> =
                (0..8).map(|_| new_key().expect("there are random numbers")).collect();
            let start = Barrier::new(keys.len());
            let create = |key| {
                start.wait();
                wallets.add_shared(&name, key)
            };
            let results: Vec<_> = thread::scope(|scope| {
                let threads: Vec<_> =
                    keys.iter().map(|key| scope.spawn(move || create(key))).collect();
                threads.into_iter().map(|thread| thread.join().expect("no panic")).collect()
            });
            let created: Vec<_> =
                results.iter().filter_map(|result| result.as_ref().ok()).collect();
            let stored = wallets
                .unlock_test(&name)
                .expect("the wallet exists")
                .expect("this is a test wallet");
            assert_eq!(created.len(), 1, "one process must create {name}");
            assert_eq!(
                created[0].address,
                stored.secret.address(),
                "the key that was reported must be kept"
            );
            let others = results
                .iter()
                .filter(|result| matches!(result, Err(LocalnetError::WalletExists { .. })));
            assert_eq!(others.count(), keys.len() - 1);
        }
    }

    #[test]
    fn test_wallets_that_are_created_at_once_share_one_passphrase() {
        for _ in 0..20 {
            let dir = tempfile::tempdir().expect("the directory can be created");
            let wallets = Wallets::of(dir.path());
            let names = ["alice", "bob", "carol", "dave"];
            let start = Barrier::new(names.len());
            let create = |name: &str| {
                let key = new_key().expect("there are random numbers");
                start.wait();
                wallets.add_shared(name, &key).expect("the name is new")
            };
            thread::scope(|scope| {
                for name in names {
                    scope.spawn(move || create(name));
                }
            });
            for name in names {
                assert!(
                    wallets.unlock_test(name).expect("the wallet exists").is_some(),
                    "{name} must open"
                );
            }
        }
    }

    #[test]
    fn a_passphrase_opens_a_wallet_in_every_form_in_which_it_was_entered() {
        let dir = tempfile::tempdir().expect("the directory can be created");
        let wallets = Wallets::of(dir.path());
        let key = new_key().expect("there are random numbers");
        let composed = "Gr\u{fc}\u{df}e 123";
        let decomposed = "Gru\u{308}\u{df}e 123";
        wallets.add("new", &key, decomposed.as_bytes()).expect("the name is new");
        let file = wallets.load("new").expect("the wallet exists");
        assert!(file.decrypt(composed.as_bytes()).is_ok(), "new wallets have the composed form");
        // Wallets of earlier releases.
        let old = [
            composed,
            decomposed,
            "\u{feff}Gr\u{fc}\u{df}e 123",
            "\u{feff}Gru\u{308}\u{df}e 123",
            "Gr\u{fc}\u{df}e 123\r",
        ];
        for (index, bytes) in old.into_iter().enumerate() {
            let name = format!("old{index}");
            let file = encrypt_key(&key, &name, bytes.as_bytes(), [1; 16], [2; 24], TEST_COST);
            wallets.adopt(&name, &file).expect("the name is new");
            for typed in [composed, decomposed, bytes] {
                assert!(
                    wallets.unlock(&name, typed.as_bytes()).is_ok(),
                    "{typed:?} must open a wallet with {bytes:?}"
                );
            }
            assert!(wallets.unlock(&name, b"Grusse 123").is_err());
        }
    }

    #[test]
    fn key_files_are_read_in_other_encodings() {
        let key = new_key().expect("there are random numbers");
        let file = encrypt_key(&key, "alice", b"secret", [1; 16], [2; 24], TEST_COST);
        let text = serde_json::to_string_pretty(&file).expect("a key file can be written as JSON");
        let utf16: Vec<u8> =
            format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in
            [format!("\u{feff}{text}").as_bytes(), text.replace('\n', "\r").as_bytes(), &utf16]
        {
            assert_eq!(
                parse_key_file(Path::new("alice.json"), bytes).expect("the file is valid"),
                file
            );
        }
        let latin =
            text.replace("alice", "Zo\u{eb}").chars().map(|char| char as u8).collect::<Vec<_>>();
        let error = parse_key_file(Path::new("alice.json"), &latin)
            .expect_err("the file is not UTF-8")
            .to_string();
        assert!(
            error.starts_with("alice.json: line 3, column 14: the file is not UTF-8"),
            "{error}"
        );
    }
}
