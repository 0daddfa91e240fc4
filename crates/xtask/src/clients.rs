//! The clients suite: generators on `/openapi.json`, and the TypeScript and Python packages.

use std::collections::BTreeMap;

use anyhow::Result;
use cargo_metadata::camino::Utf8PathBuf;

use crate::{process::Cmd, released, report, system, workspace::Workspace};

pub(crate) fn run(workspace: &Workspace) -> Result<()> {
    let mut sdks = Sdks::install(workspace)?;
    Cmd::new("npm ci --no-audit --no-fund --ignore-scripts")
        .dir("sdk/tests")
        .run()?;
    // The other tests run even if this clone lacks the release.
    let released = released::sdks(workspace, released::NEWEST);
    if let Ok(released) = &released {
        sdks.variables.insert("RELEASED_SDKS", released.clone());
    }
    report::all([
        sdks.python("pytest"),
        sdks.python("mypy --strict ."),
        sdks.python("ruff check"),
        sdks.python("ruff format --check"),
        sdks.typescript("npm run lint"),
        sdks.typescript("npm test"),
    ])?;
    released.map(drop)
}

/// The older SDKs with this node, and these SDKs with a node of 0.2.0, which has no keys for writes.
pub(crate) fn with_older_releases(workspace: &Workspace) -> Result<()> {
    let mut sdks = Sdks::install(workspace)?;
    sdks.typescript("npm run build")?;
    let binary = workspace.binary(&released::binary_name(released::V0_2));
    sdks.variables.insert("RELEASED_BIN", binary);
    let mut results = vec![sdks.typescript("node --test build/test/behaviours.test.js")];
    for commit in released::older_with_sdks() {
        let source = released::sdks(workspace, commit)?;
        sdks.variables.insert("RELEASED_SDKS", source);
        results.push(sdks.python("pytest tests/test_released.py"));
        results.push(sdks.typescript("node --test build/test/released.test.js"));
    }
    report::all(results)
}

/// Both SDKs, with their development dependencies.
struct Sdks {
    python: Utf8PathBuf,
    variables: BTreeMap<&'static str, Utf8PathBuf>,
}

impl Sdks {
    fn install(workspace: &Workspace) -> Result<Self> {
        system::node()?;
        system::python()?;
        let venv = workspace.target.join("clients-python");
        Cmd::new("python3 -m venv").args([&venv]).run()?;
        let python = venv.join("bin/python");
        // The behaviours that all SDKs share run under npm, also those of Python.
        let variables = BTreeMap::from([
            ("SDK_PYTHON", python.clone()),
            ("OSIER_BIN", workspace.binary("osier")),
        ]);
        let sdks = Self { python, variables };
        sdks.python("pip install --quiet --disable-pip-version-check -r requirements.txt")?;
        sdks.typescript("npm ci --no-audit --no-fund --ignore-scripts")?;
        Ok(sdks)
    }

    fn python(&self, module: &str) -> Result<()> {
        let python = Cmd::program(&self.python).dir("sdk");
        self.run(python.args(["-m"]).args(module.split(' ')))
    }

    fn typescript(&self, line: &str) -> Result<()> {
        self.run(Cmd::new(line).dir("sdk/typescript"))
    }

    fn run(&self, mut cmd: Cmd) -> Result<()> {
        for (name, value) in &self.variables {
            cmd = cmd.env(name, value);
        }
        cmd.run()
    }
}
