//! The hosts that ran one overlay outside a node, before scenarios had overlays. They stay because
//! they are generic over a user's protocol. All else in these modules runs a scenario.

#[deprecated(note = "use a scenario with `overlays`")]
#[doc(hidden)]
pub mod chord;
#[deprecated(note = "use a scenario with `overlays`")]
#[doc(hidden)]
pub mod kademlia;
mod kademlia_swarm;
#[deprecated(note = "use a scenario with `overlays`")]
#[doc(hidden)]
pub mod search;
mod search_runs;
