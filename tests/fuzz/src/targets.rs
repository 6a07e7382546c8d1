//! The fuzz targets, one in each module.

mod address;
mod amount;
mod api_body;
mod block;
mod config;
mod contact;
mod engine_message;
mod frame;
mod genesis;
mod key_file;
mod peer_message;
mod peer_record;
mod replica_message;
mod replica_record;
mod run_file;
mod scenario;
mod signature;
mod subprocess_line;
mod table;
mod tx;
mod undo;

/// Takes any bytes, and panics if they show a bug.
pub type Target = fn(&[u8]);

/// Each target, by the name of its file.
pub const ALL: [(&str, Target); 21] = [
    ("address", address::run),
    ("amount", amount::run),
    ("api_body", api_body::run),
    ("block", block::run),
    ("config", config::run),
    ("contact", contact::run),
    ("engine_message", engine_message::run),
    ("frame", frame::run),
    ("genesis", genesis::run),
    ("key_file", key_file::run),
    ("peer_message", peer_message::run),
    ("peer_record", peer_record::run),
    ("replica_message", replica_message::run),
    ("replica_record", replica_record::run),
    ("run_file", run_file::run),
    ("scenario", scenario::run),
    ("signature", signature::run),
    ("subprocess_line", subprocess_line::run),
    ("table", table::run),
    ("tx", tx::run),
    ("undo", undo::run),
];
