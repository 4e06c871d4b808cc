/** Explains why a container has ended, and is perhaps restarted. */

import { findCondition } from '../../../resources/common/conditions.ts';
import {
  formatQuantity,
  quantityFromUnits,
  quantityOf,
  unitsOf,
} from '../../../resources/common/quantity.ts';
import type {
  ContainerStateTerminated,
  ContainerStatus,
} from '../../../resources/generated/kinds.ts';
import { type Finding, msSince } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { countOf } from '../common/refs.ts';
import { inWordsOfRunc } from './crun-words.ts';
import { outputEvidence, outputOf, tellingLine } from './output.ts';
import { type ContainerCase, excerpt, lastEvent, type Reading } from './pod-case.ts';
import { explainProbe } from './probes.ts';
import { changeContainer, editCommand, readLogs } from './remedies.ts';
import { explainScript } from './scripts.ts';

type Exit = ContainerStateTerminated;

/** A container that has run this long counts as recovered, as it does for the restart backoff. */
const RECOVERED_MS = 600_000;
/** From this many restarts on, a container that is running again is expected to fail again. */
const LOOP_RESTARTS = 3;
/** Exit codes of a process that was told to stop: it obeyed, got SIGKILL, or got SIGTERM. */
const STOPPED_CODES = [0, 137, 143];
/** The runtimes' code for a container that they find dead at their start. */
const FOUND_DEAD_CODE = 255;
/** A node notices within this time that a mount returns errors. */
const LOSS_NOTICED_MS = 30_000;
const MEANINGS: Readonly<Record<number, string>> = {
  126: 'a command is not executable',
  127: 'a command was not found',
  132: 'SIGILL',
  134: 'SIGABRT',
  137: 'SIGKILL',
  139: 'SIGSEGV',
  143: 'SIGTERM',
};

/** True if the container's last run has ended within the last ten minutes. */
export function hasRestartedLately({ lastState }: ContainerStatus, world: World): boolean {
  const last = lastState?.terminated;
  return last !== undefined && msSince(world, last.finishedAt) < RECOVERED_MS;
}

/** Undefined if the container has not ended lately, or has ended as it should. */
export function explainExit(of: ContainerCase): Finding | undefined {
  const { world, status, title, noun } = of;
  const { running, terminated, waiting } = status.state ?? {};
  if (running && !hasRestartedLately(status, world)) return undefined;
  const cannotRun: Exit | undefined =
    waiting?.reason === 'RunContainerError'
      ? { exitCode: 128, reason: 'ContainerCannotRun', message: waiting.message }
      : undefined;
  const exit = terminated ?? cannotRun ?? status.lastState?.terminated;
  const reading = exit && readExit(of, exit);
  if (!exit || !reading) return undefined;
  // restartCount includes every reboot of the node, so a high count alone does not prove a crash
  // loop.
  const ranLong =
    Date.parse(exit.finishedAt ?? '') - Date.parse(exit.startedAt ?? '') >= RECOVERED_MS;
  const hasRecovered = running !== undefined && (status.restartCount < LOOP_RESTARTS || ranLong);
  const effect = isFinal(of) ? 'has failed' : hasRecovered ? 'was restarted' : 'keeps restarting';
  const text = `${noun} ended with exit code ${exit.exitCode} (${exit.reason}); ${countOf(status.restartCount, 'restart')} so far`;
  return {
    ...reading,
    severity: hasRecovered ? 'warning' : 'error',
    cause: `${title} ${effect}: ${noun} ${reading.cause}`,
    evidence: [
      { text, ...(exit.finishedAt && { time: exit.finishedAt }) },
      ...(reading.evidence ?? []),
      ...(waiting?.message ? [{ text: waiting.message }] : []),
    ],
  };
}

function readExit(of: ContainerCase, exit: Exit): Reading | undefined {
  const { exitCode, reason, message } = exit;
  if (reason === 'OOMKilled') return outOfMemory(of);
  if (reason === 'ContainerCannotRun')
    return explainScript(of, message ?? '', exitCode) ?? cannotRun(of, message ?? '');
  if (wasInterrupted(of, exit)) return isFinal(of) ? interrupted(of) : undefined;
  if (hasLostMount(of, exit) && of.status.state?.running) return undefined;
  const killing = killingOf(of, exit);
  const [, probe] = /failed (liveness|startup) probe/.exec(killing ?? '') ?? [];
  if (probe) return failedProbe(of, probe === 'startup' ? 'Startup' : 'Liveness');
  if (killing?.includes('FailedPostStartHook')) {
    const text = "Correct the hook; its output is in the log of the pod's node";
    const remedies = [{ text, command: editCommand(of.source) }];
    return {
      reason: 'PostStartHookFailed',
      cause: 'is killed because its postStart hook fails',
      remedies,
    };
  }
  // A new image, a resize or a new sandbox: the node has stopped it on purpose.
  if (killing !== undefined && of.pod.status?.phase !== 'Failed') return undefined;
  if (exitCode === 0) return completed(of);
  return failed(of, exit);
}

function isFinal({ pod }: ContainerCase): boolean {
  return pod.status?.phase === 'Failed' || pod.spec.restartPolicy === 'Never';
}

/** True if the run has ended with its machine, its runtime or its sandbox. */
function wasInterrupted(of: ContainerCase, exit: Exit): boolean {
  const { reason, exitCode, startedAt = '', finishedAt = '' } = exit;
  if (reason === 'Unknown' || reason === 'ContainerStatusUnknown') return true;
  // A newer sandbox proves nothing for a pod that has failed, since its sandbox is removed anyway.
  if (isFinal(of) || ![...STOPPED_CODES, FOUND_DEAD_CODE].includes(exitCode)) return false;
  const changedAt = findCondition(of.pod, 'PodReadyToStartContainers')?.lastTransitionTime ?? '';
  return changedAt > startedAt && changedAt >= finishedAt;
}

