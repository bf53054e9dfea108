// @ts-check
// Parses .proto files as KafkaJS's registry client does, and prints each that fails.
const fs = require("node:fs");
const protobuf = require("protobufjs");

for (const file of process.argv.slice(2)) {
  const text = fs.readFileSync(file, "utf8");
  try {
    protobuf.parse(text);
  } catch (error) {
    console.log(`${file}: ${error}\n${text}`);
  }
}
