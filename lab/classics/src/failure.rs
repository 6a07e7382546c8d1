//! Failure detectors, and the models of failure.

mod fault_models;
mod heartbeat;
mod phi_accrual;
mod swim;

pub(crate) const ALL: &[&crate::Classic] =
    &[&heartbeat::CLASSIC, &phi_accrual::CLASSIC, &swim::CLASSIC, &fault_models::CLASSIC];
