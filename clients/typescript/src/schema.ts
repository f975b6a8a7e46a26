// Generated from schemas/*.fbs by clients/generate.py. Do not edit.
import { EMPTY, Table } from './tables';

export interface Member {
  node: bigint;
  name: Buffer;
  address: Buffer;
  boot: bigint;
}
export const Member = new Table<Member>([
  ['node', 0, 'Q', 0n],
  ['name', 1, 'bytes', EMPTY],
  ['address', 2, 'bytes', EMPTY],
  ['boot', 3, 'Q', 0n],
]);

export interface Hello {
  protocol: number;
  role: number;
  cluster: bigint;
  node: bigint;
  boot: bigint;
  level: bigint;
  watermark: bigint;
  name: Buffer;
  refused: Buffer;
  address: Buffer;
  members: Member[];
  founded: boolean;
  bootNonce: bigint;
  refusedCode: number;
  rosterRevision: bigint;
  hearsMembers: boolean;
  wallUs: bigint;
  user: Buffer;
  secret: Buffer;
  loop: number;
  progress: Buffer;
  holdsLevel: boolean;
}
export const Hello = new Table<Hello>([
  ['protocol', 0, 'I', 0],
  ['role', 1, 'B', 0],
  ['cluster', 2, 'Q', 0n],
  ['node', 3, 'Q', 0n],
  ['boot', 4, 'Q', 0n],
  ['level', 5, 'Q', 0n],
  ['watermark', 6, 'Q', 0n],
  ['name', 7, 'bytes', EMPTY],
  ['refused', 8, 'bytes', EMPTY],
  ['address', 9, 'bytes', EMPTY],
  ['members', 10, [Member], []],
  ['founded', 11, '?', false],
  ['bootNonce', 12, 'Q', 0n],
  ['refusedCode', 13, 'B', 0],
  ['rosterRevision', 14, 'q', -1n],
  ['hearsMembers', 16, '?', false],
  ['wallUs', 17, 'Q', 0n],
  ['user', 18, 'bytes', EMPTY],
  ['secret', 19, 'bytes', EMPTY],
  ['loop', 20, 'I', 0],
  ['progress', 21, 'bytes', EMPTY],
  ['holdsLevel', 22, '?', false],
]);

export interface Request {
  id: bigint;
  kind: number;
  key: Buffer;
  value: Buffer;
  client: bigint;
  sequence: bigint;
  birth: bigint;
  watermark: bigint;
  flags: number;
  compareValue: Buffer;
  compareRevision: bigint;
  limit: number;
  cursor: Buffer;
  timeoutUs: bigint;
  forwarded: boolean;
  partition: bigint;
  body: Buffer;
  heard: bigint;
  at: bigint;
  age: bigint;
  again: boolean;
  connection: number;
  workUs: number;
  user: bigint;
  greedy: boolean;
  marginUs: number;
}
export const Request = new Table<Request>([
  ['id', 0, 'Q', 0n],
  ['kind', 1, 'B', 0],
  ['key', 2, 'bytes', EMPTY],
  ['value', 3, 'bytes', EMPTY],
  ['client', 4, 'Q', 0n],
  ['sequence', 5, 'Q', 0n],
  ['birth', 6, 'Q', 0n],
  ['watermark', 7, 'Q', 0n],
  ['flags', 8, 'B', 0],
  ['compareValue', 9, 'bytes', EMPTY],
  ['compareRevision', 10, 'q', 0n],
  ['limit', 11, 'I', 0],
  ['cursor', 12, 'bytes', EMPTY],
  ['timeoutUs', 13, 'Q', 0n],
  ['forwarded', 14, '?', false],
  ['partition', 15, 'Q', 0n],
  ['body', 16, 'bytes', EMPTY],
  ['heard', 17, 'Q', 0n],
  ['at', 18, 'Q', 0n],
  ['age', 19, 'Q', 0n],
  ['again', 20, '?', false],
  ['connection', 22, 'I', 0],
  ['workUs', 23, 'I', 0],
  ['user', 24, 'Q', 0n],
  ['greedy', 25, '?', false],
  ['marginUs', 26, 'I', 0],
]);

