// `crypto`: hashes and HMACs.
'use strict';
(function ({ native, load, binary, encode }) {
  const create = (name, key) => {
    const algorithm = String(name).toLowerCase();
    if (!['md5', 'sha1', 'sha256'].includes(algorithm)) {
      throw new TypeError(`"${name}" is not supported: use md5, sha1 or sha256`);
    }
    let content = '';
    let isDone = false;
    const checkOpen = () => {
      if (isDone) throw new Error('digest() was already called: create another hash');
    };
    return {
      update(data, encoding) {
        checkOpen();
        content += binary(data, encoding);
        return this;
      },
      digest(encoding) {
        checkOpen();
        isDone = true;
        const sum = native.digest(algorithm, key, content);
        const isText = encoding && encoding !== 'buffer';
        return isText ? encode(sum, encoding) : load('buffer').Buffer.from(sum, 'latin1');
      },
    };
  };

  return {
    createHash: (algorithm) => create(algorithm),
    createHmac: (algorithm, key) => create(algorithm, binary(key)),
  };
})
