//! What a classic of your own needs. `synod new classic` creates a crate with one, and
//! `docs/how-to/write-a-classic.md` explains it. Begin at [`Process`] and [`Addable`].

pub use synod_classics::own::{
    Addable, Card, Classic, Context, Failures, Finding, Id, Model, Param, Process, Reported, Run,
    Seen, Setup, Time, Tolerated, check, election, ensure, exclusion, ms, register,
};
