// Generates calls of the built-in modules from a seed, and returns each with its outcome. It runs
// both as a function and in Node.js.
function outcomes(seed, rounds) {
  const querystring = require('querystring');
  const crypto = require('crypto');

  const below = (count) => {
    seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
    return Math.floor(seed / 2 ** 32 * count);
  };
  const pick = (...choices) => choices[below(choices.length)];
  const some = (most, make) => Array.from({ length: below(most + 1) }, make);
  const joined = (most, ...parts) => some(most, () => pick(...parts)).join('');
  // Optional arguments are left out from the end.
  const leading = (...all) => all.slice(0, below(all.length + 1));

  const byte = () => pick(below(256), 97, 98, 0, 0xc3, 0xa4, 0xe2, 0x82, 0xed, 0xf0, 0x9f, 0xff);
  const bytes = (most = 12) => Buffer.from(some(most, byte));
  const text = (most = 6) => joined(most, ...'ab ä€😀\0+%&\'');
  const broken = () => text() + pick('', '\ud83d', '\ude00') + text(2);
  const offset = () => below(16) - 2;
  const encoding = () => pick('utf8', 'UTF-8', 'hex', 'base64', 'base64url', 'latin1', 'ascii');
  const encoded = () => pick(
    () => [broken(), pick('utf8', 'utf-8')],
    () => [text(), pick('latin1', 'binary')],
    () => [joined(8, '0', 'a', 'F', '61', '62', '9', 'g', '+'), 'hex'],
    () => [joined(9, 'Y', 'Q', 'w', '+', '/', '-', '_', '\n', '*') + joined(2, '='), 'base64'],
    () => [bytes().toString('base64url'), 'base64url'],
  )();
  const query = () => joined(12, 'a', 'b', '=', '=', '&', '&', ';', ':', '+', '%', '%2', '%26',
    '%C3%A4', '%c3', '%FF', '%E2%82', '%ED%A0%80', '__proto__', 'toString');
  const value = () => pick(text(), below(99) - 9, 0.5, 1e21, NaN, true, null, undefined, {});
  const number = (bits) =>
    pick(1, -1) * (pick(2 ** bits, 2 ** (bits - 1), below(2 ** bits)) - below(2));

  const all = [];
  const show = (shown) => JSON.stringify(shown, (_, one) =>
    typeof one === 'number' ? String(one) : typeof one === 'function' ? one.name : one);
  // The object and the arguments are shown afterwards too, since a call may change them.
  const call = (object, name, ...given) => {
    const before = `${name} ${show([object instanceof Uint8Array && object, given])}`;
    let result;
    try {
      result = object[name](...given);
    } catch (error) {
      result = error.name === 'InvalidCharacterError' ? 'TypeError' : error.name;
    }
    all.push(`${before} = ${show([result, object instanceof Uint8Array && object, given])}`);
  };

  const statics = () => {
    const [string, its] = encoded();
    call(Buffer, 'from', string, its);
    call(Buffer, 'from', pick(broken(), some(5, () => below(600) - 99), bytes(), bytes().toJSON(),
      new Uint16Array([258, 3]), new String(text()), 7, null, {}));
    call(Buffer, 'from', new Uint8Array(bytes()).buffer, ...leading(below(9), offset()));
    call(Buffer, 'from', text(), 'unknown');
    call(Buffer, 'alloc', offset(), ...pick([], [below(600)], [bytes(3)], [string, its]));
    call({ size: (size) => Buffer.allocUnsafe(size).length }, 'size', offset());
    call(Buffer, 'byteLength', pick(broken(), bytes(), new Uint32Array(2), new ArrayBuffer(3), 7));
    call(Buffer, 'byteLength', bytes().toString(its), its);
    call(Buffer, 'compare', bytes(2), pick(bytes(2), bytes(2), 'a'));
    call(Buffer, 'concat', some(3, () => new Uint8Array(bytes(5))), ...leading(offset()));
    call(Buffer, 'isBuffer', pick(bytes(), new Uint8Array(1), 'a'));
    call(Buffer, 'isEncoding', pick(encoding(), '', 'constructor', 7));
  };
  const methods = () => {
    const [string, its] = encoded();
    call(bytes(), 'compare', bytes(), ...leading(offset(), offset(), offset(), offset()));
    call(bytes(), 'copy', bytes(), ...leading(offset(), offset(), offset()));
    call(bytes(1), 'equals', pick(bytes(1), bytes(1), 'a'));
    call(bytes(), 'fill', pick(below(600), bytes(3), text(2)), ...leading(offset(), offset()));
    call(bytes(), 'fill', string, ...leading(below(4), below(12)), its);
    for (const name of ['includes', 'indexOf', 'lastIndexOf']) {
      const needle = pick(byte(), 353, bytes(2), text(1), null);
      call(bytes(), name, needle, ...leading(below(32) - 16));
      call(bytes(), name, pick('61', '00', 'c3A4'), ...leading(offset()), 'hex');
    }
    call(bytes(), pick('subarray', 'slice'), ...leading(offset(), offset()));
    call(bytes(16), pick('swap16', 'swap32', 'swap64'));
    call(bytes(), 'toJSON');
    call(bytes(), 'toString', ...leading(encoding(), offset(), offset()));
    call(bytes(), 'write', broken(), ...leading(offset(), offset()));
    call(bytes(), 'write', string, ...leading(below(4), below(9)), its);
  };
  const numbers = () => {
    const [kind, order, size] = [pick('Int', 'UInt', 'Uint'), pick('BE', 'LE'), below(8)];
    // A view, which does not start where its memory does.
    const view = () => bytes(20).subarray(1);
    for (const bits of [8, 16, 32]) {
      const name = kind + bits + (bits > 8 ? order : '');
      call(view(), `read${name}`, ...leading(offset()));
      call(view(), `write${name}`, number(bits), ...leading(offset()));
    }
    call(view(), `read${kind}${order}`, offset(), size);
    call(view(), `write${kind}${order}`, number(8 * size), offset(), size);
    for (const name of ['Float', 'Double']) {
      call(view(), `read${name}${order}`, ...leading(offset()));
      call(view(), `write${name}${order}`, number(30) / 7, ...leading(offset()));
    }
  };
  const texts = () => {
    call(new TextEncoder(), 'encode', ...leading(broken()));
    call(new TextEncoder(), 'encodeInto', broken(), new Uint8Array(below(12)));
    const options = { fatal: !below(3), ignoreBOM: !below(3) };
    const input = Buffer.concat([Buffer.from(pick('', '\ufeff') + text()), bytes(pick(0, 4))]);
    const cut = below(input.length + 1);
    const decoding = {
      whole: (given) => new TextDecoder('utf-8', given).decode(input),
      inParts(given) {
        const decoder = new TextDecoder('UTF8', given);
        const first = decoder.decode(input.subarray(0, cut), { stream: true });
        const second = decoder.decode(input.subarray(cut));
        return [first + second, decoder.encoding, decoder.fatal, decoder.ignoreBOM];
      },
    };
    for (const name in decoding) call(decoding, name, options, input, cut);
    call({ btoa: (one) => btoa(one) }, 'btoa', text(3));
    call({ atob: (one) => atob(one) }, 'atob', bytes().toString('base64') + pick('', ' ', '*'));
  };
  const queries = () => {
    const signs = () => [pick('&', ';', null), pick('=', ':', null)];
    const marked = (one) => `<${one}>`;
    call(querystring, 'escape', pick(text(), 7));
    call(querystring, 'unescape', pick(query(), encodeURIComponent(text()) + 'ä'));
    const options =
      pick({ maxKeys: below(4) }, { decodeURIComponent: marked }, { decodeURIComponent });
    call(querystring, pick('parse', 'decode'), query(), ...leading(...signs(), options));
    const values = Object.fromEntries(some(4, () => [text(2), pick(value(), some(3, value))]));
    const rest = leading(...signs(), { encodeURIComponent: marked });
    call(querystring, pick('stringify', 'encode'), pick(values, values, null), ...rest);
  };
  const digests = () => {
    const data = () => pick(broken(), bytes(99).subarray(2), new Uint16Array([1, 2]).subarray(1));
    const sum = (create, algorithm, key, parts, as) => parts
      .reduce((hash, part) => hash.update(...part), crypto[create](algorithm, key)).digest(as);
    for (const [create, key] of [['createHash'], ['createHmac', data()]]) {
      const parts = some(3, () => pick([data()], [bytes().toString('hex'), 'hex']));
      const as = pick('hex', 'base64', 'base64url', undefined);
      call({ sum }, 'sum', create, pick('md5', 'sha1', 'sha256', 'SHA256'), key, parts, as);
    }
  };

  for (let round = 0; round < rounds; round++) {
    for (const part of [statics, methods, numbers, texts, queries, digests]) part();
  }
  return all;
}
