//! System packages: installed when running as root on Debian, and [`Unavailable`] elsewhere.

use std::{env, fs::File, path::Path, thread};

use anyhow::{Result, bail};
use cargo_metadata::semver::Version;

use crate::{left_out::Unavailable, process::Cmd};

/// What `engines` asks for in `sdk/typescript/package.json`.
const NODE_MIN: Version = Version::new(26, 0, 0);

pub(crate) fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

pub(crate) fn git() -> Result<()> {
    install_unless(works("git --version"), "git")
}

/// The right to create network namespaces, and the tools to partition them.
pub(crate) fn namespaces() -> Result<()> {
    if !works("unshare --net true") {
        let why = "network namespaces need root on Linux, and in a container CAP_SYS_ADMIN";
        bail!(Unavailable(why.to_owned()));
    }
    let present = works("ip -V") && works("nft --version");
    install_unless(present, "iproute2 nftables")
}

/// The path of libfaketime, which gives one process a wrong clock.
pub(crate) fn faketime() -> Result<String> {
    let library = format!(
        "/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1",
        env::consts::ARCH
    );
    install_unless(Path::new(&library).exists(), "libfaketime")?;
    Ok(library)
}

pub(crate) fn clang() -> Result<()> {
    let present = works("clang --version") && works("llvm-ar --version");
    install_unless(present, "clang llvm")
}

pub(crate) fn debhelper() -> Result<()> {
    install_unless(works("dh --list"), "debhelper")
}

pub(crate) fn mmdebstrap() -> Result<()> {
    install_unless(works("mmdebstrap --version"), "mmdebstrap")
}

pub(crate) fn shellcheck() -> Result<()> {
    install_unless(works("shellcheck --version"), "shellcheck")
}

pub(crate) fn python() -> Result<()> {
    let present = works("python3 -m ensurepip --version");
    install_unless(present, "python3 python3-venv")
}

/// Debian's package is too old, so this installs nothing.
pub(crate) fn node() -> Result<()> {
    if !works("npm --version") {
        bail!(Unavailable(format!(
            "it needs Node.js {NODE_MIN} or newer, with npm; put it on the PATH"
        )));
    }
    let version = Cmd::new("node --print process.versions.node").output()?;
    let version = Version::parse(version.trim())?;
    if version < NODE_MIN {
        bail!(Unavailable(format!(
            "Node.js {version} is too old; put {NODE_MIN} or newer first on the PATH"
        )));
    }
    Ok(())
}

pub(crate) fn chromium() -> Result<()> {
    let names = [
        "chromium",
        "chromium-browser",
        "google-chrome-stable",
        "google-chrome",
    ];
    let present = env::var_os("OSIER_CHROMIUM").is_some()
        || names.iter().any(|name| works(&format!("{name} --version")));
    install_unless(present, "chromium fonts-dejavu-core")
}

pub(crate) fn firefox() -> Result<()> {
    let present = env::var_os("OSIER_FIREFOX").is_some()
        || works("firefox-esr --version")
        || works("firefox --version");
    install_unless(present, "firefox-esr fonts-dejavu-core")
}

fn install_unless(present: bool, packages: &str) -> Result<()> {
    if present {
        return Ok(());
    }
    if !works("apt-get --version") || Cmd::new("id -u").output()?.trim() != "0" {
        bail!(Unavailable(format!(
            "only root on Debian can have these packages installed; install them or their \
             equivalents yourself: {packages}"
        )));
    }
    // Tasks run side by side, and `apt-get update` fails instead of waiting for another one.
    let turn = File::open("/var/lib/apt")?;
    turn.lock()?;
    Cmd::new("apt-get update -qq").run()?;
    Cmd::new("apt-get install -y -qq --no-install-recommends")
        .args(packages.split(' '))
        .env("DEBIAN_FRONTEND", "noninteractive")
        .run()
}

fn works(line: &str) -> bool {
    Cmd::new(line).output().is_ok()
}
