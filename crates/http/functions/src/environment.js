// What a function finds around it, in place of a browser or a server. This runs once for each
// function, before its own code. Afterwards nothing outside of a call can change any more, so no
// call sees anything of another one.
//
// The files in `modules/` are loaded when a call first needs them, and are frozen like the rest.
// Bytes go to and from `native` as strings with one character for each byte.
(function (native) {
  'use strict';
  const { defineProperty, freeze, getOwnPropertyDescriptor, getPrototypeOf, isFrozen } = Object;
  const { construct, ownKeys } = Reflect;
  const { parse, stringify } = JSON;
  const { fromCharCode } = String;
  const SystemDate = Date;
  const Text = String;
  const { atob, btoa } = globalThis;

  const KNOWN = ['Object', 'Function', 'Array', 'Number', 'parseFloat', 'parseInt', 'Infinity',
    'NaN', 'undefined', 'Boolean', 'String', 'Symbol', 'Date', 'Promise', 'RegExp', 'Error',
    'AggregateError', 'EvalError', 'RangeError', 'ReferenceError', 'SyntaxError', 'TypeError',
    'URIError', 'InternalError', 'JSON', 'Math', 'Reflect', 'Proxy', 'Map', 'Set', 'WeakMap',
    'WeakSet', 'BigInt', 'ArrayBuffer', 'DataView', 'Int8Array', 'Uint8Array', 'Uint8ClampedArray',
    'Int16Array', 'Uint16Array', 'Int32Array', 'Uint32Array', 'BigInt64Array', 'BigUint64Array',
    'Float32Array', 'Float64Array', 'isFinite', 'isNaN', 'decodeURI', 'decodeURIComponent',
    'encodeURI', 'encodeURIComponent', 'escape', 'unescape', 'globalThis'];
  // What only syntax or a getter leads to.
  const hidden = [];
  for (const name of ownKeys(globalThis)) {
    if (KNOWN.includes(name)) continue;
    hidden.push(globalThis[name]);
    delete globalThis[name];
  }

  // Nothing is made from text.
  const refuse = function Function() {
    throw new EvalError('code cannot be made from text');
  };
  refuse.prototype = Function.prototype;
  const kinds = [function () {}, async function () {}, function* () {}, async function* () {}];
  for (const one of kinds) defineProperty(getPrototypeOf(one), 'constructor', { value: refuse });
  globalThis.Function = refuse;

  // What the result of a call depends on, besides the function and what the event is about: bits.
  const REQUEST = 1;
  const CALL = 2;
  let needs = 0;
  const { random } = Math;
  Math.random = () => {
    needs |= CALL;
    return random();
  };

  // The time stands still during a call.
  let time = 0;
  const now = () => {
    needs |= CALL;
    return time;
  };
  function Now(...given) {
    if (!new.target) return new SystemDate(now()).toString();
    return construct(SystemDate, given.length ? given : [now()], new.target);
  }
  Now.prototype = SystemDate.prototype;
  Now.now = now;
  Now.parse = SystemDate.parse;
  Now.UTC = SystemDate.UTC;
  defineProperty(Now, 'name', { value: 'Date' });
  defineProperty(SystemDate.prototype, 'constructor', { value: Now });
  globalThis.Date = Now;

  // The program loads a missing module, and then starts the call again.
  const loaded = new Map();
  const load = (name) => loaded.get(name) ?? native.missing(name);
  const MODULES = ['buffer', 'cloudfront', 'crypto', 'querystring'];
  const require = (name) => {
    if (MODULES.includes(name)) return load(name);
    throw new Error(`there is no module "${name}": use one of ${MODULES.join(', ')}`);
  };
  const importFrom = (name, exported) => {
    const module = require(name);
    if (exported === undefined) return module;
    if (Object.hasOwn(module, exported)) return module[exported];
    throw new SyntaxError(`the module "${name}" has no export "${exported}"`);
  };
  globalThis.require = require;
  const GLOBALS = { Buffer: 'buffer', TextEncoder: 'text', TextDecoder: 'text' };
  for (const [name, module] of Object.entries(GLOBALS)) {
    defineProperty(globalThis, name, { get: () => load(module)[name] });
  }

  const ENCODINGS = ['utf8', 'hex', 'base64', 'base64url', 'latin1', 'ascii'];
  const ALIASES = { __proto__: null, 'utf-8': 'utf8', binary: 'latin1' };
  const findEncoding = (name) => {
    const lower = Text(name).toLowerCase();
    return ENCODINGS.includes(lower) ? lower : ALIASES[lower];
  };
  const encodingOf = (name) => {
    const encoding = name ? findEncoding(name) : 'utf8';
    if (encoding) return encoding;
    throw new TypeError(`there is no encoding "${name}": use one of ${ENCODINGS.join(', ')}`);
  };
  const encode = (bytes, encoding) => native.encode(encodingOf(encoding), bytes);
  const decode = (text, encoding) => native.decode(encodingOf(encoding), text.toWellFormed());
  const isBytes = (data) => ArrayBuffer.isView(data) || data instanceof ArrayBuffer;
  const binaryOf = (bytes) => {
    if (bytes.length <= 4096) return fromCharCode.apply(null, bytes);
    const half = bytes.length >> 1;
    return binaryOf(bytes.subarray(0, half)) + binaryOf(bytes.subarray(half));
  };
  const binary = (data, encoding) => {
    if (typeof data === 'string') {
      return !encoding && byteStrings?.has(data) ? data : decode(data, encoding);
    }
    if (!isBytes(data)) throw new TypeError('the data must be a string or a Buffer');
    return binaryOf(new Uint8Array(data.buffer ?? data, data.byteOffset, data.byteLength));
  };

  const converting = (convert, complaint) => (given) => {
    const text = Text(given);
    try {
      return convert(text);
    } catch {
      throw new TypeError(complaint);
    }
  };
  const standard = (text) => text.replaceAll('-', '+').replaceAll('_', '/');
  globalThis.atob = converting((text) => atob(standard(text)), 'the text is not base64');
  globalThis.btoa = converting(btoa, 'btoa() takes only Latin-1: use Buffer.from(text)');

  // Runtime 1.0 has a type for strings of bytes. Here they are strings that the call remembers.
  let byteStrings;
  const byteString = (bytes) => {
    (byteStrings ??= new Set()).add(bytes);
    return bytes;
  };
  const { toString } = Text.prototype;
  const extend = (object, methods) => {
    for (const name of ownKeys(methods)) defineProperty(object, name, { value: methods[name] });
  };
  extend(Text, {
    bytesFrom: (data, encoding) => byteString(
      typeof data === 'string' ? decode(data, encoding) : binaryOf(Uint8Array.from(data))),
  });
  extend(Text.prototype, {
    fromBytes(start, end) {
      const text = this.slice(start, end);
      byteStrings?.delete(text);
      return text;
    },
    fromUTF8(start, end) {
      const bytes = this.slice(start, end);
      const text = encode(bytes.toWellFormed());
      return decode(text) === bytes ? text : null;
    },
    toBytes(start, end) {
      const text = this.slice(start, end);
      return /[^\0-\xff]/.test(text) ? null : byteString(text);
    },
    toUTF8(start, end) { return byteString(decode(this.slice(start, end))); },
    toString(encoding) {
      const text = toString.call(this);
      return byteStrings?.has(text) && findEncoding(encoding) ? encode(text, encoding) : text;
    },
  });
  globalThis.MemoryError = class MemoryError extends InternalError {
    name = 'MemoryError';
  };

  const shown = (value) => typeof value === 'string' || value instanceof Error
    ? Text(value) : stringify(value) ?? Text(value);
  const log = (...values) => {
    needs |= CALL;
    native.log(values.map(shown).join(' '));
  };
  globalThis.console = { log, error: log, warn: log, info: log, debug: log };

  // What the function wants to be asked instead of the behavior's origin.
  let origin;
  const cf = {
    kvs: () => {
      needs |= CALL;
      if (!native.hasStore()) {
        throw new Error('this function has no key-value store: name one with --store');
      }
      return {
        async get(key, { format = 'string' } = {}) {
          const value = native.value(Text(key));
          if (value === undefined) throw new Error('KeyNotFound');
          return format === 'json' ? parse(value)
            : format === 'bytes' ? Buffer.from(value) : value;
        },
        async exists(key) { return native.value(Text(key)) !== undefined; },
        async meta() {
          const [created, updated, keyCount] = native.meta();
          const date = (seconds) => new SystemDate(seconds * 1000).toISOString();
          return {
            creationDateTime: date(created), lastUpdatedDateTime: date(updated), keyCount,
          };
        },
      };
    },
    selectRequestOriginById(id) { origin = { id: Text(id) }; },
    updateRequestOrigin(changes) { origin = { changes }; },
    createRequestOriginGroup(group) { origin = { group }; },
    get cwt() { return load('cwt'); },
  };
  globalThis.cf = cf;
  loaded.set('cloudfront', cf);

  const WRITABLE = { writable: true, enumerable: true, configurable: true };
  // Objects may have properties of their own by names that their frozen prototypes have, too.
  const yielding = (prototype) => {
    for (const name of ownKeys(prototype)) {
      const { value, configurable } = getOwnPropertyDescriptor(prototype, name);
      if (value === undefined || !configurable) continue;
      hidden.push(value);
      defineProperty(prototype, name, {
        get() { return value; },
        set(given) {
          if (this === prototype) throw new TypeError(`"${Text(name)}" cannot be replaced`);
          defineProperty(this, name, { value: given, ...WRITABLE });
        },
      });
    }
  };
  const errors = [Error, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];
  for (const one of [Object, refuse, ...errors]) yielding(one.prototype);
  // Their setters write into the engine, which freezing does not stop. Libraries set them.
  for (const name of ['stackTraceLimit', 'prepareStackTrace']) {
    const value = Error[name];
    defineProperty(Error, name, { get() { return value; }, set() {} });
  }
  // It leads to `Iterator`, which is not among the globals.
  delete getPrototypeOf(getPrototypeOf([].values())).constructor;

  const freezeAll = (...pending) => {
    while (pending.length) {
      const one = pending.pop();
      // Also true of all that is no object.
      if (isFrozen(one)) continue;
      freeze(one);
      for (const name of ownKeys(one)) {
        const { value, get, set } = getOwnPropertyDescriptor(one, name);
        pending.push(value, get, set);
      }
      pending.push(getPrototypeOf(one));
    }
  };
  freezeAll(globalThis, importFrom, [][Symbol.iterator](), ''[Symbol.iterator](),
    new Map()[Symbol.iterator](), new Set()[Symbol.iterator](), 'a'.matchAll(/a/g),
    [].values().drop(0), ...kinds, kinds[2](), kinds[3](), ...hidden);

  const install = (name, define) => {
    const module = define(
      { native, load, binary, binaryOf, isBytes, encode, decode, encodingOf, findEncoding });
    freezeAll(module);
    loaded.set(name, module);
  };

  // What belongs to the present call.
  let eventText, requestText, rawQuery;
  // The parts of its event that it has read or replaced, and how often it has read something new.
  let known;
  let reads = 0;
  // Its `request.headers` is a `proxy`, whose `target` gets each header when the function looks at it.
  // Until the target is whole, `names` has those that were looked at. This is the proxy's handler too.
  let headers;
  // It is apart from its handler, or only the collector could free them.
  let proxy;

  const put = (target, name, value) => {
    if (name === '__proto__') defineProperty(target, name, { value, ...WRITABLE });
    else target[name] = value;
  };
  const fill = () => {
    const { target, names } = headers;
    const all = parse(native.headers());
    // What the function has already got or set moves to its place.
    const own = Object.getOwnPropertyDescriptors(target);
    const move = (name) =>
      Reflect.deleteProperty(target, name) && defineProperty(target, name, own[name]);
    for (const name of ownKeys(all)) {
      if (!names.includes(name)) put(target, name, all[name]);
      else if (Object.hasOwn(own, name)) move(name);
    }
    for (const name of names) if (Object.hasOwn(own, name) && !Object.hasOwn(all, name)) move(name);
    headers.names = undefined;
    Object.setPrototypeOf(headers, null);
  };
  const touch = (name) => {
    if (headers.names.includes(name)) return;
    reads++;
    needs |= REQUEST;
    const isName = typeof name === 'string' && name === name.toLowerCase() && name.isWellFormed();
    if (!isName) return fill();
    const entry = native.header(name);
    if (entry) put(headers.target, name, parse(entry));
    headers.names.push(name);
  };
  const TRAPS = {
    __proto__: null,
    set(target, name, value, receiver) {
      touch(name);
      return Reflect.set(target, name, value, receiver === proxy ? target : receiver);
    },
  };
  for (const trap of ['get', 'has', 'deleteProperty', 'defineProperty', 'getOwnPropertyDescriptor',
    'ownKeys', 'preventExtensions', 'setPrototypeOf']) {
    const forward = Reflect[trap];
    TRAPS[trap] = (target, name, third) => {
      touch(name);
      return forward(target, name, third);
    };
  }

  // The property for a part of the event that is only read if the function looks at it.
  const later = (name, need, read) => ({
    configurable: true,
    enumerable: true,
    get: freeze(() => {
      if (name in known) return known[name];
      reads++;
      needs |= need;
      return known[name] = read();
    }),
    set: freeze((changed) => { known[name] = changed; }),
  });
  const RAW_QUERY = { value: freeze(() => rawQuery) };
  const COOKIES = later('cookies', REQUEST, () => parse(native.cookies()));
  const readRequest = () => {
    const request = parse(requestText);
    headers = { __proto__: TRAPS, target: {}, names: [] };
    request.headers = proxy = new Proxy(headers.target, headers);
    defineProperty(request, 'cookies', COOKIES);
    return defineProperty(request, 'rawQueryString', RAW_QUERY);
  };
  const [CONTEXT, VIEWER] =
    ['context', 'viewer'].map((name) => later(name, CALL, () => parse(eventText)[name]));
  const LATE_REQUEST = later('request', REQUEST, readRequest);

  // Leaves out the headers and cookies that the function has not looked at, and says which those are.
  const writtenRequest = (request) => {
    const isPartial = request.headers === proxy
      && Reflect.defineProperty(request, 'headers', { value: headers.target });
    const mayHideCookies = getOwnPropertyDescriptor(request, 'cookies')?.get === COOKIES.get;
    for (;;) {
      const readsBefore = reads;
      const enumerable = 'cookies' in known;
      const cookies = mayHideCookies
        && Reflect.defineProperty(request, 'cookies', { enumerable }) && !enumerable;
      const unread = { headersExcept: isPartial ? headers.names : undefined, cookies };
      const text = stringify({ unread, request, origin });
      // The request may have them at a second place, where writing it has read them.
      if (reads === readsBefore) return text;
    }
  };
  const written = (output) => {
    if (output === null || typeof output !== 'object') return stringify({ output });
    if ('statusCode' in output) return stringify({ response: output });
    if (!headers || 'toJSON' in output) return stringify({ request: output, origin });
    return writtenRequest(output);
  };
  // The needs are the first character of the result.
  const said = (output) => {
    const text = written(output);
    return needs + text;
  };
  // Runs the top level of the code.
  const start = (code, date) => {
    time = date;
    needs = 0;
    known = { __proto__: null };
    origin = byteStrings = headers = proxy = undefined;
    const handler = code(importFrom);
    if (typeof handler === 'function') return handler;
    throw new TypeError('there is no handler: define `function handler(event)` at the top level');
  };
  function call(code, event, request, response, date, query) {
    eventText = event;
    requestText = request;
    rawQuery = query;
    const handler = start(code, date);
    let given = { version: '1.0' };
    if (request === '') {
      given = parse(event);
      if (given.request) defineProperty(given.request, 'rawQueryString', RAW_QUERY);
    } else {
      defineProperty(given, 'context', CONTEXT);
      defineProperty(given, 'viewer', VIEWER);
      if (response === '') {
        given.request = readRequest();
      } else {
        defineProperty(given, 'request', LATE_REQUEST);
        given.response = parse(response);
      }
    }
    const output = handler(given);
    return output instanceof Promise ? output.then(said) : said(output);
  }
  return { call, start, install };
})
