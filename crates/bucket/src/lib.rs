//! A topic's history in object storage.
