//! Store errors.

use std::{
    error::Error,
    fmt, io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
};

use osier_view::ViewError;

use crate::offload::storage::OffloadFault;

pub(crate) type Result<T, E = Cause> = std::result::Result<T, E>;

type Source = Box<dyn Error + Send + Sync>;

/// A failed store operation. The message gives the operation, file, cause and remedy.
#[derive(Debug)]
pub struct StoreError {
    doing: &'static str,
    path: PathBuf,
    pub(crate) reason: StoreFault,
    /// The original error, for faults that carry only its text.
    source: Option<Source>,
}

/// Why a store operation failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StoreFault {
    /// Another process has it open.
    #[error(
        "another osier is using it; wait if that one is just starting, stop it, or give this one \
         its own data directory"
    )]
    Locked,
    /// The file is not a store.
    #[error("this is not an osier store ({0}); it was not modified: give another path")]
    NotAStore(String),
    /// A newer osier wrote it (`STO-7`).
    #[error(
        "its format is version {found}, this osier supports {known}; it was not modified: use a \
         newer osier"
    )]
    Newer {
        /// Format version of the file.
        found: u32,
        /// The newest supported version.
        known: u32,
    },
    /// A build between two releases wrote it, in a format that was then given up.
    #[error(
        "it has format {0}, which no release has written; it was not modified: sync the \
         history again from other nodes"
    )]
    Unreleased(u32),
    /// The file is corrupt.
    #[error("it is damaged ({0}); restore a backup, or sync the history again from other nodes")]
    Damaged(String),
    /// A write ran out of disk space.
    #[error("the disk is full ({0}); free some space, then open the store again")]
    DiskFull(String),
    /// The path is missing or inaccessible.
    #[error("{0}; check the path and its permissions")]
    NoAccess(#[source] io::Error),
    /// The disk or the file system failed.
    #[error("the disk failed ({0}); check the disk and the file's permissions, then open it again")]
    Disk(#[source] io::Error),
    /// Disk space is low, so commits are refused. Reads still work.
    #[error(
        "only {} MiB are free on its disk, and it leaves {} MiB free; free some space to resume",
        free >> 20, least >> 20
    )]
    NoRoom {
        /// Free bytes.
        free: u64,
        /// The required minimum, in bytes.
        least: u64,
    },
    /// The file was deleted while it was open, so writes are refused. Reads still work.
    #[error(
        "its file has been deleted, and what it holds ends with this process; let the other nodes \
         sync from this one before you stop it, and then restore a backup"
    )]
    Deleted,
    /// An earlier failure closed the store.
    #[error("an earlier failure closed it: {0}")]
    Closed(String),
    /// A write panicked and was rolled back.
    #[error("internal error or damaged file; check the store to find out which")]
    Panicked,
    /// An offloaded entry cannot be read.
    #[error("{0}")]
    Bucket(OffloadFault),
    /// The request was invalid.
    #[error("{0}")]
    Misuse(String),
}

impl StoreError {
    pub(crate) fn new(doing: &'static str, path: &Path, cause: impl Into<Cause>) -> Self {
        let (reason, source) = cause.into().classify();
        Self {
            doing,
            path: path.to_owned(),
            reason,
            source,
        }
    }

    /// Why the operation failed.
    pub fn fault(&self) -> &StoreFault {
        &self.reason
    }

    /// Whether freeing disk space would help.
    pub fn is_disk_full(&self) -> bool {
        matches!(
            self.reason,
            StoreFault::DiskFull(_) | StoreFault::NoRoom { .. }
        )
    }

    /// Whether an offloaded entry was not at hand, so that another attempt may succeed.
    pub fn awaits_bucket(&self) -> bool {
        matches!(
            self.reason,
            StoreFault::Bucket(OffloadFault::Unavailable(_))
        )
    }

    /// Whether the request was invalid; the store itself is fine.
    pub fn is_misuse(&self) -> bool {
        matches!(self.reason, StoreFault::Misuse(_))
    }

    /// Whether another process has the store open.
    pub fn is_locked(&self) -> bool {
        matches!(self.reason, StoreFault::Locked)
    }

    /// Whether the file is damaged, foreign or too new: it was refused and not touched.
    pub fn is_refused_file(&self) -> bool {
        matches!(
            self.reason,
            StoreFault::Damaged(_)
                | StoreFault::NotAStore(_)
                | StoreFault::Newer { .. }
                | StoreFault::Unreleased(_)
        )
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path.display();
        write!(f, "cannot {} {path}: {}", self.doing, self.reason)
    }
}

