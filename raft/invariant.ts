/**
 * Invariants of the core, checked in production too. After a violation safety is no longer
 * guaranteed, so the driver ends the process.
 */

/** Thrown when an invariant of the core is violated; `facts` hold the numbers. */
export class RaftInvariantError extends Error {
  override readonly name = 'RaftInvariantError';
  readonly facts: Readonly<Record<string, unknown>>;

  constructor(law: string, facts: Readonly<Record<string, unknown>>) {
    const shown = Object.entries(facts).map(([key, value]) => `${key}=${String(value)}`);
    super(shown.length === 0 ? law : `${law} (${shown.join(', ')})`);
    this.facts = facts;
  }
}

/** Throws RaftInvariantError; `law` states the violated invariant positively. */
export function failInvariant(law: string, facts: Readonly<Record<string, unknown>> = {}): never {
  throw new RaftInvariantError(law, facts);
}

/** For the default case of an exhaustive switch: the compiler proves that it is unreachable. */
export function unreachable(value: never): never {
  throw new RaftInvariantError('a switch covers every variant', { value: JSON.stringify(value) });
}
