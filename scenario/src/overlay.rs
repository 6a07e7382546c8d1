//! Ready-made runs of overlays. [`compare`] is the scenario by which experiments compare overlays,
//! and [`censorship`] that of an attack by Sybils.

pub mod censorship;
pub mod compare;
