/** The result of a check of `skein doctor`. */

export type Finding =
  | { readonly level: 'ok'; readonly detail: string }
  | { readonly level: 'warning' | 'error'; readonly detail: string; readonly remedy: string };

/** A feature or speed is lost. */
export const warning = (detail: string, remedy: string): Finding => ({
  level: 'warning',
  detail,
  remedy,
});

/** The node does not start, or does not work. */
export const failure = (detail: string, remedy: string): Finding => ({
  level: 'error',
  detail,
  remedy,
});

/** The problems; without any, one finding that says `detail`. */
export function orElse(problems: readonly (Finding | false)[], detail: string): Finding[] {
  const found = problems.filter((problem) => problem !== false);
  return found.length > 0 ? found : [{ level: 'ok', detail }];
}

/** Splits a message of the form `problem; remedy`, as errors and health checks have them. */
export function fromMessage(level: 'warning' | 'error', message: string, remedy: string): Finding {
  const [, detail = message, own = remedy] = /^(.*); (.*)$/s.exec(message) ?? [];
  return { level, detail, remedy: own };
}
