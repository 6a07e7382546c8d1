//! Files with one signed transaction.
//!
//! Such a file has the JSON that `POST /v1/transactions` takes, so any HTTP client can submit it.
//! Bare hexadecimal is read too. A file needs no checksum, because the signatures cover all of it.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use synod_ledger::{TX_BYTES_MAX, Tx};
use synod_machine::text;
use synod_node::api::submit;
use synod_node::api::types::SubmitRequest;
use synod_scenario::input;

use crate::error::LocalnetError;
use crate::query::reach::ReachablePeer;

/// A transaction that was read from a file, and whose signatures are valid.
#[derive(Clone, Debug)]
pub struct TransactionFile {
    path: PathBuf,
    tx: Tx,
}

impl TransactionFile {
    /// The content of the file of `tx`, which is one line.
    pub fn text(tx: &Tx) -> String {
        serde_json::to_string(&SubmitRequest::new(tx)).expect("the request is one text")
    }

    /// Writes `tx` to a new file. It is an error if the file exists.
    pub fn create(path: &Path, tx: &Tx) -> Result<(), LocalnetError> {
        let mut file = File::create_new(path).map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => LocalnetError::InvalidRequest {
                message: format!(
                    "{} exists already; remove it, or name a new file",
                    path.display()
                ),
            },
            _ => LocalnetError::io(path, error),
        })?;
        writeln!(file, "{}", Self::text(tx)).map_err(|error| {
            // A partly written file would make the next attempt fail.
            let _ = fs::remove_file(path);
            LocalnetError::io(path, error)
        })
    }

    /// Reads a file, whatever encoding and line endings an editor has given it, and checks the
    /// signatures. The path `-` is standard input, and a path that is itself a transaction in
    /// hexadecimal is that transaction.
    pub fn read(path: &Path) -> Result<Self, LocalnetError> {
        let read = match path.to_str() {
            Some("-") => input::read(Path::new("/dev/stdin"), FILE_BYTES_MAX),
            Some(text) if Self::is_hexadecimal(text) => Ok(text.as_bytes().to_vec()),
            Some(_) | None => input::read(path, FILE_BYTES_MAX),
        };
        let path = match path.to_str() {
            Some("-") => Path::new("standard input"),
            Some(text) if Self::is_hexadecimal(text) => Path::new("the argument"),
            Some(_) | None => path,
        };
        let invalid = |reason| LocalnetError::TransactionFile { path: path.to_owned(), reason };
        let bytes = read.map_err(|error| match error.kind() {
            io::ErrorKind::FileTooLarge => invalid(error.to_string()),
            _ => LocalnetError::io(path, error),
        })?;
        Ok(Self { path: path.to_owned(), tx: parse(&bytes).map_err(invalid)? })
    }

    /// Whether a text has only hexadecimal digits, and more of them than an id.
    pub fn is_hexadecimal(text: &str) -> bool {
        text.len() > 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
    }

    /// The transaction, for whichever chain it was signed.
    pub const fn transaction(&self) -> &Tx {
        &self.tx
    }

    /// The transaction, if it was signed for the chain of `peer`.
    pub fn on_chain_of(self, peer: &ReachablePeer) -> Result<Tx, LocalnetError> {
        let expected = peer.status.chain.id;
        if self.tx.chain == expected {
            return Ok(self.tx);
        }
        let reason = format!(
            "the transaction was signed for another chain: {}, but {} has chain {expected}",
            self.tx.chain, peer.name
        );
        Err(LocalnetError::TransactionFile { path: self.path, reason })
    }
}

fn parse(bytes: &[u8]) -> Result<Tx, String> {
    let text = text::decode(bytes).map_err(|error| error.to_string())?;
    let mut digits = String::from_iter(text.split_whitespace());
    if !TransactionFile::is_hexadecimal(&digits) {
        let request: SubmitRequest = serde_json::from_str(&text)
            .map_err(|error| format!("the file is damaged, or is no transaction file: {error}"))?;
        digits = request.transaction;
    }
    let tx = submit::decode(&digits)
        .map_err(|failure| format!("the file is damaged: {}", failure.into_body().error.message))?;
    let id = tx.id();
    let is_signed =
        tx.inputs.iter().all(|input| input.key.verify(id.0.as_slice(), &input.signature));
    if tx.inputs.is_empty() || !is_signed {
        return Err("the file is damaged: the signatures do not match the transaction".to_owned());
    }
    Ok(tx)
}

/// The maximum size of a file. Each byte of the largest transaction takes two hexadecimal digits,
/// and each digit takes two bytes in UTF-16. The rest is room for the surrounding JSON.
const FILE_BYTES_MAX: u64 = 5 * TX_BYTES_MAX as u64;

#[cfg(test)]
mod tests {
    use synod_ledger::{
        Amount, ChainId, Coin, Height, OutPoint, Output, PaymentBuilder, SecretKey,
    };

    use super::*;

    /// A transaction and the text of its file.
    fn signed() -> (Tx, String) {
        let key = SecretKey::from_bytes([7; 32]);
        let output = Output::plain(Amount(100), key.address());
        let coin = Coin { output, height: Height(1), coinbase: false };
        let builder =
            PaymentBuilder::new(ChainId::default()).spend(OutPoint::default(), coin, &key);
        let tx = builder.build(key.address()).expect("the transaction is valid");
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("a.tx");
        TransactionFile::create(&path, &tx).expect("the file is new");
        (tx, fs::read_to_string(path).expect("the file is text"))
    }

    #[test]
    fn a_file_reads_the_same_however_an_editor_saved_it() {
        let (tx, text) = signed();
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), windows.as_bytes(), &utf16] {
            assert_eq!(parse(bytes).map(|read| read.leaf()), Ok(tx.leaf()));
        }
    }

    #[test]
    fn a_change_of_any_character_and_a_cut_at_any_place_are_noticed() {
        let (_, text) = signed();
        let bytes = text.trim_end().as_bytes();
        for index in 0..bytes.len() {
            let mut changed = bytes.to_vec();
            changed[index] = if bytes[index] == b'1' { b'2' } else { b'1' };
            for damaged in [&changed, &bytes[..index]] {
                let reason = parse(damaged).expect_err("the file is damaged");
                assert!(reason.starts_with("the file is damaged"), "at {index}: {reason}");
            }
        }
    }

    #[test]
    fn a_file_may_be_as_large_as_the_limit() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("a.tx");
        let (_, mut text) = signed();
        text += &" ".repeat(FILE_BYTES_MAX as usize - text.len());
        fs::write(&path, &text).expect("the folder is writable");
        assert!(TransactionFile::read(&path).is_ok());
        fs::write(&path, text + " ").expect("the folder is writable");
        let error = TransactionFile::read(&path).expect_err("the file is too large");
        assert!(error.to_string().ends_with("larger than the limit of 512000 bytes"), "{error}");
    }
}
