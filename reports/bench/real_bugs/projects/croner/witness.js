import { Cron } from "./dist/croner.js";
const cron = new Cron("* * * * *", { timezone: "America/Los_Angeles" });
console.log(cron.nextRun(new Date("2025-11-02T09:00Z")).toISOString());
