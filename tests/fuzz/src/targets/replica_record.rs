//! Decodes records of a replica's store.

use std::sync::LazyLock;

use synod_consensus::Record;

use crate::{check_wire, samples};

static RECORDS: LazyLock<Vec<Record>> = LazyLock::new(samples::records);

pub(super) fn run(data: &[u8]) {
    check_wire(data, &RECORDS, |_| {});
}
