// Returns whether every statement of a MySQL text only reads.
const { identify } = require("./lib/index.js");

module.exports = function reads(sql) {
  const statements = identify(sql, { dialect: "mysql", strict: false });
  const kinds = statements.map((statement) => statement.executionType);
  return kinds.length > 0 && kinds.every((kind) => ["LISTING", "INFORMATION"].includes(kind));
};