export interface Route {
  partition: bigint;
  generation: bigint;
  leader: bigint;
  address: Buffer;
  start: Buffer;
  end: Buffer;
}
export const Route = new Table<Route>([
  ['partition', 0, 'Q', 0n],
  ['generation', 1, 'Q', 0n],
  ['leader', 4, 'Q', 0n],
  ['address', 5, 'bytes', EMPTY],
  ['start', 6, 'bytes', EMPTY],
  ['end', 7, 'bytes', EMPTY],
]);

export interface Item {
  key: Buffer;
  value: Buffer;
  revision: bigint;
  stamp: bigint;
  version: bigint;
  ttlMs: bigint;
  identity: bigint;
  lease: bigint;
}
export const Item = new Table<Item>([
  ['key', 0, 'bytes', EMPTY],
  ['value', 1, 'bytes', EMPTY],
  ['revision', 2, 'q', 0n],
  ['stamp', 3, 'Q', 0n],
  ['version', 4, 'Q', 0n],
  ['ttlMs', 5, 'Q', 0n],
  ['identity', 6, 'Q', 0n],
  ['lease', 7, 'Q', 0n],
]);

export interface Response {
  id: bigint;
  error: number;
  text: Buffer;
  outcome: number;
  revision: bigint;
  value: Buffer;
  stamp: bigint;
  watermark: bigint;
  replayed: boolean;
  route: Route | undefined;
  items: Item[];
  cursor: Buffer;
  status: Buffer;
  body: Buffer;
  version: bigint;
  at: bigint;
  provisional: boolean;
  uncertain: boolean;
  age: bigint;
  queued: number;
  reason: number;
  waited: boolean;
  expired: boolean;
}
export const Response = new Table<Response>([
  ['id', 0, 'Q', 0n],
  ['error', 1, 'B', 0],
  ['text', 2, 'bytes', EMPTY],
  ['outcome', 3, 'B', 0],
  ['revision', 4, 'q', -1n],
  ['value', 5, 'bytes', EMPTY],
  ['stamp', 6, 'Q', 0n],
  ['watermark', 7, 'Q', 0n],
  ['replayed', 8, '?', false],
  ['route', 9, Route, undefined],
  ['items', 10, [Item], []],
  ['cursor', 11, 'bytes', EMPTY],
  ['status', 12, 'bytes', EMPTY],
  ['body', 13, 'bytes', EMPTY],
  ['version', 14, 'Q', 0n],
  ['at', 15, 'Q', 0n],
  ['provisional', 16, '?', false],
  ['uncertain', 17, '?', false],
  ['age', 18, 'Q', 0n],
  ['queued', 19, 'B', 0],
  ['reason', 20, 'B', 0],
  ['waited', 21, '?', false],
  ['expired', 22, '?', false],
]);

export interface Put {
  ttlMs: bigint;
  keepTtl: boolean;
  lease: bigint;
  place: bigint;
  attached: bigint;
  flushable: boolean;
  events: Buffer;
}
export const Put = new Table<Put>([
  ['ttlMs', 0, 'Q', 0n],
  ['keepTtl', 1, '?', false],
  ['lease', 2, 'Q', 0n],
  ['place', 3, 'Q', 0n],
  ['attached', 4, 'Q', 0n],
  ['flushable', 5, '?', false],
  ['events', 6, 'bytes', EMPTY],
]);

export interface Extend {
  ttlMs: bigint;
  events: Buffer;
}
export const Extend = new Table<Extend>([
  ['ttlMs', 0, 'Q', 0n],
  ['events', 1, 'bytes', EMPTY],
]);

export interface Read {
  revision: bigint;
}
export const Read = new Table<Read>([
  ['revision', 0, 'q', -1n],
]);

export interface Details {
  ttlMs: bigint;
  lease: bigint;
  type: number;
  createdVersion: bigint;
  createdRevision: bigint;
  identity: bigint;
}
export const Details = new Table<Details>([
  ['ttlMs', 0, 'Q', 0n],
  ['lease', 1, 'Q', 0n],
  ['type', 2, 'B', 0],
  ['createdVersion', 3, 'Q', 0n],
  ['createdRevision', 4, 'q', 0n],
  ['identity', 5, 'Q', 0n],
]);

export interface History {
  from: bigint;
}
export const History = new Table<History>([
  ['from', 0, 'q', -1n],
]);

export interface Version {
  revision: bigint;
  version: bigint;
  alive: boolean;
  value: Buffer;
  valueOmitted: boolean;
}
export const Version = new Table<Version>([
  ['revision', 0, 'q', 0n],
  ['version', 1, 'Q', 0n],
  ['alive', 2, '?', false],
  ['value', 3, 'bytes', EMPTY],
  ['valueOmitted', 4, '?', false],
]);

