//! Parses key files and decrypts them. Decrypting an edited file must return an error or the right
//! key.

use std::sync::LazyLock;

use synod_ledger::{KdfCost, KeyFile, encrypt_key};

use crate::{check_text, samples};

/// The lowest cost that Argon2 supports. It allows thousands of runs per second.
const COST: KdfCost = KdfCost { memory_kib: 8, passes: 1, lanes: 1 };

static SAMPLE: LazyLock<String> = LazyLock::new(|| {
    let file = encrypt_key(&samples::secret(), "alice", b"passphrase", [1; 16], [2; 24], COST);
    serde_json::to_string(&file).expect("a key file can be serialised")
});

pub(super) fn run(data: &[u8]) {
    check_text(data, &SAMPLE, parse, write);
}

fn parse(text: &str) -> Option<KeyFile> {
    let file: KeyFile = serde_json::from_str(text).ok()?;
    // Files with another acceptable cost are not decrypted, because that could take a second. If
    // the cost is not acceptable, `decrypt` refuses the file at once.
    if (file.kdf == COST || !file.kdf.is_acceptable())
        && let Ok(secret) = file.decrypt(b"passphrase")
    {
        assert_eq!(
            secret.address(),
            file.address,
            "the key must belong to the address in the file"
        );
    }
    Some(file)
}

fn write(file: &KeyFile) -> String {
    serde_json::to_string(file).expect("a key file can be serialised")
}
