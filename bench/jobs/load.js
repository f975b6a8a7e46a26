// One turn of `bench/run jobs`: load.js FOLDER SETTINGS. FOLDER has node_modules, and SETTINGS is JSON.
// Producers add jobs for `seconds` or until SIGTERM, at most `rate` a second if it is set. The turn ends when the workers have finished them all.
// Prints a report with the fields of `kahuna bench --json`.
'use strict';
const { createRequire } = require('node:module');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const { Queue, Worker } = createRequire(path.resolve(process.argv[2]) + path.sep)('bullmq');
const settings = JSON.parse(process.argv[3]);
const QUEUE = 'bench',
  BODY = 'x'.repeat(100),
  POLL_MS = 5,
  ERRORS_MAX = 5;

const counts = { added: 0, refused: 0, completed: 0, failed: 0 };
const addTimesUs = [],
  errors = new Set();
let began = performance.now(),
  progressed = began,
  isStopped = false;
process.on('SIGTERM', () => (isStopped = true));

const backlog = () => counts.added - counts.completed - counts.failed;

function recordError(error) {
  if (errors.size < ERRORS_MAX) errors.add(error.message.replace(/\d+/g, 'N'));
}

function count(outcome, error) {
  counts[outcome]++;
  progressed = performance.now();
  if (error) recordError(error);
}

async function produce(queue, end) {
  while (performance.now() < end && !isStopped) {
    if (
      backlog() >= settings.backlog_max ||
      counts.added > (settings.rate * (performance.now() - began)) / 1000
    ) {
      await sleep(POLL_MS);
      continue;
    }
    const number = counts.added,
      sent = performance.now();
    try {
      await queue.add(
        'mail',
        { number, recipient: `user${number}@example.org`, body: BODY },
        { removeOnComplete: settings.kept },
      );
      addTimesUs.push(1000 * (performance.now() - sent));
      count('added');
    } catch (error) {
      count('refused', error);
    }
  }
}

async function work() {
  const connection = { host: '127.0.0.1', port: settings.port };
  const queue = new Queue(QUEUE, { connection }).on('error', recordError);
  const workers = Array.from({ length: settings.workers }, () =>
    new Worker(QUEUE, async () => 1, { connection, concurrency: settings.concurrency })
      .on('completed', () => count('completed'))
      .on('failed', (_, error) => count('failed', error))
      .on('error', recordError),
  );
  await Promise.all([queue, ...workers].map((each) => each.waitUntilReady()));
  began = progressed = performance.now();
  await Promise.all(
    Array.from({ length: settings.producers }, () =>
      produce(queue, began + 1000 * settings.seconds),
    ),
  );
  while (backlog() > 0) await sleep(POLL_MS);
}

// The client reconnects forever, and a job can get lost, so `work` may never end.
async function stall() {
  while (performance.now() - progressed < 1000 * settings.stall_s) await sleep(100);
  recordError(new Error('the queue has stalled'));
  return true;
}

async function main() {
  const stalled = await Promise.race([work(), stall()]);
  const seconds = (performance.now() - began) / 1000;
  addTimesUs.sort((a, b) => a - b);
  const percentile = (share) => addTimesUs[Math.floor(share * addTimesUs.length)] ?? 0;
  const report = {
    operations: counts.completed,
    seconds,
    failed: counts.failed + counts.refused,
    unknown: stalled ? Math.max(backlog(), 1) : 0,
    latency_us: { p50: percentile(0.5), p99: percentile(0.99) },
    errors: [...errors],
  };
  process.stdout.write(JSON.stringify(report) + '\n', () => process.exit(0));
}

main();
