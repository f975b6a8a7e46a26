// driver.mjs ENDPOINTS: runs the commands of ../behaviours.py with the TypeScript client.
import { createInterface } from 'node:readline';
import kahuna from './typescript/dist/index.js';

const timeoutMs = 60_000;
const db = new kahuna.Client({ endpoints: process.argv[2].split(','), timeoutMs });
const locks = new Map();
let events;
const waits = [];

async function joined(items, show) {
  const all = [];
  for await (const each of items) all.push(show(each));
  return all.join(' ');
}

const commands = {
  put: (key, value) => db.put(key, value),
  create: (key, value) => db.put(key, value, { ifAbsent: true }),
  swap: (key, value, revision) => db.put(key, value, { ifRevision: BigInt(revision) }),
  expiring: (key, value, ttlMs) => db.put(key, value, { ttlMs: Number(ttlMs) }),
  get: async (key) => (await db.get(key))?.text ?? 'none',
  delete: async (key) => ((await db.delete(key)) ? 'deleted' : 'none'),
  add: (key, amount) => db.add(key, BigInt(amount)),
  list: (prefix) => joined(db.keys(prefix), String),
  history: (key) => joined(db.history(key), (each) => Buffer.from(each.value).toString()),
  async lease(key, value, ttlMs) {
    const lease = await db.lease({ ttlMs: Number(ttlMs) });
    await db.put(key, value, { lease });
    return lease.id;
  },
  revoke: async (lease) => ((await db.revoke(lease)) ? 'revoked' : 'none'),
  async lock(name, ttlMs, waitMs, limit) {
    const options = { ttlMs: Number(ttlMs), waitMs: Number(waitMs), limit: limit && Number(limit) };
    locks.set(name, await db.lock(name, options));
    return locks.get(name).token;
  },
  unlock: (name) => locks.get(name).release(),
  holder: async (name) => (await db.lockInfo(name)).holders[0]?.token ?? 'none',
  async fenced(key, value, name, token) {
    await db.put(key, value, { ifLock: { name, token: BigInt(token) } });
  },
  transfer: (source, target, amount) =>
    db.transaction(
      async (txn) => {
        txn.put(source, String(Number((await txn.get(source))?.text ?? 0) - Number(amount)));
        txn.put(target, String(Number((await txn.get(target))?.text ?? 0) + Number(amount)));
      },
      { timeoutMs },
    ),
  async bill(sequence, counter, card) {
    const declined = new Error('declined');
    const body = async (txn) => {
      const numbers = await Promise.all([txn.next(sequence), txn.next(sequence)]);
      const sums = await Promise.all([txn.add(counter), txn.add(counter)]);
      if (card === 'decline') throw declined;
      return [...numbers.toSorted((a, b) => Number(a - b)), Math.max(...sums.map(Number))].join();
    };
    return db.transaction(body, { timeoutMs }).catch((error) => {
      if (error !== declined) throw error;
      return 'declined';
    });
  },
  thrown: (text) => db.run(text, {}, { timeoutMs }).catch((error) => error.thrown),
  sum: (...buckets) =>
    db.transaction(
      async (txn) => {
        const entries = await Promise.all(buckets.map((bucket) => txn.scan(bucket)));
        return entries.flat().reduce((total, entry) => total + Number(entry.text), 0);
      },
      { timeoutMs },
    ),
  async sequence(name) {
    await db.sequence(name).create({ gapless: true });
  },
  next: (name) => db.sequence(name).next(),
  script: async (text) => (await db.run(text, {}, { timeoutMs })).text,
  async watch(prefix) {
    events = (await db.watch(prefix, { prefix: true }))[Symbol.asyncIterator]();
  },
  async crowd(name, watches, waiters) {
    for (let i = 0; i < Number(watches); i++)
      waits.push((await db.watch(name)).next().then(({ value }) => value.key));
    for (let i = 0; i < Number(waiters); i++)
      waits.push(db.lock(name, { ttlMs: timeoutMs }).then((lock) => lock.release()));
  },
  gather: async () => (await Promise.all(waits.splice(0))).length,
  async event() {
    const { value } = await events.next();
    return `${value.key}=${value.type === 'put' ? value.text : 'none'}`;
  },
};

const errors = {
  ConditionFailed: 'failed',
  ScriptError: 'failed',
  InvalidRequest: 'invalid',
  LockBusy: 'busy',
  LockLost: 'lost',
  NotFound: 'none',
};

for await (const line of createInterface({ input: process.stdin })) {
  const [verb, ...words] = line.split('\t');
  const answer = await commands[verb](...words).catch(
    (error) => errors[error.constructor.name] ?? error,
  );
  console.log(String(answer ?? 'ok'));
}
