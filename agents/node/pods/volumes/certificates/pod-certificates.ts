/** Keeps the credential of each `podCertificate` source of this node's pods, and renews it. */

import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { backoffMs } from '../../../../../src/lib/backoff.ts';
import { messageOf } from '../../../../../src/lib/errors.ts';
import { ifMissing } from '../../../../../src/lib/missing-files.ts';
import { certificatesOf } from '../../../../../src/resources/common/pem.ts';
import { answerOf } from '../../../../../src/resources/common/pod-certificates.ts';
import type { Pod, PodCertificateProjection, Volume } from '../../../../common/kinds.ts';
import { podSubject } from '../../common/events.ts';
import { uidOf } from '../../common/pod-spec.ts';
import { type Outcome, setUpFailed } from '../outcome.ts';
import { KeyMaker } from './keys.ts';
import { createRequest, untilAnswered } from './requests.ts';
import type { CertificateHost, Credential, Credentials } from './types.ts';

/** One source of one volume. */
type Holder = {
  readonly pod: Pod;
  readonly source: PodCertificateProjection;
  readonly recordPath: string;
  /** Fires when the pod's volumes are torn down, or the agent stops. */
  readonly signal: AbortSignal;
  /** Monotonic, like `nextAttemptMs`. */
  readonly sinceMs: number;
  credential: Credential | undefined;
  /** What the running attempt waits for. Undefined between attempts. */
  waitsFor?: string | undefined;
  /** Why the last attempt failed. */
  failure?: string | undefined;
  failures: number;
  nextAttemptMs: number;
};

type PodHolders = { readonly ended: AbortController; readonly byRecord: Map<string, Holder> };

/** A pod that waits no longer than this for its first certificate gets no event. */
const QUIET_MS = 5_000;
/** A refresh is overdue this long after `beginRefreshAt`. */
const OVERDUE_MS = 600_000;
const AFTER_ERROR = { initialMs: 1_000, maxMs: 60_000 };
const AFTER_REFUSAL = { initialMs: 60_000, maxMs: 960_000 };

export class PodCertificates {
  readonly #host: CertificateHost;
  readonly #root: string;
  readonly #keys = new KeyMaker();
  readonly #pods = new Map<string, PodHolders>();

  /** @param root a tmpfs, where credentials outlive this process. */
  constructor(host: CertificateHost, root: string) {
    this.#host = host;
    this.#root = root;
  }

  /**
   * The volume's credentials, or the outcome of its setup while one is missing. Starts the attempts
   * that are due, and does not wait for them. Calls for one volume must not overlap.
   */
  async credentialsFor(pod: Pod, volume: Volume): Promise<Credentials | Outcome> {
    const found = new Map<number, Credential>();
    let missing: Holder | undefined;
    for (const [index, { podCertificate }] of (volume.projected?.sources ?? []).entries()) {
      if (podCertificate === undefined) continue;
      const holder = await this.#holderOf(pod, podCertificate, `.${volume.name}.${index}.json`);
      this.#maybeRenew(holder);
      this.#warnIfLate(holder, volume);
      if (holder.credential !== undefined) found.set(index, holder.credential);
      else if (missing?.failure === undefined) missing = holder;
    }
    if (missing === undefined) return found;
    const isEarly = this.#host.clock.monotonicMs() - missing.sinceMs < QUIET_MS;
    if (isEarly && missing.failure === undefined) return { kind: 'pending' };
    return setUpFailed(volume.name, `credential bundle is not issued yet: ${problemOf(missing)}`);
  }

  /** Ends the pod's attempts, and drops its keys. */
  forget(podUid: string): void {
    this.#pods.get(podUid)?.ended.abort();
    this.#pods.delete(podUid);
  }