export interface Versions {
  versions: Version[];
}
export const Versions = new Table<Versions>([
  ['versions', 0, [Version], []],
]);

export interface Range {
  from: Buffer;
  to: Buffer;
  descending: boolean;
  only: number;
  start: Buffer;
  end: Buffer;
  inTransaction: boolean;
}
export const Range = new Table<Range>([
  ['from', 0, 'bytes', EMPTY],
  ['to', 1, 'bytes', EMPTY],
  ['descending', 2, '?', false],
  ['only', 3, 'B', 0],
  ['start', 4, 'bytes', EMPTY],
  ['end', 5, 'bytes', EMPTY],
  ['inTransaction', 6, '?', false],
]);

export interface List {
  prefix: Buffer;
  from: Buffer;
  folders: boolean;
  counts: boolean;
  namesOnly: boolean;
  reportsDue: boolean;
  dueBefore: bigint;
  ofRedis: boolean;
}
export const List = new Table<List>([
  ['prefix', 0, 'bytes', EMPTY],
  ['from', 1, 'bytes', EMPTY],
  ['folders', 2, '?', false],
  ['counts', 3, '?', false],
  ['namesOnly', 4, '?', false],
  ['reportsDue', 5, '?', false],
  ['dueBefore', 6, 'Q', 0n],
  ['ofRedis', 7, '?', false],
]);

export interface Listed {
  key: Buffer;
  folder: boolean;
  revision: bigint;
  version: bigint;
}
export const Listed = new Table<Listed>([
  ['key', 0, 'bytes', EMPTY],
  ['folder', 1, '?', false],
  ['revision', 2, 'q', 0n],
  ['version', 3, 'Q', 0n],
]);

export interface Listing {
  items: Listed[];
  next: Buffer;
  end: Buffer;
  count: bigint;
}
export const Listing = new Table<Listing>([
  ['items', 0, [Listed], []],
  ['next', 1, 'bytes', EMPTY],
  ['end', 2, 'bytes', EMPTY],
  ['count', 3, 'q', -1n],
]);

export interface Hold {
  at: bigint;
  ttlMs: bigint;
  renews: boolean;
  needsAll: boolean;
}
export const Hold = new Table<Hold>([
  ['at', 0, 'Q', 0n],
  ['ttlMs', 1, 'Q', 0n],
  ['renews', 2, '?', false],
  ['needsAll', 3, '?', false],
]);

export interface Add {
  amount: bigint;
  flushable: boolean;
  events: Buffer;
}
export const Add = new Table<Add>([
  ['amount', 0, 'q', 0n],
  ['flushable', 1, '?', false],
  ['events', 2, 'bytes', EMPTY],
]);

export interface Added {
  value: bigint;
}
export const Added = new Table<Added>([
  ['value', 0, 'q', 0n],
]);

export interface Acquire {
  owner: Buffer;
  ttlMs: bigint;
  shared: boolean;
  about: Buffer;
  waitMs: bigint;
  attempt: number;
  limit: number;
  behind: Buffer;
}
export const Acquire = new Table<Acquire>([
  ['owner', 0, 'bytes', EMPTY],
  ['ttlMs', 1, 'Q', 0n],
  ['shared', 2, '?', false],
  ['about', 3, 'bytes', EMPTY],
  ['waitMs', 4, 'Q', 0n],
  ['attempt', 5, 'B', 0],
  ['limit', 6, 'I', 0],
  ['behind', 7, 'bytes', EMPTY],
]);

export interface Granted {
  leftMs: bigint;
  shared: boolean;
  room: number;
}
export const Granted = new Table<Granted>([
  ['leftMs', 0, 'Q', 0n],
  ['shared', 1, '?', false],
  ['room', 2, 'I', 0],
]);

export interface Owner {
  owner: Buffer;
  ttlMs: bigint;
}
export const Owner = new Table<Owner>([
  ['owner', 0, 'bytes', EMPTY],
  ['ttlMs', 1, 'Q', 0n],
]);

export interface LockQuery {
  namesWaiters: boolean;
}
export const LockQuery = new Table<LockQuery>([
  ['namesWaiters', 0, '?', false],
]);

