// Bull: one queue that runs 20 jobs at once.
'use strict';
const assert = require('node:assert/strict');
const { createRequire } = require('node:module');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const [folder, host, port] = process.argv.slice(2);
const Queue = createRequire(path.resolve(folder) + path.sep)('bull');
const JOBS = Number(process.env.JOBS),
  WORKERS = 20;

// Bull catches the exceptions of its listeners, so they cannot fail by throwing.
function fail(error) {
  console.log(error);
  process.exit(1);
}

async function main() {
  const queue = new Queue(`jobs-${process.pid}`, { redis: { host, port: Number(port) } }),
    results = [];
  queue.on('error', fail).on('failed', (_, error) => fail(error));
  queue.on('completed', (_, result) => results.push(result));
  queue.process(WORKERS, async (job) => job.data.number);
  const numbers = [...Array(JOBS).keys()];
  await queue.addBulk(
    numbers.map((number) => ({ data: { number }, opts: { delay: number % 50 ? 0 : 50 } })),
  );
  while (results.length < JOBS) await sleep(50);
  assert.deepEqual(
    results.sort((a, b) => a - b),
    numbers,
  );
  await queue.obliterate();
  await queue.close();
}

main();
