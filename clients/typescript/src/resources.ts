// The resources that a client has in the cluster, and their release when it closes.
//
// A resource is added before its first request, and a closed client sends only releases. So the
// close finds each resource that the cluster may have granted.
import type { Runtime } from './runtime';

const CLOSE_MS_MAX = 3000; // outlasts a usual failover

/** Ends the use of a resource at once, and then releases it in the cluster. */
export type Release = (timeoutMs: number) => Promise<unknown>;

/** It ends in bounded time and never rejects, since each resource also expires. */
export function releaseAll(runtime: Runtime, all: Release[], timeoutMs: number): Promise<void> {
  const allowedMs = Math.min(timeoutMs, CLOSE_MS_MAX);
  return new Promise((resolve) => {
    const cancelTimer = runtime.setTimer(allowedMs, resolve, true);
    void Promise.allSettled(all.map((release) => release(allowedMs))).then(() => {
      cancelTimer();
      resolve();
    });
  });
}
