// Vitest, with a suite, a table, a hook and a mock, and fetch() against app.listen().
import { simulate } from 'kahuna-client/testing';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { app, redis } from './shop/app.cjs';
import { right } from './shop/seats.mjs';

vi.mock('./shop/seats.mjs', () => ({ right: () => 'hat' }));

test.skip('an earlier test', () => {});

describe('the shop', () => {
  beforeEach(async () => void (await redis.set('stock:hat', 1)));

  test.each(['misuse', 'right'])('%s', { timeout: 0 }, (use: string) =>
    simulate(async (sim) => {
      app.listen(3000);
      const [headers, body] = [
        { 'content-type': 'application/json' },
        JSON.stringify({ item: right() }),
      ];
      const buy = () => fetch(`http://localhost:3000/${use}`, { method: 'POST', headers, body });
      const buyers = [1, 2, 3].map(() => sim.spawn(buy));
      await sim.run();
      expect(buyers.filter(({ result }) => result?.ok).length).toBeLessThanOrEqual(1);
    }),
  );
});
