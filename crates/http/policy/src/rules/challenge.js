// Finds a nonce for which SHA-256(token + nonce) begins with enough zero bits.
// `crypto.subtle` needs HTTPS, and is slower for such short messages.
"use strict";
const { token, bits, url } = document.querySelector("main").dataset;

// FIPS 180-4 §4.2.2 and §5.3.3.
const primes = [];
for (let number = 2; primes.length < 64; number++) {
  if (primes.every((prime) => number % prime)) primes.push(number);
}
const fraction = (root) => ((root % 1) * 2 ** 32) | 0;
const K = primes.map((prime) => fraction(Math.cbrt(prime)));
const H = primes.slice(0, 8).map((prime) => fraction(Math.sqrt(prime)));
const W = new Int32Array(64);
const rotate = (word, count) => (word >>> count) | (word << (32 - count));

// The first word of the hash of at most 55 ASCII characters.
function firstWord(text) {
  W.fill(0);
  for (let at = 0; at <= text.length; at++) {
    W[at >> 2] |= (text.charCodeAt(at) || 0x80) << (24 - 8 * (at & 3));
  }
  W[15] = 8 * text.length;
  let [a, b, c, d, e, f, g, h] = H;
  for (let at = 0; at < 64; at++) {
    if (at >= 16) {
      const x = W[at - 15], y = W[at - 2];
      W[at] = W[at - 16] + W[at - 7] + (rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3)) +
        (rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10));
    }
    const t1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g)) +
      K[at] + W[at];
    const t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
    h = g; g = f; f = e; e = (d + t1) | 0; d = c; c = b; b = a; a = (t1 + t2) | 0;
  }
  return a + H[0];
}

(function search(nonce) {
  for (const end = nonce + 50000; nonce < end; nonce++) {
    if (Math.clz32(firstWord(token + nonce)) >= bits) {
      return location.replace(`${url}&nonce=${nonce}${location.hash}`);
    }
  }
  setTimeout(search, 0, nonce);
})(0);
