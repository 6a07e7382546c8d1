//! Faulty protocols in child processes. Each takes one of a program's 32 places for engines, so
//! these tests cannot share a program with those of `children`.

mod child_mistakes;
#[path = "../common/mod.rs"]
mod common;
