//! Decodes contacts: the identity and addresses of a peer.

use std::sync::LazyLock;

use synod_dht::Contact;

use crate::{check_wire, samples};

static CONTACTS: LazyLock<[Contact; 1]> = LazyLock::new(|| [samples::contact()]);

pub(super) fn run(data: &[u8]) {
    check_wire(data, &*CONTACTS, |_| {});
}