export interface Holder {
  owner: Buffer;
  about: Buffer;
  token: bigint;
  shared: boolean;
  deadline: bigint;
  leftMs: bigint;
  limit: number;
}
export const Holder = new Table<Holder>([
  ['owner', 0, 'bytes', EMPTY],
  ['about', 1, 'bytes', EMPTY],
  ['token', 2, 'q', 0n],
  ['shared', 3, '?', false],
  ['deadline', 4, 'Q', 0n],
  ['leftMs', 5, 'Q', 0n],
  ['limit', 6, 'I', 0],
]);

export interface Waiter {
  about: Buffer;
  shared: boolean;
}
export const Waiter = new Table<Waiter>([
  ['about', 0, 'bytes', EMPTY],
  ['shared', 1, '?', false],
]);

export interface Held {
  holders: Holder[];
  waiting: number;
  waiters: Waiter[];
}
export const Held = new Table<Held>([
  ['holders', 0, [Holder], []],
  ['waiting', 1, 'I', 0],
  ['waiters', 2, [Waiter], []],
]);

export interface Grant {
  ttlMs: bigint;
}
export const Grant = new Table<Grant>([
  ['ttlMs', 0, 'Q', 0n],
]);

export interface Attach {
  key: Buffer;
  waitsAt: bigint;
}
export const Attach = new Table<Attach>([
  ['key', 0, 'bytes', EMPTY],
  ['waitsAt', 1, 'Q', 0n],
]);

export interface Attached {
  place: bigint;
  stamp: bigint;
  keys: bigint;
}
export const Attached = new Table<Attached>([
  ['place', 0, 'Q', 0n],
  ['stamp', 1, 'Q', 0n],
  ['keys', 2, 'Q', 0n],
]);

export interface Show {
  from: Buffer;
  attachments: boolean;
}
export const Show = new Table<Show>([
  ['from', 0, 'bytes', EMPTY],
  ['attachments', 1, '?', false],
]);

export interface LeaseKey {
  bytes: Buffer;
  place: bigint;
  version: bigint;
  belongs: boolean;
}
export const LeaseKey = new Table<LeaseKey>([
  ['bytes', 0, 'bytes', EMPTY],
  ['place', 1, 'Q', 0n],
  ['version', 2, 'Q', 0n],
  ['belongs', 3, '?', false],
]);

export interface Shown {
  ttlMs: bigint;
  leftMs: bigint;
  ended: boolean;
  keys: LeaseKey[];
  next: Buffer;
}
export const Shown = new Table<Shown>([
  ['ttlMs', 0, 'Q', 0n],
  ['leftMs', 1, 'Q', 0n],
  ['ended', 2, '?', false],
  ['keys', 3, [LeaseKey], []],
  ['next', 4, 'bytes', EMPTY],
]);

export interface Sequence {
  increment: bigint;
  min: bigint;
  max: bigint;
  cycle: boolean;
  gapless: boolean;
  next: bigint;
  exhausted: boolean;
  isUnconfirmed: boolean;
  hasBlock: boolean;
  blockNext: bigint;
}
export const Sequence = new Table<Sequence>([
  ['increment', 0, 'q', 0n],
  ['min', 1, 'q', 0n],
  ['max', 2, 'q', 0n],
  ['cycle', 3, '?', false],
  ['gapless', 4, '?', false],
  ['next', 5, 'q', 0n],
  ['exhausted', 6, '?', false],
  ['isUnconfirmed', 7, '?', false],
  ['hasBlock', 8, '?', false],
  ['blockNext', 9, 'q', 0n],
]);

export interface Alter {
  increment: bigint | undefined;
  min: bigint | undefined;
  max: bigint | undefined;
  cycle: boolean | undefined;
  gapless: boolean | undefined;
  next: bigint | undefined;
  exhausted: boolean | undefined;
  ifRevision: bigint | undefined;
  ifCreatedBy: bigint;
}
export const Alter = new Table<Alter>([
  ['increment', 0, 'q', undefined],
  ['min', 1, 'q', undefined],
  ['max', 2, 'q', undefined],
  ['cycle', 3, '?', undefined],
  ['gapless', 4, '?', undefined],
  ['next', 5, 'q', undefined],
  ['exhausted', 6, '?', undefined],
  ['ifRevision', 7, 'q', undefined],
  ['ifCreatedBy', 8, 'Q', 0n],
]);

