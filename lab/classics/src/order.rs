//! Protocols that order events, and that set clocks.

mod berkeley;
mod causal_broadcast;
pub(crate) mod clocks;
mod cristian;
mod figure;
mod lamport_clocks;
mod matrix_clocks;
mod ntp;
mod readings;
mod total_order_broadcast;
mod vector_clocks;

pub(crate) const ALL: &[&crate::Classic] = &[
    &lamport_clocks::CLASSIC,
    &vector_clocks::CLASSIC,
    &matrix_clocks::CLASSIC,
    &cristian::CLASSIC,
    &berkeley::CLASSIC,
    &ntp::CLASSIC,
    &total_order_broadcast::CLASSIC,
    &causal_broadcast::CLASSIC,
];
