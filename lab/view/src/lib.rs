//! The live page: one page in a browser for real networks, simulated runs and recordings.
//!
//! A *source* writes records into a [`Feed`]: [`RealNetwork`] follows the nodes' `/v1/events`, a
//! [`Recorder`] observes the simulator, and [`recording::read`] reads a file. The [`Server`]
//! streams the feed to the page, and passes the page's commands back. The page, in `page/`, knows
//! only the records, and the answers of [`synod_localnet::explorer`] about a real network's ledger.
//! `docs/how-to/watch-a-network.md` describes the page, and `docs/reference/recordings.md` the
//! records.
//!
//! The page does not know the engines. Each engine fills in a `Description`, and
//! `synod_peer::detail` turns its changes into records while somebody watches.
//!
//! Records hold no ledger, so the explorer requests each view of one from the running nodes:
//!
//! | Step | Code |
//! |---|---|
//! | draw the view that the page's address names | `page/explorer.js` |
//! | parse the request, whose answer `page/ledger.d.ts` describes | `src/server/ledger.rs` |
//! | ask all nodes, and group equal answers | [`synod_localnet::explorer`] |
//! | index histories and spenders on request | `node/src/api/history` |

mod command;
mod error;
mod feed;
mod narration;
mod page;
mod paths;
mod real;
mod record;
pub mod recording;
mod server;
mod sim;

pub use error::ViewError;
pub use feed::Feed;
pub use narration::Narration;
pub use page::export;
pub use real::RealNetwork;
pub use server::{Server, Source};
pub use sim::{Cue, Lesson, LiveRun, PEERS_MAX, Recorder, tour};
