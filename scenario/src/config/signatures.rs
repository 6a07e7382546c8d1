//! The signature scheme of a simulated chain: a table of sizes and times.
//!
//! No scheme but ed25519 is computed. `docs/reference/models.md` has the sources of the table.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_consensus::Chain;
use synod_sim::model::{Processor, Span};

use super::{Certificates, ChainConfig, Scenario, ScenarioError};

/// A signature scheme, whose sizes and times the simulator uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SignatureScheme {
    /// Ed25519 (RFC 8032), as on real nodes.
    #[default]
    #[serde(rename = "ed25519")]
    Ed25519,
    /// ECDSA on the curve secp256k1, as in Bitcoin.
    #[serde(rename = "secp256k1")]
    Secp256k1,
    /// BLS on the curve BLS12-381, as among Ethereum's validators. Certificates are aggregated.
    #[serde(rename = "bls12-381")]
    Bls12381,
    /// The post-quantum ML-DSA-44 (FIPS 204), formerly Dilithium2.
    #[serde(rename = "ml-dsa-44")]
    MlDsa44,
    /// The post-quantum ML-DSA-65 (FIPS 204), formerly Dilithium3.
    #[serde(rename = "ml-dsa-65")]
    MlDsa65,
    /// The post-quantum Falcon-512, with padded signatures.
    #[serde(rename = "falcon-512")]
    Falcon512,
    /// The post-quantum SLH-DSA-SHA2-128s (FIPS 205), formerly SPHINCS+.
    #[serde(rename = "slh-dsa-128s")]
    SlhDsa128s,
}

/// The sizes of a signature scheme, and its times on one core.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SignatureCosts {
    /// The scheme's name in scenarios.
    pub name: &'static str,
    /// The length of a public key.
    pub key_bytes: u16,
    /// The length of a signature.
    pub signature_bytes: u16,
    /// To make a signature.
    pub sign: Span,
    /// To check one alone.
    pub verify_single: Span,
    /// To check one in a large batch. Only ed25519 and BLS gain by that.
    pub verify: Span,
}

impl SignatureScheme {
    /// The scheme's row of the table.
    pub const fn costs(self) -> SignatureCosts {
        // Bytes of a key and a signature; microseconds to sign, and to verify alone and in a batch.
        let (name, key_bytes, signature_bytes, sign, single, batched) = match self {
            Self::Ed25519 => ("ed25519", 32, 64, 15, 39, 13),
            Self::Secp256k1 => ("secp256k1", 33, 64, 28, 47, 47),
            Self::Bls12381 => ("bls12-381", 48, 96, 286, 825, 390),
            Self::MlDsa44 => ("ml-dsa-44", 1_312, 2_420, 62, 27, 27),
            Self::MlDsa65 => ("ml-dsa-65", 1_952, 3_309, 108, 46, 46),
            Self::Falcon512 => ("falcon-512", 897, 666, 224, 23, 23),
            Self::SlhDsa128s => ("slh-dsa-128s", 32, 7_856, 605_000, 628, 628),
        };
        SignatureCosts {
            name,
            key_bytes,
            signature_bytes,
            sign: Span::from_nanos(sign * 1_000),
            verify_single: Span::from_nanos(single * 1_000),
            verify: Span::from_nanos(batched * 1_000),
        }
    }

    /// The default processor with this scheme's times.
    pub(crate) fn processor(self) -> Processor {
        self.price(Processor::default())
    }

    /// The processor with this scheme's times where it has none of its own.
    pub fn price(self, mut processor: Processor) -> Processor {
        let costs = self.costs();
        processor.sign.get_or_insert(costs.sign);
        let verify = *processor.verify.get_or_insert(costs.verify);
        // The ratio of ed25519 is the processor's own default.
        if self != Self::Ed25519 {
            let single =
                verify.nanos().saturating_mul(costs.verify_single.nanos()) / costs.verify.nanos();
            processor.verify_single.get_or_insert(Span::from_nanos(single));
        }
        processor
    }
}

impl ChainConfig {
    /// Whether a certificate has the size and the price of one aggregate signature.
    pub fn aggregates_certificates(&self) -> bool {
        self.certificates == Certificates::Aggregate || self.signatures == SignatureScheme::Bls12381
    }

    /// The same chain with the sizes of this section's signatures and certificates.
    pub(super) fn with_signatures(&self, chain: Arc<Chain>) -> Arc<Chain> {
        let SignatureCosts { key_bytes, signature_bytes, .. } = self.signatures.costs();
        let mut bundling = chain.bundling().with_signatures(key_bytes, signature_bytes);
        // BLS also aggregates the votes in blocks that become final later.
        let has_lists = chain.about().is_final() || self.signatures == SignatureScheme::Bls12381;
        let validators = chain.genesis().engine.validators().len();
        if self.aggregates_certificates() && has_lists && validators > 0 {
            bundling = bundling.with_aggregate_certificates(validators);
        }
        if bundling == chain.bundling() { chain } else { chain.with_bundling(bundling) }
    }
}

impl Scenario {
    /// Gives all processors the times of a scheme where they have none of their own.
    pub fn price_signatures(&mut self, scheme: SignatureScheme) {
        let of_places = self.places.iter_mut().map(|place| &mut place.processor);
        for processor in of_places.chain([&mut self.processor]).flatten() {
            *processor = scheme.price(*processor);
        }
    }

    /// Refuses aggregate certificates of a scheme that has none.
    pub(super) fn check_signatures(&self) -> Result<(), ScenarioError> {
        use SignatureScheme::{Bls12381, Ed25519};
        let ChainConfig { signatures, certificates, .. } = self.chain;
        if certificates == Certificates::List || matches!(signatures, Bls12381 | Ed25519) {
            return Ok(());
        }
        let name = signatures.costs().name;
        let expected = format!("list, because signatures of {name} cannot be aggregated");
        Err(ScenarioError::field("chain.certificates", expected, "aggregate"))
    }
}

#[cfg(test)]
mod tests;
