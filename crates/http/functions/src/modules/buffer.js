// `Buffer`, with the methods that CloudFront lists, as they behave in Node.js.
'use strict';
(function ({ native, binaryOf, isBytes, encodingOf, findEncoding, encode }) {
  const integer = (value, name, min = 0, max = Number.MAX_SAFE_INTEGER) => {
    if (typeof value !== 'number') throw new TypeError(`${name} must be a number`);
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    throw new RangeError(`${name} must be an integer from ${min} to ${max}, but is ${value}`);
  };
  const bytes = (value, name) => {
    if (value instanceof Uint8Array) return value;
    throw new TypeError(`${name} must be a Buffer or a Uint8Array`);
  };
  const truncated = (value) => Math.trunc(value) || 0;
  const order = (one, other) => {
    const [left, right] = [binaryOf(one), binaryOf(other)];
    return left < right ? -1 : Number(left > right);
  };

  const fromString = (text, encoding) =>
    new Buffer(native.bytes(encodingOf(encoding), text.toWellFormed()));
  const fromArrayBuffer = (memory, offset, length) => {
    const start = truncated(offset);
    const count = length === undefined ? undefined : Math.max(truncated(length), 0);
    return new Buffer(memory, start, count);
  };
  const fromObject = (object, offsetOrEncoding, length) => {
    const value = object.valueOf?.();
    if (value && value !== object && ['string', 'object'].includes(typeof value)) {
      return Buffer.from(value, offsetOrEncoding, length);
    }
    if (object.length !== undefined) return new Buffer(object);
    if (object.type === 'Buffer' && Array.isArray(object.data)) return new Buffer(object.data);
    const text = object[Symbol.toPrimitive]?.('string');
    return typeof text === 'string' ? fromString(text, offsetOrEncoding) : undefined;
  };

  const search = (buffer, value, offset, encoding, isForward) => {
    if (typeof offset === 'string') [offset, encoding] = [undefined, offset];
    const needle = typeof value === 'number' ? String.fromCharCode(value & 255)
      : binaryOf(typeof value === 'string' ? fromString(value, encoding) : bytes(value, 'value'));
    let from = Math.trunc(offset);
    if (from < 0) from += buffer.length;
    if (isForward) return binaryOf(buffer).indexOf(needle, from);
    return from < 0 && needle ? -1 : binaryOf(buffer).lastIndexOf(needle, from);
  };
  const swap = (buffer, size) => {
    if (buffer.length % size) throw new RangeError(`the length must be a multiple of ${size}`);
    for (let at = 0; at < buffer.length; at += size) buffer.subarray(at, at + size).reverse();
    return buffer;
  };

  class Buffer extends Uint8Array {
    static alloc(size, fill, encoding) {
      const buffer = Buffer.allocUnsafe(size);
      return fill === undefined || !buffer.length ? buffer : buffer.fill(fill, 0, size, encoding);
    }
    static allocUnsafe(size) {
      if (typeof size !== 'number') throw new TypeError('size must be a number');
      return new Buffer(integer(Math.floor(size), 'size'));
    }
    static byteLength(value, encoding) {
      if (typeof value === 'string') return fromString(value, encoding).length;
      if (isBytes(value)) return value.byteLength;
      throw new TypeError('value must be a string, a Buffer or an ArrayBuffer');
    }
    static compare(one, other) { return order(bytes(one, 'buffer1'), bytes(other, 'buffer2')); }
    static concat(list, length) {
      if (!Array.isArray(list)) throw new TypeError('list must be an array');
      if (!list.length) return new Buffer(0);
      const sum = list.reduce((sum, one) => sum + bytes(one, 'each item of list').length, 0);
      const all = new Buffer(length === undefined ? sum : integer(length, 'totalLength'));
      list.reduce((at, one) => at + Buffer.prototype.copy.call(one, all, at), 0);
      return all;
    }
    static from(value, offsetOrEncoding, length) {
      if (typeof value === 'string') {
        return fromString(value, typeof offsetOrEncoding === 'string' ? offsetOrEncoding : '');
      }
      if (value instanceof ArrayBuffer) return fromArrayBuffer(value, offsetOrEncoding, length);
      const isObject = value !== null && typeof value === 'object';
      const made = isObject && fromObject(value, offsetOrEncoding, length);
      if (made) return made;
      throw new TypeError('value must be a string, an array, a Buffer or an ArrayBuffer');
    }
    static isBuffer(value) { return value instanceof Buffer; }
    static isEncoding(name) { return typeof name === 'string' && !!findEncoding(name); }

    compare(target, targetStart = 0, targetEnd, sourceStart = 0, sourceEnd = this.length) {
      const { length } = bytes(target, 'target');
      const other = target.subarray(
        integer(targetStart, 'targetStart'), integer(targetEnd ?? length, 'targetEnd', 0, length));
      const own = this.subarray(
        integer(sourceStart, 'sourceStart'), integer(sourceEnd, 'sourceEnd', 0, this.length));
      return order(own, other);
    }
    copy(target, targetStart, sourceStart, sourceEnd = this.length) {
      const { length } = bytes(target, 'target');
      const at = integer(truncated(targetStart), 'targetStart');
      const start = integer(truncated(sourceStart), 'sourceStart', 0, this.length);
      const end = integer(truncated(sourceEnd), 'sourceEnd');
      if (at >= length) return 0;
      const part = this.subarray(start, Math.min(end, start + length - at));
      target.set(part, at);
      return part.length;
    }
    equals(other) { return order(this, bytes(other, 'otherBuffer')) === 0; }
    fill(value, offset, end, encoding) {
      const isText = typeof value === 'string';
      if (isText && typeof offset === 'string') [offset, encoding] = [undefined, offset];
      else if (isText && typeof end === 'string') [end, encoding] = [undefined, end];
      const pattern = isText ? fromString(value, encoding) : value;
      const part = offset === undefined ? this : this.subarray(
        integer(offset, 'offset'), integer(end ?? this.length, 'end', 0, this.length));
      if (value === '' || !(pattern instanceof Uint8Array)) {
        super.fill.call(part, value);
      } else if (part.length) {
        if (!pattern.length) throw new TypeError('value has no bytes to fill with');
        part.set(pattern.subarray(0, part.length));
        for (let at = pattern.length; at < part.length; at *= 2) part.copyWithin(at, 0, at);
      }
      return this;
    }
    includes(value, offset, encoding) { return search(this, value, offset, encoding, true) >= 0; }
    indexOf(value, offset, encoding) { return search(this, value, offset, encoding, true); }
    lastIndexOf(value, offset, encoding) { return search(this, value, offset, encoding, false); }
    slice(start, end) { return this.subarray(start, end); }
    swap16() { return swap(this, 2); }
    swap32() { return swap(this, 4); }
    swap64() { return swap(this, 8); }
    toJSON() { return { type: 'Buffer', data: Array.from(this) }; }
    toString(encoding, start = 0, end = this.length) {
      return encode(binaryOf(this.subarray(Math.max(start, 0), Math.max(end, 0))), encoding);
    }
    write(text, offset, length, encoding) {
      if (typeof text !== 'string') throw new TypeError('string must be a string');
      if (typeof offset === 'string') [offset, encoding] = [undefined, offset];
      else if (typeof length === 'string') [length, encoding] = [undefined, length];
      const at = integer(offset ?? 0, 'offset', 0, this.length);
      const most = integer(length ?? this.length, 'length', 0, this.length);
      const source = fromString(text, encoding);
      let count = Math.min(most, this.length - at, source.length);
      // No character is written in part.
      if (encodingOf(encoding) === 'utf8') while ((source[count] & 0xc0) === 0x80) count--;
      this.set(source.subarray(0, count), at);
      return count;
    }
  }

  // `readUInt32BE`, `writeDoubleLE` and their like.
  const define = (name, value) => {
    for (const spelling of [name, name.replace('UInt', 'Uint')]) {
      Object.defineProperty(Buffer.prototype, spelling, { value, configurable: true });
    }
  };
  const place = (buffer, offset, size) => integer(offset, 'offset', 0, buffer.length - size);
  const defineInteger = (name, fixedSize, isSigned, isLittle) => {
    const sizeOf = (given) => fixedSize ?? integer(given, 'byteLength', 1, 6);
    define(`read${name}`, function (offset = 0, byteLength) {
      const size = sizeOf(byteLength);
      const at = place(this, offset, size);
      let value = 0;
      for (let n = 0; n < size; n++) value = value * 256 + this[at + (isLittle ? size - 1 - n : n)];
      return isSigned && value >= 256 ** size / 2 ? value - 256 ** size : value;
    });
    define(`write${name}`, function (value, offset = 0, byteLength) {
      const size = sizeOf(byteLength);
      const min = isSigned ? -(256 ** size) / 2 : 0;
      let rest = integer(truncated(value), 'value', min, min + 256 ** size - 1);
      const at = place(this, offset, size);
      for (let n = 0; n < size; n++, rest = Math.floor(rest / 256)) {
        this[at + (isLittle ? n : size - 1 - n)] = rest % 256;
      }
      return at + size;
    });
  };
  const defineFloat = (name, size, isLittle) => {
    const view = (buffer, offset) =>
      new DataView(buffer.buffer, buffer.byteOffset + place(buffer, offset, size), size);
    define(`read${name}`, function (offset = 0) {
      return view(this, offset)[`getFloat${8 * size}`](0, isLittle);
    });
    define(`write${name}`, function (value, offset = 0) {
      view(this, offset)[`setFloat${8 * size}`](0, value, isLittle);
      return offset + size;
    });
  };
  for (const [kind, isSigned] of [['Int', true], ['UInt', false]]) {
    defineInteger(`${kind}8`, 1, isSigned, false);
    for (const [bits, size] of [['', undefined], [16, 2], [32, 4]]) {
      defineInteger(`${kind}${bits}BE`, size, isSigned, false);
      defineInteger(`${kind}${bits}LE`, size, isSigned, true);
    }
  }
  for (const [kind, size] of [['Float', 4], ['Double', 8]]) {
    defineFloat(`${kind}BE`, size, false);
    defineFloat(`${kind}LE`, size, true);
  }

  return { Buffer };
})
