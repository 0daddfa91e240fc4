//! Builds the client of each service from the environment.
//!
//! A client without credentials would ask the cloud's metadata address for some. Unless the
//! operator wants that, it gets empty ones and leaves its requests unsigned (`BKT-6`).

use std::{env, str::FromStr, sync::Arc};

use object_store::{
    ClientOptions, ObjectStore, Result, RetryConfig, StaticCredentialProvider,
    aws::{AmazonS3Builder, AmazonS3ConfigKey as S3},
    azure::{AzureConfigKey as Azure, AzureCredential, MicrosoftAzureBuilder},
    gcp::{GcpCredential, GoogleCloudStorageBuilder, GoogleConfigKey as Google},
    http::HttpBuilder,
    local::LocalFileSystem,
    path::Path,
};
use url::Url;

use super::{Bucket, environment::settings, transport::Connector};
use crate::{
    credentials::Credentials,
    limit::{RETRIES_MAX, RETRY_WAIT_MAX},
    location::Location,
};

impl Credentials {
    fn sign(self, is_in_environment: bool) -> bool {
        self == Self::Instance || self == Self::Environment && is_in_environment
    }
}

/// A client, and why it is read-only.
type Client = (Arc<dyn ObjectStore>, Option<&'static str>);

pub(super) fn open(Location(url): &Location, credentials: Credentials) -> Result<Bucket> {
    let name = url.host_str().unwrap_or_default();
    let (store, read_only): Client = match url.scheme() {
        "file" => (Arc::new(LocalFileSystem::new().with_fsync(true)), None),
        "s3" => s3(name, credentials)?,
        "gs" => google(name, credentials)?,
        "az" => azure(name, credentials)?,
        _ => web(url)?,
    };
    let directory = match url.scheme() {
        "file" => url.to_file_path().ok(),
        _ => None,
    };
    Ok(Bucket {
        directory,
        read_only,
        ..Bucket::over(store, Path::from_url_path(url.path())?)
    })
}

pub(super) fn check_environment(Location(url): &Location) -> Result<(), String> {
    match url.scheme() {
        "s3" => settings::<S3>("AWS_").map(drop),
        "gs" => settings::<Google>("GOOGLE_").map(drop),
        "az" => settings::<Azure>("AZURE_").map(drop),
        _ => Ok(()),
    }
}

/// The settings of a service whose variables [`check_environment`] has accepted.
fn checked_settings<K: FromStr>(prefix: &str) -> Vec<(K, String)> {
    settings(prefix).unwrap_or_default()
}

fn s3(name: &str, credentials: Credentials) -> Result<Client> {
    let mut builder = AmazonS3Builder::new();
    for (key, value) in checked_settings("AWS_") {
        builder = builder.with_config(key, value);
    }
    builder = builder
        .with_bucket_name(name)
        // Requests use TLS unless the operator's endpoint says `http://`.
        .with_allow_http(true)
        .with_disable_bulk_delete(true)
        .with_retry(retry())
        .with_http_connector(Connector);
    let has = |key| builder.get_config_value(&key).is_some();
    let signs =
        credentials.sign(has(S3::AccessKeyId) || has(S3::WebIdentityTokenFile) && has(S3::RoleArn));
    if !signs {
        builder = builder
            .with_access_key_id("")
            .with_secret_access_key("")
            .with_skip_signature(true);
    }
    let advice = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or bucket.instance_credentials";
    Ok((Arc::new(builder.build()?), (!signs).then_some(advice)))
}

fn google(name: &str, credentials: Credentials) -> Result<Client> {
    let mut builder = GoogleCloudStorageBuilder::new();
    if let Ok(path) = env::var("SERVICE_ACCOUNT") {
        builder = builder.with_service_account_path(path.trim());
    }
    for (key, value) in checked_settings("GOOGLE_") {
        builder = builder.with_config(key, value);
    }
    builder = builder
        .with_bucket_name(name)
        .with_retry(retry())
        .with_http_connector(Connector);
    let keys = [
        Google::ServiceAccount,
        Google::ServiceAccountKey,
        Google::ApplicationCredentials,
    ];
    let signs = credentials.sign(
        keys.iter()
            .any(|key| builder.get_config_value(key).is_some()),
    );
    if !signs {
        let empty = StaticCredentialProvider::new(GcpCredential {
            bearer: String::new(),
        });
        builder = builder
            .with_credentials(Arc::new(empty))
            .with_skip_signature(true);
    }
    let advice = "set GOOGLE_APPLICATION_CREDENTIALS, or bucket.instance_credentials";
    Ok((Arc::new(builder.build()?), (!signs).then_some(advice)))
}

fn azure(name: &str, credentials: Credentials) -> Result<Client> {
    let mut builder = MicrosoftAzureBuilder::new();
    for (key, value) in checked_settings("AZURE_") {
        builder = builder.with_config(key, value);
    }
    if let Ok(endpoint) = env::var("IDENTITY_ENDPOINT") {
        builder = builder.with_msi_endpoint(endpoint.trim());
    }
    builder = builder
        .with_container_name(name)
        // Requests use TLS unless the operator's endpoint says `http://`.
        .with_allow_http(true)
        .with_retry(retry())
        .with_http_connector(Connector);
    let has = |key| builder.get_config_value(&key).is_some();
    let has_principal = has(Azure::ClientId)
        && has(Azure::AuthorityId)
        && (has(Azure::ClientSecret) || has(Azure::FederatedTokenFile));
    let signs = credentials.sign(has(Azure::AccessKey) || has(Azure::SasKey) || has_principal);
    if !signs {
        let empty = StaticCredentialProvider::new(AzureCredential::SASToken(Vec::new()));
        builder = builder
            .with_credentials(Arc::new(empty))
            .with_skip_signature(true);
    }
    let advice = "set AZURE_STORAGE_ACCOUNT_KEY, or bucket.instance_credentials";
    Ok((Arc::new(builder.build()?), (!signs).then_some(advice)))
}

fn web(url: &Url) -> Result<Client> {
    let builder = HttpBuilder::new()
        .with_url(url.origin().ascii_serialization())
        // This also refuses a redirect from HTTPS to HTTP.
        .with_client_options(ClientOptions::new().with_allow_http(url.scheme() == "http"))
        .with_retry(retry())
        .with_http_connector(Connector);
    let advice = "an HTTP URL can be neither written nor listed; use the s3://, gs:// or az:// one";
    Ok((Arc::new(builder.build()?), Some(advice)))
}

fn retry() -> RetryConfig {
    RetryConfig {
        max_retries: RETRIES_MAX,
        retry_timeout: RETRY_WAIT_MAX,
        ..RetryConfig::default()
    }
}
