const obfuscate = require("./lib/util/sql/obfuscate.js");

try {
  console.log(obfuscate(`INSERT INTO t VALUES ('${"x".repeat(12e6)}')`, "mysql"));
} catch (error) {
  console.log(error.name);
}