function interrupted({ pod }: ContainerCase): Reading {
  const node = pod.spec.nodeName;
  return {
    reason: 'ContainerInterrupted',
    cause: `was lost by node ${node}, as in a power cut or a restart of the container runtime`,
    remedies: [
      { text: `Run it again. On ${node}, see when it booted`, command: 'journalctl --list-boots' },
    ],
  };
}

function failed(of: ContainerCase, exit: Exit): Reading {
  const { exitCode } = exit;
  const output = outputOf(of, exit);
  const evidence = outputEvidence(output);
  const script = explainScript(of, output, exitCode);
  if (script) return { ...script, evidence };
  const meaning = MEANINGS[exitCode] ? ` (${MEANINGS[exitCode]})` : '';
  const lastWords = tellingLine(output);
  return {
    reason: of.list === 'initContainers' ? 'InitContainerFailed' : 'ContainerFailed',
    cause: `exits with code ${exitCode}${meaning}${lastWords && `: ${lastWords}`}`,
    evidence,
    remedies: [readLogs(of)],
  };
}

/** The message with which the node stopped this run, if it did. */
function killingOf(of: ContainerCase, { startedAt, exitCode }: Exit): string | undefined {
  const { message = '', lastTimestamp } = lastEvent(of, 'Killing') ?? {};
  if (!lastTimestamp) return undefined;
  if (lastTimestamp >= (startedAt ?? '')) return message;
  // Events are rate-limited, so in a long loop the last one is older than the last run.
  return /probe|Hook/.test(message) && STOPPED_CODES.includes(exitCode) ? message : undefined;
}

/** True if the run ended because a mount was lost, shortly before the node noticed the loss. */
function hasLostMount(of: ContainerCase, { finishedAt }: Exit): boolean {
  const lostAt = lastEvent(of, 'VolumeLost')?.lastTimestamp;
  const afterMs = Date.parse(lostAt ?? '') - Date.parse(finishedAt ?? '');
  return afterMs >= 0 && afterMs <= LOSS_NOTICED_MS;
}

function outOfMemory(of: ContainerCase): Reading {
  const limit = of.spec.resources?.limits?.['memory'];
  if (limit === undefined) {
    const text = 'Request the memory that it needs, in place of AMOUNT';
    const remedy = changeContainer(of, text, { resources: { requests: { memory: 'AMOUNT' } } });
    const cause = `is killed because node ${of.pod.spec.nodeName} or the pod runs out of memory`;
    return { reason: 'OOMKilled', cause, remedies: [remedy] };
  }
  const memory = formatQuantity(quantityFromUnits(2 * unitsOf(quantityOf(limit)), 'BinarySI'));
  const remedy = changeContainer(of, `Raise the limit, for example to ${memory}`, {
    resources: { limits: { memory } },
  });
  const cause = `is killed for exceeding its memory limit of ${limit}`;
  return { reason: 'OOMKilled', cause, remedies: [remedy, readLogs(of)] };
}

function cannotRun(of: ContainerCase, message: string): Reading {
  const [, program, why = ''] = /exec: "(.*?)": (.*)/s.exec(inWordsOfRunc(message)) ?? [];
  if (program === undefined || !/not found|no such file/.test(why)) {
    const remedies = [{ text: 'Correct the container', command: editCommand(of.source) }];
    return { reason: 'ContainerCannotRun', cause: `cannot be run: ${excerpt(message)}`, remedies };
  }
  const [first, ...rest] = of.spec.command ?? [];
  const remedy =
    first?.includes(' ') && rest.length === 0
      ? changeContainer(
          of,
          'The field command takes each argument as its own list item. To keep it as one string, run it with sh -c',
          {
            command: ['sh', '-c', first],
          },
        )
      : changeContainer(of, 'Put a program of the image in place of PROGRAM', {
          command: ['PROGRAM', ...rest],
        });
  const cause = `has the command "${excerpt(program)}", which does not exist in image ${of.spec.image}`;
  return { reason: 'CommandNotFound', cause, remedies: [remedy] };
}

function failedProbe(of: ContainerCase, kind: 'Liveness' | 'Startup'): Reading {
  const field = kind === 'Startup' ? 'startupProbe' : 'livenessProbe';
  const failureThreshold = 10 * (of.spec[field]?.failureThreshold ?? 3);
  const { text, remedies } = explainProbe(of, kind);
  return {
    reason: `${kind}ProbeFailed`,
    cause: `is killed because ${text}`,
    remedies: [
      ...remedies,
      readLogs(of),
      changeContainer(of, 'If it is only slow, give it more time', {
        [field]: { failureThreshold },
      }),
    ],
  };
}

/** Exit code 0 is a fault only of a container that is meant to keep running. */
function completed(of: ContainerCase): Reading | undefined {
  const inherited = of.list === 'containers' ? of.pod.spec.restartPolicy : 'Never';
  if ((of.spec.restartPolicy ?? inherited) !== 'Always') return undefined;
  const text = 'Give it a command that stays in the foreground, or run it as a Job';
  return {
    reason: 'ContainerCompleted',
    cause: 'ends with exit code 0, but restartPolicy Always expects it to keep running',
    remedies: [{ text, command: editCommand(of.source) }, readLogs(of)],
  };
}
