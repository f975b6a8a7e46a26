// The installed TypeScript client against the nodes that run.py starts. The tests run in order.
import { deepEqual as same, fail, ok, rejects, throws } from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import dns from 'node:dns';
import { getEventListeners, once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync as read } from 'node:fs';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as kahuna from 'kahuna-client';
import { Connection } from './node_modules/kahuna-client/dist/connection.js';
import { Dispatcher } from './node_modules/kahuna-client/dist/dispatcher.js';
import { Kind } from './node_modules/kahuna-client/dist/protocol.js';
import { Claims } from './node_modules/kahuna-client/dist/schema.js';

const world = JSON.parse(process.env.WORLD);
const connect = (options) => new kahuna.Client({ timeoutMs: 60_000, ...options });
const db = connect();
const cli = (...words) => spawnSync(world.program, [...words, '--timeout', '60']).stdout.toString();
const upTo = (length) => Array.from({ length }, (_, i) => i + 1);
const sorted = (numbers) => numbers.map(Number).sort((a, b) => a - b);
const text = async (key, options) => (await db.get(key, options))?.text;
const lost = (lock) => lock.signal.aborted || once(lock.signal, 'abort');
const ignore = (kind) => (error) => ok(error instanceof kind, error);

async function take(items, count) {
  const taken = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}

async function together(count, work) {
  const [turns, results] = [upTo(count), []];
  await Promise.all(
    upTo(4).map(async () => {
      while (turns.length) results.push(await work(turns.shift()));
    }),
  );
  return results;
}

const increment =
  (...keys) =>
  async (txn) => {
    const counts = await Promise.all(
      keys.map(async (key) => Number((await txn.get(key))?.text ?? 0)),
    );
    same(new Set(counts).size, 1); // even an attempt that fails sees one snapshot
    for (const key of keys) txn.put(key, `${counts[0] + 1}`);
    return counts[0] + 1;
  };

async function frozen(pids, body) {
  for (const pid of pids) process.kill(pid, 'SIGSTOP');
  try {
    return await body();
  } finally {
    for (const pid of pids) process.kill(pid, 'SIGCONT');
  }
}

await test('keys and conditions', async () => {
  same(await db.get('é'), undefined);
  await rejects(db.put('é', '', { ifExists: true }), kahuna.ConditionFailed);
  same(await db.put('é', '', { ifAbsent: true }), 0n);
  const at = await db.now();
  same(await db.put('é', 'ü', { ifValue: '' }), 1n);
  same([cli('get', 'é').trim(), await text('é', { at })], ['ü', '']);
  for (const condition of [{ ifAbsent: true }, { ifRevision: 0 }, { ifValue: '' }])
    await rejects(db.put('é', 'x', condition), kahuna.ConditionFailed);
  await rejects(db.delete('é', { ifRevision: 0 }), kahuna.ConditionFailed);
  same([await db.extend('é', null), await db.delete('é', { ifRevision: 1 })], [true, true]);
  same([await db.extend('é', 1), await db.delete('é')], [false, false]);
  const largest = randomBytes(1 << 20);
  await db.put('large', largest);
  ok(largest.equals((await db.get('large')).value));
  same(await db.add('huge', 2n ** 63n - 1n), 2n ** 63n - 1n);
});

await test('pages show one moment', async () => {
  const names = upTo(1100).map((i) => `page/${1000 + i}`);
  await db.transaction((txn) => names.forEach((name) => txn.put(name, name)));
  const [keys, entries] = [db.keys('page/'), db.scan('page')];
  same([(await keys.next()).value, (await entries.next()).value.key], [names[0], names[0]]);
  await db.delete(names.at(-1));
  same(await take(keys), names.slice(1));
  same(
    (await take(entries)).map((entry) => entry.text),
    names.slice(1),
  );
});

async function eventually(condition) {
  for (let turn = 0; turn < 3000; turn++) {
    if (await condition()) return;
    await sleep(20);
  }
  fail(`never: ${condition}`);
}

await test('history and ranges', async () => {
  await db.putMany(
    upTo(6).map((i) => [`range/${i}`, `${i}`]),
    { ttlMs: 600_000 },
  );
  const part = await take(db.scan('range/', { start: 'range/1', end: 'range/4', reverse: true }));
  same(
    part.map((entry) => entry.text),
    ['3', '2', '1'],
  );
  ok((await db.get('range/1')).ttlMs <= 600_000);
  await db.delete('range/1');
  await db.put('range/1', 'again');
  const changes = (await take(db.history('range/1'))).map((c) => [c.revision, c.value?.toString()]);
  same(changes, [
    [2n, 'again'],
    [1n, undefined],
    [0n, '1'],
  ]);
  same([await text('range/1', { revision: 0 }), await take(db.history('range/none'))], ['1', []]);
});

