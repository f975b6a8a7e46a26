// The writes that a transaction's body makes outside of its transaction.
//
// Such a write may wait for the transaction's own claims. Renewing them would block both until the
// timeout, so the claims lapse while it waits.
import { AsyncLocalStorage } from 'node:async_hooks';

/** The open writes of the running body. It is set only for a body whose claims are renewed. */
export const OUTSIDE_WRITES = new AsyncLocalStorage<Set<{ began: number }>>();