export interface Next {
  count: bigint;
  idempotency: Buffer;
  asMany: boolean;
  unlessGapless: boolean;
}
export const Next = new Table<Next>([
  ['count', 0, 'Q', 0n],
  ['idempotency', 1, 'bytes', EMPTY],
  ['asMany', 2, '?', false],
  ['unlessGapless', 3, '?', false],
]);

export interface Values {
  first: bigint;
  last: bigint;
  count: bigint;
  created: bigint;
}
export const Values = new Table<Values>([
  ['first', 0, 'q', 0n],
  ['last', 1, 'q', 0n],
  ['count', 2, 'Q', 0n],
  ['created', 3, 'q', -1n],
]);

export interface TxnRead {
  from: Buffer;
  to: Buffer;
  at: bigint;
  revision: bigint;
  hasSum: boolean;
  sum: bigint;
  identity: bigint;
  start: Buffer;
  end: Buffer;
}
export const TxnRead = new Table<TxnRead>([
  ['from', 0, 'bytes', EMPTY],
  ['to', 1, 'bytes', EMPTY],
  ['at', 2, 'Q', 0n],
  ['revision', 3, 'q', -2n],
  ['hasSum', 4, '?', false],
  ['sum', 5, 'Q', 0n],
  ['identity', 6, 'Q', 0n],
  ['start', 7, 'bytes', EMPTY],
  ['end', 8, 'bytes', EMPTY],
]);

export interface Write {
  key: Buffer;
  value: Buffer;
  deletes: boolean;
  ttlMs: bigint;
  at: bigint;
  revision: bigint;
  keeps: number;
  flushable: boolean;
  identity: bigint;
  follows: boolean;
  events: Buffer;
  lease: bigint;
  place: bigint;
  attached: bigint;
  drains: boolean;
  importEpoch: bigint;
}
export const Write = new Table<Write>([
  ['key', 0, 'bytes', EMPTY],
  ['value', 1, 'bytes', EMPTY],
  ['deletes', 2, '?', false],
  ['ttlMs', 3, 'Q', 0n],
  ['at', 4, 'Q', 0n],
  ['revision', 5, 'q', -2n],
  ['keeps', 6, 'B', 0],
  ['flushable', 7, '?', false],
  ['identity', 8, 'Q', 0n],
  ['follows', 9, '?', false],
  ['events', 10, 'bytes', EMPTY],
  ['lease', 11, 'Q', 0n],
  ['place', 12, 'Q', 0n],
  ['attached', 13, 'Q', 0n],
  ['drains', 14, '?', false],
  ['importEpoch', 15, 'Q', 0n],
]);

export interface Condition {
  key: Buffer;
  of: number;
  relation: number;
  number: bigint;
  value: Buffer;
}
export const Condition = new Table<Condition>([
  ['key', 0, 'bytes', EMPTY],
  ['of', 1, 'B', 0],
  ['relation', 2, 'B', 0],
  ['number', 3, 'q', 0n],
  ['value', 4, 'bytes', EMPTY],
]);

export interface Step {
  what: number;
  key: Buffer;
  value: Buffer;
  ttlMs: bigint;
}
export const Step = new Table<Step>([
  ['what', 0, 'B', 0],
  ['key', 1, 'bytes', EMPTY],
  ['value', 2, 'bytes', EMPTY],
  ['ttlMs', 3, 'Q', 0n],
]);

export interface Transaction {
  age: bigint;
  reads: TxnRead[];
  writes: Write[];
  conditions: Condition[];
  then: Step[];
  otherwise: Step[];
  session: bigint;
  note: Buffer;
  recordsOutcome: boolean;
  restarts: boolean;
  upload: bigint[] | undefined;
  ephemeralReads: TxnRead[];
  ephemeralWrites: Write[];
}
export const Transaction = new Table<Transaction>([
  ['age', 0, 'Q', 0n],
  ['reads', 1, [TxnRead], []],
  ['writes', 2, [Write], []],
  ['conditions', 3, [Condition], []],
  ['then', 4, [Step], []],
  ['otherwise', 5, [Step], []],
  ['session', 6, 'Q', 0n],
  ['note', 7, 'bytes', EMPTY],
  ['recordsOutcome', 8, '?', false],
  ['restarts', 10, '?', false],
  ['upload', 11, 'struct', undefined],
  ['ephemeralReads', 12, [TxnRead], []],
  ['ephemeralWrites', 13, [Write], []],
]);

