// The tables of locks, sequences, leases, load, sizes, quotas and backups.
import { bytes, count, duration, figures, fill, make } from './dom';
import { described, nameOf, shown, utf8, type Named } from './names';
import { call, report } from './requests';

const kRowsMax = 100;
const kKeepAll = 1e9;

interface Rate extends Named {
  reads_per_second: number;
  writes_per_second: number;
}
interface Top {
  keys: Rate[];
  prefixes: Rate[];
  users: Rate[];
  contended_keys?: (Named & { conflicts_per_second: number; waits_per_second: number })[];
  lock_waits: (Named & { owner: string; waited_ms: number; state: string })[];
}
interface Quota extends Size {
  quota_bytes: number;
  full: boolean;
  policy?: string;
  evicted_keys?: number;
  behind?: boolean;
}
interface Size extends Named {
  keys: number;
  bytes: number;
  history_bytes?: number;
}
export interface Backups {
  schedule: {
    target: string;
    every_seconds: number;
    keep: number;
    keep_seconds: number;
    full_every: number;
    encrypted: boolean;
  };
  last: {
    running_on: string;
    id: string;
    node: string;
    began_ms: number;
    bytes: number;
    warning: string;
    error: string;
    failed_node: string;
    failed_ms: number;
  };
  now_ms: number;
}

function text(value: string | undefined): string {
  return shown(utf8(value ?? ''));
}
function whole(value: number | string | undefined): string {
  return BigInt(value ?? 0).toLocaleString('en');
}
function withRest(table: HTMLElement, hasMore: boolean, command: string): HTMLElement {
  return hasMore
    ? make('div', '', table, make('p', 'hint', `These are the first; "${command}" lists all.`))
    : table;
}

export async function showLocks(): Promise<void> {
  type Lock = {
    name: string;
    waiting?: string;
    holders?: { owner: string; token: string; shared?: boolean; ttlMs?: string }[];
  };
  await Promise.all([
    fill('locks', async () => {
      const pages = await Promise.all(
        [false, true].map((ephemeral) =>
          call<{ locks?: Lock[]; nextPageToken?: string }>('Locks/List', { ephemeral }),
        ),
      );
      const rows = pages.flatMap((page, i) =>
        (page.locks ?? []).flatMap((lock) =>
          (lock.holders ?? []).map((holder) => [
            text(lock.name) + (i === 1 ? ' (ephemeral)' : ''),
            text(holder.owner) + (holder.shared ? ' (shared)' : ''),
            holder.token,
            duration(Number(holder.ttlMs ?? 0)),
            whole(lock.waiting),
          ]),
        ),
      );
      return withRest(
        figures(
          ['Lock', 'Holder', 'Token', 'Left', 'Waiters'],
          rows.slice(0, kRowsMax),
          'No lock is held.',
          2,
        ),
        rows.length > kRowsMax || pages.some((page) => page.nextPageToken),
        'kahuna locks',
      );
    }),
    fill('waits', async () =>
      figures(
        ['Lock', 'Waiter', 'State', 'Wait'],
        (await report<Top>('top?limit=20')).lock_waits.map((each) => [
          shown(nameOf(each)),
          text(each.owner),
          each.state,
          duration(each.waited_ms),
        ]),
        'No request has waited in the last minute.',
        3,
      ),
    ),
  ]);
}

export async function showSequencesAndLeases(): Promise<void> {
  type Sequence = { next?: string; increment?: string; exhausted?: boolean };
  await Promise.all([
    fill('sequences', async () => {
      const { names = [], nextPageToken } = await call<{
        names?: string[];
        nextPageToken?: string;
      }>('Sequences/List', {});
      const rows = await Promise.all(
        names.slice(0, kRowsMax).map(async (name) => {
          const its = await call<Sequence>('Sequences/Get', { name });
          return [text(name), its.exhausted ? 'used up' : whole(its.next), whole(its.increment)];
        }),
      );
      return withRest(
        figures(['Sequence', 'Next unreserved', 'Increment'], rows, 'There is no sequence.'),
        names.length > kRowsMax || Boolean(nextPageToken),
        'kahuna seq list',
      );
    }),
    fill('leases', async () => {
      const { leases } = await report<{
        leases: { lease: string; ttl_ms: number; left_ms: number; keys: number }[];
      }>('leases');
      return withRest(
        figures(
          ['Lease', 'Left', 'Granted', 'Keys'],
          leases
            .slice(0, kRowsMax)
            .map((each) => [
              each.lease,
              duration(each.left_ms),
              duration(each.ttl_ms),
              whole(each.keys),
            ]),
          'There is no lease.',
        ),
        leases.length > kRowsMax,
        'kahuna lease list',
      );
    }),
  ]);
}

