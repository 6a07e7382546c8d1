//! What an overlay or a search protocol of your own needs. `synod new overlay` creates a crate with
//! one. Begin at [`Overlay`].

pub use synod_dht::plugin::{
    About, Bytes, Context, Event, Id, Item, NODES_MAX, Output, Overlay, OverlayType, Prefix,
    Question, Rng, SEARCH_TIME_MAX, SearchId, Time, provider_keys, register, search_key,
};
