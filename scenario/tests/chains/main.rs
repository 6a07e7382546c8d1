//! Tests of chains in whole networks. They share one program, so that they run side by side.

mod fairness;
mod scenarios;
mod selfish;
mod stakes;
mod validators;