impl Error for StoreError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match &self.source {
            Some(source) => Some(source.as_ref()),
            None => self.reason.source(),
        }
    }
}

/// An internal error, before the operation and path are attached.
#[derive(Debug)]
pub(crate) enum Cause {
    Redb(Box<redb::Error>),
    /// Names a missing or inconsistent row.
    Damaged(&'static str),
    /// Stored data failed to parse.
    Invalid(Source),
    Fault(StoreFault),
}

impl Cause {
    pub(crate) fn invalid(error: impl Into<Source>) -> Self {
        Self::Invalid(error.into())
    }

    pub(crate) fn misuse(text: impl Into<String>) -> Self {
        Self::Fault(StoreFault::Misuse(text.into()))
    }

    pub(crate) fn into_fault(self) -> StoreFault {
        self.classify().0
    }

    fn classify(self) -> (StoreFault, Option<Source>) {
        match self {
            Self::Fault(fault) => (fault, None),
            Self::Damaged(what) => (StoreFault::Damaged(format!("{what} cannot be read")), None),
            Self::Invalid(error) => (StoreFault::Damaged(error.to_string()), Some(error)),
            Self::Redb(error) => classify_redb(*error),
        }
    }
}

/// Reports `what` as damaged unless `valid`.
pub(crate) fn ensure(valid: bool, what: &'static str) -> Result<()> {
    valid.then_some(()).ok_or(Cause::Damaged(what))
}

/// Runs a snapshot read and converts its error.
pub(crate) fn view<T>(
    doing: &'static str,
    read: impl FnOnce() -> Result<T>,
) -> Result<T, ViewError> {
    read().map_err(|cause| ViewError {
        doing,
        cause: cause.into_fault().to_string(),
    })
}

/// Turns redb's panics on corrupt pages into errors.
pub(crate) fn catch_corruption<T>(run: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|_| Err(Cause::Damaged("a page")))
}

fn classify_redb(error: redb::Error) -> (StoreFault, Option<Source>) {
    if let Some(fault) = OffloadFault::of(&error) {
        return (StoreFault::Bucket(fault.clone()), None);
    }
    let fault = match error {
        redb::Error::Io(error) => return classify_io(error),
        redb::Error::DatabaseAlreadyOpen | redb::Error::LockProtocolMismatch => StoreFault::Locked,
        redb::Error::PreviousIo | redb::Error::DatabaseClosed | redb::Error::LockPoisoned(_) => {
            StoreFault::Closed(error.to_string())
        }
        _ => StoreFault::Damaged(error.to_string()),
    };
    (fault, Some(error.into()))
}

fn classify_io(error: io::Error) -> (StoreFault, Option<Source>) {
    let fault = match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => StoreFault::DiskFull,
        io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => StoreFault::Damaged,
        io::ErrorKind::NotFound
        | io::ErrorKind::PermissionDenied
        | io::ErrorKind::ReadOnlyFilesystem
        | io::ErrorKind::NotADirectory
        | io::ErrorKind::IsADirectory => return (StoreFault::NoAccess(error), None),
        _ => return (StoreFault::Disk(error), None),
    };
    (fault(error.to_string()), Some(error.into()))
}

impl From<StoreFault> for Cause {
    fn from(fault: StoreFault) -> Self {
        Self::Fault(fault)
    }
}

impl From<io::Error> for Cause {
    fn from(error: io::Error) -> Self {
        redb::Error::Io(error).into()
    }
}

macro_rules! from_redb {
    ($($error:ident)+) => {$(
        impl From<redb::$error> for Cause {
            fn from(error: redb::$error) -> Self {
                Self::Redb(Box::new(error.into()))
            }
        }
    )+};
}
from_redb!(Error BackendError StorageError TableError CursorError);
from_redb!(TransactionError CommitError DatabaseError CompactionError SetDurabilityError);

/// Projections use redb's error type.
impl From<Cause> for redb::Error {
    fn from(cause: Cause) -> Self {
        match cause {
            Cause::Redb(error) => *error,
            Cause::Damaged(what) => Self::Corrupted(format!("{what} cannot be read")),
            Cause::Invalid(error) => Self::Corrupted(error.to_string()),
            Cause::Fault(StoreFault::Bucket(fault)) => Self::Io(io::Error::other(fault)),
            Cause::Fault(fault) => Self::Corrupted(fault.to_string()),
        }
    }
}
