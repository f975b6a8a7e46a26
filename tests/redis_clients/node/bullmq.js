// BullMQ: 20 producers, 20 workers, and a listener on the queue's stream of events.
'use strict';
const assert = require('node:assert/strict');
const { createRequire } = require('node:module');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const [folder, host, port, ...sentinelPorts] = process.argv.slice(2);
const { Queue, QueueEvents, Worker } = createRequire(path.resolve(folder) + path.sep)('bullmq');
const JOBS = Number(process.env.JOBS), WORKERS = 20;
const losesNode = sentinelPorts.length > 0;
const sentinels = sentinelPorts.map(each => ({ host, port: Number(each) }));
const connection = losesNode ? { sentinels, name: 'mymaster' } : { host, port: Number(port) };
// A job whose reply was lost runs again when its lock has expired.
const recovery = losesNode ? { lockDuration: 5000, stalledInterval: 2000, maxStalledCount: 10, runRetryDelay: 500 } : {};

function onError(error) {
  if (!losesNode) throw error;
  console.log(error.message);
}

async function main() {
  const name = `jobs-${process.pid}`, results = new Map();
  const queue = new Queue(name, { connection, streams: { events: { maxLen: 10 * JOBS } } }).on('error', onError);
  const events = new QueueEvents(name, { connection, lastEventId: '0' }).on('error', onError);
  events.on('completed', ({ jobId, returnvalue }) => results.set(jobId, returnvalue));
  events.on('failed', ({ failedReason }) => assert.fail(failedReason));
  let runs = 0;
  const report = counts => console.log(`${runs} runs, ${results.size} results`, JSON.stringify(counts));
  setInterval(() => queue.getJobCounts().then(report, error => report(error.message)), 20000).unref();
  const work = async job => {
    if (++runs === JOBS / 2) console.log('halfway');
    return 2 * job.data.number;
  };
  const workers = Array.from({ length: WORKERS }, () => new Worker(name, work, { connection, ...recovery }).on('error', onError));
  await Promise.all(workers.map(async (_, first) => {
    for (let number = first; number < JOBS;) {
      const options = { jobId: `n${number}`, ...[{ delay: 50 }, { priority: 3 }][number % 50] };
      await queue.add('double', { number }, options).then(() => number += WORKERS, onError);
    }
  }));
  while (results.size < JOBS) await sleep(50);
  for (let number = 0; number < JOBS; number++) assert.equal(results.get(`n${number}`), 2 * number);
  if (!losesNode) assert.equal(runs, JOBS);
  assert.equal(await queue.getCompletedCount(), JOBS);
  await Promise.all([...workers, events].map(each => each.close()));
  await queue.obliterate();
  await queue.close();
}

main();