  async #holderOf(pod: Pod, source: PodCertificateProjection, record: string): Promise<Holder> {
    const uid = uidOf(pod);
    const ofPod = this.#pods.get(uid) ?? { ended: new AbortController(), byRecord: new Map() };
    this.#pods.set(uid, ofPod);
    const known = ofPod.byRecord.get(record);
    if (known !== undefined) return known;
    const recordPath = join(this.#root, uid, record);
    const text = await readFile(recordPath, 'utf8').catch(ifMissing(undefined));
    const holder: Holder = {
      pod,
      source,
      recordPath,
      signal: AbortSignal.any([this.#host.signal, ofPod.ended.signal]),
      sinceMs: this.#host.clock.monotonicMs(),
      credential: text === undefined ? undefined : JSON.parse(text),
      failures: 0,
      nextAttemptMs: 0,
    };
    ofPod.byRecord.set(record, holder);
    return holder;
  }

  #maybeRenew(holder: Holder): void {
    const { clock, wake } = this.#host;
    if (holder.waitsFor !== undefined || clock.monotonicMs() < holder.nextAttemptMs) return;
    if (holder.credential !== undefined && clock.nowMs() < holder.credential.refreshAtMs) return;
    holder.waitsFor = 'the node makes the key and the PodCertificateRequest';
    void this.#attempt(holder)
      .catch((error: unknown) => this.#fail(holder, messageOf(error), AFTER_ERROR))
      .then(() => {
        holder.waitsFor = undefined;
        if (!holder.signal.aborted) wake(uidOf(holder.pod));
      });
  }

  async #attempt(holder: Holder): Promise<void> {
    const { pod, source, signal, recordPath } = holder;
    const { namespace = 'default' } = pod.metadata;
    const caller = { ...this.#host, signal };
    const { keyPem, stubRequest } = await this.#keys.make(source.keyType, namespace, signal);
    const created = await createRequest(caller, holder, stubRequest);
    const request = `PodCertificateRequest "${namespace}/${created.metadata.name}"`;
    holder.failure = undefined;
    holder.waitsFor = `${request} waits for the signer ${source.signerName}`;
    const answered = await untilAnswered(caller, created);
    const { conditions, certificateChain = '', beginRefreshAt, notAfter } = answered.status ?? {};
    if (answerOf(answered) !== 'Issued') {
      const { type = '', reason, message: text } = conditions?.[0] ?? {};
      const verb = type === 'Denied' ? 'was denied' : 'failed';
      const message = `${request} ${verb}, reason="${reason}", message=${JSON.stringify(text ?? '')}`;
      this.#host.events.record(podSubject(pod), { type: 'Warning', reason: type, message });
      return this.#fail(holder, message, AFTER_REFUSAL);
    }
    const credential = {
      keyPem,
      chainPem: certificatesOf(certificateChain).join(''),
      refreshAtMs: Date.parse(beginRefreshAt ?? ''),
      expiresAtMs: Date.parse(notAfter ?? ''),
    };
    await mkdir(dirname(recordPath), { recursive: true });
    await writeFile(`${recordPath}.next`, JSON.stringify(credential), { mode: 0o600, signal });
    await rename(`${recordPath}.next`, recordPath);
    holder.credential = credential;
    holder.failures = 0;
    // Pause even after a success. If this node's clock is far ahead, every new certificate is due
    // for renewal at once.
    holder.nextAttemptMs = this.#host.clock.monotonicMs() + AFTER_REFUSAL.initialMs;
  }

  #fail(holder: Holder, failure: string, backoff: typeof AFTER_ERROR): void {
    holder.failure = failure;
    holder.nextAttemptMs = this.#host.clock.monotonicMs() + backoffMs(holder.failures++, backoff);
  }

  #warnIfLate(holder: Holder, { name }: Volume): void {
    const { clock, events } = this.#host;
    const { credential, pod } = holder;
    if (credential === undefined) return;
    const hasExpired = clock.nowMs() >= credential.expiresAtMs;
    if (!hasExpired && clock.nowMs() < credential.refreshAtMs + OVERDUE_MS) return;
    const state = hasExpired ? 'has expired' : 'is overdue for refresh';
    events.record(podSubject(pod), {
      type: 'Warning',
      reason: hasExpired ? 'CertificateExpired' : 'CertificateOverdueForRefresh',
      message: `The certificate in volume "${name}" ${state}: ${problemOf(holder)}`,
    });
  }
}

function problemOf({ failure, waitsFor }: Holder): string {
  return failure ?? waitsFor ?? "it is new, so this node's clock may be wrong";
}
