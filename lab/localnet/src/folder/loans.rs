//! The records of the money that loads borrow from wallets for their temporary keys.
//!
//! A load stores a record before it borrows, and locks it while it runs. An open record without a
//! lock therefore belongs to a load that could not pay back. The keys are derived from the lender's
//! key, so a record holds no secret. A repaid record stays, because a snapshot may bring back the
//! time when it was open, and the lender's next load uses it again.

use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use synod_ledger::{Address, ChainId, SecretKey};

use crate::error::LocalnetError;
use crate::folder::files;
use crate::folder::wallets::{FOLDER, UnlockedWallet};

/// The loans of a network's wallets.
#[derive(Clone, Debug)]
pub struct Loans {
    dir: PathBuf,
}

/// The record of a loan. No other process uses it until this value is dropped.
#[derive(Debug)]
pub struct LoanRecord {
    path: PathBuf,
    terms: Terms,
    _lock: File,
}

#[derive(Debug, Serialize, Deserialize)]
struct Terms {
    chain: ChainId,
    /// The name of the lender's wallet.
    wallet: String,
    lender: Address,
    /// Tells the lender's loans apart, so that concurrent loads have different keys.
    number: u32,
    /// The greatest number of keys that any load has used.
    keys: u16,
    /// Whether the keys may have money.
    is_open: bool,
}

impl Loans {
    /// The loans of the network in `dir`.
    pub fn of(dir: &Path) -> Self {
        Self { dir: dir.join(FOLDER).join("loans") }
    }

    /// The open loans that no running load uses.
    pub fn abandoned(&self) -> Vec<LoanRecord> {
        let open = self.paths().filter(|path| read(path).is_some_and(|terms| terms.is_open));
        // Its load may have repaid a loan since it was read.
        open.filter_map(LoanRecord::take).filter(|record| record.terms.is_open).collect()
    }

    /// The folder with the records.
    pub(crate) fn path(&self) -> &Path {
        &self.dir
    }

    /// Stores that a wallet is about to lend to this many keys.
    pub(crate) fn open(
        &self,
        chain: ChainId,
        wallet: &UnlockedWallet,
        keys: u16,
    ) -> Result<LoanRecord, LocalnetError> {
        files::create_dir(&self.dir)?;
        let lender = wallet.secret.address();
        for number in 0..LOANS_MAX {
            let path = self.dir.join(format!("{chain}-{lender}-{number}.json"));
            let Some(lock) = try_lock(&path)? else { continue };
            let keys = match read(&path) {
                Some(earlier) if earlier.is_open => continue,
                Some(earlier) => earlier.keys.max(keys),
                None => keys,
            };
            let wallet = wallet.name.clone();
            let terms = Terms { chain, wallet, lender, number, keys, is_open: true };
            let record = LoanRecord { path, terms, _lock: lock };
            return record.save().map(|()| record);
        }
        let message = format!(
            "{} has lent to {LOANS_MAX} loads that have not paid back; start all nodes and let \
             them make a block, or use `--payers 0`",
            wallet.name
        );
        Err(LocalnetError::InvalidRequest { message })
    }

    /// Opens the repaid loans again, because the chain returns to an earlier state.
    pub(crate) fn reopen(&self) -> Result<(), LocalnetError> {
        self.paths().filter_map(LoanRecord::take).try_for_each(|mut record| record.set_open(true))
    }

    fn paths(&self) -> impl Iterator<Item = PathBuf> {
        let entries = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        entries.map(|it| it.path()).filter(|it| it.extension().is_some_and(|end| end == "json"))
    }
}

impl LoanRecord {
    /// The chain on which the money was lent.
    pub const fn chain(&self) -> ChainId {
        self.terms.chain
    }

    /// The name of the lender's wallet.
    pub fn wallet(&self) -> &str {
        &self.terms.wallet
    }

    /// The lender's address.
    pub const fn lender(&self) -> Address {
        self.terms.lender
    }

    /// The temporary keys, derived from the key of the [`lender`](Self::lender).
    pub(crate) fn keys(&self, lender: &SecretKey) -> Vec<SecretKey> {
        let mut loan = Sha256::new_with_prefix("synod load payer");
        loan.update(lender.to_bytes().as_slice());
        loan.update(self.terms.number.to_be_bytes());
        let key = |index: u16| loan.clone().chain_update(index.to_be_bytes()).finalize().into();
        (0..self.terms.keys).map(key).map(SecretKey::from_bytes).collect()
    }

    /// Stores that the keys have no money left.
    pub(crate) fn close(&mut self) {
        // If this fails, a later command finds nothing to repay, and closes the loan.
        let _ = self.set_open(false);
    }

    /// Locks and reads a record. `None` if it is in use or unreadable.
    fn take(path: PathBuf) -> Option<Self> {
        let lock = try_lock(&path).ok()??;
        Some(Self { terms: read(&path)?, path, _lock: lock })
    }

    fn set_open(&mut self, is_open: bool) -> Result<(), LocalnetError> {
        self.terms.is_open = is_open;
        self.save()
    }

    fn save(&self) -> Result<(), LocalnetError> {
        let text = serde_json::to_string_pretty(&self.terms).expect("a loan is valid JSON");
        files::write(&self.path, text.as_bytes())?;
        files::sync(synod_files::folder_of(&self.path))
    }
}

fn read(path: &Path) -> Option<Terms> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

/// Locks a file beside the record, which is itself replaced by each write. `None` if another
/// process has the lock.
fn try_lock(record: &Path) -> Result<Option<File>, LocalnetError> {
    let path = record.with_extension("lock");
    let file = File::create(&path).map_err(|error| LocalnetError::io(&path, error))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(LocalnetError::io(&path, error)),
    }
}

/// The maximum number of open loans of one wallet.
const LOANS_MAX: u32 = 100;

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn open_loans_have_different_keys_and_only_unlocked_ones_are_abandoned() {
        let dir = tempfile::tempdir().expect("a directory");
        let loans = Loans::of(dir.path());
        let wallet = UnlockedWallet { name: "zoe".into(), secret: SecretKey::from_bytes([1; 32]) };
        let open = || loans.open(ChainId(Bytes::ZERO), &wallet, 1);
        let first_key = |record: &LoanRecord| record.keys(&wallet.secret)[0].address();
        let mut all = Vec::from_iter((0..LOANS_MAX).map(|_| open().expect("there is room")));
        assert_ne!(first_key(&all[0]), first_key(&all[1]));
        assert!(open().is_err());
        assert!(loans.abandoned().is_empty());
        let key = first_key(&all.remove(0));
        assert_eq!(Vec::from_iter(loans.abandoned().iter().map(first_key)), [key]);
    }
}
