/** Creating by YAML: the editor, and a skeleton of any kind to start from. */

import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { kindOf, kinds } from '../../api/discovery.ts';
import type { KindRef } from '../../api/types.ts';
import { Button } from '../../ui/button.tsx';
import { SelectField } from '../../ui/fields.tsx';
import { groupKindOf } from '../common/values.ts';
import { Editor, type Refusal } from '../editor/editor.tsx';
import { loadSchema } from '../editor/load-schema.ts';
import { writeYaml } from '../editor/manifests.ts';
import { skeletonOf } from './skeleton.ts';

type YamlViewProps = {
  /** Undefined until the user has typed: the editor then shows the chosen kind's skeleton. */
  readonly draft: string | undefined;
  readonly onDraft: (text: string) => void;
  readonly initialKind: KindRef;
  readonly namespace: string;
  readonly refusal: Refusal | undefined;
  /** The buttons that create or apply `text`. */
  readonly children: (text: string) => ComponentChildren;
};

export function YamlView(props: YamlViewProps) {
  const { draft, onDraft, namespace } = props;
  const creatable = kinds.value.filter((one) => one.preferred && one.verbs.includes('create'));
  const [kind, setKind] = useState(kindOf(props.initialKind) ?? creatable[0]);
  const [skeleton, setSkeleton] = useState('');
  useEffect(() => {
    if (kind === undefined) return;
    let wanted = true;
    void loadSchema(kind).then(
      (schema) => wanted && setSkeleton(writeYaml(skeletonOf(kind, schema, namespace))),
    );
    return () => {
      wanted = false;
    };
  }, [kind, namespace]);
  const text = draft ?? skeleton;
  const append = () => onDraft(text.trim() ? `${text.trimEnd()}\n---\n${skeleton}` : skeleton);
  return (
    <div class="stack">
      <div class="toolbar">
        <SelectField
          label="Kind"
          value={kind ? groupKindOf(kind) : ''}
          options={creatable.map(groupKindOf).sort()}
          onValue={(name) => setKind(creatable.find((one) => groupKindOf(one) === name))}
        />
        <Button icon="plus" onClick={append}>
          Add a skeleton
        </Button>
        {props.children(text)}
        <span class="muted">Objects without a namespace go to {namespace}.</span>
      </div>
      <Editor text={text} onText={onDraft} refusal={props.refusal} />
    </div>
  );
}
