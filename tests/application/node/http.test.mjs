// Requests to the test's own servers get faults, and an error's cause decides its verdict.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { simulate } from 'kahuna-client/testing';
import Redis from 'ioredis';
import { createClient } from 'redis';
import Redlock from 'redlock';

const URL = 'http://localhost:9000/charges';
const ONCE = { seeds: 1, faults: false };
const run = (body, options) => simulate(body, { reload: false, twin: true, ...options });
const alone = (work) => (sim) => (sim.spawn(() => work(sim), { name: 'ada' }), sim.run());

function bank(charges) {
  const handle = async (request, response) => {
    charges.push(String(Buffer.concat(await request.toArray())));
    response.writeHead(201).end();
  };
  return once(http.createServer(handle).listen(9000), 'listening');
}

const POSTS = {
  fetch: (body) => fetch(URL, { method: 'POST', body, signal: AbortSignal.timeout(2000) }),
  request: (body) =>
    once(http.request(URL, { method: 'POST' }, (reply) => reply.resume()).end(body), 'response'),
};

const payments = (post, attempts, check) => async (sim) => {
  const charges = [];
  await bank(charges);
  for (const name of 'ab')
    sim.spawn(async () => {
      for (const order of '123')
        for (let left = attempts; left > 0; left--)
          if (await post(name + order).catch(() => false)) break;
    });
  await sim.run();
  check(charges);
};
const atMostOnce = (charges) => assert.equal(new Set(charges).size, charges.length);

for (const [name, fault] of [
  ['fetch', 'app-cut'],
  ['request', 'app-reset'],
])
  test(`a retry of ${name} after a lost reply charges twice`, () =>
    assert.rejects(
      run(payments(POSTS[name], 3, atMostOnce), { seeds: 30, faults: [fault] }),
      /POST localhost:9000\/charges \w\d -> .*outcome unknown {2}\(http.test.mjs:\d+\)/,
    ));

test('a request is lost', () =>
  assert.rejects(
    run(
      payments(POSTS.fetch, 1, (charges) => assert.equal(charges.length, 6)),
      { seeds: 40, faults: ['app-reset'] },
    ),
    /breaks before its request leaves/,
  ));

test('errors of the network only end a process', () =>
  run(
    async (sim) => {
      const charges = [];
      sim.spawn(() => bank(charges), { daemon: true, restart: true });
      for (const name of ['fetch', 'request'])
        sim.spawn(async () => {
          await sleep(100);
          for (const order of '123') await POSTS[name](name + order);
        });
      await sim.run();
      atMostOnce(charges);
    },
    { seeds: 15 },
  ));

test('a request arrives although its process has crashed', () =>
  run(async (sim) => {
    const charges = [];
    await bank(charges);
    await alone(async () => {
      await POSTS.request('first');
      await sleep(1);
      http.request(URL, { method: 'POST' }).end('second');
      await sleep(0).then(() => sim.crash('ada'));
    })(sim);
    await sleep(100);
    assert.deepEqual(charges, ['first', 'second']);
  }, ONCE));

const connect = (options) => new Redis(options).on('error', () => {});
const OUTAGES = {
  async timeout(sim, redis = connect({ commandTimeout: 500 })) {
    await redis.get('a');
    await sim.cut('ada', 5000);
    await redis.get('a');
  },
  async 'retries used up'(sim, redis = connect({ maxRetriesPerRequest: 1 })) {
    await redis.get('a');
    await sim.crash('n1', 60_000);
    await redis.get('a');
  },
  async offline(sim) {
    const redis = await createClient({ disableOfflineQueue: true })
      .on('error', () => {})
      .connect();
    await redis.get('a');
    await sim.crash('n1', 60_000);
    for (;;)
      await redis
        .get('a')
        .catch((error) => assert.ok(error))
        .then(() => redis.get('a'));
  },
  async 'lost lock'() {
    const lock = await new Redlock([connect()]).lock('turn', 1000);
    await sleep(3000);
    await lock.unlock();
  },
  async 'aborted request'(sim) {
    const controller = new AbortController();
    await connect().get('a');
    await sim.cut('ada', 5000);
    setTimeout(() => controller.abort(), 1000);
    await fetch('http://localhost:8081/healthz', { signal: controller.signal });
  },
};
for (const [name, work] of Object.entries(OUTAGES))
  test(`${name}: the error only ends its process`, async () =>
    assert.match(await run(alone(work), ONCE), /1 ended by an error/));

class SocketClosedConnectionError extends Error {}
const MISTAKES = {
  WRONGTYPE: (redis) => redis.lpush('n', 1),
  "the application's own": () =>
    Promise.reject(new SocketClosedConnectionError("the application's own")),
  'at least one redis server': () => new Redlock([]),
};
for (const [words, mistake] of Object.entries(MISTAKES))
  test(`${words}: the error fails the test, also after a fault`, () =>
    assert.rejects(
      run(
        alone(async (sim, redis = connect()) => {
          await redis.set('n', 1);
          await sim.crash('n1', 500);
          await redis.get('n');
          await mistake(redis);
        }),
        ONCE,
      ),
      RegExp(words),
    ));

test('tolerate covers an unhandled rejection', async () => {
  const work = async (sim) => {
    await sim.client().get('a');
    setTimeout(() => Promise.reject(new Error('lock lost')), 10);
    await sleep(100);
  };
  await assert.rejects(run(alone(work), ONCE), /lock lost/);
  await run(alone(work), { ...ONCE, tolerate: (error) => error.message === 'lock lost' });
});
