// rate-limiter-flexible and redis-semaphore, over ioredis.
'use strict';
const assert = require('node:assert/strict');
const { createRequire } = require('node:module');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const [folder, host, port] = process.argv.slice(2);
const load = createRequire(path.resolve(folder) + path.sep);
const { Redis } = load('ioredis');
const { RateLimiterRedis, RateLimiterRes } = load('rate-limiter-flexible');
const { Mutex, Semaphore } = load('redis-semaphore');

async function admits(limiter, user) {
  try {
    await limiter.consume(user);
    return true;
  } catch (refusal) {
    if (refusal instanceof RateLimiterRes) return false;
    throw refusal;
  }
}

async function checkLimiter(clients) {
  const limiters = clients.map(
    (storeClient) => new RateLimiterRedis({ storeClient, points: 10, duration: 100 }),
  );
  const answers = await Promise.all(
    Array.from({ length: 40 }, (_, i) => admits(limiters[i % 2], 'ann')),
  );
  assert.equal(answers.filter(Boolean).length, 10);
  const { consumedPoints, msBeforeNext } = await limiters[0].get('ann');
  assert.equal(consumedPoints, 40);
  assert.ok(msBeforeNext > 0 && msBeforeNext <= 100_000, `${msBeforeNext} ms`);
  assert.ok(await limiters[0].delete('ann'));
  assert.ok(await admits(limiters[1], 'ann'));

  const brief = new RateLimiterRedis({ storeClient: clients[0], points: 1, duration: 1 });
  assert.ok(await admits(brief, 'bob'));
  // A delayed request may begin the next window.
  for (let tries = 0; await admits(brief, 'bob'); tries++) assert.ok(tries < 30);
  await sleep(1_100);
  assert.ok(await admits(brief, 'bob'));
}

// `newLock` makes locks of which `limit` can be held at once.
async function checkLock(clients, limit, newLock) {
  const timeouts = { lockTimeout: 500_000, acquireTimeout: 100_000 };
  const locks = Array.from({ length: 8 }, (_, i) =>
    newLock(clients[i % 2], { ...timeouts, acquireAttemptsLimit: 1 }),
  );
  const taken = await Promise.all(locks.map((lock) => lock.tryAcquire()));
  const held = locks.filter((_, i) => taken[i]);
  assert.equal(held.length, limit);
  const waiter = newLock(clients[0], timeouts);
  const waiting = waiter.acquire();
  await sleep(100);
  assert.ok(!waiter.isAcquired);
  await held.pop().release();
  await waiting;
  await Promise.all([waiter, ...held].map((lock) => lock.release()));
}

async function main() {
  const clients = [0, 1].map(() => new Redis({ host, port: Number(port), retryStrategy: null }));
  await checkLimiter(clients);
  await checkLock(clients, 1, (client, options) => new Mutex(client, 'rs', options));
  await checkLock(clients, 3, (client, options) => new Semaphore(client, 'rs', 3, options));
  assert.equal(await clients[0].exists('mutex:rs', 'semaphore:rs'), 0);
  clients.forEach((client) => client.disconnect());
}
main().catch((error) => {
  console.error(error);
  process.exit(1);
});
