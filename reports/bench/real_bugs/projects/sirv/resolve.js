// Returns the file that sirv would send for a URL path, or null.
const fs = require("node:fs");
const sirv = require("./build.js");

module.exports = function resolve(root, url) {
  const original = fs.createReadStream;
  let sent = null;
  fs.createReadStream = (file) => ({ pipe: () => (sent = file) });
  try {
    const response = { getHeader() {}, setHeader() {}, writeHead() {}, end() {} };
    sirv(root, { dev: true })({ url, headers: {} }, response);
  } finally {
    fs.createReadStream = original;
  }
  return sent;
};
