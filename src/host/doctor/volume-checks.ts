/**
 * Tries the programs and devices that replicated volumes need. A node works without them, so every
 * problem is only a warning.
 */

import { open } from 'node:fs/promises';
import { whyNoNbd } from '../../../agents/node/common/kernel-nbd.ts';
import {
  missingPrerequisites,
  STORAGE_DAEMON,
  VOLUME_DEVICES,
  VOLUME_PROGRAMS,
} from '../../../agents/node/common/replicated-prerequisites.ts';
import { messageOf } from '../../lib/errors.ts';
import { packageName } from '../../lib/linux/packages.ts';
import { type Finding, isRoot, notTried, orElse, warning } from './finding.ts';
import { tryProgram } from './try-program.ts';

const ALL_WORK = 'the programs and devices for replicated volumes work';

/** Opening a device loads its module, and changes nothing else. */
export async function checkVolumes(): Promise<Finding[]> {
  const problems = await Promise.all([
    ...VOLUME_PROGRAMS.map(async (wanted) => {
      const isDaemon = wanted === STORAGE_DAEMON;
      const { program } = wanted;
      const outcome = await tryProgram(program, [isDaemon ? '--help' : '-V']);
      if (outcome.kind === 'failed')
        return `${program} does not run (${outcome.complaint}): reinstall ${packageName(wanted.package)}`;
      const lacksFuse = isDaemon && outcome.kind === 'ran' && !outcome.said.includes(']fuse,');
      return lacksFuse ? `${program} is built without FUSE: install a build of QEMU with it` : [];
    }),
    ...(isRoot() ? Object.entries(VOLUME_DEVICES).map(whyNotOpened) : []),
  ]);
  const findings = evaluateVolumeSupport([...missingPrerequisites(), ...problems.flat()]);
  if (isRoot())
    return findings.every(({ level }) => level === 'ok') ? [await describeDevice()] : findings;
  const untried = notTried(Object.keys(VOLUME_DEVICES).join(' and '));
  return [...findings.filter(({ level }) => level !== 'ok'), untried];
}

/** Both kinds of device work, so neither is worth a warning. */
async function describeDevice(): Promise<Finding> {
  const why = await whyNoNbd('look');
  const device = why === undefined ? 'with NBD devices' : `with loop devices: ${why}`;
  return { level: 'ok', detail: `${ALL_WORK}, ${device}` };
}

/**
 * Returns why the device cannot be opened, if so. A device that does not exist is not reported
 * here, because `missingPrerequisites` reports it.
 */
async function whyNotOpened([path, module]: [string, string]): Promise<string[]> {
  try {
    await (await open(path, 'r+')).close();
    return [];
  } catch (error) {
    const { code = messageOf(error) } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return [];
    const remedy = `run "modprobe ${module}"; in a container, allow the device`;
    return [`${path} cannot be opened (${code}): ${remedy}`];
  }
}

/** Turns texts of the form `problem: remedy` into findings. Pure. */
export function evaluateVolumeSupport(missing: readonly string[]): Finding[] {
  const findings = missing.map((text) => {
    const [, problem, remedy = ''] = /^(.*): (.*)$/s.exec(text) ?? [];
    return warning(`${problem}, so this node cannot hold replicated volumes`, remedy);
  });
  return orElse(findings, ALL_WORK);
}
