/** Runs a button's asynchronous work, one run at a time, and keeps its error for display. */

import { useRef, useState } from 'preact/hooks';
import { messageOf } from '../../api/errors.ts';

type Task = {
  readonly busy: boolean;
  readonly failure: string | undefined;
  /** Never rejects. Does nothing while the previous work is under way. */
  run(work: () => Promise<unknown>): Promise<void>;
};

export function useTask(): Task {
  const running = useRef(false);
  const [state, setState] = useState<Omit<Task, 'run'>>({ busy: false, failure: undefined });
  const run = async (work: () => Promise<unknown>) => {
    if (running.current) return;
    running.current = true;
    setState({ busy: true, failure: undefined });
    const failure = await work().then(() => undefined, messageOf);
    running.current = false;
    setState({ busy: false, failure });
  };
  return { ...state, run };
}

export function TaskFailure({ of }: { readonly of: Task }) {
  if (of.failure === undefined) return null;
  return (
    <p class="notice error" role="alert">
      {of.failure}
    </p>
  );
}
