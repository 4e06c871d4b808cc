/** The tab with an object's YAML. It follows the object until the user starts to type. */

import { useEffect, useMemo, useState } from 'preact/hooks';
import { useCan } from '../../api/access.ts';
import { kindOf } from '../../api/discovery.ts';
import { asError } from '../../api/errors.ts';
import { refOf } from '../../api/refs.ts';
import type { KubeObject } from '../../api/types.ts';
import { Button } from '../../ui/button.tsx';
import { CopyButton } from '../../ui/command.tsx';
import { objectHref } from '../../ui/location.ts';
import { Empty, Failure, Loading } from '../../ui/states.tsx';
import { toast } from '../../ui/toast.tsx';
import { useTask } from '../common/task.tsx';
import { groupKindOf } from '../common/values.ts';
import { useDraft } from './drafts.ts';
import { type Review, readExactly, reviewEdit } from './edit.ts';
import { Editor, type Refusal } from './editor.tsx';
import { readManifests, writeSortedYaml } from './manifests.ts';
import { ReviewDialog } from './review-dialog.tsx';
import { problemsOf } from './writes.ts';

type Draft = { readonly base: KubeObject; readonly text: string };

export function YamlTab({ object }: { readonly object: KubeObject }) {
  const [revealed, setRevealed] = useState(groupKindOf(object) !== 'Secret');
  const [exact, setExact] = useState<KubeObject | Error>();
  useEffect(() => {
    let wanted = true;
    // Read the object again: the watch's copy went through JSON.parse, which rounds large integers.
    void readExactly(refOf(object), '0')
      .catch(asError)
      .then((read) => wanted && setExact((old) => (read instanceof Error ? (old ?? read) : read)));
    return () => {
      wanted = false;
    };
  }, [object.metadata.resourceVersion]);
  if (!revealed) {
    return (
      <Empty title="The YAML contains the Secret's values" icon="lock">
        <Button onClick={() => setRevealed(true)}>Show the YAML</Button>
      </Empty>
    );
  }
  if (exact === undefined) return <Loading />;
  return exact instanceof Error ? <Failure error={exact} /> : <ObjectEditor live={exact} />;
}

function ObjectEditor({ live }: { readonly live: KubeObject }) {
  const subject = refOf(live);
  const mayEdit = useCan('update', subject) && kindOf(subject)?.verbs.includes('update');
  const [draft, setDraft] = useDraft<Draft>(objectHref(subject));
  const [refusal, setRefusal] = useState<Refusal>();
  const [review, setReview] = useState<Review>();
  const checking = useTask();
  const base = draft?.base ?? live;
  const baseText = useMemo(() => writeSortedYaml(base), [base]);
  const text = draft?.text ?? baseText;
  const check = async () => {
    const outcome = await reviewText({ base, text });
    setRefusal('problems' in outcome ? outcome : undefined);
    setReview('problems' in outcome ? undefined : outcome);
  };
  const discard = () => {
    setDraft(undefined);
    setRefusal(undefined);
    setReview(undefined);
  };
  const onApplied = () => {
    discard();
    toast(`${subject.kind} ${subject.name} is changed.`);
  };
  return (
    <div class="stack">
      <div class="row">
        {mayEdit && (
          <>
            <Button
              variant="primary"
              disabled={!draft}
              busy={checking.busy}
              onClick={() => checking.run(check)}
            >
              Review changes
            </Button>
            <Button disabled={!draft} onClick={discard}>
              Discard changes
            </Button>
          </>
        )}
        <CopyButton text={text} label="Copy the YAML" />
        <span class="muted" role="status">
          {mayEdit === false
            ? 'Read-only: you may not update this object.'
            : draft && 'Not applied yet.'}
        </span>
      </div>
      <Editor
        text={text}
        readOnly={!mayEdit}
        refusal={refusal}
        onText={(typed) => setDraft(typed === baseText ? undefined : { base, text: typed })}
      />
      {review && (
        <ReviewDialog review={review} onApplied={onApplied} onClose={() => setReview(undefined)} />
      )}
    </div>
  );
}

async function reviewText({ base, text }: Draft): Promise<Review | Refusal> {
  const { manifests, problems } = readManifests(text);
  if (problems.length > 0) return { text, problems };
  const [manifest, second] = manifests;
  if (manifest === undefined || second !== undefined) {
    const message = 'The text must hold exactly one object.';
    return { text, problems: [second?.problemAt('', message) ?? { from: 0, to: 0, message }] };
  }
  return reviewEdit({ base, mine: manifest.value }).catch((error: unknown) => ({
    text,
    problems: problemsOf(error, manifest),
  }));
}
