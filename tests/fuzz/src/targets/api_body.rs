//! Parses the body of a request that submits a payment: JSON with the encoded payment in
//! hexadecimal.

use std::sync::LazyLock;

use synod_ledger::Tx;
use synod_machine::wire;
use synod_node_api_types::SubmitRequest;

use crate::{check_text, samples};

static SAMPLE: LazyLock<String> = LazyLock::new(|| write(&samples::tx()));

pub(super) fn run(data: &[u8]) {
    check_text(data, &SAMPLE, parse, write);
}

fn parse(text: &str) -> Option<Tx> {
    let request: SubmitRequest = serde_json::from_str(text).ok()?;
    wire::decode(&const_hex::decode(&request.transaction).ok()?).ok()
}

fn write(tx: &Tx) -> String {
    let request = SubmitRequest { transaction: const_hex::encode(wire::encode(tx)) };
    serde_json::to_string(&request).expect("a request can be serialised")
}