await test('a large transaction runs again after a conflict', async () => {
  const keys = upTo(5000).map((i) => `bulk/${i}`);
  const count = async (txn) => (await Promise.all(keys.map((key) => txn.get(key)))).filter(Boolean);
  const found = await db.transaction(async (txn) => {
    const { length } = await count(txn);
    if (length === 0) await db.put(keys[0], 'other');
    for (const key of keys) txn.put(key, Buffer.alloc(500));
    return length;
  });
  same([found, (await db.transaction(count)).length], [1, 5000]);
  await db.run('let all = get keys by bucket bulk for k in all do delete (k) end');
  same(await db.get(keys[4999]), undefined);
});

await test('many keys', async () => {
  const items = new Map(upTo(2100).map((i) => [`many${i % 7}/${i}`, `${i}`.padEnd(4096)]));
  await db.putMany(items);
  const found = await db.getMany([...items.keys(), 'many/none', 'many1/1']);
  same(
    found.map((entry) => entry?.text),
    [...items.values(), undefined, items.get('many1/1')],
  );
  await db.deleteMany([...items.keys()].slice(1));
  same([await take(db.keys('many')), await db.getMany([])], [['many1/1'], []]);
  await rejects(db.getMany('many1/1'), kahuna.InvalidRequest);
  await rejects(db.putMany({ 'many/large': Buffer.alloc(1 << 20), '': '' }), kahuna.UnknownOutcome);
});

await test('every read reports the ttl, and writing it back keeps it', async () => {
  const keys = ['expiry/hour', 'expiry/never'];
  const hours = ({ ttlMs }) => ttlMs && Math.round(ttlMs / 3_600_000);
  const check = (entries) => same(entries.map(hours), [1, undefined]);
  const getAll = (reader) => Promise.all(keys.map((key) => reader.get(key)));
  for (const ephemeral of [false, true]) {
    const client = connect({ ephemeral });
    await client.put(keys[0], 'old', { ttlMs: 3_600_000 });
    await client.put(keys[1], 'old');
    check(await client.getMany(keys));
    await client.transaction(async (txn) => {
      for (const { key, ttlMs } of await getAll(txn)) txn.put(key, 'new', { ttlMs });
      check(await getAll(txn));
      if (!ephemeral) check(await txn.scan('expiry'));
    });
    check(await getAll(client));
    await client.close();
  }
});

await test('ephemeral keys', async () => {
  const cache = connect({ ephemeral: true });
  await cache.putMany({ 'cache/a': '0', 'cache/b': '0', 'other-cache/a': 'x' });
  same([await text('cache/a'), cli('get', 'cache/a', '--ephemeral').trim()], [undefined, '0']);
  same(
    sorted(await together(12, () => cache.transaction(increment('cache/a', 'cache/b')))),
    upTo(12),
  );
  same(
    (await take(cache.scan('cache'))).map((entry) => entry.text),
    ['12', '12'],
  );
  same(await take(cache.keys('cache/')), ['cache/a', 'cache/b']);
  await cache.withLock(
    'cache',
    (ifLock) => rejects(db.put('k', '', { ifLock }), kahuna.InvalidRequest),
    { ttlMs: 60_000 },
  );
});

await test('a lease keeps its keys until it ends', async () => {
  let seen;
  // A busy machine may rightly lose a short lease.
  for (let ttlMs = 1000; !seen && ttlMs < 20_000; ttlMs *= 4) {
    const use = async (lease) => {
      await db.put('leased/a', '1', { lease });
      await rejects(
        db.put('leased/a', '2', { lease: lease.id, ifAbsent: true }),
        kahuna.ConditionFailed,
      );
      await sleep(1.5 * ttlMs);
      return { lease, value: await text('leased/a'), info: await db.leaseInfo(lease) };
    };
    seen = await db.withLease(use, { ttlMs }).catch(ignore(kahuna.LeaseLost));
  }
  same([seen.value, seen.info.keys], ['1', ['leased/a']]);
  await eventually(async () => !(await db.get('leased/a')));
  same(await db.leaseInfo(seen.lease), undefined);
  await rejects(db.put('leased/b', '1', { lease: seen.lease }), kahuna.LeaseLost);
  const lease = await db.lease({ ttlMs: 2000 });
  await db.revoke(lease.id);
  await lost(lease);
  await rejects(lease.release(), kahuna.LeaseLost);
});

await test('an election and its observer', async () => {
  const election = db.election('boss');
  const leaders = election.observe({ intervalMs: 10 });
  const next = async () => (await leaders.next()).value;
  same(await next(), undefined);
  const first = await election.campaign('ada', { ttlMs: 60_000 });
  same([(await next()).about, cli('elect', 'boss').trim()], ['ada', 'ada']);
  const waiting = election.campaign('bob', { ttlMs: 60_000 });
  await eventually(async () => (await db.lockInfo('boss')).waiting === 1);
  same(
    (await take(db.locks('bos'))).map((each) => each.holders[0].token),
    [first.token],
  );
  await first.release();
  const second = await waiting;
  same([(await next()).token, (await election.leader()).about], [second.token, 'bob']);
  await second.release();
  same([await next(), await take(db.locks('bos'))], [undefined, []]);
});

