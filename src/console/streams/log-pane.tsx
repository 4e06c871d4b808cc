/** The log of one container, followed. */

import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { ContainerStatus } from '../../resources/generated/kinds.ts';
import { messageOf } from '../api/errors.ts';
import { lines } from '../api/lines.ts';
import { send } from '../api/request.ts';
import { keepTrying } from '../api/retry.ts';
import { Button, IconButton } from '../ui/button.tsx';
import { ObjectLink } from '../ui/object-link.tsx';
import { toast } from '../ui/toast.tsx';
import { POD, podPath, type Target } from './containers.tsx';
import { LINES_MAX, LogBuffer } from './log-buffer.ts';
import { saveFile } from './save-file.ts';

export type LogView = {
  readonly filter: string;
  readonly timestamps: boolean;
  readonly wrap: boolean;
  readonly previous: boolean;
};

type PaneProps = {
  readonly target: Target;
  readonly status: ContainerStatus;
  readonly view: LogView;
};

const RENDER_MS = 100;
/** A pane keeps following the log while it is scrolled to within this distance of the end. */
const END_PIXELS = 24;

export function LogPane({ target, status, view }: PaneProps) {
  const { namespace, pod, container } = target;
  const { buffer, problem } = useLog(target, status, view.previous);
  const element = useRef<HTMLPreElement>(null);
  /** The frozen text that is shown while the user has scrolled up. */
  const [held, hold] = useState<string>();
  const text = held ?? buffer.text(view);
  useEffect(() => hold(undefined), [buffer, view.filter, view.timestamps]);
  useLayoutEffect(() => {
    if (held === undefined) element.current?.scrollTo({ top: element.current.scrollHeight });
  }, [text, held]);
  const onScroll = ({
    currentTarget: { scrollTop, scrollHeight, clientHeight },
  }: {
    currentTarget: HTMLElement;
  }) => hold(scrollHeight - scrollTop - clientHeight > END_PIXELS ? text : undefined);
  const download = () =>
    send(podPath(target, 'log'), { accept: '*/*', query: { container, previous: view.previous } })
      .then(async (response) => saveFile(`${pod}-${container}.log`, await response.blob()))
      .catch((error: unknown) => toast(messageOf(error), 'error'));
  return (
    <div class="card log-pane">
      <div class="row">
        <ObjectLink to={{ ...POD, namespace, name: pod }} />
        <span class="muted">{container}</span>
        {held !== undefined && (
          <Button icon="down" onClick={() => hold(undefined)}>
            Follow
          </Button>
        )}
        <IconButton
          icon="download"
          label={`Download the log of ${pod} ${container}`}
          onClick={download}
        />
      </div>
      {problem && (
        <p class="notice warning" role="status">
          {problem}
        </p>
      )}
      <pre
        ref={element}
        class={view.wrap ? 'output wrapped' : 'output'}
        role="log"
        aria-live="off"
        aria-label={`Log of ${pod} ${container}`}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
        tabIndex={0}
        onScroll={onScroll}
      >
        {text}
      </pre>
    </div>
  );
}

/**
 * Follows the log of a running container. Any other log is read once, and again when the
 * container's state changes.
 */
function useLog(target: Target, { containerID, state }: ContainerStatus, previous: boolean) {
  const buffer = useMemo(() => new LogBuffer(), [previous, previous && containerID]);
  const [problem, setProblem] = useState('');
  const [, render] = useState(0);
  const follow = state?.running !== undefined && !previous;
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    let isRenderDue = false;
    const attempt = async () => {
      const sinceTime = buffer.resume();
      const query = {
        container: target.container,
        timestamps: true,
        tailLines: LINES_MAX,
        follow,
        previous,
        sinceTime,
      };
      const response = await send(podPath(target, 'log'), { accept: '*/*', query, signal });
      setProblem('');
      for await (const line of lines(response)) {
        buffer.add(line);
        if (isRenderDue) continue;
        isRenderDue = true;
        setTimeout(() => {
          isRenderDue = false;
          render((count) => count + 1);
        }, RENDER_MS);
      }
      if (!follow) stop.abort();
    };
    void keepTrying(attempt, { signal, onError: (error) => setProblem(error.message) });
    return () => stop.abort();
  }, [buffer, containerID, follow]);
  return { buffer, problem };
}
