// Runs the given test files, with a time limit for each: Node.js 18 has no `--test-timeout`.

import { run } from 'node:test'
import { spec } from 'node:test/reporters'

run({ files: process.argv.slice(2), concurrency: 2, timeout: 120_000 })
  .on('test:fail', () => (process.exitCode = 1))
  .compose(new spec())
  .pipe(process.stdout)