await test('a write of a former holder is refused', async () => {
  for (const isolation of ['serializable', 'snapshot']) {
    const ifLock = await db.lock('fence', { ttlMs: 600_000 });
    const revision = await db.put('fenced/k', 'in time', { ifLock });
    await db.transaction((txn) => txn.require(ifLock), { isolation });
    same(revision, (await db.get('fenced/k')).revision);
    await rejects(db.put('fenced/k', '', { ifLock, ifValue: 'other' }), kahuna.ConditionFailed);
    const body = async (txn) => {
      await txn.require({ name: 'fence', token: ifLock.token });
      cli('unlock', 'fence', '--force');
      txn.put('fenced/k', 'late');
    };
    await rejects(db.transaction(body, { isolation }), kahuna.LockLost);
    const forgetsAwait = (txn) => void (txn.require(ifLock), txn.put('fenced/k', 'late'));
    await rejects(db.transaction(forgetsAwait, { isolation }), kahuna.LockLost);
    await rejects(db.delete('fenced/k', { ifLock }), kahuna.LockLost);
    await rejects(ifLock.release(), kahuna.LockLost);
    same(await text('fenced/k'), 'in time');
  }
});

await test('a write of a former sharer is refused', async () => {
  const ifLock = await db.lock('sharers', { ttlMs: 600_000, shared: true });
  cli('lock', 'sharers', '--shared', '--ttl', '10m', '--owner', 'leaver');
  const body = async (txn) => {
    await txn.require({ name: 'sharers', token: ifLock.token + 1n });
    cli('unlock', 'sharers', '--owner', 'leaver');
    txn.put('fenced/shared', 'late');
  };
  await rejects(db.transaction(body), kahuna.LockLost);
  await db.put('fenced/shared', 'in time', { ifLock, ifAbsent: true });
  await ifLock.release();
});

await test('a range read conflicts with a new key, unless it is a snapshot', async () => {
  // The hash of a bucket's name takes another path at each of these lengths.
  const lengths = [1, 3, 4, 8, 9, 16, 17, 33, 97, 128, 129, 240, 241, 1024, 1025, 2100];
  for (const [bucket, isolation, limit, runs] of [
    ...lengths.map((length) => [
      'é-xyz'
        .repeat(length)
        .slice(1, length + 1)
        .replaceAll('é', 'e'),
      'serializable',
      undefined,
      2,
    ]),
    ['é', 'serializable', undefined, 2],
    ['u', 'snapshot', undefined, 1],
    ['v', 'serializable', 1, 1],
  ]) {
    let count = 0;
    await db.putMany({ [`${bucket}/a`]: '', [`${bucket}/b`]: '' });
    const body = async (txn) => {
      txn.put('counted', `${(await txn.scan(bucket, { limit })).length}`);
      if (++count === 1) await db.put(`${bucket}/z\0`, '');
    };
    await db.transaction(body, { isolation });
    same(count, runs, bucket);
  }
  const entries = await db.transaction((txn) => {
    txn.delete('v/a');
    txn.put('v/c', '');
    txn.put('v/c/d', '');
    return txn.scan('v/', { limit: 2 });
  });
  same(
    entries.map((entry) => entry.key),
    ['v/b', 'v/c'],
  );
  const counts = await together(12, () =>
    db.transaction(increment('a/si', 'b/si'), { isolation: 'snapshot' }),
  );
  same(sorted(counts), upTo(12));
});

await test('bad input is refused', async () => {
  for (const call of [
    () => db.put('', 'x'),
    () => db.put('k', 1),
    () => db.put('k', '', { ttlMs: 0 }),
    () => db.put('k', '', { ttl: 5 }),
    () => db.put('k', Buffer.alloc(2 ** 20 + 1)),
    () => db.put('k', Buffer.alloc(9 << 20)),
    () => db.add('k', 2 ** 53),
    () => db.put('k', '', { ifAbsent: 'false' }),
    () => db.put('k', '', new Map([['ttlMs', 5]])),
    () => db.put('k', '', { ttlMs: 5, keepTtl: true }),
    () => db.put('\ud800', ''),
    () => db.extend('k'),
    () => db.lease({ ttlMs: 500 }),
    () => db.put('k', '', { lease: 7 }),
    () => db.put('k', '', { ifLock: 'name' }),
    () => db.transaction(() => {}, { isolation: 'strict' }),
    () => take(db.scan('a', { start: 'b' })),
    () => db.putMany(['k']),
    () => db.run('return @n', { n: 2 ** 53 }),
    () => db.watch('k', { after: 'w1.x' }),
    () => db.lock('k', { ttlMs: NaN }),
    async () => (await db.transaction((txn) => txn)).put('k', ''),
  ])
    await rejects(call, kahuna.InvalidRequest);
  for (const options of [
    '127.0.0.1:1',
    { endpoints: [] },
    { endpoints: 'https://127.0.0.1:1' },
    { user: 'a' },
    { tls: { ca: 'ca.pem' } },
  ])
    throws(() => new kahuna.Client(options), kahuna.InvalidRequest);
  await rejects(connect({ endpoints: world.http, timeoutMs: 200 }).add('k'), kahuna.Unavailable);
});

