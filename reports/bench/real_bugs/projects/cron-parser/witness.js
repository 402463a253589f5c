const { CronExpressionParser } = require("./dist/index.js");
const options = { currentDate: new Date("2026-03-08T05:45Z"), tz: "America/Chicago" };
console.log(CronExpressionParser.parse("0 8 * * 0", options).next().toISOString());
