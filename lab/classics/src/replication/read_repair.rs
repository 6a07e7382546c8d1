//! Read repair. The protocol is that of `quorums.rs`, where a read also writes the newest version
//! back to all replicas.
//!
//! If the read waits until W replicas have it, no later read can miss what this one has returned.
//! That is the register of Attiya, Bar-Noy and Dolev ("Sharing Memory Robustly in Message-Passing
//! Systems", 1995), and it is linearizable. Dynamo (DeCandia et al. 2007, section 5) repairs in the
//! background, after it has answered. That heals stale replicas, but a later read can still get
//! there first.
//!
//! The paper of 1995 has one writer. That writes first ask for the newest version is due to Lynch
//! and Shvartsman (1997).

use super::quorums::{self, Node, R, W};
use super::service::{LINEARIZABLE, SCRIPT, Service, history, linearizable, with_progress};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "read-repair",
    source: "Attiya, Bar-Noy and Dolev 1995",
    file: file!(),
    claim: "quorums are linearizable if a read writes back what it has found before it returns",
    safety: LINEARIZABLE.safety,
    always: "--set repair=blocking",
    excluded: |setup| {
        (quorums::CLASSIC.excluded)(setup)
            .or(setup.is("repair", "background").then_some("repair in the background"))
    },
    params: &[
        R,
        W,
        Param {
            name: "repair",
            about: "blocking, or in the background",
            values: Values::Words(&["blocking", "background"]),
        },
        SCRIPT,
    ],
    broken: "--set repair=background --set r=1 --set w=3 --partition p5@1ms+1s",
    broken_by: "a read returns although its repair has not arrived",
    cure: "--set repair=blocking --set r=2 --set w=2",
    run: |setup| {
        simulate_with::<Service<Node>>(setup, |run| with_progress(linearizable(&history(run)), run))
    },
    ..quorums::CLASSIC
};
