// The paths are part of an entry's version, but act gives each job a random folder.
// With that folder as `~`, they match across jobs. The home folder of steps is its subfolder `user`.
const core = require("@actions/core");
const {dirname} = require("path");

const job = dirname(process.env.RUNNER_TEMP);
process.env.HOME = job;
module.exports = core.getMultilineInput("path").map((path) => path.replace(/^~/, "~/user").replace(job, "~"));
