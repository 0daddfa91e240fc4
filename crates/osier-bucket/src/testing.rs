//! A storage service in memory that is slow, stale, refusing or damaged on demand.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream, stream::BoxStream};
use object_store::{
    Attributes, CopyOptions, Error, Extensions, GetOptions, GetResult, GetResultPayload,
    ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMode, PutMultipartOptions, PutOptions,
    PutPayload, PutResult, Result, path::Path,
};
use osier_core::WireEntry;
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::{Block, Bucket, TopicCopy, limit::Sizes, seal::Purpose, segment::Row};

/// What a request does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    Get,
    Head,
    Put,
    Delete,
    List,
}

/// What happens to one request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Fault {
    #[default]
    None,
    Slow(Duration),
    /// It has no effect, and fails after this time.
    Unreachable(Duration),
    Denied,
    /// A read sees each object as it was before its last change.
    Stale,
    /// A write takes effect, but reports a failure.
    ResponseLost,
    /// A conditional write is refused, whatever the version.
    ConditionRefused,
}

type Weather = Box<dyn FnMut(Verb, &str) -> Fault + Send>;

/// Clones share the objects.
#[derive(Clone, Default)]
pub struct MemoryService(Arc<Mutex<ServiceState>>);

#[derive(Default)]
struct ServiceState {
    objects: BTreeMap<String, Object>,
    /// Each object before its last change, unless it did not exist.
    previous: BTreeMap<String, Object>,
    writes: u64,
    weather: Option<Weather>,
}

#[derive(Debug, Clone)]
struct Object {
    bytes: Bytes,
    /// Serves as its entity tag, and as its time in seconds.
    write: u64,
}

impl MemoryService {
    pub fn bucket(&self) -> Bucket {
        Bucket::over(Arc::new(self.clone()), Path::from("bucket"))
    }

    /// Decides the fault of every later request, given its verb and path.
    pub fn set_weather(&self, weather: impl FnMut(Verb, &str) -> Fault + Send + 'static) {
        self.0.lock().weather = Some(Box::new(weather));
    }

    /// All objects, by path.
    pub fn objects(&self) -> BTreeMap<String, Bytes> {
        let state = self.0.lock();
        let objects = state.objects.iter();
        objects
            .map(|(path, object)| (path.clone(), object.bytes.clone()))
            .collect()
    }

    /// Writes or deletes an object behind the writer's back, and leaves no stale copy of it.
    pub fn tamper(&self, path: &str, bytes: Option<Bytes>) {
        let mut state = self.0.lock();
        state.set(path, bytes);
        state.previous.remove(path);
    }

    /// Waits out a request's fault, and returns it unless it is an error already.
    async fn begin(&self, verb: Verb, path: &Path) -> Result<Fault> {
        let fault = match &mut self.0.lock().weather {
            Some(weather) => weather(verb, path.as_ref()),
            None => Fault::None,
        };
        match fault {
            Fault::Slow(time) => sleep(time).await,
            Fault::Unreachable(time) => {
                sleep(time).await;
                return Err(unreachable_service());
            }
            Fault::Denied => {
                let path = path.to_string();
                let source = "AccessDenied".into();
                return Err(Error::PermissionDenied { path, source });
            }
            _ => {}
        }
        Ok(fault)
    }
}

impl ServiceState {
    fn set(&mut self, path: &str, bytes: Option<Bytes>) {
        self.writes += 1;
        let write = self.writes;
        let before = match bytes {
            Some(bytes) => self
                .objects
                .insert(path.to_owned(), Object { bytes, write }),
            None => self.objects.remove(path),
        };
        match before {
            Some(before) => self.previous.insert(path.to_owned(), before),
            None => self.previous.remove(path),
        };
    }

    const fn seen(&self, fault: Fault) -> &BTreeMap<String, Object> {
        match fault {
            Fault::Stale => &self.previous,
            _ => &self.objects,
        }
    }
}

impl Object {
    fn meta(&self, path: &str) -> ObjectMeta {
        let seconds = i64::try_from(self.write).unwrap_or(0);
        ObjectMeta {
            location: Path::from(path),
            last_modified: chrono::DateTime::from_timestamp(seconds, 0).unwrap_or_default(),
            size: self.bytes.len() as u64,
            e_tag: Some(self.write.to_string()),
            version: None,
        }
    }
}

