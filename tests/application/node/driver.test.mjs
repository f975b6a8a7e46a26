// The TypeScript driver, as a user meets it. run.py runs this file with the installed package.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { connect, createServer } from 'node:net';
import { once } from 'node:events';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { simulate } from 'kahuna-client/testing';

const alone = (body) => (sim) => (sim.spawn(body), sim.run());

test('clocks and random numbers repeat', async () => {
  const work = async (db) => {
    const began = performance.now();
    await sleep(20_000);
    await new Promise((resolve) => setTimeout(resolve, 20_000));
    assert.ok(performance.now() - began >= 39_999);
    await db.put(
      'values',
      [Date.now(), new Date().toISOString(), Math.random(), randomUUID()].join(),
    );
  };
  assert.match(await simulate(alone(work), { seeds: 5, twin: true }), /^5 seeds/);
});

test('a crashed process runs no clean-up, and starts again', async () => {
  const story = async (sim) => {
    const work = (db) =>
      db
        .add('starts')
        .then(() => sim.sleep(5000))
        .finally(() => db.add('cleanups'));
    const process = sim.spawn(work, { restart: true });
    await sim.run(1000);
    await sim.crash(process);
    await sim.run();
    const db = sim.client();
    assert.deepEqual(
      [process.crashes, await db.add('starts', 0), await db.add('cleanups', 0)],
      [1, 2n, 1n],
    );
  };
  await simulate(story, { seeds: 2, faults: false });
});

test('a real socket is reported', async () => {
  const server = createServer().listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  const work = () => connect(server.address().port, '127.0.0.1');
  await assert.rejects(simulate(alone(work), { seeds: 2 }), /opens a real socket/);
});

test('a difference between two runs names the call', async () => {
  let runs = 0;
  const work = (db) => db.put('run', `${runs++}`);
  await assert.rejects(
    simulate(alone(work), { seeds: 2 }),
    /not deterministic[^]*put\("run", "1"\)/,
  );
});

test('a test without a successful call does not pass', async () => {
  await assert.rejects(
    simulate(() => {}, { seeds: 2 }),
    /No call of a spawned process/,
  );
});

test('a write leaves a silent node by the election', async () => {
  const work = async (db, sim) => {
    const awaitLeader = (probe) =>
      probe.add('count', 0).then(
        () => performance.now(),
        () => awaitLeader(probe),
      );
    await db.put('count', '0');
    for (const [index, node] of sim.nodes.entries()) {
      await db.get('count'); // the client learns the leader
      const endpoints = [`${sim.nodes[(index + 1) % 3]}:2073`];
      await sim.pause(node, 5000);
      const began = performance.now();
      const elected = awaitLeader(sim.client({ endpoints, timeoutMs: 50 }));
      assert.equal(await db.add('count'), BigInt(index + 1));
      assert.ok(performance.now() < Math.max(await elected, began + 500) + 300);
      await sim.sleep(8000);
    }
  };
  const story = async (sim) => {
    const process = sim.spawn((db) => work(db, sim));
    await sim.run();
    assert.ok(process.ok);
  };
  await simulate(story, { seeds: 3, faults: false });
});

test('a program from before 0.5.0 is refused', async (t) => {
  const program = process.env.KAHUNA_PROGRAM;
  t.after(() => (process.env.KAHUNA_PROGRAM = program));
  process.env.KAHUNA_PROGRAM = process.env.OLD_SIMULATOR;
  await assert.rejects(
    simulate(() => {}, { seeds: 1 }),
    { name: 'SimulationError', message: /before 0\.5\.0; upgrade it/ },
  );
});
