//! The cryptography of a node in a browser: what connections between nodes use, and no more.
//!
//! The browser checks the certificates of iroh relays, and iroh checks the keys of nodes itself. The default provider
//! would add RSA and the NIST curves to the download.

use std::sync::Arc;

use iroh::endpoint::{Builder, presets::Preset};
use rustls::{
    crypto::{
        CryptoProvider, GetRandomFailed, KeyProvider, SecureRandom, WebPkiSupportedAlgorithms, ring,
    },
    pki_types::PrivateKeyDer,
    sign::SigningKey,
};

pub(super) fn preset() -> impl Preset {
    Browser
}

#[derive(Debug)]
struct Browser;

impl Preset for Browser {
    fn apply(self, builder: Builder) -> Builder {
        builder.crypto_provider(Arc::new(CryptoProvider {
            cipher_suites: ring::DEFAULT_CIPHER_SUITES.to_vec(),
            // Every release supports it. A native node that dials may try another first, which costs a round trip.
            kx_groups: vec![ring::kx_group::X25519],
            signature_verification_algorithms: WebPkiSupportedAlgorithms {
                all: &[],
                mapping: &[],
            },
            secure_random: &Self,
            key_provider: &Self,
        }))
    }
}

impl SecureRandom for Browser {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), GetRandomFailed> {
        getrandom::fill(bytes).map_err(|_| GetRandomFailed)
    }
}

impl KeyProvider for Browser {
    fn load_private_key(
        &self,
        _: PrivateKeyDer<'static>,
    ) -> Result<Arc<dyn SigningKey>, rustls::Error> {
        let why = "a node in a browser signs only with its own key, which iroh holds";
        Err(rustls::Error::General(why.to_owned()))
    }
}