export async function showLoad(): Promise<void> {
  const top = report<Top>('top');
  const kinds = [
    ['keys', 'Key', 'No request has arrived.'],
    ['prefixes', 'Prefix', 'No key with a prefix is in use.'],
    ['users', 'User', 'No user is active.'],
  ] as const;
  await Promise.all(
    kinds.map(([kind, title, empty]) =>
      fill(`hot-${kind}`, async () =>
        figures(
          [title, 'Reads a second', 'Writes a second'],
          (await top)[kind].map((each) => [
            described(each),
            count(each.reads_per_second),
            count(each.writes_per_second),
          ]),
          empty,
        ),
      ),
    ),
  );
  await fill('contended-keys', async () =>
    figures(
      ['Key', 'Conflicts a second', 'Waits a second'],
      ((await top).contended_keys ?? []).map((each) => [
        described(each),
        count(each.conflicts_per_second),
        count(each.waits_per_second),
      ]),
      'No transactions compete for a key.',
    ),
  );
}

function quotaState(quota: Quota): string {
  if (quota.full) return 'full';
  if (quota.behind) return 'behind';
  return quota.quota_bytes ? `${Math.floor((100 * quota.bytes) / quota.quota_bytes)} %` : 'ok';
}

export async function showSizes(): Promise<void> {
  const labels: Record<string, string> = {
    keys: 'keys without / or :',
    other_prefixes: 'smaller prefixes',
  };
  await Promise.all([
    fill('sizes', async () => {
      const rows = (await report<{ rows: Size[] }>('du')).rows
        .filter((each) => each.kind !== 'key')
        .sort((a, b) => b.bytes - a.bytes);
      return withRest(
        figures(
          ['Name', 'Keys', 'Size', 'History'],
          rows
            .slice(0, 20)
            .map((each) => [
              each.kind === 'prefix'
                ? shown(nameOf(each))
                : `(${`${labels[each.kind ?? ''] ?? each.kind} ${each.name ?? ''}`.trim()})`,
              whole(each.keys),
              bytes(each.bytes),
              bytes(each.history_bytes ?? 0),
            ]),
          'There is no key.',
        ),
        rows.length > 20,
        'kahuna du --limit 0',
      );
    }),
    fill('quotas', async () =>
      figures(
        ['Name', 'State', 'Policy', 'Used', 'Quota', 'Evicted', 'History'],
        (await report<{ quotas: Quota[] }>('quotas')).quotas.map((each) => [
          described(each),
          quotaState(each),
          each.policy ?? 'noeviction',
          bytes(each.bytes),
          each.quota_bytes ? bytes(each.quota_bytes) : 'none',
          String(each.evicted_keys ?? ''),
          bytes(each.history_bytes ?? 0),
        ]),
        'There is no quota; "kahuna quota set" adds one.',
        3,
      ),
    ),
  ]);
}

export function backupsOf({ schedule, last, now_ms }: Backups): HTMLElement {
  const ago = (ms: number): string => `${duration(Math.max(0, now_ms - ms))} ago`;
  const counted = schedule.keep === kKeepAll ? 'all' : `the newest ${schedule.keep}`;
  const kept = schedule.keep_seconds ? duration(schedule.keep_seconds * 1000) : counted;
  const facts = [
    [
      'Schedule',
      !schedule.target
        ? 'None; "kahuna backup schedule" sets one.'
        : `every ${duration(schedule.every_seconds * 1000)} to ${text(schedule.target)}${schedule.encrypted ? ', encrypted' : ''}`,
    ],
    ['Retention', schedule.target && `${kept}; one in ${schedule.full_every} is full`],
    [
      'Last good backup',
      last.id && `${ago(last.began_ms)}, ${bytes(last.bytes)}, by ${last.node}: ${last.id}`,
    ],
    ['Warning', last.warning],
    [
      'Last attempt',
      schedule.target &&
        last.error &&
        `failed ${ago(last.failed_ms)} on ${last.failed_node}: ${last.error}`,
    ],
    ['Now', schedule.target && last.running_on && `${last.running_on} takes a backup`],
  ];
  return make(
    'dl',
    '',
    ...facts.flatMap(([name, value]) =>
      value ? [make('dt', '', name), make('dd', '', value)] : [],
    ),
  );
}
