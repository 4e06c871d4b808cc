/**
 * The gate: checks types, lint and format, layering and unused exports, while the unit tests run.
 */

import { spawn } from 'node:child_process';
import { findViolations } from '../layering.ts';
import { findUnusedExports } from '../unused-exports.ts';
import type { TestRun } from './test-run.ts';
import { TIERS } from './tiers.ts';

const CHECKS: Readonly<Record<string, (root: string) => Promise<boolean>>> = {
  types: (root) => runTool(root, 'tsc', ['--noEmit', '-p', '.']),
  'types of the console': (root) => runTool(root, 'tsc', ['--noEmit', '-p', 'src/console']),
  'lint and format': (root) =>
    runTool(root, 'biome', ['ci', '--colors=off', '--error-on-warnings', '.']),
  layering,
  'unused exports': unusedExports,
};

/** Runs the checks and the `unitFiles` as parts of `run`. */
export async function runGate(run: TestRun, unitFiles: readonly string[]): Promise<void> {
  const checks = async (): Promise<void> => {
    for (const [name, check] of Object.entries(CHECKS)) await run.check(name, check);
  };
  await Promise.all([checks(), run.files('unit', unitFiles, { jobs: TIERS.unit.jobs })]);
}

/**
 * Runs a tool at a lower priority than the unit tests that run at the same time, because those
 * depend on timers.
 */
function runTool(root: string, program: string, args: readonly string[]): Promise<boolean> {
  return new Promise((resolve) => {
    const child = spawn('nice', ['-n', '5', `${root}/node_modules/.bin/${program}`, ...args], {
      cwd: root,
      stdio: 'inherit',
    });
    child.once('error', () => resolve(false));
    child.once('exit', (code) => resolve(code === 0));
  });
}

async function layering(root: string): Promise<boolean> {
  const violations = await findViolations(root);
  for (const { file, imports, why } of violations) console.log(`  ${file}: ${imports}: ${why}`);
  return violations.length === 0;
}

async function unusedExports(root: string): Promise<boolean> {
  const unused = await findUnusedExports(root);
  for (const { file, name } of unused) console.log(`  ${file}: nobody imports ${name}`);
  return unused.length === 0;
}
