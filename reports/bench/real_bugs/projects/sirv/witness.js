const fs = require("node:fs");
const path = require("node:path");

const folder = fs.mkdtempSync(path.join(require("node:os").tmpdir(), "witness-"));
fs.mkdirSync(`${folder}/public`);
fs.writeFileSync(`${folder}/public-notes.txt`, "private");
const file = require("./resolve.js")(`${folder}/public`, "/../public-notes.txt");
fs.rmSync(folder, { recursive: true });
console.log(file && path.relative(folder, file));
