//! The clients suite: generators on `/openapi.json`, and the TypeScript and Python packages.

use anyhow::Result;

use crate::{process::Cmd, released, report, system, workspace::Workspace};

const DIR: &str = "sdk";

/// Release 0.2.0, whose node has no keys for writes.
const RELEASED_BIN: &str = "osier-efb00b8";

pub(crate) fn run(workspace: &Workspace) -> Result<()> {
    system::node()?;
    system::python()?;
    let venv = workspace.target.join("clients-python");
    // The other tests run even if this clone lacks the release.
    let released = released::provide(workspace).and_then(|()| released::sdks(workspace));
    let run = |mut cmd: Cmd| {
        if let Ok(sdks) = &released {
            cmd = cmd
                .env("RELEASED_SDKS", sdks)
                .env("RELEASED_BIN", workspace.binary(RELEASED_BIN));
        }
        // The behaviours that all SDKs share run under npm, also those of Python.
        cmd.env("SDK_PYTHON", venv.join("bin/python"))
            .env("OSIER_BIN", workspace.binary("osier"))
            .run()
    };
    let npm = |line| run(Cmd::new(line).dir(format!("{DIR}/typescript")));
    let python = |module: &str| {
        let python = Cmd::program(venv.join("bin/python")).dir(DIR);
        run(python.args(["-m"]).args(module.split(' ')))
    };
    Cmd::new("python3 -m venv").args([&venv]).run()?;
    python("pip install --quiet --disable-pip-version-check -r requirements.txt")?;
    npm("npm ci --no-audit --no-fund --ignore-scripts")?;
    report::all([
        python("pytest"),
        python("mypy --strict ."),
        python("ruff check"),
        python("ruff format --check"),
        npm("npm run lint"),
        npm("npm test"),
    ])?;
    released.map(drop)
}
