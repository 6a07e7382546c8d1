//! What an ordering protocol of your own needs. `synod new engine --ordering` creates a crate
//! with one, and `docs/how-to/write-an-ordering-protocol.md` explains it. Begin at [`Ordering`].

pub use synod_ordering::{
    About, Content, Family, Mischief, Ordered, Ordering, Parameters, Portrait, Profile, Quorum,
    Ref, RefMap, Reject, Rng, Shape, Stakes, Statement, SwarmSetting, Tally, TimeoutParams,
    Validator, ValidatorId, Value, Vertex, Vote, about,
};
