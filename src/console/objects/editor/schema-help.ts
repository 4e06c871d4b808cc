/** Completion, descriptions and marks from the schema, as extensions of CodeMirror. */

import { autocompletion, type CompletionContext } from '@codemirror/autocomplete';
import { type Extension, StateEffect, StateField } from '@codemirror/state';
import { EditorView, hoverTooltip, keymap, showTooltip, type Tooltip } from '@codemirror/view';
import type { KindRef } from '../../api/types.ts';
import { cursorAt } from './cursor.ts';
import { loadSchema } from './load-schema.ts';
import { type Problem, readManifests } from './manifests.ts';

const describe = StateEffect.define<Tooltip | null>();

/**
 * The description tooltip that was opened by keyboard. It closes when the cursor or focus moves.
 */
const description = StateField.define<Tooltip | null>({
  create: () => null,
  update(shown, { effects, docChanged, selection }) {
    const asked = effects.find((effect) => effect.is(describe));
    return asked ? asked.value : docChanged || selection ? null : shown;
  },
  provide: (field) => showTooltip.from(field),
});

export const schemaHelp: Extension = [
  autocompletion({ override: [complete], icons: false }),
  hoverTooltip((view, offset) => tooltipAt(view, offset), { hideOnChange: true }),
  description,
  EditorView.focusChangeEffect.of((_, focusing) => (focusing ? null : describe.of(null))),
  keymap.of([{ key: 'Escape', run: hideDescription }]),
  keymap.of(['F1', 'Mod-i'].map((key) => ({ key, run: describeAtCursor }))),
];

/** Finds syntax errors, unknown fields and wrong types. */
export async function problemsIn(text: string): Promise<Problem[]> {
  const { manifests, problems } = readManifests(text);
  for (const { value, problemAt } of manifests) {
    const faults = (await loadSchema(value as KindRef)).check(value);
    problems.push(...faults.map(({ field, message }) => problemAt(field, message)));
  }
  return problems;
}

async function complete(context: CompletionContext) {
  const word = context.matchBefore(/[\w-]*/);
  const { of, parent, key, inValue } = cursorAt(context.state.doc.toString(), context.pos);
  // Do not open the completion list on an empty line unless asked. It would capture the Enter key
  // that was meant to start the next line.
  if (word === null || (!/^\w/.test(word.text) && !context.explicit)) return null;
  const schema = await loadSchema(of);
  const field = schema.at(inValue && key !== undefined ? [...parent, key] : parent);
  const values = field?.enum ?? (field?.type === 'boolean' ? [true, false] : []);
  const names = inValue ? [] : Object.keys(field?.properties ?? {});
  const options = [
    ...values.map((value) => ({ label: String(value) })),
    ...names.map((name) => {
      const { type = '', description: info = '' } = schema.at([...parent, name]) ?? {};
      const required = field?.required?.includes(name) ?? false;
      const apply = key === undefined ? `${name}: ` : name;
      const detail = required ? `${type}, required` : type;
      return { label: name, apply, detail, boost: Number(required), ...(info && { info }) };
    }),
  ];
  return { from: word.from, options, validFor: /^[\w-]*$/ };
}

async function tooltipAt(view: EditorView, offset: number, anywhere = false) {
  const { of, parent, key, inValue } = cursorAt(view.state.doc.toString(), offset);
  if (key === undefined || (inValue && !anywhere)) return null;
  const field = (await loadSchema(of)).at([...parent, key]);
  if (field === undefined) return null;
  const text = `${key}${field.type ? ` (${field.type})` : ''}\n${field.description ?? ''}`.trim();
  const create = () => {
    const dom = document.createElement('div');
    dom.className = 'cm-description';
    dom.textContent = text;
    return { dom };
  };
  return { pos: offset, create, text };
}

function hideDescription(view: EditorView): boolean {
  const shown = view.state.field(description) !== null;
  if (shown) view.dispatch({ effects: describe.of(null) });
  return shown;
}

function describeAtCursor(view: EditorView): boolean {
  const { state } = view;
  void tooltipAt(view, state.selection.main.head, true).then((tooltip) => {
    if (view.state.doc !== state.doc) return;
    const spoken = EditorView.announce.of(tooltip?.text ?? 'This line has no description.');
    view.dispatch({ effects: [describe.of(tooltip), spoken] });
  });
  return true;
}
