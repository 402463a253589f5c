// Offers this package's code to fuzzfarm's target sql. Replace each unfilled() with your calls.
//
// A result is a string, a Buffer, a number, a boolean, null, an Error as an error value, or an
// array, another iterable or an object as a list. It may also be a promise of those.
import * as digest from "../digest.mjs";
import fs from "node:fs";

// const mylib = await import("../index.js");

// Return whether an error rejects the input. Any other error is a crash.
function isRejection(error) {
  if (["TypeError", "RangeError"].includes(error?.name)) return isDeliberate(error);
  return !["ReferenceError", "AssertionError"].includes(error?.name);
}

const OPERATIONS = "normalize";

// Return the statement without its literals, as text.
function normalize(sql) {
  return digest.normalize(sql);
}

// The rest speaks version 1 of fuzzfarm's protocol, and needs no change.

function unfilled() {
  return unfilled;
}

function fuzzfarmAnswer(words) {
  switch (words[0]) {
    case "normalize":
      return normalize(textIn(words[2]));
  }
  return unfilled();
}

const bytesIn = (word) => Buffer.from(word.slice(1), "hex");
const textIn = (word) => bytesIn(word).toString();
const hex = (data) => Buffer.from(data).toString("hex");

const sourceLines = new Map();

// Return whether source code has made an error, as in `throw new TypeError()`, and not the runtime.
function isDeliberate(error) {
  const frame = String(error.stack).replace(error.message, "").split("\n    at ")[1] ?? "";
  const [, file, line, column] = /(?:^|\()((?:file:)?\/.*):(\d+):(\d+)\)?$/.exec(frame) ?? [];
  if (file === undefined) return false;
  if (!sourceLines.has(file)) {
    const path = file.startsWith("file:") ? new URL(file) : file;
    sourceLines.set(file, fs.existsSync(path) ? fs.readFileSync(path, "utf8").split("\n") : []);
  }
  return /^(new +)?[\w$.]*Error\(/.test(sourceLines.get(file)[line - 1]?.slice(column - 1));
}

// Return the words of a result. This does not recurse, so any depth works.
function wordsOf(result) {
  const words = [];
  const end = Symbol();
  for (const waiting = [result]; waiting.length > 0; ) {
    const value = waiting.pop();
    if (value === end) words.push("]");
    else if (value === null || value === undefined || typeof value === "function") words.push("null");
    else if (typeof value === "string") words.push(`s${hex(value)}`);
    else if (typeof value !== "object") words.push(Object.is(value, -0) ? "-0.0" : String(value));
    else if (value instanceof Uint8Array) words.push(`x${hex(value)}`);
    else if (value instanceof Error) words.push(`e${hex(value.message)}`);
    else if (value instanceof Date) words.push(String(value.getTime()));
    else {
      const items = Symbol.iterator in value ? [...value] : Object.values(value);
      words.push("[");
      waiting.push(end);
      while (items.length > 0) waiting.push(items.pop());
    }
  }
  return words.join(" ");
}

const requests = fs.openSync(process.env.FUZZFARM_REQUESTS, "r");
const replies = fs.openSync(process.env.FUZZFARM_REPLIES, "w");
const send = (line) => fs.writeFileSync(replies, `${line}\n`, "latin1");
const chunk = Buffer.alloc(1 << 16);
send(`fuzzfarm 1 javascript ${OPERATIONS}`);
for (let line = "", size; (size = fs.readSync(requests, chunk)) > 0; ) {
  line += chunk.latin1Slice(0, size);
  if (chunk[size - 1] !== 10) continue;
  const words = line.trimEnd().split(" ");
  line = "";
  let result;
  try {
    result = await fuzzfarmAnswer(words);
  } catch (error) {
    if (!isRejection(error)) throw error;
    send(`reject s${hex(String(error?.message ?? error))}`);
    continue;
  }
  const reply = result === unfilled ? `error s${hex("fill it in, in fuzz/fuzz_sql.mjs")}` : `ok ${wordsOf(result)}`;
  send(reply);
}
process.exit(0); // your code may have left a timer
