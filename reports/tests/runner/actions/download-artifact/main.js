const client = require("@actions/artifact").default;
const core = require("@actions/core");
const {minimatch} = require("minimatch");
const {resolve} = require("path");

// With a token, the library asks GitHub's API. Without one, it sees only the current run.
function source() {
  const token = core.getInput("github-token");
  if (!token) return {};
  const [repositoryOwner, repositoryName] = process.env.GITHUB_REPOSITORY.split("/");
  const workflowRunId = Number(core.getInput("run-id") || process.env.GITHUB_RUN_ID);
  return {findBy: {token, workflowRunId, repositoryOwner, repositoryName}};
}

async function wanted() {
  const name = core.getInput("name");
  if (name) return [(await client.getArtifact(name, source())).artifact];
  const {artifacts} = await client.listArtifacts({latest: true, ...source()});
  return artifacts.filter((artifact) => minimatch(artifact.name, core.getInput("pattern")));
}

async function download() {
  const artifacts = await wanted();
  const folder = resolve(core.getInput("path"));
  const isFlat = artifacts.length === 1 || core.getBooleanInput("merge-multiple");
  for (const {id, name} of artifacts) {
    await client.downloadArtifact(id, {path: isFlat ? folder : resolve(folder, name), ...source()});
  }
  core.setOutput("download-path", folder);
}

download().catch(core.setFailed);
