/** From the claims of a verified token to its user, by the mappings and rules of its issuer. Pure. */

import { fromJson, JsonMap, type JsonObject } from '../../../resources/cel/json.ts';
import { unescapedName } from '../../../resources/cel/syntax/names.ts';
import { parse } from '../../../resources/cel/syntax/parser.ts';
import type { Expr } from '../../../resources/cel/syntax/tree.ts';
import { DYN, namedType, objectType, STRING } from '../../../resources/cel/types.ts';
import type { Value } from '../../../resources/cel/values.ts';
import type { UserInfo } from '../../types.ts';
import { refuseField } from '../files/config-file.ts';
import {
  compileCondition,
  compileExpression,
  EXTRA_TYPE,
  STRINGS_TYPE,
  withinTime,
} from '../files/expressions.ts';
import type { JwtAuthenticator } from './authentication-config.ts';

/** Throws an Error that names the mapping or rule, and quotes no claim. */
export type UserOfClaims = (claims: JsonObject) => UserInfo;

/** The claims as JSON and in CEL. */
type Token = { readonly json: JsonObject; readonly claims: Value };
type Source = { readonly claim?: string; readonly expression: string };

const OF_CLAIMS = { claims: namedType('map', STRING, DYN) };
const OF_USER = {
  user: objectType('kubernetes.UserInfo', {
    username: STRING,
    uid: STRING,
    groups: STRINGS_TYPE,
    extra: EXTRA_TYPE,
  }),
};
const CREDENTIAL_ID = 'authentication.kubernetes.io/credential-id';

/** Compiles the issuer at `field` of the file. Throws an Error with the field of a fault. */
export function compileClaims(jwt: JwtAuthenticator, field: string): UserOfClaims {
  const userOf = compileMappings(jwt.claimMappings, `${field}.claimMappings`);
  const claimRules = jwt.claimValidationRules.map((rule, at) => {
    const place = `${field}.claimValidationRules[${at}]`;
    const { claim, requiredValue, expression, message } = rule;
    const holds = claim
      ? undefined
      : compileCondition(`${place}.expression`, expression, OF_CLAIMS);
    return ({ json, claims }: Token) =>
      demand(holds ? holds({ claims }) === true : json[claim] === requiredValue, place, message);
  });
  const userRules = jwt.userValidationRules.map(({ expression, message }, at) => {
    const place = `${field}.userValidationRules[${at}]`;
    const holds = compileCondition(`${place}.expression`, expression, OF_USER);
    return (user: Value) => demand(holds({ user }) === true, place, message);
  });
  requireVerifiedEmail(jwt, field);
  return (json) =>
    withinTime(() => {
      const token = { json, claims: claimValue(json) };
      for (const check of claimRules) check(token);
      const user = userOf(token);
      const { name: username, uid = '', groups, extra = {} } = user;
      const value = fromJson({ username, uid, groups, extra });
      for (const check of userRules) check(value);
      return user;
    });
}

function compileMappings(mappings: JwtAuthenticator['claimMappings'], field: string) {
  const { username, groups, uid } = mappings;
  const nameOf = compileSource(username, `${field}.username`);
  const groupsOf = compileSource(groups, `${field}.groups`);
  const uidOf = compileSource(uid, `${field}.uid`);
  const extras = mappings.extra.map(({ key, valueExpression }, at) => {
    const place = `${field}.extra[${at}].valueExpression`;
    const evaluate = compileExpression(place, valueExpression, { variables: OF_CLAIMS });
    return ({ claims }: Token) => [key, stringsOf(evaluate({ claims }), place)] as const;
  });
  return (token: Token): UserInfo => {
    const { email_verified: isVerified = true, jti } = token.json;
    // An address that is not verified may belong to somebody else.
    demand(username.claim !== 'email' || isVerified === true, 'email_verified');
    const name = nameOf?.(token);
    const id = uidOf ? uidOf(token) : '';
    if (typeof name !== 'string' || name === '') refuseField(`${field}.username`, 'gives no name');
    if (typeof id !== 'string') refuseField(`${field}.uid`, 'gives no string');
    const extra = [
      [CREDENTIAL_ID, typeof jti === 'string' && jti !== '' ? [`JTI=${jti}`] : []] as const,
      ...extras.map((entryOf) => entryOf(token)),
    ].filter(([, values]) => values.length > 0);
    return {
      name: `${username.prefix ?? ''}${name}`,
      ...(id !== '' && { uid: id }),
      groups: stringsOf(groupsOf?.(token), `${field}.groups`).map(
        (group) => `${groups.prefix ?? ''}${group}`,
      ),
      ...(extra.length > 0 && { extra: Object.fromEntries(extra) }),
    };
  };
}

/** Undefined for a mapping that is absent. */
function compileSource({ claim, expression }: Source, field: string) {
  if (claim) return ({ json }: Token) => (Object.hasOwn(json, claim) ? json[claim] : undefined);
  if (expression === '') return undefined;
  const evaluate = compileExpression(`${field}.expression`, expression, { variables: OF_CLAIMS });
  return ({ claims }: Token): unknown => evaluate({ claims });
}

function stringsOf(value: unknown, field: string): string[] {
  const all: unknown[] = Array.isArray(value) ? value : [value ?? ''];
  if (all.every((one) => typeof one === 'string')) return all.filter((one) => one !== '');
  refuseField(field, 'gives neither a string nor a list of strings');
}

function demand(holds: boolean, field: string, message = ''): void {
  if (!holds) refuseField(field, message || 'the token does not meet it');
}

/**
 * Converts claims to CEL values as upstream does: every number is a double, and the field name
 * `a__dash__b` stands for `a-b`.
 */
function claimValue(json: unknown): Value {
  if (Array.isArray(json)) return json.map(claimValue);
  if (typeof json !== 'object' || json === null) return json as Value;
  return new Claims(json as JsonObject, claimValue);
}

class Claims extends JsonMap {
  protected override nameOf(key: string): string {
    return this.keys().includes(key) ? key : unescapedName(key);
  }
}

function requireVerifiedEmail(jwt: JwtAuthenticator, field: string): void {
  const { username, extra } = jwt.claimMappings;
  const expressions = [
    username.expression,
    ...extra.map(({ valueExpression }) => valueExpression),
    ...jwt.claimValidationRules.map(({ expression }) => expression),
  ];
  if (!reads(username.expression, 'email')) return;
  if (expressions.some((expression) => reads(expression, 'email_verified'))) return;
  const rule = 'claims.?email_verified.orValue(true) == true';
  refuseField(
    `${field}.claimMappings.username.expression`,
    `uses claims.email, so add a claim validation rule such as "${rule}"`,
  );
}

/** True if the expression, which is valid or empty, selects the claim. */
function reads(expression: string, claim: string): boolean {
  const has = (node: unknown): boolean => {
    if (typeof node !== 'object' || node === null) return false;
    const expr = node as Expr;
    if (expr.kind === 'select' && expr.field === claim && expr.operand.kind === 'name') {
      return expr.operand.name === 'claims';
    }
    return Object.values(node).some(has);
  };
  return expression !== '' && has(parse(expression, [], []));
}
