//! Models of a network: topology, latency, bandwidth, losses, places and churn.
//!
//! Each model has two forms. The first is the description in a scenario file, which can be read,
//! checked and written. It is compiled to the second form, which answers a query in a few
//! nanoseconds; the answer depends only on the model and the arguments. Models read no files:
//! the crate `scenario` makes a [`Graph`] or an [`Atlas`] of those that users bring.

mod churn;
mod distribution;
mod error;
mod graph;
mod links;
mod places;
mod quantiles;
mod random;
mod regions;
mod special;
mod topology;
mod transport;
mod units;

pub use churn::{Churn, ChurnEvent, ChurnModel, ChurnProcess};
pub use distribution::Distribution;
pub use error::ModelError;
pub use graph::{Graph, LINKS_MAX};
pub(crate) use links::Line;
pub use links::{LinkEnd, LinkModel, Links};
pub use places::{Place, Processor, Worker};
pub use quantiles::QuantileTable;
pub use random::{Chance, CounterRng};
pub use regions::{Atlas, LatencyKind, Region, Regions};
pub use special::normal_quantile;
pub use topology::Topology;
pub use transport::{Tcp, Transport};
pub use units::{Rate, Span, number_or_text};

/// Why a model that names a file cannot be compiled here.
const NO_FILES: &str = "the simulator reads no tables; use `synod_scenario::network`";
