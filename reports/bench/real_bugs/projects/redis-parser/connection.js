// Returns a function that feeds a chunk to one parser, and returns the completed replies.
const Parser = require("./index.js");

module.exports = function connection() {
  const replies = [];
  const add = (reply) => replies.push(reply);
  const parser = new Parser({
    returnReply: add,
    returnError: add,
    returnFatalError(error) {
      throw error;
    },
  });
  return (chunk) => {
    parser.execute(chunk);
    return replies.splice(0);
  };
};