#[async_trait::async_trait]
impl ObjectStore for MemoryService {
    async fn put_opts(
        &self,
        at: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        let fault = self.begin(Verb::Put, at).await?;
        let mut state = self.0.lock();
        let tag = state
            .objects
            .get(at.as_ref())
            .map(|object| object.write.to_string());
        let is_met = match options.mode {
            PutMode::Overwrite => true,
            _ if fault == Fault::ConditionRefused => false,
            PutMode::Create => tag.is_none(),
            PutMode::Update(expected) => tag.is_some() && expected.e_tag == tag,
        };
        if !is_met {
            let path = at.to_string();
            let source = "PreconditionFailed".into();
            return Err(Error::Precondition { path, source });
        }
        state.set(at.as_ref(), Some(payload.into()));
        if fault == Fault::ResponseLost {
            return Err(unreachable_service());
        }
        Ok(PutResult {
            e_tag: Some(state.writes.to_string()),
            version: None,
            extensions: Extensions::default(),
        })
    }

    async fn get_opts(&self, at: &Path, options: GetOptions) -> Result<GetResult> {
        let verb = if options.head { Verb::Head } else { Verb::Get };
        let fault = self.begin(verb, at).await?;
        let Some(object) = self.0.lock().seen(fault).get(at.as_ref()).cloned() else {
            let path = at.to_string();
            let source = "NoSuchKey".into();
            return Err(Error::NotFound { path, source });
        };
        let meta = object.meta(at.as_ref());
        let range = match options.range {
            Some(range) => range
                .as_range(meta.size)
                .map_err(|_| generic("InvalidRange"))?,
            None => 0..meta.size,
        };
        let offset = |at: u64| usize::try_from(at).unwrap_or(usize::MAX);
        let bytes = object.bytes.slice(offset(range.start)..offset(range.end));
        Ok(GetResult {
            payload: GetResultPayload::Stream(stream::iter([Ok(bytes)]).boxed()),
            meta,
            range,
            attributes: Attributes::default(),
            extensions: Extensions::default(),
        })
    }

    fn delete_stream(
        &self,
        paths: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let service = self.clone();
        let delete = move |path: Path| {
            let service = service.clone();
            async move {
                service.begin(Verb::Delete, &path).await?;
                service.0.lock().set(path.as_ref(), None);
                Ok(path)
            }
        };
        paths.and_then(delete).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let service = self.clone();
        let prefix = prefix.cloned().unwrap_or_default();
        let listing = async move {
            let fault = service.begin(Verb::List, &prefix).await?;
            let state = service.0.lock();
            let start = format!("{prefix}/");
            let below = state
                .seen(fault)
                .iter()
                .filter(|(path, _)| path.starts_with(&start));
            let metas: Vec<_> = below.map(|(path, object)| Ok(object.meta(path))).collect();
            Ok::<_, Error>(stream::iter(metas))
        };
        stream::once(listing).try_flatten().boxed()
    }

    async fn put_multipart_opts(
        &self,
        _: &Path,
        _: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        Err(generic("multipart uploads are not supported"))
    }

    async fn list_with_delimiter(&self, _: Option<&Path>) -> Result<ListResult> {
        Err(generic("listing with a delimiter is not supported"))
    }

    async fn copy_opts(&self, _: &Path, _: &Path, _: CopyOptions) -> Result<()> {
        Err(generic("copying is not supported"))
    }
}

impl fmt::Debug for MemoryService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MemoryService")
    }
}

impl fmt::Display for MemoryService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl TopicCopy {
    /// Makes a few dozen entries fill several segments, lists and steps of an audit.
    #[must_use]
    pub fn with_small_sizes(mut self) -> Self {
        self.sizes = Sizes {
            block_entries: 4,
            segment_bytes: 4096,
            list_segments: 3,
            audit_segments: 2,
        };
        self
    }

    /// The entries that can be read from an object, if it is a segment of this copy.
    pub fn entries_in(&self, object: &[u8]) -> Vec<WireEntry> {
        let index: Option<(usize, Vec<Block>)> = self.keys.open_last(Purpose::Index, object);
        let mut entries = Vec::new();
        for block in index.map_or_default(|(_, blocks)| blocks) {
            let sealed = block.extent.within(object);
            let rows = sealed.and_then(|sealed| self.keys.open::<Vec<Row>>(Purpose::Block, sealed));
            entries.extend(rows.into_iter().flatten().map(|(_, entry)| entry));
        }
        entries
    }
}

fn unreachable_service() -> Error {
    generic("no answer")
}

fn generic(why: &'static str) -> Error {
    Error::Generic {
        store: "memory",
        source: why.into(),
    }
}
