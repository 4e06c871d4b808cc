/**
 * Runs the gate, the checks that every change must pass: types, lint and format, layering, the
 * unit, golden and property tests, and a short simulation. `npm run check`
 */

import { dirname } from 'node:path';
import { runGate } from './lib/test-runner/gate.ts';
import { findTests } from './lib/test-runner/run-tests.ts';
import { forwardSigterm } from './lib/test-runner/test-process.ts';
import { TestRun } from './lib/test-runner/test-run.ts';
import { tierOf } from './lib/test-runner/tiers.ts';
import { Times } from './lib/test-runner/times.ts';

const root = dirname(import.meta.dirname);
const files = (await findTests(root)).filter((file) => tierOf(file) === 'unit');
const run = new TestRun(root);
forwardSigterm();
await runGate(run, (await Times.read(root)).longestFirst(files));
process.exitCode = run.close();
