/** Drains a node: shows the plan, asks for consent to losses, and follows the evictions. */

import { useEffect, useMemo, useState } from 'preact/hooks';
import type { Pod } from '../../../resources/generated/kinds.ts';
import { collectionPath, objectPath } from '../../api/discovery.ts';
import { hasCode } from '../../api/errors.ts';
import { useList } from '../../api/live.ts';
import { request } from '../../api/request.ts';
import { REAL_TIMING } from '../../api/retry.ts';
import { Badge } from '../../ui/badge.tsx';
import { Button } from '../../ui/button.tsx';
import { Dialog } from '../../ui/dialog.tsx';
import { Checkbox } from '../../ui/fields.tsx';
import { Loaded } from '../../ui/states.tsx';
import { toast } from '../../ui/toast.tsx';
import { PlainTable } from '../common/card.tsx';
import { TaskFailure, useTask } from '../common/task.tsx';
import { counted } from '../common/values.ts';
import type { ActionProps } from './action-dialog.tsx';
import { evictAll, type Outcome, planDrain } from './drain.ts';
import { setCordoned } from './patches.ts';

type Consent = Readonly<Record<keyof typeof LOSSES, boolean>>;
type Progress = ReadonlyMap<Pod, Outcome | undefined>;

const PODS = { apiVersion: 'v1', kind: 'Pod' };
/** The pause before a refused eviction is retried, as in `kubectl drain`. */
const RETRY_MS = 5000;
const LOSSES = {
  unmanaged: ['No controller will replace', 'Evict pods without a controller'],
  withLocalData: ['The data in emptyDir volumes is lost for', 'Delete emptyDir data'],
} as const;
const LOSS_NAMES = Object.keys(LOSSES) as (keyof typeof LOSSES)[];
const BADGES = {
  evicted: ['progress', 'Terminating'],
  waiting: ['warning', 'Waiting'],
  failed: ['error', 'Failed'],
  queued: ['neutral', 'Queued'],
  gone: ['ok', 'Gone'],
} as const;

const nameOf = ({ metadata }: Pod) => `${metadata.namespace}/${metadata.name}`;
const isAgreed = (pods: readonly Pod[], consent: Consent) =>
  LOSS_NAMES.every((loss) => consent[loss] || planDrain(pods)[loss].length === 0);

export function DrainDialog({ object: node, onClose }: ActionProps) {
  const { name } = node.metadata;
  const fieldSelector = `spec.nodeName=${name}`;
  const live = useList<Pod>({ ...PODS, fieldSelector });
  const [consent, setConsent] = useState<Consent>({ unmanaged: false, withLocalData: false });
  const [progress, setProgress] = useState<Progress>();
  const task = useTask();
  const stop = useMemo(() => new AbortController(), []);
  useEffect(() => () => stop.abort(), []);
  const drain = async ({ signal } = stop) => {
    await setCordoned(node, true);
    // List the pods again: more may have arrived before the cordon, and the watch may lag behind.
    const query = { fieldSelector };
    const { items } = await request<{ items: Pod[] }>(collectionPath(PODS), { query, signal });
    if (!isAgreed(items, consent))
      throw new Error('The node is cordoned, but new pods need consent.');
    const { evict } = planDrain(items);
    setProgress(new Map(evict.map((pod) => [pod, undefined])));
    await evictAll(evict, {
      signal,
      evict: (pod) => evictPod(pod, signal),
      pause: () => REAL_TIMING.sleep(RETRY_MS, signal),
      report: (pod, outcome) => setProgress((old) => new Map(old).set(pod, outcome)),
    });
  };
  const close = () => {
    if (task.busy) toast(`The drain is stopped. Node ${name} stays cordoned.`, 'warning');
    onClose();
  };
  const ready = progress === undefined && live.data !== undefined && isAgreed(live.data, consent);
  const footer = (
    <>
      <Button onClick={close}>{task.busy ? 'Stop draining' : progress ? 'Done' : 'Cancel'}</Button>
      {progress === undefined && (
        <Button type="submit" variant="danger" busy={task.busy} disabled={!ready}>
          Drain
        </Button>
      )}
    </>
  );
  const submit = () => ready && task.run(drain);
  return (
    <Dialog wide title={`Drain Node ${name}`} footer={footer} onClose={close} onSubmit={submit}>
      <TaskFailure of={task} />
      <Loaded of={live}>
        {(pods) =>
          progress ? (
            <Evictions progress={progress} present={pods} />
          ) : (
            <Plan pods={pods} consent={consent} onConsent={setConsent} />
          )
        }
      </Loaded>
    </Dialog>
  );
}

async function evictPod({ metadata }: Pod, signal: AbortSignal): Promise<void> {
  const { name, namespace = '', uid } = metadata;
  const ref = { ...PODS, name, namespace };
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name, namespace } };
  const body = { ...eviction, deleteOptions: { preconditions: { uid } } };
  try {
    await request(objectPath(ref, 'eviction'), { method: 'POST', body, signal });
  } catch (error) {
    // A 409 may mean that a StatefulSet has replaced the pod with one of the same name on another
    // node. If the uid has changed, the old pod is gone and the eviction counts as done.
    const now = hasCode(error, 409) ? await request<Pod>(objectPath(ref), { signal }) : undefined;
    if (now === undefined || now.metadata.uid === uid) throw error;
  }
}

function Plan(props: {
  readonly pods: readonly Pod[];
  readonly consent: Consent;
  readonly onConsent: (consent: Consent) => void;
}) {
  const { consent, onConsent } = props;
  const plan = planDrain(props.pods);
  return (
    <>
      <p>
        This cordons the node and evicts {counted(plan.evict.length, 'pod')}, as fast as
        PodDisruptionBudgets allow. Keep this dialog open until it is done.
      </p>
      {plan.stay.length > 0 && (
        <p class="muted">DaemonSet and mirror pods stay: {plan.stay.map(nameOf).join(', ')}.</p>
      )}
      {LOSS_NAMES.filter((loss) => plan[loss].length > 0).map((loss) => (
        <div key={loss} class="notice warning">
          <p>{`${LOSSES[loss][0]} ${plan[loss].map(nameOf).join(', ')}.`}</p>
          <Checkbox
            label={LOSSES[loss][1]}
            checked={consent[loss]}
            onValue={(agreed) => onConsent({ ...consent, [loss]: agreed })}
          />
        </div>
      ))}
    </>
  );
}

function Evictions(props: { readonly progress: Progress; readonly present: readonly Pod[] }) {
  const uids = new Set(props.present.map(({ metadata }) => metadata.uid));
  const total = props.progress.size;
  const gone = [...props.progress.keys()].filter(({ metadata }) => !uids.has(metadata.uid)).length;
  const rows = [...props.progress].map(([pod, outcome]) => {
    const state = uids.has(pod.metadata.uid) ? (outcome?.state ?? 'queued') : 'gone';
    const [tone, word] = BADGES[state];
    const why = <span class="object-prose">{state !== 'gone' && outcome?.why}</span>;
    return [
      nameOf(pod),
      <Badge key="state" tone={tone}>
        {word}
      </Badge>,
      why,
    ];
  });
  return (
    <>
      <p role="status">
        {gone === total ? 'The node is drained.' : `${gone} of ${counted(total, 'pod')} gone.`}
      </p>
      <progress class="object-progress" aria-label="Pods gone" max={total} value={gone} />
      {total > 0 && (
        <PlainTable label="Evictions" columns={['Pod', 'State', 'Reason']} rows={rows} />
      )}
    </>
  );
}