await test('pasted input is read, and any key comes back as it is', async () => {
  const pasted = connect({ endpoints: `\ufeff http://${db.endpoint}/,\r\n` });
  await pasted.run('\ufeffset `fruit/apple` 1\r\n');
  pasted.close();
  for (const key of ['fruit/\udcfe', 'fruit/\udcffé']) await db.put(key, '');
  const keys = (await take(db.scan('fruit/'), 9)).map((entry) => entry.key);
  same(keys, ['fruit/apple', 'fruit/\udcfe', 'fruit/\udcffé']);
  same(await take(db.keys('fruit/'), 9), keys);
});

await test('sequences', async () => {
  const ids = db.sequence('ids');
  await rejects(ids.next(), kahuna.NotFound);
  ok(await ids.create({ start: 10, increment: -2, gapless: true }));
  same([await ids.create(), await ids.reserve(3)], [false, { first: 10n, last: 6n }]);
  for (const _ of upTo(2)) same(await ids.next({ idempotencyKey: 'a' }), 4n);
  await ids.alter({ next: 0 });
  same([await ids.next(), await ids.delete(), await ids.delete()], [0n, true, false]);
});

await test('transactions lose no update', async () => {
  same(sorted(await together(20, () => db.transaction(increment('a/n', 'b/n', 'c/n')))), upTo(20));
});

await test('transactions queue for contended keys', async () => {
  for (const mode of ['serial', 'concurrent', 'ephemeral']) {
    const client = connect({ ephemeral: mode === 'ephemeral' });
    const keys = upTo(3).map((i) => (mode === 'ephemeral' ? `accounts/${i}` : `${mode}${i}/n`));
    const balances = [0, 0, 0];
    const balance = async (reader, i) => Number((await reader.get(keys[i]))?.text ?? 0);
    let attempts = 0;
    const transfer = async () => {
      const from = randomInt(3);
      const to = (from + randomInt(1, 3)) % 3;
      await client.transaction(async (txn) => {
        attempts++;
        if (mode === 'concurrent') {
          // An error of a read that is awaited later would be an unhandled rejection.
          const [a, b, c] = keys.map((_, i) => balance(txn, i));
          same((await c) + (await b) + (await a), 0);
        }
        txn.put(keys[from], `${(await balance(txn, from)) - 1}`);
        txn.put(keys[to], `${(await balance(txn, to)) + 1}`);
      });
      balances[from]--;
      balances[to]++;
    };
    await Promise.all(upTo(40).map(() => transfer().then(transfer)));
    same(await Promise.all(keys.map((_, i) => balance(client, i))), balances);
    ok(attempts <= 3 * 80, `${mode}: ${attempts} attempts`);
    client.close();
  }
});

await test('transactions with locks lose no update', async () => {
  const body = increment('a/locked', 'b/locked');
  const counts = await together(24, (turn) => db.transaction(body, { locks: turn % 4 > 0 }));
  same(sorted(counts), upTo(24));
  same((await db.transaction((txn) => txn.get('a/locked'), { readOnly: true })).text, '24');
});

await test('an error counts only if the reads have held together', async () => {
  for (const kind of [RangeError, kahuna.NotFound]) {
    const [a, b] = [`mixed-a/${kind.name}`, `mixed-b/${kind.name}`];
    let runs = 0;
    const body = async (txn) => {
      const first = await txn.get(a);
      if (++runs === 1) await db.transaction(increment(a, b));
      await txn.lock(b);
      const isMixed = !first !== !(await txn.get(b));
      txn.delete(a);
      throw new kind(isMixed ? 'mixed' : 'real');
    };
    await rejects(db.transaction(body), { message: 'real' });
    same([runs, await text(a)], [2, '1']);
  }
});

await test('bad options of a transaction are refused', async () => {
  const ephemeral = connect({ ephemeral: true });
  for (const [client, body, options] of [
    [db, fail, { locks: true, readOnly: true }],
    [db, fail, { locks: 'false' }],
    [db, fail, { signal: 'abort' }],
    [db, (txn) => txn.put('k', '', { ttlMs: 1, keepTtl: true })],
    [db, (txn) => txn.put('k', '', { lease: '0' })],
    [db, (txn) => upTo(1001).map((i) => txn.put(`k${i}`, '', { lease: '1' }))],
    [db, (txn) => txn.lockBucket('a', { start: 'b/1' })],
    [ephemeral, fail, { locks: true }],
    [ephemeral, (txn) => txn.lock('k')],
    [ephemeral, (txn) => txn.put('k', '', { lease: '1' })],
  ])
    await rejects(client.transaction(body, options), kahuna.InvalidRequest);
});

await test('many calls share one listener of their signal', async () => {
  const { signal } = new AbortController();
  await Promise.all(upTo(50).map((i) => db.get(`signal/${i}`, { signal })));
  same(getEventListeners(signal, 'abort').length, 1);
});

