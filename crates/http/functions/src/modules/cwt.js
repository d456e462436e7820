// `cf.cwt`: CBOR Web Tokens (RFC 8392) as COSE_Mac0 with HMAC-SHA256 (RFC 8152 §6.2).
//
// Maps are objects, in which an integer label is a name of digits. Byte strings are Buffers.
'use strict';
(function ({ native, load, binary, isBytes, decode, encode }) {
  const TOKEN_BYTES_MAX = 1024;
  const [CWT_TAG, MAC0_TAG] = ['\xd8\x3d', '\xd1'];
  // RFC 8949 §3.1 and §3.3.
  const [UNSIGNED, NEGATIVE, BYTES, TEXT, ARRAY, MAP, TAG, SIMPLE] = [0, 1, 2, 3, 4, 5, 6, 7];
  const CONSTANTS = [false, true, null, undefined];
  const FIRST_CONSTANT = 20;

  const bufferOf = (bytes) => load('buffer').Buffer.from(bytes, 'latin1');
  const invalid = (why) => new Error(`the token is not valid: ${why}`);

  const head = (major, count) => {
    if (count < 24) return String.fromCharCode(major << 5 | count);
    const width = [1, 2, 4, 8].findIndex((size) => count < 256 ** size);
    const digits = count.toString(16).padStart(2 << width, '0');
    return String.fromCharCode(major << 5 | 24 + width) + decode(digits, 'hex');
  };
  const sized = (major, bytes) => head(major, bytes.length) + bytes;
  const toCbor = (value) => {
    if (CONSTANTS.includes(value)) return head(SIMPLE, FIRST_CONSTANT + CONSTANTS.indexOf(value));
    if (Number.isSafeInteger(value)) {
      return value < 0 ? head(NEGATIVE, -1 - value) : head(UNSIGNED, value);
    }
    if (typeof value === 'number') {
      const view = new DataView(new ArrayBuffer(8));
      view.setFloat64(0, value);
      return '\xfb' + binary(view);
    }
    if (typeof value === 'string') return sized(TEXT, decode(value));
    if (isBytes(value)) return sized(BYTES, binary(value));
    if (Array.isArray(value)) return head(ARRAY, value.length) + Array.from(value, toCbor).join('');
    if (typeof value !== 'object') throw new TypeError(`a token cannot hold a ${typeof value}`);
    const label = (name) => Number.isSafeInteger(+name) && `${+name}` === name ? +name : name;
    const pairs = Object.entries(value).map(([name, one]) => toCbor(label(name)) + toCbor(one));
    return head(MAP, pairs.length) + pairs.join('');
  };

  const fromCbor = (bytes) => {
    let at = 0;
    const take = (count) => {
      if (count > bytes.length - at) throw invalid('it ends too early');
      return bytes.slice(at, at += count);
    };
    const item = () => {
      const first = take(1).charCodeAt(0);
      const [major, info] = [first >> 5, first & 31];
      if (info > 27) throw invalid('it has an item of indefinite length');
      const argument = info < 24 ? '' : take(1 << info - 24);
      const count = argument ? parseInt(encode(argument, 'hex'), 16) : info;
      const items = (read) => {
        const all = [];
        while (all.length < count) all.push(read());
        return all;
      };
      switch (major) {
        case UNSIGNED: return count;
        case NEGATIVE: return -1 - count;
        case BYTES: return bufferOf(take(count));
        case TEXT: return encode(take(count));
        case ARRAY: return items(item);
        case MAP: return Object.fromEntries(items(() => [item(), item()]));
        case TAG: return item();
        default: return argument.length < 2 ? CONSTANTS[count - FIRST_CONSTANT]
          : new DataView(bufferOf(argument).buffer)[`getFloat${8 * argument.length}`](0);
      }
    };
    const value = item();
    if (at < bytes.length) throw invalid('bytes follow its end');
    return value;
  };

  // RFC 8152 §6.3.
  const mac = (key, header, payload) => {
    const parts = [header, '', payload].map((part) => sized(BYTES, part));
    return native.digest('sha256', binary(key), head(ARRAY, 4) + toCbor('MAC0') + parts.join(''));
  };
  const limited = (token) => {
    if (token.length > TOKEN_BYTES_MAX) throw invalid(`it has more than ${TOKEN_BYTES_MAX} bytes`);
    return token;
  };

  const generateToken = (contents, { cwtTag, coseTag, key }) => {
    if (coseTag !== 'MAC0') throw new TypeError('coseTag must be "MAC0"');
    const [header, unprotected, payload] = ['protected', 'unprotected', 'payload'].map((name) => {
      if (!contents[name]) throw new TypeError(`the contents of the token need "${name}"`);
      return toCbor(contents[name]);
    });
    const tag = mac(key, header, payload);
    const parts = sized(BYTES, header) + unprotected + sized(BYTES, payload) + sized(BYTES, tag);
    return bufferOf(limited((cwtTag ? CWT_TAG : '') + MAC0_TAG + head(ARRAY, 4) + parts));
  };

  const validateToken = (token, { key }) => {
    if (!isBytes(token)) throw new TypeError('the token must be a Buffer');
    const bytes = limited(binary(token));
    const isTagged = bytes.startsWith(MAC0_TAG) || bytes.startsWith(CWT_TAG + MAC0_TAG);
    const parts = isTagged && fromCbor(bytes);
    if (!Array.isArray(parts) || parts.length !== 4 || ![0, 2, 3].every((n) => isBytes(parts[n]))) {
      throw invalid('it is no COSE_Mac0 structure');
    }
    const [header, payload, tag] = [0, 2, 3].map((n) => binary(parts[n]));
    // Compared as HMACs, so that the time says nothing about the right tag.
    const blinded = (one) => native.digest('sha256', binary(key), one);
    if (blinded(tag) !== blinded(mac(key, header, payload))) throw invalid('its tag is wrong');
    return {
      protected: header ? fromCbor(header) : {}, unprotected: parts[1], payload: fromCbor(payload),
    };
  };

  return { generateToken, validateToken };
})