export interface Found {
  done: boolean;
  value: Buffer;
  revision: bigint;
  version: bigint;
  created: bigint;
  createdRevision: bigint;
  ttlMs: bigint;
  lease: bigint;
}
export const Found = new Table<Found>([
  ['done', 0, '?', false],
  ['value', 1, 'bytes', EMPTY],
  ['revision', 2, 'q', -1n],
  ['version', 3, 'Q', 0n],
  ['created', 4, 'Q', 0n],
  ['createdRevision', 5, 'q', -1n],
  ['ttlMs', 6, 'Q', 0n],
  ['lease', 7, 'Q', 0n],
]);

export interface Results {
  held: boolean;
  results: Found[];
}
export const Results = new Table<Results>([
  ['held', 0, '?', false],
  ['results', 1, [Found], []],
]);

export interface LocalRead {
  earlier: TxnRead[];
  checksOnly: boolean;
}
export const LocalRead = new Table<LocalRead>([
  ['earlier', 0, [TxnRead], []],
  ['checksOnly', 1, '?', false],
]);

export interface Checked {
  holds: boolean;
  ttlMs: bigint;
  sum: bigint;
  flushable: boolean;
  identity: bigint;
  newest: bigint;
  conflict: Buffer;
  lease: bigint;
}
export const Checked = new Table<Checked>([
  ['holds', 0, '?', false],
  ['ttlMs', 1, 'Q', 0n],
  ['sum', 2, 'Q', 0n],
  ['flushable', 3, '?', false],
  ['identity', 4, 'Q', 0n],
  ['newest', 5, 'Q', 0n],
  ['conflict', 6, 'bytes', EMPTY],
  ['lease', 7, 'Q', 0n],
]);

export interface Key {
  bytes: Buffer;
}
export const Key = new Table<Key>([
  ['bytes', 0, 'bytes', EMPTY],
]);

export interface Confirm {
  at: bigint;
  reads: TxnRead[];
  keys: Key[];
  attempt: number;
}
export const Confirm = new Table<Confirm>([
  ['at', 0, 'Q', 0n],
  ['reads', 1, [TxnRead], []],
  ['keys', 2, [Key], []],
  ['attempt', 3, 'I', 0],
]);

export interface Queue {
  age: bigint;
  earlier: TxnRead[];
  locks: number;
  hasClaimed: boolean;
}
export const Queue = new Table<Queue>([
  ['age', 0, 'Q', 0n],
  ['earlier', 1, [TxnRead], []],
  ['locks', 2, 'I', 0],
  ['hasClaimed', 3, '?', false],
]);

export interface Claim {
  from: Buffer;
  to: Buffer;
  exclusive: boolean;
  held: boolean;
}
export const Claim = new Table<Claim>([
  ['from', 0, 'bytes', EMPTY],
  ['to', 1, 'bytes', EMPTY],
  ['exclusive', 2, '?', false],
  ['held', 3, '?', false],
]);

export interface Claims {
  age: bigint;
  claims: Claim[];
  snapshot: boolean;
  releases: boolean;
  hasLocks: boolean;
  isLast: boolean;
  noWait: boolean;
  renews: boolean;
  hasNoWrites: boolean;
  hasLost: boolean;
  isTurn: boolean;
  client: bigint;
  shortens: boolean;
}
export const Claims = new Table<Claims>([
  ['age', 0, 'Q', 0n],
  ['claims', 1, [Claim], []],
  ['snapshot', 2, '?', false],
  ['releases', 3, '?', false],
  ['hasLocks', 4, '?', false],
  ['isLast', 5, '?', false],
  ['noWait', 6, '?', false],
  ['renews', 7, '?', false],
  ['hasNoWrites', 8, '?', false],
  ['hasLost', 9, '?', false],
  ['isTurn', 10, '?', false],
  ['client', 11, 'Q', 0n],
  ['shortens', 12, '?', false],
]);

export interface TxnLock {
  session: bigint;
  age: bigint;
  from: Buffer;
  to: Buffer;
  exclusive: boolean;
  firm: boolean;
  lastsMs: bigint;
  piece: Buffer;
  yields: boolean;
  checks: boolean;
}
export const TxnLock = new Table<TxnLock>([
  ['session', 0, 'Q', 0n],
  ['age', 1, 'Q', 0n],
  ['from', 2, 'bytes', EMPTY],
  ['to', 3, 'bytes', EMPTY],
  ['exclusive', 4, '?', false],
  ['firm', 5, '?', false],
  ['lastsMs', 6, 'Q', 0n],
  ['piece', 7, 'bytes', EMPTY],
  ['yields', 8, '?', false],
  ['checks', 9, '?', false],
]);