await test('a transaction that throws or only reads releases its lock', async (t) => {
  const { mock } = t.mock.method(Dispatcher.prototype, 'call');
  for (const key of ['throws/k', 'reads/k']) {
    mock.resetCalls();
    let attempts = 0;
    const body = async (txn) => {
      await txn.get(key);
      // A conflict, so the next attempt holds the lock.
      if (++attempts === 1) txn.put(key, `${await db.add(key)}`);
      else if (key === 'throws/k') throw new RangeError();
    };
    await db.transaction(body).catch(ignore(RangeError));
    const [claim, release] = mock.calls
      .filter((call) => call.arguments[0].kind === Kind.Claim)
      .map((call) => Claims.decode(call.arguments[0].body))
      .filter(({ renews }) => !renews);
    same(release, { ...claim, releases: true, claims: [{ ...claim.claims[0], held: true }] });
  }
});

await test('a reader of a key that changes in each attempt ends', async () => {
  let [attempts, count] = [[], 0n];
  // Only a recent write is uncertain.
  for (let tries = 0; tries < 100 && attempts.length < 2; tries++) {
    [attempts, count] = [[], await db.add('hot/k')];
    await db.transaction(async (txn) => {
      attempts.push((await txn.get('hot/k')).text);
      await txn.get('cold/k');
      await db.add('hot/k');
    });
  }
  same(attempts.slice(0, 2), [`${count}`, `${count + 1n}`]);
});

await test('a transaction retries when a key that it only read changes', async () => {
  let runs = 0;
  const overtakenUntil = (last) => async (txn) => {
    await txn.get('guard/k');
    if (++runs < last) await db.add('guard/k');
    txn.put('guarded', `${runs}`);
    txn.delete('gone');
    return [(await txn.get('guarded')).text, await txn.get('gone')];
  };
  same(await db.transaction(overtakenUntil(3)), ['3', undefined]);
  await rejects(
    db.transaction(overtakenUntil(Infinity), { timeoutMs: 3000 }),
    /Conflict.*guard\/k/,
  );
  await rejects(
    db.transaction((txn) => [txn.delete('guarded'), 1n / 0n]),
    RangeError,
  );
  same(await text('guarded'), '3');
});

await test('scripts', async () => {
  const script = 'let n = add @a 1\nadd @b to_int(@by)\nreturn n';
  const results = await together(8, () => db.run(script, { a: 'a/s', '@b': 'b/s', by: 2 }));
  same([sorted(results.map((result) => result.text)), await text('b/s')], [upTo(8), '16']);
  same((await db.run('return @x', { x: '' })).text, '');
  await rejects(db.run('set unwritten 1\nthrow "sold out"'), /ScriptError.*sold out/);
  same((await db.run('get unwritten')).status, 'not-found');
});

await test('a watch resumes after a token or version', async () => {
  const watchAfter = (after) => db.watch('w/', { prefix: true, after });
  const [before, watch] = [await db.now(), await watchAfter()];
  await db.put('w/a', '1');
  await db.delete('w/a');
  await db.put('w/a', '2', { ttlMs: 50 });
  const events = await take(watch, 4);
  same(events.map((event) => event.type).join(), 'put,delete,put,expire');
  same((await take(await watchAfter(events[1].token), 1))[0].text, '2');
  same((await take(await watchAfter(before), 1))[0].text, '1');
  await db.transaction(increment('w/b', 'w/c'));
  const [half] = await take(watch, 1);
  const again = await take(await watchAfter(half.token), 2);
  same(again.map((event) => event.key).sort(), ['w/b', 'w/c']);
});

await test('close ends a watch', async () => {
  const client = connect();
  for (const close of [(watch) => watch.close(), () => client.close()]) {
    const watch = await client.watch('quiet');
    const events = take(watch);
    await client.now();
    close(watch);
    same(await events, []);
  }
  await rejects(client.put('k', ''), kahuna.Closed);
});

await test('locks exclude and tokens rise', async () => {
  const [tokens, ttlMs] = [[], 60_000];
  const hold = async (lock) => {
    tokens.push(Number(lock.token));
    same([await db.add('inside'), await db.add('inside', -1)], [1n, 0n]);
  };
  await together(12, () => db.withLock('turns', hold, { ttlMs }));
  same(tokens, sorted([...new Set(tokens)]));
  await rejects(
    db.withLock('turns', () => 1n / 0n),
    RangeError,
  );
  const readers = await together(2, () => db.lock('turns', { ttlMs, shared: true, waitMs: 0 }));
  await rejects(db.lock('turns', { waitMs: 0 }), kahuna.LockBusy);
  await rejects(db.lock('turns', { signal: AbortSignal.timeout(100) }), { name: 'TimeoutError' });
  for (const reader of readers) await reader.release();
});

await test('a lock outlives its ttl', async () => {
  // A busy machine may rightly lose a short hold.
  for (const ttlMs of [500, 2000, 8000, 32_000]) {
    const lock = await db.lock('kept', { ttlMs });
    const rival = db.withLock('kept', () => ok(!lock.held), { waitMs: 2 * ttlMs });
    await rival.catch(ignore(kahuna.LockBusy));
    if (await lock.release().then(() => true, ignore(kahuna.LockLost))) return;
  }
  fail('the lock was not renewed');
});

