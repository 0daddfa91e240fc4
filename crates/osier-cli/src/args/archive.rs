//! Arguments of `osier archive`.

use clap::Args;
use osier::BucketUrl;

#[derive(Debug, Args)]
#[expect(clippy::doc_markdown, reason = "help text is not Markdown")]
pub(crate) struct ArchiveArgs {
    /// Topic: name, id or id prefix; with --check, all that have a bucket when left out
    #[arg(required_unless_present = "check")]
    pub(crate) topic: Option<String>,
    /// s3://BUCKET/PREFIX, gs://, az:// or a directory [default: as before]
    pub(crate) url: Option<BucketUrl>,
    /// The URL for tickets, if others read the same objects elsewhere, such as over HTTPS
    #[arg(long, value_name = "URL", requires = "url", conflicts_with = "check")]
    pub(crate) read_url: Option<BucketUrl>,
    /// Verify the bucket: its manifest, and one random block of each segment
    #[arg(long)]
    pub(crate) check: bool,
    /// With --check, download and verify everything
    #[arg(long, requires = "check")]
    pub(crate) full: bool,
    /// Stop archiving the topic; the bucket's objects stay
    #[arg(long, conflicts_with_all = ["url", "read_url", "check", "full"])]
    pub(crate) stop: bool,
}
