// Puts the calls of the client on the simulator's timeline.
import { Client } from '../../client';
import { Dispatcher, PartialRequest } from '../../dispatcher';
import { Election } from '../../elections';
import { Unavailable, UnknownOutcome } from '../../errors';
import { Hold } from '../../holds';
import { Lock, lockKey } from '../../locks';
import { Kind, Outcome } from '../../protocol';
import type { Response } from '../../schema';
import { Sequence } from '../../sequences';
import { Transaction } from '../../transactions';
import { Entry } from '../../values';
import { Watch } from '../../watches';
import { toError } from '../failures';
import { context } from '../machine';
import { intercept } from './intercept';

const [OK, FAILED, UNKNOWN] = [1, 2, 3];
const ITEMS_MAX = 5;
const TEXT_MAX = 60;

function show(value: unknown, depth = 0): string {
  if (value instanceof Uint8Array) return show(Buffer.from(value.subarray(0, 99)).toString());
  if (typeof value === 'string')
    return JSON.stringify(value.slice(0, TEXT_MAX)) + (value.length > TEXT_MAX ? '...' : '');
  if (typeof value === 'function') return value.name || 'function';
  if (typeof value !== 'object' || !value) return String(value);
  if (value instanceof Entry) return `${value.key}=${show(value.value)}`;
  if (value instanceof Lock) return `token ${value.token}`;
  const isList = Array.isArray(value);
  if (depth > 1 || (!isList && value.constructor !== Object)) return value.constructor?.name;
  if ('done' in value && 'value' in value) return value.done ? 'the end' : show(value.value);
  const entries = Object.entries(isList ? value.slice(0, ITEMS_MAX + 1) : value);
  const items = entries
    .slice(0, ITEMS_MAX)
    .map(([key, item]) => (isList ? '' : `${key}: `) + show(item, depth + 1));
  if (entries.length > ITEMS_MAX) items.push('...');
  return isList ? `[${items.join(', ')}]` : `{${items.join(', ')}}`;
}

function record(text: string, work: () => unknown, showResult = show): unknown {
  const machine = context.getStore();
  if (!machine) return work();
  const { hiddenCalls } = machine;
  if (hiddenCalls) {
    const result = work();
    const keep = (value: unknown) => (hiddenCalls.push(`${text.trim()} -> ${show(value)}`), value);
    return result instanceof Promise && text.startsWith(' ') ? result.then(keep) : result;
  }
  const id = machine.kernel.nextId();
  const succeed = (value: unknown) => {
    const isShown = value !== undefined || /\bget\(/.test(text);
    machine.command('return', id, OK, isShown ? showResult(value) : '');
    return value;
  };
  const fail = (error: unknown) => {
    const isTimeout = error instanceof Unavailable || error instanceof UnknownOutcome;
    const result = toError(error).name + (isTimeout ? ' (timeout)' : '');
    machine.command('return', id, error instanceof UnknownOutcome ? UNKNOWN : FAILED, result);
    throw error;
  };
  machine.command('call', id, 0, text);
  try {
    const result = work();
    return result instanceof Promise ? result.then(succeed, fail) : succeed(result);
  } catch (error) {
    return fail(error);
  }
}

function textOf(name: string, args: unknown[]): string {
  const shown = args
    .map((each) => show(each))
    .filter((each) => !['{}', 'undefined'].includes(each));
  return `${name}(${shown.join(', ')})`;
}

function recordRenewal({ kind, key }: PartialRequest, send: () => unknown): unknown {
  if (kind !== Kind.Renew && kind !== Kind.LeaseRenew) return send();
  const hold = kind === Kind.Renew ? `lock '${key?.subarray(lockKey('').length)}'` : `lease ${key}`;
  const showResult = (reply: unknown) =>
    (reply as Response).outcome === Outcome.Done ? '' : 'lost';
  return record(`${hold}.renew()`, send, showResult);
}

export function recordCalls(): void {
  const requests = `now get put delete add extend getMany putMany deleteMany lease leaseInfo revoke
    lock lockInfo transaction run watch`;
  const recorded: [object, string, string][] = [
    [Client.prototype, '', requests],
    [Transaction.prototype, '  txn.', 'get scan put delete lock lockBucket'],
    [Hold.prototype, '', 'release'],
    [Sequence.prototype, 'sequence.', 'create alter next reserve delete'],
    [Election.prototype, 'election.', 'campaign leader'],
    [Watch.prototype, 'watch.', 'next'],
  ];
  for (const [owner, prefix, names] of recorded)
    for (const name of names.split(/\s+/))
      intercept(owner, name, ({ args, original }) => record(textOf(prefix + name, args), original));
  for (const name of ['keys', 'scan', 'history', 'locks'])
    intercept(Client.prototype, name, ({ args, original }) => {
      const items: { next(): unknown } = original();
      const next = items.next.bind(items);
      return Object.assign(items, { next: () => record(`${textOf(name, args)}.next()`, next) });
    });
  intercept(Dispatcher.prototype, 'call', ({ args, original }) => recordRenewal(args[0], original));
}