await test('the holder learns of a forced unlock', async () => {
  const force = () => cli('unlock', 'forced', '--force');
  const lock = await db.lock('forced', { ttlMs: 1000 });
  force();
  await lost(lock);
  await rejects(lock.release(), kahuna.LockLost);
  await rejects(db.withLock('forced', force, { ttlMs: 600_000 }), /LockLost.*by force/);
});

await test('lost answers repeat no write', async () => {
  const lossy = connect({ endpoints: world.lossy });
  same([await lossy.put('once', '0', { ifAbsent: true }), await lossy.add('once')], [0n, 1n]);
  same(await lossy.transaction(increment('once')), 2);
  same((await lossy.run('let n = add once 1\nreturn n')).text, '3');
  same(await lossy.transaction(increment('a/once', 'b/once', 'c/once')), 1);
  same([await text('once'), await text('b/once'), await lossy.delete('once')], ['3', '1', true]);
  ok(await lossy.sequence('once').create({ gapless: true }));
  same([await lossy.sequence('once').next(), await db.sequence('once').next()], [1n, 2n]);
  await lossy.withLock('once', (lock) => lock.check(), { ttlMs: 60_000, waitMs: 0 });
  same(await lossy.add('stale'), 1n);
  await db.put('refused', 'no number');
  await rejects(lossy.add('refused'), kahuna.InvalidRequest);
  await rejects(lossy.add('forgotten'), kahuna.UnknownOutcome);
  same(await text('forgotten'), '1');
});

await test('an idle client takes a new watermark for its write', async (t) => {
  const [idle, busy] = upTo(2).map(() => connect({ endpoints: db.endpoint }));
  await idle.put('idle', '');
  await busy.put('idle', '');
  const { mock } = t.mock.method(Connection.prototype, 'call');
  await busy.put('idle', '');
  const { watermark } = await mock.calls.at(-1).result;
  await sleep(5100);
  await idle.put('idle', '');
  ok(mock.calls.findLast((call) => call.arguments[0].client).arguments[0].birth >= watermark);
});

await test('a write is not done if all its copies time out in a queue', async (t) => {
  const { mock } = t.mock.method(Connection.prototype, 'call');
  let failure;
  // A new leader ends the lock. The balancer moves leaders back to a node that a test has frozen.
  for (let tries = 0; tries < 3 && !failure; tries++) {
    await db.delete('copies');
    const locked = Promise.withResolvers();
    const put = locked.promise
      .then(() => connect({ timeoutMs: 5000 }).put('copies', 'v'))
      .catch((error) => (failure = error));
    await db.transaction(async (txn) => {
      locked.resolve(await txn.lock('copies'));
      await put;
    });
  }
  ok(failure instanceof kahuna.Unavailable, failure);
  same(failure.reason, 'queue-timeout');
  ok(
    mock.calls.some(({ arguments: [request] }) => request.again),
    'a second copy was sent',
  );
  same(await db.get('copies'), undefined);
});

await test('a burst waits in the client, and all of it is written', async (t) => {
  const { mock } = t.mock.method(Connection.prototype, 'waitForCredit');
  const value = Buffer.alloc(300_000);
  same(await Promise.all(upTo(40).map((i) => db.put(`burst/${i}`, value))), Array(40).fill(0n));
  ok(mock.callCount() > 0);
});

await test('each address of a name gets connections', async (t) => {
  const port = Number(db.endpoint.split(':').at(-1));
  const frozen = createServer((socket) => socket.unref()).listen(port, '127.0.0.2');
  await once(frozen.unref(), 'listening');
  const found = ['127.0.0.2', '127.0.0.1'].map((address) => ({ address, family: 4 }));
  t.mock.method(dns, 'lookup', (_, __, done) => setImmediate(done, null, found));
  same(await connect({ endpoints: `store.test:${port}` }).get('by-name'), await db.get('by-name'));
  frozen.close();
});

await test('a lost answer of a script gives its result or an error', async () => {
  const lossy = connect({ endpoints: world.lossy });
  const pop = 'let job = get popped\ndelete popped\nreturn job';
  await db.put('popped', 'j'.repeat(100_000));
  same((await lossy.run(pop)).text, 'j'.repeat(100_000));
  await db.put('popped', 'j'.repeat(200_000));
  await rejects(lossy.run(pop), kahuna.UnknownOutcome);
});

await test('a write without any answer is unknown', async () => {
  await rejects(async () => {
    // A busy machine may not even send it in time.
    for (const timeoutMs of [300, 3000, 30_000])
      await connect({ endpoints: world.lossy, timeoutMs })
        .add('mute')
        .catch(ignore(kahuna.Unavailable));
  }, kahuna.UnknownOutcome);
  ok((await db.add('mute', 0)) <= 1n);
});

