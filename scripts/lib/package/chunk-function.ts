/**
 * Turns a chunk of the bundle from an ES module into the function that `chunk-loader.ts` runs. All
 * code keeps its line and column, so the source map still holds.
 */

import { type AnyNode, type Identifier, type Literal, parse } from 'acorn';
import { ancestor } from 'acorn-walk';

type Edit = { readonly start: number; readonly end: number; readonly text: string };

/** The first line of every chunk. It reserves a line for the header of the wrapping function. */
export const RESERVED_LINE = '//';

/**
 * Returns the source of a `ChunkFunction`. Only an entry chunk may use a top-level `await`. Throws
 * if an exported variable is assigned inside a function, because the chunk's importers would keep
 * seeing its first value.
 */
export function chunkFunction(source: string, isEntry: boolean): string {
  const imports: string[] = [];
  const exported: (readonly [name: string, local: string])[] = [];
  const edits: Edit[] = [];
  const replace = ({ start, end }: AnyNode, text: string) => edits.push({ start, end, text });
  // The variables that are assigned inside a function. Tracking names is enough, because esbuild
  // never gives an inner variable the name of a top-level one.
  const late = new Set<string>();
  const assign = (target: AnyNode, ancestors: readonly AnyNode[]) => {
    if (!ancestors.some(({ type }) => type.includes('Function'))) return;
    for (const name of boundBy(target)) late.add(name);
  };
  ancestor(parse(source, { ecmaVersion: 'latest', sourceType: 'module' }), {
    ImportDeclaration(node) {
      const module = `$need(${node.source.raw})`;
      const named: string[] = [];
      for (const one of node.specifiers) {
        // Default and namespace imports never refer to chunks. They occur only for Node's own
        // modules and for CommonJS modules, where both mean the `exports` object.
        if (one.type !== 'ImportSpecifier') imports.push(`const ${one.local.name}=${module};`);
        else named.push(property(nameOf(one.imported), one.local.name));
      }
      if (named.length > 0) imports.push(`const{${named}}=${module};`);
      if (node.specifiers.length === 0) imports.push(`${module};`);
      replace(node, '');
    },
    ExportNamedDeclaration(node) {
      for (const one of node.specifiers) exported.push([nameOf(one.exported), nameOf(one.local)]);
      replace(node, '');
    },
    ImportExpression: (node) => replace({ ...node, end: node.start + 'import'.length }, '$load'),
    MetaProperty: (node) => node.meta.name === 'import' && replace(node, '$meta'),
    AssignmentExpression: ({ left }, _, ancestors) => assign(left, ancestors),
    UpdateExpression: ({ argument }, _, ancestors) => assign(argument, ancestors),
    ForInStatement: ({ left }, _, ancestors) => assign(left, ancestors),
    ForOfStatement: ({ left }, _, ancestors) => assign(left, ancestors),
  });
  const changing = exported.find(([, local]) => late.has(local));
  if (changing) throw new Error(`the export ${changing[0]} changes after its module has run`);
  const head = `(${isEntry ? 'async ' : ''}function(require,$need,$load,$meta){"use strict";`;
  const result = exported.map(([name, local]) => property(name, local));
  // Without a prototype V8 makes the object a dictionary, and keeps no hidden class for each export.
  const tail = `return{${['__proto__:null', ...result]}}})`;
  return `${head}${imports.join('')}${edited(source, edits)}\n${tail}\n`;
}

const nameOf = (node: Identifier | Literal): string =>
  node.type === 'Identifier' ? node.name : String(node.raw);

const property = (name: string, local: string): string =>
  name === local ? name : `${name}:${local}`;

/** The variables that an assignment to `target` sets. */
function boundBy(target: AnyNode | null): string[] {
  switch (target?.type) {
    case 'Identifier':
      return [target.name];
    case 'ArrayPattern':
      return target.elements.flatMap(boundBy);
    case 'ObjectPattern':
      return target.properties.flatMap(boundBy);
    case 'Property':
      return boundBy(target.value);
    case 'AssignmentPattern':
      return boundBy(target.left);
    case 'RestElement':
      return boundBy(target.argument);
    default:
      return [];
  }
}

/**
 * Applies the edits so that the remaining code keeps its line and column: each replacement is
 * padded with newlines and spaces to the size of the text that it replaces. Padding at the end of a
 * line is omitted, because V8 keeps the source text in memory.
 */
function edited(source: string, edits: readonly Edit[]): string {
  let [result, at, spaces] = ['', 0, 0];
  const append = (code: string) => {
    if (code === '') return;
    result += code.startsWith('\n') ? code : ' '.repeat(spaces) + code;
    spaces = 0;
  };
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start)) {
    const lines = source.slice(start + text.length, end).split('\n');
    append(source.slice(at, start) + text + '\n'.repeat(lines.length - 1));
    spaces += lines.at(-1)?.length ?? 0;
    at = end;
  }
  append(source.slice(at));
  return result;
}
