/** Adapts objects to libp2p's public interfaces. */

import type { ComponentLogger, Logger as Libp2pLogger } from '@libp2p/interface';
import type { Logger } from '../lib/logger.ts';

/**
 * Returns a proxy of `target` in which `members` replace the properties of the same name. `target`
 * is not modified, and its own methods still call the original members.
 */
export function decorate<T extends object>(target: T, members: Partial<NoInfer<T>>): T {
  return new Proxy(target, {
    get(_, key) {
      if (Object.hasOwn(members, key)) return members[key as keyof T];
      const value = target[key as keyof T];
      const isMethod = typeof value === 'function' && !Object.hasOwn(target, key);
      return isMethod ? value.bind(target) : value;
    },
  });
}

/** libp2p formats a log line for every frame; only its errors reach our log, at debug level. */
export function adaptLogger(log: Logger): ComponentLogger {
  const forComponent = (component: string): Libp2pLogger => {
    const quiet = () => {};
    const error = (format: unknown, ...rest: unknown[]) => {
      const cause = [...rest, format].find((part) => part instanceof Error);
      log.debug({ component, cause: cause?.message }, String(format));
    };
    return Object.assign(quiet, {
      error,
      trace: quiet,
      enabled: false,
      newScope: (name: string) => forComponent(`${component}:${name}`),
    });
  };
  return { forComponent };
}