await test('TLS and credentials', async () => {
  const add = async (options, key = 'shop/n') => {
    const client = connect({ endpoints: world.secured, ...options });
    await client.get(key); // unlike that of a write, its refusal is certain even after a retry
    return client.add(key);
  };
  const [tls, token] = [{ ca: read('ca.pem') }, read('token', 'utf8')];
  same(await add({ tls, user: 'root', password: read('password', 'utf8') }), 1n);
  same(await add({ tls, token }), 2n);
  await rejects(async () => add({ tls, token: '\n' }), /the token is blank/);
  same(await add({ tls: { ...tls, cert: read('ada.pem'), key: read('ada.key') } }), 3n);
  await rejects(add({ tls, token }, 'salaries'), /AccessDenied.*lacks the right/);
  await rejects(add({ tls, user: 'root', password: 'wrong' }), kahuna.AccessDenied);
  await rejects(add({ tls }), kahuna.AccessDenied);
  const endpoints = world.secured.replace('127.0.0.1', 'localhost');
  for (const wrong of [{}, { tls: { ca: read('other-ca.pem') } }, { tls, endpoints }])
    await rejects(add({ token, timeoutMs: 200, ...wrong }), kahuna.Unavailable);
});

await test('the holder learns of a silent cluster', async () => {
  const lock = await db.lock('silent', { ttlMs: 500 });
  await frozen(Object.values(world.pids), () => lost(lock));
  throws(() => lock.check(), kahuna.LockLost);
});

await test('the client leaves a frozen node', async () => {
  await db.add('frozen');
  same(await frozen([world.pids[db.endpoint]], () => db.add('frozen')), 2n);
  same(await db.add('frozen'), 3n);
});

await test('a watch finds the other members', async () => {
  const [[only, pid], [other]] = Object.entries(world.pids);
  const watch = await connect({ endpoints: only }).watch('roams');
  await connect({ endpoints: other }).put('roams', '1');
  same((await frozen([pid], () => take(watch, 1)))[0].text, '1');
});

await test('close releases its own holds and leaves the queues', async () => {
  const [client, long] = [connect(), { ttlMs: 600_000 }];
  const [foreign, busy] = [await db.lease(long), await db.lock('busy', long)];
  const holds = await Promise.all([
    client.lease(long),
    client.lock('close/a', long),
    client.lock('close/b', { ...long, shared: true }),
    client.election('close/c').campaign('me', long),
  ]);
  await client.put('close/own', '', { lease: holds[0] });
  await client.put('close/foreign', '', { lease: foreign.id });
  const waiter = rejects(client.lock('busy', long), kahuna.Closed);
  await eventually(async () => (await db.lockInfo('busy')).waiting);
  holds[1].signal.addEventListener('abort', () => client.close());
  void client.close();
  for (const each of holds) ok(!each.held && each.signal.aborted);
  await Promise.all([client.close(), waiter]);
  same([await take(db.locks('close/')), (await db.lockInfo('busy')).waiting], [[], 0]);
  await eventually(async () => `${await take(db.keys('close/'))}` === 'close/foreign');
  for (const each of [...holds, foreign, busy]) await each.release();
});

await test('close can leave holds to expire', async () => {
  const client = connect();
  const lock = await client.lock('outlives', { ttlMs: 600_000 });
  await client.close({ release: false });
  await lock.release();
  same((await db.lockInfo('outlives')).holders.length, 1);
});

await test('close beside concurrent calls leaves no lock', async () => {
  for (let turn = 0; turn < 30; turn++) {
    const client = connect();
    const work = async (i) => {
      for (;;) await client.withLock(`racing/${i % 3}`, () => {}, { ttlMs: 600_000 });
    };
    const workers = upTo(6).map((i) => rejects(work(i), kahuna.Closed));
    await sleep(randomInt(40));
    await Promise.all([client.close(), ...workers]);
    same(await take(db.locks('racing/')), []);
  }
});

await test('close releases an open transaction and an open listing', async (t) => {
  const client = connect();
  await db.putMany(new Map(upTo(1500).map((i) => [`close-pages/${i}`, ''])));
  await client.scan('close-pages').next();
  const { mock } = t.mock.method(Dispatcher.prototype, 'call');
  let attempts = 0;
  const body = async (txn) => {
    await txn.get('open/k');
    txn.put('open/k', '0');
    await (++attempts === 1 ? db.add('open/k') : client.close());
  };
  await rejects(client.transaction(body), kahuna.Closed);
  const releases = mock.calls.filter((call) => call.arguments[1]?.isRelease);
  const kinds = releases.map((call) => call.result.then(() => call.arguments[0].kind));
  same([...new Set(await Promise.all(kinds))], [Kind.Hold, Kind.Claim]);
});

await test('a program ends after a close without await', async () => {
  for (const release of [true, false]) {
    const program = `const db = new (require('kahuna-client').Client)();
      db.lock('exits', { ttlMs: 600_000 }).then(() => void db.close({ release: ${release} }))`;
    const options = { cwd: new URL('.', import.meta.url), timeout: 60_000 };
    same(spawnSync(process.execPath, ['-e', program], options).status, 0);
    same((await db.lockInfo('exits')).holders.length, release ? 0 : 1);
  }
});

await test('close gives up on a silent cluster', async () => {
  const client = connect();
  await Promise.all(upTo(20).map((i) => client.lock(`unreleased/${i}`, { ttlMs: 600_000 })));
  const began = performance.now();
  await frozen(Object.values(world.pids), () => client.close());
  ok(performance.now() - began < 15_000);
});

