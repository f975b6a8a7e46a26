// BullMQ: 20 producers, 20 workers, and a listener on the queue's stream of events.
'use strict';
const assert = require('node:assert/strict');
const { createRequire } = require('node:module');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const [folder, host, port, ...sentinelPorts] = process.argv.slice(2);
const { Queue, QueueEvents, Worker } = createRequire(path.resolve(folder) + path.sep)('bullmq');
const JOBS = Number(process.env.JOBS),
  WORKERS = 20;
const losesNode = sentinelPorts.length > 0;
const sentinels = sentinelPorts.map((each) => ({ host, port: Number(each) }));
const connection = losesNode ? { sentinels, name: 'mymaster' } : { host, port: Number(port) };
// A job whose reply was lost runs again when its lock has expired.
const recovery = losesNode
  ? { lockDuration: 5000, stalledInterval: 2000, maxStalledCount: 10, runRetryDelay: 500 }
  : {};
// An error reply to a job's completion, such as CLUSTERDOWN in a slow election, costs the job an attempt.
const attempts = losesNode ? 10 : 1;

// BullMQ catches the exceptions of its listeners, so they cannot fail by throwing.
function fail(reason) {
  console.log(reason);
  process.exit(1);
}

const onError = losesNode ? (error) => console.log(error.message) : fail;

async function printState(queue) {
  console.log(await queue.getJobCounts());
  for (const state of ['active', 'failed', 'waiting', 'prioritized', 'delayed']) {
    for (const { id, attemptsStarted, failedReason } of await queue.getJobs(state, 0, 4)) {
      console.log(state, { id, attemptsStarted, failedReason });
    }
  }
}

// `progress` returns a text that changes while the program advances.
function reportStalls(queue, progress) {
  let last;
  setInterval(() => {
    if (progress() === last) {
      console.log(`stalled: ${last}`);
      printState(queue).catch(console.log);
    }
    last = progress();
  }, 15000).unref();
}

async function main() {
  const name = `jobs-${process.pid}`,
    results = new Map();
  const queue = new Queue(name, { connection, streams: { events: { maxLen: 10 * JOBS } } }).on(
    'error',
    onError,
  );
  const events = new QueueEvents(name, { connection, lastEventId: '0' }).on('error', onError);
  events.on('completed', ({ jobId, returnvalue }) => results.set(jobId, returnvalue));
  events.on('failed', ({ jobId, failedReason }) =>
    fail(`job ${jobId} has failed: ${failedReason}`),
  );
  let runs = 0,
    closed = 0;
  reportStalls(queue, () => `${runs} runs, ${results.size} results, ${closed} clients closed`);
  const work = async (job) => {
    if (++runs === JOBS / 2) console.log('halfway');
    return 2 * job.data.number;
  };
  const workers = Array.from({ length: WORKERS }, () =>
    new Worker(name, work, { connection, ...recovery }).on('error', onError),
  );
  await Promise.all(
    workers.map(async (_, first) => {
      for (let number = first; number < JOBS;) {
        const options = {
          jobId: `n${number}`,
          attempts,
          ...[{ delay: 50 }, { priority: 3 }][number % 50],
        };
        await queue.add('double', { number }, options).then(() => (number += WORKERS), onError);
      }
    }),
  );
  while (results.size < JOBS) await sleep(50);
  for (let number = 0; number < JOBS; number++) assert.equal(results.get(`n${number}`), 2 * number);
  if (!losesNode) assert.equal(runs, JOBS);
  assert.equal(await queue.getCompletedCount(), JOBS);
  await Promise.all([...workers, events].map((each) => each.close().then(() => closed++)));
  await queue.obliterate();
  await queue.close();
}

main();
