//! How a native node reaches iroh relays in a company's network: through a proxy, and trusting further
//! authorities. A browser has settings of its own for both.

use std::path::Path;

use iroh::{Endpoint, RelayUrl, endpoint::Builder, tls::CaTlsConfig};
use iroh_relay::client::ClientBuilder;
use rustls_pki_types::{CertificateDer, pem::PemObject};

use crate::{config::Discovery, error::NodeError};

pub(super) fn configure(mut builder: Builder, discovery: &Discovery) -> Result<Builder, NodeError> {
    if let Some(proxy) = proxy(discovery)? {
        builder = builder.proxy_url(proxy.into());
    }
    if let Some(path) = &discovery.ca_file {
        let roots = CaTlsConfig::embedded().with_extra_roots(authorities(path)?);
        builder = builder.ca_tls_config(roots);
    }
    Ok(builder)
}

/// A client that reaches the relay as the endpoint would.
pub(super) fn client(
    endpoint: &Endpoint,
    url: RelayUrl,
    discovery: &Discovery,
) -> Result<ClientBuilder, String> {
    let resolver = endpoint.dns_resolver().map_err(|error| error.to_string())?;
    let mut client = ClientBuilder::new(url, endpoint.secret_key().clone(), resolver.clone());
    if let Some(proxy) = proxy(discovery).map_err(|error| error.to_string())? {
        client = client.proxy_url(proxy.into());
    }
    Ok(client)
}

fn proxy(discovery: &Discovery) -> Result<Option<RelayUrl>, NodeError> {
    let Some(text) = &discovery.proxy else {
        return Ok(None);
    };
    // The URL is not quoted, since it may hold a password.
    let invalid = |cause: &str| NodeError::RelaySetting {
        setting: "the proxy".to_owned(),
        cause: cause.to_owned(),
    };
    if discovery.own_relay.is_some() {
        return Err(invalid(
            "this node would reach its own iroh relay through it; turn one of the two off",
        ));
    }
    match text.parse::<RelayUrl>() {
        Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(Some(url)),
        _ => Err(invalid("write it as http://proxy.example:3128")),
    }
}

fn authorities(path: &Path) -> Result<Vec<CertificateDer<'static>>, NodeError> {
    let invalid = |cause: String| NodeError::RelaySetting {
        setting: format!("the certificates in {}", path.display()),
        cause,
    };
    let found: Vec<_> = CertificateDer::pem_file_iter(path)
        .and_then(Iterator::collect)
        .map_err(|error| invalid(error.to_string()))?;
    if found.is_empty() {
        return Err(invalid(
            "there are none; name a file in PEM format".to_owned(),
        ));
    }
    Ok(found)
}
