const cache = require("@actions/cache");
const core = require("@actions/core");
const paths = require("../paths");

cache.saveCache(paths, core.getInput("key")).catch((error) => core.info(`[warning]${error.message}`));
