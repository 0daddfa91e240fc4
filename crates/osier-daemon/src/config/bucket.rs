//! The `[bucket]` section.

use std::{num::NonZeroU32, time::Duration};

use osier::{BucketSettings, BucketUrl, Destination};
use serde::{Deserialize, Deserializer, de::Error};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BucketConfig {
    #[serde(deserialize_with = "optional_url")]
    pub(super) url: Option<BucketUrl>,
    #[serde(deserialize_with = "optional_url")]
    read_url: Option<BucketUrl>,
    interval_s: NonZeroU32,
    pub(super) allow: Vec<BucketUrl>,
    pub(super) instance_credentials: bool,
    cache_mib: u32,
}

impl BucketConfig {
    pub fn settings(&self) -> BucketSettings {
        let mut settings = BucketSettings::default();
        let read_url = self.read_url.clone();
        settings.destination = self.url.clone().map(|url| Destination { url, read_url });
        settings.interval = Duration::from_secs(self.interval_s.get().into());
        settings.allow.clone_from(&self.allow);
        settings.instance_credentials = self.instance_credentials;
        settings.cache_bytes = u64::from(self.cache_mib) << 20;
        settings
    }
}

fn optional_url<'de, D: Deserializer<'de>>(input: D) -> Result<Option<BucketUrl>, D::Error> {
    match String::deserialize(input)?.as_str() {
        "" => Ok(None),
        url => url.parse().map(Some).map_err(Error::custom),
    }
}
