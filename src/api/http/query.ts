/** Query parameters as options of the verbs. Malformed values are a 400 with upstream's message. */

import { isRecord } from '../../lib/is-record.ts';
import { checkStructure, decodeFailure } from '../../resources/common/decode.ts';
import { parseInt64 } from '../../resources/common/int64.ts';
import { badRequest } from '../status.ts';
import type {
  DeleteOptions,
  GetOptions,
  ListOptions,
  Propagation,
  WatchOptions,
} from '../types.ts';

/** The query string. The first value of a repeated parameter wins. */
export class Query {
  static readonly none = new Query('');
  readonly #params: URLSearchParams | undefined;

  constructor(text: string) {
    this.#params = text === '' ? undefined : new URLSearchParams(text);
  }

  /** The value, or undefined if absent or empty. */
  text(name: string): string | undefined {
    const value = this.#params?.get(name);
    return value === null || value === '' ? undefined : value;
  }

  all(name: string): readonly string[] {
    return this.#params?.getAll(name) ?? [];
  }

  /**
   * Parses booleans as Go's API machinery does: present and empty is true, `false` and `0` are
   * false.
   */
  flag(name: string): boolean {
    return this.optionalFlag(name) ?? false;
  }

  optionalFlag(name: string): boolean | undefined {
    const value = this.#params?.get(name);
    if (value === undefined || value === null) return undefined;
    return value !== '0' && value.toLowerCase() !== 'false';
  }

  /** A whole number; 400 if it is malformed. */
  whole(name: string): number | undefined {
    const value = this.text(name);
    if (value === undefined) return undefined;
    if (parseInt64(value) === undefined) {
      throw badRequest(`strconv.ParseInt: parsing "${value}": invalid syntax`);
    }
    return Number(value);
  }
}

export function getOptions(query: Query): GetOptions {
  return optional({ resourceVersion: query.text('resourceVersion') });
}

export function listOptions(query: Query): ListOptions {
  return optional({
    labelSelector: query.text('labelSelector'),
    fieldSelector: query.text('fieldSelector'),
    limit: query.whole('limit'),
    continueToken: query.text('continue'),
    resourceVersion: query.text('resourceVersion'),
    resourceVersionMatch: query.text('resourceVersionMatch'),
    sendInitialEvents: query.optionalFlag('sendInitialEvents'),
  });
}

export function watchOptions(query: Query): WatchOptions {
  return optional({
    labelSelector: query.text('labelSelector'),
    fieldSelector: query.text('fieldSelector'),
    resourceVersion: query.text('resourceVersion'),
    resourceVersionMatch: query.text('resourceVersionMatch'),
    allowWatchBookmarks: query.optionalFlag('allowWatchBookmarks'),
    sendInitialEvents: query.optionalFlag('sendInitialEvents'),
    timeoutSeconds: query.whole('timeoutSeconds'),
  });
}

const DELETE_OPTIONS = 'io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions';

/**
 * Options of a delete: from the body if there is one, ignoring the query; otherwise from the query.
 */
export function deleteOptions(query: Query, body: unknown, warnings: string[] = []): DeleteOptions {
  if (isRecord(body)) {
    // `checkStructure` drops unknown fields, so a client cannot set the options that are reserved
    // for controllers.
    const fault = decodeFailure(
      checkStructure(body, DELETE_OPTIONS, { warn: (text) => warnings.push(text) }),
    );
    if (fault !== undefined) throw badRequest(fault);
    return body;
  }
  return optional({
    gracePeriodSeconds: query.whole('gracePeriodSeconds'),
    // Other values are refused together with all other errors in the options.
    propagationPolicy: query.text('propagationPolicy') as Propagation | undefined,
    orphanDependents: query.optionalFlag('orphanDependents'),
  });
}

type Optional<T> = { [K in keyof T]?: Exclude<T[K], undefined> };

/** Drops the keys whose value is undefined. */
function optional<T extends object>(values: T): Optional<T> {
  for (const key of Object.keys(values) as (keyof T)[]) {
    if (values[key] === undefined) delete values[key];
  }
  return values as Optional<T>;
}
