// The locks, leases, timeouts and signals of the TypeScript client, in simulated time.
import { deepEqual as same, ok, rejects, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { simulate } from 'kahuna-client/testing';
import { Dispatcher } from './node_modules/kahuna-client/dist/dispatcher.js';
import { Kind } from './node_modules/kahuna-client/dist/protocol.js';
import { Claims } from './node_modules/kahuna-client/dist/schema.js';

const calm = (story) => simulate(story, { seeds: 1, faults: false });
const errorOf = (work) => work.then(() => undefined).catch((error) => error);
const claimsIn = (sent) =>
  sent.filter(({ kind }) => kind === Kind.Claim).map(({ body }) => Claims.decode(body));

/** Runs the story as the only process, without faults. */
const alone = (story) =>
  calm(async (sim) => {
    const process = sim.spawn(() => story(sim));
    await sim.run();
    ok(process.ok, process.error);
  });

async function connect(sim, options) {
  const db = sim.client(options);
  await sim.client().put('ready', '');
  return db;
}

async function msOf(work) {
  const began = performance.now();
  await work();
  return performance.now() - began;
}

async function requestsOf(work) {
  const [{ call }, sent] = [Dispatcher.prototype, []];
  Dispatcher.prototype.call = function (request, how) {
    sent.push(request);
    return call.call(this, request, how);
  };
  await work().finally(() => (Dispatcher.prototype.call = call));
  return sent;
}

function abortAfter(ms) {
  const controller = new AbortController();
  setTimeout(() => controller.abort(new RangeError()), ms);
  return controller.signal;
}

test('a slow body commits at its second run, or with locks at its first', () =>
  calm(async (sim) => {
    await sim.client().put('stock', '0');
    const restock = async (db, stop) => {
      while (!stop.now) await db.add('stock').then(() => sleep(300));
    };
    const order = (locks) => async (db) => {
      let runs = 0;
      const [stop, writer] = [{}, sleep(1).then(() => restock(db, stop))];
      const body = async (txn) => {
        const left = Number((await txn.get('stock')).text);
        await sleep(3000);
        txn.put('stock', `${left - 1}`);
        runs++;
      };
      await db.transaction(body, { locks, timeoutMs: 20_000 });
      stop.now = true;
      return writer.then(() => runs);
    };
    for (const locks of [false, true]) {
      const process = sim.spawn(order(locks));
      await sim.run();
      same(process.result, locks ? 1 : 2);
    }
  }));

test('a large slow body commits at its second run', () =>
  alone(async (sim) => {
    const db = await connect(sim);
    let [runs, isOver] = [0, false];
    const restock = async () => {
      while (!isOver) await db.add('stock').then(() => sleep(300));
    };
    const writer = restock();
    const body = async (txn) => {
      await txn.get('stock');
      await sleep(3000);
      for (let number = 0; number < 4200; number++) txn.put(`copies/${number}`, '');
      runs++;
    };
    await db.transaction(body, { timeoutMs: 20_000 }).finally(() => (isOver = true));
    await writer;
    same(runs, 2);
  }));

test('only a slow writer renews, and only until its timeout', () =>
  alone(async (sim) => {
    const db = await connect(sim);
    const renewals = async (ms, timeoutMs) => {
      let runs = 0;
      const body = async (txn) => {
        await txn.get(`key-${ms}`);
        txn.put(`key-${ms}`, '0');
        await (runs++ ? sleep(ms) : db.add(`key-${ms}`));
      };
      const claims = claimsIn(await requestsOf(() => errorOf(db.transaction(body, { timeoutMs }))));
      ok(claims.length > 0 && !claims.some((each) => each.hasNoWrites));
      return claims.filter((each) => each.renews).length;
    };
    same([await renewals(50, 5000), await renewals(550, 5000)], [0, 5]);
    ok([7, 8, 9].includes(await renewals(3000, 1000)));
  }));

test('a body that waits for its own claims goes on', () =>
  alone(async (sim) => {
    const db = await connect(sim);
    const nested = async (txn) => txn.put('k', (await txn.get('k')) ? '1' : '');
    for (const write of [() => db.add('k'), () => db.transaction(nested)]) {
      let runs = 0;
      const body = async (txn) => {
        await txn.get('k');
        txn.put('k', '0');
        if (++runs < 3) await write();
      };
      same([(await msOf(() => db.transaction(body))) < 3000, runs], [true, 3]);
    }
  }));

test('a slow reader of ephemeral keys keeps its claims, and a read-only one cannot write', () =>
  alone(async (sim) => {
    const db = await connect(sim, { ephemeral: true });
    for (const readOnly of [false, true]) {
      let runs = 0;
      const body = async (txn) => {
        await txn.get(`${readOnly}/1`);
        await (runs++ ? sleep(250) : db.add(`${readOnly}/1`));
        await txn.get(`${readOnly}/2`);
        if (!readOnly) return;
        throws(() => txn.put('k', ''), { name: 'InvalidRequest', reason: 'read-only' });
        throws(() => txn.delete('k'), { reason: 'read-only' });
        await rejects(txn.lock('k'), { reason: 'read-only' });
      };
      const sent = await requestsOf(() => db.transaction(body, { readOnly }));
      const taken = claimsIn(sent).filter((each) => !each.releases);
      const marks = taken.map((each) => [each.hasNoWrites, each.renews]);
      same(marks, [
        [false, false],
        [false, true],
        [false, true],
      ]);
      same(
        sent.some(({ kind, value }) => kind === Kind.TxnRead && value.length > 0),
        !readOnly,
      );
    }
  }));

test('locks hold off exactly the requests that conflict', () =>
  alone(async (sim) => {
    const db = await connect(sim);
    const holder = db.transaction(async (txn) => {
      await txn.lock('shared', { shared: true });
      await txn.lockBucket('seats/', { start: 'seats/1', end: 'seats/5' });
      await sleep(4000);
    });
    await sleep(1000);
    const calls = [
      () => db.transaction((txn) => txn.lock('shared', { shared: true })),
      () => db.put('seats/7', ''),
      () => sleep(500).then(() => db.put('shared', '')),
      () => db.put('seats/3', ''),
      () => db.transaction((txn) => txn.scan('seats'), { locks: true }),
    ];
    const waits = await Promise.all(calls.map(msOf));
    same(
      waits.map((ms) => Math.round(ms / 1000)),
      [0, 0, 3, 3, 3],
    );
    await holder;
  }));

test('a read after a lock is new, and earlier reads are validated', () =>
  alone(async (sim) => {
    const db = await connect(sim);
    for (const [changed, fails] of [[['b']], [['a', 'b']], [['a', 'b'], true]]) {
      await db.putMany({ a: 'old', b: 'old' });
      let runs = 0;
      const body = async (txn) => {
        const a = (await txn.get('a')).text;
        if (!runs++) await db.putMany(changed.map((key) => [key, 'new']));
        await txn.lock('b');
        const b = (await txn.get('b')).text;
        if (fails && a !== b) throw new RangeError('no moment had these values');
        return [a, b];
      };
      const result = await db.transaction(body, { isolation: 'snapshot' });
      same([result, runs], [[changed.includes('a') ? 'new' : 'old', 'new'], changed.length]);
    }
  }));

test('locks end with an error, an abort and a close, also during their wait', () =>
  alone(async (sim) => {
    const [other, keys] = [await connect(sim), ['a/1', 'a/2', 'b/1', 'c']];
    const areFree = async () => (await msOf(() => other.deleteMany(keys))) < 200;
    const run = (db, then, signal) => {
      const body = (txn) => Promise.all(keys.map((key) => txn.get(key))).then(then);
      return errorOf(db.transaction(body, { locks: true, signal }));
    };
    const db = sim.client();
    const fail = () => sleep(300).then(() => Promise.reject(new TypeError()));
    same([(await run(db, fail)).name, await areFree()], ['TypeError', true]);
    const aborted = await run(db, () => sleep(60_000), abortAfter(300));
    same([aborted.name, await areFree()], ['RangeError', true]);
    const holder = run(other, () => sleep(1000));
    await sleep(300);
    ok((await msOf(() => run(db, () => {}, abortAfter(200)))) < 400);
    await holder.then(() => sleep(100));
    ok(await areFree());
    same([(await run(db, () => db.close())).name, await areFree()], ['Closed', true]);
  }));

test('a timeout or a signal bounds each call when no node answers', () =>
  calm(async (sim) => {
    const late = (step, options) => (db) =>
      db.transaction(
        async (txn) => {
          await txn.get(`own/${Math.random()}`);
          await sleep(400);
          await step(txn);
        },
        { timeoutMs: 1500, ...options },
      );
    const aborted = (call) => (db) => sleep(300).then(() => call(db, { signal: abortAfter(50) }));
    const reads = [
      (db, how) => db.get('k', how),
      (db, how) => db.now(how),
      (db, how) => db.getMany(['k'], how),
      (db, how) => db.keys('', how).next(),
      (db, how) => db.scan('k', how).next(),
      (db, how) => db.history('k', how).next(),
      (db, how) => db.locks('', how).next(),
      (db, how) => db.lockInfo('k', how),
      (db, how) => db.leaseInfo('1', how),
      (db, how) => db.election('k').leader(how),
      (db, how) => db.watch('k', how),
      (db, how) => db.put('k', '', { lease: '1', ...how }),
      (db, how) => db.transaction((txn) => txn.get('k'), how),
    ];
    const writes = [
      (db, how) => db.put('k', '', how),
      (db, how) => db.delete('k', how),
      (db, how) => db.add('k', 1, how),
      (db, how) => db.extend('k', 1, how),
      (db, how) => db.putMany({ k: '' }, how),
      (db, how) => db.deleteMany(['k'], how),
      (db, how) => db.revoke('1', how),
      (db, how) => db.sequence('k').next(how),
      (db, how) => db.run('set k 1', {}, how),
    ];
    const cases = [
      ['Unavailable', 2510, late((txn) => txn.get('b'))],
      ['Unavailable', 2510, late((txn) => txn.get('c'), { locks: true })],
      ['UnknownOutcome', 2510, late((txn) => txn.put('d', ''), { locks: true })],
      ['UnknownOutcome', 2510, (db) => sleep(300).then(() => db.run('1', {}, { timeoutMs: 1200 }))],
      ['UnknownOutcome', 600, (db) => late((t) => t.put('e', ''), { signal: abortAfter(550) })(db)],
      ['RangeError', 1400, aborted((db, how) => db.lease(how))],
      ...reads.map((call) => ['RangeError', 360, aborted(call)]),
      ...writes.map((call) => ['UnknownOutcome', 360, aborted(call)]),
    ];
    await connect(sim);
    const cutAt = sim.now + 1000;
    const process = sim.spawn(async () => {
      const db = sim.client({ endpoints: sim.endpoints[0] });
      await db.get('ready');
      await sleep(cutAt - 200 - sim.now);
      const outcomeOf = async ([, limitMs, call]) => {
        const [began, error] = [sim.now, await errorOf(call(db))];
        return [error?.name, sim.now - began < limitMs];
      };
      return Promise.all(cases.map(outcomeOf));
    });
    await sim.run(1000);
    await sim.cut(process, 30_000);
    await sim.run();
    same(
      process.result,
      cases.map(([name]) => [name, true]),
    );
  }));

test('an aborted signal sends nothing, and an abort ends a watch', () =>
  alone(async (sim) => {
    const [db, signal] = [await connect(sim), abortAfter(500)];
    const watch = await db.watch('k', { signal });
    same(await watch.next(), { done: true, value: undefined });
    await rejects(db.put('k', '', { signal }), RangeError);
    await rejects(
      db.transaction(() => ok(false), { signal }),
      RangeError,
    );
    await rejects(db.get('k', { signal: new AbortController() }), { name: 'InvalidRequest' });
    same(await db.get('k'), undefined);
  }));

test('only a timeout of the call ends a slow body', () =>
  alone(async (sim) => {
    const db = await connect(sim, { timeoutMs: 2000 });
    const body = async (txn) => {
      await sleep(3000);
      txn.put('k', (await txn.get('k')) ? '' : 'written');
    };
    await db.transaction(body);
    await rejects(db.transaction(body, { timeoutMs: 2000 }), { name: 'Conflict' });
    same((await db.get('k')).text, 'written');
  }));

test('a request that times out in a queue has written nothing', () =>
  alone(async (sim) => {
    const db = await connect(sim);
    const hold = (txn) => txn.lock('balance').then(() => sleep(12_000));
    const holder = db.transaction(hold, { timeoutMs: 20_000 });
    await sleep(500);
    const [reason, message] = ['queue-timeout', /"balance".*nothing was written/];
    const add = (timeoutMs) => sim.client({ timeoutMs }).add('balance');
    await Promise.all([
      ...[300, 2000, 3200, 5000, 10_000].map((ms) =>
        rejects(add(ms), { name: 'Unavailable', reason, message }),
      ),
      rejects(db.transaction(hold, { timeoutMs: 4000 }), { name: 'Conflict', reason, message }),
      add(30_000).then((sum) => same(sum, 1n)),
      holder,
    ]);
  }));

test('puts keep a ttl or take a lease', () =>
  alone(async (sim) => {
    const [db, keys] = [await connect(sim), ['k/1', 'k/2', 'k/3', 'k/4']];
    const lease = await db.lease();
    const check = (entries) =>
      same(
        entries.map(({ ttlMs, lease }) => lease ?? Math.round((ttlMs ?? 0) / 100_000)),
        [6, lease.id, 3, lease.id],
      );
    const checkReads = async (reader) => check(await Promise.all(keys.map((k) => reader.get(k))));
    await db.put('k/1', '', { ttlMs: 600_000 });
    await db.put('k/2', '', { lease });
    await db.transaction(async (txn) => {
      txn.put('k/3', '', { ttlMs: 300_000 });
      txn.put('k/4', '', { lease });
      for (const key of keys) txn.put(key, '', { keepTtl: true });
      await checkReads(txn);
      check(await txn.scan('k'));
    });
    await Promise.all([checkReads(db), db.transaction(checkReads), db.getMany(keys).then(check)]);
    await lease.release();
    const tooLate = (txn) => (txn.put('late/1', ''), txn.put('late/2', '', { lease }));
    await rejects(db.transaction(tooLate), { name: 'LeaseLost', reason: 'lease-ended' });
    await sleep(1000);
    same(await db.getMany(['k/4', 'late/1', 'late/2']), [undefined, undefined, undefined]);
  }));

/** Leaves the due key `bucket`/due, whose expiry waits for another transaction. */
async function holdUntilDue(sim, bucket) {
  await sim.client().put(`${bucket}/due`, '', { ttlMs: 300 });
  await sim.client().put(`${bucket}/live`, '');
  const hold = (txn) => txn.lock(`${bucket}/due`, { shared: true }).then(() => sleep(1500));
  sim.spawn((db) => db.transaction(hold));
  await sim.run(600);
}

test('a key that was due before a transaction is absent', () =>
  calm(async (sim) => {
    const db = await connect(sim);
    const reads = {
      scans: (txn, bucket) => txn.get('first').then(() => txn.scan(bucket, { limit: 1 })),
      gathers: (txn, bucket) =>
        Promise.all(['first', 'live', 'due'].map((name) => txn.get(`${bucket}/${name}`))),
      async readsMany(txn, bucket) {
        for (let i = 0; i < 17; i++) await txn.get(`${bucket}/${i}`);
        return [await txn.get(`${bucket}/due`), await txn.get(`${bucket}/live`)];
      },
    };
    for (const [name, read] of Object.entries(reads))
      for (const mode of [{}, { isolation: 'snapshot' }, { readOnly: true }]) {
        const [bucket, runs] = [name + Object.keys(mode), []];
        await holdUntilDue(sim, bucket);
        await db.transaction(async (txn) => {
          runs.push((await read(txn, bucket)).flatMap((each) => each?.key ?? []));
          if (!mode.readOnly) txn.put(`${bucket}-out`, '');
        }, mode);
        same(runs, [[`${bucket}/live`]]);
      }
    await holdUntilDue(sim, 'many');
    same(await db.getMany(['first', 'many/due']), [undefined, undefined]);
  }));

test('a first scan moves its snapshot above a due key of a later page', () =>
  calm(async (sim) => {
    const [db, runs] = [await connect(sim), []];
    const body = async (txn) => {
      runs.push((await txn.scan('long')).length);
      txn.put('long/due', '');
    };
    await db.putMany(Array.from({ length: 1000 }, (_, i) => [`long/${i}`, '']));
    await holdUntilDue(sim, 'long');
    await db.transaction(body, { isolation: 'snapshot' });
    same(runs, [1001]);
  }));

test('a read after an expiry shows no later write', () =>
  calm(async (sim) => {
    const db = await connect(sim);
    for (const bucket of ['get', 'scan']) {
      const [key, runs] = [`${bucket}/due`, []];
      const body = async (txn) => {
        const before = await txn.get(`${bucket}-mark`);
        if (!before) {
          await db.put(`${bucket}-mark`, '');
          await db.get(key);
          await db.put(key, 'new');
        }
        const found = bucket === 'get' ? [await txn.get(key)] : await txn.scan(bucket);
        runs.push(`${!!before} ${found.some((each) => each?.key === key)}`);
      };
      await holdUntilDue(sim, bucket);
      await db.transaction(body, { isolation: 'snapshot', readOnly: true });
      same(runs, ['false false', 'true true']);
    }
  }));

test('transfers with and without locks keep the sum', () =>
  simulate(
    async (sim) => {
      const keys = ['a/1', 'a/2', 'b/1'];
      const read = async (txn, key) => Number((await txn.get(key)).text);
      const total = async (txn) =>
        (await Promise.all(keys.map((key) => read(txn, key)))).reduce((a, b) => a + b);
      const transfer = async (txn) => {
        const first = Math.floor(Math.random() * 3);
        const [source, target] = [keys[first], keys[(first + 1) % 3]];
        const locked = Math.random() < 0.3 && txn.lock(target, { shared: Math.random() < 0.5 });
        same((await Promise.all([total(txn), locked]))[0], 0);
        if (Math.random() < 0.3) await sleep(300);
        txn.put(source, `${(await read(txn, source)) - 1}`);
        txn.put(target, `${(await read(txn, target)) + 1}`);
      };
      await sim.client().putMany(keys.map((key) => [key, '0']));
      sim.invariant(async (txn) => (await total(txn)) === 0);
      for (const locks of [true, true, false])
        sim.spawn(async (db) => {
          for (let i = 0; i < 6; i++) await db.transaction(transfer, { locks, timeoutMs: 60_000 });
        });
      await sim.run();
    },
    { seeds: 3 },
  ));
