// `TextEncoder` and `TextDecoder` (WHATWG Encoding), for UTF-8.
'use strict';
(function ({ native, binary, isBytes, decode, encode }) {
  const LABELS = ['utf-8', 'utf8', 'unicode-1-1-utf-8'];
  // The start of a character, at the end of the bytes (RFC 3629 §4).
  const UNFINISHED = '(?:[\xc2-\xf4]|\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f]'
    + '|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]?)$';

  const utf8 = (text) => new Uint8Array(native.bytes('utf8', `${text}`.toWellFormed()));

  class TextEncoder {
    get encoding() { return 'utf-8'; }
    encode(text = '') { return utf8(text); }
    encodeInto(text, target) {
      if (!(target instanceof Uint8Array)) throw new TypeError('the target must be a Uint8Array');
      const source = utf8(text);
      let written = Math.min(source.length, target.length);
      while ((source[written] & 0xc0) === 0x80) written--;
      const part = source.subarray(0, written);
      target.set(part);
      return { read: encode(binary(part)).length, written };
    }
  }

  class TextDecoder {
    #fatal;
    #ignoreBOM;
    #unfinished = '';
    #hasStarted = false;

    constructor(label = 'utf-8', options) {
      if (!LABELS.includes(`${label}`.trim().toLowerCase())) {
        throw new RangeError(`the encoding "${label}" is not supported: use utf-8`);
      }
      this.#fatal = Boolean(options?.fatal);
      this.#ignoreBOM = Boolean(options?.ignoreBOM);
    }
    get encoding() { return 'utf-8'; }
    get fatal() { return this.#fatal; }
    get ignoreBOM() { return this.#ignoreBOM; }

    decode(input = new Uint8Array(), options) {
      if (!isBytes(input)) throw new TypeError('the input must be a Buffer or an ArrayBuffer');
      const all = this.#unfinished + binary(input);
      this.#unfinished = (options?.stream && all.slice(-3).match(UNFINISHED)?.[0]) || '';
      const whole = all.slice(0, all.length - this.#unfinished.length);
      const text = encode(whole);
      const hasMark = !this.#ignoreBOM && !this.#hasStarted && text.startsWith('\ufeff');
      this.#hasStarted = Boolean(options?.stream) && (this.#hasStarted || text !== '');
      if (this.#fatal && decode(text) !== whole) throw new TypeError('the input is not UTF-8');
      return hasMark ? text.slice(1) : text;
    }
  }

  return { TextEncoder, TextDecoder };
})
