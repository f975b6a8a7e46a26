// A service registry. An instance is listed while it lives, and a client follows the list.
//
//   node registry.mts serve SERVICE ADDRESS
//   node registry.mts follow SERVICE
import { Client, Compacted, LeaseLost, Unavailable, UnknownOutcome } from 'kahuna-client';

declare const process: { argv: string[]; exitCode: number };
const db = new Client();

async function serve(service: string, address: string): Promise<void> {
  await db.withLease(
    async (lease) => {
      await db.put(`services/${service}/${lease.id}`, address, { lease });
      console.log('registered', address);
      await new Promise((resolve) => lease.signal.addEventListener('abort', resolve));
    },
    { ttlMs: 5000 },
  );
}

async function follow(service: string): Promise<void> {
  const instances = new Map<string, string>();
  const show = () => console.log(`${service}:`, ...[...instances.values()].sort());
  // The watch begins at the version of the list, so no change falls between them.
  const at = await db.now();
  for await (const entry of db.scan(`services/${service}`, { at }))
    instances.set(entry.key, entry.text);
  show();
  for await (const event of await db.watch(`services/${service}/`, { prefix: true, after: at })) {
    if (event.type === 'put') instances.set(event.key, event.text);
    else instances.delete(event.key);
    show();
  }
}

async function repeat(work: () => Promise<void>): Promise<never> {
  const passing = [LeaseLost, Compacted, Unavailable, UnknownOutcome];
  for (;;)
    await work().catch((error) => {
      if (!passing.some((kind) => error instanceof kind)) throw error;
      console.error(`starts again: ${error}`);
    });
}

const [verb, service, address] = process.argv.slice(2);
if (verb === 'serve' && service && address) await repeat(() => serve(service, address));
if (verb === 'follow' && service) await repeat(() => follow(service));
console.error('usage: registry.mts serve SERVICE ADDRESS | follow SERVICE');
process.exitCode = 2;
