//! Privacy by access control lists.

use std::{
    fs::{self, File},
    io,
    path::Path,
};

pub(crate) use fs4::available_space;
use windows_permissions::{
    LocalBox, SecurityDescriptor,
    constants::{SeObjectType, SecurityInformation},
    wrappers::{
        ConvertSecurityDescriptorToStringSecurityDescriptor, GetNamedSecurityInfo,
        SetNamedSecurityInfo,
    },
};

use crate::{Exposure, access_list};

pub(crate) fn create_private_dir(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    restrict(dir, access_list::PRIVATE_DIR)
}

pub(crate) fn create_private_file(path: &Path) -> io::Result<File> {
    // The standard library cannot pass a list at creation, so it is set while the file is empty.
    let file = File::create_new(path)?;
    restrict(path, access_list::PRIVATE_FILE)?;
    Ok(file)
}

fn restrict(path: &Path, descriptor: &str) -> io::Result<()> {
    let descriptor: LocalBox<SecurityDescriptor> = descriptor.parse()?;
    SetNamedSecurityInfo(
        path,
        SeObjectType::SE_FILE_OBJECT,
        SecurityInformation::Dacl | SecurityInformation::ProtectedDacl,
        None,
        None,
        descriptor.dacl(),
        None,
    )
}

pub(crate) fn exposure(path: &Path) -> io::Result<Option<Exposure>> {
    let descriptor = GetNamedSecurityInfo(
        path,
        SeObjectType::SE_FILE_OBJECT,
        SecurityInformation::Dacl,
    )?;
    // Read as text, because `dacl()` panics on the null list of a FAT volume.
    let list = ConvertSecurityDescriptorToStringSecurityDescriptor(
        &descriptor,
        SecurityInformation::Dacl,
    )?;
    let is_exposed = access_list::admits_all_users(&list.to_string_lossy());
    Ok(is_exposed.then_some(Exposure::AccessList))
}

/// Windows has no call for this. NTFS keeps directory changes in its journal.
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Unix")]
pub(crate) fn sync_dir(_: &Path) -> io::Result<()> {
    Ok(())
}

pub(crate) fn is_deleted(file: &File) -> bool {
    winapi_util::file::information(file).is_ok_and(|file| file.number_of_links() == 0)
}

/// A file has no permission bits here, so nothing calls for this.
pub(crate) fn make_private(_: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// New files inherit their directory's access control list.
pub(crate) fn hand_to_owner(_: &Path, _: std::time::SystemTime) {}

pub(crate) fn is_root_for_another(_: &Path) -> bool {
    false
}
