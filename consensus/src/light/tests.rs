//! Tests of a single light client.

mod headers;
mod payments;
mod proofs;
