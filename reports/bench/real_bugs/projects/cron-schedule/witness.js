import { parseCronExpression } from "./dist/index.js";

console.log(parseCronExpression("@monthly").getNextDate(new Date(2024, 2, 15)).toDateString());
