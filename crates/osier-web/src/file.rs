//! The store's file in OPFS. A worker reads and writes it synchronously, as redb expects.

use std::{
    cell::Cell,
    io::{self, ErrorKind},
    rc::Rc,
};

use osier::internal::{
    redb::{BackendError, StorageBackend},
    store::SoleFile,
};
use send_wrapper::SendWrapper;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::{DomException, FileSystemReadWriteOptions, FileSystemSyncAccessHandle};

/// redb wants a backend that threads can share. A worker has only one.
#[derive(Debug, Clone)]
pub(crate) struct OpfsFile(SendWrapper<Rc<Open>>);

#[derive(Debug)]
struct Open {
    handle: FileSystemSyncAccessHandle,
    /// The greatest length that the quota is known to allow.
    reserved: Cell<u64>,
    /// Whether a write has failed for lack of quota.
    is_full: Cell<bool>,
}

impl OpfsFile {
    pub(crate) fn new(handle: FileSystemSyncAccessHandle) -> Self {
        Self(SendWrapper::new(Rc::new(Open {
            handle,
            reserved: Cell::new(0),
            is_full: Cell::new(false),
        })))
    }

    pub(crate) fn is_full(&self) -> bool {
        self.0.is_full.get()
    }

    fn truncate(&self, length: u64) -> io::Result<()> {
        let done = self.0.handle.truncate_with_f64(to_js(length));
        done.map_err(io_error)
    }

    fn note_failure(&self, error: &io::Error) {
        self.0.is_full.set(error.kind() == ErrorKind::StorageFull);
    }
}

impl SoleFile for OpfsFile {
    /// No browser says exactly how much is left, so this tries. Chromium keeps what it has granted
    /// until the file is closed.
    fn reserve(&self, bytes: u64) -> io::Result<()> {
        let length = self.len()?;
        let wanted = length + bytes;
        if wanted <= self.0.reserved.get() {
            return Ok(());
        }
        self.truncate(wanted)?;
        self.truncate(length)?;
        self.0.reserved.set(wanted);
        Ok(())
    }
}

impl StorageBackend for OpfsFile {
    fn len(&self) -> Result<u64, BackendError> {
        let size = self.0.handle.get_size().map_err(io_error)?;
        Ok(from_js(size))
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let handle = &self.0.handle;
        let read = handle.read_with_u8_array_and_options(out, &at(offset));
        if from_js(read.map_err(io_error)?) < out.len() as u64 {
            return Err(io::Error::from(ErrorKind::UnexpectedEof).into());
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let handle = &self.0.handle;
        let done = match handle.write_with_u8_array_and_options(data, &at(offset)) {
            Ok(written) if from_js(written) == data.len() as u64 => Ok(()),
            // Firefox reports a full quota by writing less.
            Ok(_) => Err(ErrorKind::StorageFull.into()),
            Err(error) => Err(io_error(error)),
        };
        Ok(done.inspect_err(|error| self.note_failure(error))?)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let done = self.truncate(length);
        Ok(done.inspect_err(|error| self.note_failure(error))?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let done = self.0.handle.flush().map_err(io_error);
        Ok(done.inspect_err(|error| self.note_failure(error))?)
    }
}

fn at(offset: u64) -> FileSystemReadWriteOptions {
    let options = FileSystemReadWriteOptions::new();
    options.set_at(to_js(offset));
    options
}

fn io_error(thrown: JsValue) -> io::Error {
    let exception = match thrown.dyn_into::<DomException>() {
        Ok(exception) => exception,
        Err(other) => return io::Error::other(format!("{other:?}")),
    };
    if exception.name() == "QuotaExceededError" {
        return io::Error::new(ErrorKind::StorageFull, "the browser's quota is used up");
    }
    io::Error::other(format!("{}: {}", exception.name(), exception.message()))
}

#[expect(clippy::cast_precision_loss, reason = "exact below 8 PiB")]
fn to_js(bytes: u64) -> f64 {
    bytes as f64
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "sizes are whole and not negative"
)]
fn from_js(bytes: f64) -> u64 {
    bytes as u64
}
