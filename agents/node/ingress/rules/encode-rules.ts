/** Turns rules into the file that the Lua program interprets. Its tables mirror the model. */

import { createHash } from 'node:crypto';
import { parseSpan } from '../../../../src/lib/address-span.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { invariant } from '../../../../src/lib/invariant.ts';
import { ADDRESS_BITS } from '../../../../src/lib/ip.ts';
import type {
  Action,
  Backend,
  Condition,
  Filter,
  PathMatch,
  Rule,
  Target,
} from '../../../common/routing/model.ts';
import { compileRegex } from './compile-regex.ts';
import { passwordOf } from './passwords.ts';
import { type Data, Serialized, serialize } from './serialize.ts';

export type RulesContext = {
  /** The name of the HAProxy backend; also asked for those of mirrors and external auth. */
  slotOf(backend: Backend): string;
  /** The port that clients connect to. */
  readonly clientPort: number;
};

/**
 * Encodes the candidates for a request, of which the first that matches applies. Equal input gives
 * equal bytes, which may hold password hashes.
 */
export type EncodeRules = (candidates: readonly Rule[]) => Steps<Uint8Array>;

/** The encoder keeps each rule's bytes, since a regex is a candidate for every path of its host. */
export function rulesEncoder(context: RulesContext): EncodeRules {
  const known = new Map<Rule, Serialized>();
  return function* (candidates) {
    const rules: Serialized[] = [];
    for (const rule of candidates) {
      const encoded = known.get(rule) ?? new Serialized(encodeRule(rule, context));
      known.set(rule, encoded);
      rules.push(encoded);
      yield;
    }
    return serialize({ port: context.clientPort, rules });
  };
}

function encodeRule(
  { source, path, conditions, filters, action }: Rule,
  context: RulesContext,
): Data {
  return {
    source,
    path: encodeMatch(path),
    conditions: conditions.map(encodeCondition),
    filters: filters.flatMap((filter) => encodeFilter(filter, source, context)),
    action: encodeAction(action, source, context),
  };
}

function encodeMatch(match: PathMatch): Data {
  return match.type === 'regex' ? { regex: compileRegex(match.value) } : match;
}

function encodeCondition(condition: Condition): Data {
  if (condition.on === 'method') return { on: 'method', match: { value: condition.method } };
  return { ...condition, match: encodeMatch(condition.match) };
}

function encodeAction(action: Action, source: string, context: RulesContext): Data {
  if (action.type !== 'forward') return action;
  const encodeTarget = ({ weight, backend, redirect, filters = [] }: Target): Data => ({
    weight,
    redirect,
    backend: backend && encodeBackend(backend, context),
    filters: filters.flatMap((filter) => encodeFilter(filter, source, context)),
  });
  const targets = action.targets.filter(({ weight }) => weight > 0);
  return { type: 'forward', targets: targets.map(encodeTarget) };
}

function encodeBackend(backend: Backend, context: RulesContext): Data {
  return {
    // Affinity cookies name a target by this, since slots differ between nodes.
    id: digest(`${backend.namespace}/${backend.service}:${backend.port}`),
    slot: context.slotOf(backend),
    service: backend.service,
    port: backend.port,
    h2: backend.protocol === 'h2' || undefined,
    sni: backend.tls?.serverName,
  };
}

function encodeFilter(filter: Filter, source: string, context: RulesContext): Data[] {
  switch (filter.type) {
    case 'sources':
      return [{ ...filter, allow: filter.allow.map(spanOf), deny: filter.deny.map(spanOf) }];
    case 'basic-auth': {
      // The first entry of a name counts, as in nginx.
      const users = filter.users.toReversed().map(([name, hash]) => [name, passwordOf(hash)]);
      return [{ ...filter, users: Object.fromEntries(users) }];
    }
    case 'client-certificate':
      return [{ ...filter, subject: filter.subject && encodeMatch(filter.subject) }];
    case 'external-auth':
    case 'mirror':
      return [{ ...filter, backend: encodeBackend(filter.backend, context) }];
    case 'rate-limit': {
      const { rates, connections } = filter;
      // The key includes the rates, because a bucket's counters have no meaning at another rate.
      const key = digest(JSON.stringify([source, rates]));
      // The limit is split into steps, because HAProxy creates the stick table entry only after the
      // first step has asked for it. The later steps use that entry.
      return [
        { type: 'rate-limit', key, rates, exempt: filter.exempt.map(spanOf) },
        ...(rates.length === 0 ? [] : [{ type: 'rate-ticket' }]),
        ...(connections === undefined ? [] : [{ type: 'connection-limit', connections }]),
      ];
    }
    default:
      return [filter];
  }
}

/** The ends of a CIDR block in hexadecimal: 8 digits for IPv4, 32 for IPv6. */
function spanOf(cidr: string): Data {
  const span = parseSpan(cidr);
  invariant(span !== undefined, 'the CIDR blocks of a rule are valid', { cidr });
  const hex = (value: bigint) => value.toString(16).padStart(ADDRESS_BITS[span.family] / 4, '0');
  return { first: hex(span.first), last: hex(span.last) };
}

function digest(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}
