/** Lets a feature default and validate a value as the API does with a custom resource. */

export type { SchemaNode } from '../schema-types.ts';
export { applyDefaults } from './defaults.ts';
export { compileSchema } from './schema.ts';
export { validateValue } from './validate.ts';
