/** Checks orders and reports from the mesh: the other node may be of another release, or untrusted. */

import { SkeinError } from '../../../../lib/errors.ts';
import {
  isAmount,
  isText,
  listOf,
  optional,
  type Shape,
  withFields,
} from '../../../../lib/shapes.ts';
import type { InstallerOrder, InstallerReport } from '../../protocol/installer.ts';

const matching =
  (pattern: RegExp): Shape =>
  (value) =>
    typeof value === 'string' && pattern.test(value);

const id = matching(/^[a-z0-9-]{1,64}$/);
const digest = matching(/^sha256:[0-9a-f]{64}$/);
const word = matching(/^[!-~]{1,128}$/);
const message = matching(/^\P{Cc}{0,2048}$/u);
const isFlag: Shape = (value) => typeof value === 'boolean';
const DIGESTS_MAX = 64;
const SOURCES = { from: listOf(isText), url: optional(isText) };
const TERMS = { id, digest, keys: listOf(isText), level: isAmount };

const ORDERS: Readonly<Record<InstallerOrder['action'], Record<string, Shape>>> = {
  report: {},
  fetch: { digest, ...SOURCES },
  prepare: { ...TERMS, ...SOURCES },
  install: { ...TERMS, confirmSeconds: isAmount },
  confirm: { id },
  undo: { id },
  release: { id, digests: listOf(digest, DIGESTS_MAX) },
};

const levels = withFields({ min: isAmount, max: isAmount });
const facts = optional(withFields({ version: word, architecture: word, levels }));
const isPreparation = tagged('phase', {
  Working: { message },
  Ready: { facts },
  Failed: { reason: word, message },
});
const isInstallation = withFields({
  ...{ id, fromVersion: word, toVersion: word, message, canUndo: isFlag },
  phase: matching(/^(Installing|Trial|Confirmed|RollingBack|RolledBack|Aborted)$/),
});
const isReport = withFields({
  version: word,
  architecture: word,
  packages: listOf(digest, DIGESTS_MAX),
  preparation: optional(isPreparation),
  installation: optional(isInstallation),
});

/** Throws data-damaged for an unknown form. */
export function parseOrder(value: unknown): InstallerOrder {
  if (tagged('action', ORDERS)(value)) return value as InstallerOrder;
  throw new SkeinError('data-damaged', 'the node does not understand this order of an upgrade');
}

/** Throws data-damaged for an unknown form. */
export function parseReport(value: unknown): InstallerReport {
  if (isReport(value)) return value as InstallerReport;
  throw new SkeinError('data-damaged', "the node's report of its upgrade is malformed");
}

function tagged(tag: string, variants: Readonly<Record<string, Record<string, Shape>>>): Shape {
  return (value) =>
    Object.entries(variants).some(([name, fields]) =>
      withFields({ [tag]: (found) => found === name, ...fields })(value),
    );
}
