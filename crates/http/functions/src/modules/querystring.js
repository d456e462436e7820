// `querystring`, as it behaves in Node.js.
'use strict';
(function ({ decode, encode }) {
  const KEYS_MAX = 1000;

  const escape = (text) => encodeURIComponent(text);
  // Unlike `decodeURIComponent`, it keeps a stray `%`, and reads invalid UTF-8 as U+FFFD.
  const unescape = (text) => `${text}`.replace(
    /(?:%[0-9a-f]{2})+/gi, (escapes) => encode(decode(escapes.replaceAll('%', ''), 'hex')));

  const parse = (text, separator, equals, options) => {
    if (typeof text !== 'string') return {};
    const { maxKeys = KEYS_MAX, decodeURIComponent: custom } = options ?? {};
    const decoded = (part) => {
      if (typeof custom !== 'function' || !part) return unescape(part.replaceAll('+', ' '));
      const escaped = part.replaceAll('+', '%20');
      try {
        return custom(escaped);
      } catch {
        return unescape(escaped);
      }
    };
    const sign = String(equals || '=');
    const limit = maxKeys > 0 && maxKeys < Infinity ? maxKeys : undefined;
    // A map, since a name may be `__proto__`.
    const found = new Map();
    for (const part of text.split(String(separator || '&'), limit)) {
      if (part === '') continue;
      const at = part.indexOf(sign);
      const name = decoded(at < 0 ? part : part.slice(0, at));
      const value = at < 0 ? '' : decoded(part.slice(at + sign.length));
      const before = found.get(name);
      if (Array.isArray(before)) before.push(value);
      else found.set(name, before === undefined ? value : [before, value]);
    }
    return Object.fromEntries(found);
  };

  const stringify = (values, separator, equals, options) => {
    if (values === null || typeof values !== 'object') return '';
    const custom = options?.encodeURIComponent;
    const escaped = (value) => {
      const hasText = ['string', 'boolean', 'bigint'].includes(typeof value);
      const text = hasText || Number.isFinite(value) ? String(value) : '';
      return typeof custom === 'function' ? custom(text) : escape(text);
    };
    const pairs = ([name, value]) =>
      [value].flat().map((one) => escaped(name) + (equals || '=') + escaped(one));
    return Object.entries(values).flatMap(pairs).join(separator || '&');
  };

  return { escape, unescape, parse, stringify, decode: parse, encode: stringify };
})
