// Makes a turn wait for work on real threads: files, hashes, compression and imports.
// Such work takes no simulated time.
import { webcrypto } from 'node:crypto';
import { Worker } from 'node:worker_threads';
import { outside } from '../machine';
import { intercept, Untyped } from './intercept';
import { awaitedIds, onResource } from './resources';

/** Of async resources that call back once. Native addons name theirs "...Worker". */
const REQUESTS = /^(FSREQ|FILEHANDLECLOSEREQ)|Worker$/;
const CRYPTO_JOBS = /^(?!HTTP)\w+REQUEST$/;

function trackRequests(): void {
  onResource(({ kernel }, type, resource, id) => {
    const track = (isSynchronous = () => false) => {
      awaitedIds.add(id);
      kernel.realWork.add(() => !awaitedIds.has(id) || (isSynchronous() && awaitedIds.delete(id)));
    };
    if (REQUESTS.test(type)) track();
    else if (CRYPTO_JOBS.test(type)) track(() => !resource.ondone);
    else if (type === 'ZLIB') intercept(resource, 'write', ({ original }) => (track(), original()));
  });
}

/** Node.js references the thread of asynchronous module hooks while an import waits for it. */
function trackImports(): void {
  const busy = new WeakSet<Worker>();
  intercept(Worker.prototype, 'ref', ({ machine, self, original }) => {
    busy.add(self);
    machine.kernel.realWork.add(() => !busy.has(self));
    return original();
  });
  const { unref } = Worker.prototype;
  Worker.prototype.unref = function () {
    busy.delete(this);
    unref.call(this);
  };
}

export function trackRealWork(): void {
  trackRequests();
  trackImports();
  const subtle = Object.getPrototypeOf(webcrypto.subtle);
  const promising: [object, string[]][] = [
    [(globalThis as Untyped).WebAssembly ?? {}, ['compile', 'instantiate']],
    [subtle, Object.getOwnPropertyNames(subtle).filter((key) => key !== 'constructor')],
  ];
  for (const [owner, keys] of promising)
    for (const key of keys)
      intercept(owner, key, ({ machine, original }) =>
        outside(() => machine.kernel.waitFor(original())),
      );
}
