// The settings of a client.
import { createSecureContext, SecureContext } from 'node:tls';
import { parseEndpoint } from './connection';
import { Dispatcher } from './dispatcher';
import { InvalidRequest } from './errors';
import { NODE, Runtime } from './runtime';
import { checkOptions, millis, toBytes, Value } from './values';

const LOCAL_ENDPOINTS = '127.0.0.1:2073,127.0.0.1:2083,127.0.0.1:2093';
const AROUND_ADDRESS = /^(https?|tcp|kahuna):\/\/|\/$/g;
export const TIMEOUT_MS_MAX = 300_000;

/** The contents of PEM files. */
export interface TlsOptions {
  /** Default: the authorities that Node.js trusts. */
  ca?: Value;
  /** A certificate whose CN names the user. It needs `key`. */
  cert?: Value;
  key?: Value;
}

export interface ClientOptions {
  /**
   * The nodes' --listen addresses, as a list or separated by commas.
   * Default: KAHUNA_ENDPOINTS, or else the nodes of `kahuna local`.
   */
  endpoints?: string | readonly string[];
  /** For a request with all its retries. Default: 10,000. */
  timeoutMs?: number;
  /** Turns on TLS. */
  tls?: TlsOptions;
  user?: string;
  password?: string;
  /** Instead of a user and a password. */
  token?: string;
  /** All keys and locks are ephemeral. They have names of their own, and live in one node's memory. */
  ephemeral?: boolean;
  /** The source of the clock, the sockets and the random numbers, for tests. */
  runtime?: Runtime;
}

function secureContext(tls: TlsOptions): SecureContext {
  checkOptions(tls, 'ca', 'cert', 'key');
  if (!tls.cert !== !tls.key) throw new InvalidRequest('pass tls.cert and tls.key together');
  const pem = (name: keyof TlsOptions) => {
    const bytes = tls[name] === undefined ? undefined : toBytes(tls[name]);
    if (!bytes || bytes.includes('-----BEGIN')) return bytes;
    throw new InvalidRequest(`tls.${name} is not PEM; pass the file's contents, not its name`);
  };
  return createSecureContext({ ca: pem('ca'), cert: pem('cert'), key: pem('key') });
}

/** Returns HOST:PORT of each address or URL, once. */
function readEndpoints(listed: string, hasTls: boolean): string[] {
  if (listed.includes('@'))
    throw new InvalidRequest('an endpoint holds no credentials; pass user and password');
  if (listed.includes('https://') && !hasTls)
    throw new InvalidRequest('an endpoint with https:// asks for TLS; pass tls');
  const parts = listed.split(',').map((each) => each.trim());
  const nodes = parts.filter(Boolean).map((each) => each.replace(AROUND_ADDRESS, ''));
  (nodes.length > 0 ? nodes : ['']).forEach(parseEndpoint);
  return [...new Set(nodes)];
}

/** @internal */
export function dispatcherFor(options: ClientOptions): Dispatcher {
  checkOptions(
    options,
    'endpoints',
    'timeoutMs',
    'tls',
    'user',
    'password',
    'token',
    'ephemeral',
    'runtime',
  );
  const { timeoutMs = 10_000, tls, user = '', password = '', token = '' } = options;
  const listed = options.endpoints ?? (process.env.KAHUNA_ENDPOINTS?.trim() || LOCAL_ENDPOINTS);
  const endpoints = readEndpoints(String(listed), Boolean(tls));
  if (!user !== !password || (user && token))
    throw new InvalidRequest('pass either a user with a password, or a token');
  if (token && !String(token).trim())
    throw new InvalidRequest('the token is blank; is its file empty?');
  return new Dispatcher(
    options.runtime ?? NODE,
    endpoints,
    millis('timeoutMs', timeoutMs, 1, TIMEOUT_MS_MAX),
    tls && secureContext(tls),
    { user: toBytes(user), secret: toBytes(password || String(token).trim()) },
    Boolean(options.ephemeral),
  );
}
