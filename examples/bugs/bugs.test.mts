// Two bugs in TypeScript, each beside its mended form.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Client, Unavailable, UnknownOutcome } from 'kahuna-client';
import { simulate, type Simulation } from 'kahuna-client/testing';

/** A holder is paused until its lock has expired, and then overwrites the next holder's work. */
async function numbersAreUnique(sim: Simulation, isMended: boolean): Promise<void> {
  await sim.client().put('invoice', '0');
  const issued: number[] = [];
  const issue = (db: Client) =>
    db.withLock('invoice', async (lock) => {
      const number = Number((await db.get('invoice'))?.text) + 1;
      await db.put('invoice', `${number}`, isMended ? { ifLock: lock } : {});
      issued.push(number);
    });
  for (let i = 0; i < 3; i++) sim.spawn(issue);
  await sim.run();
  assert.deepEqual(issued, [...new Set(issued)]);
}

/** A payment has happened, but its reply is lost. The retry pays again. */
async function paysAtMostOnce(sim: Simulation, isMended: boolean): Promise<void> {
  await sim.client().put('balance', '100');
  sim.invariant(async (txn) => Number((await txn.get('balance'))?.text) >= 70);
  sim.spawn(async function pay(db) {
    for (;;) {
      try {
        return await db.transaction(async (txn) => {
          if (isMended && (await txn.get('receipt'))) return;
          txn.put('balance', `${Number((await txn.get('balance'))?.text) - 30}`);
          txn.put('receipt', 'paid');
        });
      } catch (error) {
        if (!(error instanceof Unavailable || error instanceof UnknownOutcome)) throw error;
        await sim.sleep(1000);
      }
    }
  });
  await sim.run();
}

for (const story of [numbersAreUnique, paysAtMostOnce]) {
  test(`bug: ${story.name}`, async () => void (await simulate((sim) => story(sim, false))));
  test(`mended: ${story.name}`, async () => void (await simulate((sim) => story(sim, true))));
}
