console.log(require("./reads.js")("SELECT 1 # it's a read\n; DELETE FROM t"));
