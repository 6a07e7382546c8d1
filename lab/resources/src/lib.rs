//! What experiments and devnets need in order to run: enough [`memory`], and perhaps the machines
//! of a [`slurm`] cluster.

pub mod memory;
pub mod slurm;
