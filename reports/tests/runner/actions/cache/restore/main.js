const cache = require("@actions/cache");
const core = require("@actions/core");
const paths = require("../paths");

async function restore() {
  const key = core.getInput("key", {required: true});
  core.setOutput("cache-primary-key", key);
  const matched = await cache.restoreCache(paths, key, core.getMultilineInput("restore-keys"));
  if (matched) {
    core.info(`Cache restored from key: ${matched}`);
    core.setOutput("cache-matched-key", matched);
    core.setOutput("cache-hit", matched.toLowerCase() === key.toLowerCase());
  }
}

restore().catch(core.setFailed);
