//! The topics that this node wrote in and then left (`STO-212`): empty files in `DATA/left`, or rows
//! of the store if there is no data directory.
//!
//! Other members still hold those entries. A node that joins again must fetch them before it writes,
//! or it would fork its chain.

use std::{
    fs::{self, File},
    io,
    path::PathBuf,
};

use osier_core::TopicId;

use crate::{
    error::{Error, Result},
    home::Home,
    node::{Inner, Storage},
};

impl Inner {
    pub(crate) fn remember_left(&self, topic: TopicId) -> Result<()> {
        match self.storage {
            Storage::Directory => self.home.remember_left(topic),
            Storage::SoleFile => Ok(self.store()?.remember_left(topic)?),
        }
    }

    pub(crate) fn has_left(&self, topic: TopicId) -> Result<bool> {
        match self.storage {
            Storage::Directory => Ok(self.home.has_left(topic)),
            Storage::SoleFile => Ok(self.store()?.has_left(topic)?),
        }
    }
}

impl Home {
    fn remember_left(&self, topic: TopicId) -> Result<()> {
        let path = self.left_path(topic);
        let create = || -> io::Result<()> {
            fs::create_dir_all(path.with_file_name(""))?;
            File::create(&path)?;
            osier_fs::sync_parent(&path)
        };
        create().map_err(|cause| Error::file("write", &path, cause))
    }

    fn has_left(&self, topic: TopicId) -> bool {
        self.left_path(topic).exists()
    }

    fn left_path(&self, topic: TopicId) -> PathBuf {
        self.dir().join("left").join(topic.to_string())
    }
}
