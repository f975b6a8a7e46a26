// Scripts, which a node runs as one transaction.
import { Deadline, GRACE_MS } from './deadline';
import type { Sender } from './dispatcher';
import { Conflict, InvalidRequest, ScriptError, UnknownOutcome } from './errors';
import { Kind } from './protocol';
import { reasonNamed } from './refusals';
import { Ran, Run } from './schema';
import { Entry, isRecord, toBytes, toText, Value } from './values';

// ScriptOutcome::Kind of kahuna/client/scripts.h
const STATUSES: Record<number, string> = {
  0: 'set',
  1: 'not-set',
  2: 'extended',
  3: 'get',
  4: 'deleted',
  10: 'exists',
  103: 'not-found',
};
const FAILURES = [99, 100, 102];

export type ScriptParameters = Record<string, Value | number | bigint>;

/** The value that a script returned, or else the result of its last command. */
export interface ScriptResult {
  /** get (also after `return`), set, not-set, extended, deleted, exists or not-found. */
  status: string;
  /** Undefined stands for a result without a value. A computed value has an empty key. */
  entries: (Entry | undefined)[];
  /** The first value, decoded as UTF-8. */
  text: string | undefined;
  /** Always false: a lost result throws UnknownOutcome. */
  forgotten: boolean;
  /** About the script's text, for its author. */
  warning?: string;
}

function parameterBytes(name: string, value: ScriptParameters[string]): Buffer {
  if (typeof value === 'number' && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER))
    throw new InvalidRequest(`${name} is ${value}, which is not exact; pass a bigint or a string`);
  return toBytes(typeof value === 'number' || typeof value === 'bigint' ? `${value}` : value);
}

/** @internal */
export async function runScript(
  sender: Sender,
  text: string,
  named: ScriptParameters,
  timeoutMs: number | undefined,
): Promise<ScriptResult> {
  if (!isRecord(named)) throw new InvalidRequest('pass the parameters as an object');
  const parameters = Object.entries(named).map(([name, value]) => ({
    name: toBytes(name.startsWith('@') ? name : `@${name}`),
    value: parameterBytes(name, value),
  }));
  const source = typeof text === 'string' ? text.replace(/^\ufeff/, '') : text;
  const run = { text: toBytes(source), parameters, mayExtend: true, reportsLoss: true, extraMs: 0 };
  const deadline = new Deadline(sender, timeoutMs);
  let ran: Ran | undefined;
  let warning = '';
  for (let waitsMs = timeoutMs ?? sender.timeoutMs; waitsMs > 0; waitsMs = deadline.leftMs) {
    const request = { kind: Kind.Script, body: Run.encode(run), age: ran?.age };
    const response = await sender.call(request, { waitsMs, totalMs: deadline.totalMs(GRACE_MS) });
    ran = Ran.decode(response.body);
    warning = toText(response.value);
    if (ran.needsMs > run.extraMs) deadline.extend((run.extraMs = ran.needsMs));
    else if (ran.conflict) await deadline.pause();
    else break;
  }
  if (!ran || ran.conflict || ran.timedOut || ran.needsMs)
    throw new Conflict(ran?.reason.toString(), { reason: ran?.conflict ? 'conflict' : undefined });
  if (FAILURES.includes(ran.kind)) {
    const error = new ScriptError(ran.reason.toString(), { reason: reasonNamed(ran.cause) });
    if (ran.hasThrown) error.thrown = toText(ran.thrown);
    throw error;
  }
  if (ran.forgotten)
    throw new UnknownOutcome(
      'the script has taken effect, but its reply was lost, and its result was too large or ' +
        'too old to be stored; do not run it again',
    );
  const entries = ran.values.map((each) =>
    each.hasValue ? new Entry(toText(each.key), each.value, each.revision) : undefined,
  );
  const status = STATUSES[ran.kind] ?? String(ran.kind);
  const result = { status, entries, text: entries[0]?.text, forgotten: ran.forgotten };
  return warning ? { ...result, warning } : result;
}
