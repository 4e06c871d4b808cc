/**
 * Redacts decrypted values from a delivery's messages before they reach the status, which more
 * people can read than Secrets.
 */

import type { Trouble } from '../../../../extension/releases/health.ts';
import { redactorOf } from '../../../../extension/secrecy/redactor.ts';
import type { Folder } from '../folder-store.ts';
import type { Delivery } from './delivery.ts';

/** Wraps a delivery or trouble so that no message or warning has a secret word of these folders. */
export function redacted(
  delivery: Delivery | Trouble,
  folders: readonly Folder[],
): Delivery | Trouble {
  const redact = redactorOf(folders.flatMap(({ secretWords = [] }) => secretWords));
  const reword = <T extends Trouble | undefined>(trouble: T): T =>
    trouble && { ...trouble, message: redact(trouble.message) };
  if ('reason' in delivery) return reword(delivery);
  return {
    verb: delivery.verb,
    prunesAtOnce: delivery.prunesAtOnce,
    get warnings() {
      return delivery.warnings.map(redact);
    },
    byKey: () => delivery.byKey(),
    describe: () => delivery.describe(),
    concerns: (key) => delivery.concerns(key),
    prepare: async (...given) => delivery.prepare?.(...given),
    async rehearse(removed, signal) {
      const { trouble, losses = [] } = await delivery.rehearse(removed, signal);
      return { trouble: reword(trouble), losses: losses.map(redact) };
    },
    async apply(signal, options) {
      const delivered = await delivery.apply(signal, options);
      return { ...delivered, trouble: reword(delivered.trouble) };
    },
    health: async () => reword(await delivery.health()),
  };
}
