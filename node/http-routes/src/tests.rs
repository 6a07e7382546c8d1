//! Tests of the API in front of a real replica, without sockets where possible.

mod access;
mod addresses;
mod client;
mod errors;
mod events;
mod faults;
mod forks;
mod handle;
mod history;
mod light;
mod openapi;
mod pages;
mod payments;
mod status;
