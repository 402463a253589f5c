const { Decoder } = require("./dist/lib/RESP/decoder.js");

/** Return a function that takes a chunk, and returns the replies that it completes. */
module.exports = function connection() {
  const values = [];
  const add = (value) => values.push(value);
  const decoder = new Decoder({ onReply: add, onErrorReply: add, onPush: add, getTypeMapping: () => ({}) });
  return (chunk) => {
    decoder.write(chunk);
    return values.splice(0);
  };
};
