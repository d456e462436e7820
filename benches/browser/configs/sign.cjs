// sign.cjs DIGEST KEY: prints the signature of each line of standard input.
const { createPrivateKey, sign } = require("node:crypto");
const { readFileSync } = require("node:fs");

const [digest, file] = process.argv.slice(2);
const key = createPrivateKey(readFileSync(file));
for (const line of readFileSync(0, "utf8").split("\n")) {
  console.log(sign(digest, Buffer.from(line), key).toString("hex"));
}
