/** The rules that HAProxy's maps cannot express, interpreted by a Lua program. */

export { rulesEncoder } from './encode-rules.ts';
export { passwordSection } from './passwords.ts';
export { type RulesConfig, readScripts, rulesConfig } from './rules-config.ts';
