//! Decodes records of a peer's store.

use std::sync::LazyLock;

use synod_peer::Record;

use crate::{check_wire, peers};

static RECORDS: LazyLock<Vec<Record>> = LazyLock::new(peers::records);

pub(super) fn run(data: &[u8]) {
    check_wire(data, &RECORDS, |_| {});
}