await test('dropped clients disconnect unless they are in use', async () => {
  setFlagsFromString('--expose-gc');
  const [collect, files] = [runInNewContext('gc'), () => readdirSync('/proc/self/fd').length];
  const event = (await connect().watch('dropped')).next();
  const lock = await connect().lock('dropped', { ttlMs: 600_000 });
  const before = files();
  for (let i = 0; i < 100; i++) await connect().withLock('dropped-too', () => {});
  await eventually(() => (collect(), files() < before + 10));
  await db.put('dropped', '1');
  same((await event).value.text, '1');
  await lock.release();
  same((await db.lockInfo('dropped')).holders, []);
});

await test('results are written as JSON without loss', async () => {
  const json = (result) => JSON.parse(JSON.stringify(result));
  const watch = await db.watch('json');
  for (const value of ['', '\ufeffé\0', Buffer.of(255, 0, 0xc3)]) {
    await db.put('json', value, { ttlMs: 600_000 });
    const [entry, event] = [await db.get('json'), (await watch.next()).value];
    const others = [...(await take(db.history('json'), 1)), ...(await db.run('get json')).entries];
    for (const result of [entry, event, ...others]) {
      const copy = json(result);
      same(copy.value, json(value));
      same([BigInt(copy.revision), BigInt(copy.version)], [result.revision, result.version]);
      for (const name of ['key', 'ttlMs', 'type', 'token']) same(copy[name], result[name]);
    }
  }
  await db.withLock('json', async (lock) => {
    same(json(lock), { name: 'json', token: `${lock.token}`, ephemeral: false });
    same(json(await db.lockInfo('json')).holders[0].token, `${lock.token}`);
  });
  const [sequence, start] = [db.sequence('json'), 2n ** 62n + 1n];
  await sequence.create({ start });
  same(json(await sequence.reserve(2)), { first: `${start}`, last: `${start + 1n}` });
});

await test('outdated attachments do not end a living lease', async (t) => {
  const { call } = Dispatcher.prototype;
  t.mock.method(Dispatcher.prototype, 'call', async function (request, ...rest) {
    if (request.kind !== Kind.Put) return call.call(this, request, ...rest);
    throw new kahuna.InvalidRequest('too old', { reason: 'lease-ended' });
  });
  const lease = await db.lease({ ttlMs: 600_000 });
  await rejects(db.put('outdated/k', '', { lease }), kahuna.Unavailable);
  await lease.release();
});

await test('a node from before 0.5.0 is refused', async () => {
  const client = connect({ endpoints: world.old });
  const message = /before 0\.5\.0; upgrade the cluster/;
  const refusal = { constructor: kahuna.KahunaError, reason: 'unknown-kind', message };
  await rejects(client.put('too-old', ''), refusal);
  await rejects(client.transaction(increment('too-old')), refusal);
  await rejects(client.watch('too-old'), refusal);
  await rejects(client.lock('too-old'), refusal);
  const waiting = connect({ endpoints: [world.old, world.spare], timeoutMs: 2000 });
  await rejects(waiting.get('too-old'), { constructor: kahuna.Unavailable, message });
});

await test('a newer node serves beside an old one', async () => {
  // A client begins at a random endpoint.
  for (const count of upTo(20)) {
    const client = connect({ endpoints: [world.old, Object.keys(world.pids)[0]] });
    same(Number(await client.add('beside-old')), count);
    await client.close();
  }
});

await test('another cluster ends a watch', async () => {
  async function withNewCluster(body) {
    const words = ['server', '--listen', world.spare, '--partitions', '1', '--data'];
    const node = spawn(world.program, [...words, mkdtempSync('spare-')], { stdio: 'ignore' });
    try {
      return await body(connect({ endpoints: world.spare }));
    } finally {
      node.kill('SIGKILL');
      await once(node, 'exit');
    }
  }
  const [old, watch, token] = await withNewCluster(async (old) => {
    const watch = await old.watch('k');
    await old.put('k', '1');
    return [old, watch, (await watch.next()).value.token];
  });
  await withNewCluster(async (fresh) => {
    await rejects(watch.next(), kahuna.WrongCluster);
    await rejects(old.put('k', '2'), kahuna.WrongCluster);
    await rejects(fresh.watch('k', { after: token }), /another cluster/);
  });
});

await test('work goes on when the node in use is killed', async () => {
  const lock = await db.lock('survivor', { ttlMs: 120_000 });
  const seen = take(await db.watch('killed'), 40);
  const results = await together(40, async (turn) => {
    if (turn === 20) process.kill(world.pids[db.endpoint], 'SIGKILL');
    return [await db.add('killed'), await db.transaction(increment('a/killed', 'b/killed'))];
  });
  for (const i of [0, 1]) same(sorted(results.map((result) => result[i])), upTo(40));
  same(
    (await seen).map((event) => Number(event.text)),
    upTo(40),
  );
  await lock.release();
});

db.close();