export interface Watch {
  prefix: boolean;
  positions: [bigint, bigint][];
  from: bigint;
  waitMs: bigint;
  parts: [bigint, bigint][];
  id: bigint;
  puts: boolean;
}
export const Watch = new Table<Watch>([
  ['prefix', 0, '?', false],
  ['positions', 1, 'pairs', []],
  ['from', 2, 'Q', 0n],
  ['waitMs', 3, 'Q', 0n],
  ['parts', 4, 'pairs', []],
  ['id', 5, 'Q', 0n],
  ['puts', 6, '?', false],
]);

export interface Event {
  what: number;
  key: Buffer;
  value: Buffer;
  revision: bigint;
  version: bigint;
  partition: bigint;
  index: bigint;
  valueOmitted: boolean;
}
export const Event = new Table<Event>([
  ['what', 0, 'B', 0],
  ['key', 1, 'bytes', EMPTY],
  ['value', 2, 'bytes', EMPTY],
  ['revision', 3, 'q', 0n],
  ['version', 4, 'Q', 0n],
  ['partition', 5, 'Q', 0n],
  ['index', 6, 'Q', 0n],
  ['valueOmitted', 7, '?', false],
]);

export interface Events {
  events: Event[];
  positions: [bigint, bigint][];
  compacted: boolean;
  from: bigint;
  needs: [bigint, bigint][];
  otherCluster: boolean;
}
export const Events = new Table<Events>([
  ['events', 0, [Event], []],
  ['positions', 1, 'pairs', []],
  ['compacted', 2, '?', false],
  ['from', 3, 'Q', 0n],
  ['needs', 4, 'pairs', []],
  ['otherCluster', 6, '?', false],
]);

export interface Parameter {
  name: Buffer;
  value: Buffer | undefined;
}
export const Parameter = new Table<Parameter>([
  ['name', 0, 'bytes', EMPTY],
  ['value', 1, 'bytes', undefined],
]);

export interface Run {
  text: Buffer;
  hash: Buffer;
  parameters: Parameter[];
  onlyCompiles: boolean;
  noWait: boolean;
  mayExtend: boolean;
  extraMs: number;
  reportsLoss: boolean;
}
export const Run = new Table<Run>([
  ['text', 0, 'bytes', EMPTY],
  ['hash', 1, 'bytes', EMPTY],
  ['parameters', 2, [Parameter], []],
  ['onlyCompiles', 3, '?', false],
  ['noWait', 4, '?', false],
  ['mayExtend', 5, '?', false],
  ['extraMs', 6, 'I', 0],
  ['reportsLoss', 7, '?', false],
]);

export interface Value {
  key: Buffer;
  value: Buffer;
  revision: bigint;
  expiresMs: bigint;
  modifiedMs: bigint;
  hasValue: boolean;
}
export const Value = new Table<Value>([
  ['key', 0, 'bytes', EMPTY],
  ['value', 1, 'bytes', EMPTY],
  ['revision', 2, 'q', -1n],
  ['expiresMs', 3, 'Q', 0n],
  ['modifiedMs', 4, 'Q', 0n],
  ['hasValue', 5, '?', false],
]);

export interface Ran {
  kind: number;
  reason: Buffer;
  values: Value[];
  hash: Buffer;
  conflict: boolean;
  age: bigint;
  text: Buffer;
  timedOut: boolean;
  forgotten: boolean;
  needsMs: number;
  cause: number;
  thrown: Buffer;
  hasThrown: boolean;
}
export const Ran = new Table<Ran>([
  ['kind', 0, 'B', 0],
  ['reason', 1, 'bytes', EMPTY],
  ['values', 2, [Value], []],
  ['hash', 3, 'bytes', EMPTY],
  ['conflict', 4, '?', false],
  ['age', 5, 'Q', 0n],
  ['text', 7, 'bytes', EMPTY],
  ['timedOut', 8, '?', false],
  ['forgotten', 6, '?', false],
  ['needsMs', 9, 'I', 0],
  ['cause', 10, 'B', 0],
  ['thrown', 11, 'bytes', EMPTY],
  ['hasThrown', 12, '?', false],
]);
