//! The topics that this node wrote in and then left, as empty files in `DATA/left` (`STO-212`).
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
};

impl Home {
    pub(crate) fn remember_left(&self, topic: TopicId) -> Result<()> {
        let path = self.left_path(topic);
        let create = || -> io::Result<()> {
            fs::create_dir_all(path.with_file_name(""))?;
            File::create(&path)?;
            osier_fs::sync_parent(&path)
        };
        create().map_err(|cause| Error::file("write", &path, cause))
    }

    pub(crate) fn has_left(&self, topic: TopicId) -> bool {
        self.left_path(topic).exists()
    }

    fn left_path(&self, topic: TopicId) -> PathBuf {
        self.dir().join("left").join(topic.to_string())
    }
}
